//! Mappings of columns, and what rows would change.

use inventory::Field::{AssetNumber, Location, Mac, Model, Serial, Vendor};
use inventory::import::{Mapping, Outcome, Plan, Target};
use inventory::testing::Site;
use kms_client::model::DeviceState;

use crate::saved_lists::import;

fn cells(line: &str) -> Vec<String> {
    line.split(';').map(str::to_owned).collect()
}

/// The first line is the header.
fn plan(site: &Site, lines: &[&str]) -> Plan {
    import(site, lines.join("\n").as_bytes()).unwrap().0
}

/// Each row as its outcome, its device, and the problems of the row or its cells.
fn results(plan: &Plan) -> Vec<String> {
    let texts = plan.rows.iter().map(|row| {
        let of_cells: String = row.left_out.iter().map(|cell| &*cell.problem).collect();
        format!("{:?} {} {}{of_cells}", row.outcome, row.device, row.problem)
    });
    texts.map(|text| text.trim().to_owned()).collect()
}

#[test]
fn usual_names_of_columns_are_recognised() {
    for (header, expected) in [
        (
            "Inventar-Nr.;Bezeichnung;Hersteller;Typ;Seriennummer;Standort;Raum;SW-Stand",
            "asset_number ignore vendor model serial location location software_version",
        ),
        (
            "Control #;Name;MFR;Model No;S/N;Department;MAC Address;Type",
            "asset_number ignore vendor model serial owner mac ignore",
        ),
        (
            "ID;Name;Status;Site;Location;Role;Manufacturer;Type;Serial number;Asset tag",
            "ignore device ignore ignore location ignore vendor model serial asset_number",
        ),
        (
            "ID;Name;Mandant;Standort;Lokation;Rolle;Hersteller;Typ;Seriennummer;Asset-Tag",
            "ignore device owner ignore location ignore vendor model serial asset_number",
        ),
        (
            "Tag;Vendor;Equipment Manufacturer;Serial No (label);Current F/W Rev.",
            "asset_number ignore vendor serial software_version",
        ),
        (
            "Device;VENDOR;MANUFACTURER_DESC;Type;Model Description",
            "device ignore vendor ignore model",
        ),
        (
            "Numéro de série;Type;Modèle;Locations;Networking - MAC;Operating system - Version",
            "serial ignore model location mac operating_system",
        ),
        (
            "Tag;Firmware (Soll);Firmware (Ist);Model (replacement);Model (as labelled)",
            "asset_number ignore software_version ignore model",
        ),
        (
            "Tag;Software Version (after update);Firmware [latest]",
            "asset_number ignore ignore",
        ),
        (
            "ID;Serial;Serial;;x",
            "asset_number serial ignore ignore ignore",
        ),
    ] {
        let mapping = Mapping::propose(&cells(header)).unwrap();
        let targets = mapping.columns().iter().map(|it| it.1.to_string());
        assert_eq!(targets.collect::<Vec<_>>().join(" "), expected);
        assert!(!mapping.is_literal());
    }
    let mut mapping = Mapping::propose(&cells("Alpha;Beta")).unwrap();
    assert!(mapping.check().is_err() && mapping.set("Gamma", Target::Device).is_err());
    mapping
        .set("alpha", "asset-number".parse().unwrap())
        .unwrap();
    mapping.check().unwrap();
}

#[test]
fn rows_are_matched_by_each_key_and_empty_cells_erase_nothing() {
    let mut site = Site::new();
    site.enroll("by-id", &[(Location, "ICU")]);
    site.enroll("by-asset", &[(AssetNumber, "A1"), (Location, "ICU")]);
    site.enroll("by-serial", &[(Serial, "S1")]);
    site.enroll("by-mac", &[(Mac, "00:a0:37:00:00:01")]);
    site.enroll("by-observed", &[]);
    site.enroll("unlisted", &[]);
    site.see("by-observed", "N").mac = "00:a0:37:00:00:02".into();
    let plan = plan(
        &site,
        &[
            "device;asset_number;serial;mac;location",
            "BY-ID;;n/a;;",
            ";A1;-;;Ward 3",
            "other name;;S1;;",
            ";;;00A0.3700.0001;",
            ";A2;;00-A0-37-00-00-02;",
            ";MT 47/11;S2;;Röntgen",
            "?10.7.0.9;;;;",
        ],
    );
    let expected = "Match by-id,Differs by-asset,Match by-serial,Match by-mac,Differs by-observed,\
                    New mt-47-11,Skipped";
    assert_eq!(results(&plan).join(","), expected);
    assert_eq!(plan.rows[1].changes.len(), 1);
    assert_eq!(plan.not_in_file, ["unlisted"]);
    let summary = "7 rows: 3 match, 1 new, 2 differ, 1 skipped, 0 unreadable";
    assert_eq!(plan.summary(), summary);
}

fn site_with_keys() -> Site {
    let mut site = Site::new();
    site.enroll(
        "mon-1",
        &[(AssetNumber, "A1"), (Serial, "S1"), (Vendor, "Acme")],
    );
    site.enroll("mon-2", &[(AssetNumber, "A2"), (Mac, "00:a0:37:00:00:01")]);
    site.enroll("old", &[(AssetNumber, "A3")]).state = DeviceState::Revoked;
    site
}

#[test]
fn what_cannot_be_decided_is_unreadable() {
    let site = site_with_keys();
    for (rows, expected) in [
        (&[";S9;Acme;", ";s9;Acme Inc;"][..], "is also in line"),
        (&[";1.2E+11;Acme;"], "a spreadsheet"),
        (&["A2;S7;;", "A2;S8;;"], "is also in line"),
        (&["A3;S7;;"], "old is revoked"),
        (&["B1;S9;Acme;;Inc."], "more cells"),
        (&["ICU 412;;;"], "only one cell"),
        (&[";n/a;Acme;"], "can be an id"),
        (&["mon-1;S9;;"], "another device's"),
    ] {
        let plan = plan(&site, &[&["asset_number;serial;vendor;mac"], rows].concat());
        for row in &plan.rows {
            assert_eq!(row.outcome, Outcome::Unreadable, "{rows:?}");
            assert!(
                row.problem.contains(expected) && row.changes.is_empty(),
                "{row:?}"
            );
        }
    }
}

#[test]
fn an_unusable_cell_is_named_and_the_rest_of_its_row_is_taken() {
    let site = site_with_keys();
    let long = format!("B1;{};;", "x".repeat(257));

    for (rows, expected) in [
        (&["B1;S9;;", "B2;s9;;"][..], "is also in line"),
        (&["A2;S1;;"], "serial S1 is that of mon-1"),
        (&["B1;;;00:a0:37:00:00:01"], "is that of mon-2"),
        (&["B1;1.2E+11;;"], "serial is \"1.2E+11\": a spreadsheet"),
        (&["B1;;;00:a0"], "one MAC address"),
        (&[&*long], "more than 256 bytes"),
        (&["1.2E+11;S9;;"], "a spreadsheet"),
    ] {
        let rows: Vec<_> = rows.iter().map(|row| format!("{row};OR")).collect();
        let plan = plan(
            &site,
            &["asset_number;serial;vendor;mac;room", &rows.join("\n")],
        );

        for row in &plan.rows {
            let changes = |field| row.changes.iter().any(|change| change.field == field);
            assert!(changes(Location), "{row:?}");
            assert!(!changes(row.left_out[0].field), "{row:?}");
            assert!(row.left_out[0].problem.contains(expected), "{row:?}");
        }
    }
}

#[test]
fn a_row_with_the_keys_of_two_devices_changes_neither() {
    let mut site = site_with_keys();
    site.enroll("mon-4", &[(AssetNumber, "A4"), (Serial, "S4")]);

    let plan = plan(&site, &["asset_number;serial;room", "A4;S1;OR"]);
    assert_eq!(plan.rows[0].outcome, Outcome::Unreadable);
}

#[test]
fn models_may_share_a_serial_and_a_device_may_have_two_mac_addresses() {
    let mut site = site_with_keys();
    site.enroll(
        "ct",
        &[(AssetNumber, "A5"), (Model, "Tomo 64"), (Serial, "17")],
    );
    let lines = [
        "asset_number;model;serial;mac",
        "A5;Tomo 64;17;",
        "B1;Sono 2;17;",
        "B2;Sono 20;17;",
        "A2;;;00:a0:37:00:00:09, 00:a0:37:00:00:01",
    ];

    assert_eq!(
        results(&plan(&site, &lines)),
        ["Match ct", "New b1", "New b2", "Differs mon-2"]
    );
}

#[test]
fn a_serial_may_repeat_across_vendors_and_a_repeated_row_counts_once() {
    let lines = [
        "asset_number;serial;vendor",
        "B1;7;Acme",
        "B2;7;Zeta",
        "B1;7;Acme",
    ];
    let expected = [
        "New b1",
        "New b2",
        "Unreadable b1 it repeats line 2: remove it",
    ];
    assert_eq!(results(&plan(&Site::new(), &lines)), expected);
}

#[test]
fn a_serial_with_another_asset_number_changes_no_device() {
    let mut site = Site::new();
    site.enroll("pump-1", &[(AssetNumber, "100"), (Serial, "4711")]);
    let plan = plan(&site, &["asset_number;serial;vendor", "200;4711;Acme"]);
    let results = results(&plan);
    assert!(results[0].contains("another asset number"), "{results:?}");
}

#[test]
fn a_device_that_an_interrupted_import_has_enrolled_is_completed() {
    let mut site = Site::new();
    site.enroll("a1", &[(Vendor, "Acme")]);
    let plan = plan(&site, &["asset_number;vendor", "A1;Acme"]);
    assert_eq!(results(&plan), ["Differs a1"]);
}

#[test]
fn a_number_that_a_spreadsheet_has_reformatted_matches_and_stays_as_it_was() {
    let mut site = Site::new();
    site.enroll("mon-1", &[(AssetNumber, "10041"), (Serial, "0088213")]);
    for row in ["10.041;88213", "10 041;", "NaN;88213"] {
        let plan = plan(&site, &["asset_number;serial", row]);
        assert_eq!(results(&plan), ["Match mon-1"], "{row}");
    }
}

#[test]
fn answers_of_the_mds2_form_are_read_and_an_invalid_one_is_named() {
    let lines = [
        "device;STCF-1 Can the device encrypt data at rest?;MFA (PAUT-8)",
        "ct-1;Nein;N/A",
        "ct-2;See Notes;TRUE",
        "ct-3;NA;",
        "ct-4;perhaps;Y",
        "ct-5;____;No",
        "ct-6;-;—",
    ];
    let plan = plan(&Site::new(), &lines);
    let values = plan.rows.iter().map(|row| {
        let values: Vec<_> = row.changes.iter().map(|change| &*change.after).collect();
        values.join(" ")
    });
    assert_eq!(
        values.collect::<Vec<_>>(),
        ["no n/a", "see-notes yes", "", "yes", "no", ""]
    );
    assert_eq!(plan.with(Outcome::New).count(), 6);
    let problem = &plan.rows[3].left_out[0].problem;
    assert!(
        problem.contains("perhaps") && problem.contains("write yes, no"),
        "{problem}"
    );
}

#[test]
fn a_serial_is_doubled_only_among_vendors_that_may_be_the_same() {
    let lines = [
        "device;vendor;serial",
        "b1;Acmelab;S77",
        "b2;Zeta;S77",
        "b3;Acme Inc;S77",
        "b4;Acmetec;S77",
        "b5;Acmelab;S78",
        "b6;Acmetec;S78",
        "b2;Zeta;S77",
    ];
    assert_eq!(
        results(&plan(&Site::new(), &lines)),
        [
            "New b1 serial S77 is also in line 4: correct one",
            "New b2",
            "New b3 serial S77 is also in line 2: correct one",
            "New b4 serial S77 is also in line 4: correct one",
            "New b5",
            "New b6",
            "Unreadable b2 it repeats line 3: remove it",
        ]
    );
}

#[test]
fn a_header_that_is_too_wide_names_its_last_column() {
    let mut header = vec![String::new(); 600];
    header[512] = "note".to_owned();
    let error = Mapping::propose(&header).unwrap_err().to_string();
    assert!(error.contains("a cell in column SS:"), "{error}");
}
