//! Advisories that share an id, lack a score, or are not read whole.

use std::sync::Arc;

use advisories::{Advisory, Document};
use common::time::DAY_MS;
use inventory::Field;
use serde_json::json;

use crate::decision::Outcome;
use crate::evaluation::testing::{Site, assert_unresolved, devices};

/// F-1 is accepted on a pump.
fn site() -> Site {
    let mut site = Site::default();
    site.enroll("pump", "Dosimax", "2.1");
    site.advise("SA-1", "Dosimax", &[("CVE-2024-0001", 9.8)]);
    site.evaluate();
    site.decide(1, Outcome::Accepted, devices(&["pump"]), "2.1");
    assert_eq!(site.evaluate(), ["F-1 pump accepted"]);
    site
}

fn latest(site: &mut Site) -> &mut Advisory {
    let Some(Document::Advisory(advisory)) = site.documents.last_mut() else {
        panic!("no advisory");
    };
    Arc::make_mut(advisory)
}

#[test]
fn another_publisher_takes_over_no_finding_and_no_decision() {
    let mut site = site();
    // As a former release has stored it.
    let stored = &mut site.register.entries.get_mut(&1).unwrap().finding;
    stored.advisory.as_mut().unwrap().namespace.clear();
    site.advise("SA-1", "Dosimax", &[("CVE-2024-0002", 9.8)]);
    latest(&mut site).namespace = "cert.example".to_owned();
    latest(&mut site).publisher = "CERT".to_owned();
    assert_eq!(site.evaluate(), ["F-2 pump opened"]);
    site.documents.remove(0);
    assert_eq!(site.evaluate(), ["F-1 pump resolved"]);
    assert_eq!(site.list()[0].decision_subject(), "SA-1@cert.example");
}

#[test]
fn a_file_that_is_not_read_whole_resolves_nothing() {
    let mut site = site();
    let tracking = json!({"id": "SA-1", "current_release_date": "2024-06-01"});
    let document =
        json!({"csaf_version": "2.1", "publisher": {"name": "Norvane"}, "tracking": tracking});
    site.add(&json!({"document": document}).to_string());
    site.evaluate();
    assert_eq!(site.list()[0].state, "accepted");
    site.documents.clear();
    site.unreadable.insert("sa-1".to_owned());
    site.elapsed_ms += 31 * DAY_MS;
    assert_eq!(site.evaluate(), ["F-1 pump expired"]);
    site.unreadable.clear();
    assert_eq!(site.evaluate(), ["F-1 pump resolved"]);
}

#[test]
fn an_unread_score_is_unrated_unless_another_is_serious() {
    for (other, worst, unrated_devices) in [(5.0, "unrated", 1), (7.5, "high", 0)] {
        let mut site = site();
        site.advise(
            "SA-2",
            "Dosimax",
            &[("CVE-2024-0002", 99.0), ("CVE-2024-0003", other)],
        );
        site.evaluate();
        assert_eq!(site.list()[0].worst, worst);
        assert_eq!(site.register.totals.unrated_devices, unrated_devices);
    }
}

#[test]
fn a_cve_of_a_record_and_an_advisory_is_one_finding_on_a_device() {
    let mut site = Site::default();
    site.enroll("new", "Dosimax", "2.8");
    site.enroll("old", "Dosimax", "2.1");
    let versions = json!([{"version": "0", "lessThan": "3.0", "status": "affected"}]);
    let product = json!({"vendor": "Norvane", "product": "Dosimax", "versions": versions});
    let record = json!({
        "cveMetadata": {"cveId": "CVE-2024-0001", "dateUpdated": "2024-01-01"},
        "containers": {"cna": {"affected": [product]}},
    });
    site.add(&record.to_string());
    assert_eq!(site.evaluate(), ["F-1 new opened", "F-1 old opened"]);

    // The advisory ends at 2.5, which does not hide the record from the newer pump.
    site.advise("SA-1", "Dosimax", &[("CVE-2024-0001", 9.8)]);
    assert_eq!(site.evaluate(), ["F-1 old resolved", "F-2 old opened"]);
    assert!(site.messages[0].contains("now listed under SA-1"));
}

#[test]
fn findings_and_questions_say_that_their_record_is_disputed() {
    for (version, tag) in [("2.1", "disputed"), ("", "disputed"), ("2.1", "other")] {
        let mut site = Site::default();
        site.enroll("pump", "Dosimax", version);
        let versions = json!([{"version": "2.1", "status": "affected"}]);
        let product = json!({"vendor": "Norvane", "product": "Dosimax", "versions": versions});
        let record = json!({
            "cveMetadata": {"cveId": "CVE-2024-0001", "dateUpdated": "2024-01-01"},
            "containers": {"cna": {"affected": [product], "tags": [tag]}},
        });
        site.add(&record.to_string());
        assert_eq!(site.evaluate(), ["F-1 pump opened"]);

        let is_marked = site.list()[0].why.starts_with("disputed CVE: ");
        assert_eq!(is_marked, tag == "disputed");
    }
}

#[test]
fn a_bare_order_number_is_one_question_and_clears_nothing() {
    let mut site = Site::default();
    site.enroll("pump", "10849123", "2.1");
    site.advise("SA-1", "Dosimax", &[("CVE-2024-0001", 9.8)]);
    site.advise("SA-2", "Lumera", &[("CVE-2024-0002", 9.8)]);
    assert_eq!(site.evaluate(), ["F-1 pump opened"]);
    assert_eq!(site.register.entries[&1].finding.rule, "unnamed-model");
    assert_eq!(site.register.totals.question_devices, 1);

    site.row("pump").declared.set(Field::OtherNames, "Dosimax");
    assert_eq!(site.evaluate(), ["F-1 pump resolved", "F-2 pump opened"]);

    site.row("pump").declared.set(Field::OtherNames, "");
    assert_unresolved(&site.history());
    assert_eq!(site.register.totals.affected_devices, 1);
}
