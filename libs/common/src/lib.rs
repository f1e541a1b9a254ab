//! What all crates share: errors, ids, time, text, back-off.
//!
//! What only one crate needs stays in that crate. Identities and TLS are in `net`.

pub mod archive_read;
pub mod backoff;
pub mod case_id;
pub mod confirmed_time;
pub mod dates;
pub mod decision;
pub mod document;
pub mod error;
pub mod generation;
pub mod ids;
pub mod networks;
pub mod operator_role;
pub mod reason;
pub mod secret;
pub mod signature;
pub mod status;
pub mod time;
