//! Questions about CVE records, standing answers, and the work that follows a CVE.

use collector_api::finding::FindingState;
use serde_json::{Value, json};

use crate::decision::Outcome;
use crate::evaluation::testing::{Site, devices, model};

const NOTHING: [&str; 0] = [];

/// About a product of Norvane before version 3.0.
fn record(number: u32, product: &str) -> Value {
    let versions = json!([{"version": "0", "lessThan": "3.0", "status": "affected"}]);
    let product = json!({"vendor": "Norvane", "product": product, "versions": versions});
    json!({
        "cveMetadata": {"cveId": format!("CVE-2024-{number}"), "dateUpdated": "2024-01-01"},
        "containers": {"cna": {
            "affected": [product],
            "descriptions": [{"lang": "en", "value": "A flaw."}],
        }},
    })
}

/// F-1 asks whether two models are the Dosimax Dock.
fn in_question() -> Site {
    let mut site = Site::default();
    site.enroll("a", "Dosimax 40", "autumn");
    site.enroll("b", "Dosimax 50", "spring");
    site.add(&record(1001, "Dosimax Dock").to_string());
    assert_eq!(site.evaluate(), ["F-1 a opened", "F-1 b opened"]);
    site
}

fn state(site: &Site, number: u64, device: &str) -> String {
    site.register.entries[&number].occurrences[device]
        .state
        .clone()
}

#[test]
fn an_answer_lapses_only_when_products_or_description_change() {
    let mut site = in_question();
    site.answer(1, Outcome::AnotherProduct);
    site.evaluate();

    let mut revised = record(1001, "Dosimax Dock");
    revised["cveMetadata"]["dateUpdated"] = json!("2024-02-01");
    revised["containers"]["adp"] = json!([{"metrics": [{"cvssV3_1": {"baseScore": 7.5}}]}]);
    site.add(&revised.to_string());
    site.evaluate();
    assert_eq!(state(&site, 1, "a"), "not_affected");

    revised["cveMetadata"]["dateUpdated"] = json!("2024-03-01");
    revised["containers"]["cna"]["descriptions"][0]["value"] = json!("Pumps have it too.");
    site.add(&revised.to_string());
    site.evaluate();
    assert_eq!(state(&site, 1, "a"), "open");
}

#[test]
fn a_standing_answer_covers_later_records_but_no_later_model() {
    let mut site = in_question();
    let models = ["Dosimax 40", "Dosimax 50"];
    site.answer_for_product("Dosimax Dock", Outcome::AnotherProduct, &models);
    site.add(&record(1002, "DOSIMAX dock").to_string());
    site.evaluate();
    assert_eq!(site.register.totals.question_devices, 0);

    site.enroll("c", "Dosimax 60", "autumn");
    assert_eq!(site.evaluate(), ["F-1 c opened", "F-2 c opened"]);

    site.answer_for_product("Dosimax Dock", Outcome::Withdrawn, &models);
    site.evaluate();
    assert_eq!(site.register.totals.question_devices, 3);
}

#[test]
fn a_standing_answer_hides_no_affected_device_and_no_other_product() {
    let mut site = in_question();
    site.enroll("dock", "Dosimax Dock", "2.1");
    let models = ["Dosimax 40", "Dosimax 50", "Dosimax Dock"];
    site.answer_for_product("Dosimax Dock", Outcome::AnotherProduct, &models);
    site.evaluate();
    assert_eq!(site.register.totals.affected_devices, 1);
    assert_eq!(site.register.totals.question_devices, 0);

    let mut both = record(1002, "Dosimax Dock");
    let other = record(1002, "Dosimax Rack")["containers"]["cna"]["affected"][0].take();
    let listed = both["containers"]["cna"]["affected"].as_array_mut();
    listed.unwrap().push(other);
    site.add(&both.to_string());
    site.evaluate();
    assert_eq!(site.register.totals.question_devices, 2);
}

#[test]
fn a_decided_question_of_a_former_release_retains_its_number() {
    let mut site = in_question();
    site.decide(1, Outcome::NotAffected, model("Dosimax 50"), "spring");
    site.evaluate();

    // That release has one finding for each model and version.
    let mut first = site.register.entries.remove(&1).unwrap();
    let mut second = first.clone();
    first.finding.subject = "CVE-2024-1001/norvane/dosimax40/autumn".to_owned();
    first.occurrences.remove("b");
    second.finding.subject = "CVE-2024-1001/norvane/dosimax50/spring".to_owned();
    second.finding.number = 7;
    second.occurrences.remove("a");
    site.register.entries.extend([(1, first), (7, second)]);

    assert_eq!(site.evaluate(), NOTHING);
    assert_eq!(state(&site, 7, "b"), "not_affected");
    site.enroll("c", "Dosimax 60", "autumn");
    assert_eq!(site.evaluate(), ["F-1 c opened"]);
}

/// F-1 is the finding of a record on a pump.
fn affected() -> Site {
    let mut site = Site::default();
    site.enroll("pump", "Dosimax", "2.1");
    site.add(&record(1001, "Dosimax").to_string());
    site.evaluate();
    site
}

#[test]
fn an_acceptance_follows_to_an_advisory_unless_that_has_another_cve_too() {
    let all = [("CVE-2024-1001", 7.5), ("CVE-2024-1002", 9.8)];
    for (count, expected) in [(1, FindingState::Accepted), (2, FindingState::Open)] {
        let mut site = affected();
        site.decide(1, Outcome::Accepted, devices(&["pump"]), "2.1");
        site.evaluate();

        site.advise("NV-1", "Dosimax", &all[..count]);
        site.evaluate();
        assert!(site.register.entries[&2].occurrences["pump"].is(expected));
    }
}

#[test]
fn a_planned_patch_follows_to_an_advisory() {
    let mut site = affected();
    let entry = json!({"advisory": "CVE-2024-1001", "device": "pump", "version": "2.1",
                       "state": "planned", "due": "2031-01-31", "work_order": "WO-1"});
    site.record_patch(&entry);
    site.evaluate();

    site.advise(
        "NV-1",
        "Dosimax",
        &[("CVE-2024-1001", 7.5), ("CVE-2024-1002", 9.8)],
    );
    site.evaluate();
    let patch = site.register.entries[&2].occurrences["pump"].patch.as_ref();
    let patch = patch.unwrap();
    assert_eq!((&*patch.due, &*patch.work_order), ("2031-01-31", "WO-1"));
}
