//! Reads and writes the documents of segments.

use common::document::{DOCUMENT_BYTES_MAX, DocumentKind};
use common::error::Error;
use common::reason::Reason;
use kms_client::Client;

use crate::limits::{SEGMENT_ENTRIES_MAX, SEGMENT_ENTRY_RETENTION_MS};
use crate::plan::{Plan, Segments, unreadable};
use inventory::Stored;

/// Reads all of them or none: without one, its firewall would be open.
pub async fn load_segments(client: &Client) -> Result<Segments, Error> {
    let documents = client.list_documents(DocumentKind::Segment).await?;
    let parsed = documents.into_iter().map(|document| {
        let stored = Stored::parse(&document);
        let stored = stored.map_err(|error| {
            let name = &document.name;
            let why = unreadable(&document.name, &error);
            let why = why.message();
            Error::invalid(format!("{why}; `ward segment remove {name}` removes it"))
        })?;
        Ok((document.name, stored))
    });
    parsed.collect()
}

/// Writes one of `segments` as it is there, if they are valid together, and notes its revision.
pub async fn store_segment(
    client: &Client,
    segments: &mut Segments,
    name: &str,
    now_ms: u64,
) -> Result<(), Error> {
    Plan::new(segments, &[], &[])?;
    let entries = segments.values().flat_map(|it| &it.value.entries);
    let in_force = entries.filter(|it| it.until_ms == 0 || it.until_ms > now_ms);
    if in_force.map(|it| it.ports.len().max(1)).sum::<usize>() > SEGMENT_ENTRIES_MAX {
        return Err(Error::invalid(format!(
            "all segments together have at most {SEGMENT_ENTRIES_MAX} entries, where each port \
             counts as one; join some by naming a network or a range of ports"
        )));
    }
    let Some(stored) = segments.get_mut(name) else {
        return Ok(());
    };
    let oldest_ms = now_ms.saturating_sub(SEGMENT_ENTRY_RETENTION_MS);
    let entries = &mut stored.value.entries;
    entries.retain(|it| it.until_ms == 0 || it.until_ms > oldest_ms);
    let body = serde_json::to_vec(&stored.value);
    let body = body.map_err(|error| Error::new(Reason::Internal, error.to_string()))?;
    if body.len() > DOCUMENT_BYTES_MAX {
        return Err(Error::invalid(
            "the segment has too many entries, or names too many devices: join entries, declare \
             the criticality of its devices, or divide it",
        ));
    }
    let written = client.put_document(DocumentKind::Segment, name, &body, stored.revision);
    stored.revision = written.await.map_err(|error| {
        if error.reason() != Reason::Conflict {
            return error;
        }
        let message = format!("somebody has just changed {name}; check it, and repeat this");
        Error::new(Reason::Conflict, message)
    })?;
    Ok(())
}
