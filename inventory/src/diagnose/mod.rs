//! Why a device does not get through, and what to do.

mod reasons;
mod refusal;

use collector_api::v1;
use kms_client::model::ContainLevel;
use serde::Serialize;

use crate::limits::ARCHIVE_GAP_RECENT_MS;
use crate::phrases::{self, age};
use crate::row::{Row, State};
use crate::snapshot::Snapshot;

/// One line why, and one what to do. Both may have text that a device chose.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Diagnosis {
    /// For programs.
    pub cause: Cause,
    /// With the cause `refused`: the gateway's reason. Otherwise empty.
    pub reason: String,
    /// Why it does not get through, or that it does.
    pub why: String,
    /// What to do.
    pub advice: String,
}

/// Why a device does not get through.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// It does get through.
    None,
    /// The host is not enrolled.
    NotEnrolled,
    /// It is revoked or retired.
    Revoked,
    /// It is restricted or isolated.
    Contained,
    /// A gateway cannot apply its route.
    RouteFailed,
    /// A gateway has not applied its route yet.
    RoutePending,
    /// Its gateway has no contact with the cluster, or does not report.
    GatewayNotReporting,
    /// A gateway refuses it.
    Refused,
    /// It is absent as planned.
    Absent,
    /// It has no route.
    NoRoute,
    /// The collector was not read.
    NotObserved,
    /// It has never connected.
    NeverSeen,
    /// It has always sent, and does not.
    Silent,
    /// It gets through, and is not archived.
    NotArchived,
}

impl Diagnosis {
    fn new(cause: Cause, why: impl Into<String>, advice: impl Into<String>) -> Self {
        Self {
            cause,
            reason: String::new(),
            why: why.into(),
            advice: advice.into(),
        }
    }
}

impl Snapshot {
    /// Diagnoses a row. `events` may be empty. With the device's events it counts all its recent
    /// refusals, and with refusals that name no device it finds those at the device's listeners.
    #[must_use]
    pub fn diagnose(&self, row: &Row, events: &[v1::Event]) -> Diagnosis {
        let now_ms = self.now_ms;
        let found = not_in_service(row, now_ms)
            .or_else(|| contained(row, now_ms))
            .or_else(|| route_failed(row))
            .or_else(|| self.gateway_away(row))
            .or_else(|| route_pending(row))
            .or_else(|| refusal::own(row, events, now_ms))
            .or_else(|| absent(row, now_ms))
            .or_else(|| refusal::at_listener(row, events, now_ms));
        found.unwrap_or_else(|| self.by_traffic(row))
    }

    fn gateway_away(&self, row: &Row) -> Option<Diagnosis> {
        let (id, cause) = (&row.gateway, Cause::GatewayNotReporting);
        let gateway = self.gateway(id)?;
        let check =
            format!("Check that {id} runs and what it says (ward gateway status, on its host).");
        if let Some(lasts_ms) = gateway.gateway.without_lease_ms {
            let since = phrases::clock(self.now_ms.saturating_sub(lasts_ms), self.now_ms);
            let why =
                format!("its gateway {id} has had no contact with the cluster since {since}.");
            return Some(Diagnosis::new(cause, why, check));
        }
        match &gateway.reporter {
            Some(reporter) if !reporter.reporting => {
                let since = phrases::clock(reporter.last_report_ms, self.now_ms);
                let why = format!("not known: its gateway {id} has not reported since {since}.");
                Some(Diagnosis::new(cause, why, check))
            }
            None if self.is_observed => Some(Diagnosis::new(
                cause,
                format!("not known: its gateway {id} has never reported to the collector."),
                format!("Set `address` under [collector] in the gateway.toml of {id}."),
            )),
            _ => None,
        }
    }

    /// The diagnosis of a device that nothing is known to stop.
    fn by_traffic(&self, row: &Row) -> Diagnosis {
        let (id, gateway) = (&row.id, &row.gateway);
        let last = row.peers.iter().find(|peer| peer.conversation.is_some());
        let last_ms = row.observed.as_ref().map_or(0, |it| it.last_seen_ms);
        if !self.is_observed {
            let routes = match row.routes.is_empty() {
                true => "the cluster shows no route of it",
                false => "its routes are in force",
            };
            return Diagnosis::new(
                Cause::NotObserved,
                format!("not known: {routes}, and no collector says what its gateway has seen."),
                "Look at the gateway's log, or at its open connections (ward gateway flows).",
            );
        }
        if last_ms == 0 {
            return never_seen(row);
        }
        let ago = age(last_ms, self.now_ms);
        if row.state == State::Silent {
            let since = phrases::clock(last_ms, self.now_ms);
            return Diagnosis::new(
                Cause::Silent,
                format!(
                    "silent since {since} ({ago}), longer than ever before; {gateway} has refused nothing."
                ),
                format!(
                    "Check its power and its network, or plan its absence (ward device absence {id} --for 7d)."
                ),
            );
        }
        let peer = last.map_or(String::new(), |peer| format!(" to {}", peer.name));
        let why = format!("gets through: it last talked{peer} {ago} ago, at {gateway}.");
        let unarchived = self.archive_fault(row, &why);
        unarchived.unwrap_or_else(|| Diagnosis::new(Cause::None, why, "Nothing to do."))
    }

    /// For a device that gets through. The cluster knows only that a core fails to archive some
    /// devices; a recent gap shows that this is one of them.
    fn archive_fault(&self, row: &Row, why: &str) -> Option<Diagnosis> {
        let (id, observed) = (&row.id, row.observed.as_ref()?);
        let conversations = row.peers.iter().filter_map(|it| it.conversation.as_ref());
        let is_its_core = |id: &str| {
            conversations
                .clone()
                .any(|it| it.core.is_empty() || it.core == id)
        };
        let gateways = self.gateways.iter().map(|it| &it.gateway);
        let (core, fault) = gateways.filter(|it| is_its_core(&it.id)).find_map(|core| {
            let is_of_archive = |it: &&String| it.starts_with("ARCHIVE_") || *it == NO_DATA_KEY;
            Some((&core.id, core.faults.iter().find(is_of_archive)?))
        })?;
        let (cause, whom) = match observed
            .last_seen_ms
            .saturating_sub(observed.last_archive_gap_ms)
            < ARCHIVE_GAP_RECENT_MS
        {
            true => (Cause::NotArchived, "it"),
            false => (Cause::None, "some devices"),
        };
        let mut advice = format!("Check what {core} says (ward gateway status, on its host)");
        if fault == NO_DATA_KEY {
            advice += &format!(", and that the key is enabled (ward key describe device/{id})");
        }
        let why = format!("{why} But {core} does not archive {whom} ({fault}).");
        Some(Diagnosis::new(cause, why, advice + "."))
    }
}

fn not_in_service(row: &Row, now_ms: u64) -> Option<Diagnosis> {
    if row.is_in_service() {
        return None;
    }
    let Some(order) = &row.containment else {
        let address = &row.address;
        let evidence = row.hosts.first().map_or("", |host| &host.evidence);
        let why =
            format!("{address} is not enrolled, so Ward does not carry its traffic. {evidence}");
        let advice = format!(
            "If it is yours, give it a route (ward route add ID --from {address} --service \
             SERVICE --listen IP:PORT)."
        );
        return Some(Diagnosis::new(Cause::NotEnrolled, why.trim_end(), advice));
    };
    let (state, since) = (row.state.label(), phrases::clock(order.ordered_ms, now_ms));
    Some(Diagnosis::new(
        Cause::Revoked,
        format!("{state} since {since}: no gateway carries its traffic."),
        format!(
            "To use its id again, enrol it anew (ward device enroll {} --anew).",
            row.id
        ),
    ))
}

fn contained(row: &Row, now_ms: u64) -> Option<Diagnosis> {
    let order = row.containment.as_ref();
    let order = order.filter(|_| row.state == State::Contained)?;
    let since = phrases::clock(order.ordered_ms, now_ms);
    let by = order.by.rsplit('/').next().unwrap_or_default();
    let case = match order.case_id.is_empty() {
        true => String::new(),
        false => format!(" (case {})", order.case_id),
    };
    let effect = match order.level == ContainLevel::Restrict {
        true => format!("it may reach only {}", order.services.join(", ")),
        false => "gateways refuse the connections that reach them under its id".to_owned(),
    };
    Some(Diagnosis::new(
        Cause::Contained,
        format!("contained since {since} by {by}{case}: {effect}."),
        format!(
            "When its cause is removed, release it (ward device release {}).",
            row.id
        ),
    ))
}

fn route_failed(row: &Row) -> Option<Diagnosis> {
    let route = row.routes.iter().find(|route| !route.errors.is_empty())?;
    let (gateway, message) = route.errors.first()?;
    let at = if gateway.is_empty() { "" } else { " at " };
    let (service, message) = (&route.service, message.trim_end_matches('.'));
    Some(Diagnosis::new(
        Cause::RouteFailed,
        format!("its route to {service} is not in force{at}{gateway}: {message}."),
        "Change the route (ward route edit --help), or the gateway's settings.",
    ))
}

fn route_pending(row: &Row) -> Option<Diagnosis> {
    // A core that is away stops nothing while another one carries the traffic.
    let is_waiting = |route: &&crate::row::RowRoute| {
        let is_used = row.peers.iter().any(|peer| peer.name == route.service);
        route.pending.contains(&route.edge) || !(route.pending.is_empty() || is_used)
    };
    let route = row.routes.iter().find(is_waiting)?;
    let (service, gateways) = (&route.service, route.pending.join(", "));
    Some(Diagnosis::new(
        Cause::RoutePending,
        format!("its route to {service} is not applied yet by {gateways}."),
        "If that lasts more than a few seconds, check the gateways (ward cluster status).",
    ))
}

fn absent(row: &Row, now_ms: u64) -> Option<Diagnosis> {
    let mut absences = row.absences.iter();
    let absence = absences.find(|it| it.period_ms.contains(&now_ms))?;
    let until = phrases::clock(absence.period_ms.end, now_ms);
    let colon = if absence.reason.is_empty() { "" } else { ": " };
    Some(Diagnosis::new(
        Cause::Absent,
        format!("absent as planned until {until}{colon}{}.", absence.reason),
        format!(
            "If it is back, end the absence (ward device absence {} --end).",
            row.id
        ),
    ))
}

fn never_seen(row: &Row) -> Diagnosis {
    let id = &row.id;
    let Some(route) = row.routes.first() else {
        return Diagnosis::new(
            Cause::NoRoute,
            "it has no route in the cluster, and no gateway has seen it.",
            format!("Add one (ward route add {id} --service SERVICE --listen IP:PORT --from IP)."),
        );
    };
    let (listen, edge) = (&route.listen, &route.edge);
    let why = match row.peers.first() {
        Some(peer) => format!(
            "never seen at {edge}: it connects to {}, past Ward.",
            peer.name
        ),
        None => format!("never seen: no connection has reached {listen} at {edge}."),
    };
    let advice =
        format!("Set {listen} as the device's server, and check the network between them.");
    Diagnosis::new(Cause::NeverSeen, why, advice)
}

/// The fault of a core gateway that gets no data key for some devices.
const NO_DATA_KEY: &str = "NO_DATA_KEY";
