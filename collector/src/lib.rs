//! The collector: stores what gateways report, and answers queries.
//!
//! A report passes `server` (TLS, permission), `ingest` (which turns its records into changes of
//! the `model`) and `store` (which makes them durable); only then is it visible and answered.
//! Queries are answered by `summary` from memory, and by `store` for events and counters. `cluster`
//! has what the collector reads from the KMS, `process` its start, background jobs and pages.

mod cluster;
mod config;
mod discovery;
mod equipment;
mod feeds;
mod fingerprint;
mod firewalls;
mod ingest;
mod limits;
mod model;
mod ports;
mod process;
mod server;
mod siem;
mod silent;
mod state;
mod store;
mod summary;
mod vendors;

pub use cluster::register::{Registration, register};
pub use config::{BoundsSection, Config, ConfigFile, OpsSection};
pub use feeds::FeedBounds;
pub use feeds::address::TaxiiCollection;
pub use feeds::folder::FolderFile;
pub use feeds::limits::{BATCH_BYTES, BATCH_FILES_MAX};
pub use limits::STOP_MAX;
pub use process::run;
pub use siem::{DestinationConfig, Format, Record, SiemSection, check_destination};
pub use store::{Backup, LOCK_FILE, STORE_FILE, backup, check_store};
pub use vendors::Vendors;
