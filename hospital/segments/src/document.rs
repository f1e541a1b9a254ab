//! Reads and writes the documents of segments, and reads what else a plan is made of.

use std::collections::BTreeMap;

use common::document::{DOCUMENT_BYTES_MAX, DocumentKind};
use common::error::Error;
use common::reason::Reason;
use inventory::{Declared, Stored};
use kms_client::Client;
use kms_client::model::{Device, EdgeGroups, RouteList, StoredReverseRoute};
use serde::de::DeserializeOwned;

use crate::limits::{SEGMENT_ENTRIES_MAX, SEGMENT_ENTRY_RETENTION_MS};
use crate::plan::{OrderDocuments, Plan, Segments, is_contained, unreadable};

/// Reads the devices and their routes, and nothing else of what was declared.
pub async fn load_declared(client: &Client) -> Result<Declared, Error> {
    let read = futures::future::try_join(client.list_devices(), client.list_all_routes(None));
    let (devices, routes) = Box::pin(read).await?;

    Ok(declared_of(devices, routes))
}

pub(crate) fn declared_of(
    devices: Vec<Device>,
    (list, reverse_routes, groups): (RouteList, Vec<StoredReverseRoute>, EdgeGroups),
) -> Declared {
    Declared {
        devices,
        routes: list.routes,
        reverse_routes,
        services: list.services,
        groups,
        ..Declared::default()
    }
}

/// Reads the documents after `declared`, since the guard writes them before a change of routes.
pub async fn load_plan(client: &Client, declared: &Declared) -> Result<Plan, Error> {
    let read = futures::future::try_join(load_segments(client), load_orders(client, declared));
    let (segments, orders) = Box::pin(read).await?;

    Plan::new(&segments, &orders, declared)
}

/// Each reading is an audit record, so there is none while no device is contained.
pub async fn load_orders(client: &Client, declared: &Declared) -> Result<OrderDocuments, Error> {
    if !declared.devices.iter().any(is_contained) {
        return Ok(OrderDocuments::new());
    }
    load_named(client, DocumentKind::Order).await
}

/// The readable documents of a kind, by name.
pub(crate) async fn load_named<T: DeserializeOwned>(
    client: &Client,
    kind: DocumentKind,
) -> Result<BTreeMap<String, Stored<T>>, Error> {
    match inventory::documents::load(client, kind).await {
        Ok((all, _)) => Ok(all
            .into_iter()
            .map(|named| (named.name, named.stored))
            .collect()),
        // An older cluster does not know the kind.
        Err(error) if error.reason() == Reason::InvalidArgument => Ok(BTreeMap::new()),
        Err(error) => Err(error),
    }
}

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
    Plan::of_segments(segments)?;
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
