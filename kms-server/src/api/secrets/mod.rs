//! Secrets (ADR 0059). ReadSecret is among the verbs that use keys, in `crypto/read_secret.rs`.
//!
//! No audit record, approval or error has a value.

pub(crate) mod changes;
pub(crate) mod deletion;
pub(crate) mod list;
pub(crate) mod write;
