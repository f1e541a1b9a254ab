//! The collector: stores what gateways report, and answers queries.
//!
//! A report passes `server` (TLS, permission), `ingest` (which turns its records into changes of
//! the `model`) and `store` (which makes them durable); only then is it visible and answered.
//! Queries are answered by `summary` from memory, and by `store` for events and counters. `cluster`
//! has what the collector reads from the KMS, `process` its start, background jobs and pages.
//!
//! # Where to change what
//!
//! * What a report changes: `ingest/`
//! * When an alarm is raised: `ingest/identity.rs`, `ingest/messages.rs`, `ingest/volume.rs`
//! * Recording it: `ingest/alarms.rs`
//! * Which devices a gateway may report about: `ingest/scope.rs`
//! * A column of the store: a new migration in `store/schema.rs`, and its table's file in `store/`
//! * Retention: `store/retention.rs`; a full store: `state/writer.rs`
//! * When the rules of findings run: `state/evaluation.rs`
//! * What DICOM images say about their device: `equipment.rs`
//! * Which names make the fingerprint of a model: `fingerprint/`
//! * Who may call the collector: `server/guard.rs`
//! * What it reads from the KMS: `cluster/`
//! * When a device is silent: `silent.rs`
//! * Files of nftables, nmap, Zeek and Suricata: `discovery/formats/`
//! * Which device a discovered host is: `discovery/matching.rs`
//! * Which hosts a gateway may describe: `discovery/scope.rs`
//! * Where advisories and indicators come from, also by TAXII: `feeds/`
//! * Which addresses and folders a feed may use: `feeds/bounds.rs`
//! * When a feed is read again: `state/feeds/`; when it is current: `feeds/status.rs`
//! * What is sent to a SIEM: `siem/`
//! * The formats for SIEMs: `siem/format/`
//! * When a record counts as delivered: `siem/sink/`
//! * The metrics for alerts about cases: `cluster/cases.rs`
//! * HELP lines of metrics: `process/metrics.txt`
//!
//! The rules of findings are in the crate `findings`, and the rule for volume is in `alarms`.

mod cluster;
mod config;
mod discovery;
mod edge_sources;
mod equipment;
mod feeds;
mod fingerprint;
mod firewalls;
mod ingest;
mod known;
mod limits;
mod model;
mod ports;
mod process;
mod radius_hosts;
mod server;
mod siem;
mod silent;
mod state;
mod store;
mod summary;
mod vendors;

pub use cluster::register::{Registration, register, registration_policy};
pub use config::{BoundsSection, Config, ConfigFile, OpsSection};
pub use feeds::FeedBounds;
pub use feeds::address::TaxiiCollection;
pub use feeds::folder::FolderFile;
pub use feeds::limits::{BATCH_BYTES, BATCH_FILES_MAX, DOCUMENTS_MAX, UPLOADED_RECORDS_MAX};
pub use known::known_store;
pub use limits::STOP_MAX;
pub use process::run;
pub use siem::{DestinationConfig, Format, Record, SiemSection, check_destination};
pub use store::{Backup, LOCK_FILE, STORE_FILE, backup, check_store};
pub use vendors::Vendors;
