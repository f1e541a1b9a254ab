//! What is declared once for a model, and columns that compete for the model or the version.

use inventory::Field::{EndOfSupport, Model, OperatingSystem, OtherNames, SoftwareVersion, Vendor};
use inventory::day::DateOrder;
use inventory::import::{MappedFile, ModelPlan, StoredMappings, Target};
use inventory::testing::Site;
use spreadsheet::Options;

/// Imports a list of models, and returns its account.
fn declare(site: &mut Site, list: &str, order: Option<DateOrder>) -> String {
    let file = ModelPlan::read_file(list.as_bytes(), &Options::default(), &[], order).unwrap();
    let plan = ModelPlan::new(&file, &site.declared.profiles, &site.snapshot().rows);
    for profile in plan.changed {
        site.declared.profiles.insert(profile);
    }
    plan.account.lines(|_| false).join("\n")
}

fn device_list(text: &str, corrections: &[(String, Target)]) -> MappedFile {
    let stored = StoredMappings::default();
    MappedFile::read(text.as_bytes(), &Options::default(), stored, corrections).unwrap()
}

#[test]
fn a_profile_applies_by_any_of_its_names_but_to_no_other_model() {
    let mut site = Site::new();
    let list = "Make;Model;Order No;Alias;OS\nDräger;Vela 5;866062;Vela;XP\nDräger;Vela 7;;Vela;CE";
    declare(&mut site, list, None);

    for (id, vendor, model, other_names, expected) in [
        ("spelling", "Draeger Medical", "VELA-5", "", "XP"),
        ("prefixed", "Dräger", "Dräger Vela 5", "", "XP"),
        ("number", "Drägerwerk AG", "866062", "", "XP"),
        ("own-name", "", "4711", "Vela 7", "CE"),
        ("family", "Dräger", "Vela", "", ""),
        ("sibling", "Dräger", "Vela 50", "Vela", ""),
        ("other-maker", "Acme", "Vela 5", "", ""),
    ] {
        site.enroll(
            id,
            &[(Vendor, vendor), (Model, model), (OtherNames, other_names)],
        );
        assert_eq!(
            site.row(id).own_or_of_model(OperatingSystem),
            expected,
            "{id}"
        );
    }
    assert_eq!(site.row("number").other_names(), ["Vela 5", "Vela"]);
    assert!(site.row("family").identity_notes[0].contains("Vela 7"));

    site.enroll("upgraded", &[(Model, "Vela 5"), (OperatingSystem, "WES 7")]);
    assert_eq!(
        site.row("upgraded").own_or_of_model(OperatingSystem),
        "WES 7"
    );
}

#[test]
fn doubtful_rows_of_models_are_refused_by_name() {
    let mut site = Site::new();
    site.enroll("a", &[(Vendor, "Acme"), (Model, "V5")]);
    site.enroll("b", &[(Vendor, "Norvane"), (Model, "V5")]);

    for (rows, expected) in [
        (";V5;XP;2027-01-01", "name its vendor"),
        ("Acme;V5;XP;4/3/2027", "--date-order"),
        ("Acme;V5;XP;soon", "is no day"),
        ("Acme;V5;XP;\nAcme Inc;v5;CE;", "differ in operating_system"),
    ] {
        let account = declare(&mut site, &format!("Make;Model;OS;EOS\n{rows}"), None);
        assert!(account.contains(expected), "{account}");
        assert_eq!(site.row("a").profile, None);
    }

    let account = declare(&mut site, "Make;Model;OS;EOS\nAcme;V5;XP;4.3.2027", None);
    assert!(account.contains("is read as 2027-03-04"), "{account}");

    declare(
        &mut site,
        "Make;Model;OS;EOS\nAcme;V5;;4/3/2027",
        Some(DateOrder::MonthFirst),
    );
    assert_eq!(site.row("a").of_model(EndOfSupport), "2027-04-03");
    assert_eq!(site.row("a").of_model(OperatingSystem), "XP");
}

#[test]
fn what_programs_write_for_no_date_is_a_placeholder() {
    for day in ["31.12.9999", "9999-12-31 00:00", "00.01.1900", "0000-00-00"] {
        let mut site = Site::new();
        site.enroll("a", &[(Vendor, "Acme"), (Model, "V5")]);
        let account = declare(
            &mut site,
            &format!("Make;Model;OS;EOS\nAcme;V5;XP;{day}"),
            None,
        );

        assert_eq!(site.row("a").of_model(OperatingSystem), "XP", "{account}");
        assert_eq!(site.row("a").of_model(EndOfSupport), "");
    }
}

#[test]
fn every_column_that_names_the_model_is_read() {
    for (columns, cells, expected) in [
        ("Model;Model Name", "866062;Vela", "Vela"),
        (
            "Model No;Model Name;Product",
            "866062;Vela;V5",
            "866062, V5",
        ),
        ("Modell;Typ", "Vela;V5", "V5"),
        ("Model;Description", "M8105A;Vela", "Vela"),
        ("Model;Type;Description", "V5;Monitor;Spare 2", ""),
        ("Model;Model (replacement)", "V5;V7", ""),
    ] {
        let file = device_list(&format!("Asset;{columns}\nA1;{cells}"), &[]);
        assert_eq!(
            file.list().unwrap().records[0].fields.get(OtherNames),
            expected,
            "{columns}"
        );
    }
}

#[test]
fn a_version_after_the_system_is_not_read_until_a_person_says_whose_it_is() {
    let text = "Asset;OS;Version\nA1;Windows;10";
    let error = device_list(text, &[]).list().err().unwrap().to_string();
    assert!(error.contains("'Version=operating_system'"), "{error}");

    let stated = [("Version".to_owned(), Target::Field(OperatingSystem))];
    let file = device_list(text, &stated);
    let fields = &file.list().unwrap().records[0].fields;
    assert_eq!(fields.get(OperatingSystem), "Windows 10");
    assert_eq!(fields.get(SoftwareVersion), "");
}

#[test]
fn an_import_adds_names_and_shows_what_it_replaces() {
    let mut site = Site::new();
    site.enroll("a", &[(Vendor, "Acme"), (Model, "V5")]);
    declare(&mut site, "Make;Model;Alias;OS\nAcme;V5;Vela;XP", None);

    let list = "Make;Model;Alias;OS\nAcme;V5;Vela Five, VELA;CE";
    let file = ModelPlan::read_file(list.as_bytes(), &Options::default(), &[], None).unwrap();
    let plan = ModelPlan::new(&file, &site.declared.profiles, &site.snapshot().rows);

    assert_eq!(plan.changed[0].get(OtherNames), "Vela, Vela Five");
    let replaced = plan.replaced.iter().map(|it| &it.change);
    let replaced = Vec::from_iter(replaced.map(|it| (it.field, &*it.before, &*it.after)));
    assert_eq!(replaced, [(OperatingSystem, "XP", "CE")]);
}

#[test]
fn a_placeholder_is_no_name_of_a_model() {
    let mut site = Site::new();
    site.enroll(
        "a",
        &[(Model, "866062"), (OtherNames, "unknown, Vela, n/a")],
    );
    assert_eq!(site.row("a").other_names(), ["Vela"]);
}

#[test]
fn a_model_applies_under_a_former_name_of_its_maker() {
    let mut site = Site::new();
    declare(&mut site, "Make;Model;OS\nBaxter;Vela 5;XP", None);

    for (vendor, expected) in [("Welch Allyn", "XP"), ("Medtronic", "")] {
        site.enroll(vendor, &[(Vendor, vendor), (Model, "Vela 5")]);
        assert_eq!(site.row(vendor).of_model(OperatingSystem), expected);
    }
}

#[test]
fn an_update_of_windows_is_not_read_as_the_software_version() {
    for (cell, system, version) in [
        ("1809", "Win 10 1809", ""),
        ("22H2", "Win 10 22H2", ""),
        ("3.2", "Win 10", "3.2"),
    ] {
        let file = device_list(&format!("Asset;OS;Room;Version\nA1;Win 10;4;{cell}"), &[]);
        let list = file.list().unwrap();
        assert_eq!(list.records[0].fields.get(OperatingSystem), system);
        assert_eq!(list.records[0].fields.get(SoftwareVersion), version);
    }
}

#[test]
fn columns_that_may_bear_on_support_get_a_hint() {
    let list = "Make;Model;OS;Build;EOL Date\nAcme;V5;Win 10;17763;2027-01-01";
    let account = declare(&mut Site::new(), list, None);
    for hint in ["'Build=operating_system'", "'EOL Date=end_of_support'"] {
        assert!(account.contains(hint), "{account}");
    }
}

#[test]
fn a_person_chooses_between_versions_that_differ() {
    let differing = "Asset;Software Rev;Firmware\nA1;2.4;7.1";
    let error = device_list(differing, &[]).list().unwrap_err();
    assert!(
        error
            .message()
            .contains("--map 'Firmware=software_version'")
    );

    for (column, expected) in [("Software Rev", "2.4"), ("Firmware", "7.1")] {
        let file = device_list(
            differing,
            &[(column.to_owned(), Target::Field(SoftwareVersion))],
        );
        assert_eq!(
            file.list().unwrap().records[0].fields.get(SoftwareVersion),
            expected
        );
    }

    let agreeing = "Asset;Software Rev;Firmware\nA1;2.4;v2.4\nA2;2.5;n/a";
    assert!(device_list(agreeing, &[]).list().is_ok());
}
