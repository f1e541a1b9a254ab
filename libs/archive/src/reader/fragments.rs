//! Opens an object that is stored in fragments, as a stream.

use std::io;

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::OpenFailed;
use envelope::object::{Opener, Prologue, SALT_AND_COMMITMENT_BYTES};
use envelope::secret::SecretVec;
use envelope::segment::{Entry, Fragment, Item};

use super::entries::EntryIterator;
use super::key_cache::DataKey;
use super::location::ArchiveLocation;
use super::object::{EntryPosition, ObjectInfo};

/// How the fragments of an object end.
pub(super) enum FragmentEnd {
    /// The object's last fragment was read.
    Whole,
    /// With its flow, that the gateway lost.
    Truncated,
}

/// Writes the authentic bytes of an object to `out`, and returns it with its length.
pub(super) fn open_fragments(
    files: &ArchiveLocation,
    info: &ObjectInfo,
    key: DataKey<'_>,
    out: &mut impl io::Write,
) -> Result<ObjectInfo> {
    let mut walk = EntryIterator::from(files, info.position)?;
    let mut opener = None;
    let mut plaintext = SecretVec::new();
    let mut info = info.clone();
    let ending = follow(&mut walk, &info.clone(), |_, fragment| {
        if let Some(trailer) = fragment.trailer {
            info.bytes = trailer.plaintext_bytes;
            info.complete = trailer.complete;
        }
        let result = match &mut opener {
            None => {
                start(key, fragment.bytes, &mut plaintext).map(|started| opener = Some(started))
            }
            Some(opener) => opener.update(fragment.bytes, &mut plaintext),
        };
        result.map_err(|failed| open_failed(&info, failed))?;
        hand_out(&mut plaintext, out)
    })?;
    let opener = opener.ok_or_else(|| open_failed(&info, OpenFailed))?;
    match ending {
        FragmentEnd::Truncated => return Err(truncated(&info)),
        FragmentEnd::Whole => {}
    }
    let bytes = opener
        .finish(&mut plaintext)
        .map_err(|failed| open_failed(&info, failed))?;
    if bytes != info.bytes {
        return Err(open_failed(&info, OpenFailed));
    }
    hand_out(&mut plaintext, out)?;
    Ok(info)
}

/// Shows every fragment of an object, in order.
pub(super) fn follow(
    walk: &mut EntryIterator,
    info: &ObjectInfo,
    mut show: impl FnMut(EntryPosition, &Fragment<'_>) -> Result<()>,
) -> Result<FragmentEnd> {
    // The object's own encryption shows whether it is damaged.
    while let Some(position) = walk.step_over_damage()? {
        let Item::Entry(entry) = walk.item() else {
            continue;
        };
        match entry {
            Entry::Fragment(fragment) if fragment.object == info.object_id => {
                show(position, &fragment)?;
                if fragment.trailer.is_some() {
                    return Ok(FragmentEnd::Whole);
                }
            }
            Entry::FlowClosed(flow, _) if flow == info.flow => return Ok(FragmentEnd::Truncated),
            Entry::Fragment(_)
            | Entry::FlowClosed(..)
            | Entry::FlowOpened(..)
            | Entry::Gap(..)
            | Entry::Mark(_) => {}
        }
    }
    if let Some(damage) = walk.take_skipped_damage() {
        return Err(damage);
    }

    let id = info.object_id;
    let message = format!("object {id} is still being written: ask again once it is listed");
    Err(Error::new(Reason::ObjectNotFound, message))
}

/// Starts to open the object whose first fragment this is.
pub(super) fn start(
    key: DataKey<'_>,
    bytes: &[u8],
    plaintext: &mut SecretVec,
) -> Result<Opener, OpenFailed> {
    let Ok(Some((prologue, used))) = Prologue::parse(bytes) else {
        return Err(OpenFailed);
    };
    prologue.check_belongs_to(key.context)?;
    let (prologue, rest) = bytes.split_at(used);
    let Some((salt, sealed)) = rest.split_first_chunk::<SALT_AND_COMMITMENT_BYTES>() else {
        return Err(OpenFailed);
    };
    let mut opener = Opener::new(key.secret, prologue, salt)?;
    opener.update(sealed, plaintext)?;
    Ok(opener)
}

fn hand_out(plaintext: &mut SecretVec, out: &mut impl io::Write) -> Result<()> {
    let written = out.write_all(plaintext.expose());
    plaintext.clear();
    written.map_err(cannot_write)
}

pub(super) fn cannot_write(error: io::Error) -> Error {
    let full = [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded];
    let (reason, message) = if full.contains(&error.kind()) {
        (
            Reason::StorageFull,
            "no space for the object's bytes; free some space and get it again",
        )
    } else {
        (
            Reason::Storage,
            "cannot write the object's bytes to the output; check where it goes",
        )
    };
    Error::new(reason, message).with_source(error)
}

pub(super) fn open_failed(info: &ObjectInfo, failed: OpenFailed) -> Error {
    let message = format!(
        "object {} {failed}; what was written so far is incomplete",
        info.object_id
    );
    Error::new(Reason::OpenFailed, message)
}

fn truncated(info: &ObjectInfo) -> Error {
    let message = format!(
        "object {} lacks its end because the gateway was stopped; its authenticated beginning \
         was written",
        info.object_id
    );
    Error::new(Reason::OpenFailed, message)
}
