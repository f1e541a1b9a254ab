//! What people do with findings.
//!
//! The collector detects findings and serves them through [`Findings`]. A person's [`Decision`] and
//! the state of a [`patch`] are documents in the cluster, which the collector reads and applies.

mod client;
mod decide;
mod decision;
mod documents;
mod in_force;
pub mod limits;
pub mod patch;
pub mod report;
pub mod vex;

pub use client::Findings;
pub use decide::{Choice, Decided, Scope, decide, end_of_acceptance};
pub use decision::{Decision, Outcome, Target, Who};
pub use documents::{Named, load};
pub use in_force::{Decisions, same_version};
