//! Detects findings, and decides when they open and end. No I/O.
//!
//! `rules` detect on the rows of the inventory; `evaluate` compares their detections and people's
//! decisions with the `register`, and makes the update that is stored; `list` answers queries.
//! What is no longer detected is resolved only with the evidence that `resolution` finds.

mod capacity;
mod describe;
mod detection;
mod evaluate;
mod identities;
mod inherited_patches;
mod kmip;
mod list;
mod order;
mod own_addresses;
mod process_disks;
mod product;
mod rating;
pub mod refused;
mod register;
mod released_questions;
mod resolution;
mod rule;
mod rules;
mod sources;
mod support;
#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;
pub mod totals;
mod transition;
mod vlans;

pub use detection::{Controls, Input};
pub use evaluate::evaluate;
pub use identities::Identities;
pub use kmip::DestroyedObjects;
pub use list::list;
pub use own_addresses::own_address_warnings;
pub use process_disks::ProcessDisks;
pub use product::{is_named, needs_name, occurrence as described_device};
pub use rating::worst_on;
pub use register::{Change, Entry, Register, Update};
pub use resolution::retests;
pub use rule::Rule;
pub use rules::advisory::{matched_products, with_scores};
pub use rules::alarms::alarm_subject;
pub use rules::old_password::passwords_of;
pub use rules::segment_violation::Violation;
pub use sources::observed_devices;
pub use vlans::Vlans;
