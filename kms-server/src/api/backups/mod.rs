//! The verbs of backups.

pub(crate) mod list;
mod save;
pub(crate) mod unsaved;
