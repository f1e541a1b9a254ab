//! The open connections that still use a former version of the entries of a change.

use std::collections::{BTreeMap, BTreeSet};

use common::text::counted;
use kms_client::model::{GatewayRole, RouteList};
use routes::{EntryName, RouteProgress};
use serde::Serialize;

/// What gateways have reported, by their ids.
pub type Progress = BTreeMap<String, RouteProgress>;

/// By the latest reports of the gateways.
#[derive(Debug, Default, Serialize)]
pub struct OutdatedConnections {
    pub open: u64,
    /// How many this command has ended.
    pub ended: u64,
    /// The gateways that do not report them.
    pub unknown_at: Vec<String>,
    /// The entries that they are of.
    #[serde(skip)]
    pub(crate) entries: BTreeSet<EntryName>,
    /// The gateways that have them.
    #[serde(skip)]
    pub(crate) gateways: BTreeSet<String>,
}

impl OutdatedConnections {
    /// Those of the entries with these `names`, and of the routes that their devices and services
    /// no longer have. The gateways in `expected` should have reported.
    pub(crate) fn of(
        list: &RouteList,
        progress: &Progress,
        names: &BTreeSet<EntryName>,
        expected: &BTreeSet<String>,
    ) -> Self {
        let devices: BTreeSet<_> = names.iter().filter_map(device_of).collect();
        let stored: BTreeSet<_> = list.routes.iter().map(|it| it.0.name()).collect();
        let is_concerned = |name: &EntryName, is_core: bool| {
            let is_of_device = device_of(name).is_some_and(|it| devices.contains(it));
            let is_of_service = names.contains(&EntryName::Service(service_of(name).to_owned()));
            let is_removed = !stored.contains(name);
            // A core names a stored route once it no longer serves the route's service.
            names.contains(name)
                || (is_of_device && is_removed)
                || (is_of_service && (is_removed || is_core))
        };
        let mut found = Self::default();
        // An edge and a core may both report a connection.
        let mut counts = BTreeMap::<&EntryName, [u64; 2]>::new();
        for gateway in &list.gateways {
            let Some(progress) = progress.get(&gateway.gateway_id) else {
                found
                    .unknown_at
                    .extend(expected.get(&gateway.gateway_id).cloned());
                continue;
            };
            let is_core = gateway.role == GatewayRole::Core;
            let side = usize::from(is_core);
            for (name, count) in progress
                .outdated_flows
                .iter()
                .filter(|it| is_concerned(&it.0, is_core))
            {
                counts.entry(name).or_default()[side] += u64::from(*count);
                found.gateways.insert(gateway.gateway_id.clone());
            }
        }
        found.open = counts.values().map(|[edges, cores]| edges.max(cores)).sum();
        found.entries = counts.into_keys().cloned().collect();
        found
    }

    /// A line for each of ended, open and unknown ones.
    pub fn text(&self) -> String {
        let mut text = String::new();
        if self.ended > 0 {
            text += &format!("{} ended\n", counted(self.ended, "open connection"));
        }
        if self.open > 0 {
            text += &format!(
                "{} still using the former server or settings; to end them, repeat the command \
                 with --end-connections\n",
                counted(self.open, "open connection")
            );
        }
        if !self.unknown_at.is_empty() {
            text += &format!(
                "open connections at {} still use the former server or settings; they can be \
                 counted and ended once gateways and nodes are upgraded\n",
                self.unknown_at.join(", ")
            );
        }
        text
    }
}

pub fn has_connections_to(progress: &Progress, service: &str) -> bool {
    let mut flows = progress.values().flat_map(|it| &it.outdated_flows);
    flows.any(|(name, _)| service_of(name) == service)
}

fn service_of(name: &EntryName) -> &str {
    match name {
        EntryName::Route { service, .. } | EntryName::Service(service) => service,
    }
}

fn device_of(name: &EntryName) -> Option<&str> {
    match name {
        EntryName::Route { device, .. } => Some(device),
        EntryName::Service(_) => None,
    }
}
