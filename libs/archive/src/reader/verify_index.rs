//! Compares an index with one that is made of its segment again. Queries skip segments by its
//! summary and its ids, lists trust its outline, and no root covers any of them.

use std::collections::HashMap;

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::segment::{IndexHeader, Summary, index_name, segment_name};

use super::index::Index;
use super::location::{ArchiveLocation, unless_damaged, unreadable};

/// Fails if readers would use an index that differs from `summary` and `rebuilt`.
pub(super) fn check_index(
    files: &ArchiveLocation,
    sequence: u64,
    summary: &Summary,
    rebuilt: Option<&[u8]>,
) -> Result<()> {
    let path = files.path(&index_name(sequence));
    let stored = Index::of(files, sequence).map_err(|error| unreadable(&path, error));
    let stored = unless_damaged(stored)?.flatten();

    // The segment may have grown and been closed since it was read.
    let Some(stored) = stored.filter(|it| it.summary().segment_bytes == summary.segment_bytes)
    else {
        return Ok(());
    };

    // Readers use the summary even if the rest fails its checksum.
    let is_same_summary = agrees(stored.summary(), summary);
    let rest = unless_damaged(stored.outline().map_err(|error| unreadable(&path, error)))?;
    let rest = rest.flatten();
    if is_same_summary && rest.is_none_or(|it| body(it.index()) == rebuilt.and_then(body)) {
        return Ok(());
    }

    let message = format!(
        "{} does not describe {}: restore both from a copy",
        path.display(),
        segment_name(sequence)
    );
    // The report only counts it, and no list or ledger names this file.
    tracing::warn!("{message}");
    Err(Error::new(Reason::Storage, message))
}

/// Whether times, devices and numbers of objects are the same. Sizes and open objects also depend
/// on the segment before, which may be deleted, and the root is compared with the ledger.
fn agrees(stored: &Summary, rebuilt: &Summary) -> bool {
    let shares = stored.devices.iter();
    let counts: HashMap<_, _> = shares.map(|it| (&it.device, it.objects)).collect();
    let mut named = rebuilt.devices.iter().filter(|it| !it.device.is_empty());

    stored.begun_ms == rebuilt.begun_ms
        && stored.last_ms == rebuilt.last_ms
        && objects(stored) == objects(rebuilt)
        && named.all(|share| counts.get(&share.device) == Some(&share.objects))
}

fn objects(summary: &Summary) -> u64 {
    let counts = summary.devices.iter().map(|share| share.objects);
    counts.fold(0, u64::saturating_add)
}

/// The sorted ids and the outline of an index, with what its header says of them.
#[derive(PartialEq, Eq)]
struct Body<'a> {
    ids: usize,
    has_full_outline: bool,
    bytes: &'a [u8],
}

fn body(index: &[u8]) -> Option<Body<'_>> {
    let header = IndexHeader::parse(index.first_chunk()?).ok()?;
    Some(Body {
        ids: header.objects(),
        has_full_outline: header.has_full_outline(),
        bytes: index.get(header.front_bytes()..)?,
    })
}
