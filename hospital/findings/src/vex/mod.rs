//! A CSAF 2.0 VEX document for each device: what affects it, and what Ward mitigates.
//!
//! `load` reads the [`Subject`]s, `mitigation` decides what Ward may claim, `evidence` describes
//! the connections, and `statement` and `document` write the JSON.

mod document;
mod evidence;
mod load;
mod mitigation;
mod revision;
mod statement;
mod subject;

pub use document::{Publisher, Vex};
pub use load::{Subjects, load};
pub use revision::continue_versions;
pub use subject::Subject;
