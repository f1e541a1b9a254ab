//! All rows at one time.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};

use collector_api::CollectorClient;
use collector_api::v1::{Firewall, ObservedDevice, RadiusHost};
use common::error::Error;
use common::local_order::LocalOrder;
use futures::channel::oneshot;
use futures::future::LocalBoxFuture;
use kms_client::Client;
use kms_client::model::{EdgeGroups, GatewayRole};

use crate::declared::Declared;
use crate::declared_mac::{match_declared_macs, observed_macs};
use crate::diagnose::{Diagnoser, Diagnosis};
use crate::field::{MOST_CRITICAL, standard_criticality};
use crate::gateway_row::GatewayRow;
use crate::join::{Join, Parts};
use crate::notice::Notice;
use crate::observed::{Observed, collector_client};
use crate::refusals::Refusals;
use crate::row::{Row, RowReverseRoute};

/// Devices, unknown hosts and gateways. See also [`Snapshot::select`] and
/// [`Snapshot::attention`].
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    /// The collector's clock, or else this machine's.
    pub now_ms: u64,
    /// Whether the collector has answered. If not, rows have only what was declared.
    pub is_observed: bool,
    /// Devices by id, then unknown hosts by address.
    pub rows: Vec<Row>,
    /// By id.
    pub gateways: Vec<GatewayRow>,
    pub groups: EdgeGroups,
    /// What could not be read.
    pub notices: Vec<Notice>,
    /// What the collector says of itself; sentences for people.
    pub warnings: Vec<String>,
    /// The one of `warnings` that says that the collector has lost its store.
    pub loss_warning: Option<String>,
    /// How many observed devices the declared half lacks. If it grows, that half is out of date.
    pub unlisted: usize,
    pub lacks_routes: bool,
    /// Whether a class that the rows lack may make some of them life support.
    pub may_lack_critical_class: bool,
    pub is_outdated: bool,
    pub refusals: Refusals,
    /// Those that follow the segments.
    pub firewalls: Vec<Firewall>,
    /// Those that follow the VLANs.
    pub radius_hosts: Vec<RadiusHost>,
}

impl Snapshot {
    /// Reads the cluster and the collector at the same time, and joins them.
    ///
    /// # Errors
    ///
    /// As [`Declared::load`].
    pub async fn load(client: &Client) -> Result<Self, Error> {
        let (declared, observed) = Self::load_halves(client).await?;
        Ok(Self::join_owned(&declared, observed))
    }

    /// As [`Snapshot::load`], for a caller that keeps the halves.
    ///
    /// # Errors
    ///
    /// As [`Declared::load`].
    pub async fn load_halves(client: &Client) -> Result<(Declared, Observed), Error> {
        let observe = |collector| async move { Observed::load(&collector).await };
        let (declared, observed) = Box::pin(read_both(client, None, observe)).await?;
        let observed = observed.unwrap_or_else(|error| Observed::failed(&error));
        Ok((declared, observed))
    }

    /// As [`Snapshot::load_halves`]. An `async fn` is compiled in the crate that polls it; boxed
    /// here, all devices are decoded with this crate's optimisation level instead of the tool's.
    #[inline(never)]
    pub fn load_halves_boxed(
        client: &Client,
    ) -> LocalBoxFuture<'_, Result<(Declared, Observed), Error>> {
        Box::pin(Self::load_halves(client))
    }

    /// Makes the rows. No I/O; either half may be older than the other.
    #[must_use]
    pub fn join(declared: &Declared, observed: &Observed) -> Self {
        Self::join_with(
            declared,
            observed,
            Cow::Borrowed(observed.devices.as_slice()),
        )
    }

    /// As [`Snapshot::join`], but moves the observed devices into the rows instead of copying them.
    #[must_use]
    pub fn join_owned(declared: &Declared, mut observed: Observed) -> Self {
        let seen = std::mem::take(&mut observed.devices);
        Self::join_with(declared, &observed, Cow::Owned(seen))
    }

    /// `seen` replaces the devices of `observed`.
    fn join_with(
        declared: &Declared,
        observed: &Observed,
        mut seen: Cow<'_, [ObservedDevice]>,
    ) -> Self {
        let now_ms = observed.now_ms.unwrap_or_else(sys::clock::wall_ms);
        let without_rows = Self {
            now_ms,
            is_observed: observed.now_ms.is_some(),
            gateways: gateways(declared, observed),
            groups: declared.groups.clone(),
            lacks_routes: declared.lacks_routes,
            may_lack_critical_class: may_lack_critical_class(declared, observed),
            is_outdated: observed.is_outdated,
            refusals: Refusals::new(&observed.refusals, declared, now_ms),
            notices: notices(declared, observed),
            warnings: observed.status.warnings.clone(),
            loss_warning: observed.status.loss_warning.clone(),
            firewalls: firewalls(observed),
            radius_hosts: radius_hosts(observed),
            ..Self::default()
        };
        let join = Join {
            declared,
            diagnoser: without_rows.diagnoser(),
            is_observed: without_rows.is_observed,
            now_ms,
        };
        let mut hosts = observed.hosts.clone();
        match_declared_macs(&mut hosts, declared, &observed_macs(&seen));
        let (mut parts, unlisted) = parts_by_device(declared, observed, &seen);
        let mut unknown = Vec::new();
        for host in &hosts {
            match parts.get_mut(&*host.device_id) {
                Some(parts) if host.confidence == "certain" => parts.hosts.push(host),
                _ => unknown.push(join.unknown_host(host)),
            }
        }
        let devices = declared.devices.iter().map(|device| {
            let parts = &parts[&*device.id];
            let own = parts.observed.map(|position| match &mut seen {
                Cow::Borrowed(all) => all[position].clone(),
                Cow::Owned(all) => std::mem::take(&mut all[position]),
            });
            join.device(device, own, parts)
        });
        // A row has kilobytes: growing would copy all of them, and double their memory.
        let mut rows = Vec::with_capacity(devices.len() + unknown.len());
        rows.extend(devices);
        Self {
            rows: crate::corrected::append_marked(rows, unknown),
            unlisted,
            ..without_rows
        }
    }

    /// The notices, and the collector's warning if it has lost its store: a device that seems to be
    /// never seen may have been seen before.
    #[must_use]
    pub fn notices_with_loss(&self) -> Vec<Notice> {
        let loss = self.loss_warning.clone().map(Notice::Warning);
        self.notices.iter().cloned().chain(loss).collect()
    }

    /// Whether a class makes this device life support. `None` if the classes were not read, or the
    /// collector has no record of the device.
    #[must_use]
    pub fn is_life_support_by_class(&self, device: &str) -> Option<bool> {
        let row = self.row(device).filter(|_| !self.may_lack_critical_class)?;
        let is_seen = row.observed.as_ref().is_some_and(|it| it.last_seen_ms > 0);

        let is_life_support = row.is_life_support_by_class();
        (is_life_support || is_seen).then_some(is_life_support)
    }

    /// Diagnoses a row, from the same evidence as its state.
    #[must_use]
    pub fn diagnose(&self, row: &Row) -> Diagnosis {
        self.diagnoser().diagnose(row)
    }

    /// The orders on the hosts of gateways that concern a row, each with the id of its gateway.
    #[must_use]
    pub fn local_orders(&self, row: &Row) -> Vec<(String, LocalOrder)> {
        self.diagnoser().local_orders(row)
    }

    fn diagnoser(&self) -> Diagnoser<'_> {
        let those = |is_selected: fn(&GatewayRow) -> bool| {
            Vec::from_iter(self.gateways.iter().filter(|row| is_selected(row)))
        };
        Diagnoser {
            cores: those(|row| row.gateway.role == GatewayRole::Core),
            faulty: those(|row| !row.gateway.faults.is_empty()),
            with_local_orders: those(|row| !row.gateway.local_orders.is_empty()),
            refusals: &self.refusals,
            gateways: &self.gateways,
            groups: &self.groups,
            is_observed: self.is_observed && !self.is_outdated,
            lacks_routes: self.lacks_routes,
            now_ms: self.now_ms,
        }
    }

    /// Finds a device by binary search. Only for another id are all rows compared.
    #[must_use]
    pub fn row(&self, id: &str) -> Option<&Row> {
        let is_before = |row: &Row| row.is_enrolled() && row.id.as_str() < id;
        let device = self.rows.get(self.rows.partition_point(is_before));
        device
            .into_iter()
            .chain(&self.rows)
            .find(|row| row.id == id)
    }

    #[must_use]
    pub fn gateway(&self, id: &str) -> Option<&GatewayRow> {
        self.gateways.iter().find(|it| it.gateway.id == id)
    }

    /// The gateway that a route's edge names. Any member of a group may be the active one, so this
    /// is the one that has reported least recently; none if one is not known.
    #[must_use]
    pub fn edge(&self, name: &str) -> Option<&GatewayRow> {
        let ids = self.groups.edges_named(name).into_iter();
        let rows: Option<Vec<_>> = ids.map(|id| self.gateway(id)).collect();
        rows?.into_iter().min_by_key(|row| {
            let last_ms = row.reporter.as_ref().map(|it| it.last_report_ms);
            (row.is_reporting(), last_ms)
        })
    }
}

/// Reads one device or all from the cluster, and runs `observe` as soon as the collector's address
/// is known. Without a collector its result is the default.
pub(crate) async fn read_both<T: Default, F: Future<Output = T>>(
    client: &Client,
    only: Option<&str>,
    observe: impl FnOnce(CollectorClient) -> F,
) -> Result<(Declared, Result<T, Error>), Error> {
    let (sender, receiver) = oneshot::channel();
    let endpoint = async {
        let endpoint = client.collector_endpoint().await?;
        if let Some(endpoint) = &endpoint {
            // The receiver outlives this future.
            let _ = sender.send(collector_client(client, endpoint));
        }
        Ok(endpoint)
    };
    let observed = async {
        Ok(match receiver.await {
            Ok(Ok(collector)) => Ok(observe(collector).await),
            Ok(Err(error)) => Err(error),
            Err(oneshot::Canceled) => Ok(T::default()),
        })
    };
    let declared = Box::pin(Declared::read(client, only, endpoint));
    futures::future::try_join(declared, Box::pin(observed)).await
}

/// A class applies by a fingerprint, which only the collector has.
fn may_lack_critical_class(declared: &Declared, observed: &Observed) -> bool {
    let mut classes = declared.classes.values();
    let has_critical_class =
        classes.any(|class| standard_criticality(&class.value.criticality) == MOST_CRITICAL);

    declared.lacks_classes || (has_critical_class && observed.now_ms.is_none())
}

fn notices(declared: &Declared, observed: &Observed) -> Vec<Notice> {
    let unread = observed.notices.iter().cloned();
    let mut notices = declared.notices.clone();
    notices.extend(unread.map(Notice::CollectorUnread));
    notices
}

/// All parts but hosts, and how many observed devices are not declared.
fn parts_by_device<'a>(
    declared: &'a Declared,
    observed: &'a Observed,
    seen: &[ObservedDevice],
) -> (HashMap<&'a str, Parts<'a>>, usize) {
    let ids = declared.devices.iter().map(|device| &*device.id);
    let mut parts: HashMap<_, _> = ids.map(|id| (id, Parts::default())).collect();
    let mut unlisted = 0;
    for route in &declared.routes {
        if let Some(parts) = parts.get_mut(&*route.0.device) {
            parts.routes.push(route);
            parts.direct.has_inline_route |= route.0.profile.as_deref() == Some(routes::INLINE);
        }
    }
    for stored in &declared.reverse_routes {
        if let Some(parts) = parts.get_mut(&*stored.route.device) {
            parts.reverse_routes.push(RowReverseRoute {
                route: stored.route.clone(),
                pending: stored.status.pending.clone(),
                errors: stored.status.errors.clone(),
            });
        }
    }
    for (position, device) in seen.iter().enumerate() {
        match parts.get_mut(&*device.device_id) {
            Some(parts) => parts.observed = Some(position),
            None => unlisted += 1,
        }
    }
    for audit in &observed.port_audits {
        for id in &audit.devices {
            if let Some(parts) = parts.get_mut(id.as_str()) {
                parts.direct.audits.push(audit);
            }
        }
    }
    for client in &observed.clients {
        if let Some(parts) = parts.get_mut(&*client.device_id) {
            parts.direct.clients.push(client);
        }
    }
    (parts, unlisted)
}

fn firewalls(observed: &Observed) -> Vec<Firewall> {
    let mut firewalls = observed.status.firewalls.clone();
    for firewall in &mut firewalls {
        firewall.reporting &= !observed.is_outdated;
    }
    firewalls
}

fn radius_hosts(observed: &Observed) -> Vec<RadiusHost> {
    let mut hosts = observed.status.radius_hosts.clone();
    for host in &mut hosts {
        host.reporting &= !observed.is_outdated;
    }
    hosts
}

fn gateways(declared: &Declared, observed: &Observed) -> Vec<GatewayRow> {
    let rows = declared.gateways.iter().map(|gateway| {
        let gateway = gateway.clone();
        let reporter = None;
        (gateway.id.clone(), GatewayRow { gateway, reporter })
    });
    let mut rows: BTreeMap<_, _> = rows.collect();
    for reporter in &observed.status.reporters {
        // Where the cluster's gateways are known, one that is not among them was revoked.
        if declared.gateways.is_empty() {
            let row = rows.entry(reporter.gateway.clone()).or_default();
            row.gateway.id.clone_from(&reporter.gateway);
            row.gateway.role = reporter.role.parse().unwrap_or(GatewayRole::Edge);
        }
        if let Some(row) = rows.get_mut(&reporter.gateway) {
            row.reporter = Some(reporter.clone());
        }
    }
    rows.into_values().collect()
}
