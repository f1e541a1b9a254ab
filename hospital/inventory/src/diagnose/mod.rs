//! Why a device does not get through, and what to do.

mod advice;
mod answers;
mod delivery;
mod diagnosis;
mod direct;
mod gateway_absence;
mod local_orders;
mod path;
mod reasons;
mod refusal;
mod reverse;
mod shared_identity;
mod unknown_source;

use collector_api::v1::Reporter;
use common::released_text::route_errors::RouteFault;
use common::text::first_of;
use common::time::age;
use kms_client::model::{ContainLevel, EdgeGroups};
use routes::NO_FIREWALL_RULES;

pub use self::advice::{Advice, AdviceStep, DeviceTask};
use self::answers::Exchange;
pub use self::diagnosis::{Cause, Diagnosis};
use self::gateway_absence::GatewayAbsence;
use self::path::Path;
use self::unknown_source::UnknownSource;
use crate::containment::{backstop_note, bridge_note, enrolment_advice};
use crate::declared::{Gateway, NO_DATA_KEY};
use crate::gateway_row::GatewayRow;
use crate::limits::{ARCHIVE_GAP_RECENT_MS, PEER_CURRENT_MS, REPORT_AGE_MAX_MS};
use crate::phrases;
use crate::port_mode::release_warning;
use crate::refusals::{Refusals, is_of_server};
use crate::row::{Protection, Row, State};

/// What a diagnosis needs besides the row.
pub(crate) struct Diagnoser<'a> {
    /// By id.
    pub(crate) gateways: &'a [GatewayRow],
    /// Of `gateways`, which may be as many as the devices: the cores, and those with faults.
    pub(crate) cores: Vec<&'a GatewayRow>,
    pub(crate) faulty: Vec<&'a GatewayRow>,
    pub(crate) with_local_orders: Vec<&'a GatewayRow>,
    pub(crate) groups: &'a EdgeGroups,
    pub(crate) refusals: &'a Refusals,
    pub(crate) is_observed: bool,
    pub(crate) lacks_routes: bool,
    pub(crate) now_ms: u64,
}

impl Diagnoser<'_> {
    pub(crate) fn diagnose(&self, row: &Row) -> Diagnosis {
        let now_ms = self.now_ms;
        let (removed, exchanges): (Vec<_>, Vec<_>) = self
            .exchanges(row)
            .partition(|exchange| !self.lacks_routes && exchange.has_lost_route());
        // An order or an absence does not hide what becomes of the traffic that remains.
        let with_failure = |diagnosis: Diagnosis| match self
            .by_answers(&exchanges)
            .filter(|traffic| traffic.status.is_bad())
        {
            Some(failure) => diagnosis.with_note(&format!("Also, {}", failure.why), failure.advice),
            None => diagnosis,
        };
        let unserved = self.unserved_group(row);
        let found = not_in_service(row, now_ms)
            .or_else(|| {
                contained(row, unserved, now_ms)
                    .map(|order| with_failure(self.with_absent_edge(order, row)))
            })
            .or_else(|| self.by_local_order(row))
            .or_else(|| unserved.map(without_gateway))
            .or_else(|| route_failed(row))
            .or_else(|| reverse::failed(row))
            .or_else(|| Some(self.gateway_absence(row)?.diagnose(row, now_ms)))
            .or_else(|| {
                let pending = route_pending(row).or_else(|| reverse::pending(row))?;
                Some(shared_identity::diagnose(row, &self.faulty).unwrap_or(pending))
            })
            .or_else(|| route_removed(row, &removed).filter(|_| exchanges.is_empty()))
            .or_else(|| refusal::own(row, self.refusals.of_device(row), now_ms))
            .or_else(|| absent(row, now_ms).map(with_failure))
            .map(|found| self.with_verdicts(found, row));
        let diagnosis = found.unwrap_or_else(|| {
            let diagnosis = with_former_service(self.by_traffic(row, &exchanges), row, &removed);
            let diagnosis = with_exposure(self.with_verdicts(diagnosis, row), row);
            let diagnosis = direct::with_paths(diagnosis, row);
            let events = self.refusals.of_device(row);
            let diagnosis = refusal::with_losses(diagnosis, row, events, now_ms);
            let diagnosis = self.with_edge_fault(diagnosis, row);
            let Some(source) = UnknownSource::find(row, self.refusals) else {
                return diagnosis;
            };
            // The long pause of a rare conversation does not explain the end of a later one.
            let is_overdue = !exchanges.first().is_some_and(Exchange::is_in_usual_pause);
            source.diagnose(row, diagnosis, is_overdue, now_ms)
        });
        let diagnosis = reverse::with_box_port(diagnosis, row);
        let diagnosis = reverse::with_other_address(diagnosis, row);
        let diagnosis = self.with_blocked_bridge(diagnosis, row);
        let diagnosis = self.with_missing_backstop(diagnosis, row);
        let diagnosis = self.with_omitted_payloads(diagnosis, row);
        let Some(edge) = self.box_without_release(row).filter(|_| unserved.is_none()) else {
            return diagnosis;
        };
        let warning = release_warning(edge);
        let advice = "See `ward gateway status` on the box.";
        if diagnosis.status.is_good() {
            return Diagnosis::unknown(
                Cause::Unconfirmed,
                format!("not confirmed: {warning}."),
                advice,
            );
        }
        diagnosis.with_note(&format!("Also, {warning}."), advice)
    }

    /// Answers on a route show nothing about the device's other traffic.
    fn with_blocked_bridge(&self, diagnosis: Diagnosis, row: &Row) -> Diagnosis {
        let Some(GatewayRow { gateway, .. }) = self.gateway(&row.gateway) else {
            return diagnosis;
        };
        let Some(note) = bridge_note(&gateway.id, &gateway.condition) else {
            return diagnosis;
        };

        let advice = "See \"Other firewalls\" in docs/reference/firewalls.md.";
        if diagnosis.status.is_bad() {
            return diagnosis.with_note(&format!("Also, {note}."), advice);
        }
        Diagnosis::bad(Cause::GatewayFailed, format!("{note}."), advice)
    }

    /// Its routes work all the same, so the status stays.
    fn with_missing_backstop(&self, diagnosis: Diagnosis, row: &Row) -> Diagnosis {
        let edge = self.gateway(&row.gateway).map(|edge| &edge.gateway);
        let Some(note) = edge.and_then(|edge| backstop_note(&edge.id, &edge.condition)) else {
            return diagnosis;
        };

        let advice = "On the box, restart ward-gateway-rules-follow, and check that `tc` works.";
        diagnosis.with_note(&format!("Also, {note}."), advice)
    }

    /// That is a setting and no fault, so the status stays.
    fn with_omitted_payloads(&self, diagnosis: Diagnosis, row: &Row) -> Diagnosis {
        let cores = self.cores.iter().map(|core| &core.gateway);
        let omitting = cores.filter(|core| core.without_payloads.contains(&row.id));
        let ids: Vec<_> = omitting.map(|core| &core.id).collect();
        if ids.is_empty() {
            return diagnosis;
        }

        let note = format!("It archives no payloads at {}.", first_of(&ids, 3));
        diagnosis.with_note(&note, Advice::default())
    }

    /// The group of the device's routes, if all its gateways are revoked.
    fn unserved_group(&self, row: &Row) -> Option<&str> {
        let mut groups = self.groups.unserved().iter().map(String::as_str);
        groups.find(|name| row.gateway == *name || row.routes.iter().any(|it| it.edge == *name))
    }

    /// A box that has not confirmed the end of the device's containment.
    fn box_without_release(&self, row: &Row) -> Option<&str> {
        let order = row.containment.as_ref();
        let order = order.filter(|it| it.ordered_ms > 0 && it.level < ContainLevel::Restrict)?;
        let edge = self.groups.group_of(&row.gateway).unwrap_or(&row.gateway);
        let ids = self.groups.edges_named(edge).into_iter();
        let mut boxes = ids.filter_map(|id| self.gateway_by_id(id));
        let late = boxes.find(|it| it.may_hold_other_order(&row.id, order.epoch))?;
        Some(late.gateway.id.as_str())
    }

    /// The current conversations, the latest first.
    fn exchanges<'a>(&self, row: &'a Row) -> impl Iterator<Item = Exchange<'a>> + use<'a> {
        let last_ms = row
            .observed
            .as_ref()
            .map_or(0, |observed| observed.last_seen_ms);
        let peers = row.peers.iter();
        let current = peers.filter(move |peer| peer.last_seen_ms + PEER_CURRENT_MS >= last_ms);
        let now_ms = self.now_ms;
        current.filter_map(move |peer| {
            Some(Exchange {
                row,
                peer,
                conversation: peer.conversation.as_ref()?,
                now_ms,
            })
        })
    }

    /// A gateway by its id; for a group, the member that is most likely to serve.
    pub(crate) fn gateway(&self, name: &str) -> Option<&GatewayRow> {
        self.gateway_by_id(name).or_else(|| {
            let ids = self.groups.edges_named(name).into_iter();
            let members = ids.filter_map(|id| self.gateway_by_id(id));
            members.max_by_key(|row| {
                let has_lease = !row.gateway.may_lack_lease();
                (row.outage().is_none(), has_lease, row.is_reporting())
            })
        })
    }

    /// Whether devices may pass this gateway or group, or another gateway of its group.
    pub(crate) fn may_be_bypassed(&self, name: &str) -> bool {
        let group = self.groups.group_of(name).unwrap_or(name);
        let ids = self.groups.edges_named(group).into_iter();
        ids.filter_map(|id| self.gateway_by_id(id))
            .any(GatewayRow::may_be_bypassed)
    }

    /// What the collector knows of this gateway or group, and of the other gateways of its group.
    pub(crate) fn group_reporters(&self, name: &str) -> impl Iterator<Item = &Reporter> {
        let group = self.groups.group_of(name).unwrap_or(name);
        let ids = self.groups.edges_named(group).into_iter();
        let rows: Vec<_> = ids.filter_map(|id| self.gateway_by_id(id)).collect();
        rows.into_iter().filter_map(|row| row.reporter.as_ref())
    }

    fn gateway_by_id(&self, id: &str) -> Option<&GatewayRow> {
        let index = self
            .gateways
            .binary_search_by_key(&id, |row| &row.gateway.id);
        index.ok().map(|index| &self.gateways[index])
    }

    fn path<'a>(&'a self, exchange: &'a Exchange<'a>) -> Path<'a> {
        Path {
            exchange,
            edge: self.gateway(&exchange.row.gateway),
            cores: &self.cores,
            refusals: self.refusals,
        }
    }

    fn with_absent_edge(&self, order: Diagnosis, row: &Row) -> Diagnosis {
        match self.gateway_absence(row) {
            Some(absence) => absence.add_to_order(order, row, self.now_ms),
            None => order,
        }
    }

    /// The cluster knows that an edge fails some devices, not which.
    fn with_edge_fault(&self, diagnosis: Diagnosis, row: &Row) -> Diagnosis {
        let id = &row.gateway;
        let faults = self
            .gateway(id)
            .map_or(&[][..], |edge| &edge.gateway.faults);
        if faults.is_empty()
            || diagnosis.status.is_good()
            || diagnosis.cause == Cause::GatewayFailed
        {
            return diagnosis;
        }
        let mut note = format!("Its gateway {id} reports {}", faults.join(", "));
        if faults.iter().any(|fault| fault == NO_FIREWALL_RULES) {
            note += ": devices with a transparent route wait, or may pass unencrypted if its host \
                     has no backstop";
        }
        diagnosis.with_note(&(note + "."), Advice::check_gateway_status(id))
    }

    fn gateway_absence(&self, row: &Row) -> Option<GatewayAbsence> {
        let gateway = self.gateway(&row.gateway)?;
        if let Some(lasts_ms) = gateway.gateway.without_lease_ms {
            let since_ms = self.now_ms.saturating_sub(lasts_ms);
            return Some(GatewayAbsence::NoLease { since_ms });
        }

        if gateway.gateway.is_lease_unconfirmed {
            return Some(GatewayAbsence::LeaseUnconfirmed);
        }

        let Some(reporter) = &gateway.reporter else {
            return self.is_observed.then_some(GatewayAbsence::NeverReported);
        };
        let since_ms = reporter.last_report_ms;
        let is_overdue = !reporter.reporting || since_ms + REPORT_AGE_MAX_MS < self.now_ms;
        is_overdue.then_some(GatewayAbsence::NoReport { since_ms })
    }

    /// The diagnosis of a device that nothing is known to stop.
    fn by_traffic(&self, row: &Row, exchanges: &[Exchange<'_>]) -> Diagnosis {
        let id = &row.id;
        let gateway = &row.gateway;
        let last_ms = row.observed.as_ref().map_or(0, |it| it.last_seen_ms);
        if !self.is_observed {
            return delivery::without_collector(row);
        }
        let Some(diagnosis) = self.by_answers(exchanges) else {
            return never_seen(row);
        };
        let ago = age(last_ms, self.now_ms);
        if row.state == State::Silent && !diagnosis.status.is_bad() {
            let since = phrases::clock(last_ms, self.now_ms);
            return Diagnosis::bad(
                Cause::Silent,
                format!(
                    "silent since {since} ({ago}), longer than ever before; {gateway} has refused nothing."
                ),
                Advice::command(
                    DeviceTask::PlanAbsence,
                    "Check its power and its network, or plan its absence",
                    format!("ward device absence {id} --for 7d"),
                    ".",
                ),
            );
        }
        if diagnosis.status.is_good() || diagnosis.cause == Cause::Unconfirmed {
            return self.archive_fault(row, &diagnosis).unwrap_or(diagnosis);
        }
        diagnosis
    }

    /// One conversation that fails is the device's diagnosis. One that gets through is not evidence
    /// for the others, which are named.
    fn by_answers(&self, exchanges: &[Exchange<'_>]) -> Option<Diagnosis> {
        let mut all: Vec<_> = exchanges
            .iter()
            .map(|exchange| (self.path(exchange).diagnose(), exchange))
            .collect();
        all.sort_by_key(|(diagnosis, _)| (!diagnosis.status.is_bad(), !diagnosis.status.is_good()));
        let mut all = all.into_iter();
        let (mut first, exchange) = all.next()?;
        let core = &exchange.conversation.core;
        let is_core_away = self
            .gateway(core)
            .is_some_and(|row| row.gateway.without_lease_ms.is_some());
        if is_core_away && !first.status.is_good() && first.cause != Cause::GatewayFailed {
            let note = format!("Its core gateway {core} has no contact with the cluster.");
            let check = format!("First check that {core} runs.");
            let advice = std::mem::replace(&mut first.advice, check.into());
            first = first.with_note(&note, advice);
        }
        let others = all.filter(|(diagnosis, _)| !diagnosis.status.is_good());
        let others: Vec<_> = others
            .map(|(_, Exchange { peer, .. })| {
                format!(
                    "{} (last traffic {} ago)",
                    peer.name,
                    age(peer.last_seen_ms, self.now_ms)
                )
            })
            .collect();
        if others.is_empty() {
            return Some(first);
        }
        let note = format!("Not confirmed: {}.", first_of(&others, 3));
        Some(first.with_note(
            &note,
            "If it should be sending to those, check at their servers.",
        ))
    }

    /// For a device with traffic. The cluster knows only that a core fails to archive some
    /// devices; a recent gap or a disabled key shows that this is one of them.
    fn archive_fault(&self, row: &Row, diagnosis: &Diagnosis) -> Option<Diagnosis> {
        let id = &row.id;
        let observed = row.observed.as_ref()?;
        let conversations = row.peers.iter().filter_map(|it| it.conversation.as_ref());
        let is_its_core = |id: &str| {
            conversations
                .clone()
                .any(|it| it.core.is_empty() || it.core == id)
        };
        let has_gap = observed.last_seen_ms < observed.last_archive_gap_ms + ARCHIVE_GAP_RECENT_MS;
        let gateways = self.faulty.iter().map(|it| &it.gateway);
        let archiving = gateways.filter(|it| !it.without_payloads.contains(id));
        let (core, fault) = archiving
            .filter(|it| is_its_core(&it.id))
            .find_map(|core| {
                let is_of_archive = |it: &&String| it.starts_with("ARCHIVE_") || *it == NO_DATA_KEY;
                let mut faults = core.faults.iter().filter(is_of_archive);
                Some((
                    core,
                    faults.find(|fault| !is_about_other_keys(core, fault, id))?,
                ))
            })?;
        let is_affected = has_gap || core.disabled_keys.contains(id);
        let core = &core.id;
        let mut advice = format!("Check what {core} says (ward gateway status, on its host)");
        if fault == NO_DATA_KEY {
            advice += &format!(", and that the key is enabled (ward key show device/{id})");
        }
        advice += ".";
        if is_affected {
            let why = format!(
                "{} But {core} does not archive it ({fault}).",
                diagnosis.why
            );
            return Some(Diagnosis::bad(Cause::NotArchived, why, advice));
        }
        let note = format!("But {core} does not archive some devices ({fault}).");
        Some(diagnosis.clone().with_note(&note, advice))
    }
}

/// Whether the disabled keys of other devices account for all that a fault counts.
fn is_about_other_keys(core: &Gateway, reason: &str, id: &str) -> bool {
    let faults = core
        .condition
        .faults
        .iter()
        .filter(|fault| fault.reason == reason);
    let devices: usize = faults.map(|fault| fault.devices as usize).sum();
    reason == NO_DATA_KEY
        && !core.disabled_keys.contains(id)
        && (1..=core.disabled_keys.len()).contains(&devices)
}

/// Names a connection that has outlived its route.
fn with_former_service(diagnosis: Diagnosis, row: &Row, removed: &[Exchange<'_>]) -> Diagnosis {
    let Some(open) = removed.iter().find(|exchange| exchange.is_still_used()) else {
        return diagnosis;
    };
    if diagnosis.cause != Cause::NeverSeen {
        return diagnosis;
    }
    let service = &open.peer.name;
    let ago = age(open.peer.last_seen_ms, open.now_ms);
    Diagnosis::unknown(
        Cause::Unconfirmed,
        format!(
            "not confirmed: its open connection still went to its former service {service} \
             {ago} ago, and none has used its new route."
        ),
        Advice::command(
            DeviceTask::CorrectRoute { service: None },
            "End that connection",
            format!("ward route edit {} --end-connections", row.id),
            ".",
        ),
    )
}

/// Names a route whose data is readable on the network.
fn with_exposure(diagnosis: Diagnosis, row: &Row) -> Diagnosis {
    let mut routed = row.peers.iter().filter(|peer| peer.conversation.is_some());
    let Some(peer) = routed.find(|peer| peer.protection == row.protection) else {
        return diagnosis;
    };
    let service = &peer.name;
    if peer.protection == Protection::Plaintext {
        let note = format!("Its last connection to {service} went past the tunnel in plain text.");
        return diagnosis.with_note(&note, "Bring a core gateway back (ward cluster status).");
    }
    if peer.protection == Protection::PastWard {
        let note = format!(
            "It speaks FTP to {service}: its files use data connections, which this route does \
             not protect or archive."
        );
        let advice = format!(
            "Route the server's passive ports as {service}-data-PORT (docs/reference/routes.md, FTP)."
        );
        return diagnosis.with_note(&note, advice);
    }
    diagnosis
}

fn route_removed(row: &Row, removed: &[Exchange<'_>]) -> Option<Diagnosis> {
    let last = removed.first().filter(|_| row.routes.is_empty())?;
    let service = &last.peer.name;
    let mut why =
        format!("it has no route in the cluster any more; its last one led to {service}.");
    if last.is_still_used() {
        let ago = age(last.peer.last_seen_ms, last.now_ms);
        why += &format!(" A connection had traffic {ago} ago, and may still be open.");
    }
    Some(Diagnosis::bad(
        Cause::NoRoute,
        why,
        Advice::add_route(&row.id, service),
    ))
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
        let advice = Advice::command(
            DeviceTask::Connect,
            "If it is yours, give it a route",
            format!("ward route add ID --from {address} --service SERVICE --listen IP:PORT"),
            ".",
        );
        return Some(Diagnosis::bad(Cause::NotEnrolled, why.trim_end(), advice));
    };
    let state = row.state.label();
    let since = phrases::clock(order.ordered_ms, now_ms);
    Some(Diagnosis::bad(
        Cause::Revoked,
        format!("{state} since {since}: no gateway carries its traffic."),
        format!(
            "To use its id again, enrol it anew (ward device add {} --anew).",
            row.id
        ),
    ))
}

fn without_gateway(group: &str) -> Diagnosis {
    let why = format!("no gateway carries its traffic: those of {group} are revoked.");
    Diagnosis::bad(Cause::RouteFailed, why, enrolment_advice(group))
}

fn contained(row: &Row, unserved: Option<&str>, now_ms: u64) -> Option<Diagnosis> {
    let order = row.containment.as_ref();
    let order = order.filter(|_| row.state == State::Contained)?;
    let since = phrases::clock(order.ordered_ms, now_ms);
    let by = order.by.rsplit('/').next().unwrap_or_default();
    let case = if order.case_id.is_empty() {
        String::new()
    } else {
        format!(" (case {})", order.case_id)
    };
    let effect = if let Some(group) = unserved.filter(|_| !order.settled) {
        format!("the order is unconfirmed, and the revoked gateway of {group} may let it pass")
    } else if order.level == ContainLevel::Restrict {
        format!("it may reach only {}", order.services.join(", "))
    } else {
        "gateways refuse the connections that reach them under its id".to_owned()
    };

    let id = &row.id;
    let mut advice = Advice::release("When its cause is removed, release it", id);
    // The order may also name the ticket of another tool.
    if !order.case_id.is_empty() {
        advice = advice.then(format!(
            "If the case was opened in Ward, use its staged return instead (ward case release CASE \
             --device {id})."
        ));
    }

    Some(Diagnosis::bad(
        Cause::Contained,
        format!("contained since {since} by {by}{case}: {effect}."),
        advice,
    ))
}

fn route_failed(row: &Row) -> Option<Diagnosis> {
    let route = row.routes.iter().find(|route| !route.errors.is_empty())?;
    let (gateway, message) = route.errors.first()?;
    let at = if gateway.is_empty() { "" } else { " at " };
    let service = &route.service;
    let message = message.trim_end_matches('.');

    let edit_route = |before, after| {
        let task = DeviceTask::CorrectRoute { service: None };
        Advice::command(task, before, "ward route edit --help".to_owned(), after)
    };
    let advice = match RouteFault::from_message(message) {
        Some(RouteFault::NoFirewallRules) => {
            Advice::from("On the gateway's host: systemctl enable --now ward-gateway-rules-follow.")
        }
        Some(RouteFault::CablesSwapped) => Advice::from("Swap the box's two cables."),
        Some(RouteFault::HostFirewall) => Advice::from(
            "Change that firewall, or turn it off. The fault ends once packets arrive again.",
        ),
        Some(RouteFault::AddressUnassigned) => {
            Advice::from("On each host of its group: systemctl status keepalived, and ip link.")
        }
        Some(RouteFault::AddressLost) => edit_route(
            "Give the gateway's host that address again, or change the route",
            ".",
        ),
        None => edit_route("Change the route", ", or the gateway's settings."),
    };

    Some(Diagnosis::bad(
        Cause::RouteFailed,
        format!("its route to {service} is not in force{at}{gateway}: {message}."),
        advice,
    ))
}

fn route_pending(row: &Row) -> Option<Diagnosis> {
    // A core that is away stops nothing while another one carries the traffic.
    let is_waiting = |route: &&crate::row::RowRoute| {
        let is_used = row.peers.iter().any(|peer| peer.name == route.service);
        let is_at_no_edge = route.edges().all(|id| route.pending.contains(id));
        is_at_no_edge || !(route.pending.is_empty() || is_used)
    };
    let route = row.routes.iter().find(is_waiting)?;
    let service = &route.service;
    let gateways = route.pending.join(", ");
    Some(Diagnosis::unknown(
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
    Some(Diagnosis::unknown(
        Cause::Absent,
        format!("absent as planned until {until}{colon}{}.", absence.reason),
        Advice::command(
            DeviceTask::EndAbsence,
            "If it is back, end the absence",
            format!("ward device absence {} --end", row.id),
            ".",
        ),
    ))
}

fn never_seen(row: &Row) -> Diagnosis {
    let id = &row.id;
    let Some(route) = row.routes.first() else {
        if let Some(unused) = reverse::never_seen(row) {
            return unused;
        }
        return Diagnosis::bad(
            Cause::NoRoute,
            "it has no route in the cluster, and no gateway has seen it.",
            Advice::add_route(id, "SERVICE"),
        );
    };
    let listen = &route.listen;
    let edge = &route.edge;
    let last_refusal = row
        .observed
        .as_ref()
        .and_then(|seen| seen.last_refusal.as_ref());
    let refused = last_refusal.and_then(|event| event.refused.as_ref());
    if refused.is_some_and(is_of_server) {
        return Diagnosis::unknown(
            Cause::NeverSeen,
            "not known: its former server has refused it, and it has not connected since.",
            "Let the device connect again.",
        );
    }
    let mut own = row.peers.iter().filter(|peer| peer.device_port.is_none());
    let why = match own.find(|peer| peer.conversation.is_none()) {
        Some(peer) => format!(
            "never seen at {edge}: it connects to {}, past Ward.",
            peer.name
        ),
        None if row.peers.iter().any(|peer| peer.conversation.is_some()) => {
            format!("not known: no connection has reached its new route at {listen}.")
        }
        None => format!("never seen: none of its connections has reached {listen} at {edge}."),
    };
    let advice =
        format!("Set {listen} as the device's server, and check the network between them.");
    Diagnosis::unknown(Cause::NeverSeen, why, advice)
}
