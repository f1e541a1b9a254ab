//! Findings: what should not be so, and what people do about it.
//!
//! [`evaluation`] detects findings on the inventory and on each [`host`]; the collector runs it,
//! stores the result and serves it through [`Findings`]. A person's [`Decision`] and the state of a
//! [`patch`] are documents in the cluster, which the next evaluation applies.

mod client;
mod decide;
mod decision;
mod documents;
pub mod evaluation;
pub mod host;
mod in_force;
pub mod limits;
pub mod patch;
pub mod plain;
mod severity;
pub mod vex;

pub use client::Findings;
pub use decide::{Choice, Decided, Scope, decide, end_of_acceptance};
pub use decision::{Decision, Outcome, Target, Who};
pub use in_force::Decisions;
pub use severity::{Rating, Severity};
