//! The audit log of one node: every call has a record on disk before it is answered.
//!
//! A handler calls [`Audit::record`] and gets a [`DurableRecord`]; the crypto engine releases no
//! secret without one. One thread owns the file and commits many records with one `fdatasync`.
//!
//! # Format
//! Files `audit-<first sequence, 16 hex digits>.jsonl`, one JSON object a line. Lines rather than
//! binary frames: an auditor's own tools (`grep`, `jq`, a SIEM's file reader) must be able to read
//! the record of a system they are checking, without that system. Each line carries `seq` and
//! `prev`, the SHA-256 of the line before it without its newline (zeros before the first), across
//! files; so each line protects all earlier ones. A chain alone cannot show that its end was cut
//! off; signed checkpoints and anchors, which refer to a [`ChainHead`], do.
//!
//! # Contents
//! Identifiers and outcomes, never secrets. An encryption context appears only as its SHA-256: it
//! shows whether two calls had the same context, but not the context. Someone who guesses a context
//! can confirm the guess.
//!
//! # Failure
//! A full disk, a failed sync or a deleted file make every call fail with an [`AuditError`] until
//! records can be written again. The first line of the file after a lost one records that, and the
//! sequence shows how many records are missing.
//!
//! # Where to change what
//!
//! * The thread that writes records: `writer.rs`
//! * Appending, rotation and recovery of the files: `log.rs`
//! * The check of one log's chain: `verify.rs`

mod binding;
mod chain;
mod disk;
mod document;
mod error;
mod expiry;
#[cfg(test)]
mod faults;
mod files;
mod key;
mod limits;
mod line;
mod log;
mod parts;
mod reader;
mod record;
#[cfg(test)]
mod tests;
mod verify;
mod writer;

pub use binding::{BindingError, BoundKey, authority_sha256};
pub use chain::{ChainHead, ChainProblem, Digest};
pub use document::{AnchorView, AnchorsDocument, InvalidDocument, KeyView, LogAnchors};
pub use error::{AuditError, ScanError};
pub use expiry::Expired;
pub use expiry::LineStamp;
pub use files::first_sequence;
pub use key::{LogName, PublicKey};
pub use limits::READ_BYTES_MAX;
pub use parts::{Part, is_whole_file, join_parts};
pub use reader::{AuditFile, list};
pub use record::{AuditRecord, ContextDigest, Outcome, TextPart};
pub use verify::{Defect, LogReport, LogVerifier, Problem};
pub use writer::{Audit, AuditConfig, DurableRecord};
