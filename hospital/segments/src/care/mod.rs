//! The guard for care: a device of life support or unknown criticality loses traffic only if a
//! person has chosen that for it (ADR 0087).
//!
//! * What a device loses between two plans: `losses.rs`, `peers.rs`, `routes.rs`
//! * Its sentences: `loss.rs`; in the diagnosis of a device: `diagnosis.rs`
//! * The kinds of change, and what each makes of the declarations: `change.rs`
//! * What is stored to make a change harmless: `review.rs`, `edges.rs`
//! * What is said of it: `effect.rs`
//! * What is read for a change: `read.rs`, `dependents.rs`
//! * What counts of the observations: `sightings.rs`
//! * The calls with which the tool and the console change something: `guard.rs`
//! * The addresses that a new order spares: `orders.rs`
//! * The VLANs that a change must not alter: `vlans.rs`

mod change;
mod dependents;
mod diagnosis;
mod edges;
mod effect;
mod guard;
mod loss;
mod losses;
mod orders;
mod peers;
mod read;
mod review;
mod routes;
mod sightings;
#[cfg(test)]
mod tests;
mod vlans;

pub use change::Change;
pub use diagnosis::{diagnose, diagnose_by_plan};
pub use guard::{
    Warnings, delete_class, edit_device, forget_revoked, guard, guard_fields, guard_import,
    guard_segment_vlans, review_segment, set_class,
};
pub use loss::{Cause, Loss, refusal};
pub use losses::cut_off;
pub use orders::OrderGuard;
pub use review::Review;
