//! What the collector knows of traffic that no archive has, for a count of patients.

use std::collections::BTreeSet;
use std::ops::Range;

use archive_access::completeness::Cause;
use collector_api::event::EventKind;
use collector_api::v1;
use common::error::Error;
use common::reason::Reason;
use common::time::{DAY_MS, HOUR_MS, MINUTE_MS};
use findings::Findings;
use findings::host::is_network_service;
use inventory::{Cleared, Coverage, Notice, Peer, Row, Snapshot};
use kms_client::Client;

use crate::output::print_note;

/// How many of the devices may have had such traffic, by cause. Warns if that cannot be seen.
pub(super) async fn count(
    client: &Client,
    devices: &BTreeSet<String>,
    period: Range<u64>,
) -> Vec<(Cause, usize)> {
    if matches!(client.collector_endpoint().await, Ok(None)) {
        let why = inventory::NoCollector::of(client);
        print_note(format_args!("{UNSEEN}: {why}"));
        return Vec::new();
    }

    let plaintext = Box::pin(in_plain_text(client, devices, period.clone())).await;
    let direct = Box::pin(past_ward(client, devices, period)).await;
    let mut counts = Vec::new();
    if let Some(error) = plaintext.as_ref().err().or(direct.as_ref().err()) {
        print_note(format_args!("{UNSEEN}: {error}"));
        counts.push((Cause::Collector, devices.len()));
    }
    counts.push((Cause::Plaintext, plaintext.unwrap_or(0)));
    counts.push((Cause::PastWard, direct.unwrap_or(0)));
    counts
}

/// How many of the devices may have sent past the tunnel. An event marks only its beginning,
/// up to a minute late, and an order lasts up to a day.
async fn in_plain_text(
    client: &Client,
    devices: &BTreeSet<String>,
    period: Range<u64>,
) -> Result<usize, Error> {
    let collector = Findings::connect(client).await?.collector;
    let listed = collector.list_events(v1::ListEventsRequest {
        kinds: vec![EventKind::PlaintextFallback.to_string()],
        since_ms: period.start.saturating_sub(DAY_MS),
        limit: EVENTS_MAX,
        ..v1::ListEventsRequest::default()
    });
    let listed = listed.await?;
    if listed.more {
        return Err(Error::invalid(
            "there are too many events; name a later --from",
        ));
    }
    let end_ms = period.end.saturating_add(MINUTE_MS);
    let events = listed.events.iter().filter(|event| event.time_ms < end_ms);
    let ids: BTreeSet<_> = events.map(|event| &event.device_id).collect();
    Ok(devices.iter().filter(|id| ids.contains(id)).count())
}

/// How many of the devices had connections that passed no gateway.
async fn past_ward(
    client: &Client,
    devices: &BTreeSet<String>,
    period: Range<u64>,
) -> Result<usize, Error> {
    let snapshot = Snapshot::load(client).await?;
    let mut notices = snapshot.notices.iter();
    if let Some(unread) = notices.find(|notice| !matches!(notice, Notice::Warning(_))) {
        return Err(Error::new(Reason::Unavailable, unread.to_string()));
    }
    if let Some(loss) = snapshot.loss_warning {
        return Err(Error::new(Reason::Storage, loss));
    }

    let rows = snapshot.rows.iter().filter(|row| devices.contains(&row.id));
    Ok(rows.filter(|row| has_direct_traffic(row, &period)).count())
}

/// Connections that are blocked or routed by now count too, whatever became of their finding.
fn has_direct_traffic(row: &Row, period: &Range<u64>) -> bool {
    let ended = row
        .cleared_peers
        .iter()
        .filter_map(|(peer, why)| match why {
            Cleared::Filtered | Cleared::Routed => Some(peer),
            Cleared::OwnEdge | Cleared::Scan => None,
        });
    let may_have_patients = |peer: &Peer| {
        let is_direct = peer.conversation.is_none() && !peer.refused;
        let is_in_period = peer.first_seen_ms < period.end
            && peer.last_seen_ms.saturating_add(SENSOR_DELAY_MS) >= period.start;
        is_direct && is_in_period && !peer.direct_address().is_some_and(is_network_service)
    };

    // The box has seen such traffic, and cannot say whose or which.
    let is_unattributed = matches!(row.coverage, Coverage::SharedPort | Coverage::Overflow);
    is_unattributed || row.peers.iter().chain(ended).any(may_have_patients)
}

const UNSEEN: &str = "warning: plain text and connections past Ward are not archived, and Ward \
    cannot see if there were any";

const EVENTS_MAX: u32 = 10_000;

/// A sensor logs a connection when it ends, and Zeek begins a new file each hour.
const SENSOR_DELAY_MS: u64 = HOUR_MS;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn direct_connections_count_in_their_period_unless_they_cannot_have_patients() {
        for (address, cleared, days, expected) in [
            ("192.0.2.7:2575", None, 0..9, true),
            ("192.0.2.7:2575", None, 0..2, false),
            ("192.0.2.7:2575", None, 6..9, false),
            ("192.0.2.7:123", None, 0..9, false),
            ("192.0.2.7:2575", Some(Cleared::Routed), 4..9, true),
            ("192.0.2.7:2575", Some(Cleared::Scan), 4..9, false),
        ] {
            let peer = Peer {
                name: address.to_owned(),
                first_seen_ms: 3 * DAY_MS,
                last_seen_ms: 5 * DAY_MS,
                ..Peer::default()
            };
            let mut row = Row::default();
            match cleared {
                Some(why) => row.cleared_peers.push((peer, why)),
                None => row.peers.push(peer),
            }

            let period = days.start * DAY_MS..days.end * DAY_MS;
            assert_eq!(
                has_direct_traffic(&row, &period),
                expected,
                "{address} {days:?}"
            );
        }
    }
}
