//! Copies a node's audit log to the backup target, and deletes copies that have expired.
//!
//! ```text
//!   audit/node-N/audit-….jsonl   the closed files, unchanged
//!                audit-….A-B.jsonl   bytes A to B of the open file
//!                anchors.json    the node's keys, and its anchors up to the end of those files
//!                expired.json    before which record the files were deleted
//! ```
//! `ward audit verify --files` checks such a folder alone. Files are written before the anchors
//! that name them, and deleted after `expired.json` says so: an interruption causes no finding.

#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::audit_divergence;
use super::audit_removals::Removals;
use super::target::Target;
use crate::audit::{self, AnchorsDocument, AuditFile, Expired, LineStamp, Part, first_sequence};
use crate::state::NodeId;

/// Copies one node's log, round after round. A store charges for listings, and the folders grow for
/// years: its own is listed before a write, the others once an hour and when a file expires.
pub(crate) struct AuditCopier {
    node: NodeId,
    audit_dir: PathBuf,
    anchors_file: PathBuf,
    /// That of the target which the following fields describe.
    epoch: u64,
    /// None when the copy has to be listed.
    progress: Option<Progress>,
    last_expiry: Option<Instant>,
    /// The oldest date that had not expired then.
    oldest_ms: Option<u64>,
    /// By the folder of each node.
    removals: BTreeMap<String, Removals>,
}

/// What the copy has of the open file.
struct Progress {
    file: AuditFile,
    /// The sequence that follows the last part that this process wrote.
    end: Option<u64>,
    is_anchored: bool,
    last_part: Option<String>,
}

impl Progress {
    /// The copy may have been removed, or replaced by an older one. It has more if this process
    /// was reverted with its memory.
    fn is_end_of(&self, copy: &Target) -> bool {
        let names = copy.names().unwrap_or_default();
        let is_later = |part: Part| (&part.file, part.end) > (&self.file.name, self.file.bytes);
        let is_last = |name: &String| names.contains(name) && !Part::among(&names).any(is_later);
        self.last_part.as_ref().is_some_and(is_last)
    }
}

impl AuditCopier {
    pub(crate) fn new(node: NodeId, audit_dir: PathBuf, anchors_file: PathBuf) -> Self {
        Self {
            node,
            audit_dir,
            anchors_file,
            epoch: 0,
            progress: None,
            last_expiry: None,
            oldest_ms: None,
            removals: BTreeMap::new(),
        }
    }

    /// Forgets what the target had, so that the next round lists it.
    pub(crate) fn reset(&mut self) {
        self.progress = None;
        self.last_expiry = None;
        self.removals.clear();
    }

    /// Begins again if another target was accepted.
    pub(crate) fn set_epoch(&mut self, epoch: u64) {
        if self.epoch != epoch {
            self.epoch = epoch;
            self.reset();
        }
    }

    /// Copies what the target lacks of this node's log, whose newest file is `open`, and deletes
    /// some of the surplus copies of all nodes.
    pub(crate) fn upload(
        &mut self,
        target: &Target,
        open: &AuditFile,
        is_expired: &dyn Fn(u64) -> bool,
    ) -> io::Result<()> {
        let copies = target.child("audit")?;
        let own = copies.child(&format!("node-{}", self.node.0))?;
        let is_recent = self
            .last_expiry
            .is_some_and(|at| at.elapsed() < EXPIRY_INTERVAL);
        if is_recent && !self.oldest_ms.is_some_and(is_expired) {
            let copied = self.copy(&own, open, is_expired);
            return copied.and(self.remove_some(&copies));
        }
        (self.progress, self.oldest_ms) = (None, None);
        self.last_expiry = Some(sys::clock::monotonic());
        let retained = RefCell::new(Vec::new());
        let is_expired = &|date_ms| {
            let expired = is_expired(date_ms);
            if !expired {
                retained.borrow_mut().push(date_ms);
            }
            expired
        };
        // Deleting continues after a failure: it may free the space that is missing.
        let mut result = self.copy(&own, open, is_expired);
        for folder in copies.folders()? {
            if folder.starts_with("node-") {
                let copy = copies.child(&folder)?;
                let removals = self.removals.entry(folder).or_default();
                result = result.and(expire(&copy, removals, is_expired));
            }
        }
        self.oldest_ms = retained.into_inner().into_iter().min();
        let removed = self.remove_some(&copies);
        result.and(removed).and(own.remove_leftovers())
    }

    /// Why a store still has expired copies, as under Object Lock.
    pub(crate) fn refusal(&self) -> Option<&str> {
        self.removals.values().find_map(Removals::refusal)
    }

    fn remove_some(&mut self, copies: &Target) -> io::Result<()> {
        let mut result = Ok(());
        for (folder, removals) in &mut self.removals {
            if removals.is_pending() {
                result = result.and(removals.run(&copies.child(folder)?));
            }
        }
        result
    }

    fn copy(
        &mut self,
        own: &Target,
        open: &AuditFile,
        is_expired: &dyn Fn(u64) -> bool,
    ) -> io::Result<()> {
        let is_current = |progress: &Progress| {
            let file = &progress.file;
            let is_idle = file.bytes == open.bytes;
            file.name == open.name && file.bytes > 0 && (is_idle || progress.is_end_of(own))
        };
        let mut progress = match self.progress.take().filter(is_current) {
            Some(progress) => progress,
            None => self.copy_closed(own, &open.name, is_expired)?,
        };
        let start = progress.file.bytes;
        let end = open.bytes;
        if start < end {
            let mut lines = vec![0; usize::try_from(end - start).map_err(io::Error::other)?];
            File::open(self.audit_dir.join(&open.name))?.read_exact_at(&mut lines, start)?;
            let file = open.name.clone();
            let part = Part { file, start, end }.to_string();
            write(own, &part, &lines)?;
            progress.last_part = Some(part);
            progress.file.bytes = end;
            if !progress.is_anchored {
                progress.end = LineStamp::last(&lines[..])?.map(|line| line.sequence + 1);
            }
        }
        // Only until the copy has an anchor: a versioned bucket retains each former document.
        if let Some(end) = progress.end.filter(|_| !progress.is_anchored) {
            progress.is_anchored = copy_anchors(own, self.node, &self.anchors_file, end)?;
        }
        self.progress = Some(progress);
        Ok(())
    }

    /// Copies the closed files, and finds out what the copy has of the open one.
    fn copy_closed(
        &self,
        own: &Target,
        open: &str,
        is_expired: &dyn Fn(u64) -> bool,
    ) -> io::Result<Progress> {
        let names = own.names()?;
        audit_divergence::check(own, &names, &self.audit_dir)?;

        let is_anchored = match copy_files(own, &names, &self.audit_dir, is_expired)? {
            Some(end) => copy_anchors(own, self.node, &self.anchors_file, end)?,
            None => false,
        };
        let parts = Part::among(&names).filter(|part| part.file == open);
        let bytes = parts.fold(0, |end, part| {
            if part.start <= end {
                part.end.max(end)
            } else {
                end
            }
        });
        let last_part = Part::among(&names).find(|part| part.file == open && part.end == bytes);
        let name = open.to_owned();
        Ok(Progress {
            file: AuditFile { name, bytes },
            end: None,
            is_anchored,
            last_part: last_part.as_ref().map(Part::to_string),
        })
    }
}

/// Returns the sequence that follows the copies; none where there are no copies.
fn copy_files(
    copy: &Target,
    copied: &[String],
    dir: &Path,
    is_expired: &dyn Fn(u64) -> bool,
) -> io::Result<Option<u64>> {
    let expired = read_expired(copy)?;
    let local = audit::list(dir).map_err(io::Error::other)?;
    let mut files = log_files(local.into_iter().map(|file| file.name));
    files.retain(|(sequence, _)| *sequence >= expired);
    let opened = |name: &str| File::open(dir.join(name)).and_then(LineStamp::first);
    // A file is closed once the next one has its first line.
    if let Some((_, newest)) = files.last()
        && opened(newest)?.is_none()
    {
        files.pop();
    }
    let mut files = &files[..];
    while let [_, (_, next), ..] = files
        && opened(next)?.is_some_and(|line| is_expired(line.time_ms))
    {
        files = &files[1..];
    }
    let [(first, _), .., (end, _)] = files else {
        return Ok(None);
    };
    // Files that were removed from the node did not expire: that remains a finding.
    if *first > expired.max(1) && opened(&files[0].1)?.is_some_and(|it| is_expired(it.time_ms)) {
        write_expired(copy, *first)?;
    }
    for (_, name) in &files[..files.len() - 1] {
        if copied.binary_search(name).is_err() {
            let mut upload = copy.create(name)?;
            io::copy(&mut File::open(dir.join(name))?, &mut upload)?;
            upload.finish()?;
        }
    }
    Ok(Some(*end))
}

/// Writes the node's anchors before the sequence `end`. Those that the copy has already remain:
/// the cluster forgets old ones. Returns whether the copy has any.
fn copy_anchors(copy: &Target, node: NodeId, anchors_file: &Path, end: u64) -> io::Result<bool> {
    let json = match fs::read(anchors_file) {
        // Nothing was anchored yet.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        json => json?,
    };
    let mut document = AnchorsDocument::parse(&json).map_err(io::Error::other)?;
    let former = read(copy, ANCHORS)?.and_then(|json| AnchorsDocument::parse(&json).ok());
    document.logs.retain(|log| log.node == node.0);
    let Some(log) = document.logs.first_mut() else {
        return Ok(false);
    };
    let former_logs = former.iter().flat_map(|former| &former.logs);
    let known = former_logs.flat_map(|log| &log.anchors).chain(&log.anchors);
    let unique: BTreeMap<_, _> = known
        .filter(|anchor| anchor.sequence < end)
        .map(|anchor| ((anchor.sequence, &anchor.hash), anchor))
        .collect();
    // An anchor covers all lines before it, so the newest ones are enough.
    let surplus = unique.len().saturating_sub(ANCHORS_MAX);
    let numbered = unique.into_values().enumerate();
    let retained = numbered.filter(|(at, anchor)| *at >= surplus || anchor.fork);
    log.anchors = retained.map(|(_, anchor)| anchor.clone()).collect();
    let is_anchored = !log.anchors.is_empty();
    if former.as_ref() != Some(&document) {
        write(copy, ANCHORS, &document.to_json())?;
    }
    Ok(is_anchored)
}

/// Plans the removal of one node's surplus parts, and of its files whose last line has expired.
fn expire(
    copy: &Target,
    removals: &mut Removals,
    is_expired: &dyn Fn(u64) -> bool,
) -> io::Result<()> {
    let names = copy.names()?;
    let files = log_files(names.iter().cloned());
    let recorded = read_expired(copy)?;
    let mut before = recorded;
    let is_old = |line: &LineStamp| is_expired(line.time_ms);
    // A file ends when the next one begins.
    let waiting = files.partition_point(|(sequence, _)| *sequence < recorded);
    for (at, (sequence, name)) in files.iter().enumerate().skip(waiting) {
        if !LineStamp::first(copy.read(name)?)?.is_some_and(|line| is_old(&line)) {
            break;
        }
        if at > 0 {
            before = before.max(*sequence);
        }
        if at + 1 == files.len()
            && let Some(last) = LineStamp::last(copy.read(name)?)?.filter(is_old)
        {
            before = before.max(last.sequence + 1);
        }
    }
    if before > recorded {
        write_expired(copy, before)?;
    }
    let expired = files.partition_point(|(sequence, _)| *sequence < before);
    let (parts, has_parts) = surplus_parts(copy, &names, is_expired)?;
    let is_empty = expired == files.len() && !has_parts;
    removals.plan(parts, &files, before);
    if !is_empty || !names.iter().any(|name| name == ANCHORS) {
        return Ok(());
    }
    // Not in a later round: the node may have written new anchors by then.
    match copy.remove(ANCHORS) {
        Err(error) if error.kind() == io::ErrorKind::ReadOnlyFilesystem => Ok(()),
        removed => removed,
    }
}

/// The parts of files that the copy has whole, and the others once their last line has expired;
/// and whether any part is still needed.
fn surplus_parts(
    copy: &Target,
    names: &[String],
    is_expired: &dyn Fn(u64) -> bool,
) -> io::Result<(Vec<String>, bool)> {
    let (mut surplus, mut needed): (Vec<_>, Vec<_>) =
        Part::among(names).partition(|part| names.binary_search(&part.file).is_ok());
    if let Some(last) = needed.last()
        && LineStamp::last(copy.read(&last.to_string())?)?.is_some_and(|it| is_expired(it.time_ms))
    {
        surplus.append(&mut needed);
    }
    let surplus = surplus.iter().map(Part::to_string).collect();
    Ok((surplus, !needed.is_empty()))
}

/// The files of a log among sorted names, each with the sequence of its first line.
fn log_files(names: impl Iterator<Item = String>) -> Vec<(u64, String)> {
    let numbered = |name: String| Some((first_sequence(Path::new(&name))?, name));
    names.filter_map(numbered).collect()
}

fn read_expired(copy: &Target) -> io::Result<u64> {
    let Some(json) = read(copy, Expired::FILE)? else {
        return Ok(0);
    };
    let expired = serde_json::from_slice::<Expired>(&json).map_err(|error| {
        let name = Expired::FILE;
        io::Error::other(format!("{copy}/{name} is malformed ({error}): remove it"))
    })?;
    Ok(expired.before_sequence)
}

fn write_expired(copy: &Target, before_sequence: u64) -> io::Result<()> {
    let json = serde_json::to_vec(&Expired { before_sequence })?;
    write(copy, Expired::FILE, &json)
}

fn read(copy: &Target, name: &str) -> io::Result<Option<Vec<u8>>> {
    let file = match copy.read(name) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file?,
    };
    let mut bytes = Vec::new();
    file.take(DOCUMENT_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(Some(bytes))
}

fn write(copy: &Target, name: &str, bytes: &[u8]) -> io::Result<()> {
    let mut upload = copy.create(name)?;
    upload.write_all(bytes)?;
    upload.finish()
}

const EXPIRY_INTERVAL: Duration = Duration::from_hours(1);
const ANCHORS: &str = "anchors.json";
const ANCHORS_MAX: usize = 128;
const DOCUMENT_BYTES_MAX: u64 = 1 << 20;
