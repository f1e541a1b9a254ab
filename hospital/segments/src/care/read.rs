//! Reads what the guard needs. A change of a few devices reads only them and their neighbours: the
//! devices that were seen at their addresses, or talk to these.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::net::IpAddr;

use collector_api::{CollectorClient, v1};
use common::document::DocumentKind;
use common::error::Error;
use common::networks::parse_network;
use common::reason::Reason;
use futures::future::{try_join, try_join_all, try_join3};
use inventory::{
    Declared, Observed, Snapshot, collector_client, has_unexplained_mac, observed_macs, within,
};
use ipnet::IpNet;
use kms_client::Client;
use kms_client::model::Device;

use super::change::{Change, Declarations, Documents};
use super::peers::servers;
use super::sightings::Sightings;
use crate::document::{declared_of, load_declared, load_named, load_segments};
use crate::limits::{GUARD_COLLECTOR_WAIT, GUARD_DEVICES_MAX};
use crate::rules::Rules;
use crate::sources::{Sources, single};

/// What was read for a change.
pub(super) struct Site {
    pub(super) declarations: Declarations<'static>,
    pub(super) sightings: Sightings,
    /// Whether it has all devices.
    pub(super) is_complete: bool,
    /// Why a registered collector has not answered.
    pub(super) collector_error: Option<Error>,
    /// The devices that were read only for their orders, and need no observations.
    only_ordered: BTreeSet<String>,
}

impl Documents {
    pub(super) async fn load(client: &Client) -> Result<Self, Error> {
        let read = try_join3(
            load_segments(client),
            load_named(client, DocumentKind::Order),
            load_named(client, DocumentKind::Port),
        );
        let (segments, orders, ports) = Box::pin(read).await?;

        Ok(Self {
            segments,
            orders,
            ports,
        })
    }
}

impl Site {
    /// Has at least these devices, and no observations yet.
    pub(super) async fn load(
        client: &Client,
        documents: Documents,
        ids: BTreeSet<&str>,
    ) -> Result<Self, Error> {
        let mut site = Self {
            declarations: Declarations {
                declared: Cow::default(),
                documents,
            },
            sightings: Sightings {
                now_ms: sys::clock::wall_ms(),
                ..Sightings::default()
            },
            is_complete: false,
            collector_error: None,
            only_ordered: BTreeSet::new(),
        };

        site.add_devices(client, ids).await?;
        Ok(site)
    }

    /// Reads the routes of contained devices that it lacks, with one call for any number of them.
    pub(super) async fn add_contained(
        &mut self,
        client: &Client,
        devices: Vec<Device>,
    ) -> Result<(), Error> {
        if self.is_complete || devices.is_empty() {
            return Ok(());
        }

        let ids = BTreeSet::from_iter(devices.iter().map(|device| device.id.as_str()));
        let routes = client.list_selected_routes(&ids, &BTreeSet::new()).await?;

        self.only_ordered = ids.into_iter().map(str::to_owned).collect();
        self.extend(declared_of(devices, routes));
        Ok(())
    }

    /// Reads the services, unless they have come with the routes of a device.
    pub(super) async fn add_services(&mut self, client: &Client) -> Result<(), Error> {
        if self.declarations.declared.services.is_empty() {
            // No route has an empty device.
            let routes = client
                .list_selected_routes(&[""].into(), &BTreeSet::new())
                .await?;
            self.extend(declared_of(Vec::new(), routes));
        }
        Ok(())
    }

    /// Reads all other devices, without their observations.
    pub(super) async fn complete(&mut self, client: &Client) -> Result<(), Error> {
        if !self.is_complete {
            self.declarations.declared = Cow::Owned(load_declared(client).await?);
            self.is_complete = true;
        }
        Ok(())
    }

    /// Whether a route that was read listens at this address.
    pub(super) fn is_gateway(&self, address: IpAddr) -> bool {
        let mut routes = self.declarations.declared.routes.iter();
        routes.any(|(route, _)| route.listen.ip() == address)
    }

    /// Reads the devices for which segments have kept one of these addresses.
    async fn add_former_users(
        &mut self,
        client: &Client,
        networks: &BTreeSet<IpNet>,
    ) -> Result<(), Error> {
        let retained = self.declarations.retained_networks().into_iter();
        let retained = retained.filter(|(network, _)| networks.contains(network));
        let users = Vec::from_iter(retained.map(|(_, id)| id.to_owned()));

        let ids = users.iter().map(String::as_str).collect();
        self.add_devices(client, ids).await
    }

    /// Reads who is in `networks`. It goes on without a collector.
    pub(super) async fn observe(
        &mut self,
        client: &Client,
        networks: &BTreeSet<IpNet>,
    ) -> Result<(), Error> {
        self.add_former_users(client, networks).await?;

        // Any device may have a route to a server.
        let servers = Vec::from_iter(servers(&self.declarations.declared).into_values());
        if servers
            .iter()
            .any(|(_, server)| networks.iter().any(|it| it.contains(&server.ip())))
        {
            self.complete(client).await?;
        }

        let Some(collector) = self.find_collector(client).await? else {
            return Ok(());
        };

        let (classes, observed) = futures::join!(
            Box::pin(load_named(client, DocumentKind::Class)),
            Box::pin(self.read_collector(&collector, networks)),
        );
        let (observed, traffic) = match observed {
            Ok(answer) => answer,
            Err(error) => {
                self.collector_error = Some(error);
                return Ok(());
            }
        };

        let hosts = observed.hosts.iter();
        let mut ids = BTreeSet::from_iter(hosts.map(|host| host.device_id.as_str()));
        ids.extend(
            observed
                .devices
                .iter()
                .map(|device| device.device_id.as_str()),
        );
        ids.remove("");
        self.add_devices(client, ids).await?;

        // Only the list of all devices shows whose declared MAC address such a host has.
        let matched = &self.declarations.declared.devices;
        if has_unexplained_mac(&observed.hosts, matched, &observed_macs(&observed.devices)) {
            let documents = load_named(client, DocumentKind::Device);
            let ((), documents) = Box::pin(try_join(self.complete(client), documents)).await?;
            self.declarations.declared.to_mut().documents = documents;
        }

        let declared = self.declarations.declared.to_mut();
        declared.classes = classes?;
        self.sightings = Sightings::of(&Snapshot::join_owned(declared, observed), traffic);
        Ok(())
    }

    /// A registration that is not valid counts as a collector that does not answer.
    async fn find_collector(&mut self, client: &Client) -> Result<Option<CollectorClient>, Error> {
        let Some(endpoint) = client.collector_endpoint().await.transpose() else {
            return Ok(None);
        };

        match endpoint.and_then(|endpoint| collector_client(client, &endpoint)) {
            Err(error) if error.reason() == Reason::InvalidArgument => {
                self.collector_error = Some(error);
                Ok(None)
            }
            found => found.map(Some),
        }
    }

    async fn read_collector(
        &self,
        collector: &CollectorClient,
        networks: &BTreeSet<IpNet>,
    ) -> Result<(Observed, Vec<v1::HostTraffic>), Error> {
        let request = v1::DescribeNetworksRequest {
            networks: networks.iter().map(ToString::to_string).collect(),
        };
        let described = collector.describe_networks(request);
        let described = within(collector, GUARD_COLLECTOR_WAIT, described).await?;

        let mut ids = BTreeSet::from_iter(described.device_ids);
        ids.extend(described.hosts.iter().map(|host| host.device_id.clone()));
        ids.extend(
            self.declarations
                .declared
                .devices
                .iter()
                .map(|device| device.id.clone())
                .filter(|id| !self.only_ordered.contains(id)),
        );
        ids.remove("");

        let devices = observed_devices(collector, ids);
        let observed = Observed {
            now_ms: Some(described.now_ms),
            devices: within(collector, GUARD_COLLECTOR_WAIT, devices).await?,
            hosts: described.hosts,
            ..Observed::default()
        };
        Ok((observed, described.traffic))
    }

    pub(super) async fn add_devices(
        &mut self,
        client: &Client,
        mut ids: BTreeSet<&str>,
    ) -> Result<(), Error> {
        for device in &self.declarations.declared.devices {
            ids.remove(device.id.as_str());
        }
        if self.is_complete || ids.len() > GUARD_DEVICES_MAX {
            return self.complete(client).await;
        }

        let mut calls = Vec::new();
        for id in ids {
            calls.push(Box::pin(load_device(client, id)));
        }

        for part in try_join_all(calls).await? {
            self.extend(part);
        }
        Ok(())
    }

    fn extend(&mut self, part: Declared) {
        let declared = self.declarations.declared.to_mut();

        declared.devices.extend(part.devices);
        declared.routes.extend(part.routes);
        declared.reverse_routes.extend(part.reverse_routes);
        declared.services = part.services;
        declared.groups = part.groups;
    }
}

impl Declarations<'_> {
    /// The addresses and networks that routes or documents have for these devices.
    pub(super) fn networks_of(&self, ids: &BTreeSet<&str>) -> BTreeSet<IpNet> {
        let sources = Sources::of(&self.declared);
        let mut networks: BTreeSet<_> = ids.iter().flat_map(|id| sources.all(id)).collect();

        let retained = self.retained_networks().into_iter();
        networks.extend(
            retained
                .filter(|(_, id)| ids.contains(id))
                .map(|(network, _)| network),
        );

        let orders = ids.iter().filter_map(|id| self.documents.orders.get(*id));
        let blocked = orders.flat_map(|stored| &stored.value.blocked);
        networks.extend(blocked.filter_map(|text| parse_network(text).ok()));
        networks
    }

    /// Where a change can make rules stricter: at the single addresses of its devices, and in the
    /// pools that it may no longer leave out.
    pub(super) fn networks_at_stake(&self, change: Change<'_>) -> Result<BTreeSet<IpNet>, Error> {
        let named = change.devices();
        let after = self.after(change);

        let mut networks = &self.networks_of(&named) | &after.networks_of(&named);
        networks.retain(|network| single(*network).is_some());

        let closed_pools = &self.left_out_pools()? - &after.left_out_pools()?;
        Ok(&networks | &closed_pools)
    }

    fn left_out_pools(&self) -> Result<BTreeSet<IpNet>, Error> {
        let segments = self.plan()?.segments.into_iter().filter(Rules::is_enforced);
        Ok(segments
            .flat_map(|rules| rules.left_out_pools.into_keys())
            .collect())
    }

    /// What the segments have stored beside the routes, each with its device.
    fn retained_networks(&self) -> Vec<(IpNet, &str)> {
        let segments = self.documents.segments.values().map(|stored| &stored.value);

        segments
            .flat_map(|segment| segment.left_out_addresses.iter().chain(&segment.postponed))
            .filter_map(|(text, id)| Some((parse_network(text).ok()?, id.as_str())))
            .collect()
    }
}

/// Has no device if the id is not enrolled.
async fn load_device(client: &Client, id: &str) -> Result<Declared, Error> {
    let device = async {
        match client.describe_device(id).await {
            Err(error) if error.reason() == Reason::DeviceNotFound => Ok(Vec::new()),
            described => described.map(|device| vec![device]),
        }
    };
    let (devices, routes) = try_join(device, client.list_all_routes(Some(id))).await?;

    Ok(declared_of(devices, routes))
}

async fn observed_devices(
    collector: &CollectorClient,
    ids: BTreeSet<String>,
) -> Result<Vec<v1::ObservedDevice>, Error> {
    if ids.len() > GUARD_DEVICES_MAX {
        return collector.list_observed_devices().await;
    }

    let mut calls = Vec::new();
    for device_id in ids {
        let request = v1::DescribeObservedDeviceRequest { device_id };
        calls.push(collector.describe_observed_device(request));
    }

    let described = try_join_all(calls).await?;
    Ok(described
        .into_iter()
        .filter_map(|answer| answer.device)
        .collect())
}
