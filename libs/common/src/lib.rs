//! What all crates share: errors, ids, time, text, back-off.
//!
//! What only one crate needs stays in that crate. Identities and TLS are in `net`. The
//! modules that `kms-client` re-exports are public API, so each of their items has a comment.

pub mod app_host;
#[warn(missing_docs)]
pub mod archive_read;
pub mod backoff;
pub mod backup_warning;
#[warn(missing_docs)]
pub mod case_id;
pub mod confirmed_time;
#[warn(missing_docs)]
pub mod criticality;
#[warn(missing_docs)]
pub mod decision;
pub mod disk;
#[warn(missing_docs)]
pub mod document;
#[warn(missing_docs)]
pub mod duration;
#[warn(missing_docs)]
pub mod error;
pub mod error_detail;
pub mod feed;
pub mod generation;
pub mod ids;
#[warn(missing_docs)]
pub mod key_protection;
pub mod kmip;
pub mod known_store;
pub mod local_order;
pub mod local_time;
#[warn(missing_docs)]
pub mod login;
pub mod networks;
#[warn(missing_docs)]
pub mod offline_allowance;
#[warn(missing_docs)]
pub mod operator_role;
pub mod pem_problem;
#[warn(missing_docs)]
pub mod reason;
pub mod register;
pub mod released_text;
#[warn(missing_docs)]
pub mod secret;
#[warn(missing_docs)]
pub mod signature;
pub mod status;
pub mod text;
pub mod time;
pub mod version;
