//! Answers the probes of edges: as an OPEN would be answered, but without a flow, a connection to
//! the server, a metric or a report (ADR 0111).

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use common::criticality::Criticality;
use common::ids::DeviceId;
use net::identity::CertificateInfo;

use super::services::ResolvedService;
use super::{CoreContext, device_of};
use crate::admission::refusal::RejectReason;
use crate::limits::{PROBE_INTERVAL, PROBE_INTERVAL_MAX, PROBES_PER_SECOND_MAX};
use crate::tunnel::frame::{ControlFrame, FlowNumber, Open, Outcome, Reach};
use crate::tunnel::{Tunnel, TunnelError};

/// Tells each probe when to come again, so that any number of edges costs a core the same. Life
/// support has half of the rate for itself.
#[derive(Debug, Default)]
pub(super) struct ProbeSchedule(Mutex<[Option<Instant>; 2]>);

/// # Errors
/// The tunnel cannot be used any more.
pub(super) fn answer(
    shared: &CoreContext,
    certificate: &CertificateInfo,
    tunnel: &mut Tunnel,
    number: FlowNumber,
    open: &Open,
) -> Result<(), TunnelError> {
    let now = sys::clock::monotonic();
    let device = device_of(certificate);
    let device = device.as_ref();

    let checked = check(shared, certificate, tunnel, open);
    let mut outcome = match &checked {
        // What one device's address meets says nothing about another's.
        Ok(found) if found.service.preserve_source => Outcome::default(),
        Ok(found) => found.contact.outcome(now),
        Err(reason) => Outcome::of(reach_of_refusal(shared, device, open, *reason)),
    };

    let devices = &shared.admission.devices;
    let assessed = device.and_then(|it| devices.assess(it, &open.service, open.protocol));
    let is_life_support = matches!(assessed, Some((Criticality::LifeSupport, _)));
    outcome.pause_ms = shared.probes.next_pause(is_life_support, now).as_millis() as u32;

    let answer = match checked {
        Ok(_) => ControlFrame::OpenOk,
        Err(reason) => ControlFrame::OpenRejected {
            reason: reason.as_str().to_owned(),
            retryable: reason.is_retryable(),
        },
    };
    tunnel.inbox.end();
    tunnel.queue_outcome(number, outcome);
    tunnel.queue(number, &answer)
}

/// `DENIED` may come from a policy, which holds at every core, or from this core's own table. Only
/// in the second case may the edge try another core, so the core says which it is.
pub(super) fn reach_of_refusal(
    shared: &CoreContext,
    device: Option<&DeviceId>,
    open: &Open,
    reason: RejectReason,
) -> Reach {
    let is_own = |device: &DeviceId| {
        let devices = &shared.admission.devices;
        let assessed = devices.assess(device, &open.service, open.protocol);
        matches!(assessed, Some((_, Ok(())))) && shared.services.lacks(device, open)
    };

    if reason == RejectReason::Denied && device.is_some_and(is_own) {
        Reach::Failed(reason.as_str().to_owned())
    } else {
        Reach::Unknown
    }
}

/// The checks of an OPEN, in their order.
fn check(
    shared: &CoreContext,
    certificate: &CertificateInfo,
    tunnel: &mut Tunnel,
    open: &Open,
) -> Result<ResolvedService, RejectReason> {
    let devices = &shared.admission.devices;
    let device = device_of(certificate).ok_or(RejectReason::Denied)?;
    if devices.is_too_old(certificate, &device) {
        return Err(RejectReason::CertificateExpired);
    }

    let assessed = devices.assess(&device, &open.service, open.protocol);
    let (_, admission) = assessed.ok_or(RejectReason::NoLease)?;
    admission?;

    let service = match open.source {
        Some(_) => shared.services.find(&device, open)?,
        None => shared.services.find_for_any_source(&device, open)?,
    };
    if shared.admission.limits.permit(&device).is_none() {
        return Err(RejectReason::Overloaded);
    }

    let lineage = tunnel.lineage().map_err(|_| RejectReason::Denied)?;
    if devices.refuses_tunnel(&lineage) {
        return Err(RejectReason::Denied);
    }
    Ok(service)
}

impl ProbeSchedule {
    fn next_pause(&self, is_life_support: bool, now: Instant) -> Duration {
        let spacing = Duration::from_secs(2) / PROBES_PER_SECOND_MAX;
        let mut last_slots = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let last = &mut last_slots[usize::from(is_life_support)];

        let slot = last.map_or(now, |last| last + spacing);
        let slot = slot.clamp(now + PROBE_INTERVAL, now + PROBE_INTERVAL_MAX);
        *last = Some(slot);
        slot - now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_probes_are_spread_and_do_not_delay_those_of_life_support() {
        let schedule = ProbeSchedule::default();
        let now = sys::clock::monotonic();

        let pauses: Vec<_> = (0..1_001)
            .map(|_| schedule.next_pause(false, now))
            .collect();
        assert_eq!(pauses[0], PROBE_INTERVAL);
        assert_eq!(pauses[1_000], PROBE_INTERVAL + Duration::from_secs(200));
        assert_eq!(schedule.next_pause(true, now), PROBE_INTERVAL);
    }
}
