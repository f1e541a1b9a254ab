//! The guard for access: who can act and approve, and which processes could start, before and after
//! a change (ADR 0094). It has no I/O and no clock. `api/guarded_write.rs` calls it for writes, and
//! `api/cluster/security.rs` for the status.

mod access;
mod judge;
mod processes;
pub(crate) mod review;
#[cfg(test)]
mod tests;
mod trial;
mod windows;

pub(crate) use access::Access;
pub(crate) use judge::{Change, Lockout, judge};
pub(crate) use processes::announced_role;
pub(crate) use trial::{Trial, access_records};
