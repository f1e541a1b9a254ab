//! The parts in which a backup target has the open file of an audit log. A store cannot append, so
//! each round writes only the new lines.

use std::path::Path;
use std::{fmt, fs, io};

use crate::files::first_sequence;

/// Whole lines of a file, named `audit-SEQUENCE.START-END.jsonl` by their byte offsets.
#[derive(Debug)]
pub struct Part {
    /// The name of the file that it belongs to.
    pub file: String,
    pub start: u64,
    pub end: u64,
}

impl Part {
    /// The parts among these names.
    pub fn among(names: &[String]) -> impl Iterator<Item = Self> {
        names.iter().filter_map(|name| Self::parse(name))
    }

    pub fn parse(name: &str) -> Option<Self> {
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
pub fn join_parts(dir: &Path) -> io::Result<Vec<(String, Vec<u8>)>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if !entry.file_type()?.is_dir() {
            names.extend(entry.file_name().into_string().ok());
        }
    }
    names.sort();
    let last_whole = names.iter().rfind(|name| is_whole_file(name));
    let mut files: Vec<(String, Vec<u8>)> = Vec::new();
    for part in Part::among(&names).filter(|part| Some(&part.file) > last_whole) {
        let bytes = fs::read(dir.join(part.to_string()))?;
        match files.last_mut().filter(|(name, _)| *name == part.file) {
            // The part that has filled a hole also has those that were written after the hole.
            Some((_, joined)) if part.end <= joined.len() as u64 => {}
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

/// Whether a name is that of a whole file of a log.
pub fn is_whole_file(name: &str) -> bool {
    first_sequence(Path::new(name)).is_some()
}

const EXTENSION: &str = ".jsonl";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_within_another_removes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let name = "audit-0000000000000001.jsonl";
        let whole = b"a\nb\nc\nd\ne\n";
        for (start, end) in [(0, 2), (2, 8), (4, 6), (8, 10)] {
            let file = name.to_owned();
            let path = dir.path().join(Part { file, start, end }.to_string());
            fs::write(path, &whole[start as usize..end as usize]).unwrap();
        }

        let joined = join_parts(dir.path()).unwrap();
        assert_eq!(joined, [(name.to_owned(), whole.to_vec())]);
    }
}
