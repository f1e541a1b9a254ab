//! Copies a node's closed audit files to the backup target, and deletes copies that have expired.
//!
//! ```text
//!   audit/node-N/audit-….jsonl   the closed files, unchanged
//!                anchors.json    the node's keys, and its anchors up to the end of those files
//!                expired.json    before which record the files were deleted
//! ```
//! `ward audit verify --files` checks such a folder alone. Files are written before the anchors
//! that name them, and deleted after `expired.json` says so: an interruption causes no finding.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::Path;

use super::target::Target;
use crate::audit::{self, AnchorsDocument, Expired, LineStamp, first_sequence};
use crate::state::NodeId;

/// Copies what the target lacks of this node's log, and deletes the expired copies of all nodes.
pub(crate) fn upload(
    target: &Target,
    node: NodeId,
    audit_dir: &Path,
    anchors_file: &Path,
    is_expired: &dyn Fn(u64) -> bool,
) -> io::Result<()> {
    let copies = target.child("audit")?;
    let own = copies.child(&format!("node-{}", node.0))?;
    // Deleting continues after a failure: it may free the space that is missing.
    let mut result = copy_files(&own, audit_dir, is_expired).and_then(|end| match end {
        Some(end) => copy_anchors(&own, node, anchors_file, end),
        None => Ok(()),
    });
    for folder in copies.folders()? {
        if folder.starts_with("node-") {
            result = result.and(expire(&copies.child(&folder)?, is_expired));
        }
    }
    result.and(own.remove_leftovers())
}

/// Returns the sequence that follows the copies; none where there are no copies.
fn copy_files(
    copy: &Target,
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
    let copied = copy.names()?;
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
/// the cluster forgets old ones.
fn copy_anchors(copy: &Target, node: NodeId, anchors_file: &Path, end: u64) -> io::Result<()> {
    let json = match fs::read(anchors_file) {
        // Nothing was anchored yet.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        json => json?,
    };
    let mut document = AnchorsDocument::parse(&json).map_err(io::Error::other)?;
    let former = read(copy, ANCHORS)?.and_then(|json| AnchorsDocument::parse(&json).ok());
    document.logs.retain(|log| log.node == node.0);
    let Some(log) = document.logs.first_mut() else {
        return Ok(());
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
    if former.as_ref() == Some(&document) {
        return Ok(());
    }
    write(copy, ANCHORS, &document.to_json())
}

/// Deletes the files of one node whose last line has expired.
fn expire(copy: &Target, is_expired: &dyn Fn(u64) -> bool) -> io::Result<()> {
    let files = log_files(copy.names()?.into_iter());
    let recorded = read_expired(copy)?;
    let mut before = recorded;
    let is_old = |line: &LineStamp| is_expired(line.time_ms);
    // A file ends when the next one begins.
    for (at, (sequence, name)) in files.iter().enumerate() {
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
    let anchors = (expired > 0 && expired == files.len()).then_some(ANCHORS);
    let names = files[..expired].iter().map(|(_, name)| name.as_str());
    copy.remove_all(anchors.into_iter().chain(names))?;
    if before == 0 {
        return Ok(());
    }
    copy.remove_hidden("audit-", |name| {
        first_sequence(Path::new(name)).is_some_and(|it| it < before)
    })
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

const ANCHORS: &str = "anchors.json";
const ANCHORS_MAX: usize = 128;
const DOCUMENT_BYTES_MAX: u64 = 1 << 20;
