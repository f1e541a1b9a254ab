//! The gRPC contract of the collector, its client, and the names that reports use.
//!
//! Gateways report through [`CollectorClient`]; the tool and the console query through it.
//!
//! Messages have names as text, so that a name of a newer version is still stored and shown. Code
//! that decides by a name parses it into an enum, as [`v1::Event::kind`] does. The names of facts
//! are an open set, and are constants.
//!
//! # Where to change what
//!
//! * The contract: `../proto/`, then `just generate`
//! * Which messages become JSON: `AS_JSON` in `../../codegen/src/collector_contract.rs`
//! * A kind of event: `event.rs`
//! * A kind of alert: `alert.rs`
//! * The name of a scanner: `scan.rs`
//! * A reason of a refusal: `refusal.rs`
//! * A state of a finding: `finding.rs`
//! * The facts of a finding's evidence: `evidence.rs`
//! * A fact's name: `fact.rs`
//! * When a SIEM destination is healthy: `siem.rs`
//!
//! A new variant of such an enum also needs its name in `tests.rs`.

pub mod alarm;
pub mod alert;
mod client;
mod device_table;
mod disk_space;
pub mod event;
mod evidence;
pub mod fact;
pub mod finding;
pub mod limits;
pub mod outcome;
pub mod password;
mod program;
pub mod refusal;
pub mod scan;
mod siem;
mod status;
#[cfg(test)]
mod tests;
pub mod tls;

pub use client::CollectorClient;
pub use device_table::DeviceTable;
pub use status::to_status;

#[allow(
    missing_docs,
    clippy::all,
    clippy::restriction,
    reason = "generated; the documentation stands in the .proto files"
)]
pub mod v1 {
    include!("../generated/ward.collector.v1.rs");
}
