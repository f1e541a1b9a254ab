//! The audit logs of the KMS nodes as streams. `follow` finds out how far each log goes, once for
//! all destinations; `read` reads one from a destination's cursor.

mod follow;
mod read;

pub(super) use follow::{AuditLogs, NodeLog};
pub(super) use read::read_after;
