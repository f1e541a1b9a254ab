//! Notices closed segments that are missing or cut at the end of an archive. No later segment shows
//! that, only the ledger.

use common::error::{Error, Result};
use common::reason::Reason;
use common::text::counted;
use envelope::segment::{LedgerEntry, LedgerEvent, segment_name};

use super::deletions::Deleted;
use super::index::Index;
use super::ledger::Ledger;
use super::location::ArchiveLocation;
use super::scan::survey_of;

/// Fails if a folder ends before what its ledger has, as far as that can be read. A store is not
/// checked: its newest segments may still be on their way.
pub(super) fn check_end(files: &ArchiveLocation) -> Result<()> {
    // Before the segments are listed, since both grow.
    let Some(closed) = last_closed(files) else {
        return Ok(());
    };
    let last = files.segments()?.pop().unwrap_or(0);
    if last < closed.sequence {
        let lost = Deleted::read(files)?.lost(last + 1..closed.sequence.saturating_add(1));
        return lost.map_or(Ok(()), |lost| Err(hole(files, lost)));
    }
    // An index counts only for a segment of its length.
    if last > closed.sequence || matches!(Index::of(files, last), Ok(Some(_))) {
        return Ok(());
    }
    // Whoever reads the segment reports why that fails. Another one may have reused its number.
    let found = survey_of(files, last, None).map(|it| it.summary);
    if found.is_ok_and(|it| it.segment_id == closed.segment_id && it.root != closed.root) {
        let message = format!(
            "{} was cut or changed after it was closed: restore it from a copy",
            files.path(&segment_name(last)).display()
        );
        return Err(Error::new(Reason::Storage, message));
    }
    Ok(())
}

/// The error for `count` missing segments, from the one with the number `first` on.
pub(super) fn hole(files: &ArchiveLocation, (first, count): (u64, u64)) -> Error {
    let (more, them) = match count {
        0 | 1 => (String::new(), "it"),
        _ => (
            format!(" with {}", counted(count - 1, "later segment")),
            "them",
        ),
    };
    let message = format!(
        "{} is missing{more}, and was not deleted by its gateway: restore {them} from a copy",
        files.path(&segment_name(first)).display()
    );
    Error::new(Reason::Storage, message)
}

fn last_closed(files: &ArchiveLocation) -> Option<LedgerEntry> {
    let entries = Ledger::open(files.dir()?).ok()??.map_while(Result::ok);
    let closed = entries.filter(|it| it.event == LedgerEvent::Closed);
    closed.max_by_key(|it| it.sequence)
}
