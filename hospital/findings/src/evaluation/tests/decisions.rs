//! When a decision applies, and when it stops applying.

use collector_api::v1::ObservedDevice;
use common::time::DAY_MS;
use inventory::{Field, State};

use crate::decision::{Outcome, Who};
use crate::evaluation::testing::{Site, devices, model};
use crate::limits::RESOLVED_RETENTION_MS;

const NOTHING: [&str; 0] = [];

/// F-1 is accepted on the pumps a and b, F-2 on the monitor m.
fn accepted() -> Site {
    let mut site = Site::default();
    site.advise("NV-1", "Dosimax", &[("CVE-2024-1001", 7.5)]);
    site.advise("NV-2", "Vitalux", &[("CVE-2024-1002", 5.0)]);
    for (id, model) in [("a", "Dosimax"), ("b", "Dosimax"), ("m", "Vitalux")] {
        site.enroll(id, model, "2.1");
    }
    assert_eq!(
        site.evaluate(),
        ["F-1 a opened", "F-1 b opened", "F-2 m opened"]
    );
    site.decide(1, Outcome::Accepted, devices(&["a", "b"]), "2.1");
    site.decide(2, Outcome::Accepted, devices(&["m"]), "2.1");
    assert_eq!(
        site.evaluate(),
        ["F-1 a accepted", "F-1 b accepted", "F-2 m accepted"]
    );
    site
}

#[test]
fn another_version_reopens_one_device_and_another_spelling_none() {
    let mut site = accepted();
    site.row("a").declared.set(Field::SoftwareVersion, "2.2");
    site.row("b").declared.set(Field::SoftwareVersion, "V2.1");
    assert_eq!(site.evaluate(), ["F-1 a reopened"]);
    assert!(
        site.messages[0].contains("\"2.1\" to \"2.2\""),
        "{:?}",
        site.messages
    );
    site.row("a").declared.set(Field::SoftwareVersion, "2.6");
    assert_eq!(site.evaluate(), ["F-1 a resolved"]);
    assert_eq!(site.list()[0].state, "accepted");
}

#[test]
fn a_version_that_a_device_states_reopens_and_never_resolves() {
    let mut site = accepted();
    site.row("a").observed = Some(ObservedDevice {
        software_version: "9.0".to_owned(),
        ..ObservedDevice::default()
    });
    assert_eq!(site.evaluate(), ["F-1 a reopened"]);
}

#[test]
fn an_acceptance_is_reminded_of_twice_and_ends() {
    let mut site = accepted();
    site.snapshot.rows.truncate(1);
    site.evaluate();
    let mut days = Vec::new();
    for day in 1..=40 {
        site.elapsed_ms += DAY_MS;
        days.extend(
            site.evaluate()
                .into_iter()
                .map(|change| format!("{day} {change}")),
        );
        assert_eq!(
            site.register.totals.ending_findings,
            u64::from((16..30).contains(&day))
        );
    }
    assert_eq!(
        days,
        ["16 F-1 a ending", "27 F-1 a ending", "30 F-1 a expired"]
    );
}

#[test]
fn a_vulnerability_that_is_added_later_was_not_accepted() {
    let mut site = accepted();
    site.advise(
        "NV-2",
        "Vitalux",
        &[("CVE-2024-1002", 5.0), ("CVE-2024-1003", 9.8)],
    );
    assert_eq!(site.evaluate(), ["F-2 m reopened", "F-2 m updated"]);
    assert!(
        site.messages[0].contains("CVE-2024-1003"),
        "{:?}",
        site.messages
    );
}

#[test]
fn a_decision_for_devices_applies_to_no_later_one() {
    let mut site = accepted();
    site.enroll("c", "Dosimax", "2.1");
    site.enroll("a", "Dosimax", "2.1");
    assert_eq!(site.evaluate(), ["F-1 a reopened", "F-1 c opened"]);
}

#[test]
fn a_decision_for_a_class_applies_to_later_devices_with_its_version() {
    let mut site = accepted();
    site.decide(1, Outcome::Accepted, model("Dosimax"), "2.1");
    site.evaluate();
    site.decide(1, Outcome::Accepted, Who::Class("f1".to_owned()), "2.2");
    for (id, version) in [("c", "2.1"), ("d", "2.2"), ("e", "2.0")] {
        site.enroll(id, "Dosimax", version).observed = Some(ObservedDevice {
            fingerprint: "f1".to_owned(),
            ..ObservedDevice::default()
        });
    }
    assert_eq!(
        site.evaluate(),
        [
            "F-1 c opened",
            "F-1 c accepted",
            "F-1 d opened",
            "F-1 e opened"
        ]
    );
    site.decide(1, Outcome::Withdrawn, devices(&["c"]), "2.1");
    assert_eq!(site.evaluate(), ["F-1 c reopened"]);
}

#[test]
fn a_question_is_answered_once_for_a_model_and_version() {
    let mut site = Site::default();
    site.advise("NV-1", "Dosimax", &[("CVE-2024-1001", 7.5)]);
    site.enroll("a", "Dosimax", "autumn");
    site.enroll("b", "Dosimax", "spring");
    assert_eq!(site.evaluate(), ["F-1 a opened", "F-1 b opened"]);
    assert_eq!(
        (
            &*site.list()[0].worst,
            site.register.totals.question_devices
        ),
        ("ask", 2)
    );
    site.decide(1, Outcome::NotAffected, model("Dosimax"), "autumn");
    site.decide(1, Outcome::Affected, model("Dosimax"), "spring");
    assert_eq!(
        site.evaluate(),
        ["F-1 b resolved", "F-1 a not_affected", "F-2 b opened"]
    );
    site.enroll("c", "DOSIMAX", "Autumn");
    site.enroll("d", "Dosimax", "spring");
    assert_eq!(
        site.evaluate(),
        ["F-1 c opened", "F-1 c not_affected", "F-2 d opened"]
    );
    let totals = &site.register.totals;
    assert_eq!((totals.question_devices, totals.affected_devices), (0, 2));
}

#[test]
fn an_answer_for_the_remaining_devices_leaves_an_affected_one_affected() {
    let mut site = Site::default();
    site.advise("NV-1", "Dosimax", &[("CVE-2024-1001", 7.5)]);
    site.enroll("a", "Dosimax", "autumn");
    site.enroll("b", "Dosimax", "autumn");
    site.evaluate();
    site.decide(1, Outcome::Affected, devices(&["a"]), "autumn");
    assert_eq!(site.evaluate(), ["F-1 a resolved", "F-2 a opened"]);
    site.decide(1, Outcome::NotAffected, model("Dosimax"), "autumn");
    assert_eq!(site.evaluate(), ["F-1 b not_affected"]);
}

#[test]
fn a_resolved_finding_has_its_number_for_a_year_and_no_other_gets_it() {
    let mut site = accepted();
    site.row("m").state = State::Retired;
    assert_eq!(site.evaluate(), ["F-2 m resolved"]);
    site.enroll("n", "Vitalux", "1.0");
    assert_eq!(site.evaluate(), ["F-2 n opened"]);
    site.snapshot.rows.clear();
    site.evaluate();
    site.elapsed_ms += RESOLVED_RETENTION_MS;
    assert_eq!(site.evaluate(), NOTHING);
    assert!(site.list().is_empty());
    site.enroll("n", "Vitalux", "1.0");
    assert_eq!(site.evaluate(), ["F-3 n opened"]);
}

#[test]
fn the_history_says_what_has_resolved_a_finding() {
    let mut site = accepted();
    site.row("a").declared.set(Field::SoftwareVersion, "3.0");
    site.row("b").declared.set(Field::Model, "Other");
    site.advise("NV-2", "Cardiosan", &[("CVE-2024-1002", 5.0)]);
    site.evaluate();
    let expected = [
        r#"The version has changed to "3.0" from "2.1"."#,
        r#"The model has changed to "Norvane Other" from "Norvane Dosimax"."#,
        "The advisory, an answer or Ward's matching has changed; NV-2 is now that of 2024-01-03 00:00 UTC.",
    ];
    assert_eq!(site.messages, expected);
}

/// The question F-1 about the pump a has the answer "another product".
fn another_product() -> Site {
    let mut site = Site::default();
    site.advise("NV-1", "Dosimax", &[("CVE-2024-1001", 7.5)]);
    site.enroll("a", "Dosimax", "autumn");
    site.evaluate();
    site.answer(1, Outcome::AnotherProduct);
    assert_eq!(site.evaluate(), ["F-1 a not_affected"]);
    site
}

#[test]
fn another_product_is_answered_and_withdrawn_for_all_versions() {
    let mut site = another_product();
    site.enroll("b", "DOSIMAX", "");
    assert_eq!(site.evaluate(), ["F-1 b opened", "F-1 b not_affected"]);
    site.answer(1, Outcome::Withdrawn);
    assert_eq!(site.evaluate(), ["F-1 a reopened", "F-1 b reopened"]);
}

#[test]
fn another_product_lapses_when_the_advisory_or_the_model_changes() {
    let mut site = another_product();
    site.advise("NV-1", "Dosimax", &[("CVE-2024-1001", 7.5)]);
    assert_eq!(site.evaluate(), ["F-1 a reopened"]);
    assert!(site.messages[0].starts_with("The advisory or a name"));

    let mut site = another_product();
    site.row("a").declared.set(Field::OtherNames, "866062");
    assert_eq!(site.evaluate(), ["F-1 a reopened"]);

    let mut site = another_product();
    site.row("a").declared.set(Field::Model, "Dosimax Pump");
    assert_eq!(site.evaluate(), ["F-1 a reopened"]);
}

#[test]
fn another_product_hides_no_affected_device() {
    let mut site = another_product();
    site.decide(1, Outcome::Affected, model("Dosimax"), "spring");
    site.answer(1, Outcome::AnotherProduct);
    site.enroll("b", "Dosimax", "spring");
    site.enroll("c", "Dosimax", "2.1");
    site.evaluate();
    assert_eq!(site.register.totals.affected_devices, 2);
}
