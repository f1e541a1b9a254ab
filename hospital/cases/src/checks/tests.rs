//! The decisions of the checks, on facts in memory.

use std::collections::HashMap;
use std::net::IpAddr;

use collector_api::v1::{Alarm, Event, Firewall, HostConnection, HostTraffic};
use common::time::{DAY_MS, HOUR_MS, MINUTE_MS};
use firmware::{Basis, ImageView};
use inventory::Field;
use inventory::testing::{NOW_MS, Site};
use kms_client::documents::{CaseEntry, CaseFinding, StepResult};
use kms_client::model::{ContainLevel, Containment};
use segments::{Plan, Rules};

use super::facts::{Facts, Found, INDICATOR, Orders, Sources, Traffic, subnet, unknown};
use crate::case::Case;
use crate::entry::Action;
use crate::lapse::Lapse;
use crate::plan;
use crate::step::{Check, State, checked};
use crate::testing::{with_devices, write};

const OPENED_MS: u64 = NOW_MS - 20 * DAY_MS;
const ORDERED_MS: u64 = OPENED_MS + MINUTE_MS;
const RETURNED_MS: u64 = OPENED_MS + DAY_MS;

/// A case with the device `pump` at 10.3.0.81, which sends.
struct Scene {
    case: Case,
    facts: Facts,
}

impl Scene {
    fn new() -> Self {
        let mut site = Site::new();
        site.enroll("pump", &[(Field::Model, "P3")]);
        site.enroll("other", &[]);
        site.see("pump", "P3").software_version = "4.1".into();
        let mut traffic = Traffic::default();
        traffic.addresses.insert("pump".into(), vec![address()]);
        let sources = Sources {
            snapshot: site.snapshot(),
            orders: HashMap::new(),
            traffic: Ok(traffic),
            segments: Ok(Plan::default()),
            images: Ok(Vec::new()),
            passwords_ms: Ok(HashMap::new()),
            findings: Ok(HashMap::new()),
            feeds: Ok(()),
            alarms: Ok(HashMap::new()),
        };
        let case = Case::new("2027-003");
        let facts = Facts(Ok(sources));
        let mut scene = Self { case, facts };
        let plan = Some(plan::example());
        scene.write(
            OPENED_MS,
            CaseEntry {
                plan,
                ..Action::Opened.body("", "pumps")
            },
        );
        scene
    }

    fn isolated() -> Self {
        let mut scene = Self::new();
        scene.order(ContainLevel::Isolate, ORDERED_MS);
        scene
    }

    fn sources(&mut self) -> &mut Sources {
        self.facts.0.as_mut().unwrap()
    }

    fn orders(&mut self) -> &mut Orders {
        let orders = self.sources().orders.entry("pump".into());
        orders
            .or_insert_with(|| Ok(Orders::default()))
            .as_mut()
            .unwrap()
    }

    fn order(&mut self, level: ContainLevel, ordered_ms: u64) {
        self.orders().history.push(Containment {
            level,
            ordered_ms,
            case_id: "2027-003".into(),
            ..Containment::default()
        });
    }

    fn set_orders_of(&mut self, case: &str) {
        for order in &mut self.orders().history {
            case.clone_into(&mut order.case_id);
        }
    }

    /// Stores the lapses, and returns the steps of all that the case has.
    fn store_lapses(&mut self) -> Vec<String> {
        let body = CaseEntry {
            results: self
                .facts
                .lapses(&self.case)
                .iter()
                .map(Lapse::result)
                .collect(),
            ..Action::Lapsed.body("", "")
        };
        write(&mut self.case, NOW_MS, body);
        self.case.lapses.iter().map(|it| it.step.clone()).collect()
    }

    fn write(&mut self, time_ms: u64, body: CaseEntry) {
        write(&mut self.case, time_ms, with_devices(body, &["pump"]));
    }

    /// A sensor has last reported at `until_ms`, and has seen an answer of 203.0.113.9.
    fn answer(&mut self, answered_ms: u64, until_ms: u64) {
        let connection = HostConnection {
            transport: "tcp".into(),
            peer: "203.0.113.9".into(),
            port: 443,
            last_seen_ms: answered_ms,
            answered_ms,
            ..HostConnection::default()
        };
        let host = HostTraffic {
            address: address().to_string(),
            connections: vec![connection],
            observed_until_ms: answered_ms,
            ..HostTraffic::default()
        };
        let traffic = self.sources().traffic.as_mut().unwrap();
        traffic.hosts.insert(address(), host);
        traffic.observed_ms.insert(subnet(address()), until_ms);
    }

    fn find(&mut self, device: &str, found: Found) {
        self.sources().findings = Ok(HashMap::from([(device.to_owned(), vec![found])]));
    }

    #[track_caller]
    fn expect(&self, check: Check, state: State, part: &str) {
        let verdict = self.facts.check(&self.case, check, "pump");
        assert!(
            verdict.state == state && verdict.detail.contains(part),
            "{verdict:?}"
        );
    }
}

fn address() -> IpAddr {
    IpAddr::from([10, 3, 0, 81])
}

#[test]
fn an_order_passes_only_if_it_was_seen_complete_during_the_case() {
    let mut scene = Scene::new();
    scene.order(ContainLevel::Isolate, OPENED_MS - DAY_MS);
    scene.order(ContainLevel::Observe, OPENED_MS - HOUR_MS);
    scene.set_orders_of("2026-001");
    scene.expect(Check::Order, State::Open, "not contained");
    scene.order(ContainLevel::Isolate, ORDERED_MS);
    scene.expect(Check::Order, State::Passed, "it is isolated");
    scene.orders().pending.push("edge-1".into());
    scene.expect(Check::Order, State::Open, "waits for edge-1");
    scene.orders().bypassed = Some("edge-1".into());
    scene.expect(Check::Order, State::Open, "it may pass edge-1");
    scene.order(ContainLevel::None, RETURNED_MS);
    scene.expect(Check::Order, State::Unknown, "without the staged return");
    scene.write(ORDERED_MS + 1, Action::Contained.body("isolate", ""));
    scene.expect(Check::Order, State::Passed, "without the staged return");
    assert!(
        !scene
            .facts
            .check(&scene.case, Check::Order, "pump")
            .is_stated
    );
    let stated = Action::Contained.body("isolate", "by statement of alice");
    scene.write(ORDERED_MS + 2, stated);
    scene.expect(Check::Order, State::Passed, "by statement of alice");
    assert!(
        scene
            .facts
            .check(&scene.case, Check::Order, "pump")
            .is_stated
    );
}

#[test]
fn no_traffic_needs_a_sensor_and_a_failure_outlasts_the_return() {
    let mut scene = Scene::isolated();
    scene.expect(Check::NoTraffic, State::Unknown, "no sensor");
    scene.answer(OPENED_MS, OPENED_MS);
    scene.expect(Check::NoTraffic, State::Unknown, "no sensor");
    scene.answer(OPENED_MS, NOW_MS);
    scene.expect(Check::NoTraffic, State::Passed, "");
    scene.answer(ORDERED_MS + MINUTE_MS, NOW_MS);
    scene.expect(Check::NoTraffic, State::Failed, "answered by 203.0.113.9");
    scene.case.is_drill = true;
    scene.expect(Check::NoTraffic, State::Unknown, "a drill cuts nothing");
    scene.case.is_drill = false;
    scene.order(ContainLevel::Observe, RETURNED_MS);
    scene.answer(NOW_MS, NOW_MS);
    scene.expect(Check::NoTraffic, State::Unknown, "nothing shows");
    let results = vec![StepResult {
        step: "no-traffic".into(),
        state: "failed".into(),
        detail: "pump: it was answered".into(),
        evidence: Vec::new(),
    }];
    scene.write(
        RETURNED_MS,
        CaseEntry {
            results,
            ..Action::Released.body("observe", "needed")
        },
    );
    scene.expect(Check::NoTraffic, State::Failed, "it was answered");
}

#[test]
fn what_its_segment_permits_fails_an_isolation_and_not_a_restriction() {
    for (level, state) in [
        (ContainLevel::Restrict, State::Passed),
        (ContainLevel::Isolate, State::Failed),
    ] {
        let mut scene = Scene::new();
        scene
            .sources()
            .segments
            .as_mut()
            .unwrap()
            .segments
            .push(Rules {
                networks: vec![subnet(address()), "203.0.113.0/24".parse().unwrap()],
                ..Rules::default()
            });
        scene.order(level, ORDERED_MS);
        scene.answer(NOW_MS, NOW_MS);
        scene.expect(Check::NoTraffic, state, "");
    }
}

fn image() -> ImageView {
    ImageView {
        id: "ab".into(),
        models: Vec::new(),
        version: "4.2".into(),
        size_bytes: 1,
        is_approved: true,
        basis: Basis::Baseline,
        why: String::new(),
        author: String::new(),
        written_ms: 0,
        revision: 1,
    }
}

#[test]
fn a_refused_file_fails_firmware_until_the_next_check_and_stays_a_lapse() {
    let mut scene = Scene::isolated();
    scene.sources().images = Ok(vec![image()]);
    scene.write(ORDERED_MS, Action::FirmwareChecked.body("ab", "4.2"));
    scene.write(ORDERED_MS, Action::FirmwareRefused.body("cd", "unknown"));
    assert_eq!(scene.case.lapses[0].evidence, ["cd"]);
    scene.expect(Check::Firmware, State::Failed, "cd was refused: unknown");
    assert_eq!(scene.store_lapses(), ["firmware"]);

    scene.write(NOW_MS, Action::FirmwareChecked.body("ab", "4.2"));
    scene.expect(Check::Firmware, State::Passed, "4.2");
    assert_eq!(scene.store_lapses(), ["firmware"]);
}

#[test]
fn firmware_names_an_unverified_image_and_another_declared_version() {
    let mut scene = Scene::isolated();
    scene.sources().images = Ok(vec![image()]);
    for row in &mut scene.sources().snapshot.rows {
        row.declared.set(Field::SoftwareVersion, "4.1");
    }
    scene.write(ORDERED_MS, Action::FirmwareChecked.body("ab", "4.2"));

    scene.expect(Check::Firmware, State::Passed, "not verified by Ward");
    scene.expect(Check::Firmware, State::Passed, "is still 4.1");
}

#[test]
fn firmware_passes_while_its_image_is_approved_and_the_device_states_no_other() {
    let mut scene = Scene::isolated();
    scene.expect(Check::Firmware, State::Open, "--case 2027-003");
    scene.write(ORDERED_MS, Action::FirmwareChecked.body("ab", "4.2"));
    scene.expect(Check::Firmware, State::Failed, "no longer approved");
    scene.sources().images = Ok(vec![image()]);
    scene.expect(Check::Firmware, State::Passed, "4.2");
    scene.order(ContainLevel::Observe, RETURNED_MS);
    scene.expect(Check::Firmware, State::Failed, "states version 4.1");
    scene.order(ContainLevel::Isolate, RETURNED_MS + 1);
    scene.expect(Check::Firmware, State::Open, "contained again");
    assert_eq!(scene.store_lapses(), ["firmware"]);
    assert_eq!(scene.case.lapses[0].evidence, ["4.2", "4.1"]);
}

#[test]
fn passwords_and_advisories_are_unknown_without_their_sources() {
    let mut scene = Scene::new();
    scene.expect(Check::Passwords, State::Unknown, "no password");
    for (time_ms, state) in [(OPENED_MS - 1, State::Open), (ORDERED_MS, State::Passed)] {
        scene.sources().passwords_ms = Ok(HashMap::from([("pump".to_owned(), time_ms)]));
        scene.expect(Check::Passwords, state, "than the case");
    }
    scene.expect(Check::Exploited, State::Passed, "");
    scene.sources().feeds = Err(unknown("no KEV catalog"));
    scene.expect(Check::Exploited, State::Unknown, "no KEV catalog");
    for (rule, state) in [
        ("advisory", State::Open),
        ("advisory-question", State::Unknown),
    ] {
        let rule = rule.to_owned();
        let is_exploited = true;
        scene.find(
            "pump",
            Found {
                number: 7,
                rule,
                is_exploited,
                ..Found::default()
            },
        );
        scene.expect(Check::Exploited, state, "F-7");
    }
}

#[test]
fn the_watch_needs_time_and_reports_and_fails_on_an_alarm_or_a_further_contact() {
    let mut scene = Scene::isolated();
    scene.expect(Check::Watch, State::Open, "has not returned");
    scene.order(ContainLevel::Observe, NOW_MS - MINUTE_MS);
    scene.expect(Check::Watch, State::Open, "another");
    scene.orders().history[1].ordered_ms = RETURNED_MS;
    let rule = INDICATOR.to_owned();
    let subject = "203.0.113.9".to_owned();
    scene.find(
        "pump",
        Found {
            rule,
            subject,
            since_ms: OPENED_MS,
            ..Found::default()
        },
    );
    scene.expect(Check::Watch, State::Passed, "");
    scene.sources().snapshot.gateways[0].reporter = None;
    scene.expect(Check::Watch, State::Unknown, "its gateway");
    scene.answer(NOW_MS, NOW_MS);
    scene.expect(Check::Watch, State::Failed, "contact with 203.0.113.9");
    let alarm = Event {
        time_ms: RETURNED_MS + 1,
        message: "unusual volume".into(),
        ..Event::default()
    };
    scene.sources().alarms = Ok(HashMap::from([("pump".to_owned(), vec![alarm])]));
    scene.expect(Check::Watch, State::Failed, "unusual volume");
}

#[test]
fn the_watch_fails_if_a_violation_of_the_case_recurs() {
    let mut scene = Scene::isolated();
    scene.order(ContainLevel::Observe, RETURNED_MS);
    let plan = scene.sources().segments.as_mut().unwrap();
    plan.segments.push(Rules {
        name: "icu".into(),
        networks: vec![subnet(address())],
        ..Rules::default()
    });
    scene.case.findings.push(CaseFinding {
        rule: "segment-violation".into(),
        subject: "icu/out/tcp/443/public".into(),
        ..CaseFinding::default()
    });

    scene.answer(OPENED_MS, NOW_MS);
    scene.expect(Check::Watch, State::Passed, "");
    scene.answer(NOW_MS, NOW_MS);
    scene.expect(Check::Watch, State::Failed, "that icu forbids");
    scene.sources().segments = Err(unknown("no segments"));
    scene.expect(Check::Watch, State::Unknown, "no segments");
}

#[test]
fn the_watch_fails_if_an_earlier_alarm_recurs_after_the_return() {
    for (repeated_ms, state) in [(ORDERED_MS, State::Passed), (NOW_MS, State::Failed)] {
        let mut scene = Scene::isolated();
        scene.order(ContainLevel::Observe, RETURNED_MS);

        let mut rows = scene.sources().snapshot.rows.iter_mut();
        let pump = rows.find(|row| row.id == "pump").unwrap();
        pump.observed.as_mut().unwrap().alarms.push(Alarm {
            time_ms: OPENED_MS,
            repeated_ms,
            ..Alarm::default()
        });

        scene.expect(Check::Watch, state, "alarm");
    }
}

#[test]
fn other_devices_are_named_and_one_that_was_enrolled_again_is_unknown() {
    let mut scene = Scene::isolated();
    assert!(scene.facts.warnings(&scene.case).is_empty());
    scene.find(
        "other",
        Found {
            is_of_case: true,
            ..Found::default()
        },
    );
    assert!(scene.facts.warnings(&scene.case)[0].contains("findings: other"));
    scene.sources().snapshot.rows[0].history_start_ms = RETURNED_MS;
    for check in Check::ALL {
        scene.expect(check, State::Unknown, "enrolled anew");
    }
    assert_eq!(scene.store_lapses(), ["order"]);
}

#[test]
fn the_lapses_of_an_earlier_period_are_found_and_outlast_their_evidence() {
    let mut scene = Scene::isolated();
    scene.answer(ORDERED_MS + 15_000, NOW_MS);
    scene.order(ContainLevel::None, RETURNED_MS);
    let found = Found {
        since_ms: RETURNED_MS + 1,
        is_of_case: true,
        ..Found::default()
    };
    scene.find("pump", found);
    scene.expect(Check::Watch, State::Failed, "detected again");
    scene.order(ContainLevel::Isolate, RETURNED_MS + 30_000);
    scene.expect(Check::NoTraffic, State::Passed, "contained again");
    let expected = ["no-traffic", "order", "watch"];
    assert_eq!(scene.store_lapses(), expected);
    scene.answer(OPENED_MS, NOW_MS);
    assert_eq!(scene.store_lapses(), expected);
}

#[test]
fn a_stored_lapse_is_recognised_by_its_evidence_in_any_wording() {
    let answered_ms = ORDERED_MS + MINUTE_MS;

    for (text, peer, expected) in [
        ("any text", Some("203.0.113.9"), 1),
        ("any text", Some("203.0.113.8"), 2),
        // As releases have stored them.
        ("it was answered by 203.0.113.9 after the order", None, 1),
        ("it was answered by 203.0.113.8 after the order", None, 2),
    ] {
        let stored = Lapse {
            evidence: Vec::from_iter(peer.map(str::to_owned)),
            ..Lapse::new(answered_ms, "pump", Check::NoTraffic.id(), text)
        };
        let body = CaseEntry {
            results: vec![stored.result()],
            ..Action::Lapsed.body("", "")
        };
        let mut scene = Scene::isolated();
        scene.write(RETURNED_MS, body);
        scene.answer(answered_ms, NOW_MS);

        assert_eq!(scene.store_lapses().len(), expected, "{text}, {peer:?}");
    }
}

#[test]
fn only_a_firewall_gets_time_and_containing_again_begins_no_traffic_anew() {
    let mut scene = Scene::isolated();
    scene.answer(ORDERED_MS + 5_000, NOW_MS);
    scene.sources().snapshot.firewalls.push(Firewall {
        reporting: true,
        networks: vec!["10.3.0.0/24".into()],
        ..Firewall::default()
    });
    scene.expect(Check::NoTraffic, State::Passed, "");
    scene.sources().snapshot.firewalls.clear();
    scene.expect(Check::NoTraffic, State::Failed, "ward case contain");
    scene.write(RETURNED_MS, Action::Restarted.body("", ""));
    scene.expect(Check::NoTraffic, State::Passed, "contained again");
    assert_eq!(scene.store_lapses(), ["no-traffic"]);
    scene.answer(RETURNED_MS + 1, NOW_MS);
    scene.expect(Check::NoTraffic, State::Failed, "203.0.113.9");
}

#[test]
fn a_box_that_filters_its_port_gets_time_as_a_firewall_does() {
    let mut scene = Scene::isolated();
    scene.answer(ORDERED_MS + 5_000, NOW_MS);
    for row in &mut scene.sources().snapshot.rows {
        row.is_port_filtered = true;
    }
    scene.expect(Check::NoTraffic, State::Passed, "");
}

#[test]
fn the_staged_return_of_another_case_is_no_lapse_and_leaves_the_order_open() {
    let mut scene = Scene::isolated();
    scene.order(ContainLevel::Observe, RETURNED_MS);
    scene.set_orders_of("2027-002");
    for check in [Check::Order, Check::Watch] {
        scene.expect(check, State::Open, "case 2027-002 has returned it");
    }
    scene.orders().history[0].ordered_ms = OPENED_MS - DAY_MS;
    scene.answer(OPENED_MS - HOUR_MS, NOW_MS);
    scene.expect(Check::NoTraffic, State::Passed, "");
    assert!(scene.store_lapses().is_empty());
    scene.answer(OPENED_MS + HOUR_MS, NOW_MS);
    assert_eq!(scene.store_lapses(), ["no-traffic"]);
}

#[test]
fn a_skip_ends_when_the_device_is_contained_again() {
    let state = |scene: &Scene| {
        let decide = |id: &str| scene.facts.check(&scene.case, Check::Passwords, id);
        checked(&scene.case, Check::Passwords, decide).state
    };
    let mut scene = Scene::isolated();
    scene.write(OPENED_MS, Action::Skipped.body("passwords", "none"));
    scene.order(ContainLevel::Observe, RETURNED_MS);
    assert_eq!(state(&scene), State::Skipped);
    scene.order(ContainLevel::Isolate, RETURNED_MS + 1);
    assert_eq!(state(&scene), State::Unknown);
    scene.write(RETURNED_MS + 2, Action::Skipped.body("passwords", "none"));
    assert_eq!(state(&scene), State::Skipped);
}

#[test]
fn a_closed_case_gets_late_lapses_only_of_its_own_time() {
    let read = |scene: &Scene| {
        let mut case = scene.case.clone();
        scene.facts.add_late_lapses(&mut case);
        (case.lapses, case.warnings)
    };
    let mut scene = Scene::isolated();
    scene.write(RETURNED_MS, Action::Closed.body("", ""));
    scene.order(ContainLevel::None, RETURNED_MS + HOUR_MS);
    scene.answer(RETURNED_MS + 1, NOW_MS);
    assert!(read(&scene).0.is_empty());
    scene.answer(RETURNED_MS - 1, NOW_MS);
    let (lapses, warnings) = read(&scene);
    assert!(lapses[0].text.ends_with("(found after the closing)"));
    assert_eq!((lapses.len(), warnings.len()), (1, 0));
    scene.sources().snapshot.rows[0].history_start_ms = NOW_MS;
    assert!(read(&scene).0.is_empty());
    scene.sources().traffic = Err(unknown("no collector"));
    assert!(read(&scene).1[0].contains("may be missing: no collector"));
}

#[test]
fn closing_names_the_open_indicators_of_its_own_devices() {
    let mut scene = Scene::new();
    for (device, is_named) in [("pump", true), ("other", false)] {
        let found = Found {
            rule: INDICATOR.to_owned(),
            is_open: true,
            ..Found::default()
        };
        scene.find(device, found);
        assert_eq!(scene.facts.open_alarms(&scene.case).is_some(), is_named);
    }
}
