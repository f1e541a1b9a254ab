//! Finds signs that a folder lacks the end of its open segments, which have no root in the ledger.

use std::collections::HashSet;
use std::io;
use std::path::Path;

use archive::reader::{Archive, Index, ItemReader, Query, Step, known_archive};
use common::known_store::StoreFault;
use envelope::segment::{Entry, Item, segment_name, side_car_name};

/// A sentence about a snapshot's folder, unless its gateway writes it or has stopped cleanly.
pub(super) fn warning(archive: &Archive, query: &Query) -> Option<String> {
    let dir = archive.dir()?;
    let has_ledger = archive.id().is_ok_and(|id| id.is_some());
    if !has_ledger || archive.is_spool() || archive.is_written() {
        return None;
    }

    let newest = Vec::from_iter(archive.snapshot_ends().iter().map(|end| end.0));
    if ends_before(query, dir, &newest) {
        return None;
    }

    let sign = sign_in(dir, &newest)?;
    // A gateway may have started meanwhile.
    (!archive.is_written()).then(|| {
        format!(
            "{} may lack its newest objects, since {sign}: read the folder that its gateway \
             writes, or a copy from after a clean stop",
            dir.display()
        )
    })
}

/// Whether the period has ended before the newest segment of each series was begun.
fn ends_before(query: &Query, dir: &Path, newest: &[u64]) -> bool {
    let begun_ms = |sequence: &u64| {
        let reader = ItemReader::open(&dir.join(segment_name(*sequence)));
        reader.map_or(0, |it| it.header().created_ms)
    };
    let first_ms = newest.iter().map(begun_ms).min().unwrap_or(0);
    query.period.as_ref().is_some_and(|it| it.end < first_ms)
}

fn sign_in(dir: &Path, newest: &[u64]) -> Option<String> {
    if dir.join(RUNNING).exists() {
        let sign = "it was copied while its gateway ran, or that did not stop cleanly, and nothing \
                    proves the end of its open segments";
        return Some(sign.to_owned());
    }

    for sequence in newest.iter().copied() {
        let next = sequence.saturating_add(1);
        if dir.join(side_car_name(next)).exists() {
            return Some(format!("{} is missing", segment_name(next)));
        }

        // An index counts only for a segment of its length. Damage is reported when that is read.
        let is_whole = matches!(Index::open(dir, sequence), Ok(Some(_)));
        if !is_whole && is_cut(&dir.join(segment_name(sequence))).unwrap_or(false) {
            return Some(format!("{} is cut", segment_name(sequence)));
        }
    }

    // `ward up` has the gateway's identity beside its archive.
    let known = known_archive(&dir.with_file_name("identity"), dir).check();
    let is_older = matches!(known, Err(StoreFault::Older(_)));
    is_older.then(|| "its gateway remembers more segments".to_owned())
}

/// Whether a segment ends within an entry or with an open flow. A clean stop leaves neither.
fn is_cut(path: &Path) -> io::Result<bool> {
    let mut reader = ItemReader::open(path)?;
    let mut open_flows = HashSet::new();
    loop {
        match reader.step()? {
            Step::Entry(_) => {}
            Step::Damaged(_) => return Ok(false),
            Step::End(at) => return Ok(at < reader.file_bytes()? || !open_flows.is_empty()),
        }

        let item = reader.item();
        if let Item::Entry(Entry::FlowOpened(flow, _)) = item {
            open_flows.insert(flow);
        } else if let Item::Entry(Entry::FlowClosed(flow, _)) = item {
            open_flows.remove(&flow);
        }
    }
}

/// The file that a gateway has in its archive until it stops cleanly.
const RUNNING: &str = "running";
