//! What raises a question and what does not: everyday words, order numbers and other names.

use advisories::{Assessment, Product, Scope};
use serde_json::{Value, json};

use crate::support::{VENDOR, advisory, catalog, check_table, device};

/// A case has names separated by ` = `, and may end with `@ version`.
fn assess(file: &Value, vendor: &str, case: &str) -> Assessment {
    let (names, version) = case.split_once(" @ ").unwrap_or((case, "1.0"));
    let names: Vec<String> = names.split(" = ").map(str::to_owned).collect();
    let product = Product {
        other_names: names[1..].to_vec(),
        ..device(vendor, &names[0], version)
    };
    let mut answers = catalog(&[file]).check(&product, Scope::All);
    assert_eq!(answers.len(), 1);
    answers.remove(0)
}

/// The input is an entry of Norvane: `name: versions`.
fn check(vendor: &str, table: &str) {
    check_table(table, |entry, case| {
        let file = advisory(VENDOR, &[entry.split_once(": ").unwrap()], "");
        assess(&file, vendor, case)
    });
}

#[test]
fn prose_must_name_a_model_and_not_only_have_one_of_its_words() {
    let table = "
        It leaks the MAC address         | |                  | MAC 5500 HD; Mac-Lab
        It is also in the MAC 5500       | | MAC 5500 HD      |
        It is sold in the United States  | |                  | Dormia Status+
        It reads BMP files               | |                  | Biograph mCT
        Block Port 8000/TCP              | |                  | Dormia 8000
        It is also in the Dormia         | | Tessel Dormia    |
        It is also in the Horizon        | | Horizon; Horizon Camera |
        It is also in the Solar Edge     | | Solar Edge 2     | Dormia Edge
    ";
    check_table(table, |text, case| {
        let file = advisory(VENDOR, &[("Microserve", "<2.0")], text);
        assess(&file, "Norvane", case)
    });
}

#[test]
fn an_everyday_word_joins_no_two_lines() {
    check(
        "Norvane",
        "Lumera Edge: <2.0 | Lumera Edge | Edge | Dormia Edge",
    );
}

#[test]
fn an_unrelated_vendor_affects_nothing_and_does_not_clear_the_same_name() {
    let table = "
        Relay 5 (QP150): <2.0       | | QP 150           | QP 150 @ 2.0
        Horizon: <2.0               | | Horizon          | Dormia Horizon
        Coresight: <2.0             | | Coresight        | Core
        Control Center Server: <2.0 | |                  | Carion Central Station
        QR600 Tessel: <2.0          | | COR QR600        |
    ";
    check("Quintara", table);
}

#[test]
fn an_order_number_or_a_short_name_is_no_evidence_of_another_product() {
    let table = "
        Orbis MX450: <2.0    | | 866062; REF 2068491-001; M8007A; Orbis M8007A | 866062 @ 2.0
        Orbis (866060): <2.0 | 866060 | M8007A     | 866062
        Lumifuse 4000: <2.0  |        | LF4000; Lum | LF3500; LF4000 @ 2.0
        DoseLine Portal: *   |        | DL         | DX
        Sonar: *             |        | E9         | Tessel E9
    ";
    check("Norvane", table);
}

#[test]
fn every_name_of_a_model_is_matched_and_a_name_explains_a_number() {
    let table = "
        Orbis MX450: <2.0 | 866062 = Orbis MX450; Tessel = MX450 | | 866062 = Tessel
        Orbis MX450: <2.0 | | 866062 = Bedside monitor | 866062 = Orbis MX450 @ 2.0
        Orbis (866060): * | Tessel = 866060 | |
        Sonar: *          | E9 = Sonar E9   | | E9 = Tessel E9
    ";
    check("Norvane", table);
}

#[test]
fn an_order_number_is_not_asked_about_a_large_vendors_other_trades() {
    let table = "
        Healthcare and Public Health | | Siemens; Norvane |
        Energy                       | | Norvane          | Siemens
    ";
    check_table(table, |sectors, vendor| {
        let mut file = advisory(vendor, &[("Orbis", "<2.0")], "");
        let note = json!({"title": "Critical infrastructure sectors", "text": sectors});
        file["document"]["notes"] = json!([note]);
        assess(&file, vendor, "10849123")
    });
}

#[test]
fn a_declared_operating_system_settles_a_condition() {
    let table = "
        1.0         | Windows XP SP3; Microsoft WinXP | _; Windows 7 / XP; Linux | Win7 Emb.
        1.0         |                  | Windows 10 / 2019 | Windows 10 LTSC 2021; Win 10 Pro 22H2
        1.0 (WinXP) | _                               | Windows 7                |
    ";
    let file = advisory(VENDOR, &[("Orbis", "All Windows XP-based versions")], "");
    check_table(table, |version, system| {
        let product = Product {
            operating_system: system.to_owned(),
            ..device("Norvane", "Orbis", version)
        };
        catalog(&[&file]).check(&product, Scope::All).remove(0)
    });
}
