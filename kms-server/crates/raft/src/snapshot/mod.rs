//! Snapshots: files that hold the whole state at one point, durable before anything relies on them.
//!
//! `format` writes and reads the bytes, `folder` stores the newest file.

mod folder;
mod format;
#[cfg(test)]
mod tests;

pub(crate) use folder::{PartialSnapshot, SnapshotFile, SnapshotFolder};
pub(crate) use format::{SnapshotWriter, UnsupportedSnapshot, read_snapshot};
