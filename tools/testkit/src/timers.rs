//! Slower Raft timers, for tests that are not about elections. A busy machine then causes none, and
//! idle nodes send fewer heartbeats.
//!
//! Nodes in the test's process get [`FACTOR`] in their settings. `ward-cluster` takes it if its
//! environment has [`VARIABLE`]; `ward` does not link this code.

use std::num::NonZeroU32;

pub const FACTOR: NonZeroU32 = NonZeroU32::new(10).expect("it is not zero");

pub const VARIABLE: &str = "WARD_SLOW_TIMERS";

/// The name and value of the variable that gives slower timers to a process and its children.
#[must_use]
pub fn variable() -> (String, String) {
    (VARIABLE.to_owned(), "1".to_owned())
}

/// Whether the environment of this process has that variable.
#[must_use]
#[expect(
    clippy::disallowed_methods,
    reason = "the arguments belong to the tool under test"
)]
pub fn are_slow() -> bool {
    std::env::var(VARIABLE).is_ok()
}
