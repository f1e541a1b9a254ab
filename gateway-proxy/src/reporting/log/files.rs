//! The files of one event log, in its folder.
//!
//! | File | |
//! |---|---|
//! | `NUMBER.log` | a segment: records from this number on |
//! | `acknowledged` | the log's id and the last number that the collector has, with a checksum |
//! | `running` | exists while a process writes the log; found at a start, it shows a crash |
//! | `lock` | held by that process |

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use rustix::io::Errno;
use sys::file::Lock;

use super::frame::sha256;

/// A folder that this process has locked.
pub(super) struct LogFolder {
    path: PathBuf,
    _lock: Lock,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Segment {
    /// The number of its first record.
    pub(super) first: u64,
    pub(super) bytes: u64,
}

impl LogFolder {
    /// Whether a process has it, this one included.
    pub(super) fn is_locked(path: &Path) -> bool {
        Lock::is_held(&path.join(LOCK))
    }

    /// Fails with `WouldBlock` while another process has it.
    pub(super) fn lock(path: &Path) -> io::Result<Self> {
        // Taking the lock would wait for it a moment.
        if Self::is_locked(path) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        sys::file::create_dirs(path, 0o700)?;
        let lock = Lock::acquire(&path.join(LOCK))?;
        let path = path.to_owned();
        Ok(Self { path, _lock: lock })
    }

    /// The oldest first.
    pub(super) fn segments(&self) -> io::Result<Vec<Segment>> {
        let mut segments = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            let name = entry.file_name();
            let first = name
                .to_str()
                .and_then(|it| it.strip_suffix(".log")?.parse().ok());
            if let Some(first @ 1..) = first {
                let bytes = entry.metadata()?.len();
                segments.push(Segment { first, bytes });
            }
        }
        segments.sort_unstable_by_key(|segment| segment.first);
        Ok(segments)
    }

    /// A segment from `offset` on. What is missing or that the disk cannot read counts as damaged;
    /// other errors, such as a lack of descriptors, pass.
    pub(super) fn read(&self, segment: Segment, offset: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let length = segment.bytes.saturating_sub(offset).min(READ_BYTES_MAX);
        let read = File::open(self.path_of(segment)).and_then(|mut file| {
            file.seek(SeekFrom::Start(offset))?;
            file.take(length).read_to_end(&mut bytes)
        });
        match read {
            Err(error) if !is_damage(&error) => Err(error),
            Ok(_) | Err(_) => Ok(bytes),
        }
    }

    /// Appends durably. After an error the segment is as before, as far as the disk allows.
    pub(super) fn append(&self, segment: Segment, bytes: &[u8]) -> io::Result<()> {
        let is_new = segment.bytes == 0;
        let file = open_for_writing(&self.path_of(segment), is_new)?;
        let write = || {
            file.write_all_at(bytes, segment.bytes)?;
            // Cuts off what a crash or a failed write has left.
            file.set_len(segment.bytes + bytes.len() as u64)?;
            sys::durable::sync_data(&file)?;
            if is_new {
                sys::file::sync_dir(&self.path)
            } else {
                Ok(())
            }
        };
        write().inspect_err(|_| {
            if is_new {
                self.remove(segment)
            } else {
                file.set_len(segment.bytes).unwrap_or_default()
            }
        })
    }

    /// One that cannot be removed is found again at the next start.
    pub(super) fn remove(&self, segment: Segment) {
        fs::remove_file(self.path_of(segment)).unwrap_or_default();
    }

    /// The last acknowledged number of this log, if that is known.
    pub(super) fn acknowledged(&self, log_id: u64) -> Option<u64> {
        let mut stored = [0; 24];
        let file = File::open(self.path.join(ACKNOWLEDGED)).ok()?;
        file.read_exact_at(&mut stored, 0).ok()?;
        let sequence = u64::from_le_bytes(*stored[8..].first_chunk()?);
        (cursor(log_id, sequence) == stored).then_some(sequence)
    }

    /// Writes in place, which a full disk allows. Without it, records are only sent again.
    pub(super) fn save_acknowledged(&self, log_id: u64, sequence: u64, is_synced: bool) {
        let save = || {
            let file = open_for_writing(&self.path.join(ACKNOWLEDGED), true)?;
            file.write_all_at(&cursor(log_id, sequence), 0)?;
            if is_synced {
                sys::durable::sync_data(&file)
            } else {
                Ok(())
            }
        };
        save().unwrap_or_default();
    }

    /// Sets or removes the mark of a running process. Returns whether it was there.
    pub(super) fn mark_running(&self, is_running: bool) -> bool {
        let path = self.path.join("running");
        let was_running = path.exists();
        if is_running {
            drop(open_for_writing(&path, true))
        } else {
            drop(fs::remove_file(&path))
        }
        was_running
    }

    fn path_of(&self, segment: Segment) -> PathBuf {
        self.path.join(format!("{:020}.log", segment.first))
    }
}

fn open_for_writing(path: &Path, may_create: bool) -> io::Result<File> {
    let mut options = File::options();
    options.write(true).create(may_create).truncate(false);
    options.mode(0o600).open(path)
}

fn is_damage(error: &io::Error) -> bool {
    [Some(Errno::NOENT), Some(Errno::IO)].contains(&Errno::from_io_error(error))
}

fn cursor(log_id: u64, sequence: u64) -> Vec<u8> {
    let numbers = [log_id, sequence].map(u64::to_le_bytes).concat();
    [&numbers[..], &sha256(&numbers)[..8]].concat()
}

const LOCK: &str = "lock";
const ACKNOWLEDGED: &str = "acknowledged";

/// More than a segment has.
const READ_BYTES_MAX: u64 = 4 << 20;
