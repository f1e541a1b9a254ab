//! What the firewalls have made of containment orders. It is read after the order is given, and no
//! part of its being complete.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use collector_api::{CollectorClient, v1};
use common::document::DocumentKind;
use inventory::Snapshot;
use inventory::containment::enrolment_advice;
use kms_client::Client;
use kms_client::documents::Port;
use kms_client::model::{ContainLevel, Device};
use routes::INLINE;
use segments::port::{Boxes, combined, unconfirmed_release};
use segments::vlan::RadiusSettings;
use segments::{FirewallEffect, FirewallState, addresses_to_stop, containment_effect};
use tokio::sync::{Mutex, OnceCell};
use tokio::time::{sleep, timeout};

use super::order::CLUSTER_WAIT;

/// Shared by all devices of one command.
pub(crate) struct Firewalls<'a> {
    client: &'a Client,
    source: OnceCell<Option<Source>>,
    /// Of each device. They are read only where there is a firewall.
    addresses: OnceCell<Option<HashMap<String, Vec<IpAddr>>>>,
    /// Read only for a device whose port no box confirms.
    boxes: OnceCell<Option<BoxDevices>>,
    /// The collector's last answer, and when it came.
    latest: Mutex<Option<(Instant, Option<Reports>)>>,
    /// The groups without a gateway. Read only for a release that is not confirmed.
    unserved: OnceCell<Vec<String>>,
    isolated_ports: AtomicUsize,
}

/// By the id or group of each box, the device whose traffic it is to filter.
type BoxDevices = HashMap<String, Option<String>>;
type Reports = Arc<v1::GetCollectorStatusResponse>;

struct Source {
    collector: Option<CollectorClient>,
    has_segments: bool,
    deadline: Instant,
}

impl<'a> Firewalls<'a> {
    pub(crate) fn new(client: &'a Client) -> Self {
        Self {
            client,
            source: OnceCell::new(),
            addresses: OnceCell::new(),
            boxes: OnceCell::new(),
            latest: Mutex::default(),
            unserved: OnceCell::new(),
            isolated_ports: AtomicUsize::new(0),
        }
    }

    /// How many of the effects so far were isolations that a box confirms.
    pub(crate) fn isolated_ports(&self) -> usize {
        self.isolated_ports.load(Ordering::Relaxed)
    }

    /// Waits a few seconds for a firewall that reports. `None` where Ward has no firewall rules.
    pub(crate) async fn effect(&self, device: &Device) -> Option<FirewallEffect> {
        Box::pin(self.effects(device)).await.1
    }

    /// That of the device's boxes alone, and that of all firewalls.
    pub(crate) async fn effects(
        &self,
        device: &Device,
    ) -> (Option<FirewallEffect>, Option<FirewallEffect>) {
        let Some(source) = self.source().await else {
            return (None, None);
        };
        let mut port = Box::pin(self.of_boxes(source, device)).await;
        if port.as_ref().is_some_and(|effect| effect.is_port_isolated) {
            self.isolated_ports.fetch_add(1, Ordering::Relaxed);
        }
        if let Some(effect) = &mut port
            && effect.state != FirewallState::Applied
            && device.containment.level < ContainLevel::Restrict
            && let Some(group) = Box::pin(self.unserved_group(device)).await
        {
            effect.message = format!(
                "the release is recorded, but a revoked box that is still plugged in keeps its \
                 filter. {}",
                enrolment_advice(&group)
            );
        }
        if port
            .as_ref()
            .is_some_and(|it| it.state == FirewallState::Applied)
        {
            return (port.clone(), port);
        }
        let routers = Box::pin(self.of_routers(source, device)).await;
        (port.clone(), combined(port, routers))
    }

    /// What the RADIUS hosts have reported; `None` if there are none, or no collector answers.
    pub(super) async fn radius_hosts(
        &self,
        settings: &RadiusSettings,
    ) -> Option<Vec<v1::RadiusHost>> {
        if settings.hosts.is_empty() {
            return None;
        }

        let source = self
            .source()
            .await
            .filter(|source| source.collector.is_some())?;
        Some(self.reports(source).await?.radius_hosts.clone())
    }

    async fn source(&self) -> Option<&Source> {
        let read = async || {
            timeout(CLUSTER_WAIT, Box::pin(self.read_source()))
                .await
                .ok()
        };
        self.source.get_or_init(read).await.as_ref()
    }

    /// The device's group, if all its gateways are revoked.
    async fn unserved_group(&self, device: &Device) -> Option<String> {
        let read = async || {
            let list = Box::pin(self.client.list_routes_with_groups(Some(&device.id)));
            match timeout(CLUSTER_WAIT, list).await {
                Ok(Ok((_, _, groups))) => groups.unserved().to_vec(),
                Ok(Err(_)) | Err(_) => Vec::new(),
            }
        };
        let unserved = self.unserved.get_or_init(read).await;
        device.gateway.clone().filter(|it| unserved.contains(it))
    }

    async fn of_boxes(&self, source: &Source, device: &Device) -> Option<FirewallEffect> {
        // Any edge may report a device that is assigned to none.
        let edge = device.gateway.as_ref()?;
        loop {
            let reports = self.reports(source).await.unwrap_or_default();
            let boxes = Boxes::of(&reports.reporters, &device.id);
            if boxes.0.is_empty() {
                return Box::pin(self.of_unreported_box(device, edge)).await;
            }
            let effect = boxes.effect(&device.containment)?;
            let is_release = device.containment.level < ContainLevel::Restrict;
            if is_release && effect.state == FirewallState::Unknown {
                return Box::pin(self.of_unreported_box(device, edge)).await;
            }
            if effect.state != FirewallState::Pending || sys::clock::monotonic() >= source.deadline
            {
                return Some(effect);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// What the cluster alone knows; `None` if the edge is no box, or has no filter to release.
    async fn of_unreported_box(&self, device: &Device, edge: &str) -> Option<FirewallEffect> {
        let is_release = device.containment.level < ContainLevel::Restrict;
        if is_release && device.containment.ordered_ms == 0 {
            return None;
        }
        let read = async || {
            let read = timeout(CLUSTER_WAIT, Box::pin(self.read_boxes(&device.id)));
            read.await.ok().flatten()
        };
        let boxes = self.boxes.get_or_init(read).await.as_ref()?;
        let is_filtered = boxes.get(edge)?.as_ref() == Some(&device.id);
        if is_release {
            return is_filtered.then(|| unconfirmed_release(edge, FirewallState::Unknown));
        }
        let (state, message) = if is_filtered {
            (
                FirewallState::Unknown,
                format!("not known: the collector has no report of the port of {edge}"),
            )
        } else {
            (
                FirewallState::NotApplied,
                format!("its other traffic passes {edge}, which does not filter its port"),
            )
        };
        Some(FirewallEffect::new(state, message))
    }

    /// The list of any one device's routes has all gateways.
    async fn read_boxes(&self, device_id: &str) -> Option<BoxDevices> {
        let listed = self.client.list_routes_with_groups(Some(device_id)).await;
        let (list, _, groups) = listed.ok()?;
        let mut boxes = BoxDevices::new();
        for gateway in &list.gateways {
            if gateway.bounds.iter().any(|bound| bound == INLINE) {
                let id = gateway.gateway_id.as_str();
                let names = [id].into_iter().chain(groups.group_of(id));
                boxes.extend(names.map(|name| (name.to_owned(), None)));
            }
        }
        if !boxes.is_empty() {
            for document in self.client.list_documents(DocumentKind::Port).await.ok()? {
                let port = document.json::<Port>().ok();
                boxes.insert(document.name, port.map(|it| it.device));
            }
        }
        Some(boxes)
    }

    async fn of_routers(&self, source: &Source, device: &Device) -> Option<FirewallEffect> {
        let order = &device.containment;
        let unknown = |message: &str| {
            let state = FirewallState::Unknown;
            let message = message.to_owned();
            Some(FirewallEffect::new(state, message))
        };
        let matters = source.has_segments && order.level != ContainLevel::Observe;
        loop {
            let reports = match self.reports(source).await {
                Some(reports) if !reports.firewalls.is_empty() => reports,
                _ if !matters => return None,
                Some(_) => return unknown("none reports; load `ward segment export` into yours"),
                None => return unknown("not known: the collector does not answer"),
            };
            let addresses = self
                .addresses
                .get_or_init(|| Box::pin(self.read_addresses()))
                .await;
            let Some(own) = addresses.as_ref().and_then(|all| all.get(&device.id)) else {
                return unknown("not known: the device's addresses were not read");
            };
            let effect = containment_effect(&reports.firewalls, (&device.id, own), order)?;
            if effect.state != FirewallState::Pending || sys::clock::monotonic() >= source.deadline
            {
                return Some(effect);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn read_source(&self) -> Source {
        let client = self.client;
        let (endpoint, segments) = futures::join!(
            client.collector_endpoint(),
            client.list_documents(DocumentKind::Segment)
        );
        let collector = endpoint.ok().flatten();
        Source {
            collector: collector.and_then(|it| inventory::collector_client(client, &it).ok()),
            has_segments: segments.is_ok_and(|it| !it.is_empty()),
            deadline: sys::clock::monotonic() + FIREWALL_WAIT,
        }
    }

    /// With those that were observed: a firewall that lacks one of them has not stopped the device.
    async fn read_addresses(&self) -> Option<HashMap<String, Vec<IpAddr>>> {
        let snapshot = Snapshot::load(self.client).await.ok()?;
        (snapshot.is_observed && !snapshot.lacks_routes).then(|| addresses_to_stop(&snapshot))
    }

    async fn reports(&self, source: &Source) -> Option<Reports> {
        let Some(collector) = &source.collector else {
            return Some(Reports::default());
        };
        let mut latest = self.latest.lock().await;
        let is_outdated = |(at, reports): &(Instant, Option<_>)| {
            reports.is_some() && at.elapsed() >= POLL_INTERVAL
        };
        if latest.as_ref().is_none_or(is_outdated) {
            let status = collector.get_collector_status(v1::GetCollectorStatusRequest {});
            let status = timeout(COLLECTOR_WAIT, Box::pin(status))
                .await
                .ok()
                .and_then(Result::ok);
            *latest = Some((sys::clock::monotonic(), status.map(Arc::new)));
        }
        latest.as_ref()?.1.clone()
    }
}

const COLLECTOR_WAIT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const FIREWALL_WAIT: Duration = Duration::from_secs(5);
