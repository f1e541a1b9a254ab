//! What the tests of all crates share. No product code depends on it.

pub mod builds;
mod crash_plan;
pub mod random;
mod skip;
mod syncs;
pub mod wait;

pub use crash_plan::CrashPlan;
pub use skip::skip;
pub use syncs::Syncs;
