//! The files as one append-only log: append a batch, rotate, and recover from what goes wrong.
//! Owned by the writer's thread; everything here blocks.
//!
//! ```text
//!            commit ok                        commit ok
//!   Clean ───────────────▶ Clean     Unsure ──────────────▶ (cut back, resume) Clean
//!     │ write failed ─────▶ Unsure   Unsynced ─────────────▶ (cut back, next file) Clean
//!     │ sync failed ──────▶ Unsynced Lost ─────────────────▶ (next file) Clean
//!     └ deleted or moved ─▶ Lost
//! ```
//! After a failed sync the kernel may have dropped the pages and call a second sync a success, so
//! that file is not used any more. A start does not trust what it reads either: the previous
//! process may have ended between a failed sync and the cut. It writes the lines of the last sync
//! again, and makes them durable before anything follows them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use sys::crash::{self, Point};

use super::AuditError;
use super::chain::ChainHead;
use super::disk::{Disk, DiskFile};
use super::error::ScanError;
use super::files::{self, Scanned};
use super::key::{CheckpointKey, LogName};
use super::limits::FILE_AGE_MS_MAX;
use super::line::{self, FileStart};
use super::record::AuditRecord;

pub(super) struct Log {
    settings: Settings,
    file: Box<dyn DiskFile>,
    /// The name of the current file.
    file_name: String,
    /// Where the next line goes; everything before it is durable and in the chain.
    bytes: u64,
    head: ChainHead,
    /// The newest checkpoint line; equal to the head when there is nothing to sign.
    checkpoint: Option<ChainHead>,
    condition: Condition,
    /// The time of the current file's first call.
    first_call_ms: Option<u64>,
    /// The file must be closed. A clock that changes does not undo a rotation that was begun.
    is_due: bool,
}

pub(super) struct Settings {
    pub(super) dir: PathBuf,
    pub(super) name: LogName,
    pub(super) key: CheckpointKey,
    pub(super) file_bytes_max: u64,
    pub(super) disk: Box<dyn Disk>,
}

/// What may be in the current file after `bytes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Condition {
    Clean,
    /// Parts of a failed write may be there.
    Unsure,
    Unsynced,
    /// The file is not at its path any more.
    Lost,
}

impl Log {
    /// Opens the log, or begins one. A half-written end after a crash is cut off, and a line
    /// records that.
    pub(super) fn open(mut settings: Settings) -> Result<Self, AuditError> {
        let (begin, file_name, found) = match Tail::find(&settings.dir)? {
            Tail::Append { path, found } => {
                let name = path.file_name().unwrap_or_default().to_string_lossy();
                (None, name.into_owned(), found)
            }
            Tail::Begin { head, why } => {
                let name = files::file_name(head.sequence + 1);
                (Some(why), name, Scanned::nothing_behind(head))
            }
        };
        let path = settings.dir.join(&file_name);
        let opened = settings.disk.open(&path, begin.is_some());
        let mut file = opened.map_err(unavailable)?;
        let unsure = found.unsure_from..found.whole_bytes;
        file.write_again(unsure).map_err(unavailable)?;
        // A half-written end was never acknowledged.
        file.truncate(found.whole_bytes).map_err(unavailable)?;
        let mut log = Self {
            settings,
            file,
            file_name,
            bytes: found.whole_bytes,
            head: found.head,
            checkpoint: found.checkpoint,
            condition: Condition::Clean,
            first_call_ms: found.first_call_ms,
            is_due: false,
        };
        if let Some(why) = begin {
            log.write_opening(why)?;
        }
        if found.torn_bytes > 0 {
            let now_ms = sys::clock::wall_ms();
            let mut head = log.head;
            let line = line::torn_tail(now_ms, found.torn_bytes, &mut head);
            log.append(&line, head)?;
        }
        Ok(log)
    }

    /// The newest durable line.
    pub(super) fn head(&self) -> ChainHead {
        self.head
    }

    /// The newest checkpoint line that is durable.
    pub(super) fn checkpoint(&self) -> Option<ChainHead> {
        self.checkpoint
    }

    /// The current file's name, and how much of it is durable.
    pub(super) fn durable_position(&self) -> (&str, u64) {
        (&self.file_name, self.bytes)
    }

    /// Makes all `records` durable, or none of them counts; with `sign`, a checkpoint after them
    /// unless the head is one already. Returns the first record's sequence.
    pub(super) fn commit(
        &mut self,
        records: &[AuditRecord],
        sign: bool,
    ) -> Result<u64, AuditError> {
        if records.is_empty() && self.condition == Condition::Clean {
            self.check_file()?;
        }
        self.recover()?;
        let now_ms = sys::clock::wall_ms();
        let age_ms = self.first_call_ms.map_or(0, |first| first.abs_diff(now_ms));
        self.is_due |= self.bytes >= self.settings.file_bytes_max || age_ms >= FILE_AGE_MS_MAX;
        if self.is_due {
            // Each file ends in a signed line, so that it can be verified alone.
            self.append_all(&[], true)?;
            self.next_file(FileStart::Rotation)?;
        }
        let first = self.head.sequence + 1;
        self.append_all(records, sign)?;
        if !records.is_empty() {
            self.first_call_ms.get_or_insert(now_ms);
        }
        Ok(first)
    }

    fn append_all(&mut self, records: &[AuditRecord], sign: bool) -> Result<(), AuditError> {
        let mut head = self.head;
        let mut lines = Vec::new();
        for record in records {
            lines.extend_from_slice(&line::call(record, &mut head));
        }
        let sign = sign && Some(head) != self.checkpoint;
        if sign {
            let now_ms = sys::clock::wall_ms();
            lines.extend_from_slice(&line::checkpoint(&self.settings.key, now_ms, &mut head));
        }
        if lines.is_empty() {
            return Ok(());
        }
        self.append(&lines, head)?;
        if sign {
            self.checkpoint = Some(head);
            metrics::counter!("ward_audit_checkpoints_total").increment(1);
        }
        Ok(())
    }

    /// Detects that the file was removed, also while there is nothing to write.
    fn check_file(&mut self) -> Result<(), AuditError> {
        if self.file.path_matches().map_err(unavailable)? {
            return Ok(());
        }
        self.condition = Condition::Lost;
        Err(AuditError::Lost)
    }

    /// Writes, syncs, and only then moves the head.
    fn append(&mut self, lines: &[u8], head: ChainHead) -> Result<(), AuditError> {
        self.condition = Condition::Unsure;
        self.file.write_at(self.bytes, lines).map_err(unavailable)?;
        self.condition = Condition::Unsynced;
        let begun = sys::clock::monotonic();
        crash::at(Point::AuditUnsynced);
        self.file.sync().map_err(unavailable)?;
        metrics::histogram!("ward_audit_sync_seconds").record(begun.elapsed().as_secs_f64());
        // After the sync, so that acknowledged records were in the file at its path.
        self.condition = Condition::Unsure;
        if !self.file.path_matches().map_err(unavailable)? {
            self.condition = Condition::Lost;
            return Err(AuditError::Lost);
        }
        self.condition = Condition::Clean;
        self.bytes += lines.len() as u64;
        self.head = head;
        Ok(())
    }

    /// Makes the log writable again, or returns why that is not possible yet.
    fn recover(&mut self) -> Result<(), AuditError> {
        match self.condition {
            Condition::Clean => Ok(()),
            Condition::Unsure => {
                self.file.truncate(self.bytes).map_err(unavailable)?;
                self.condition = Condition::Clean;
                Ok(())
            }
            Condition::Unsynced => {
                self.file.truncate(self.bytes).map_err(unavailable)?;
                self.next_file(FileStart::AfterFailure)
            }
            Condition::Lost => self.next_file(FileStart::FormerFileMissing),
        }
    }

    /// Begins the next file. Its name is the next sequence, which no acknowledged record has, so a
    /// file of that name from a failed attempt may be truncated.
    fn next_file(&mut self, why: FileStart) -> Result<(), AuditError> {
        let file_name = files::file_name(self.head.sequence + 1);
        let path = self.settings.dir.join(&file_name);
        let file = self.settings.disk.open(&path, true).map_err(unavailable)?;
        let former = (
            std::mem::replace(&mut self.file, file),
            std::mem::replace(&mut self.file_name, file_name),
            std::mem::replace(&mut self.bytes, 0),
            self.condition,
        );
        let opened = self.write_opening(why);
        if opened.is_err() {
            (self.file, self.file_name, self.bytes, self.condition) = former;
        } else {
            (self.first_call_ms, self.is_due) = (None, false);
        }
        opened
    }

    fn write_opening(&mut self, why: FileStart) -> Result<(), AuditError> {
        let mut head = self.head;
        let line = line::opening(&self.settings.name, sys::clock::wall_ms(), why, &mut head);
        self.append(&line, head)
    }
}

/// Where the log continues after a start.
enum Tail {
    Append { path: PathBuf, found: Scanned },
    Begin { head: ChainHead, why: FileStart },
}

impl Tail {
    fn find(dir: &Path) -> Result<Self, AuditError> {
        let mut files = files::list(dir).map_err(unreadable)?;
        while let Some(path) = files.pop() {
            match files::scan(&path) {
                // The process crashed between creating the file and its first line: the file is
                // ignored.
                Ok(found) if found.whole_bytes == 0 => {
                    files::quarantine(&path).map_err(unavailable)?;
                }
                Ok(found) => return Ok(Self::Append { path, found }),
                Err(ScanError::Broken {
                    path,
                    line,
                    problem,
                    ..
                }) => {
                    tracing::error!(?path, line, %problem, "the audit log was changed from outside");
                    let head = files::last_readable(&path).map_err(unreadable)?;
                    return Ok(Self::Begin {
                        head,
                        why: FileStart::FormerChainBroken,
                    });
                }
                Err(error @ ScanError::Read { .. }) => return Err(unreadable(error)),
            }
        }
        Ok(Self::Begin {
            head: ChainHead::EMPTY,
            why: FileStart::New,
        })
    }
}

fn unavailable(error: std::io::Error) -> AuditError {
    AuditError::Disk(Arc::new(error))
}

fn unreadable(error: ScanError) -> AuditError {
    AuditError::Unreadable(Arc::new(error))
}
