//! What the tests of all crates share. No product code depends on it.
//!
//! # Where to change what
//!
//! * Waiting for a condition: `wait.rs`
//! * Skipping a test: `skip.rs`
//! * Random values and their seed: `random.rs`
//! * Builds of other versions: `builds.rs`
//! * Code from the manual: `manual.rs`
//! * Crashes: `crash_plan.rs`
//! * Failing syncs: `syncs.rs`
//! * A share that hangs: `share.rs`
//! * Slower timers of nodes: `timers.rs`

pub mod builds;
mod crash_plan;
pub mod manual;
pub mod random;
mod share;
mod skip;
mod syncs;
pub mod timers;
pub mod wait;

pub use crash_plan::CrashPlan;
pub use share::Share;
pub use skip::skip;
pub use syncs::Syncs;
