//! Collects the evidence on one route from its flows, on all data threads, and from its probes.

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use common::criticality::Criticality;
use common::ids::{DeviceId, GatewayId, ServiceName};
use protocols::protocol::Protocol;
use routes::delivery::{DeliveryState, FailingPath, RouteDelivery};
use sys::clock::monotonic;

use super::answers::Answers;
use super::evidence::{Destination, Evidence, Verdict};
use super::failure::Cause;
use super::outcome::{Outcome, Reach};
use super::pauses::Pauses;
use crate::admission::DeviceTable;
use crate::admission::refusal::RejectReason;

#[derive(Debug)]
pub(crate) struct RouteTracker {
    device: DeviceId,
    service: ServiceName,
    pub(super) protocol: Protocol,
    /// The cores of its paths. A reverse route has none, and one path.
    cores: Vec<GatewayId>,
    /// One for each path. Flows set them without a lock, and [`Self::tick`] reads them.
    pub(super) traffic: Vec<Traffic>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
pub(super) struct Traffic {
    pub(super) to_destination: AtomicBool,
    pub(super) from_destination: AtomicBool,
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) evidence: Evidence,
    /// Only of HL7: in other protocols a server may be silent for long.
    pub(super) answers: Answers,
    criticality: Criticality,
    /// Only of a device that is life support, or may be by its class.
    pauses: Option<Box<Pauses>>,
    is_passive: bool,
    last_source: Option<SocketAddr>,
    /// The last address that the route's listener has refused, and since when it tries.
    refused_source: Option<(IpAddr, Instant)>,
    /// When datagrams were last sent without evidence that they arrive.
    pub(super) unconfirmed: Option<Instant>,
}

impl RouteTracker {
    pub(crate) fn new(
        device: &DeviceId,
        service: &ServiceName,
        protocol: Protocol,
        cores: Vec<GatewayId>,
    ) -> Arc<Self> {
        let paths = cores.len().max(1);
        let mut state = State {
            evidence: Evidence::new(paths),
            ..State::default()
        };
        state.evidence.began = Some(monotonic());

        Arc::new(Self {
            device: device.clone(),
            service: service.clone(),
            protocol,
            cores,
            traffic: (0..paths).map(|_| Traffic::default()).collect(),
            state: Mutex::new(state),
        })
    }

    /// Continues with the device's habits after a change of the route's paths.
    pub(crate) fn inherit(&self, former: &Self) {
        let former = former.state();

        let mut state = self.state();
        state.evidence.is_used = former.evidence.is_used;
        state.pauses.clone_from(&former.pauses);
    }

    pub(crate) fn device(&self) -> &DeviceId {
        &self.device
    }

    pub(crate) fn service(&self) -> &ServiceName {
        &self.service
    }

    pub(crate) fn protocol(&self) -> Protocol {
        self.protocol
    }

    /// A connection has not got through, after all cores that may be tried.
    pub(crate) fn failed(&self, cause: Cause, began: Instant) {
        self.state().evidence.failed(cause, began, monotonic());
    }

    pub(crate) fn path_failed(&self, path: usize, cause: Cause, began: Instant) {
        let evidence = &mut self.state().evidence;
        evidence.path_failed(path, cause, began, monotonic());
    }

    /// A flow has reached the server in plain text, past every path.
    pub(crate) fn bypassed(&self) {
        let mut state = self.state();
        state.finished(None, monotonic());
        // Its answers are not seen here.
        state.answers = Answers::default();
        self.traffic[0]
            .to_destination
            .store(true, Ordering::Relaxed);
    }

    /// The route's own listener has refused this address. That is the device's failure only if the
    /// address tries again, as a scan does not, and the device is not connected.
    pub(crate) fn source_refused(&self, source: IpAddr) {
        let now = monotonic();
        let mut state = self.state();
        let known = state.refused_source.filter(|(known, _)| *known == source);
        let (_, since) = *state.refused_source.insert(known.unwrap_or((source, now)));

        if now >= since + SOURCE_RETRY_MIN && !state.evidence.has_open_flow() {
            let cause = RejectReason::SourceDenied.into();
            state.evidence.failed(cause, now, now);
        }
    }

    /// The route's listener has accepted this address.
    pub(crate) fn source_accepted(&self, source: SocketAddr) {
        let mut state = self.state();
        state.last_source = Some(source);
        state.refused_source = None;

        // The gateway also opens UDP sessions by itself.
        if !self.protocol.is_udp() {
            state.evidence.port_reached(monotonic());
        }
    }

    pub(crate) fn last_source(&self) -> Option<SocketAddr> {
        self.state().last_source
    }

    /// Whether the next flow should try the other paths first.
    pub(crate) fn is_avoided(&self, path: usize) -> bool {
        let evidence = &self.state().evidence;
        evidence.is_avoided(path, self.protocol.is_udp(), monotonic())
    }

    /// Whether its last connection has failed, however recently.
    pub(crate) fn is_failing(&self) -> bool {
        self.state().evidence.has_unconnected_flow()
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// For the control runtime.
impl RouteTracker {
    /// Since when a probe of this path is due, and whether its device is life support.
    pub(crate) fn probe_due(&self, path: usize, now: Instant) -> Option<(Instant, bool)> {
        let state = self.state();
        let criticality = state.criticality;
        let due = state
            .evidence
            .probe_due(path, criticality.is_critical(), now)?;
        Some((due, criticality == Criticality::LifeSupport))
    }

    pub(crate) fn postpone_probe(&self, path: usize, pause: Duration) {
        let evidence = &mut self.state().evidence;
        evidence.postpone_probe(path, monotonic() + pause);
    }

    pub(crate) fn probe_passed(&self, path: usize, outcome: &Outcome) {
        let now = monotonic();
        let age = Duration::from_millis(outcome.age_ms.into());
        let seen_at = now.checked_sub(age).unwrap_or(now);

        let destination = match &outcome.reach {
            Reach::Unknown => Destination::Unknown,
            Reach::Reached => Destination::Reached(seen_at),
            Reach::Failed(reason) => Destination::Failed(Cause::of_destination(reason), seen_at),
        };

        let evidence = &mut self.state().evidence;
        // That ICMP has stopped is all that shows the return of a server for UDP.
        if self.protocol.is_udp() && outcome.reach == Reach::Unknown {
            evidence.end_path_failure(path, now);
        }
        evidence.probe_passed(path, destination, now);
    }

    /// Of a reverse route. Unlike a probe, an offer has not passed the edge's checks.
    pub(crate) fn tunnel_offered(&self, now: Instant) {
        self.state().evidence.tunnel_offered(now);
    }

    /// Says why the other gateway of this path serves nothing, if that is so.
    pub(crate) fn set_outage(&self, path: usize, reason: Option<RejectReason>, now: Instant) {
        let evidence = &mut self.state().evidence;
        evidence.set_outage(path, reason.map(Cause::from), now);
    }

    /// Says why the partner's probes do not reach the route's port, if that is so.
    pub(crate) fn set_port_obstacle(&self, cause: Option<Cause>, now: Instant) {
        self.state().evidence.set_port_obstacle(cause, now);
    }

    /// Whether its device connects to a port that the partner's probes do not reach.
    pub(crate) fn has_filtered_probes(&self, now: Instant) -> bool {
        // A firewall that drops new connections may still pass a stream of datagrams.
        !self.protocol.is_udp() && self.state().evidence.has_filtered_probes(now)
    }

    /// Says whether this host lacks the route's floating address.
    pub(crate) fn set_passive(&self, is_passive: bool) {
        let mut state = self.state();
        if std::mem::replace(&mut state.is_passive, is_passive) != is_passive {
            state.evidence.forget_flows();
        }
    }

    /// Evaluates this gateway's own orders, policies and lease for the route.
    pub(crate) fn check_admission(&self, devices: &DeviceTable, now: Instant) {
        let Some((criticality, admission)) =
            devices.assess(&self.device, &self.service, self.protocol)
        else {
            let unknown = Some(RejectReason::NoLease.into());
            return self.state().evidence.set_refusal(unknown, now);
        };
        let refusal = admission.err().map(RejectReason::from).map(Cause::from);

        let mut state = self.state();
        state.evidence.set_refusal(refusal, now);
        state.criticality = criticality;
        if criticality.is_critical() {
            state
                .pauses
                .get_or_insert_with(|| Box::new(Pauses::new(now)));
        } else {
            state.pauses = None;
        }
    }

    /// A flow that uses none of its paths has bytes of the device, and perhaps of the server.
    pub(crate) fn note_indirect_flow(&self, is_answered: bool) {
        let mut state = self.state();
        let now = monotonic();
        state.evidence.is_used = true;
        if is_answered {
            state.finished(None, now);
        }
        if let Some(pauses) = &mut state.pauses {
            // They are counted only every few seconds.
            pauses.interrupt();
            pauses.record_traffic(now);
        }
    }

    /// Evaluates the traffic since the last call. Called every second.
    pub(crate) fn tick(&self, now: Instant) {
        let mut state = self.state();
        let mut has_forwarded = false;
        let mut has_answer = false;

        for (path, traffic) in self.traffic.iter().enumerate() {
            let [forwarded, answered] = traffic.take();
            if forwarded {
                state.evidence.forwarded(now);
            }
            if forwarded && self.protocol.is_udp() {
                state.evidence.port_reached(now);
            }
            if answered {
                state.evidence.answered(path, now);
                state.evidence.served(path);
            }
            has_forwarded |= forwarded;
            has_answer |= answered;
        }

        if self.protocol == Protocol::Hl7 {
            state.answers.record(has_forwarded, has_answer, now);
        }
        let has_device_sent = if self.is_reverse() {
            has_answer
        } else {
            has_forwarded
        };

        state.evidence.expire(now);
        if state.is_passive || state.evidence.is_contained() {
            state.answers.settle();
        }
        state.update_pauses(has_device_sent, now);
    }

    /// The usual pause of the device, and the current one.
    pub(super) fn pauses(&self, now: Instant) -> Option<(Duration, Duration)> {
        let state = self.state();
        let pauses = state.pauses.as_ref()?;
        pauses.usual().zip(pauses.current(now))
    }

    pub(super) fn restore_pauses(&self, usual: Duration, current: Duration) {
        let now = monotonic();
        let last = now.checked_sub(current).unwrap_or(now);

        let mut state = self.state();
        state.evidence.is_used = true;
        state.pauses = Some(Box::new(Pauses::restored(usual, last)));
    }

    pub(crate) fn report(&self, now: Instant) -> RouteDelivery {
        let state = self.state();
        let verdict = state.verdict(now);

        let failing_path = |(path, core): (usize, &GatewayId)| {
            let cause = state.evidence.lasting_failure(path, now)?;
            Some(FailingPath {
                core: core.to_string(),
                reason: cause.reason.to_owned(),
            })
        };
        let cores = self.cores.iter().enumerate();

        RouteDelivery {
            device: self.device.to_string(),
            service: self.service.to_string(),
            state: verdict.state,
            reason: verdict.reason.to_owned(),
            lasts: verdict.lasts(now),
            is_used: state.evidence.is_used,
            is_passive: state.is_passive,
            is_life_support: state.criticality == Criticality::LifeSupport,
            quiet_for: state.pauses.as_ref().and_then(|it| it.current(now)),
            usual_pause: state.pauses.as_ref().and_then(|it| it.usual()),
            failing_paths: cores.filter_map(failing_path).collect(),
            ..RouteDelivery::default()
        }
    }

    fn is_reverse(&self) -> bool {
        self.cores.is_empty()
    }
}

impl State {
    /// A flow has delivered all its bytes, on a path or past them.
    pub(super) fn finished(&mut self, path: Option<usize>, now: Instant) {
        self.arrived(path, now);
        self.answers.settle();
    }

    /// The same, for a flow whose answer is still missed.
    pub(super) fn arrived(&mut self, path: Option<usize>, now: Instant) {
        self.evidence.finished(now);
        if let Some(path) = path {
            self.evidence.served(path);
        }
    }

    fn verdict(&self, now: Instant) -> Verdict {
        let mut verdict = self.evidence.verdict(now);

        // "Ready" would hide that datagrams are sent, and that nobody knows where they end.
        let is_unconfirmed = self
            .unconfirmed
            .is_some_and(|at| now < at + UNCONFIRMED_TIME);
        if is_unconfirmed && verdict.state == DeliveryState::Ready {
            verdict.state = DeliveryState::Unknown;
        }

        // Any other reason says more.
        match self.answers.missing_since(now) {
            Some(since) if verdict.reason.is_empty() => Verdict {
                state: DeliveryState::Failing,
                reason: "UPSTREAM_SILENT",
                since: Some(since),
            },
            Some(_) | None => verdict,
        }
    }

    fn update_pauses(&mut self, has_device_sent: bool, now: Instant) {
        let Some(pauses) = &mut self.pauses else {
            return;
        };

        if has_device_sent {
            pauses.record_traffic(now);
        } else if self.evidence.is_contained() {
            pauses.restart(now);
        } else if self.is_passive || self.evidence.has_failure() {
            pauses.interrupt();
        }
    }
}

impl Traffic {
    pub(super) fn take(&self) -> [bool; 2] {
        [&self.to_destination, &self.from_destination]
            .map(|flag| flag.load(Ordering::Relaxed) && flag.swap(false, Ordering::Relaxed))
    }
}

const SOURCE_RETRY_MIN: Duration = Duration::from_secs(5);

const UNCONFIRMED_TIME: Duration = Duration::from_secs(60);
