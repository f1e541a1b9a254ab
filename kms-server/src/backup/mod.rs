//! Backups: their files, and where they are stored. The node's jobs decide when one is written.
//!
//! A full backup is a snapshot at one index. Each increment has the records that changed since an
//! earlier index, and needs the full backup that it belongs to.

mod audit_divergence;
mod audit_download;
pub(crate) mod audit_files;
mod audit_removals;
mod chain;
mod continuity;
mod error;
mod folder;
mod fork;
mod fork_search;
mod format;
mod generations;
pub(crate) mod guard;
mod known_target;
mod names;
mod read;
mod rollback;
mod target;
mod verify;
mod write;

pub(crate) use audit_divergence::Diverged;
pub use audit_download::download_audit_logs;
pub(crate) use chain::remove;
pub use chain::{Backup, download, hidden_files};
pub(crate) use continuity::Continuity;
pub use error::BackupError;
pub use fork::{Branch, Fork};
pub(crate) use fork_search::ForkSearch;
pub(crate) use format::Entry;
pub use format::{Header, Manifest, SealSummary};
pub(crate) use generations::{GenerationSearch, OtherGeneration};
pub(crate) use known_target::KnownTarget;
pub(crate) use names::{epoch_in_name, full_name, increment_name, scheduled_name};
pub use read::Inspected;
pub(crate) use rollback::{History, Progress, Rollback, RollbackSearch};
pub use target::{Target, TargetSettings, Upload};
pub use verify::Verified;
pub(crate) use verify::{Contents, verify_written};
pub(crate) use write::{Prepared, Source};
