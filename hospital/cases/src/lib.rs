//! Incidents, from the alarm to the lesson.
//!
//! A [`Case`] is what its entries amount to. An entry is a document that is written once, under the
//! next free number, so of two people who act at once the second sees what the first did. Whether
//! a step is done follows from people's answers and from the [`checks`] of facts.
//!
//! # Where to change what
//!
//! * What a case stores: `entry.rs`
//! * Opening and changing a case: `change/`
//! * Containment of its devices, and their return: `orders/`
//! * A drill's orders: `orders/proposal.rs`; its other differences: the uses of `is_drill`
//! * Ward's checks of each device: `checks/`
//! * What happened in which order: `timeline/`
//! * The hospital's incident plan: `plan/`
//! * What may be shared with other hospitals: `share/`
//! * Which texts may leave the hospital: `share/guard.rs`
//! * Exporting classes and answers: `share/knowledge.rs`; importing them: `share/proposal.rs`

mod case;
pub mod change;
pub mod checks;
mod entry;
mod input;
mod lapse;
pub mod limits;
mod listing;
pub mod orders;
mod overview;
pub mod patients;
pub mod plan;
pub mod share;
mod step;
mod store;
#[cfg(test)]
mod testing;
pub mod timeline;

pub use case::{Case, FollowUp, Member};
pub use entry::{Action, Entry};
pub use lapse::Lapse;
pub use listing::{Titled, list_with_titles};
pub use overview::{Overview, close};
pub use step::{Check, DeviceVerdict, Phase, State, Step, Verdict};
pub use store::{Listed, list, load, record};
