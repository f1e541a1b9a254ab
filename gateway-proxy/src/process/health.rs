//! Which devices the gateway should serve and does not, and since when. `/ready`, the admin socket
//! and the KMS get the same answer.
//!
//! What an operator has ordered is no fault: a contained device counts for nothing here. Nor does
//! one that the KMS does not know, except that it is named.

use std::collections::{BTreeMap, HashSet};
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use archive::writer::{Lack, SegmentFolder};
use common::ids::DeviceId;
use common::reason::IdentityRefusal;
use kms_client::model::{GatewayCondition, GatewayFault};

use super::host_names::HostNames;
use crate::admin::Fault;
use crate::admission::{DeviceTable, Leave};
use crate::config::Config;
use crate::edge::{EdgeRoutes, UnservedReason};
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
    /// How an edge reaches its cores.
    edge_routes: ArcSwap<EdgeRoutes>,
    host_names: ArcSwap<HostNames>,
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

/// How the gateway is.
pub(crate) struct Condition {
    /// Whether it is ready: see [`Health::check`].
    pub(crate) is_ready: bool,
    /// `starting`, `ready`, `not_ready` or `stopping`.
    pub(crate) state: &'static str,
    /// How many devices its settings name.
    pub(crate) devices: usize,
    /// What is wrong.
    pub(crate) faults: Vec<Fault>,
}

/// Why something is not done for a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    Revoked,
    NoLease,
    Unknown,
    NoCertificate,
    CertificateExpired,
    NoCore,
    SomeCores,
    /// Of the archive, and whether the device is blocked for that.
    Archive(Lack, bool),
    StaleAddress,
}

impl Health {
    /// Of a gateway that is about to start.
    pub(crate) fn new(device_table: DeviceTable, devices: HashSet<DeviceId>) -> Self {
        Self(Arc::new(Shared {
            progress: Progress::default(),
            device_table,
            devices: ArcSwap::from_pointee(devices),
            edge_routes: ArcSwap::default(),
            host_names: ArcSwap::default(),
            archive: ArcSwapOption::empty(),
            archive_without_store: AtomicBool::new(false),
            data_keys: ArcSwapOption::empty(),
            no_lease: ArcSwapOption::empty(),
            since: Mutex::default(),
        }))
    }

    /// How far the process is.
    pub(crate) fn progress(&self) -> &Progress {
        &self.0.progress
    }

    /// The settings name these devices now.
    pub(crate) fn serve(&self, devices: HashSet<DeviceId>) {
        self.0.devices.store(Arc::new(devices));
    }

    /// The devices depend on the host names of this configuration now.
    pub(crate) fn set_host_names(&self, config: &Config) {
        self.0.host_names.store(Arc::new(HostNames::of(config)));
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
        let devices = self.0.devices.load();
        let (mut expected, mut unserved, mut unarchived) = (0, 0, 0);
        let mut concerned = BTreeMap::<Cause, Vec<&DeviceId>>::new();
        let unserved_devices = self
            .0
            .edge_routes
            .load()
            .unserved_devices(&self.0.device_table);
        let no_lease = self.0.no_lease.load();
        let is_revoked = no_lease.as_ref().is_some_and(|it| it.is_revoked);
        for device in devices.iter() {
            let cause = match self.0.device_table.leave(device) {
                Leave::Forbidden => continue,
                Leave::Unknown => {
                    concerned.entry(Cause::Unknown).or_default().push(device);
                    continue;
                }
                Leave::Over | Leave::Given if is_revoked => Some(Cause::Revoked),
                Leave::Over => Some(Cause::NoLease),
                Leave::Given => match unserved_devices.get(device) {
                    Some(UnservedReason::NoCertificate) => Some(Cause::NoCertificate),
                    Some(UnservedReason::CertificateExpired) => Some(Cause::CertificateExpired),
                    Some(UnservedReason::NoCore) => Some(Cause::NoCore),
                    Some(UnservedReason::SomeCores) => Some(Cause::SomeCores),
                    None => self.archive_lacks(device),
                },
            };
            let cause = cause.or(stale.contains(device).then_some(Cause::StaleAddress));
            expected += 1;
            if let Some(cause) = cause {
                unserved += usize::from(cause.effect() == NOT_SERVED);
                unarchived += usize::from(matches!(cause, Cause::Archive(..)));
                concerned.entry(cause).or_default().push(device);
            }
        }
        let works = expected == 0 || (unserved < expected && unarchived < expected);
        let state = match self.0.progress.name() {
            "ready" if !works => "not_ready",
            name => name,
        };
        Condition {
            is_ready: state == "ready",
            state,
            devices: devices.len(),
            faults: self.faults(concerned),
        }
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
                let lacks_one = !edge.routes.is_empty() && !edge.devices.is_accepted(device);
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
            ready: now.is_ready,
            devices: count(now.devices),
            faults: now.faults.into_iter().map(fault).collect(),
        }
    }

    /// Checks periodically, so that the beginning of each fault is known, and logs when one begins
    /// and ends. Never ends.
    pub(crate) async fn watch(&self) {
        let mut known = Vec::new();
        loop {
            let now = self.check();
            telemetry::ready(now.is_ready);
            for cause in Cause::ALL {
                let (reason, effect) = (cause.reason(), cause.effect());
                let is_it = |fault: &&Fault| fault.reason == reason && fault.effect == effect;
                let devices = now.faults.iter().find(is_it).map_or(0, |it| it.devices);
                telemetry::devices_with_fault(reason, effect, devices);
            }
            // What is wrong while it starts is in the log by other lines.
            if now.state != "starting" {
                known = log_changes(known, &now);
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
        let no_lease = self.0.no_lease.load();
        match (cause, no_lease.as_ref()) {
            (Cause::Revoked | Cause::NoLease, Some(refused)) => {
                format!("the KMS grants no lease: {}", refused.sentence)
            }
            (_, _) => cause.explanation().to_owned(),
        }
    }
}

/// Logs what has begun and what has ended. Returns what is known by now.
fn log_changes(known: Vec<[String; 2]>, now: &Condition) -> Vec<[String; 2]> {
    let key = |fault: &Fault| [fault.reason.clone(), fault.effect.clone()];
    for fault in now.faults.iter().filter(|it| !known.contains(&key(it))) {
        let (reason, effect, devices) = (&fault.reason, &fault.effect, fault.devices);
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
    const ALL: [Self; 14] = [
        Self::Revoked,
        Self::NoLease,
        Self::Unknown,
        Self::NoCertificate,
        Self::CertificateExpired,
        Self::StaleAddress,
        Self::NoCore,
        Self::SomeCores,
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
            | Self::NoLease
            | Self::Unknown
            | Self::NoCertificate
            | Self::CertificateExpired
            | Self::NoCore
            | Self::Archive(_, true) => NOT_SERVED,
            Self::SomeCores => "partly_served",
            Self::Archive(_, false) => "not_archived",
            Self::StaleAddress => "at_risk",
        }
    }

    /// For programs.
    fn reason(self) -> &'static str {
        match self {
            Self::Revoked => "DENIED",
            Self::NoLease => "NO_LEASE",
            Self::Unknown => "DEVICE_NOT_FOUND",
            Self::NoCertificate => "NO_CERTIFICATE",
            Self::CertificateExpired => "CERTIFICATE_EXPIRED",
            Self::StaleAddress => "NAME_SERVER_FAILED",
            Self::NoCore | Self::SomeCores => "CORE_UNREACHABLE",
            Self::Archive(Lack::Disk, _) => "ARCHIVE_STALLED",
            Self::Archive(Lack::Space, _) => "ARCHIVE_FULL",
            Self::Archive(Lack::DataKey, _) => "NO_DATA_KEY",
        }
    }

    /// What is wrong, and what to do.
    fn explanation(self) -> &'static str {
        match self {
            Self::Revoked => "the KMS has revoked this gateway; enrol it again",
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
            Self::NoCore | Self::SomeCores => {
                "no core gateway of their route answers; start one, or check the network between \
                    them"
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
/// Devices that are named of each fault.
const NAMES_MAX: usize = 10;

#[cfg(test)]
mod tests {
    use common::reason::Reason;
    use kms_client::model::ContainLevel;

    use super::*;
    use crate::admission::ContainmentState;

    fn device(id: &str) -> DeviceId {
        id.parse().unwrap()
    }

    fn health(containments: &[(&str, ContainLevel, u64)]) -> (Health, DeviceTable) {
        let device_table = DeviceTable::default();
        for (id, level, allowance_s) in containments {
            let containment = ContainmentState {
                level: *level,
                allowance: Duration::from_secs(*allowance_s),
                ..ContainmentState::default()
            };
            device_table.apply(&device(id), containment);
        }
        let devices = containments.iter().map(|(id, ..)| device(id));
        let health = Health::new(device_table.clone(), devices.collect());
        health.progress().ready();
        (health, device_table)
    }

    fn check(health: &Health, state: &str, faults: &[(&str, usize)]) {
        let now = health.check();
        let reported = now.faults.iter().map(|it| (it.reason.as_str(), it.devices));
        assert_eq!(
            (now.state, reported.collect::<Vec<_>>()),
            (state, faults.to_vec())
        );
        assert_eq!(now.is_ready, state == "ready");
    }

    /// Mutation: `/ready` that checks the process alone.
    #[test]
    fn a_gateway_is_ready_while_it_serves_one_device_and_names_the_others() {
        let (health, device_table) = health(&[
            ("mon-1", ContainLevel::None, 0),
            ("mon-2", ContainLevel::None, 3_600),
            ("pump-7", ContainLevel::Isolate, 0),
        ]);
        device_table.lease().extend(sys::clock::boottime());
        check(&health, "ready", &[("NO_LEASE", 1)]);
        assert_eq!(health.check().faults[0].names, ["mon-1"]);
        let containment = ContainmentState {
            revision: 1,
            ..ContainmentState::default()
        };
        device_table.apply(&device("mon-2"), containment);
        let silent = common::error::Error::new(Reason::Unavailable, "no node answers");
        health.record_lease_request(Some(&silent));
        // The contained one is as it was ordered.
        check(&health, "not_ready", &[("NO_LEASE", 2)]);
        assert!(health.check().faults[0].sentence.contains("no node"));
        device_table.lease().extend(Duration::MAX);
        check(&health, "ready", &[]);
        let denied = |why| {
            let denied = common::error::Error::new(Reason::Denied, "the identity has ended");
            health.record_lease_request(Some(&denied.with_identity_refusal(why)));
        };
        // Its peers continue with one that is replaced, or that a policy refuses, for as long as it
        // may serve. Mutation: a gateway that is denied a lease serves nobody.
        for why in [None, Some(IdentityRefusal::Replaced)] {
            denied(why);
            check(&health, "ready", &[]);
        }
        // They refuse one that is revoked at once, whatever is left of its lease.
        denied(Some(IdentityRefusal::Revoked));
        check(&health, "not_ready", &[("DENIED", 2)]);
        health.record_lease_request(None);
        health.progress().stopping();
        check(&health, "stopping", &[]);
    }

    #[test]
    fn a_failed_name_server_is_a_risk_and_does_not_affect_readiness() {
        let (health, device_table) = health(&[("mon-1", ContainLevel::None, 3_600)]);
        device_table.lease().extend(Duration::MAX);
        let now = health.check_with(&HashSet::from([&device("mon-1")]));
        let faults = Vec::from_iter(now.faults.iter().map(|it| (&*it.reason, &*it.effect)));
        assert_eq!(faults, [("NAME_SERVER_FAILED", "at_risk")]);
        assert!(now.is_ready);
    }

    #[test]
    fn a_device_unknown_to_the_kms_is_named_and_does_not_affect_readiness() {
        let (health, device_table) = health(&[]);
        device_table.lease().extend(Duration::MAX);
        health.serve([device("mom-1")].into());
        check(&health, "ready", &[("DEVICE_NOT_FOUND", 1)]);
    }
}

/// How far the process is.
#[derive(Clone, Debug, Default)]
pub(crate) struct Progress(Arc<AtomicU8>);

impl Progress {
    /// Every listener is bound and every certificate is there.
    pub(crate) fn ready(&self) {
        self.0.store(READY, Ordering::Release);
    }

    /// Nothing new is accepted.
    pub(crate) fn stopping(&self) {
        self.0.store(STOPPING, Ordering::Release);
    }

    /// Whether nothing new is accepted.
    pub(crate) fn is_stopping(&self) -> bool {
        self.0.load(Ordering::Acquire) == STOPPING
    }

    /// The name of the state.
    pub(crate) fn name(&self) -> &'static str {
        match self.0.load(Ordering::Acquire) {
            STARTING => "starting",
            READY => "ready",
            _ => "stopping",
        }
    }
}

pub(crate) const READY: u8 = 1;

pub(crate) const STARTING: u8 = 0;

pub(crate) const STOPPING: u8 = 2;
