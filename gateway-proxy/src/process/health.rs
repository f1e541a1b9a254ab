//! Which devices the gateway should serve and does not, and since when. `/ready`, the admin socket
//! and the KMS get the same answer.
//!
//! What an operator has ordered is no fault: a contained device counts for nothing here. Nor does
//! one that the KMS does not know, except that it is named.

mod addresses;
mod floating;
mod level;
mod link;
mod progress;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use archive::writer::{Lack, SegmentFolder};
use common::ids::DeviceId;
use common::reason::IdentityRefusal;
use common::status::Status;
use kms_client::model::{GatewayCondition, GatewayFault};
use routes::EntryName;

use self::addresses::{Extent, ListenAddresses, Lost};
use self::floating::Observations;
pub(crate) use self::level::Level;
pub(crate) use self::progress::{GatewayState, Progress};
use super::host_names::HostNames;
use crate::admin::{Fault, TimeLeft};
use crate::admission::{DeviceTable, Leave};
use crate::config::Config;
use crate::edge::{EdgeRoutes, Floating, UnservedReason};
use crate::firewall::{BridgeFault, DroppedTraffic, RequiredRules, RulesCheck, RulesFault};
use crate::limits::{HEALTH_INTERVAL, NAME_RETRY_INTERVAL};
use crate::process::data_keys::KmsDataKeys;
use crate::telemetry;

/// Shared by everything that reports it.
#[derive(Clone)]
pub(crate) struct Health(Arc<Shared>);

struct Shared {
    progress: Progress,
    device_table: DeviceTable,
    /// The devices that the settings name.
    devices: ArcSwap<HashSet<DeviceId>>,
    /// The devices with a route of the cluster that cannot be applied here.
    unrouted: ArcSwap<HashSet<DeviceId>>,
    /// Whether a route table of the cluster was applied, which may be a saved one.
    has_route_table: AtomicBool,
    addresses: ArcSwap<ListenAddresses>,
    /// What needs an address which the host lacked at the last check.
    lost_addresses: ArcSwap<Lost>,
    floating: Floating,
    observations: Mutex<Observations>,
    /// How an edge reaches its cores.
    edge_routes: ArcSwap<EdgeRoutes>,
    host_names: ArcSwap<HostNames>,
    required_rules: ArcSwap<RequiredRules>,
    archive: ArcSwapOption<SegmentFolder>,
    archive_without_store: AtomicBool,
    data_keys: ArcSwapOption<KmsDataKeys>,
    /// Why the KMS granted no lease at the last request.
    no_lease: ArcSwapOption<NoLease>,
    /// Since when each fault has been there, on `CLOCK_BOOTTIME`.
    since: Mutex<BTreeMap<Cause, Duration>>,
}

/// Why the KMS has granted no lease.
struct NoLease {
    /// It has revoked this gateway. Other gateways refuse it too, at once: no allowance helps.
    is_revoked: bool,
    sentence: String,
}

pub(crate) struct Condition {
    /// Whether it is ready: see [`Health::check`].
    pub(crate) readiness: Status,
    pub(crate) state: GatewayState,
    /// How many devices it should serve.
    pub(crate) devices: usize,
    pub(crate) faults: Vec<Fault>,
    /// Present while the KMS grants no lease, and devices are still served.
    pub(crate) time_left: Option<TimeLeft>,
}

/// Why something is not done for a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    Revoked,
    Firewall(RulesFault),
    /// A box's host drops traffic that has no route.
    BridgeBlocked,
    NoBackstop,
    NoLease,
    Unknown,
    NoCertificate,
    CertificateExpired,
    NoCore,
    SomeCores,
    NoRoute(Extent),
    NoAddress(Extent),
    /// Of the archive, and whether the device is blocked for that.
    Archive(Lack, bool),
    StaleAddress,
    /// A floating address cannot move to or from this host.
    NoFailover,
}

impl Health {
    pub(crate) fn new(device_table: DeviceTable, devices: HashSet<DeviceId>) -> Self {
        Self(Arc::new(Shared {
            progress: Progress::default(),
            device_table,
            devices: ArcSwap::from_pointee(devices),
            unrouted: ArcSwap::default(),
            has_route_table: AtomicBool::new(false),
            addresses: ArcSwap::default(),
            lost_addresses: ArcSwap::default(),
            floating: Floating::default(),
            observations: Mutex::default(),
            edge_routes: ArcSwap::default(),
            host_names: ArcSwap::default(),
            required_rules: ArcSwap::default(),
            archive: ArcSwapOption::empty(),
            archive_without_store: AtomicBool::new(false),
            data_keys: ArcSwapOption::empty(),
            no_lease: ArcSwapOption::empty(),
            since: Mutex::default(),
        }))
    }

    pub(crate) fn progress(&self) -> &Progress {
        &self.0.progress
    }

    /// The settings name these devices now.
    pub(crate) fn serve(&self, devices: HashSet<DeviceId>) {
        self.0.devices.store(Arc::new(devices));
    }

    /// These devices have a route that cannot be applied.
    pub(crate) fn set_unrouted(&self, devices: HashSet<DeviceId>) {
        if **self.0.unrouted.load() != devices {
            self.0.unrouted.store(Arc::new(devices));
            self.0.progress.changed.notify_one();
        }
    }

    /// Returns when the condition has changed. For one task only.
    pub(crate) async fn changed(&self) {
        self.0.progress.changed.notified().await;
    }

    /// The devices depend on the host names and addresses of this configuration now.
    pub(crate) fn set_host_names(&self, config: &Config) {
        self.0.host_names.store(Arc::new(HostNames::of(config)));
        let addresses = ListenAddresses::of(config);
        self.0.lost_addresses.store(Arc::new(addresses.lost()));
        self.0.addresses.store(Arc::new(addresses));
        self.0.floating.set_addresses(config.floating.clone());
    }

    /// The devices depend on the firewall rules of this configuration now.
    pub(crate) fn set_required_rules(&self, config: &Config) {
        let required = RequiredRules::of(config);
        self.0.required_rules.store(Arc::new(required));
    }

    /// Looks those names up from time to time. Never ends.
    pub(crate) async fn refresh_host_names(self) {
        loop {
            self.0.host_names.load_full().refresh().await;
            tokio::time::sleep(NAME_RETRY_INTERVAL).await;
        }
    }

    /// An edge reaches its cores so now.
    pub(crate) fn set_routes(&self, edge_routes: &EdgeRoutes) {
        self.0.edge_routes.store(Arc::new(edge_routes.clone()));
    }

    /// A core has this archive, and perhaps a store for its segments.
    pub(crate) fn archive_to(&self, segments: SegmentFolder, has_store: bool) {
        self.0
            .archive_without_store
            .store(!has_store, Ordering::Relaxed);
        self.0.archive.store(Some(Arc::new(segments)));
    }

    /// Its archive gets its data keys from here.
    pub(crate) fn set_data_keys(&self, data_keys: Option<Arc<KmsDataKeys>>) {
        self.0.data_keys.store(data_keys);
    }

    /// What came of asking the KMS for a lease.
    pub(crate) fn record_lease_request(&self, refused: Option<&common::error::Error>) {
        let no_lease = refused.map(|error| NoLease {
            is_revoked: error.identity_refusal() == Some(IdentityRefusal::Revoked),
            sentence: format!("{}: {error}", error.reason()),
        });
        self.0.no_lease.store(no_lease.map(Arc::new));
    }

    /// Looks at every device. The gateway is ready as long as it serves one of those that it should
    /// serve, and, with an archive, archives one of them.
    pub(crate) fn check(&self) -> Condition {
        let host_names = self.0.host_names.load();
        let stale = host_names.stale_devices();
        self.check_with(&stale)
    }

    /// The `stale` devices depend on the last known addresses of a name.
    fn check_with(&self, stale: &HashSet<&DeviceId>) -> Condition {
        let routed = self.0.devices.load();
        let unrouted = self.0.unrouted.load();
        let devices: Vec<_> = routed.union(&unrouted).collect();
        let mut expected = 0;
        let mut unserved = 0;
        let mut unarchived = 0;
        let required_rules = self.0.required_rules.load();
        let rules = required_rules.check();
        let rules_faults = rules.by_device();
        let mut concerned = BTreeMap::new();
        for cause in self.host_faults(&rules) {
            concerned.insert(cause, devices.clone());
        }
        let unserved_devices = self
            .0
            .edge_routes
            .load()
            .unserved_devices(&self.0.device_table);
        let no_lease = self.0.no_lease.load();
        let is_revoked = no_lease.as_ref().is_some_and(|it| it.is_revoked);
        for &device in &devices {
            // Also if it is contained: without its rules the order does not reach it.
            let mut firewall = rules_faults.get(device).copied().map(Cause::Firewall);
            if let Some(risk) = firewall.take_if(|cause| cause.effect() != NOT_SERVED) {
                concerned.entry(risk).or_default().push(device);
            }
            let cause = match self.0.device_table.leave(device) {
                _ if firewall.is_some() => firewall,
                Leave::Forbidden => continue,
                Leave::Unknown => {
                    concerned.entry(Cause::Unknown).or_default().push(device);
                    continue;
                }
                Leave::Over | Leave::Given if is_revoked => Some(Cause::Revoked),
                Leave::Over => Some(Cause::NoLease),
                Leave::Given => self.fault_of_admitted(device, unserved_devices.get(device)),
            };
            let stale = stale.contains(device).then_some(Cause::StaleAddress);
            unarchived += usize::from(matches!(cause, Some(Cause::Archive(..))));
            let causes = [cause, self.listener_fault(device), stale]
                .into_iter()
                .flatten();
            let cause = causes.min_by_key(|cause| cause.effect() != NOT_SERVED);
            expected += 1;
            if let Some(cause) = cause {
                unserved += usize::from(cause.effect() == NOT_SERVED);
                concerned.entry(cause).or_default().push(device);
            }
        }
        let works = expected == 0 || (unserved < expected && unarchived < expected);
        let mut state = self.0.progress.state();
        if state == GatewayState::Ready && !works {
            state = GatewayState::NotReady;
        } else if state == GatewayState::Ready {
            state = self.floating_state(expected == 0 && concerned.contains_key(&Cause::Unknown));
        }
        let faults = self.faults(concerned);
        let lease_end = self.0.device_table.lease().until();
        let is_offline = no_lease.is_some() || lease_end < Some(sys::clock::boottime());
        Condition {
            readiness: readiness(state, expected - unserved, &faults),
            time_left: is_offline.then(|| self.time_left()).flatten(),
            state,
            devices: devices.len(),
            faults,
        }
    }

    fn fault_of_admitted(
        &self,
        device: &DeviceId,
        unserved: Option<&UnservedReason>,
    ) -> Option<Cause> {
        match unserved {
            Some(UnservedReason::NoCertificate) => Some(Cause::NoCertificate),
            Some(UnservedReason::CertificateExpired) => Some(Cause::CertificateExpired),
            Some(UnservedReason::NoCore) => Some(Cause::NoCore),
            Some(UnservedReason::SomeCores) => Some(Cause::SomeCores),
            None => self.archive_lacks(device),
        }
    }

    /// The faults that concern all devices alike.
    fn host_faults(&self, rules: &RulesCheck<'_>) -> impl Iterator<Item = Cause> {
        let bridge = rules.is_bridge_blocked.then_some(Cause::BridgeBlocked);
        let backstop = rules.lacks_backstop.then_some(Cause::NoBackstop);
        let failover = self.lacks_failover().then_some(Cause::NoFailover);
        [bridge, backstop, failover].into_iter().flatten()
    }

    fn listener_fault(&self, device: &DeviceId) -> Option<Cause> {
        if !self.0.devices.load().contains(device) {
            return Some(Cause::NoRoute(Extent::All));
        }
        let lost = self.0.lost_addresses.load().devices.get(device).copied();
        let is_unrouted = self.0.unrouted.load().contains(device);
        lost.map(Cause::NoAddress)
            .or(is_unrouted.then_some(Cause::NoRoute(Extent::Some)))
    }

    /// The routes of an edge whose listener has an address that the host lacks.
    pub(crate) fn routes_without_address(&self) -> Vec<EntryName> {
        if self.0.lost_addresses.load().routes.is_empty() {
            return Vec::new();
        }
        // Checked again: a route whose address has just returned must not be reported as failed.
        self.0.addresses.load().lost().routes
    }

    /// How long the devices that are served can connect without another answer of the KMS.
    fn time_left(&self) -> Option<TimeLeft> {
        let table = &self.0.device_table;
        let now = sys::clock::boottime();
        let lease_end = table.lease().until()?;
        let devices = self.0.devices.load();
        let edge = self.0.edge_routes.load();
        let served = devices
            .iter()
            .filter(|device| matches!(table.leave(device), Leave::Given));
        let left = served.filter_map(|device| {
            let end = lease_end.saturating_add(table.containment(device)?.allowance);
            let certified = edge.devices.valid_for(device).unwrap_or(Duration::MAX);
            Some((end.saturating_sub(now).min(certified).as_secs(), device))
        });
        let left: Vec<_> = left.collect();
        let first = left.iter().min()?;
        let last = left.iter().max()?;
        Some(TimeLeft {
            devices: left.len(),
            first_device: first.1.to_string(),
            first_s: first.0,
            last_s: last.0,
        })
    }

    /// Why a device that has a route here cannot connect yet, and what to do.
    pub(crate) fn obstacle(&self, device: &DeviceId) -> Option<&'static str> {
        match self.0.device_table.leave(device) {
            Leave::Forbidden => None,
            Leave::Unknown => {
                Some("the KMS has not sent its device yet; check that it is enrolled")
            }
            Leave::Over => Some("the gateway has no lease; see `ward gateway status` on its host"),
            Leave::Given => {
                let edge = self.0.edge_routes.load();
                // A core has no routes of this kind, and needs no certificates.
                let is_edge = !edge.routes.is_empty() || !edge.reverse.is_empty();
                let lacks_one = is_edge && !edge.devices.is_accepted(device);
                lacks_one.then_some(
                    "its device has no certificate yet; check that it is enrolled at this edge, \
                     and the gateway's log",
                )
            }
        }
    }

    /// The condition for the KMS.
    pub(crate) fn condition(&self) -> GatewayCondition {
        let now = self.check();
        let count = |devices| u32::try_from(devices).unwrap_or(u32::MAX);
        let fault = |fault: Fault| GatewayFault {
            reason: fault.reason,
            effect: fault.effect,
            devices: count(fault.devices),
            lasts: Duration::from_secs(fault.for_s),
        };
        GatewayCondition {
            archive_without_store: self.0.archive_without_store.load(Ordering::Relaxed),
            ready: now.readiness.is_good(),
            devices: count(now.devices),
            faults: now.faults.into_iter().map(fault).collect(),
        }
    }

    /// Checks periodically, so that the beginning of each fault is known, and logs when one begins
    /// and ends. Never ends.
    pub(crate) async fn watch(&self) {
        let mut known = Vec::new();
        loop {
            let lost = self.0.addresses.load().lost();
            self.0.lost_addresses.store(Arc::new(lost));
            let now = self.check();
            telemetry::ready(now.readiness.is_good());
            self.observe_floating(&now);
            telemetry::offline_time_left(self.time_left().map_or(0, |left| left.first_s));
            for cause in Cause::ALL {
                let reason = cause.reason();
                let effect = cause.effect();
                let is_it = |fault: &&Fault| fault.reason == reason && fault.effect == effect;
                let devices = now.faults.iter().find(is_it).map_or(0, |it| it.devices);
                telemetry::devices_with_fault(reason, effect, devices);
            }
            // What is wrong while it starts is in the log by other lines.
            if now.state != GatewayState::Starting {
                let current = log_changes(&known, &now);
                if current != known {
                    self.0.progress.changed.notify_one();
                }
                known = current;
            }
            tokio::time::sleep(HEALTH_INTERVAL).await;
        }
    }

    fn archive_lacks(&self, device: &DeviceId) -> Option<Cause> {
        let archive = self.0.archive.load();
        let (lack, is_blocked) = archive.as_ref()?.backpressure().lack(device)?;
        Some(Cause::Archive(lack, is_blocked))
    }

    fn faults(&self, concerned: BTreeMap<Cause, Vec<&DeviceId>>) -> Vec<Fault> {
        let now = sys::clock::boottime();
        let mut since = self.0.since.lock().unwrap_or_else(PoisonError::into_inner);
        since.retain(|cause, _| concerned.contains_key(cause));
        let fault = |(cause, mut devices): (Cause, Vec<&DeviceId>)| {
            let began = *since.entry(cause).or_insert(now);
            devices.sort_unstable();
            Fault {
                reason: cause.reason().to_owned(),
                sentence: self.sentence(cause, &devices),
                effect: cause.effect().to_owned(),
                devices: devices.len(),
                names: devices
                    .iter()
                    .take(NAMES_MAX)
                    .map(|it| it.to_string())
                    .collect(),
                for_s: now.saturating_sub(began).as_secs(),
            }
        };
        concerned.into_iter().map(fault).collect()
    }

    fn sentence(&self, cause: Cause, devices: &[&DeviceId]) -> String {
        if let (Cause::Archive(Lack::DataKey, _), Some(keys)) = (cause, &*self.0.data_keys.load())
            && let Some(refusal) = devices.iter().find_map(|it| keys.refusal(it))
        {
            return refusal;
        }
        if cause == Cause::Firewall(RulesFault::Unconfirmed)
            && let Some(status) = self.0.required_rules.load().check().status
        {
            return format!("{status}: {}", cause.explanation());
        }
        if let Cause::Firewall(fault @ (RulesFault::Missing | RulesFault::Unrecorded)) = cause
            && self.0.required_rules.load().check().fails_closed(fault)
        {
            return "their firewall rules are not loaded or not confirmed, and without them their \
                routes wait; enable ward-gateway-rules-follow, and see its log"
                .to_owned();
        }
        let no_lease = self.0.no_lease.load();
        match (cause, no_lease.as_ref()) {
            (Cause::Revoked | Cause::NoLease, Some(refused)) => {
                format!("the KMS grants no lease: {}", refused.sentence)
            }
            (Cause::Firewall(RulesFault::SomeDropped | RulesFault::AllDropped), _) => {
                let remedy = cause.explanation();
                format!("another firewall on this box drops packets of their routes; {remedy}")
            }
            (Cause::SomeCores, _) => {
                let cores = self.0.edge_routes.load().missing_cores(devices).join(", ");
                format!("no tunnel to {cores}: {}", cause.explanation())
            }
            (_, _) => cause.explanation().to_owned(),
        }
    }
}

/// The reason for a `state`, of a gateway that can serve so many devices.
fn readiness(state: GatewayState, served: usize, faults: &[Fault]) -> Status {
    let causes = faults.iter().filter(|fault| fault.effect != AT_RISK);
    match (state, causes.max_by_key(|fault| fault.devices)) {
        (GatewayState::Ready, _) if served == 0 => {
            Status::observed_now("it runs, and has no device to serve")
        }
        (GatewayState::Ready, _) => {
            Status::observed_now(format!("it can serve {served} of its devices"))
        }
        (GatewayState::NotReady, Some(fault)) => Status::bad(&fault.reason, &fault.sentence),
        _ => Status::unknown(format!("it is {state}")),
    }
}

/// Logs what has begun and what has ended. Returns what is known by now.
fn log_changes(known: &[[String; 2]], now: &Condition) -> Vec<[String; 2]> {
    let key = |fault: &Fault| [fault.reason.clone(), fault.effect.clone()];
    for fault in now.faults.iter().filter(|it| !known.contains(&key(it))) {
        let reason = &fault.reason;
        let effect = &fault.effect;
        let devices = fault.devices;
        let first = fault.names.first();
        tracing::warn!(reason, effect, devices, first, "{}", fault.sentence);
    }
    let keys: Vec<_> = now.faults.iter().map(key).collect();
    for [reason, effect] in known.iter().filter(|it| !keys.contains(it)) {
        tracing::info!(reason, effect, "fault cleared for all devices");
    }
    keys
}

impl Cause {
    const ALL: [Self; 27] = [
        Self::NoBackstop,
        Self::NoFailover,
        Self::BridgeBlocked,
        Self::Firewall(RulesFault::SomeDropped),
        Self::Firewall(RulesFault::AllDropped),
        Self::Firewall(RulesFault::Bridge(BridgeFault::Swapped)),
        Self::Firewall(RulesFault::Unconfirmed),
        Self::Firewall(RulesFault::Unrecorded),
        Self::Firewall(RulesFault::Missing),
        Self::Revoked,
        Self::NoLease,
        Self::Unknown,
        Self::NoCertificate,
        Self::CertificateExpired,
        Self::StaleAddress,
        Self::NoCore,
        Self::SomeCores,
        Self::NoRoute(Extent::All),
        Self::NoRoute(Extent::Some),
        Self::NoAddress(Extent::All),
        Self::NoAddress(Extent::Some),
        Self::Archive(Lack::Disk, false),
        Self::Archive(Lack::Disk, true),
        Self::Archive(Lack::Space, false),
        Self::Archive(Lack::Space, true),
        Self::Archive(Lack::DataKey, false),
        Self::Archive(Lack::DataKey, true),
    ];

    /// What it means for the devices.
    fn effect(self) -> &'static str {
        match self {
            Self::Revoked
            | Self::Firewall(
                RulesFault::Missing | RulesFault::Bridge(_) | RulesFault::AllDropped,
            )
            | Self::NoLease
            | Self::Unknown
            | Self::NoCertificate
            | Self::CertificateExpired
            | Self::NoCore
            | Self::NoRoute(Extent::All)
            | Self::NoAddress(Extent::All)
            | Self::Archive(_, true) => NOT_SERVED,
            Self::BridgeBlocked
            | Self::Firewall(RulesFault::SomeDropped)
            | Self::SomeCores
            | Self::NoRoute(Extent::Some)
            | Self::NoAddress(Extent::Some) => "partly_served",
            Self::Archive(_, false) => "not_archived",
            Self::Firewall(RulesFault::Unconfirmed | RulesFault::Unrecorded)
            | Self::NoBackstop
            | Self::NoFailover
            | Self::StaleAddress => AT_RISK,
        }
    }

    fn reason(self) -> &'static str {
        match self {
            Self::Revoked => "DENIED",
            Self::Firewall(RulesFault::Unconfirmed) => routes::FIREWALL_UNCONFIRMED,
            Self::Firewall(RulesFault::Bridge(BridgeFault::Swapped)) => "CABLES_SWAPPED",
            Self::Firewall(RulesFault::SomeDropped | RulesFault::AllDropped) => "HOST_FIREWALL",
            Self::BridgeBlocked => routes::BRIDGE_BLOCKED,
            Self::NoBackstop => routes::NO_BACKSTOP,
            Self::Firewall(_) => routes::NO_FIREWALL_RULES,
            Self::NoFailover => "NO_FAILOVER",
            Self::NoLease => "NO_LEASE",
            Self::Unknown => "DEVICE_NOT_FOUND",
            Self::NoCertificate => "NO_CERTIFICATE",
            Self::CertificateExpired => "CERTIFICATE_EXPIRED",
            Self::StaleAddress => "NAME_SERVER_FAILED",
            Self::NoCore | Self::SomeCores => "CORE_UNREACHABLE",
            Self::NoRoute(_) => "ROUTE_NOT_APPLIED",
            Self::NoAddress(_) => routes::ADDRESS_LOST,
            Self::Archive(Lack::Disk, _) => "ARCHIVE_STALLED",
            Self::Archive(Lack::Space, _) => "ARCHIVE_FULL",
            Self::Archive(Lack::DataKey, _) => "NO_DATA_KEY",
        }
    }

    /// What is wrong, and what to do.
    fn explanation(self) -> &'static str {
        match self {
            Self::Revoked => "the KMS has revoked this gateway; enrol it again",
            Self::Firewall(RulesFault::Unconfirmed) => {
                "nothing checks rules that were loaded by hand; enable ward-gateway-rules-follow"
            }
            Self::Firewall(RulesFault::Unrecorded) => {
                "nothing shows that their firewall rules are loaded, so their packets may pass \
                    this gateway unencrypted; enable ward-gateway-rules-follow"
            }
            Self::Firewall(RulesFault::Bridge(fault)) => fault.explanation(),
            Self::Firewall(RulesFault::SomeDropped | RulesFault::AllDropped) => {
                DroppedTraffic::REMEDY
            }
            Self::BridgeBlocked => DroppedTraffic::BRIDGED_EXPLANATION,
            Self::NoBackstop => {
                "its host has no backstop, so it would pass plain text after a flush of nftables; \
                    restart ward-gateway-rules-follow, and check the modules: sch_ingress and \
                    cls_bpf with `tc` on a box, xfrm_user on a router"
            }
            Self::Firewall(RulesFault::Missing) => {
                "their firewall rules are not loaded, so their packets pass this gateway \
                    unencrypted; enable ward-gateway-rules-follow"
            }
            Self::NoLease => {
                "the KMS was unreachable for longer than their offline allowance; check that its \
                    nodes run, and the network to them"
            }
            Self::Unknown => {
                "the KMS does not know them; enrol them, or correct their names in the settings"
            }
            Self::NoCertificate => {
                "they have no valid certificate yet; check that they are enrolled at this edge, \
                    and the log"
            }
            Self::CertificateExpired => {
                "the core gateways refuse their certificates as expired; check the clocks of both \
                    gateways, and that the KMS can renew them"
            }
            Self::StaleAddress => {
                "the name server fails, so the last known addresses are used, for at most a day; \
                    repair it before this gateway is restarted"
            }
            Self::SomeCores => {
                "only their routes and reverse listeners there are not served; start that core \
                    gateway, or check the network to it"
            }
            Self::NoCore => {
                "no core gateway of their route answers; start one, or check the network between \
                    them"
            }
            Self::NoFailover => {
                "keepalived does not check this gateway, or the link to the devices is down; see \
                    `systemctl status keepalived` and the cable"
            }
            Self::NoRoute(_) => "their routes cannot be applied; `ward route list` says why",
            Self::NoAddress(_) => {
                "this host no longer has the address that it listens on for them; see `ip address`"
            }
            Self::Archive(Lack::Disk, _) => {
                "the archive's disk is not writable; check the disk, and the log"
            }
            Self::Archive(Lack::Space, _) => {
                "the archive's capacity is used up; raise it, or free space"
            }
            Self::Archive(Lack::DataKey, _) => {
                "the KMS issues no data key for them; check the network to its nodes"
            }
        }
    }
}

const NOT_SERVED: &str = "not_served";
const AT_RISK: &str = "at_risk";
/// Devices that are named of each fault.
const NAMES_MAX: usize = 10;
