//! Which models and vendors an entry means.

use advisories::{Scope, Verdict};
use serde_json::json;

use crate::support::{VENDOR, advisory, answer, catalog, check_table, device};

/// The input has entries separated by `&`: a name, or `name: versions`. A case is a model, or
/// `model @ version`.
fn check(table: &str) {
    check_table(table, |input, case| {
        let entry = |text: &'_ str| match text.split_once(": ") {
            Some((name, versions)) => (name.to_owned(), versions.to_owned()),
            None => (text.to_owned(), "all versions".to_owned()),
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
        Lumera Android App       | Lumera Android   | Lumera App   | Lumera iOS App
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
        Quintara                           | Hangzhou Quintara; QuintaraGmbH        | | Quint
        Quintara Vale Controls             | QVC                                    | | QV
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
    for model in ["", "Norvane", "System", "unknown", "-"] {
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
    // The sorter itself is not affected, but the computer that came with it is.
    assert_eq!(answer(&catalog, "Orbis Sorter", "").verdict, Verdict::Ask);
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

#[test]
fn patterns_and_families_cover_their_members() {
    check(
        "
        QB-4XX series         | QB-430; QB 415W     | QB               | QB-530; QC-430
        QB-K31XXX             | QB-K31MF; QB-K3150  |                  | QB-K32MF
        QB-K804AXX            | QB-K804AMF          |                  | QB-K805AMF
        QB-4**                | QB-430              |                  | QB-530
        QBW-X60               | QBW-X60             | QBW-760; QBW 1060 | QBW-752
        Orbis N00             |                     | Orbis 300        | Orbis 352
        QB-XX50               |                     | QB-1250          | QB-1270
        Orbis 6 700-1500      |                     | Orbis 6 1000     | Orbis 6 400
        QREA-01 revisions A B | QREA-01 rev B       |                  | QREA-50
        Orbis 8 BM            |                     | Orbis 8 12/24RC  | Orbis 7
        QB-4nn                | QB-430              |                  | QB-530
        Orbis 3xxx 4xxx and 58xx | Orbis 4008; Orbis 5824E-4 |         | Orbis 2208
        Orbis K-300 family    | Orbis K308-2; K310  | Orbis KR324      | Orbis K208
        Orbis 5100A Series    | Orbis 5150A         | Orbis 5150       | Orbis 5250A
        Orbis 5200            |                     | Orbis 5230       | Orbis 5300
        Orbis 5210 5230 and 5232 | Orbis 5230 2-port server |          | Orbis 5250
        Orbis M221            | M221                | TM221CE16        | Orbis M241
        QRT routers           | QRT240              |                  | QSB140
        Orbis K10, K20 and others | Orbis K20       | Orbis K30        | Tessel 4
        Network cameras       |                     | QB-430           |
        NorOS: <4.0           |                     | QB-430 @ 3.1     | QB-430 @ 4.0
    ",
    );
}

#[test]
fn words_that_only_one_side_has_show_no_other_product() {
    check(
        "
        Lumera RUO      | Lumera RUO Flow Cytometer | Lumera Urine Analyser | Lumera Archive
        Lumera RUO      | | Lumera bilirubin tester; Lumera Bilirubin Analyzer; Lumera 4711 |
        Lumera Gateway  | Lumera                    | Lumera K200           |
        Lumera Quantor  | Quantor 140CPU; LumeraQuantor | TSX Quantor       | Lumera Premio
        Lumera Premium  |                           | TSX Premium P57       |
        Lumera MS       |                           | Tessel MS20           | Tessel RS20
        Norvane Lumera | NorvaneLumera; Lumera Room 214 |                  |
        Lumera Manager  |                           | Lumera Mgr            | Orbis Manager
        Lumera 8015     |                           | Lumera PCU; Lumera 10014879 | Lumera 8120
        Lumera Patient Monitor |                    | Patient monitor       | Infusion pump
    ",
    );
}

#[test]
fn a_model_that_an_entry_leaves_out_is_not_affected_by_it() {
    check(
        "
        Sonar products, not including DeskView | Sonar E9 | DeskView 2 | DeskView; Sonar DeskView
        Sonar (except Sonar E9 and E10)  | Sonar E8 | Sonar     | Sonar E9; Sonar E10
        Sonar family excluding Sonar Go  | Sonar E8 |           | Sonar Go
        Sonar: all models except Compact | Sonar E8 |           | Sonar Compact
        Sonar except Sonar Go & Sonar Go: <2.0 | Sonar Go @ 1.0 | | Sonar Go @ 2.0
    ",
    );
}

#[test]
fn variants_and_release_trains_in_names() {
    check(
        "
        QX (LON): <3.5 & QX (P2): <2.8 | QX @ 2.0; QX LON @ 3.0 | QX @ 3.0 | QX P2 @ 3.0
        Orbis V3.1: <3.1.5 & Orbis V4: <4.2 | Orbis @ 3.1.2; Orbis @ 4.1 | Orbis @ 2 | Orbis @ 3.1.5
    ",
    );
}

#[test]
fn a_brand_in_the_advisory_is_a_vendor() {
    let entry = ("Software Mill Orbis Door Controller", "*");
    let catalog = catalog(&[&advisory(VENDOR, &[entry], "It is also sold by Quintara.")]);
    check_table(
        "Orbis | Software Mill | Quintara | Tessaly",
        |model, vendor| {
            catalog
                .check(&device(vendor, model, ""), Scope::All)
                .remove(0)
        },
    );
}

#[test]
fn every_part_of_an_advisory_is_searched_for_the_model() {
    let table = "
        Norvane Dormia 4                        | | Dormia 4 HD; Dormia  | Dormia 5; Tessel
        It is included in the BTS and QB-4XX    | | BTS; BTS 200; QB-410 | QB-510
        It is included in the dormia analyzer   | | Dormia               |
        Dormia is not affected if it has SP1    | | Dormia               |
        Dormia 2.1 is not affected              | | Dormia               |
    ";
    let entry = "/product_tree/branches/0/branches/0/branches/0/product/name";
    for place in [
        "/document/title",
        "/document/notes/0/text",
        "/vulnerabilities/0/remediations/0/details",
        entry,
    ] {
        check_table(table, |text, model| {
            let mut file = advisory(VENDOR, &[("Microserve", "<2.0")], "");
            file["document"]["notes"] = json!([{"text": ""}]);
            *file.pointer_mut(place).unwrap() = json!(text);
            answer(&catalog(&[&file]), model, "3.0")
        });
    }
}

#[test]
fn a_model_at_the_end_of_a_long_list_is_not_cleared() {
    let models: Vec<String> = (101..300).map(|number| format!("QB-{number}1")).collect();
    let catalog = catalog(&[&advisory(VENDOR, &[(&models.join(", "), "*")], "")]);
    assert_eq!(answer(&catalog, "QB-2991", "").verdict, Verdict::Ask);
}

#[test]
fn gaps_and_order_codes_hide_no_model() {
    check(
        "
        Lumera V-QFT   | LumeraV-QFT   |                  |
        Orbis Q7-1200  | Orbis Q71200  |                  | Orbis Q7-1500
        QT50           |               | OrbisQT50        | OrbisQT500
        Qâ€¢TRACE      | Q-Trace       |                  |
        Orbis Premium  |               | Orbis QSXP57     | Orbis K20
        Orbis M340     |               | Orbis QMXP342020 | Orbis M580
        QSI7XXX        | QSI7213X      |                  | QSI8213X
        QPC-HX2XXX     |               | QPC-HFW2431      | QPC-HFW5431
        Orbis K-300 family (incl. K408) | Orbis K408 |    | Orbis K508
        Orbis cameras: Q4W2PER3 | Q4W2PER3 | Orbis        |
        Lumera Diabetes Management Software | | Lumera Neo |
    ",
    );
}

#[test]
fn products_of_one_line_have_their_own_versions() {
    check(
        "
        Orbis: <1.4 & Orbis Central Manager: <1.1 | Orbis @ 1.2 | | Orbis Central Manager @ 1.2
        Orbis version 4: <4.2 & Orbis version 5: <5.3 | Orbis @ 5.1 | | Orbis @ 4.2
        Orbis Web Service | | Orbis Web Client | Orbis Client
    ",
    );
}

#[test]
fn the_title_names_a_product_and_clears_none() {
    let table = "
        Norvane Dormia: Microserve        | Dormia @ 1.0 | Dormia @ 3.0    |
        Norvane Dormia: Version           | Dormia @ 1.0 |                 | Dormia @ 3.0
        Norvane Video Recorder: V1.0      |              | QB48 @ 1.0      |
        Norvane Orbis: Orbis QDS/QDX/QAS  |              | Orbis @ 1.0     | Orbis KE55 @ 1.0
        Orbis, Tessel: Orbis Tessel & QB4 |              | Orbis Neo @ 1.0 |
    ";
    check_table(table, |input, case| {
        let (title, names) = input.split_once(": ").unwrap();
        let (model, version) = case.split_once(" @ ").unwrap();
        let entries: Vec<_> = names.split(" & ").map(|name| (name, "<2.0")).collect();
        let mut file = advisory(VENDOR, &entries, "");
        file["document"]["title"] = json!(title);
        answer(&catalog(&[&file]), model, version)
    });
}

#[test]
fn series_part_numbers_and_descriptions() {
    check(
        "
        Orbis 525          | | Orbis 520 series | Orbis 520; Orbis 750 series
        640-770            | | 640-7701         | 640-7202
        Orbis 525 with embedded Ethernet | Orbis 525    | |
        Orbis Switches running firmware  | Orbis Switch | |
    ",
    );
}

#[test]
fn the_text_of_an_entry_may_add_a_model_or_a_part_number() {
    let table = "
        Orbis (7QB9501-0AA01)              | Orbis @ 1.0  | | Orbis @ 2.0
        Orbis - QX5 module: before 2.0     | QX5-32 @ 1.0 | | QX5-32 @ 2.0
    ";
    check_table(table, |text, case| {
        let (model, version) = case.split_once(" @ ").unwrap();
        let mut file = advisory(VENDOR, &[("Orbis", "<2.0")], "");
        let entry = "/product_tree/branches/0/branches/0/branches/0/product/name";
        *file.pointer_mut(entry).unwrap() = json!(text);
        answer(&catalog(&[&file]), model, version)
    });
}

#[test]
fn a_client_is_a_question_if_the_remediation_names_it() {
    let table = "
        Update Orbis Client and Orbis Server. | | Orbis Client |
        Update Orbis Server.                  | |              | Orbis Client
    ";
    check_table(table, |remediation, model| {
        let file = advisory(VENDOR, &[("Orbis Server", "*")], remediation);
        answer(&catalog(&[&file]), model, "")
    });
}

#[test]
fn a_version_in_the_range_confirms_a_likely_name_and_no_other() {
    check(
        "
        Orbis M221: <2.0          | TM221CE16 @ 1.0       | TM221CE16              |
        Orbis K700: <2.0          | Orbis K774-1 @ 1.0    | Orbis K774 @ 1.0       |
        Lumera Classic: <2.0      | Lumera Classic Lite @ 1.0 | Lumera @ 1.0       |
        QR600 Tessel: <2.0        | COR QR600 @ 1.0       | QR600B @ 1.0           |
        Orbis QR600: <2.0         |                       | Tessel QR600 @ 1.0     |
        Lumera Site Edition: <2.0 | Lumera SE @ 1.0       | Lumera SE              |
        Lumera Cardiology: <2.0   |                       | Lumera Lab @ 1.0       |
        Lumera Quantor: 2.0.13    | Lumera @ 2.0.13       | Lumera @ 2.0.12        |
        Lumera Basic Panels: <2.0 | QP600 Basic @ 1.0     | QP600 Basic            |
        QE-200A: <2.0 & QE-200E: <3.0 | QE-200 @ 1.0      | QE-200 @ 2.5           | QE-200 @ 3.0
    ",
    );
}

#[test]
fn the_product_of_an_unrelated_vendor_is_a_question_at_most() {
    let entries = [("Lumera", "<2.0"), ("QFIX", "<2.0")];
    let catalog = catalog(&[&advisory("Philips", &entries, "")]);
    let table = "
        Quintara | Phi Lips QFIX | Lumera; QFIX; QX15 QFIX | Orbis
        Stryker  |               | Lumera; Lumera Bed      | Lumera CT660
    ";
    check_table(table, |vendor, model| {
        catalog
            .check(&device(vendor, model, "1.0"), Scope::All)
            .remove(0)
    });
}

#[test]
fn other_names_in_an_entry() {
    check(
        "
        Lumera (formerly known as Dormia)   | Dormia       | |
        Lumera Router (QP70, QV50, QX60)    | QV50         | |
        Lumera (Part Number QA9-PGM)        | QA9-PGM      | |
        Lumera: v8.x model 35700QX          | 35700QX @ 8.1 | |
        Lumera a Tessel Archive             | Lumera       | |
        Q04/08/16QPU                        | Q08QPU       | | Q32QPU
        Orbis QJ/QX Series                  | QX701        | |
        Microserve: 4.0 included in Dormia 3.1 and prior | Dormia @ 3.0 | | Dormia @ 4.0
        Orbis: up to 1.5 and its Lumera & Lumera: >1.5   | | Lumera @ 1.4 |
    ",
    );
}

#[test]
fn years_catalog_numbers_and_descriptions_show_no_other_product() {
    check(
        "
        Lumera 2020           | | Lumera 2019           |
        Lumera 5580           | | Lumera 1756-L83       | Lumera 5570
        Lumera 2090 Programmer | | Pacemaker programmer | Pacemaker monitor
        Controller: 10.20.111 | | Dormia @ 10.20.111    | Dormia @ 10.20.110
        DICOM Viewer          | | Norvane Dormia        |
    ",
    );
}

#[test]
fn a_name_may_have_the_start_of_its_versions() {
    check(
        "
        Orbis V7.2 and earlier & Orbis V7.4 and newer | Orbis @ 7.0; Orbis @ 8 | | Orbis @ 7.3
        Orbis 2014 R2: SP1 and prior | Orbis @ 2012; Orbis 2012 @ SP1 | | Orbis @ 2014 R2 SP2
        Orbis V4.7 & Orbis V4.8: <4.8 SP2 | Orbis @ 4.8 SP1 | | Orbis @ 4.8 SP2
        Orbis V18                    | Orbis V18    | Orbis @ 19 |
    ",
    );
}

#[test]
fn a_word_does_not_contradict_a_code() {
    check(
        "
        Lumera EM2400    | | Lumera TPN; Lumera EMxx; Lumera 863283 | Lumera EM1200
        Lumera QC        | | Lumera Spritzenpumpe; Lumera pompe     | Lumera QH
        Lumera QBUS Scan | | Lumera QBUS 2.0                        |
        Orbis Power Expert | |                                      | Orbis Building Expert
        Orbis (with option X30) | Orbis X30 | Orbis                 |
        Lumera 4         | | Lumera L4                              | Lumera E4
        QLN-X10 series   | | QLN8-410                               | QLN8-420
        Orbis 5230       | | Orbis 5200                             | Orbis 5100
        Lumera           | | QX80 @ Lumera 4.2                      | QX80 @ 4.2
        Orbis 600 Control: <=1.7 & Orbis Control: 1.8 | | Orbis 600 @ 1.8 |
    ",
    );
}

#[test]
fn spans_and_placeholders_in_other_notations() {
    check(
        "
        Orbis MX100 through MX800  | Orbis MX450; Orbis MX800 |      | Orbis MX900
        Orbis MX100 to 800         | Orbis MX450  |                  | Orbis MX900
        Orbis 100 - 800            |              | Orbis 450        | Orbis 900
        Orbis V100 through V800    |              | Orbis V450 @ 1   |
        Orbis 300 and later models | Orbis 300    | Orbis 500        | Tessel 500
        Orbis OB-4□□               | Orbis OB-410 |                  | Orbis OB-510
        Orbis CX?00                |              | Orbis CX300      | Orbis CX310
        Orbis T##0                 |              | Orbis T120       | Orbis T121
        Orbis Mk 3                 | Orbis Mark III |                | Orbis Mark II
        Orbis 2nd generation       |              | Orbis G2         | Orbis G3
    ",
    );
}

#[test]
fn the_versions_of_a_part_or_an_exception_clear_no_device() {
    check(
        "
        NetLink for Orbis 100: <2.0      | | NetLink @ 1.0; Orbis 100 @ 5.0 | NetLink @ 5.0
        Firmware for Orbis 100: <2.0     | Orbis 100 @ 1.0 |               | Orbis 100 @ 5.0
        Orbis 100 wireless module: <2.0 | | Orbis 100 @ 5.0 | Orbis 100 WLAN module @ 5.0; Orbis 200
        Orbis Connect WiFi module: <2.0  | | Orbis VP @ 5.0  | Tessel VP @ 1.0
        Orbis 300 (except firmware 2.0 or later) | | Orbis 300 @ 1.0; Orbis 300 @ 2.5 | Orbis 400
    ",
    );
}

#[test]
fn only_a_plain_denial_clears_and_a_reservation_asks() {
    let table = "
        Dormia is not affected                             | |            | Dormia
        Norvane has not confirmed that Dormia is not affected | | Dormia  |
        Revision 1 wrongly said that Dormia is not affected | | Dormia    |
        Tessel is not affected                             | | Tessel     |
        Other patient monitors may be affected | | Orbis 300; Patient monitor | Dormia
        Further models are under investigation             | | Orbis 300  |
        Other models are not affected                      | |            | Orbis 300
        No other products are known to be affected         | |            | Orbis 300
    ";
    check_table(table, |text, model| {
        let entries = [
            ("Orbis 100", "<2.0"),
            ("Chorus (sold with Tessel Sorter)", "1.0"),
        ];
        let mut file = advisory(VENDOR, &entries, "");
        file["document"]["notes"] = json!([{"text": text}]);
        answer(&catalog(&[&file]), model, "3.0")
    });
}

#[test]
fn a_code_under_another_vendor_is_a_question_despite_an_edition() {
    let catalog = catalog(&[&advisory(VENDOR, &[("QBL90 FLEX", "<3.5")], "")]);
    let table = "Halden | | QBL90 FLEX PLUS; QBL90 | QBL80";
    check_table(table, |vendor, model| {
        let answers = catalog.check(&device(vendor, model, "3.4"), Scope::All);
        answers.into_iter().next().unwrap()
    });
}
