//! The diagnosis of each reason for which a gateway refuses.

use std::collections::BTreeSet;
use std::net::IpAddr;

use collector_api::refusal::RefusalReason;
use collector_api::v1;
use common::networks::parse_network;
use common::text::first_of;
use common::time::{DAY_MS, age};
use routes::FROM_ANY;

use super::advice::{Advice, DeviceTask};
use super::diagnosis::{Cause, Diagnosis};
use super::reasons::{self, MessageRemedy, UNKNOWN};
use super::reverse;
use crate::limits::{
    LOST_DATAGRAMS_RECENT_MS, REFUSED_KINDS_MAX, ROUTE_ROLLOUT_MS, SAME_REFUSAL_MS,
};
use crate::phrases;
use crate::row::{Row, RowRoute};

type Refusal<'a> = (&'a v1::Event, &'a v1::Refused);

/// The diagnosis of a device whose own connections are refused. `events` are its refusals.
pub(super) fn own(row: &Row, events: &[v1::Event], now_ms: u64) -> Option<Diagnosis> {
    let event = row
        .refusal
        .as_deref()
        .or_else(|| refused_message(row, events, now_ms))?;
    let event = at_core(row, event, events).unwrap_or(event);
    describe(row, event, events, now_ms)
}

/// Takes `event` as a refusal of the device, and counts the `events` that are like it.
pub(super) fn describe(
    row: &Row,
    event: &v1::Event,
    events: &[v1::Event],
    now_ms: u64,
) -> Option<Diagnosis> {
    let refused = event.refused.as_ref()?;
    let route = route_of(row, refused);
    let alike = alike(row, event, events, now_ms)?;
    let (why, advice) = if refused.is(RefusalReason::SourceNotPermitted) {
        wrong_source(row, route, refused)
    } else if refused.is(RefusalReason::MessageRefused) {
        wrong_messages(row, route, refused, &alike)
    } else {
        explain(row, route, refused)
    };
    let lead = lead(event, &alike, now_ms);
    Some(Diagnosis {
        reason: refused.reason.clone(),
        ..Diagnosis::bad(Cause::Refused, format!("{lead}: {why}."), advice)
    })
}

/// Names a recent loss. Later traffic shows nothing: a UDP session outlives its receiver.
pub(super) fn with_losses(
    diagnosis: Diagnosis,
    row: &Row,
    events: &[v1::Event],
    now_ms: u64,
) -> Diagnosis {
    let is_loss = |(event, refused): &Refusal<'_>| {
        let mut peers = row.peers.iter();
        let is_unreachable = (refused.is(RefusalReason::UpstreamUnreachable)
            || refused.is(RefusalReason::DeviceUnreachable))
            && peers.any(|peer| peer.name == refused.service && peer.protocol == "udp");
        let is_dropped =
            refused.is(RefusalReason::AnswerDropped) || refused.is(RefusalReason::MessageLost);
        (is_unreachable || is_dropped) && now_ms < event.time_ms + LOST_DATAGRAMS_RECENT_MS
    };
    let mut refusals = events
        .iter()
        .filter_map(|it| Some((it, it.refused.as_ref()?)));
    let Some((event, refused)) = refusals.rfind(is_loss) else {
        return diagnosis;
    };
    let (why, advice) = explain(row, route_of(row, refused), refused);
    let gateway = &event.gateway;
    let ago = age(event.time_ms, now_ms);
    let what = if refused.is(RefusalReason::AnswerDropped) {
        "packets"
    } else if refused.is(RefusalReason::MessageLost) {
        "messages"
    } else {
        "datagrams"
    };
    let note = format!("{gateway} lost {what} {ago} ago: {why}.");
    diagnosis.with_note(&note, advice)
}

/// The latest refusal of a message that still applies. Traffic after it shows nothing: the
/// connection of a refused message reaches the server too, and other messages may be allowed.
fn refused_message<'a>(row: &Row, events: &'a [v1::Event], now_ms: u64) -> Option<&'a v1::Event> {
    let applies = |event: &&v1::Event| {
        event.refused.as_ref().is_some_and(|refused| {
            let is_recent = event.time_ms > rules_since_ms(row, refused, now_ms);
            refused.is(RefusalReason::MessageRefused)
                && is_recent
                && !is_of_former_rules(row, refused, event.time_ms)
        })
    };
    events.iter().filter(applies).max_by_key(|event| event.id)
}

/// An edge refuses by the former rules until a change has reached it. A refusal right after the
/// change is taken for one of those once the server has accepted a later message.
fn is_of_former_rules(row: &Row, refused: &v1::Refused, time_ms: u64) -> bool {
    let Some(route) = route_of(row, refused) else {
        return false;
    };
    let peers = row.peers.iter().filter(|peer| peer.name == route.service);
    let mut answers = peers.filter_map(|peer| peer.conversation.as_ref()?.answers.as_ref());
    time_ms <= route.changed_ms + ROUTE_ROLLOUT_MS
        && answers.any(|answers| answers.accepted_ms > time_ms)
}

/// Since when refused messages count: the last change of the route, and at most for a day.
fn rules_since_ms(row: &Row, refused: &v1::Refused, now_ms: u64) -> u64 {
    let changed_ms = route_of(row, refused).map_or(0, |route| route.changed_ms);
    changed_ms.max(now_ms.saturating_sub(DAY_MS))
}

/// The core's report of a refusal that the edge has passed on: only the core knows the details.
fn at_core<'a>(row: &Row, event: &v1::Event, events: &'a [v1::Event]) -> Option<&'a v1::Event> {
    let refused = event.refused.as_ref()?;
    let is_the_same = |other: &&v1::Event| {
        let is_near = other.time_ms.abs_diff(event.time_ms) < SAME_REFUSAL_MS;
        let is_alike = other.refused.as_ref().is_some_and(|core| {
            let is_source = core.is(RefusalReason::ServiceSourceNotPermitted);
            core.service == refused.service && (core.reason == refused.reason || is_source)
        });
        other.gateway != row.gateway && is_near && is_alike
    };
    events.iter().filter(is_the_same).max_by_key(|it| it.id)
}

/// `event`, and the refusals like it since the device last got through.
fn alike<'a>(
    row: &Row,
    event: &'a v1::Event,
    events: &'a [v1::Event],
    now_ms: u64,
) -> Option<Vec<Refusal<'a>>> {
    let refused = event.refused.as_ref()?;
    let peers = row.peers.iter().filter(|it| it.conversation.is_some());
    let peers = peers.filter(|peer| refused.service.is_empty() || peer.name == refused.service);
    let through_ms = if refused.is(RefusalReason::MessageRefused) {
        rules_since_ms(row, refused, now_ms)
    } else {
        peers.map(|peer| peer.last_seen_ms).max().unwrap_or(0)
    };
    let others = events.iter().filter(|other| {
        let is_alike = other.gateway == event.gateway && other.device_id == event.device_id;
        is_alike && other.id != event.id && other.time_ms > through_ms
    });
    let others = others.filter_map(|it| Some((it, it.refused.as_ref()?)));
    let others = others.filter(|(_, other)| {
        other.reason == refused.reason
            && other.source == refused.source
            && other.service == refused.service
    });
    Some(others.chain([(event, refused)]).collect())
}

/// `refused 3 times since 05:12 at edge-1`.
fn lead(event: &v1::Event, alike: &[Refusal<'_>], now_ms: u64) -> String {
    let mut count = 0_u64;
    let mut first_ms = event.time_ms;
    for (event, refused) in alike {
        count = count.saturating_add(refused.count.max(1));
        let has_first = refused.first_ms > 0;
        first_ms = first_ms.min(if has_first {
            refused.first_ms
        } else {
            event.time_ms
        });
    }
    let time = phrases::clock(first_ms, now_ms);
    let gateway = &event.gateway;
    match count {
        1 => format!("refused once since {time} at {gateway}"),
        _ => format!("refused {count} times since {time} at {gateway}"),
    }
}

fn route_of<'a>(row: &'a Row, refused: &v1::Refused) -> Option<&'a RowRoute> {
    let by_service = row.routes.iter().find(|it| it.service == refused.service);
    by_service.or_else(|| row.routes.iter().find(|it| it.listen == refused.listen))
}

/// How its route is changed: by a command with this option, or in a file.
fn how_to_edit(row: &Row, route: Option<&RowRoute>, option: &str) -> String {
    match route {
        None => "in the gateway's gateway.toml".to_owned(),
        Some(_) if row.routes.len() == 1 => format!("ward route edit {} {option}", row.id),
        Some(route) => format!(
            "ward route edit {} --service {} {option}",
            row.id, route.service
        ),
    }
}

fn wrong_source(row: &Row, route: Option<&RowRoute>, refused: &v1::Refused) -> (String, Advice) {
    let source = &refused.source;
    let permits = |network: &String| {
        let parsed = parse_network(network);
        let source = source.parse::<IpAddr>();
        network == FROM_ANY || parsed.is_ok_and(|it| source.is_ok_and(|ip| it.contains(&ip)))
    };
    if route.is_some_and(|route| route.from.iter().any(permits)) {
        let why = format!("it came from {source}, which its route permits by now");
        return (why, "Let the device connect again.".into());
    }
    let permitted = route.map_or(&refused.permitted, |route| &route.from);
    let why = if permitted.is_empty() {
        format!("it comes from {source}, which its route does not permit")
    } else {
        format!(
            "it comes from {source}, its route permits {}",
            permitted.join(", ")
        )
    };

    let before = "Change `from` of the route";
    let edit = how_to_edit(row, route, "--from IP");
    let after = ", or the device's address.";
    let advice = match route {
        Some(route) => {
            let service = Some(route.service.clone());
            Advice::command(DeviceTask::CorrectRoute { service }, before, edit, after)
        }
        None => format!("{before} ({edit}){after}").into(),
    };
    (why, advice)
}

/// Names each kind that was refused, and advises a rule only where one can help.
fn wrong_messages(
    row: &Row,
    route: Option<&RowRoute>,
    refused: &v1::Refused,
    alike: &[Refusal<'_>],
) -> (String, Advice) {
    let details = alike.iter().map(|(_, other)| other.detail.as_str());
    let details: BTreeSet<_> = details.filter(|it| !it.is_empty()).collect();
    let details = Vec::from_iter(details);
    let (mut why, mut allow) = explain(row, route, refused);
    if details.is_empty() {
        return (why, allow);
    }

    if details.len() > 1 {
        let kinds = first_of(&details, REFUSED_KINDS_MAX);
        why = format!(
            "it sends {} kinds of message that its route does not allow ({kinds})",
            details.len()
        );
        allow = Advice::from("Decide for each kind whether the device needs it.").then(allow);
    }

    let remedies: BTreeSet<_> = details.into_iter().map(MessageRemedy::for_detail).collect();
    let steps = remedies.into_iter().map(|remedy| remedy.advice(&allow));
    (why, steps.fold(Advice::default(), Advice::then))
}

/// The sentences of its reason, filled in.
pub(super) fn explain(
    row: &Row,
    route: Option<&RowRoute>,
    refused: &v1::Refused,
) -> (String, Advice) {
    let or = |text: &str, other: &str| if text.is_empty() { other } else { text }.to_owned();
    let service = or(
        &refused.service,
        route.map_or("its service", |it| &it.service),
    );
    let server = route.map_or("", |route| &route.server);
    let server = format!("the server of {service}{}", in_brackets(server));
    let values = [
        ("{server}", &server),
        ("{service}", &service),
        (
            "{edit_service}",
            &how_to_edit(row, route, "--new-service SERVICE"),
        ),
        (
            "{edit_rules}",
            &how_to_edit(row, route, "--allow RULE=VALUES"),
        ),
        ("{reason}", &refused.reason),
        ("{source}", &or(&refused.source, "an unknown address")),
        ("{permitted}", &or(&refused.permitted.join(", "), "others")),
    ];
    let fill = |text: &str| {
        let values = values.iter();
        values.fold(text.to_owned(), |text, (name, it)| text.replace(name, it))
    };

    let (why, advice) = match refused.reason() {
        Some(reason) => match reasons::own_certificate_refused(reason, &refused.detail) {
            Some((why, advice)) => (why, advice.into()),
            None => (reasons::why(reason), reasons::advice(reason, &row.id, fill)),
        },
        None => (UNKNOWN.0, UNKNOWN.1.into()),
    };
    let advice = reverse::advice(row, refused).map_or(advice, Advice::from);
    (fill(why) + &in_brackets(&refused.detail), advice)
}

fn in_brackets(text: &str) -> String {
    if text.is_empty() {
        String::new()
    } else {
        format!(" ({text})")
    }
}
