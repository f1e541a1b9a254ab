//! The structures of CSAF 2.0: statuses, trees, relationships, groups, remediations and scores.

use advisories::{Reading, RemediationKind, Verdict};
use serde_json::{Value, json};

use crate::support::{VENDOR, advisory, answer, catalog, check_table};

/// The input has `list=versions`, separated by `&`. A case is a version.
fn check_statuses(table: &str) {
    check_table(table, |input, version| {
        let stated: Vec<_> = input
            .split(" & ")
            .map(|it| it.split_once('=').unwrap())
            .collect();
        let entries: Vec<_> = stated
            .iter()
            .map(|(_, versions)| ("Lumera", *versions))
            .collect();
        let mut file = advisory(VENDOR, &entries, "");
        let mut lists = json!({});
        for (at, (list, _)) in stated.iter().enumerate() {
            let mut ids = lists[list].as_array().cloned().unwrap_or_default();
            ids.push(json!(format!("P{at}")));
            lists[list] = json!(ids);
        }
        file["vulnerabilities"] = json!([{"product_status": lists}]);
        answer(&catalog(&[&file]), "Lumera", version)
    });
}

#[test]
fn all_product_statuses() {
    check_statuses(
        "
        known_not_affected=4.2                        |          | 4.1; 4.2.1; _ | 4.2
        known_not_affected=*                          |          |               | 1; _
        under_investigation=<2.0                      |          | 1.0           | 2.0
        fixed=1.1                                     |          | 1.0           | 1.1; 1.2
        known_affected=2.4 & known_not_affected=2.5   | 2.4      | 2.6           | 2.5
        known_affected=2.4 & fixed=2.4.3 & fixed=2.6  | 2.4.1    | 2.5           | 2.4.3; 2.7
        first_affected=2.0 & last_affected=2.8        | 2.0; 2.5 |               | 1.9; 2.9
        first_affected=2.0 & first_fixed=3.0          | 2.9      |               | 1.0; 3.0; 3.1
        first_affected=2.0                            | 9.0      |               | 1.0
        last_affected=2.8 & recommended=3.0           | 1.0      |               | 3.0
    ",
    );
}

#[test]
fn a_contradiction_is_a_question() {
    check_statuses(
        "
        known_affected=2.0 & known_not_affected=2.0   |          | 2.0           |
        known_affected=<3.0 & fixed=2.0               | 1.0      | 2.0           | 3.0
        under_investigation=* & known_not_affected=*  |          | 1.0           |
    ",
    );
}

#[test]
fn each_vulnerability_is_decided_by_itself() {
    let mut file = advisory(VENDOR, &[("Lumera", "2.0")], "");
    file["vulnerabilities"][0]["product_status"] = json!({});
    file["vulnerabilities"][0]["flags"] = json!([{"product_ids": ["P0"]}]);
    let found = answer(&catalog(&[&file]), "Lumera", "2.0");
    assert_eq!(
        (found.verdict, found.vulnerabilities),
        (Verdict::Affected, vec![1])
    );
}

#[test]
fn a_product_without_a_status_is_never_cleared() {
    let mut file = advisory(VENDOR, &[("Lumera", "*"), ("Orbis", "*")], "");
    file["vulnerabilities"] = json!([{"product_status": {"known_affected": ["P0", "undefined"]}}]);
    assert_eq!(
        answer(&catalog(&[&file]), "Orbis", "").verdict,
        Verdict::Affected
    );
    file["document"]["category"] = json!("csaf_vex");
    assert_eq!(
        answer(&catalog(&[&file]), "Orbis", "").verdict,
        Verdict::Ask
    );
    file["vulnerabilities"] = Value::Null;
    assert_eq!(
        answer(&catalog(&[&file]), "Orbis", "").verdict,
        Verdict::Ask
    );
}

fn with_tree(tree: Value, affected: &[&str]) -> Value {
    let mut file = advisory(VENDOR, &[], "");
    file["document"]["publisher"] = json!({"category": "vendor", "name": VENDOR});
    file["product_tree"] = tree;
    file["vulnerabilities"] = json!([{"product_status": {"known_affected": affected}}]);
    file
}

#[test]
fn deep_branches_full_names_and_relationships() {
    let branch = |category: &str, name: &str, below: Value| json!({"category": category, "name": name, "branches": [below]});
    let named = |id: &str, name: &str| json!({"product_id": id, "name": name});
    let relation = |id: &str, category: &str, component: &str, host: &str| {
        json!({
            "category": category,
            "product_reference": component,
            "relates_to_product_reference": host,
            "full_product_name": named(id, "one with the other"),
        })
    };
    let mut leaf =
        json!({"category": "service_pack", "name": "SP1", "product": named("A", "Arcus 2.0 SP1")});
    leaf["product"]["product_identification_helper"] = json!({"model_numbers": ["AR-7730"]});
    let deep = branch(
        "architecture",
        "x86",
        branch("product_version", "2.0", leaf),
    );
    let tree = json!({
        "branches": [branch("product_family", "Imaging", branch("product_name", "Arcus", deep))],
        "full_product_names": [
            named("B", "Norvane Tessel 3.1 and prior"),
            named("host", "Orbis Pump"),
            named("firmware", "Orbis Firmware <5.0"),
            named("library", "Netlib 1.0"),
            named("server", "Lumera 4.x"),
        ],
        "relationships": [
            relation("C", "installed_on", "firmware", "host"),
            relation("D", "default_component_of", "library", "server"),
        ],
    });
    let catalog = catalog(&[&with_tree(tree, &["A", "B", "C", "D"])]);
    let table = "
        Arcus   | 2.0 SP1 | 2.0 |
        AR-7730 | 2.0 SP1 |     |
        Tessel  | 3.0     |     | 3.2
        Orbis   | 4.9     | _   | 5.0
        Lumera  | 4.2     |     | 5.0
        Netlib  |         | 1.0 |
    ";
    check_table(table, |model, version| answer(&catalog, model, version));
}

#[test]
fn remediations_are_those_of_the_product_the_most_useful_first() {
    let mut file = advisory(VENDOR, &[("Lumera", "<2.0"), ("Orbis", "*")], "");
    file["product_tree"]["product_groups"] =
        json!([{"group_id": "G", "product_ids": ["P0", "P1"]}]);
    let advice = "Limit the access to the network of the device.";
    file["vulnerabilities"][0]["remediations"] = json!([
        {"category": "vendor_fix", "details": advice, "group_ids": ["G"]},
        {"category": "mitigation", "details": "Update to 2.0.", "product_ids": ["P0"]},
        {"category": "vendor_fix", "details": "We have no plans to fix it.", "product_ids": ["P1"]},
    ]);
    let catalog = catalog(&[&file]);
    let kinds = |model, version| -> Vec<RemediationKind> {
        answer(&catalog, model, version)
            .remediations
            .iter()
            .map(|it| it.kind)
            .collect()
    };
    assert_eq!(
        kinds("Lumera", "1.0"),
        [RemediationKind::VendorFix, RemediationKind::Mitigation]
    );
    assert_eq!(
        kinds("Orbis", ""),
        [RemediationKind::Mitigation, RemediationKind::NoFixPlanned]
    );
    assert_eq!(kinds("Lumera", "2.0"), []);
}

#[test]
fn the_fields_of_an_advisory() {
    let entries = [
        ("Lumera", "<2"),
        ("Orbis", "Models 310 and 320"),
        ("Arcus (WLAN only)", "*"),
    ];
    let mut file = advisory(VENDOR, &entries, "");
    file["document"]["references"] = json!([
        {"category": "self", "url": "javascript:alert(1)"},
        {"category": "self", "url": "https://cert.example/ex-1.json"},
        {"category": "self", "url": "https://cert.example/ex-1"},
    ]);
    file["vulnerabilities"][0]["cwe"] = json!({"id": "CWE-319", "name": "Cleartext"});
    file["vulnerabilities"][0]["scores"] = json!([
        {"cvss_v3": {"baseScore": 8.8, "vectorString": "high"}},
        {"cvss_v2": {"baseScore": 5.0}, "cvss_v3": {"baseScore": 99}},
    ]);
    file["vulnerabilities"][1]["cve"] = Value::Null;
    let catalog = catalog(&[&file]);
    let read = &catalog.advisories()[0];
    assert_eq!(
        (&*read.url, read.updated_ms),
        ("https://cert.example/ex-1", 1_704_067_200_000)
    );
    let first = &read.vulnerabilities[0];
    assert_eq!(
        (first.cvss, &*first.cvss_vector, &*first.title),
        (Some(8.8), "high", "Cleartext")
    );
    assert_eq!(read.vulnerabilities[1].id, "EX-1#2");
    let readings: Vec<Reading> = read.entries().map(|it| it.reading).collect();
    assert_eq!(readings, [Reading::Decided, Reading::ByModel, Reading::Ask]);
}
