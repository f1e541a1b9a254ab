//! Reads and writes what decides the answers of RADIUS servers.
//!
//! An entry is written before the change that needs it, so entries are read last.

use std::collections::{BTreeMap, BTreeSet};

use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use inventory::containment::at_once;
use inventory::edit::put;
use inventory::radius::{SETTINGS_NAME, load_settings};
use inventory::{Declared, Stored};
use kms_client::Client;
use kms_client::documents::{RadiusSettings, VlanEntry};
use kms_client::model::{EdgeGroups, RouteList};
use routes::INLINE;

use super::mac::Mac;
use crate::document::{declared_of, load_named, load_orders};
use crate::plan::{OrderDocuments, Segments};

/// What decides the VLANs, apart from the devices.
#[derive(Clone, Debug, Default)]
pub struct VlanDocuments {
    /// With the revision 0 if there are none.
    pub settings: Stored<RadiusSettings>,
    pub segments: Segments,
    pub entries: BTreeMap<Mac, Stored<VlanEntry>>,
}

/// All that decides VLANs and quarantines.
#[derive(Clone, Debug, Default)]
pub struct VlanSite {
    pub documents: VlanDocuments,
    /// The devices, with their routes and documents.
    pub declared: Declared,
    pub orders: OrderDocuments,
    /// The ids and groups of the gateways that are boxes.
    pub boxes: BTreeSet<String>,
}

/// By MAC address; `None` deletes the entry.
pub(crate) type EntryWrites = BTreeMap<Mac, Option<VlanEntry>>;

impl VlanDocuments {
    /// A segment that is not valid must not stop a quarantine, so it is left out.
    pub async fn load(client: &Client, settings: Stored<RadiusSettings>) -> Result<Self, Error> {
        let segments = load_named(client, DocumentKind::Segment).await?;

        let mut entries = BTreeMap::new();
        if settings.revision != 0 {
            let named = load_named(client, DocumentKind::Vlan).await?.into_iter();
            entries.extend(named.filter_map(|(name, entry)| Some((Mac::parse(&name)?, entry))));
        }

        Ok(Self {
            settings,
            segments,
            entries,
        })
    }
}

impl VlanSite {
    pub async fn load(client: &Client) -> Result<Self, Error> {
        let settings = load_settings(client).await?;
        Box::pin(Self::load_with(client, settings)).await
    }

    /// As [`VlanSite::load`], for a caller that has just read the settings.
    pub async fn load_with(
        client: &Client,
        settings: Stored<RadiusSettings>,
    ) -> Result<Self, Error> {
        let read = futures::future::try_join3(
            client.list_devices(),
            client.list_all_routes(None),
            load_named(client, DocumentKind::Device),
        );
        let (devices, routes, device_documents) = Box::pin(read).await?;

        // Without their MAC addresses, all devices would lose their entries.
        if devices.iter().any(|device| device.inventory.is_none()) {
            let message = "this identity may not read the inventory, which has the MAC addresses";
            return Err(Error::new(Reason::Denied, message));
        }

        let boxes = boxes(&routes.0, &routes.2);
        let declared = Declared {
            documents: device_documents,
            ..declared_of(devices, routes)
        };

        let read = futures::future::try_join(
            VlanDocuments::load(client, settings),
            load_orders(client, &declared),
        );
        let (documents, orders) = Box::pin(read).await?;

        Ok(Self {
            documents,
            declared,
            orders,
            boxes,
        })
    }
}

/// Writes the settings, and notes their revision. RADIUS hosts then read everything at once.
pub async fn store_settings(
    client: &Client,
    settings: &mut Stored<RadiusSettings>,
) -> Result<(), Error> {
    let kind = DocumentKind::Radius;
    let written = put(
        client,
        kind,
        SETTINGS_NAME,
        &settings.value,
        settings.revision,
    )
    .await;

    settings.revision = written.map_err(with_advice)?;
    Ok(())
}

/// Tries all, and returns the first error.
pub(crate) async fn write_entries(
    client: &Client,
    documents: &VlanDocuments,
    writes: EntryWrites,
) -> Result<(), Error> {
    let mut calls = Vec::new();
    for (mac, entry) in writes {
        let revision = documents.entries.get(&mac).map_or(0, |it| it.revision);
        calls.push(Box::pin(write_entry(client, mac, entry, revision)));
    }

    let results: Result<(), Error> = at_once(calls).await.into_iter().collect();
    results.map_err(with_advice)
}

async fn write_entry(
    client: &Client,
    mac: Mac,
    entry: Option<VlanEntry>,
    revision: u64,
) -> Result<(), Error> {
    let kind = DocumentKind::Vlan;
    let name = mac.digits();

    match entry {
        Some(entry) => put(client, kind, &name, &entry, revision).await.map(drop),
        None => client.delete_document(kind, &name, revision).await,
    }
}

fn with_advice(error: Error) -> Error {
    let message = if error.reason() == Reason::Conflict {
        "somebody has just changed the VLANs; check `ward vlan list`, and repeat this"
    } else if [Reason::InvalidArgument, Reason::VersionNewer].contains(&error.reason()) {
        "the cluster cannot store VLANs yet; upgrade all its nodes to 0.5.0"
    } else {
        return error;
    };

    Error::new(error.reason(), message)
}

fn boxes(list: &RouteList, groups: &EdgeGroups) -> BTreeSet<String> {
    let mut names = BTreeSet::new();

    for gateway in &list.gateways {
        if gateway.bounds.iter().any(|bound| bound == INLINE) {
            let id = &gateway.gateway_id;
            names.insert(id.clone());
            names.extend(groups.group_of(id).map(str::to_owned));
        }
    }
    names
}
