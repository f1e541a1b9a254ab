//! Whether the last refusal of a device still says anything about it.

use std::ops::RangeInclusive;

use collector_api::refusal::RefusalReason;
use collector_api::v1;
use kms_client::model::{ContainLevel, Device};

use crate::limits::CHANGE_OVER_MS;
use crate::refusals::{Refusals, is_of_server};
use crate::row::Row;

/// The last refusal, unless its cause is known to be gone or to be another host's.
pub(crate) fn current_refusal<'a>(
    row: &'a Row,
    device: &Device,
    refusals: &Refusals,
    now_ms: u64,
) -> Option<&'a v1::Event> {
    let observed = row.observed.as_ref()?;
    let event = observed.last_refusal.as_deref()?;
    let refused = event.refused.as_ref()?;
    let is_released = refused.is(RefusalReason::DeviceContained)
        && device.containment.level < ContainLevel::Restrict;
    // A listener with one device's routes names that device, whoever connects to it.
    let mut peers = row.peers.iter().filter(|it| it.conversation.is_some());
    let is_other_host = refused.is(RefusalReason::SourceNotPermitted)
        && peers.any(|peer| {
            let is_same = refused.service.is_empty() || refused.service == peer.name;
            is_same && peer.last_seen_ms > event.time_ms
        });
    let is_over = is_released
        || is_other_host
        || is_of_former_route(row, &refused.service, event.time_ms)
        || is_of_former_server(row, refused, event.time_ms + 1..=now_ms);
    // Another host's refusal must not hide an earlier one of the device.
    let is_only_foreign = has_other_mac(row, refused)
        && refusals.of_device(row).iter().all(|earlier| {
            let is_foreign = |other: &v1::Refused| has_other_mac(row, other);
            earlier.time_ms <= observed.last_seen_ms
                || earlier.refused.as_ref().is_some_and(is_foreign)
        });
    (!is_over && !is_only_foreign).then_some(event)
}

/// Whether an address was refused whose MAC address is known, and is not the device's.
fn has_other_mac(row: &Row, refused: &v1::Refused) -> bool {
    let own = row.macs();
    refused.is(RefusalReason::SourceNotPermitted)
        && !refused.source_mac.is_empty()
        && !own.is_empty()
        && !own.contains(&refused.source_mac)
}

/// Whether a server has refused, and the service has been changed in the time since.
fn is_of_former_server(row: &Row, refused: &v1::Refused, since_ms: RangeInclusive<u64>) -> bool {
    let mut routes = row.routes.iter();
    is_of_server(refused)
        && routes.any(|route| {
            route.service == refused.service && since_ms.contains(&route.service_changed_ms)
        })
}

/// Whether the route to a refused service has since been replaced or removed.
fn is_of_former_route(row: &Row, service: &str, refused_ms: u64) -> bool {
    if service.is_empty() || row.routes.iter().any(|route| route.service == service) {
        return false;
    }
    let peers = row.peers.iter().filter(|peer| peer.name == service);
    let mut answers = peers.filter_map(|peer| peer.conversation.as_ref()?.answers.as_ref());
    let was_removed = answers.any(|answers| answers.cluster_route);
    row.routes
        .iter()
        .any(|route| was_removed || route.changed_ms + CHANGE_OVER_MS > refused_ms)
}
