//! What people declared of devices, beside what was observed.
//!
//! [`Declared`] is read from the cluster and [`Observed`] from the collector; [`Snapshot::join`]
//! makes one [`Row`] of each device and unknown host. The commands and the web console show the
//! same rows, and use the same sentences.
//!
//! # Where to change what
//!
//! * The fields that people declare of a device: `field/table.rs`
//! * A device's name and state: `join.rs`
//! * The protection of a conversation: `protection.rs`; of the whole device: `join.rs`
//! * What counts as traffic past Ward: `past_ward.rs`; how much of it is seen: `coverage.rs`
//! * Its class: `class.rs`
//! * What is declared once for its model: `profile.rs`; editing and listing that: `model.rs`
//! * Days as people write them: `day.rs`
//! * The addresses that it has now: `addresses.rs`
//! * When two spellings are the same software version: `software_version.rs`
//! * Searching, filtering and sorting rows: `query.rs`
//! * What needs attention: `attention.rs`
//! * The sentences of `ward device diagnose`: `diagnose/`
//! * The gateways' verdicts on whether its routes deliver: `route_verdict.rs`
//! * Whether a route's audited rules can be enforced: `rule_audit.rs`
//! * What stops when a device is contained: `impact.rs`
//! * Reading the settings of VLANs: `radius.rs`
//! * Planned absences: `edit.rs`
//! * Importing a list: `import/`; what its statuses mean: `import/status.rs`
//! * Exporting the inventory: `export/`
//! * Reading all documents of a kind, such as decisions, patches or firmware: `documents.rs`

pub mod addresses;
mod attention;
mod class;
pub mod containment;
mod corrected;
mod coverage;
mod current_refusal;
pub mod day;
mod declared;
mod declared_mac;
mod detail;
mod diagnose;
pub mod documents;
pub mod edit;
pub mod export;
mod field;
mod folding;
mod gateway_row;
mod impact;
pub mod import;
mod join;
mod last_metre;
pub mod limits;
pub mod model;
mod notice;
mod observed;
mod past_ward;
pub mod phrases;
mod port_mode;
mod profile;
mod protection;
mod query;
pub mod radius;
mod refusals;
mod route_verdict;
mod row;
pub mod rule_audit;
mod scanning;
mod search;
mod snapshot;
pub mod software_version;
#[doc(hidden)]
pub mod testing;
pub mod version_change;

pub use attention::{Attention, AttentionKind};
pub use coverage::Coverage;
pub use declared::{Declared, Gateway, Stored};
pub use declared_mac::{ObservedMacs, has_unexplained_mac, match_declared_macs, observed_macs};
pub use detail::Detail;
pub use diagnose::{Advice, AdviceStep, Cause, DeviceTask, Diagnosis};
pub use field::{
    DeviceDocument, FIELDS, Field, FieldSpec, Fields, MOST_CRITICAL, Mds2Answer, criticality_rank,
    is_sensitive, needs_naming, password_max_age, same_model, standard_criticality, with_names,
};
pub use gateway_row::GatewayRow;
pub use impact::Impact;
pub use join::history_start_ms;
pub use kms_client::documents::Class;
pub use notice::{NoCollector, Notice};
pub use observed::{Observed, collector_client, within};
pub use port_mode::{PortMode, release_warning};
pub use profile::{Profile, Profiles};
pub use query::{Query, Sort};
pub use refusals::Refusals;
pub use route_verdict::RouteVerdict;
pub use row::{
    Cleared, Compared, LastMetre, Peer, Protection, Revisions, Row, RowReverseRoute, RowRoute,
    Source, State,
};
pub use snapshot::Snapshot;
