//! What the tests of all crates share. No product code depends on it.

mod skip;
pub mod wait;

pub use skip::skip;
