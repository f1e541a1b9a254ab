//! The VLANs that the hospital's RADIUS servers give to devices, and their quarantine (ADR 0122).
//!
//! * What is read and written: `documents.rs`
//! * The segment of a device: `membership.rs`
//! * The entry of each MAC address: `assignments.rs`
//! * What switching a segment's assignment on or off writes: `switchover.rs`
//! * Whom a critical device depends on: `dependents.rs`
//! * Which MAC addresses an order quarantines: `quarantine.rs`
//! * What a RADIUS host retains against the cluster: `retention.rs`, `restored_orders.rs`
//! * Where switches have seen MAC addresses: `sessions.rs`
//! * What has become of an order at the switch: `effect.rs`; the state of the hosts: `hosts.rs`

mod assignments;
mod dependents;
mod documents;
mod effect;
mod hosts;
mod mac;
mod membership;
mod quarantine;
mod restored_orders;
mod retention;
mod sessions;
mod switchover;
#[cfg(test)]
pub(crate) mod testing;

pub use assignments::{Assignment, Assignments, Entry};
pub use dependents::{Dependents, Observations};
pub(crate) use documents::{EntryWrites, write_entries};
pub use documents::{VlanDocuments, VlanSite, store_settings};
pub use effect::{
    SwitchEffect, SwitchState, has_arrived, lasting_switch_effect, may_concern_switches,
    switch_effect, unread_switch_effect,
};
pub use hosts::{host_status, host_warning};
pub use inventory::radius::load_settings;
pub use kms_client::documents::{RadiusSettings, VlanEntry};
pub use mac::Mac;
pub use quarantine::Quarantine;
pub use restored_orders::EndedOrders;
pub use retention::Retention;
pub use sessions::{Sessions, describe_port};
pub use switchover::{Switchover, remove_entries};
