//! A positive answer does not hide other evidence about a device's path or its deliveries.

use std::time::Duration;

use collector_api::event::EventKind;
use collector_api::refusal::RefusalReason;
use collector_api::v1;
use inventory::testing::{NOW_MS, Site, refusal};
use inventory::{Field, Gateway, State};
use kms_client::model::{GatewayFault, GatewayRole};

use crate::diagnoses::{site, state_and_diagnosis};

/// The last answer of [`site`] is 4 s old.
#[track_caller]
fn check(site: &Site, events: &[v1::Event], expected: State, text: &str) {
    let (state, found) = state_and_diagnosis(site, events);
    let lines = format!("{} {}", found.why, found.advice);
    assert!(
        state == expected && lines.contains(text),
        "{state:?}: {lines}"
    );
}

fn core(id: &str, without_lease_ms: Option<u64>) -> Gateway {
    Gateway {
        id: id.into(),
        role: GatewayRole::Core,
        without_lease_ms,
        ..Gateway::default()
    }
}

fn add_fault(gateway: &mut Gateway, reason: &str, effect: &str) {
    gateway.faults.push(reason.into());
    gateway.condition.faults.push(GatewayFault {
        reason: reason.into(),
        effect: effect.into(),
        devices: 1,
        lasts: Duration::from_secs(1),
    });
}

fn answers(site: &mut Site) -> &mut v1::Answers {
    site.observed.devices[0].conversations[0]
        .answers
        .as_mut()
        .unwrap()
}

#[test]
fn the_loss_of_the_last_core_ends_an_older_answer() {
    for (away_ms, state, text) in [
        (Some(1_000), State::Failing, "its core gateway core-2"),
        (Some(9_000), State::Active, "Nothing to do"),
        (None, State::Active, "Nothing to do"),
    ] {
        let mut site = site();
        site.declared
            .gateways
            .extend([core("core-1", Some(60_000)), core("core-2", away_ms)]);
        check(&site, &[], state, text);
    }
}

#[test]
fn a_fault_of_the_edge_counts_as_far_as_it_can_concern_the_device() {
    for (is_ready, reason, effect, state) in [
        (false, "CORE_UNREACHABLE", "not_served", State::Failing),
        (false, "NO_CERTIFICATE", "not_served", State::Failing),
        // The verdicts say which routes that concerns.
        (true, "CORE_UNREACHABLE", "partly_served", State::Active),
        (true, "ADDRESS_LOST", "not_served", State::Unconfirmed),
        (true, "NO_CERTIFICATE", "not_served", State::Active),
    ] {
        let mut site = site();
        site.declared.gateways[0].condition.ready = is_ready;
        add_fault(&mut site.declared.gateways[0], reason, effect);
        check(&site, &[], state, "edge-1");
    }
}

#[test]
fn a_later_refusal_of_another_device_counts_if_the_server_has_caused_it() {
    let mut events = [refusal(1, "ct-1", RefusalReason::UpstreamRefused)];
    check(&site(), &events, State::Unconfirmed, "ct-1 was refused");
    events[0].time_ms -= 9_000;
    check(&site(), &events, State::Active, "Nothing to do");
    for (reason, edge, service, state) in [
        (
            RefusalReason::UpstreamTls,
            "edge-2",
            "lab",
            State::Unconfirmed,
        ),
        (RefusalReason::UpstreamTls, "edge-1", "pacs", State::Active),
        (
            RefusalReason::CoreUnreachable,
            "edge-1",
            "lab",
            State::Active,
        ),
        (RefusalReason::Denied, "edge-1", "lab", State::Active),
    ] {
        let mut event = refusal(1, "ct-1", reason);
        event.gateway = edge.into();
        event.refused.as_mut().unwrap().service = service.into();
        check(&site(), &[event], state, "lab");
    }
}

#[test]
fn a_later_rejection_of_another_device_is_named() {
    for (age_ms, text) in [(0, "ct-1 0 s ago (HL7 AR)"), (9_000, "Nothing to do")] {
        let event = v1::Event {
            kind: EventKind::Rejected.to_string(),
            time_ms: NOW_MS - age_ms,
            device_id: "ct-1".into(),
            subject: "lab".into(),
            after: "HL7 AR".into(),
            ..v1::Event::default()
        };
        check(&site(), &[event], State::Active, text);
    }
}

#[test]
fn probes_and_deliveries_are_told_apart() {
    let mut site = site();
    answers(&mut site).delivered_ms = 0;
    let status = state_and_diagnosis(&site, &[]).1.status;
    assert!(status.is_good() && status.to_string().contains("only a login"));
    site.observed.devices[0].conversations[0].message_kinds = vec!["C-STORE".into()];
    check(&site, &[], State::Unconfirmed, "No C-STORE");
    answers(&mut site).delivered_ms = NOW_MS - 9_000;
    answers(&mut site).unaccepted_ms = NOW_MS - 5_000;
    check(&site, &[], State::Unconfirmed, "is not positive");
    answers(&mut site).delivered_ms = NOW_MS;
    check(&site, &[], State::Active, "Nothing to do");
    answers(&mut site).rejecting = true;
    answers(&mut site).rejects_only_probes = true;
    check(&site, &[], State::Failing, "accepted its data 0 s ago, but");
}

#[test]
fn a_disabled_key_concerns_only_its_device() {
    for (disabled, affected, state, text) in [
        ("ct-2", 1, State::Failing, "does not archive it"),
        ("ct-1", 1, State::Active, "Nothing to do"),
        ("ct-1", 2, State::Active, "does not archive some"),
    ] {
        let mut site = site();
        let mut core = core("core-1", None);
        add_fault(&mut core, "NO_DATA_KEY", "not_archived");
        core.condition.faults[0].devices = affected;
        core.disabled_keys.insert(disabled.into());
        // A gap with another cause shows nothing.
        site.observed.devices[0].last_archive_gap_ms = if affected == 1 { NOW_MS } else { 0 };
        site.declared.gateways.push(core);
        check(&site, &[], state, text);
    }
}

#[test]
fn a_connection_that_outlives_its_route_is_named() {
    let mut site = site();
    answers(&mut site).cluster_route = true;
    site.declared.routes[0].0.service = "new-lab".into();
    check(&site, &[], State::Unconfirmed, "--end-connections");
    site.declared.routes[0].1.changed_ms = NOW_MS;
    check(&site, &[], State::Idle, "has reached its new route");
    site.declared.routes.clear();
    check(&site, &[], State::Failing, "may still be open");
}

#[test]
fn a_connection_from_before_a_change_is_evidence_until_it_ends() {
    let mut site = site();
    site.declared.routes[0].1.changed_ms = NOW_MS - 60_000;
    answers(&mut site).opened_ms = NOW_MS - 90_000;
    check(&site, &[], State::Active, "not tried yet");
    answers(&mut site).closed = true;
    check(&site, &[], State::Unconfirmed, "That connection has ended");
    answers(&mut site).opened_ms = NOW_MS - 5_000;
    check(&site, &[], State::Active, "Nothing to do");
}

#[test]
fn a_host_with_another_mac_address_is_named_and_hides_no_refusal() {
    let mut site = Site::new();
    site.enroll("ct-2", &[(Field::Mac, "00:a0:37:00:00:01")]);
    site.route("ct-2");
    site.see("ct-2", "CT");
    for (mac, is_denied, state, text) in [
        ("00:a0:37:00:00:02", false, State::Active, "another MAC"),
        ("00:a0:37:00:00:02", true, State::Refused, "10.3.0.88"),
        ("00:a0:37:00:00:01", false, State::Refused, "10.3.0.88"),
        ("", false, State::Refused, "10.3.0.88"),
    ] {
        let mut event = refusal(2, "ct-2", RefusalReason::SourceNotPermitted);
        event.refused.as_mut().unwrap().source_mac = mac.into();
        site.observed.devices[0].last_refusal = Some(event.clone().into());
        let mut events = vec![event];
        events.extend(is_denied.then(|| refusal(1, "ct-2", RefusalReason::Denied)));
        check(&site, &events, state, text);
    }
}

#[test]
fn a_refusal_of_a_server_ends_with_a_change_of_its_service() {
    let event = refusal(1, "ct-2", RefusalReason::UpstreamRefused);
    for (changed_ms, state, text) in [
        (NOW_MS - 60_000, State::Refused, "refuses connections"),
        (NOW_MS, State::Idle, "was changed at"),
    ] {
        let mut site = site();
        site.observed.devices[0].last_refusal = Some(event.clone().into());
        let service = serde_json::json!({"name": "lab", "protocol": "hl7", "upstream": "lab:2575"});
        let mut status = site.declared.routes[0].1.clone();
        status.changed_ms = changed_ms;
        let service = serde_json::from_value(service).unwrap();
        site.declared.services.push((service, status));
        check(&site, std::slice::from_ref(&event), state, text);
        site.observed.devices[0].conversations.clear();
        let why = state_and_diagnosis(&site, &[]).1.why;
        assert_eq!(
            why.contains("its former server"),
            state == State::Idle,
            "{why}"
        );
    }
}
