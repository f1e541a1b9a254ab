//! Whether a device may communicate now: orders of the KMS, policies, and the lease that says how
//! long what is known of them may be acted on (ADR 0015). The control runtime writes, every data
//! thread reads.
//!
//! ```text
//!   KMS ── orders, policies ──▶ DeviceAccess ◀───── admit ── a flow opens: a FlowGuard each
//!       ── lease ─────────────▶ ForwardingLease ◀── check ── before each write of the flow
//! ```
//!
//! An order is acknowledged when no flow is left that it forbids: [`DeviceTable::due`].

mod device;
mod group;
mod lease;
mod limits;
mod orders;
mod plain_text;
mod policies;
mod policy_ends;
pub(crate) mod refusal;
mod saved;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use common::criticality::Criticality;
use common::error::Error;
use common::generation::Generation;
use common::ids::{DeviceId, ServiceName};
pub use device::{ContainmentState, DeviceAccess, FlowGuard};
use kms_client::model::ContainLevel;
pub use lease::{ForwardingLease, PendingLease};
pub use limits::{FlowLimits, FlowPermit};
use net::identity::{CertificateInfo, FormerIncarnations, Lineage};
pub use orders::OrderId;
pub use plain_text::PlainTextOrder;
pub use policy_ends::PolicyEnds;
use protocols::protocol::Protocol;
pub use saved::{SavedState, SavedStateFile};
use tokio::sync::Notify;

use self::device::LocalRestrictions;
use self::policies::{FlowAuthorizer, FlowTarget};
use self::refusal::RejectReason;
use crate::limits::DEVICES_MAX;
use crate::telemetry;

/// Decides whether flows may be opened. Shared by every data thread.
#[derive(Clone, Debug)]
pub struct Admission {
    pub devices: DeviceTable,
    /// The flows there are now.
    pub limits: FlowLimits,
}

/// What a flow holds for as long as it may be forwarded.
#[derive(Debug)]
pub struct AdmittedFlow {
    /// Counts it against the limits.
    pub permit: FlowPermit,
    /// To be checked right before each write. Dropped last, after both connections of the flow are
    /// closed or reset: an order against the device is acknowledged then.
    pub guard: FlowGuard,
}

impl Admission {
    /// Holds flows to what this table says, and to limits of their own.
    pub fn new(devices: DeviceTable) -> Self {
        Self {
            devices,
            limits: FlowLimits::default(),
        }
    }

    /// Decides on a flow, in this order: the order against its device, policies and the lease; then
    /// `find_service`, for a gateway that has services; then the limits.
    pub fn admit<T>(
        &self,
        device: &DeviceId,
        service: &ServiceName,
        protocol: Protocol,
        find_service: impl FnOnce() -> Result<T, RejectReason>,
    ) -> Result<(AdmittedFlow, T), RejectReason> {
        let guard = self.devices.admit(device, service, protocol)?;
        let found = find_service()?;
        let permit = self.limits.permit(device);
        let permit = permit.ok_or(RejectReason::Overloaded)?;
        Ok((AdmittedFlow { permit, guard }, found))
    }

    /// Whether [`Self::admit`] would let such a flow in now. No flow is registered or reported.
    pub(crate) fn would_admit(
        &self,
        device: &DeviceId,
        service: &ServiceName,
        protocol: Protocol,
    ) -> bool {
        let target = FlowTarget {
            service: service.clone(),
            protocol,
            plaintext: false,
        };

        let access = self.devices.find(device);
        let is_permitted = access.is_some_and(|access| access.would_admit(&target));
        is_permitted && self.limits.permit(device).is_some()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DenyReason {
    Contained,
    /// No policy of the cluster permits it, or one forbids it.
    Denied,
    /// Nothing is known of the device, or what is known is too old to be acted on.
    NoLease,
    /// An operator has ended the flows that use a former version of its route or service.
    RouteChanged,
}

/// A device's criticality, and whether one of its flows would be admitted.
pub(crate) type Assessment = (Criticality, Result<(), DenyReason>);

impl DenyReason {
    /// The reason as frames, logs and metrics contain it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Contained => "DEVICE_CONTAINED",
            Self::Denied => "DENIED",
            Self::NoLease => "NO_LEASE",
            Self::RouteChanged => "ROUTE_CHANGED",
        }
    }
}

/// Every device that the KMS knows: the control runtime applies orders to it, and the flows of all
/// data threads are admitted by it.
#[derive(Clone, Debug, Default)]
pub struct DeviceTable(Arc<Shared>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Leave {
    /// The KMS does not know it.
    Unknown,
    /// An order forbids all of its flows.
    Forbidden,
    /// The time for which it could be served without the KMS has elapsed.
    Over,
    Given,
}

#[derive(Debug, Default)]
struct Shared {
    lease: Arc<ForwardingLease>,
    authorizer: Arc<FlowAuthorizer>,
    former: FormerIncarnations,
    local: Arc<LocalRestrictions>,
    /// The edge group that this gateway is a member of.
    group: Mutex<Option<String>>,
    /// That of every containment below. Locked while they change.
    generation: Mutex<Generation>,
    /// At most [`DEVICES_MAX`].
    by_device: RwLock<HashMap<DeviceId, Arc<DeviceAccess>>>,
    /// Devices with orders that are not acknowledged yet: a part of the ones above.
    unacknowledged: Mutex<BTreeSet<DeviceId>>,
    /// Something may be due: one waiter.
    changed: Arc<Notify>,
}

impl DeviceTable {
    /// Gates that let no flow through over a tunnel of one of these incarnations.
    pub fn refusing(former: &FormerIncarnations) -> Self {
        Self(Arc::new(Shared {
            former: former.clone(),
            ..Shared::default()
        }))
    }

    /// The incarnations whose tunnels are refused.
    pub fn former(&self) -> &FormerIncarnations {
        &self.0.former
    }

    /// Cuts the flows over tunnels of incarnations that have ended by now.
    pub fn cut_former(&self) {
        self.all().iter().for_each(|access| access.cut_former());
    }

    /// The lease of this gateway, which holds for every device.
    pub fn lease(&self) -> &Arc<ForwardingLease> {
        &self.0.lease
    }

    /// Lets a flow of this device in.
    ///
    /// # Errors
    /// [`DenyReason::NoLease`] when nothing is known of the device, or its lease has ended;
    /// [`DenyReason::Contained`] when an order forbids the flow; [`DenyReason::Denied`] when
    /// policies do.
    pub fn admit(
        &self,
        device: &DeviceId,
        service: &ServiceName,
        protocol: Protocol,
    ) -> Result<FlowGuard, DenyReason> {
        let access = self.find(device).ok_or(DenyReason::NoLease)?;
        access.admit(FlowTarget {
            service: service.clone(),
            protocol,
            plaintext: false,
        })
    }

    /// As [`Self::admit`], but no flow is registered or reported. `None` for an unknown device.
    pub(crate) fn assess(
        &self,
        device: &DeviceId,
        service: &ServiceName,
        protocol: Protocol,
    ) -> Option<Assessment> {
        self.find(device)?.assess(&FlowTarget {
            service: service.clone(),
            protocol,
            plaintext: false,
        })
    }

    /// Whether flows over a tunnel with this certificate would be refused.
    pub(crate) fn refuses_tunnel(&self, lineage: &Lineage) -> bool {
        self.0.former.refuses(lineage) || self.refuses_edge(lineage)
    }

    /// Applies the policies that decide flows, and cuts what they permit no longer. Returns whether
    /// anything has changed.
    ///
    /// # Errors
    /// This version cannot decide with them. Those that were in force stay so.
    pub fn set_policies(&self, texts: Arc<[String]>) -> Result<bool, Error> {
        self.set_policies_with_ends(texts, &PolicyEnds::default())
    }

    /// As [`Self::set_policies`]. The policies end no later than `ends` says.
    ///
    /// # Errors
    /// The same.
    pub fn set_policies_with_ends(
        &self,
        texts: Arc<[String]>,
        ends: &PolicyEnds,
    ) -> Result<bool, Error> {
        let changed = self.0.authorizer.replace(texts, ends)?;
        if changed {
            // After the change: a flow that is admitted meanwhile sees it, or is found here.
            self.all()
                .iter()
                .for_each(|access| access.reevaluate(false));
        }
        Ok(changed)
    }

    /// The policies that decide flows; `None` before the KMS has sent any.
    pub fn policies(&self) -> Option<Arc<[String]>> {
        self.0.authorizer.texts()
    }

    /// Whether the device is known, and may be served at this time as far as no order forbids it.
    pub fn is_in_time(&self, device: &DeviceId) -> bool {
        let access = self.find(device);
        access.is_some_and(|access| access.containment().is_some() && access.check_lease().is_ok())
    }

    /// Whether the device is known, and has no offline allowance.
    pub fn has_no_limit(&self, device: &DeviceId) -> bool {
        self.find(device).is_some_and(|it| it.has_no_limit())
    }

    /// Whether this certificate, of either end of a tunnel, is too old for the device's flows.
    /// Only the KMS renews certificates, so none is for a device without a limit (ADR 0108).
    pub(crate) fn is_too_old(&self, certificate: &CertificateInfo, device: &DeviceId) -> bool {
        certificate.is_expired(sys::clock::wall_ms()) && !self.has_no_limit(device)
    }

    /// Whether a device may be served now, as far as orders and time say.
    pub(crate) fn leave(&self, device: &DeviceId) -> Leave {
        let known = self.find(device);
        let Some((access, containment)) =
            known.and_then(|access| Some((access.clone(), access.containment()?)))
        else {
            return Leave::Unknown;
        };
        if self.0.local.isolates(device) {
            return Leave::Forbidden;
        }
        match containment.level {
            ContainLevel::Isolate | ContainLevel::Revoke => Leave::Forbidden,
            ContainLevel::None | ContainLevel::Observe | ContainLevel::Restrict => {
                access.check_lease().map_or(Leave::Over, |()| Leave::Given)
            }
        }
    }

    /// Whether an order lets such flows of the device go past the tunnel, in plain text.
    pub(crate) fn permits_plain(
        &self,
        device: &DeviceId,
        service: &ServiceName,
        protocol: Protocol,
    ) -> bool {
        let target = FlowTarget {
            service: service.clone(),
            protocol,
            plaintext: true,
        };
        self.find(device)
            .is_some_and(|access| access.permits(&target))
    }

    /// The device whose flows have most memory, and how much; `None` when none has any.
    pub(crate) fn largest_memory_user(&self) -> Option<(DeviceId, usize)> {
        let all = self.all();
        let first = all.iter().max_by_key(|access| access.memory().bytes())?;
        let bytes = first.memory().bytes();
        (bytes > 0).then(|| (first.device().clone(), bytes))
    }

    /// The containment of a device; `None` when the KMS does not know it.
    pub fn containment(&self, device: &DeviceId) -> Option<ContainmentState> {
        self.find(device)?.containment()
    }

    pub fn containments(&self) -> Vec<(DeviceId, ContainmentState)> {
        let containment =
            |access: &Arc<DeviceAccess>| Some((access.device().clone(), access.containment()?));
        self.all().iter().filter_map(containment).collect()
    }

    /// Shows each flow of the cluster's routes with its [version](FlowGuard::set_version), and cuts
    /// those that are not retained. UDP sessions are left out: a change ends them.
    pub(crate) fn retain_routed_flows(
        &self,
        mut retain: impl FnMut(&DeviceId, &ServiceName, u64) -> bool,
    ) {
        for access in self.all() {
            access
                .retain_routed_flows(|service, version| retain(access.device(), service, version));
        }
    }

    /// Flows that have entered and not left.
    pub fn live_flows(&self) -> usize {
        self.all().iter().map(|access| access.live_flows()).sum()
    }

    /// Stops the flows that have lost their permission merely because time has passed, and updates
    /// the metric of devices by containment level. The gateway calls this periodically.
    ///
    /// Time ends a permission in two cases: the gateway has been out of contact with the KMS for
    /// longer than the device is allowed, or a policy permits the flow only at certain times.
    pub fn sweep(&self) {
        let mut devices_by_level = [0_u32; LEVELS.len()];

        // Usually only the permissions for the plain-text fallback depend on the time. Then the
        // many flows in tunnels need not be evaluated again.
        let [has_timed_tunnel_policy, has_timed_plaintext_policy] =
            [false, true].map(|plaintext| self.0.authorizer.depends_on_time(plaintext));
        let only_plaintext = !has_timed_tunnel_policy;

        for access in self.all() {
            // A busy flow notices an expired lease at its next write. This also stops idle ones.
            access.sweep();

            if has_timed_tunnel_policy || has_timed_plaintext_policy {
                access.reevaluate(only_plaintext);
            }
            if let Some(level) = access.level() {
                devices_by_level[level as usize] += 1;
            }
        }

        for (level, count) in LEVELS.into_iter().zip(devices_by_level) {
            telemetry::devices(level, count);
        }
    }

    fn find(&self, device: &DeviceId) -> Option<Arc<DeviceAccess>> {
        let by_device = self.0.by_device.read();
        let by_device = by_device.unwrap_or_else(PoisonError::into_inner);
        by_device.get(device).cloned()
    }

    fn find_or_make(&self, device: &DeviceId) -> Option<Arc<DeviceAccess>> {
        if let Some(access) = self.find(device) {
            return Some(access);
        }
        let by_device = self.0.by_device.write();
        let mut by_device = by_device.unwrap_or_else(PoisonError::into_inner);
        if by_device.len() >= DEVICES_MAX {
            tracing::error!(%device, "device not served: there are more than {DEVICES_MAX} devices");
            return None;
        }
        let lease = Arc::clone(&self.0.lease);
        let authorizer = Arc::clone(&self.0.authorizer);
        let changed = Arc::clone(&self.0.changed);
        let former = self.0.former.clone();
        let make = || {
            Arc::new(DeviceAccess::new(
                device.clone(),
                (lease, authorizer, former),
                Arc::clone(&self.0.local),
                changed,
            ))
        };
        Some(Arc::clone(
            by_device.entry(device.clone()).or_insert_with(make),
        ))
    }

    fn all(&self) -> Vec<Arc<DeviceAccess>> {
        let by_device = self.0.by_device.read();
        let by_device = by_device.unwrap_or_else(PoisonError::into_inner);
        by_device.values().cloned().collect()
    }
}

/// In the order of their values.
const LEVELS: [ContainLevel; 5] = [
    ContainLevel::None,
    ContainLevel::Observe,
    ContainLevel::Restrict,
    ContainLevel::Isolate,
    ContainLevel::Revoke,
];
