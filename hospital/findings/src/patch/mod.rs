//! The state of each advisory's fix on each device.
//!
//! A [`WorkList`] goes to the maintenance system as CSV. Its rows come back as [`Answer`]s, and a
//! [`Plan`] says what they change.

mod answer;
mod columns;
mod document;
mod plan;
mod table;
mod work_list;

pub use answer::{Answer, Reported};
pub use document::{PatchDocument, PatchEntry, PatchState, Patches, record};
pub use plan::{Change, Installation, Plan, Problem};
pub use table::read_answers;
pub use work_list::{Status, WorkItem, WorkList};
