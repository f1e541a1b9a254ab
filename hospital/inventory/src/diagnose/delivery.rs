//! What the gateways' verdicts on its routes say of a device (ADR 0111). They need no collector.

use collector_api::refusal::RefusalReason;
use collector_api::v1;
use common::text::first_of;
use common::time::rounded;
use kms_client::model::GatewayRole;
use routes::delivery::{DeliveryState, PORT_BLOCKED, PORT_UNREACHABLE};

use super::advice::{Advice, DeviceTask};
use super::diagnosis::{Cause, Diagnosis};
use super::{Diagnoser, refusal};
use crate::phrases::clock;
use crate::route_verdict::RouteVerdict;
use crate::row::Row;

impl Diagnoser<'_> {
    /// A route that does not deliver replaces good and unknown news. A known fault has more detail,
    /// so it stays in front.
    pub(super) fn with_verdicts(&self, known: Diagnosis, row: &Row) -> Diagnosis {
        if !row.is_in_service() || known.cause == Cause::Absent {
            return known;
        }

        let mut faults = row.undelivered_routes();
        let Some(first) = faults.next() else {
            return known;
        };

        let found = self.undelivered(row, first);
        // A route of a settings file is known only by its verdict.
        let diagnosis = if !known.status.is_bad() || known.cause == Cause::NoRoute {
            found
        } else if !found.reason.is_empty() && known.reason == found.reason {
            known
        } else {
            known.with_note(&format!("Also, {}", found.why), found.advice)
        };

        let others: Vec<_> = faults.map(|verdict| &verdict.service).collect();
        if others.is_empty() {
            return diagnosis;
        }
        let note = format!("Not delivering either: {}.", first_of(&others, NAMES_SHOWN));
        diagnosis.with_note(&note, Advice::default())
    }

    fn undelivered(&self, row: &Row, verdict: &RouteVerdict) -> Diagnosis {
        let service = &verdict.service;
        let gateway = &verdict.gateway;
        let since = clock(verdict.since_ms, self.now_ms);

        // A core judges only reverse routes.
        let judge = self.gateway(gateway);
        let is_reverse = judge.is_some_and(|it| it.gateway.role == GatewayRole::Core);
        let route = if is_reverse {
            format!("its reverse route {service}")
        } else {
            format!("its route to {service}")
        };

        if verdict.state == DeliveryState::Quiet {
            let usual = rounded(verdict.usual_pause.unwrap_or_default());
            let why = format!(
                "quiet since {since}: {gateway} has got nothing of it on {route}, and it usually \
                 pauses for at most {usual}."
            );
            return Diagnosis::bad(Cause::Quiet, why, check_device(&row.id));
        }

        let (cause, advice) = explain(row, verdict, is_reverse);
        let why = format!("{route} has failed at {gateway} since {since}: {cause}.");
        Diagnosis {
            reason: verdict.reason.clone(),
            ..Diagnosis::bad(Cause::NotDelivered, why, advice)
        }
    }
}

/// A message that reaches its server may still be rejected there, so that is no good news.
pub(super) fn without_collector(row: &Row) -> Diagnosis {
    let verdicts = row.route_verdicts.iter();
    let delivering = verdicts.filter(|verdict| verdict.state == DeliveryState::Delivering);
    let services: Vec<_> = delivering.map(|verdict| &verdict.service).collect();

    let mut by_class = row.route_verdicts.iter().flat_map(|it| &it.of_life_support);
    let routes = if let Some(quiet) = by_class.find(|it| it.state == DeliveryState::Quiet) {
        format!("it has an unusual pause on its route to {}", quiet.service)
    } else if !services.is_empty() {
        let services = first_of(&services, NAMES_SHOWN);
        format!("its traffic for {services} is delivered")
    } else if row.routes.is_empty() {
        "the cluster shows no route of it".to_owned()
    } else {
        "its routes are in force".to_owned()
    };

    Diagnosis::unknown(
        Cause::NotObserved,
        format!("not known: {routes}, and no collector says what its gateway has seen."),
        "Look at the gateway's log, or at its open connections (ward gateway flows --config FILE, \
         on its host).",
    )
}

fn check_device(id: &str) -> Advice {
    Advice::command(
        DeviceTask::PlanAbsence,
        "Check its power, its cable and the firewall of its gateway's host, or plan its absence",
        format!("ward device absence {id} --for 7d"),
        ".",
    )
}

/// Why the route fails, and what to do. Most reasons are also those of refusals.
fn explain(row: &Row, verdict: &RouteVerdict, is_reverse: bool) -> (String, Advice) {
    let reason = match (verdict.reason.as_str(), is_reverse) {
        ("UPSTREAM_CLOSED", _) => {
            let cause = "the receiver ends each connection without an answer";
            let advice = "Read the reason in the receiver's log, and check the route's protocol.";
            return (cause.to_owned(), advice.into());
        }
        ("UPSTREAM_SILENT", _) => {
            let cause = "the receiver has stopped answering, although its host takes the messages";
            let advice = "Check whether the receiver's program hangs, and read its log.";
            return (cause.to_owned(), advice.into());
        }
        (PORT_BLOCKED | PORT_UNREACHABLE, _) => {
            let cause = "the other edge gateway does not reach its port";
            let advice = "Open that port in the firewall of the edge's host, for the device and \
                for the other edge.";
            return (cause.to_owned(), advice.into());
        }
        ("SOURCE_DENIED", false) => {
            let cause = "the address that connects is not permitted";
            let advice = "Compare the device's address with `from` of its route and its service.";
            return (cause.to_owned(), advice.into());
        }
        ("SOURCE_DENIED", true) => RefusalReason::ServerSourceNotPermitted.as_str(),
        ("UPSTREAM_REFUSED" | "UPSTREAM_UNREACHABLE" | "NO_ANSWER", true) => {
            RefusalReason::DeviceUnreachable.as_str()
        }
        ("NO_ANSWER", false) => RefusalReason::UpstreamUnreachable.as_str(),
        ("REFUSED_BY_RULES", _) => RefusalReason::MessageRefused.as_str(),
        (other, _) => other,
    };

    let refused = v1::Refused {
        reason: reason.to_owned(),
        service: verdict.service.clone(),
        ..v1::Refused::default()
    };
    let route = row.routes.iter().find(|it| it.service == verdict.service);
    refusal::explain(row, route, &refused)
}

const NAMES_SHOWN: usize = 3;
