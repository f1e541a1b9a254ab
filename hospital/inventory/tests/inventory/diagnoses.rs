//! One line why, and one what to do.

use collector_api::refusal::RefusalReason;
use collector_api::v1;
use common::time::DAY_MS;
use inventory::testing::{NOW_MS, Site, conversation, refusal};
use inventory::{AdviceStep, Cause, DeviceTask, Diagnosis, Observed, Protection, Snapshot, State};
use kms_client::model::{ContainLevel, DeviceState, GatewayRole};
use strum::IntoEnumIterator;

/// `ct-2`, with a route and traffic.
pub(crate) fn site() -> Site {
    let mut site = Site::new();
    site.enroll("ct-2", &[]);
    site.route("ct-2");
    site.see("ct-2", "CT");
    site
}

fn diagnose(site: &Site, events: &[v1::Event]) -> Diagnosis {
    state_and_diagnosis(site, events).1
}

/// Checks that the list and the diagnosis agree.
pub(crate) fn state_and_diagnosis(site: &Site, events: &[v1::Event]) -> (State, Diagnosis) {
    let observed = Observed {
        refusals: events.to_vec(),
        ..site.observed.clone()
    };
    let snapshot = Snapshot::join(&site.declared, &observed);
    let row = snapshot.row("ct-2").unwrap();
    let found = snapshot.diagnose(row);
    let is_well = matches!(row.state, State::Active | State::New);
    assert_eq!(is_well, found.status.is_good(), "{found:?}");
    (row.state, found)
}

/// The last of the events is the device's last refusal.
fn refused(events: &[v1::Event]) -> Diagnosis {
    let mut site = site();
    site.observed.devices[0].last_refusal = events.last().cloned().map(Box::new);
    diagnose(&site, events)
}

#[test]
fn a_wrong_source_is_counted_and_compared_with_the_route() {
    let mut events = [0, 1, 2, 3].map(|id| refusal(id, "ct-2", RefusalReason::SourceNotPermitted));
    // Before the device last got through.
    events[0].time_ms = NOW_MS - 60_000;
    let Diagnosis { why, advice, .. } = refused(&events);
    assert!(why.starts_with("refused 3 times since "), "{why}");
    let end = " at edge-1: it comes from 10.3.0.88, its route permits 10.3.0.80/29.";
    assert!(why.ends_with(end), "{why}");
    let expected =
        "Change `from` of the route (ward route edit ct-2 --from IP), or the device's address.";
    assert_eq!(advice.to_string(), expected);

    events[3].refused.as_mut().unwrap().source = "10.3.0.81".into();
    assert_eq!(
        refused(&events).advice.to_string(),
        "Let the device connect again."
    );
}

#[test]
fn every_reason_of_a_gateway_has_sentences_of_its_own() {
    let reasons = RefusalReason::iter().filter(|it| *it != RefusalReason::DeviceContained);
    for reason in reasons.map(RefusalReason::as_str) {
        let diagnosis = refused(&[refusal(1, "ct-2", reason)]);
        let text = format!("{} {}", diagnosis.why, diagnosis.advice);
        assert_eq!(
            (diagnosis.cause, &*diagnosis.reason),
            (Cause::Refused, reason)
        );
        assert!(
            !text.contains(['{', '\n']) && !text.contains(reason),
            "{text}"
        );
    }
    assert!(
        refused(&[refusal(1, "ct-2", "NEWER")])
            .why
            .contains("NEWER")
    );
}

#[test]
fn an_alert_about_a_certificate_concerns_that_of_the_gateway() {
    use RefusalReason::{DeviceTls, UpstreamTls};
    let alert = |name| format!("the handshake failed: TLS failed: received fatal alert: {name}");

    for (reason, detail, own) in [
        (DeviceTls, alert("CertificateExpired"), Some("edge")),
        (DeviceTls, alert("UnknownCA"), Some("edge")),
        (UpstreamTls, alert("BadCertificate"), Some("core")),
        (DeviceTls, alert("ProtocolVersion"), None),
        (DeviceTls, "invalid peer certificate: Expired".into(), None),
    ] {
        let mut event = refusal(1, "ct-2", reason);
        event.refused.as_mut().unwrap().detail = detail;
        let found = refused(&[event]);

        let expected = own.map_or("handshake with it failed".to_owned(), |role| {
            format!("does not accept the {role} gateway's own certificate")
        });
        assert!(found.why.contains(&expected), "{found:?}");
        let blames_device = found.advice.to_string().contains("Check its certificate");
        assert_eq!(blames_device, own.is_none(), "{found:?}");
    }
}

#[test]
fn an_answer_that_is_not_reported_is_first_awaited() {
    let mut site = site();
    site.observed.devices[0].conversations[0].answers = None;

    let found = diagnose(&site, &[]);
    assert!(
        found.why.contains("may not have reported the answer yet"),
        "{found:?}"
    );
    assert!(
        found
            .advice
            .to_string()
            .starts_with("Ask again in a few seconds")
    );
}

#[test]
fn a_refusal_of_a_core_has_its_detail_and_is_counted_once() {
    let mut events = [1, 2].map(|id| refusal(id, "ct-2", RefusalReason::UpstreamRefused));
    events[0].gateway = "core-1".into();
    events[0].refused.as_mut().unwrap().detail = "10.30.0.7:2575".into();
    let why = refused(&events).why;
    assert!(why.starts_with("refused once"), "{why}");
    assert!(
        why.contains("at core-1") && why.contains("10.30.0.7:2575"),
        "{why}"
    );
}

#[test]
fn lost_datagrams_are_named_despite_later_traffic() {
    let mut site = site();
    let mut traffic = conversation("lab", 1, NOW_MS);
    traffic.id.as_mut().unwrap().protocol = "udp".into();
    traffic.answers.as_mut().unwrap().accepted_ms = 0;
    site.observed.devices[0].conversations[0] = traffic;

    let dropped = diagnose(&site, &[refusal(1, "ct-2", RefusalReason::AnswerDropped)]);
    assert!(dropped.why.contains("were dropped"), "{}", dropped.why);
    assert!(dropped.advice.to_string().contains("answer_ports"));

    let mut events = [refusal(1, "ct-2", RefusalReason::UpstreamUnreachable)];
    let why = diagnose(&site, &events).why;
    assert!(why.contains("lost datagrams"), "{why}");
    events[0].time_ms -= DAY_MS;
    let Diagnosis { why, advice, .. } = diagnose(&site, &events);
    assert!(!why.contains("lost datagrams"), "{why}");
    assert!(
        advice.to_string().contains("ward_datagrams_dropped_total"),
        "{advice}"
    );
}

#[test]
fn refused_messages_count_despite_later_traffic_until_the_route_changes() {
    let events = [1, 2].map(|id| refusal(id, "ct-2", RefusalReason::MessageRefused));
    let mut site = site();
    site.observed.devices[0].conversations[0] = conversation("lab", 1, NOW_MS);
    let why = diagnose(&site, &events).why;
    assert!(
        why.starts_with("refused 2 times") && why.contains("message"),
        "{why}"
    );
    let read_twice = [events.clone(), events.clone()].concat();
    let (state, found) = state_and_diagnosis(&site, &read_twice);
    assert_eq!((state, found.why), (State::Failing, why));
    let mut misdated = events[0].clone();
    misdated.time_ms += 3_600_000;
    assert_eq!(diagnose(&site, &[misdated]).cause, Cause::None);
    site.declared.routes[0].1.changed_ms = NOW_MS;
    assert_eq!(diagnose(&site, &events).cause, Cause::None);
}

#[test]
fn each_refused_kind_is_named_and_a_rule_is_advised_only_where_one_can_help() {
    let event = |id, detail: &str| {
        let mut event = refusal(id, "ct-2", RefusalReason::MessageRefused);
        event.refused.as_mut().unwrap().detail = detail.into();
        event
    };
    let kinds = ["sop_classes: C-FIND-RQ 1.2", "sop_classes: C-ECHO-RQ 1.1"];
    let Diagnosis { why, advice, .. } = refused(&[event(1, kinds[0]), event(2, kinds[1])]);
    assert!(why.starts_with("refused 2 times"), "{why}");
    assert!(kinds.iter().all(|kind| why.contains(kind)), "{why}");
    assert!(
        advice.to_string().starts_with("Decide for each kind"),
        "{advice}"
    );
    for detail in ["malformed", "too_large", "no_room", "bug", kinds[0]] {
        let advice = refused(&[event(1, detail)]).advice.to_string();
        assert_eq!(advice.contains("--allow"), detail == kinds[0], "{advice}");
    }
}

#[test]
fn a_message_refused_before_the_edge_had_the_change_counts_until_one_is_accepted() {
    let mut event = refusal(1, "ct-2", RefusalReason::MessageRefused);
    event.time_ms = NOW_MS - 2_000;
    for (changed_before_ms, accepted_ms, expected) in [
        (100, NOW_MS, Cause::None),
        (100, NOW_MS - 3_000, Cause::Refused),
        (6_000, NOW_MS, Cause::Refused),
    ] {
        let mut site = site();
        site.declared.routes[0].1.changed_ms = event.time_ms - changed_before_ms;
        let mut traffic = conversation("lab", 1, NOW_MS);
        traffic.answers.as_mut().unwrap().accepted_ms = accepted_ms;
        site.observed.devices[0].conversations[0] = traffic;
        let found = diagnose(&site, std::slice::from_ref(&event));
        assert_eq!(found.cause, expected, "{found:?}");
    }
}

#[test]
fn a_refusal_at_a_shared_listener_is_only_probably_that_of_a_device() {
    let events = [refusal(1, "", RefusalReason::SourceNotPermitted)];
    let mut site = site();
    assert_eq!(diagnose(&site, &events).cause, Cause::None);
    assert!(
        diagnose(&site, &events)
            .why
            .contains("unknown address 10.3.0.88")
    );
    site.observed.devices[0].conversations[0] = conversation("lab", 1, NOW_MS - 9_000);
    assert!(diagnose(&site, &events).why.starts_with("probably refused"));
    let mut misdated = events.clone();
    misdated[0].time_ms += 3_600_000;
    assert!(!diagnose(&site, &misdated).why.contains("10.3.0.88"));
    site.observed.devices.clear();
    let why = diagnose(&site, &events).why;
    assert!(
        why.starts_with("probably refused") && why.contains("10.3.0.88"),
        "{why}"
    );
}

#[test]
fn a_refused_address_that_another_device_has_got_since_is_not_blamed() {
    let events = [refusal(1, "", RefusalReason::SourceNotPermitted)];
    let mut site = site();
    site.observed.devices.clear();
    let mut other = site.declared.routes[0].clone();
    (other.0.device, other.0.from) = ("ct-3".into(), vec!["10.3.0.88".into()]);
    site.declared.routes.push(other);
    let why = diagnose(&site, &events).why;
    assert!(!why.contains("10.3.0.88"), "{why}");
    site.declared.routes[1].0.edge = "another-edge".into();
    let why = diagnose(&site, &events).why;
    assert!(why.contains("10.3.0.88"), "{why}");
}

#[test]
fn an_unknown_address_is_a_failure_only_with_the_mac_address_of_the_device() {
    let own = "00:09:fb:00:00:01";
    let other = "00:09:fb:00:00:02";
    for (pause_s, macs, expected, text) in [
        (4, &[""][..], State::Active, "unknown address 10.3.0.88."),
        (9, &[""], State::Idle, "probably refused"),
        (9, &[other], State::Active, "another MAC address"),
        (9, &["", other], State::Idle, "probably refused"),
        (4, &[own, other, ""], State::Refused, "comes from 10.3.0.88"),
        (0, &[own], State::Active, "gets through"),
    ] {
        let mut site = site();
        let mut daily = conversation("backup", 1, NOW_MS - 60_000);
        daily.answers.as_mut().unwrap().usual_pause_ms = DAY_MS;
        let device = &mut site.observed.devices[0];
        device.mac = own.into();
        device.conversations = vec![conversation("lab", 1, NOW_MS - pause_s * 1_000), daily];
        let events = macs.iter().zip(1..).map(|(mac, id)| {
            let mut event = refusal(id, "", RefusalReason::SourceNotPermitted);
            event.refused.as_mut().unwrap().source_mac = (*mac).into();
            event
        });
        let (state, found) = state_and_diagnosis(&site, &Vec::from_iter(events));
        assert_eq!(state, expected, "{found:?}");
        assert_eq!(found.status.is_bad(), state == State::Refused);
        assert!(found.why.contains(text), "{found:?}");
    }
}

#[test]
fn a_scan_does_not_excuse_a_silent_device_and_is_only_named_after_a_day() {
    let mut site = site();
    let mut scan = [refusal(1, "", RefusalReason::SourceNotPermitted)];
    site.observed.devices[0].conversations[0] = conversation("lab", 1, NOW_MS - 2 * DAY_MS);
    site.observed.devices[0].silent_since_ms = 1;
    assert!(diagnose(&site, &scan).status.is_bad());
    scan[0].time_ms -= DAY_MS;
    let why = diagnose(&site, &scan).why;
    assert!(
        why.starts_with("silent") && why.contains("10.3.0.88"),
        "{why}"
    );
}

#[test]
fn traffic_in_one_direction_is_not_described_as_a_fault() {
    for (times_ms, seen) in [
        ((NOW_MS, 0), "sent bytes to"),
        ((0, NOW_MS), "received bytes from"),
    ] {
        let mut site = site();
        let mut data = conversation("ecg-data", 1, NOW_MS);
        data.id.as_mut().unwrap().protocol = "tcp".into();
        let answers = data.answers.insert(v1::Answers::default());
        (answers.sent_ms, answers.received_ms) = times_ms;
        site.observed.devices[0].conversations = vec![data];
        let expected = format!(
            "not confirmed: it {seen} ecg-data 0 s ago (one-way traffic). Ward cannot read the \
             answers on a tcp route."
        );
        assert_eq!(diagnose(&site, &[]).why, expected);
    }
}

#[test]
fn an_order_is_unconfirmed_while_it_is_pending_or_the_edge_may_lack_its_rules() {
    for (is_settled, without_lease_ms, reported_devices, fault, expected) in [
        (true, None, 1, "NO_DATA_KEY", false),
        (false, None, 1, "NO_DATA_KEY", true),
        (true, Some(1), 1, "NO_DATA_KEY", false),
        (true, Some(1), 0, "NO_DATA_KEY", true),
        (true, Some(1), 1, "NO_FIREWALL_RULES", true),
        (true, None, 1, "NO_FIREWALL_RULES", true),
    ] {
        let mut site = site();
        let edge = &mut site.declared.gateways[0];
        (edge.without_lease_ms, edge.faults) = (without_lease_ms, vec![fault.into()]);
        edge.condition.devices = reported_devices;
        assert!(!site.row("ct-2").is_order_unconfirmed);
        let order = &mut site.declared.devices[0].containment;
        (order.level, order.settled) = (ContainLevel::Isolate, is_settled);
        assert_eq!(site.row("ct-2").is_order_unconfirmed, expected);
    }
}

#[test]
fn a_gateway_with_an_unconfirmed_lease_is_neither_healthy_nor_off() {
    let mut site = site();
    let of_gateways = |site: &Site| {
        let all = site.snapshot().attention().into_iter();
        let own = all.filter(|item| item.kind == inventory::AttentionKind::Gateway);
        own.map(|item| item.urgent).collect::<Vec<_>>()
    };
    assert!(of_gateways(&site).is_empty());

    site.declared.gateways[0].is_lease_unconfirmed = true;
    assert_eq!(of_gateways(&site), [false]);

    let order = &mut site.declared.devices[0].containment;
    order.level = ContainLevel::Isolate;
    order.settled = false;
    assert!(diagnose(&site, &[]).why.contains("may not know"));
}

#[test]
fn advice_names_the_task_of_its_command() {
    let first_task = |diagnosis: Diagnosis| match diagnosis.advice.steps().first()? {
        AdviceStep::Command { task, .. } => Some(task.clone()),
        AdviceStep::Text(_) => None,
    };
    let mut site = site();
    assert_eq!(diagnose(&site, &[]).advice.steps(), []);

    let service = Some(site.row("ct-2").routes[0].service.clone());
    for (reason, task) in [
        (
            RefusalReason::SourceNotPermitted,
            Some(DeviceTask::CorrectRoute { service }),
        ),
        (RefusalReason::MessageRefused, None),
    ] {
        assert_eq!(first_task(refused(&[refusal(1, "ct-2", reason)])), task);
    }

    site.declared.devices[0].containment.level = ContainLevel::Isolate;
    assert_eq!(first_task(diagnose(&site, &[])), Some(DeviceTask::Release));
}

#[test]
fn only_the_order_of_a_case_is_referred_to_the_staged_return() {
    for (case_id, is_referred) in [("", false), ("2027-003", true)] {
        let mut site = site();
        let order = &mut site.declared.devices[0].containment;
        order.level = ContainLevel::Isolate;
        order.case_id = case_id.to_owned();

        let advice = diagnose(&site, &[]).advice.to_string();
        assert_eq!(advice.contains("CASE"), is_referred, "{advice}");
    }
}

#[test]
fn a_shared_identity_explains_a_pending_route() {
    let mut site = site();
    let edge = &mut site.declared.gateways[0];
    edge.faults = vec!["IDENTITY_SHARED".to_owned()];
    let id = edge.id.clone();
    site.declared.routes[0].1.pending.push(id);

    let found = diagnose(&site, &[]);
    assert!(found.why.starts_with("not known: several"), "{found:?}");
    assert!(found.advice.to_string().contains("confirm-gateway-off"));
}

#[test]
fn every_other_cause_is_named() {
    let check = |change: &dyn Fn(&mut Site), cause, text: &str| {
        let mut site = site();
        change(&mut site);
        let diagnosis = diagnose(&site, &[]);
        let lines = format!("{} {}", diagnosis.why, diagnosis.advice);
        assert!(
            diagnosis.cause == cause && lines.contains(text),
            "{diagnosis:?}"
        );
    };
    check(&|_| {}, Cause::None, "lab answered positively 4 s ago");
    check(
        &|it| it.observed.devices.clear(),
        Cause::NeverSeen,
        "10.3.0.1:2575",
    );
    check(
        &|it| it.observed = Observed::default(),
        Cause::NotObserved,
        "in force",
    );
    let silent = |it: &mut Site| it.observed.devices[0].silent_since_ms = 1;
    check(&silent, Cause::Silent, "ward device absence ct-2");
    let no_route = |it: &mut Site| (it.declared.routes, it.observed.devices) = (vec![], vec![]);
    check(&no_route, Cause::NoRoute, "ward route add ct-2");
    let pending = |it: &mut Site| it.declared.routes[0].1.pending.push("edge-1".into());
    check(&pending, Cause::RoutePending, "edge-1");
    let error = ("edge-1".to_owned(), "the port is in use".to_owned());
    let failed = |it: &mut Site| it.declared.routes[0].1.errors.push(error.clone());
    check(&failed, Cause::RouteFailed, "at edge-1: the port is in use");
    let isolate = |it: &mut Site| it.declared.devices[0].containment.level = ContainLevel::Isolate;
    check(&isolate, Cause::Contained, "ward device release ct-2");
    let revoke = |it: &mut Site| it.declared.devices[0].state = DeviceState::Revoked;
    check(&revoke, Cause::Revoked, "--anew");
    let stopped = |it: &mut Site| it.observed.status.reporters[0].reporting = false;
    check(
        &stopped,
        Cause::GatewayNotReporting,
        "has not reported since",
    );
    let never = |it: &mut Site| it.observed.status.reporters.clear();
    check(&never, Cause::GatewayNotReporting, "[collector]");
}

#[test]
fn a_device_that_gets_through_without_a_data_key_is_not_archived() {
    let mut site = site();
    site.declared.gateways.push(inventory::Gateway {
        id: "core-9".to_owned(),
        faults: vec!["NO_DATA_KEY".to_owned()],
        ..inventory::Gateway::default()
    });
    for (core, gap_ms, cause, advice) in [
        ("core-1", 0, Cause::None, "Nothing to do"),
        ("core-9", 0, Cause::None, "device/ct-2"),
        ("core-9", NOW_MS, Cause::NotArchived, "device/ct-2"),
    ] {
        let device = &mut site.observed.devices[0];
        device.conversations[0].core = core.to_owned();
        device.last_archive_gap_ms = gap_ms;
        let found = diagnose(&site, &[]);
        assert_eq!(found.cause, cause);
        assert!(found.advice.to_string().contains(advice), "{found:?}");
    }
}

#[test]
fn a_device_without_payloads_says_so_and_is_spared_the_faults_of_the_archive() {
    for (omitted, cause) in [("ct-2", Cause::None), ("ct-3", Cause::NotArchived)] {
        let mut site = site();
        site.declared.gateways.push(inventory::Gateway {
            id: "core-9".to_owned(),
            role: GatewayRole::Core,
            faults: vec!["ARCHIVE_STALLED".to_owned()],
            without_payloads: [omitted.to_owned()].into(),
            ..inventory::Gateway::default()
        });
        let device = &mut site.observed.devices[0];
        device.conversations[0].core = "core-9".to_owned();
        device.last_archive_gap_ms = NOW_MS;

        let found = diagnose(&site, &[]);
        assert_eq!(found.cause, cause, "{found:?}");
        let has_note = found.why.contains("archives no payloads at core-9");
        assert_eq!(has_note, omitted == "ct-2", "{found:?}");
    }
}

/// Its conversation ended `age_s` ago, and has these changes.
#[track_caller]
fn check_answers(age_s: u64, change: fn(&mut v1::Answers), state: State, text: &str) {
    let mut site = site();
    let mut lab = conversation("lab", 1, NOW_MS - age_s * 1_000);
    change(lab.answers.as_mut().unwrap());
    site.observed.devices[0].conversations = vec![lab];
    let found = diagnose(&site, &[]);
    assert!(found.why.contains(text), "{found:?}");
    assert_eq!(site.row("ct-2").state, state);
    assert_eq!(
        [found.status.is_good(), found.cause == Cause::None],
        [state == State::Active; 2]
    );
}

#[test]
fn only_a_recent_positive_answer_is_good() {
    check_answers(30, |_| {}, State::Active, "positively 30 s ago");
    check_answers(31, |_| {}, State::Idle, "for 31 s; its usual pause was 1 s");
    check_answers(
        170,
        |it| it.usual_pause_ms = 60_000,
        State::Active,
        "2 min ago",
    );
    check_answers(
        3_601,
        |it| it.usual_pause_ms = 86_400_000,
        State::Idle,
        "for 60 min",
    );
    check_answers(
        1,
        |it| it.accepted_ms = 0,
        State::Unconfirmed,
        "No positive hl7 answer",
    );
    check_answers(
        1,
        |it| it.accepted_ms += 60_000,
        State::Unconfirmed,
        "not confirmed",
    );
    check_answers(
        21,
        |it| it.waiting_since_ms = it.sent_ms,
        State::Failing,
        "no answer",
    );
    check_answers(
        1,
        |it| it.rejecting = true,
        State::Failing,
        "rejects messages",
    );
    check_answers(1, |it| it.delivered_ms = 0, State::Active, "only a login");
    check_answers(
        1,
        |it| (it.rejections, it.rejected_ms) = (7, NOW_MS - 9_000),
        State::Active,
        "7 rejections",
    );
}

#[test]
fn one_conversation_is_no_evidence_for_another_or_for_a_changed_route() {
    let mut site = site();
    let mut pacs = conversation("pacs", 1, NOW_MS - 90_000);
    site.observed.devices[0].conversations.push(pacs.clone());
    assert!(diagnose(&site, &[]).why.contains("Not confirmed: pacs"));
    site.declared.routes[0].1.changed_ms = NOW_MS - 1_000;
    assert!(diagnose(&site, &[]).why.contains("was changed at"));
    site.observed.devices[0].conversations[0]
        .answers
        .as_mut()
        .unwrap()
        .accepted_ms = NOW_MS;
    assert!(diagnose(&site, &[]).why.contains("not tried yet"));
    site.declared.routes[0].1.changed_ms = 0;
    pacs.answers.as_mut().unwrap().rejecting = true;
    site.observed.devices[0].conversations[1] = pacs;
    assert_eq!(diagnose(&site, &[]).cause, Cause::Rejected);
    site.declared.devices[0].containment.level = ContainLevel::Restrict;
    site.observed.status.reporters[0].reporting = false;
    let why = diagnose(&site, &[]).why;
    assert!(
        why.contains("rejects messages") && why.contains("may not know the order"),
        "{why}"
    );
    site.declared.devices[0].containment.settled = true;
    assert!(!diagnose(&site, &[]).why.contains("may not know"));
}

#[test]
fn ftp_is_protected_only_with_its_data_ports_and_a_tls_route_only_with_tls() {
    let mut site = site();
    site.observed.devices[0].conversations[0].message_kinds = vec!["FTP".into()];
    assert_eq!(site.row("ct-2").protection, Protection::PastWard);
    assert!(
        diagnose(&site, &[])
            .advice
            .to_string()
            .contains("lab-data-PORT")
    );
    site.observed.devices[0]
        .conversations
        .push(conversation("lab-data-50000", 1, NOW_MS));
    assert_eq!(site.row("ct-2").protection, Protection::AllButLastMetre);
    let data = site.observed.devices[0].conversations[1].answers.as_mut();
    data.unwrap().cluster_route = true;
    assert_eq!(
        site.row("ct-2").protection,
        Protection::PastWard,
        "its route was removed"
    );
    let mut plain = conversation("lab", 1, NOW_MS);
    plain.id.as_mut().unwrap().protocol = "tls".into();
    site.observed.devices[0].conversations = vec![plain];
    assert_eq!(site.row("ct-2").protection, Protection::AllButLastMetre);
}

#[test]
fn a_refusal_ends_with_the_route_to_its_service() {
    let mut site = site();
    let mut event = refusal(1, "ct-2", RefusalReason::UpstreamRefused);
    (event.time_ms, event.refused.as_mut().unwrap().service) = (NOW_MS - 9_000, "down".into());
    site.observed.devices[0].last_refusal = Some(event.into());
    assert_eq!(site.row("ct-2").state, State::Refused);
    site.declared.routes[0].1.changed_ms = NOW_MS - 8_000;
    assert_eq!(site.row("ct-2").state, State::Active);
}
