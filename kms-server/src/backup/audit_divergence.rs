//! Notices a copy of an audit log that has records which the node's log lacks (ADR 0117). The node
//! was put back then, and the copy is all that is left of those records.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

use common::known_store::unless_absent;

use super::target::Target;
use crate::audit::{self, Part, first_sequence};

/// Why nothing is added to a copy.
#[derive(Debug, thiserror::Error)]
#[error("the copy in {0} has audit records that this node's log lacks")]
pub(crate) struct Diverged(String);

impl Diverged {
    pub(crate) const REMEDY: &str = "if the node was put back to a snapshot, replace it, or restore \
        the cluster if most nodes were; to go on as it is, move that folder out of the target, and \
        retain it";

    pub(crate) fn within(error: &io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref()
    }
}

/// Fails with [`Diverged`] unless the log in `dir` continues the `copy`, which has these `names`.
pub(super) fn check(copy: &Target, names: &[String], dir: &Path) -> io::Result<()> {
    let local = audit::list(dir).map_err(io::Error::other)?;
    let Some(oldest) = local.first() else {
        return Ok(());
    };

    // Old files may have been moved away from the node.
    if let Some(piece) = newest_piece(names).filter(|it| it.file >= oldest.name)
        && !is_in_log(copy, &piece, dir)?
    {
        return Err(io::Error::other(Diverged(copy.to_string())));
    }
    Ok(())
}

/// A part, or a whole file.
struct Piece {
    name: String,
    file: String,
    start: u64,
}

/// It suffices, since each record depends on all before it.
fn newest_piece(names: &[String]) -> Option<Piece> {
    let is_file = |name: &&String| first_sequence(Path::new(name)).is_some();
    let last_file = names.iter().rfind(is_file);

    let parts = Part::among(names).filter(|part| Some(&part.file) > last_file);
    match parts.max_by_key(|part| (part.file.clone(), part.end)) {
        Some(part) => Some(Piece {
            name: part.to_string(),
            file: part.file,
            start: part.start,
        }),
        None => last_file.map(|name| Piece {
            name: name.clone(),
            file: name.clone(),
            start: 0,
        }),
    }
}

/// One that has just expired shows nothing.
fn is_in_log(copy: &Target, piece: &Piece, dir: &Path) -> io::Result<bool> {
    let Some(mut source) = unless_absent(copy.read(&piece.name))? else {
        return Ok(true);
    };
    let mut copied = Vec::new();
    source.read_to_end(&mut copied)?;

    let Some(mut file) = unless_absent(File::open(dir.join(&piece.file)))? else {
        return Ok(false);
    };
    let mut local = Vec::new();
    file.seek(SeekFrom::Start(piece.start))?;
    file.take(copied.len() as u64).read_to_end(&mut local)?;
    Ok(local == copied)
}
