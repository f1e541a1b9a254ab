//! The firewall rules of a gateway's host: as a script, in the kernel, and loaded as routes change
//! (ADR 0030).

mod kernel;
mod loader;
mod script;

pub(crate) use loader::Loader;
pub(crate) use script::recording_script;
