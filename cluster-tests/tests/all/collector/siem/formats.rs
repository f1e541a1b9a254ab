//! Every kind of record in each format: with usual texts, with none, and with hostile ones.

use collector::{Format, Record};
use collector_api::event::EventKind;
use collector_api::finding::{ADVISORY, ChangeKind, FindingState, QUESTION};
use collector_api::v1;
use serde_json::{Value, json};
use strum::IntoEnumIterator;

use super::check::{RULES, check};

const HOSTILE: &str = "a|b\\c=d\r\n<x y=\"&'\">\u{1b}[2J\0\u{202e}\u{ffff}é cs1=e";
const TIME_MS: u64 = 1_700_000_000_123;

#[test]
#[ignore = "ci: needs another program"]
fn every_kind_of_record_is_valid_ocsf() {
    let Some(classes) = check("ocsf", &all_lines(Format::Ocsf)) else {
        return;
    };
    let expected = json!([
        "api_activity",
        "application_error",
        "application_lifecycle",
        "base_event",
        "detection_finding",
        "device_config_state_change",
        "inventory_info",
        "network_activity",
        "vulnerability_finding",
    ]);
    assert_eq!(classes, expected);
}

#[test]
#[ignore = "ci: needs another program"]
fn every_sigma_rule_is_valid_and_matches() {
    let mut records = records("ct-2");
    records.extend(std::iter::repeat_n(call("Decrypt", "denied", "app"), 20));
    let lines: Vec<_> = records.iter().map(|it| Format::Ocsf.render(it)).collect();
    let Some(matching) = check("sigma", &lines) else {
        return;
    };
    let rules = std::fs::read_dir(RULES).unwrap().count();
    assert_eq!(matching.as_array().unwrap().len(), rules, "{matching}");
}

#[test]
#[ignore = "ci: needs another program"]
fn every_kind_of_record_is_an_atna_message_whose_texts_stay_texts() {
    let mut lines = vec![Format::Atna.render(&event(EventKind::FactChanged.as_str(), HOSTILE))];
    lines.extend(all_lines(Format::Atna));
    let Some(messages) = check("atna", &lines) else {
        return;
    };
    let text = HOSTILE.replace(['\u{1b}', '\0', '\u{202e}', '\u{ffff}'], "\u{fffd}");
    assert_eq!(messages[0]["position"], "events/7");
    assert_eq!(messages[0]["description"], text);
    assert_eq!(messages[0]["details"]["after"], text);
}

#[test]
fn cef_escapes_its_header_and_its_values() {
    let event = v1::Event {
        id: 7,
        time_ms: TIME_MS,
        kind: "a|b\\c\n".to_owned(),
        message: HOSTILE.to_owned(),
        ..Default::default()
    };
    let expected = concat!(
        "CEF:0|Ward|Ward|",
        env!("CARGO_PKG_VERSION"),
        r"|a\|b\\c |a\|b\\c |3|cs1Label=stream cs1=events cn1Label=number cn1=7 cs2Label=uid ",
        "cs2=events/7/1700000000123 rt=1700000000123 deviceExternalId=collector ",
        r#"msg=a|b\\c\=d\r\n<x y\="&'">�[2J���é cs1\=e"#,
    );
    assert_eq!(Format::Cef.render(&Record::event(event)), expected);
    for line in all_lines(Format::Cef) {
        assert_eq!(line.matches("cs1=").count(), 1, "{line}");
    }
}

#[test]
fn a_finding_has_the_worst_vulnerabilities_of_its_device() {
    let line = Format::Ocsf.render(&finding(ADVISORY, ChangeKind::Opened, "ct-2"));
    let record: Value = serde_json::from_str(&line).unwrap();
    assert_eq!(record["finding_info"]["uid"], "F-31/ct-2");
    assert_eq!(record["vulnerabilities"][0]["cve"]["uid"], "CVE-2020-1000");
    assert_eq!(record["vulnerabilities"].as_array().unwrap().len(), 16);
    assert_eq!(record["metadata"]["is_truncated"], true);
    let ids = record["unmapped"]["vulnerability_ids"].as_str().unwrap();
    assert_eq!(ids.split(',').count(), 39, "one does not concern it");
}

#[test]
fn a_finding_has_the_addresses_and_the_location_of_its_device() {
    let record = finding("clear-password", ChangeKind::Opened, "ICU");
    for (format, part) in [
        (Format::Ocsf, r#""ip":"192.0.2.8""#),
        (Format::Ocsf, r#""mac":"02:00:00:00:00:08""#),
        (Format::Ocsf, r#""location":"ICU""#),
        (Format::Cef, " src=192.0.2.8 smac=02:00:00:00:00:08 "),
        (Format::Cef, " wardLocation=ICU "),
        (Format::Atna, r#"NetworkAccessPointID="192.0.2.8""#),
        (Format::Atna, r#"type="location" value="SUNV""#),
    ] {
        assert!(format.render(&record).contains(part), "{part}");
    }
}

#[test]
fn atna_has_the_codes_of_dicom() {
    let allowed = |action| call(action, "allowed", "a");
    let document = |action, key| call(action, "allowed", &format!("document/{key}"));
    for (record, codes, outcome) in [
        (allowed("ReadAudit"), "110101 ReadAudit", 0),
        (allowed("PutPolicy"), "110113 PutPolicy 110129", 0),
        (allowed("ContainDevice"), "110113 ContainDevice 110135", 0),
        (allowed("Decrypt"), "call Decrypt", 0),
        (
            document("PutDocument", "segment/icu"),
            "110113 PutDocument 110128",
            0,
        ),
        (
            document("DeleteDocument", "firmware/key-1"),
            "110113 DeleteDocument 110129",
            0,
        ),
        (
            document("PutDocument", "class/segment"),
            "call PutDocument",
            0,
        ),
        (event(EventKind::Alarm.as_str(), "a"), "110113 alarm", 8),
        (
            call("ReadAudit", "denied", "a"),
            "110113 ReadAudit 110132",
            4,
        ),
        (
            event(EventKind::GatewayStarted.as_str(), "a"),
            "110100 gateway_started 110120",
            0,
        ),
    ] {
        let xml = Format::Atna.render(&record);
        let head = xml.split_once("</EventIdentification>").unwrap().0;
        let found = head.split("csd-code=\"").skip(1);
        let found: Vec<_> = found.filter_map(|it| it.split('"').next()).collect();
        assert_eq!(found.join(" "), codes);
        assert!(head.contains(&format!("Indicator=\"{outcome}\"")), "{xml}");
    }
}

/// Checks that each is one line within rsyslog's limit, and fits the smallest limit too.
fn all_lines(format: Format) -> Vec<String> {
    let long = ["\"", "\\", "\u{1f600}"].map(|letter| letter.repeat(5_000));
    let texts = ["ct-2", "", "?192.0.2.9", HOSTILE].into_iter();
    let records = texts
        .chain(long.iter().map(String::as_str))
        .flat_map(records);
    let mut lines = Vec::new();
    for record in records {
        let usual = format.render(&record);
        let small = format.render_within(&record, 1_900);
        assert!(small.len() <= 1_900, "{} {small}", small.len());
        lines.extend((small != usual).then_some(small));
        lines.push(usual);
    }
    for line in &lines {
        assert!(line.len() <= 7_600, "{line}");
        assert!(!line.contains(sys::terminal::is_obeyed), "{line}");
    }
    lines
}

/// One of each kind, with `text` in all its texts.
fn records(text: &str) -> Vec<Record> {
    let kinds = EventKind::iter()
        .map(EventKind::as_str)
        .chain(["of_a_later_version"]);
    let mut records: Vec<_> = kinds.map(|kind| event(kind, text)).collect();
    for kind in ChangeKind::iter() {
        records.extend([ADVISORY, QUESTION, "clear-password"].map(|it| finding(it, kind, text)));
    }
    records.push(finding("segment-violation", ChangeKind::Opened, text));
    records.push(Record::change(v1::FindingChange::default()));
    for action in [
        "CreateKey",
        "ReadAudit",
        "ReadSecret",
        "ContainDevice",
        "RemoveNode",
        text,
    ] {
        records.extend(["allowed", "denied", "failed"].map(|it| call(action, it, text)));
    }
    for kind in ["open", "text", "checkpoint", "torn-tail", text] {
        let line = json!({ "seq": 1, "kind": kind, "text": text, text: [text] });
        records.extend(Record::audit(1, line.to_string().as_bytes()));
    }
    records
}

fn event(kind: &str, text: &str) -> Record {
    let refused = v1::Refused {
        reason: text.into(),
        count: 2,
        source: "2001:db8::7".into(),
        listen: "0.0.0.0:2575".into(),
        service: text.into(),
        permitted: vec![text.into(); 2],
        detail: text.into(),
        ..Default::default()
    };
    let alarm = v1::Alarm {
        rule: text.into(),
        severity: "high".into(),
        service: text.into(),
        subject: text.into(),
        ..Default::default()
    };
    Record::event(v1::Event {
        alarm: (kind == EventKind::Alarm.as_str()).then_some(alarm),
        id: 7,
        time_ms: TIME_MS,
        kind: kind.into(),
        device_id: text.into(),
        gateway: text.into(),
        message: text.into(),
        refused: (kind == EventKind::Refused.as_str()).then_some(refused),
        subject: text.into(),
        before: text.into(),
        after: text.into(),
        ..Default::default()
    })
}

fn finding(rule: &str, kind: ChangeKind, text: &str) -> Record {
    let vulnerability = |number: u32| v1::FindingVulnerability {
        id: format!("{}-2020-{number}", if number == 1001 { "X" } else { "CVE" }),
        title: text.into(),
        cwe: text.into(),
        cvss: (number != 1002).then_some(9.8),
        cvss_vector: text.into(),
        epss: (number != 1002).then_some(0.97),
        known_exploited: number == 1000,
    };
    let vulnerabilities: Vec<_> = (1000..1040).map(vulnerability).collect();
    let decision = v1::DecisionInForce {
        owner: text.into(),
        reason: text.into(),
        author: text.into(),
        ..Default::default()
    };
    let occurrence = v1::Occurrence {
        device_id: text.into(),
        address: "192.0.2.8".into(),
        mac: "02:00:00:00:00:08".into(),
        location: text.into(),
        vendor: text.into(),
        model: text.into(),
        version: text.into(),
        state: kind
            .as_str()
            .parse()
            .unwrap_or(FindingState::Open)
            .to_string(),
        why: text.into(),
        entry: text.into(),
        vulnerability_ids: vulnerabilities[..39]
            .iter()
            .map(|it| it.id.clone())
            .collect(),
        decision: (kind == ChangeKind::Accepted).then_some(decision),
        ..Default::default()
    };
    let advisory = v1::FindingAdvisory {
        id: "ICSMA-20-049-01".into(),
        title: text.into(),
        url: "https://example.org/advisory".into(),
        vulnerabilities: if rule == QUESTION {
            vec![]
        } else {
            vulnerabilities
        },
        ..Default::default()
    };
    let finding = v1::Finding {
        number: 31,
        rule: rule.into(),
        subject: text.into(),
        title: text.into(),
        remedy: text.into(),
        severity: String::from_iter((rule == "segment-violation").then_some("high")),
        advisory: [ADVISORY, QUESTION].contains(&rule).then_some(advisory),
        ..Default::default()
    };
    Record::change(v1::FindingChange {
        id: 3,
        time_ms: TIME_MS,
        kind: kind.to_string(),
        message: text.into(),
        finding: Some(finding),
        occurrence: Some(occurrence),
    })
}

fn call(action: &str, outcome: &str, text: &str) -> Record {
    let mut line = json!({
        "seq": 9, "time": "2023-11-14T22:13:20.123Z", "kind": "call", "action": action,
        "outcome": outcome, "peer": "192.0.2.3:40000", "policies": [text, text],
        "read": { "reason": text, "objects": 2 },
    });
    for name in [
        "principal",
        "resource",
        "reason",
        "order",
        "subject",
        "request_id",
    ] {
        line[name] = text.into();
    }
    Record::audit(1, line.to_string().as_bytes()).unwrap()
}
