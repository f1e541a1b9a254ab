//! The KMIP listener: serves the cluster's objects to storage arrays, hypervisors and databases, in
//! KMIP 1.0 to 1.4 (ADR 0124). `ward kmip` binds its port and runs it.
//!
//! ```text
//! listener ─▶ ttlv ─▶ batch ─▶ operations ─▶ session ─▶ kms-client
//! ```
//!
//! It stores nothing, and caches no key and no decision: the KMS authorizes and records every
//! request.
//!
//! # Where to change what
//!
//! * Which operations are served: `operations/mod.rs`
//! * Who may set an attribute: `attribute_rules.rs`
//! * Which keys and formats are accepted: `managed.rs`
//! * Which errors of the cluster close a connection: `failure.rs`
//! * Sizes and timeouts: `limits.rs`
//! * Its options: the command `kmip` in the crate `ward`

mod attribute_rules;
mod batch;
mod failure;
mod fields;
mod limits;
mod listener;
pub mod listing;
mod managed;
mod message;
mod object;
mod operations;
mod session;
pub mod ttlv;

pub use limits::STOP_MAX;
pub use listener::serve;
