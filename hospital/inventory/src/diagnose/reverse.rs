//! Why servers do not reach a device through its reverse routes in the cluster.

use std::net::IpAddr;

use collector_api::refusal::RefusalReason;
use collector_api::v1;

use super::diagnosis::{Cause, Diagnosis};
use crate::row::Row;

pub(super) fn failed(row: &Row) -> Option<Diagnosis> {
    let mut routes = row.reverse_routes.iter();
    let reverse = routes.find(|it| !it.errors.is_empty())?;
    let (gateway, message) = reverse.errors.first()?;
    let service = &reverse.route.service;
    let message = message.trim_end_matches('.');
    Some(Diagnosis::bad(
        Cause::RouteFailed,
        format!("its reverse route {service} is not in force at {gateway}: {message}."),
        "Change the route (ward route edit --help), or the gateway's settings.",
    ))
}

/// A core that is away stops nothing while servers use another one.
pub(super) fn pending(row: &Row) -> Option<Diagnosis> {
    let mut routes = row.reverse_routes.iter();
    let reverse = routes.find(|reverse| {
        let mut cores = reverse.route.listeners.keys();
        let is_edge = |id: &String| !reverse.route.listeners.contains_key(id);
        reverse.pending.iter().any(is_edge) || cores.all(|core| reverse.pending.contains(core))
    })?;
    let service = &reverse.route.service;
    let gateways = reverse.pending.join(", ");
    Some(Diagnosis::unknown(
        Cause::RoutePending,
        format!("its reverse route {service} is not applied yet by {gateways}."),
        "If that lasts more than a few seconds, check the gateways (ward cluster status).",
    ))
}

/// For a device that has no route in the other direction.
pub(super) fn never_seen(row: &Row) -> Option<Diagnosis> {
    let route = &row.reverse_routes.first()?.route;
    let listeners = route.listeners_text();
    let from = route.from.join(", ");
    Some(Diagnosis::unknown(
        Cause::NeverSeen,
        format!(
            "not known: no server has reached it through its reverse route {}.",
            route.service
        ),
        format!("Let the server connect to {listeners}, from {from}."),
    ))
}

/// What to do about a refusal, where the advice for a route in gateway.toml would be wrong.
pub(super) fn advice(row: &Row, refused: &v1::Refused) -> Option<String> {
    let mut routes = row.reverse_routes.iter().map(|it| &it.route);
    let route = routes.find(|it| it.service == refused.service)?;
    let edit = format!("ward route edit {} --service {}", row.id, route.service);
    if refused.is(RefusalReason::DeviceUnreachable) {
        Some(format!(
            "Check that the device is on and listens at {}, or correct that ({edit} --target \
             IP:PORT).",
            route.target
        ))
    } else if refused.is(RefusalReason::ServerSourceNotPermitted) {
        Some(format!("Change `from` of the route ({edit} --from IP)."))
    } else {
        refused
            .is(RefusalReason::EdgeUnreachable)
            .then(|| format!("Check that {} runs (ward cluster status).", route.edge))
    }
}

/// The target may answer everybody else, since another host has taken its address.
pub(super) fn with_box_port(diagnosis: Diagnosis, row: &Row) -> Diagnosis {
    let is_unreachable = diagnosis.reason == RefusalReason::DeviceUnreachable.as_str();
    if !is_unreachable || !row.coverage.has_box() {
        return diagnosis;
    }

    diagnosis.with_note(
        "Its box delivers only by the device's port, and the target may no longer be there.",
        "Check the device's cable and address.",
    )
}

/// Names a target that is not where the device was last seen, if the device may not be reached.
pub(super) fn with_other_address(diagnosis: Diagnosis, row: &Row) -> Diagnosis {
    let is_suspect = diagnosis.cause == Cause::Unconfirmed
        || diagnosis.reason == RefusalReason::DeviceUnreachable.as_str();
    let Some(address) = row.address.parse::<IpAddr>().ok().filter(|_| is_suspect) else {
        return diagnosis;
    };
    let mut routes = row.reverse_routes.iter().map(|it| &it.route);
    let Some(route) = routes.find(|it| it.target.ip() != address) else {
        return diagnosis;
    };
    let id = &row.id;
    let service = &route.service;
    let mut target = route.target;
    let note = format!(
        "It was last seen at {address}, but its reverse route {service} leads to {target}."
    );
    target.set_ip(address);
    let advice =
        format!("If it has moved: ward route edit {id} --service {service} --target {target}.");
    diagnosis.with_note(&note, advice)
}

#[cfg(test)]
mod tests {
    use kms_client::model::ReverseRoute;

    use super::*;
    use crate::row::RowReverseRoute;

    #[test]
    fn a_device_that_has_moved_gets_the_command_for_its_target() {
        let route = ReverseRoute {
            device: "mon-1".into(),
            service: "snmp".into(),
            protocol: "udp".into(),
            edge: "edge-1".into(),
            target: ([10, 20, 0, 64], 161).into(),
            listeners: [].into(),
            from: Vec::new(),
            replay_kib: None,
            tcp_user_timeout_seconds: None,
        };
        let mut row = Row {
            id: "mon-1".into(),
            reverse_routes: vec![RowReverseRoute {
                route,
                pending: Vec::new(),
                errors: Vec::new(),
            }],
            ..Row::default()
        };
        let refused = v1::Refused {
            reason: RefusalReason::DeviceUnreachable.as_str().into(),
            service: "snmp".into(),
            ..v1::Refused::default()
        };
        let edit = "ward route edit mon-1 --service snmp --target";
        assert!(advice(&row, &refused).unwrap().contains(edit));
        for (address, has_moved) in [("10.20.0.64", false), ("10.20.0.77", true)] {
            row.address = address.into();
            let found = with_other_address(Diagnosis::unknown(Cause::Unconfirmed, "", ""), &row);
            assert_eq!(found.why.contains("last seen at"), has_moved);
            let command = format!("{edit} {address}:161");
            assert_eq!(found.advice.to_string().contains(&command), has_moved);
        }
    }
}
