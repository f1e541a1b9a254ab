//! The guard for paths: whether each route of declared life support has an edge, a core and the
//! policies' permission, before and after a change (ADR 0109). It has no I/O and no clock.
//! `api/path_guard.rs` calls it for writes and for the status.

mod judge;
mod obstacle;
mod permissions;
mod records;
mod route;

pub(crate) use judge::{Site, lost_by_change, lost_by_seal, missing_now};
pub(crate) use obstacle::MissingPath;
pub(crate) use records::path_records;
pub(crate) use route::unlisted_cores;
