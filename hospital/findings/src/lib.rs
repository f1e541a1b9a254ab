//! Findings: what should not be so, and what people do about it.
//!
//! [`evaluation`] detects findings on the inventory and on each [`host`]; the collector runs it,
//! stores the result and serves it through [`Findings`]. A person's [`Decision`] and the state of a
//! [`patch`] are documents in the cluster, which the next evaluation applies.
//!
//! # Where to change what
//!
//! * The rules, a file for each: `evaluation/rules/`
//! * Overdue hardening: `evaluation/rules/old_password.rs`, `evaluation/rules/old_scan.rs`, and
//!   `evaluation/rules/mds2.rs` for what the maker declares
//! * What resolves a finding: `evaluation/resolution/`, with a file for each source. `gateways.rs`
//!   has TLS, passwords, certificates, names and routes; `hosts.rs` has scans and sensors' logs
//! * When an occurrence (a finding on one device) reopens or is reminded of:
//!   `evaluation/transition.rs`
//! * The order of findings: `evaluation/order.rs`
//! * A finding's rating: `evaluation/rating.rs`
//! * Missing or stale sources: `evaluation/sources.rs`
//! * What is stored of a host: `host/`
//! * A host's matches with indicators: `host/contact.rs`
//! * Which decision applies: `in_force.rs`
//! * Answers about a product, for all its advisories: `standing.rs`
//! * Who works on a finding: `assignment.rs`
//! * Patches and their import: `patch/`
//! * The export as CSV: `export.rs`; as VEX: `vex/`
//! * Titles in plain language: `plain.rs`

pub mod assignment;
mod client;
mod decide;
mod decision;
mod documents;
pub mod evaluation;
pub mod export;
pub mod host;
mod in_force;
pub mod limits;
pub mod patch;
pub mod plain;
mod severity;
pub mod standing;
pub mod support;
pub mod vex;

pub use client::Findings;
pub use decide::{Choice, Decided, ModelVersion, Scope, decide, end_of_acceptance};
pub use decision::{Decision, Outcome, StandingProduct, Target, Who};
pub use in_force::Decisions;
pub use severity::{Rating, Severity};
