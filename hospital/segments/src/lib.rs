//! Segments: subnets, and what may cross their boundaries (ADR 0076).
//!
//! A [`Plan`] is made of what people have declared, and of nothing that was observed. Its [`Rules`]
//! decide on a connection for the [`Check`] and for findings, and the exports write them.
//!
//! # Where to change what
//!
//! * The decision on a connection: `rules.rs`
//! * What containment orders cut off: `plan/orders.rs`
//! * Which devices a segment leaves out: `plan/left_out.rs`
//! * What it permits for routes: `plan/routes.rs`, `plan/reverse.rs`
//! * Which routes a restricted address has: `plan/restrictions.rs`
//! * The guard that keeps changes and orders from cutting off life support: `care/`
//! * What enforcing a segment would block: `check.rs`
//! * Whether observed traffic shows that the firewall holds: `crossing.rs`, `check.rs`
//! * The export for nftables: `nft.rs`
//! * The export for switches and firewalls, through Aerleon: `aerleon.rs`
//! * The export as a table: `csv.rs`
//! * What a box lets pass on its device's port: `port.rs`; its table for nftables: `port_nft.rs`
//! * The VLANs that RADIUS servers assign, and the quarantine at the switch: `vlan/`

pub mod aerleon;
pub mod care;
mod check;
mod crossing;
pub mod csv;
mod document;
mod entry;
mod firewall;
pub mod limits;
pub mod nft;
mod plan;
pub mod port;
pub mod port_nft;
mod rules;
mod sources;
#[cfg(test)]
mod tests;
pub mod vlan;

pub use check::{Blocked, Check, NOT_SEEN, Subnet, subnets_without_segment};
pub use crossing::{Crossing, addresses_of, addresses_to_stop, load_traffic};
pub use document::{load_declared, load_orders, load_plan, load_segments, store_segment};
pub use entry::{Direction, Permit, Transport, describe_entry};
pub use firewall::{
    FirewallEffect, FirewallState, containment_effect, firewall_warning, loaded_status,
};
pub use kms_client::documents::{Segment, SegmentEntry};
pub use plan::{OrderDocuments, Plan, Segments};
pub use rules::{Connection, ReverseEnd, RouteEnd, Rules};
