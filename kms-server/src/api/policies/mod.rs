//! Policies that the hospital adds: operators put, list, read, delete and try them.

mod explain;
mod plaintext;
mod put;
mod read;

pub(crate) use explain::explain;
pub(crate) use put::{delete, put, record_deleted};
pub(crate) use read::{describe, list};
