//! The orders of a case: containment of its devices, and their staged return.

mod contain;
mod guard;
mod proposal;
mod release;

pub use contain::{Contained, Ordered, Progress, contain};
pub(crate) use guard::lower;
pub use proposal::Proposal;
pub use release::{Released, release};
