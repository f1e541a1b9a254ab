//! An export that stays encrypted, of a selection in one archive.

use std::cell::OnceCell;
use std::path::Path;

use archive::reader::{Archive, Exported};
use common::error::Error;
use envelope::id::ObjectId;
use envelope::segment::SideCarKey;

use crate::associations::Associations;
use crate::selection::Selection;
use crate::spill::LargeSet;

/// Copies the selected objects of `archive` into the new folder `to`. The images of a subset come
/// with their associations, without which they cannot be replayed or made into files.
/// `on_key` gets each wrapped data key of the copy once.
pub fn export(
    archive: &Archive,
    selection: &Selection,
    to: &Path,
    mut on_key: impl FnMut(&SideCarKey),
) -> Result<Exported, Error> {
    let mut key_ids = LargeSet::default();
    let mut on_copied_key = |key: &SideCarKey| {
        if !key_ids.contains(&key.data_key_id)? {
            key_ids.insert(&key.data_key_id)?;
            on_key(key);
        }
        Ok(())
    };

    let mut query = selection.query().clone();
    if !selection.is_restricted() {
        return archive.export_streaming(&query, to, None, &mut on_copied_key);
    }

    // The ids decide, and the query must not exclude an association.
    query.messages.clear();
    query.direction = None;
    let mut ids = LargeSet::default();
    let mut associations = Associations::default();
    let mut chunks = selection.chunks()?;
    while let Some(chunk) = chunks.next_chunk()? {
        associations.load(selection.archives(), &chunk)?;
        let handshakes = chunk.iter().filter_map(|it| associations.of(it.1.flow));
        for (_, object) in handshakes.flatten().chain(&chunk) {
            ids.insert(&object.object_id)?;
            if let Some(period) = &mut query.period {
                period.start = period.start.min(object.time_ms());
            }
        }
    }

    let failure = OnceCell::new();
    let selects = |id: ObjectId| {
        ids.contains(&id).unwrap_or_else(|error| {
            failure.get_or_init(|| error);
            false
        })
    };
    let mut exported = archive.export_streaming(&query, to, Some(&selects), &mut on_copied_key)?;

    let missed = failure.into_inner().or(chunks.damage.errors.pop());
    if exported.damage.is_none() && missed.is_some() {
        exported.damaged = chunks.damage.count.max(1);
        exported.damage = missed;
    }
    Ok(exported)
}
