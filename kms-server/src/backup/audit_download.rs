//! The parts in which a backup target has the open file of an audit log, and how a copy with parts
//! is read and downloaded. A store cannot append, so each round writes only the new lines.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fmt, fs, io};

use super::error::BackupError;
use super::target::{Target, TargetSettings};
use crate::audit::{LineStamp, first_sequence};

/// Whole lines of a file, named `audit-SEQUENCE.START-END.jsonl` by their byte offsets.
#[derive(Debug)]
pub(super) struct Part {
    /// The name of the file that it belongs to.
    pub(super) file: String,
    pub(super) start: u64,
    pub(super) end: u64,
}

impl Part {
    /// The parts among these names.
    pub(super) fn among(names: &[String]) -> impl Iterator<Item = Self> {
        names.iter().filter_map(|name| Self::parse(name))
    }

    pub(super) fn parse(name: &str) -> Option<Self> {
        let (stem, range) = name.strip_suffix(EXTENSION)?.split_once('.')?;
        let (start, end) = range.split_once('-')?;
        let file = format!("{stem}{EXTENSION}");
        first_sequence(Path::new(&file))?;
        let part = Self {
            file,
            start: start.parse().ok()?,
            end: end.parse().ok()?,
        };
        (part.to_string() == name).then_some(part)
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stem = self.file.trim_end_matches(EXTENSION);
        write!(f, "{stem}.{:010}-{:010}{EXTENSION}", self.start, self.end)
    }
}

/// The files after the last whole one in a folder, each with its name and its joined parts.
///
/// # Errors
/// The folder or a part cannot be read.
pub fn join(dir: &Path) -> io::Result<Vec<(String, Vec<u8>)>> {
    let names = Target::open(&TargetSettings::Folder(dir.to_owned()))?.names()?;
    let last_whole = names.iter().rfind(|name| is_whole(name));
    let mut files: Vec<(String, Vec<u8>)> = Vec::new();
    for part in Part::among(&names).filter(|part| Some(&part.file) > last_whole) {
        let bytes = fs::read(dir.join(part.to_string()))?;
        match files.last_mut().filter(|(name, _)| *name == part.file) {
            Some((_, joined)) => {
                // Parts overlap after an upload that failed and still arrived. A missing one
                // breaks the chain, which the verifier reports.
                joined.truncate(usize::try_from(part.start).unwrap_or(usize::MAX));
                joined.extend(bytes);
            }
            None => files.push((part.file, bytes)),
        }
    }
    Ok(files)
}

/// Copies to `out/audit` the files that have each node's records since `since_ms`.
///
/// # Errors
/// When the target cannot be read, or `out` cannot be written.
pub fn download(target: &TargetSettings, out: &Path, since_ms: u64) -> Result<(), BackupError> {
    let target = Target::open(target)?;
    if !target.folders()?.iter().any(|name| name == "audit") {
        return Ok(());
    }
    let out = Target::open(&TargetSettings::Folder(out.to_owned()))?;
    for node in target.child("audit")?.folders()? {
        let folder = format!("audit/{node}");
        let (from, to) = (target.child(&folder)?, out.child(&folder)?);
        let names = from.names()?;
        let whole: BTreeSet<_> = names.iter().filter(|name| is_whole(name)).collect();
        for name in names.iter().rev() {
            let part = Part::parse(name).filter(|part| !whole.contains(&part.file));
            if part.is_none() && !whole.contains(name) {
                continue;
            }
            let mut copy = to.create(name)?;
            io::copy(&mut from.read(name)?, &mut copy)?;
            copy.finish()?;
            let is_older =
                LineStamp::first(to.read(name)?)?.is_some_and(|it| it.time_ms < since_ms);
            if is_older && part.is_none_or(|part| part.start == 0) {
                break;
            }
        }
    }
    Ok(())
}

fn is_whole(name: &str) -> bool {
    first_sequence(Path::new(name)).is_some()
}

const EXTENSION: &str = ".jsonl";
