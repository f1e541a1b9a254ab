//! What other hospitals may learn: a case as a STIX bundle, and classes and answers as a file.
//!
//! Both are built from fixed lists of fields, and the [`Guard`] checks every text in them.

mod bundle;
mod digest;
mod guard;
mod knowledge;
mod proposal;
mod request;
mod site;
#[cfg(test)]
mod tests;

pub use bundle::{Options, Tlp};
pub use guard::{Allowed, Guard};
pub use knowledge::{FILE_BYTES_MAX, Knowledge, SharedAnswer, SharedClass};
pub use proposal::{Proposal, proposals};
pub use request::Request;
pub use site::Site;
