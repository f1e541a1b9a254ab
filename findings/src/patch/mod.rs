//! The state of each advisory's fix on each device.

mod document;

pub use document::{PatchDocument, PatchEntry, PatchState, Patches, record};
