//! What ends the findings that come from the reports of gateways.

use collector_api::fact;
use collector_api::password::Mechanism;
use collector_api::tls::{CertificateUsage, TlsVersion};
use collector_api::v1::Conversation;
use common::status::Status;
use common::time::{DAY_MS, date};
use inventory::{Peer, Row, State};

use super::case::{Case, NO_EVIDENCE, ended};
use crate::evaluation::rules::evidence::{direction, is_recent, is_reverse};
use crate::limits::{FACT_IN_USE_MS, PASSWORD_UNUSED_MS, UNUSED_MS};

pub(super) fn plaintext(case: &Case<'_>, row: &Row) -> Status {
    by_conversation(case, row, "used the tunnel", |_, latest| {
        !latest.plaintext_fallback
    })
}

pub(super) fn rejected(case: &Case<'_>, row: &Row) -> Status {
    by_conversation(case, row, "was answered positively", |_, latest| {
        let answers = latest.answers.as_ref();
        answers
            .is_some_and(|answers| !answers.rejecting && answers.accepted_ms > answers.rejected_ms)
    })
}

pub(super) fn weak_tls(case: &Case<'_>, row: &Row) -> Status {
    by_conversation(case, row, "used TLS 1.2 or 1.3", |_, latest| {
        let mut sides = latest.tls_versions();
        sides.any(|it| matches!(it, TlsVersion::Tls12 | TlsVersion::Tls13))
    })
}

/// Decides whether the finding "this device sends a password in clear text" has ended for the
/// device `row`. A good status resolves the finding; any other leaves it unresolved.
///
/// The finding ends if the device's latest connection with the service was encrypted, or if the
/// gateway has watched three days of traffic without such a password. `by_conversation` applies
/// each test to that connection, and also accepts a device that has long worked without the
/// service. A device that is merely silent proves nothing.
pub(super) fn clear_password(case: &Case<'_>, row: &Row) -> Status {
    // Both sides need TLS: from the device to its gateway, and from the last gateway to the server.
    // If the device's own TLS is passed through to the server, it covers both.
    let by_encryption = by_conversation(case, row, "had TLS on both sides", |peer, latest| {
        let is_end_to_end = peer.protocol == "tls";
        let device_has_tls = latest.device_tls.starts_with("TLS");
        device_has_tls && (is_end_to_end || latest.server_tls.starts_with("TLS"))
    });
    if by_encryption.is_good() {
        return by_encryption;
    }

    // The finding's subject ends with the login mechanism, whose name begins with that of its
    // protocol. FTP is the exception: gateways notice it on plain TCP routes.
    let mechanism = case.subject.rsplit('/').next().unwrap_or_default();
    let is_ftp = mechanism == Mechanism::Ftp.as_str();
    let protocol = if is_ftp { "tcp" } else { mechanism };

    let description = "ended three days of traffic without it";
    by_conversation(case, row, description, |peer, latest| {
        // On a route that is set to another protocol, the gateway would not notice the password.
        let would_notice_password = protocol.starts_with(&peer.protocol);
        let watched_ms = peer.last_seen_ms.saturating_sub(peer.first_seen_ms);
        let is_watched_long_enough = watched_ms >= FACT_IN_USE_MS + PASSWORD_UNUSED_MS;
        let mut passwords = latest.passwords.iter();

        would_notice_password
            && is_watched_long_enough
            && passwords.all(|used| used.mechanism != mechanism)
    })
}

/// Decides whether a finding about the traffic between the device `row` and one service has ended.
/// A good status resolves the finding; without evidence the status is unknown.
///
/// `is_in_order` returns `true` if the latest traffic is free of the problem. `predicate` completes
/// the sentence for the finding's history in that case, such as "used TLS 1.2 or 1.3".
fn by_conversation(
    case: &Case<'_>,
    row: &Row,
    predicate: &str,
    is_in_order: impl Fn(&Peer, &Conversation) -> bool,
) -> Status {
    let service = case.subject.split('/').next().unwrap_or_default();

    // Only connections in the finding's direction count. "Reverse" ones are opened by the server.
    let was_reverse = case.evidence().and_then(|evidence| evidence.is_reverse);
    let latest_peer = row
        .peers
        .iter()
        .filter(|peer| peer.name == service && Some(is_reverse(peer)) == was_reverse)
        .max_by_key(|peer| peer.last_seen_ms);

    let resolution = latest_peer.and_then(|peer| {
        // Old traffic shows nothing about today. The finding then ends only if the device has no
        // route to the service any more, and has worked without the service for 30 days.
        if !is_recent(case.input, peer.last_seen_ms) {
            return works_without(row, peer);
        }

        let traffic = peer.conversation.as_ref()?;
        is_in_order(peer, traffic).then(|| {
            format!(
                "Its connection {} on {} {predicate}.",
                direction(peer),
                date(peer.last_seen_ms)
            )
        })
    });

    let missing_evidence = format!("no later connection with {service} shows a change");
    ended(resolution, missing_evidence)
}

fn works_without(row: &Row, peer: &Peer) -> Option<String> {
    let service = &peer.name;
    let has_route = row.routes.iter().any(|route| route.service == *service);
    (!has_route && last_sent_ms(row).saturating_sub(peer.last_seen_ms) >= UNUSED_MS).then(|| {
        format!("The cluster has no route for it to {service}, and it has worked without that for 30 days.")
    })
}

pub(super) fn certificate(case: &Case<'_>, row: &Row) -> Status {
    let (usage, name) = case.subject.split_once('/').unwrap_or((case.subject, ""));
    let mut current = row.observed.iter().flat_map(|seen| &seen.certificates);
    let is_server = usage.parse() == Ok(CertificateUsage::Server);
    let successor = current.find(|new| new.usage == usage && (!is_server || new.subject == name));
    let renewed = successor.map(|new| {
        format!(
            "The {usage} now uses a certificate that ends on {}.",
            date(new.not_after_ms)
        )
    });
    let outlived = case
        .day_ms()
        .filter(|ended_ms| last_sent_ms(row).saturating_sub(*ended_ms) >= UNUSED_MS)
        .map(|_| "The device works without that certificate, 30 days after its end.".to_owned());
    ended(
        renewed.or(outlived),
        "no connection has used a new certificate",
    )
}

pub(super) fn archive_gap(case: &Case<'_>, row: &Row) -> Status {
    let next_day_ms = case.day_ms().map_or(u64::MAX, |day_ms| day_ms + DAY_MS);
    let is_reporting = |id: &str| {
        let mut gateways = case.input.snapshot.gateways.iter();
        gateways.any(|core| core.gateway.id == id && core.is_reporting())
    };
    let mut conversations = row
        .peers
        .iter()
        .filter_map(|peer| peer.conversation.as_ref());
    let later =
        conversations.find(|later| later.last_seen_ms >= next_day_ms && is_reporting(&later.core));
    let reason = later.map(|later| {
        let day = date(later.last_seen_ms);
        let core = &later.core;
        format!("It sent on {day}, and {core} has reported no further gap for 7 days.")
    });
    ended(
        reason,
        "no core gateway that reports has carried its traffic on a later day",
    )
}

pub(super) fn silent(case: &Case<'_>, row: &Row) -> Status {
    let sent_ms = last_sent_ms(row);
    let sent =
        (sent_ms > case.former.since_ms).then(|| format!("It sent again on {}.", date(sent_ms)));
    ended(sent.or_else(|| not_expected(row)), "it has not sent since")
}

pub(super) fn unused_route(case: &Case<'_>, row: &Row) -> Status {
    let service = case.subject;
    let routes = row.routes.iter().filter(|route| route.service == service);
    let Some(changed_ms) = routes.map(|route| route.changed_ms).max() else {
        return Status::observed_now(format!("Its route to {service} was removed."));
    };
    let peers = row.peers.iter().filter(|peer| peer.name == service);
    let used_ms = peers.map(|peer| peer.last_seen_ms).max().unwrap_or(0);
    let mut events = [("used", used_ms), ("changed", changed_ms)].into_iter();
    let event = events.find(|(_, time_ms)| is_recent(case.input, *time_ms));
    let reason = event.map(|(verb, time_ms)| format!("The route was {verb} on {}.", date(time_ms)));
    ended(
        reason.or_else(|| not_expected(row)),
        "its edge gateway has reported no use of the route",
    )
}

pub(super) fn default_name(case: &Case<'_>, row: &Row) -> Status {
    let name = row.observed.as_ref().map(|seen| match case.subject {
        "ae-title" => &*seen.ae_title,
        "called-ae-title" => &*seen.called_ae_title,
        _ => row.fact(fact::HL7_APPLICATION),
    });
    let reason = name
        .filter(|name| !name.is_empty())
        .map(|name| format!("It now states {name}."));
    ended(reason, "it has stated no other name")
}

pub(super) fn duplicate_name(case: &Case<'_>, row: &Row) -> Status {
    let Some(evidence) = case.evidence() else {
        return Status::unknown(NO_EVIDENCE);
    };

    let other_id = &*evidence.other_device_id;
    let Some(other) = case
        .rows
        .get(other_id)
        .filter(|other| other.is_in_service())
    else {
        return Status::observed_now(format!("{other_id} is no longer in service."));
    };

    let both = row.observed.as_ref().zip(other.observed.as_ref());
    let differ = both.is_some_and(|(one, other)| match case.subject {
        "ae-title" => {
            one.ae_title != other.ae_title && ![&*one.ae_title, &*other.ae_title].contains(&"")
        }
        // Hardware numbers are compared whatever their age.
        _ => true,
    });
    let reason = differ.then(|| format!("It and {other_id} now state different names."));
    ended(
        reason,
        format!("neither it nor {other_id} has stated another name"),
    )
}

fn not_expected(row: &Row) -> Option<String> {
    let is_excused = [State::Absent, State::Contained].contains(&row.state);
    is_excused.then(|| {
        format!(
            "It is {}, so it is not expected to send.",
            row.state.label()
        )
    })
}

fn last_sent_ms(row: &Row) -> u64 {
    row.observed.as_ref().map_or(0, |seen| seen.last_seen_ms)
}
