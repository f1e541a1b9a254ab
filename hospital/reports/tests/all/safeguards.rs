//! Segments, rules of routes, alarms, firmware and hardening in the board's report.

use collector_api::event::EventKind;
use collector_api::v1::{Alarm, Event, ListEventsResponse};
use firmware::DeviceFirmware;
use inventory::testing::Site;
use kms_client::documents::CaseSummary;
use kms_client::health::AreaState;
use reports::board::SafeguardSources;
use segments::Check;
use serde_json::json;

use crate::hospital::{Hospital, finding, ms, occurrence};

#[test]
fn each_device_counts_once_and_by_its_weakest_segment() {
    let mut hospital = Hospital::new();
    for number in [8, 9] {
        let mut mds2 = finding(number, "low", vec![occurrence("ct-1", "none")]);
        "mds2".clone_into(&mut mds2.rule);
        hospital.listed.findings.push(mds2);
    }
    let mut unsupported = finding(10, "high", vec![occurrence("ct-1", "none")]);
    "end-of-support".clone_into(&mut unsupported.rule);
    hospital.listed.findings.push(unsupported);
    let report = hospital.report_with("2031-03", in_use());
    let expected = json!({
        "segments": {
            "segments": 4, "enforced_devices": 3, "left_out_devices": 1, "audited_devices": 2,
            "outside_devices": 4, "firewall_holds": 1, "firewall_open": 1, "firewall_unknown": 1,
        },
        "routes": { "enforced": 1, "audited": 1, "without_rules": 1 },
        "firmware": { "approved": 2, "unapproved": 1, "unchecked": 7 },
        "hardening": { "old_password": 0, "old_scan": 0, "mds2": 1, "mds2_recorded": 0 },
        "support": { "ended": 1, "ending": 0, "unknown_system": 10 },
    });
    assert_eq!(json!(report)["today"]["safeguards"], expected);
    let html = report.document().html();
    assert!(html.contains("Zones: 1 where forbidden traffic got through"));
}

#[test]
fn alarms_count_in_their_own_month_and_losses_are_named() {
    let alarms =
        |month, sources| json!(Hospital::new().report_with(month, sources))["alarms"].take();
    let expected = json!({ "count": 2, "high": 1, "devices": 1, "may_be_incomplete": false });
    assert_eq!(alarms("2031-02", in_use()), expected);
    // Nothing shows that the collector ran in January.
    assert!(alarms("2031-01", in_use()).is_null());
    let mut sources = in_use();
    sources.events.as_mut().unwrap().events[0].kind = EventKind::EventsLost.to_string();
    assert_eq!(alarms("2031-02", sources)["may_be_incomplete"], true);
}

#[test]
fn what_is_unread_or_not_set_up_is_not_presented_as_no_problem() {
    let html = |sources| {
        Hospital::new()
            .report_with("2031-03", sources)
            .document()
            .html()
    };
    let unread = html(SafeguardSources::default());
    assert_eq!(unread.matches("could not be read").count(), 4);
    assert!(unread.contains("whether any is open") && unread.contains("whether they work"));
    let unused = html(SafeguardSources {
        segments: Some(Vec::new()),
        routes: Some(Vec::new()),
        firmware: Some(vec![firmware(None)]),
        events: Some(ListEventsResponse::default()),
        ..SafeguardSources::default()
    });
    for expected in [
        "None is set up",
        "No connection is known",
        "Not checked:",
        "for 0 devices",
    ] {
        assert!(unused.contains(expected), "{expected}: {unused}");
    }
}

#[test]
fn failing_backups_and_open_cases_are_put_to_the_board_but_drills_are_not() {
    let html = |sources| {
        Hospital::new()
            .report_with("2031-03", sources)
            .document()
            .html()
    };
    let case = |is_drill, closed_ms, due: &str| cases::Listed {
        id: due.to_owned(),
        summary: CaseSummary {
            is_drill,
            closed_ms,
            deadlines_ms: [("report".to_owned(), ms(due))].into(),
            ..CaseSummary::default()
        },
    };

    let calm = html(in_use());
    let failing = html(SafeguardSources {
        backups: Some(AreaState::Bad),
        cases: Some(vec![
            case(false, 0, "2031-04-15"),
            case(false, 1, "2031-02-01"),
            case(true, 0, "2031-02-02"),
        ]),
        ..in_use()
    });

    for expected in [
        "They are missing or fail.",
        "1 incident is open. 1 deadline has passed",
        "next deadline is on",
    ] {
        assert!(failing.contains(expected), "{expected}: {failing}");
        assert!(!calm.contains(expected), "{expected}");
    }
}

/// Something of every group, for the ten devices of [`Hospital::new`].
pub(crate) fn in_use() -> SafeguardSources {
    let mut site = Site::new();
    for id in ["a", "b", "c"] {
        site.enroll(id, &[]);
        site.route(id);
    }
    let mut routes = site.declared.routes;
    for (route, _) in &mut routes[1..] {
        route
            .allow
            .insert("hl7".to_owned(), vec!["ORU^*".to_owned()]);
    }
    routes[2]
        .0
        .allow
        .insert("mode".to_owned(), vec!["audit".to_owned()]);
    let versions = [Some(true), Some(true), Some(false)]
        .into_iter()
        .chain([None; 7]);
    let events = [
        ("2031-03-01", "high"),
        ("2031-02-28", "high"),
        ("2031-02-01", "low"),
    ];
    SafeguardSources {
        segments: Some(vec![
            segment("holds", "a b c", "c"),
            segment("open", "d e", ""),
            segment("unknown", "", ""),
            segment("", "e f", ""),
        ]),
        routes: Some(routes),
        firmware: Some(versions.map(firmware).collect()),
        events: Some(ListEventsResponse {
            events: events.map(alarm).into(),
            more: false,
        }),
        backups: Some(AreaState::Good),
        cases: Some(Vec::new()),
        errors: Vec::new(),
    }
}

fn segment(firewall: &'static str, devices: &str, left_out: &str) -> Check {
    let ids = |text: &str| text.split_whitespace().map(str::to_owned).collect();
    Check {
        mode: if firewall.is_empty() {
            "audit"
        } else {
            "enforce"
        },
        devices: ids(devices),
        left_out: ids(left_out),
        firewall,
        ..Check::default()
    }
}

fn firmware(is_approved: Option<bool>) -> DeviceFirmware {
    DeviceFirmware {
        is_approved,
        ..DeviceFirmware::default()
    }
}

fn alarm((day, severity): (&str, &str)) -> Event {
    Event {
        kind: EventKind::Alarm.to_string(),
        time_ms: ms(day),
        device_id: "ct-1".to_owned(),
        alarm: Some(Alarm {
            severity: severity.to_owned(),
            ..Alarm::default()
        }),
        ..Event::default()
    }
}
