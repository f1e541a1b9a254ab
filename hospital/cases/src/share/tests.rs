//! What leaves the hospital, and what it is offered.

use collector_api::finding::QUESTION;
use collector_api::v1::{DecisionInForce, Evidence, Finding, FindingAdvisory, Occurrence};
use inventory::testing::{self, stored};
use inventory::{Class, Field};
use serde_json::{Value, json};

use super::*;
use crate::testing::case_of;

/// pump-7 has contacted 203.0.113.9; mon-1 states a model, and mon-2 its own id.
fn hospital(classes: &[(&str, &str)]) -> Site {
    let mut site = testing::Site::new();
    site.enroll("mon-1", &[]);
    site.enroll("mon-2", &[]);
    let fields = [
        (Field::Model, "Dosimax"),
        (Field::SoftwareVersion, "2.1"),
        (Field::Location, "West wing, bed 12"),
        (Field::Serial, "SN4711"),
        (Field::Contact, "Nurse Quirin, 4711"),
    ];
    site.enroll("pump-7", &fields);
    site.see("mon-1", "VITALUX");
    site.see("mon-2", "MON_2");
    let host = site.host("198.51.100.7");
    (host.device_id, host.confidence) = ("pump-7".into(), "certain".into());
    host.peers[0].address = "203.0.113.9:443".into();
    for (fingerprint, name) in classes {
        let class = Class {
            name: (*name).to_owned(),
            ..Class::default()
        };
        site.declared
            .classes
            .insert((*fingerprint).to_owned(), stored(class));
    }
    Site {
        snapshot: site.snapshot(),
        declared: site.declared,
        findings: vec![question(&[""])],
        contacts: vec![Occurrence {
            device_id: "pump-7".into(),
            evidence: Some(Box::new(
                Evidence::of_contact([203, 0, 113, 77].into()).listed_by("203.0.113.10"),
            )),
            since_ms: 1_800_000_000_001,
            ..Occurrence::default()
        }],
        names: ["carol", "192.0.2.0/25", "lis.example.org:2575"]
            .map(String::from)
            .into(),
        cluster_id: "1".to_owned(),
    }
}

/// With one device for each outcome; the empty one is no decision.
fn question(outcomes: &[&str]) -> Finding {
    let occurrence = |outcome: &&str| Occurrence {
        device_id: "pump-7".into(),
        model: "Dosimax".into(),
        version: "2.1".into(),
        state: "open".into(),
        entry: "Dosimax: all before autumn".into(),
        vulnerability_ids: vec!["CVE-2024-1001".into()],
        decision: (!outcome.is_empty()).then(|| DecisionInForce {
            outcome: (*outcome).to_owned(),
            ..DecisionInForce::default()
        }),
        ..Occurrence::default()
    };
    Finding {
        rule: QUESTION.into(),
        advisory: Some(FindingAdvisory::default()),
        occurrences: outcomes.iter().map(occurrence).collect(),
        ..Finding::default()
    }
}

fn guard(site: &Site, is_all: bool) -> Guard {
    let texts = Vec::new();
    Guard::new(site, Allowed { texts, is_all })
}

fn request(addresses: &[&str], destination: &str) -> Option<Request> {
    let site = hospital(&[]);
    let options = Options {
        tlp: "amber+strict".parse().unwrap(),
        sender: "A hospital".to_owned(),
        addresses: addresses.iter().map(|it| it.parse().unwrap()).collect(),
        digests: [[7; 32]].into(),
    };
    let case = case_of(&["pump-7"]);
    Request::new(
        &site,
        &mut guard(&site, false),
        &case,
        &options,
        destination,
    )
    .ok()
}

#[test]
fn a_text_needs_an_advisory_or_the_operator_and_never_has_hospital_data() {
    let site = hospital(&[]);
    let leaves = |text: &str| [false, true].map(|all| guard(&site, all).text("", text).is_some());
    for text in ["dosimax", "Autumn", "v4.1.2b", "pump"] {
        assert_eq!(leaves(text), [true, true], "{text}");
    }
    for text in ["Dosimax Quixotica", "12.03.1954", "Li", "N Series"] {
        assert_eq!(leaves(text), [false, true], "{text}");
    }
    let inner = "P3 (PUMP_7)|west-wing|Bed12|sn 4711|Carol's|v10.3.0.88|at fd00::1|198.51.100.7|\
                 192.0.2.4|lis.example.org|Mon Quirin|Mon 10-7-0-9|P3 192_000_002_004";
    for text in inner.split('|') {
        assert_eq!(leaves(text), [false, false], "{text}");
    }
}

#[test]
fn an_inner_address_is_refused() {
    let inner = "10.1.2.3 127.0.0.1 169.254.1.1 100.64.0.1 0.0.0.0 224.0.0.1 ::1 fe80::1 fd00::1 \
                 ::ffff:10.0.0.1 192.0.2.4 198.51.100.7 ::10.7.0.9 2002:a07:9::1 \
                 2002:c000:204::1 2001:0:cb00:7101::3fff:fdfb 2001:db8::5efe:a07:9";
    for address in inner.split(' ') {
        assert!(request(&[address], "a file").is_none(), "{address}");
    }
    assert!(request(&["192.0.2.200", "2001:db8::9"], "a file").is_some());
    assert!(request(&["2002:cb00:7109::1"], "a file").is_some());
}

#[test]
fn a_sender_has_no_device_and_no_inner_address() {
    let guard = guard(&hospital(&[]), true);
    assert!(guard.permits_sender("West Wing Hospital"));
    assert!(!guard.permits_sender("Pump 7") && !guard.permits_sender("at 10.7.0.9"));
    assert!(!guard.has_hospital_data("1.2.276.0.7230010.3.0.3.6.4"));
}

#[test]
fn a_displaced_destination_has_a_sighting_from_its_finding() {
    let text = request(&["203.0.113.77"], "a file").unwrap().text();
    assert!(
        text.contains(r#""first_seen": "2027-01-15T08:00:00.000Z""#),
        "{text}"
    );
}

#[test]
fn only_a_seen_address_has_a_sighting() {
    let request = request(&["203.0.113.9", "203.0.113.10"], "a file").unwrap();
    let objects = request.bundle["objects"].as_array().unwrap();
    let sightings: Vec<_> = objects
        .iter()
        .filter(|it| it["type"] == "sighting")
        .collect();
    let seen = objects
        .iter()
        .find(|it| it["name"] == "203.0.113.9")
        .unwrap();
    assert_eq!(sightings.len(), 1);
    assert_eq!(sightings[0]["sighting_of_ref"], seen["id"]);
    assert_eq!(sightings[0]["last_seen"], "2027-01-15T07:00:00.000Z");
    assert!(request.text().contains("Dosimax, version 2.1: 1."));
}

#[test]
fn a_document_is_bound_to_its_content_and_its_destination() {
    let first = request(&[], "a file").unwrap();
    assert_eq!(first, request(&[], "a file").unwrap());
    assert_ne!(first.name(), request(&[], "a server").unwrap().name());
    assert_ne!(
        first.bundle["id"],
        request(&["203.0.113.9"], "a file").unwrap().bundle["id"]
    );
    let mut relabelled = request(&[], "a server").unwrap();
    assert!(relabelled.has_options_of(&request(&[], "a server").unwrap()));
    relabelled.destination.clone_from(&first.destination);
    assert!(!relabelled.has_options_of(&request(&[], "a server").unwrap()));
    let name = first.name();
    let body = first.body();
    assert!(body.contains(&first.text()));
    assert_eq!(Request::parse(&name, body.as_bytes()), Some(first));
    assert_eq!(Request::parse(&name, format!("{body} ").as_bytes()), None);
}

#[test]
fn an_export_has_general_fingerprints_and_unanimous_answers() {
    let mut site = hospital(&[("vitalux", "V1"), ("mon_2", "V2"), ("unused", "V3")]);
    for (second, count) in [("not_affected", 1), ("affected", 0), ("", 0)] {
        site.findings = vec![question(&["not_affected", second])];
        let file = Knowledge::of(&site, &mut guard(&site, true));
        let classes: Vec<_> = file.classes.iter().map(|it| it.name.as_str()).collect();
        assert_eq!(
            (classes, file.answers.len()),
            (vec!["V1"], count),
            "{second}"
        );
    }
}

#[test]
fn a_proposal_that_lowers_protection_has_a_caution_and_none_replaces_a_decision() {
    let mut other = hospital(&[("vitalux", "V1")]);
    other.findings = vec![question(&["not_affected"])];
    let mut file = Knowledge::of(&other, &mut guard(&other, true));
    let states = |site: &Site, file: &Knowledge| -> Vec<(bool, bool)> {
        let all = proposals(site, file);
        all.iter()
            .map(|it| (it.own.is_empty(), it.caution.is_empty()))
            .collect()
    };
    let site = hospital(&[]);
    assert_eq!(states(&site, &file), [(true, false), (true, true)]);
    assert_eq!(states(&other, &file), [(false, false), (false, true)]);
    file.classes[0].criticality = "diagnostic".to_owned();
    file.answers[0].vulnerabilities.clear();
    assert_eq!(states(&site, &file), [(true, false)]);
    assert_eq!(proposals(&site, &file)[0].number, 2);
}

#[test]
fn a_bad_file_is_refused() {
    let class = |name: &str, criticality: &str| {
        json!({"fingerprint": "ab", "name": name, "vendor": "", "kind": "",
            "criticality": criticality})
    };
    let file = |all: Vec<Value>| json!({"format": "ward-classes-1", "classes": all, "answers": []});
    for (file, why) in [
        (json!({}), "missing field"),
        (
            json!({"format": "x", "classes": [], "answers": []}),
            "another format",
        ),
        (file(vec![class("", "")]), "no name"),
        (file(vec![class("\u{1b}[2J", "")]), "control character"),
        (file(vec![class("V1", "low")]), "unknown criticality"),
        (file(vec![class("V1", ""), class("V2", "")]), "class 2"),
    ] {
        let error = Knowledge::parse(file.to_string().as_bytes()).unwrap_err();
        assert!(error.message().contains(why), "{why}: {}", error.message());
    }
}
