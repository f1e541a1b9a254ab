//! Which models and vendors an entry means.

use advisories::{Scope, Verdict};

use crate::support::{VENDOR, advisory, answer, catalog, check_table, device};

/// The input has entries separated by `&`: a name, or `name: versions`. A case is a model, or
/// `model @ version`.
fn check(table: &str) {
    check_table(table, |input, case| {
        let entry = |it: &'_ str| match it.split_once(": ") {
            Some((name, versions)) => (name.to_owned(), versions.to_owned()),
            None => (it.to_owned(), "all versions".to_owned()),
        };
        let entries: Vec<_> = input.split(" & ").map(entry).collect();
        let entries: Vec<_> = entries.iter().map(|it| (&*it.0, &*it.1)).collect();
        let (model, version) = case.split_once(" @ ").unwrap_or((case, ""));
        answer(&catalog(&[&advisory(VENDOR, &entries, "")]), model, version)
    });
}

#[test]
fn spelling_and_descriptive_terms_do_not_matter() {
    check(
        "
        Norvane Lumera SupplyRoller | lumera supply roller; SupplyRoller; Lumerra SupplyRoller | |
        Orbis NM750b              | ORBIS NM 750 B; Orbis™ nm-750b; NM750b            | |
        H-Trace Holter Analysis System | HTrace; Norvane H Trace                      | | X-Trace
        Orbis ACTs                | Orbis ACT                                         | |
        Orbis Pro II              | Orbis Pro 2                                       | Orbis Pro |
        Lumera EMR HTML5          | Lumera EMR; Lumera                                | |
        Orbis 2010 Plus           | Orbis 2010+                                       | Orbis 2010 |
    ",
    );
}

#[test]
fn siblings_are_other_products() {
    check(
        "
        Orbis MX40               | MX40; Orbis MX 40 Telemetry | Orbis | Orbis MX400; Orbis MP40
        Sonar 9                  | Sonar 9 Expert   | Sonar 9 Pro  | Sonar E9; Sonar 7
        Lumera Portal            | Portal           | Lumera; Portal 256 | Lumera Archive
        Tessel 2000              | Tessel 2000      |              | Orbis 2000; Tessel 3000
        Tessel 754 & Tessel 523K | Tessel Neo 754   | Tessel 754CM; Tessel 523 | Tessel 523M
        Lumera XS Plus & Lumera XS Pro | Lumera XS Pro | Lumera XS | Lumera Guide
        Lumera Telemetry Server  | Lumera Telemetry | Lumera Go    | Lumera B650
        Lumera Android App       | Lumera App       |              | Lumera iOS App
        Vigora CRT-D             | Vigora XT        |              | Vigora CRT-P
        Web Viewer               | Web Viewer       | Orbis Web Viewer | Viewer Pro
    ",
    );
}

#[test]
fn one_entry_stands_for_several_names() {
    check(
        "
        Ultrasound Sonar/Echolux          | Sonar 7C; Echolux 70 |  | Ultrasound
        Orbis MX800/700/600               | Orbis MX700; MX600   |  | Orbis MX500
        Orbis monitor MX400-MX850         | Orbis MX450          |  | Orbis MX40; Orbis MP500
        Orbis IGS 5x0                     | Orbis IGS 530        |  | Orbis IGS 630
        Arcus (718095) and Tessel (718075) | BV Tessel; 718095   |  | 718000
        Lumera Bridge Enterprise (LBE)    | LBE                  |  |
        Lumera Image Portal               | LIP                  |  |
        LumenSpace Portal                 |                      | LSP |
        Orbis PC Unit Model 8015          | Orbis PCU; Orbis 8015 | | Orbis PC Unit 8000
        Dockstation with Linkcom          | Linkcom; Dockstation + Linkcom | Dockstation |
        PET/CT Systems                    | Arcus PET/CT; Biograph 16 | | Arcus MR
    ",
    );
}

#[test]
fn models_and_versions_in_each_others_fields() {
    check(
        "
        Lumera Monitor: 24950 | 24952 | Lumera 24952; Lumera @ 24950 | Lumera | Lumera Smart 25000
        Handheld devices: Coagulex XS | Coagulex XS @ 2.0            |        | Glucolex XS
        Lumera Portal 8.0.x: *        | Lumera Portal @ 8.0.3; Lumera Portal 8.0 | | Portal @ 9.0
    ",
    );
}

#[test]
fn the_entry_that_fits_best_decides_and_others_only_raise_questions() {
    check(
        "
        Tessel 754: <=2.6 & Tessel 754CM: <=2.7 | Tessel 754CM @ 2.7 | | Tessel 754 @ 2.7
        Arcus: <=4.1 & Arcus SP: <=3.2 | Arcus @ 4.0 | Arcus SP @ 4.0 | Arcus SP @ 4.2
        Lumera App: <1.5 & Lumera Cloud: <1.2 | Lumera App @ 1.3 | Lumera @ 1.3 | Lumera Cloud @ 1.3
        Orbis: 9.7 & Orbis: <=9.33     | Orbis @ 9.7 | Orbis | Orbis @ 12.1
    ",
    );
}

#[test]
fn vendors_that_were_renamed_bought_or_misspelt() {
    let table = "
        Phillips                           | PHILIPS; Philips Medical Systems; Respironics | | GE
        Dräger                             | Draeger Medical; DRAGER; Drägerwerk AG | | Medtronic
        Becton, Dickinson and Company (BD) | BD; Becton Dickinson; CareFusion       | | B. Braun
        B. Braun Melsungen AG              | BBraun; B Braun Medical                | | BD
        Hillrom                            | Hill-Rom; Welch Allyn; Baxter; Mortara | | Stryker
        General Electric (GE)              | GE MEDICAL SYSTEMS; Datex-Ohmeda       | | Getinge
        Norvane Oy and Quintara GmbH       | Quintara; Nrovane; _; unknown          | | Tessaly
    ";
    check_table(table, |listed, typed| {
        let catalog = catalog(&[&advisory(listed, &[("Orbis", "*")], "")]);
        catalog
            .check(&device(typed, "Orbis", ""), Scope::All)
            .remove(0)
    });
}

#[test]
fn a_distinctive_model_of_another_vendor_is_a_question() {
    let entries = [
        ("Lumera Navigator", "*"),
        ("Delta", "*"),
        ("VC150", "*"),
        ("Orbis EM1200", "*"),
    ];
    let catalog = catalog(&[&advisory(VENDOR, &entries, "")]);
    let table = "Reseller | | Lumera Navigator; VC 150; Orbis 1200 | Delta; Lumera";
    check_table(table, |vendor, model| {
        catalog
            .check(&device(vendor, model, ""), Scope::All)
            .remove(0)
    });
}

#[test]
fn a_device_without_a_model_raises_no_question() {
    let entries = [
        ("Lumera Patient Monitor", "*"),
        ("Norvane Orbis System", "<2"),
    ];
    let catalog = catalog(&[&advisory(VENDOR, &entries, "Norvane will fix the Monitor.")]);
    for model in ["", "Norvane", "Patient monitor", "System", "unknown", "-"] {
        for vendor in ["Norvane", ""] {
            assert!(
                catalog.assess(&device(vendor, model, "1.0")).is_empty(),
                "{model}"
            );
        }
    }
}

#[test]
fn the_only_product_of_a_small_vendor_may_be_known_by_its_name() {
    check("Image Viewer: <2.0 | | Norvane @ 1.0 | Norvane @ 2.0");
}

#[test]
fn a_model_that_only_the_prose_mentions_is_a_question() {
    let remediation = "Replace the MX8000 Dual. The Orbis Sorter is not affected.";
    let entry = ("Lumera (shipped with Orbis Sorter)", "*");
    let catalog = catalog(&[&advisory(VENDOR, &[entry], remediation)]);
    assert_eq!(answer(&catalog, "MX 8000 Dual", "").verdict, Verdict::Ask);
    assert!(
        catalog
            .assess(&device("Norvane", "Orbis Sorter", ""))
            .is_empty()
    );
    assert!(
        catalog
            .assess(&device("Quintara", "MX8000 Dual", ""))
            .is_empty()
    );
}

#[test]
fn the_nearest_entry_is_shown_for_a_sibling() {
    let catalog = catalog(&[&advisory(
        VENDOR,
        &[("Tessel", "*"), ("Orbis EC40", "*")],
        "",
    )]);
    assert_eq!(answer(&catalog, "Orbis EC10", "").entry, "Orbis EC40: *");
    assert_eq!(answer(&catalog, "Arcus", "").entry, "-");
    assert!(
        catalog
            .assess(&device("Norvane", "Orbis EC10", ""))
            .is_empty()
    );
}
