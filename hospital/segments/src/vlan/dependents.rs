//! The less critical devices whose VLAN matters to a critical one: a central station that it talks
//! to, or a laptop on its switch port.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use collector_api::CollectorClient;
use collector_api::v1::{ListSwitchSessionsRequest, ListSwitchSessionsResponse};
use common::error::Error;
use inventory::addresses::current_addresses;
use inventory::{Declared, Observed, Row, Snapshot, collector_client, within};
use kms_client::Client;

use super::assignments::Assignments;
use super::documents::VlanSite;
use super::mac::Mac;
use super::sessions::Sessions;
use crate::limits::GUARD_COLLECTOR_WAIT;
use crate::sources::Sources;

/// What the collector knows about whom a change of VLANs concerns.
#[derive(Clone, Debug, Default)]
pub struct Observations {
    pub observed: Observed,
    pub sessions: Sessions,
    /// Why a part of it is missing; a clause for people.
    pub gap: Option<String>,
}

/// Why the VLAN of a device must not change unless it is named.
#[derive(Debug, Default)]
pub struct Dependents<'a> {
    /// By device; clauses for people.
    reasons: BTreeMap<String, String>,
    gap: Option<&'a str>,
    sessions: Option<&'a Sessions>,
}

impl Observations {
    /// A cluster without a collector has no observations, and no gap.
    pub async fn load(client: &Client, site: &VlanSite) -> Result<Self, Error> {
        let Some(collector) = find_collector(client).await? else {
            return Ok(Self::default());
        };

        let (observed, mut observations) = futures::join!(
            Box::pin(Observed::load(&collector)),
            Box::pin(Self::read_sessions(&collector, site)),
        );
        observations.gap = observed.failure.clone().or(observations.gap);
        observations.observed = observed;
        Ok(observations)
    }

    /// As [`Observations::load`], without the traffic of devices.
    pub async fn load_sessions(client: &Client, site: &VlanSite) -> Result<Self, Error> {
        match find_collector(client).await? {
            Some(collector) => Ok(Self::read_sessions(&collector, site).await),
            None => Ok(Self::default()),
        }
    }

    async fn read_sessions(collector: &CollectorClient, site: &VlanSite) -> Self {
        let listed = collector.list_switch_sessions(ListSwitchSessionsRequest::default());

        match within(collector, GUARD_COLLECTOR_WAIT, listed).await {
            Ok(ListSwitchSessionsResponse { sessions, hosts }) => {
                let mut registered = site.documents.settings.value.hosts.iter();
                let missing = registered.find(|id| !hosts.contains(id));

                Self {
                    sessions: Sessions::from_iter(sessions),
                    gap: missing.map(|id| format!("the collector lacks the accounting of {id}")),
                    ..Self::default()
                }
            }
            Err(error) => Self {
                gap: Some(error.message().to_owned()),
                ..Self::default()
            },
        }
    }
}

impl<'a> Dependents<'a> {
    /// `assignments` are those of `declared`.
    #[must_use]
    pub fn new(
        declared: &Declared,
        assignments: &Assignments,
        observations: &'a Observations,
    ) -> Self {
        let mut dependents = Self {
            reasons: BTreeMap::new(),
            gap: observations.gap.as_deref(),
            sessions: Some(&observations.sessions),
        };
        let is_critical = |id: &str| assignments.devices.get(id).is_some_and(|it| it.is_critical);

        for [one, other] in conversations(declared, &observations.observed) {
            for [critical, peer] in [[&one, &other], [&other, &one]] {
                if is_critical(critical) {
                    let reason = format!("{critical} talks to it");
                    dependents.reasons.insert(peer.clone(), reason);
                }
            }
        }

        for macs in observations.sessions.shared_ports() {
            let users = Vec::from_iter(macs.into_iter().flat_map(|mac| assignments.users(mac)));
            let Some(critical) = users.iter().find(|user| user.is_critical) else {
                continue;
            };

            for user in &users {
                let reason = format!("it shares a switch port with {}", critical.device);
                dependents.reasons.insert(user.device.clone(), reason);
            }
        }
        dependents
    }

    /// Why it may harm a critical device if the address of this less critical one gets `vlan`.
    #[must_use]
    pub fn reason(&self, device_id: &str, mac: &Mac, vlan: u32) -> Option<String> {
        let session = self.sessions.and_then(|sessions| sessions.with_vlan(mac));
        if session.is_some_and(|session| session.vlan == vlan) {
            return None;
        }

        let unknown = self
            .gap
            .map(|gap| format!("life support may depend on it, which is not known ({gap})"));
        self.reasons.get(device_id).cloned().or(unknown)
    }
}

async fn find_collector(client: &Client) -> Result<Option<CollectorClient>, Error> {
    let endpoint = client.collector_endpoint().await?;
    endpoint.map(|it| collector_client(client, &it)).transpose()
}

/// The ids of two devices that talk to each other, on a route or past Ward.
fn conversations(declared: &Declared, observed: &Observed) -> BTreeSet<[String; 2]> {
    let snapshot = Snapshot::join(declared, observed);
    let rows = Vec::from_iter(snapshot.rows.iter().filter(|row| row.is_in_service()));

    let sources = Sources::of(declared);
    let mut ids_by_address = BTreeMap::<IpAddr, Vec<&String>>::new();
    for row in &rows {
        let current = current_addresses(row, snapshot.now_ms);
        for address in sources.addresses(&row.id).chain(current) {
            ids_by_address.entry(address).or_default().push(&row.id);
        }
    }

    let mut pairs = BTreeSet::new();
    for row in &rows {
        let peers = peer_addresses(row).filter_map(|address| ids_by_address.get(&address));
        pairs.extend(peers.flatten().map(|id| [row.id.clone(), (*id).clone()]));
    }
    pairs
}

fn peer_addresses(row: &Row) -> impl Iterator<Item = IpAddr> {
    let past_ward = row.peers.iter().filter_map(|peer| peer.direct_address());
    let servers = row.routes.iter();
    let servers = servers.filter_map(|route| route.server.parse::<SocketAddr>().ok());

    let callers = row.reverse_routes.iter().flat_map(|it| &it.route.from);
    let callers = callers.filter_map(|from| common::networks::single_address(from));
    past_ward.chain(servers).map(|it| it.ip()).chain(callers)
}
