//! Values that have a meaning: marks of life support, categories, statuses and MDS2 answers.

use inventory::Field::{Criticality, DataSensitivity};
use inventory::import::{MappedFile, Meaning, Outcome, Overwrite, Plan, StoredMappings, Target};
use inventory::testing::{Site, stored};
use spreadsheet::Options;

/// A list with one row, of the device `p`.
fn file(columns: &str, cells: &str) -> MappedFile {
    let text = format!("device;{columns}\np;{cells}");

    MappedFile::read(
        text.as_bytes(),
        &Options::default(),
        StoredMappings::default(),
        &[],
    )
    .unwrap()
}

/// The values that are stored, or `skipped`.
fn result(site: &Site, file: &MappedFile, overwrite: Overwrite<'_>) -> String {
    let plan = Plan::new(&site.snapshot(), &file.list().unwrap().records, overwrite);
    let row = &plan.rows[0];
    assert_eq!(row.problem, "");
    if row.outcome == Outcome::Skipped {
        return "skipped".to_owned();
    }

    let values: Vec<_> = row.changes.iter().map(|change| &*change.after).collect();
    values.join("|")
}

fn has_unknown_value(file: &MappedFile) -> bool {
    file.list()
        .unwrap()
        .questions()
        .any(|value| value.meaning == Meaning::Unknown)
}

/// Checks a new device with each of `rows`. A `?` ends `expected` if a value is listed as unknown.
#[track_caller]
fn check(columns: &str, rows: &str, expected: &str) {
    for cells in rows.split('|') {
        let file = file(columns, cells);
        let mut found = result(&Site::new(), &file, Overwrite::default());
        if has_unknown_value(&file) {
            found.push('?');
        }

        assert_eq!(found, expected, "{columns}: {cells}");
    }
}

#[test]
fn only_a_plain_no_or_an_empty_mark_lets_the_category_decide() {
    for (marks, expected) in [
        (
            "Yes|✓|✔\u{fe0f}|ü|\u{f0fc}|-1|1.0|Ｙ|tak|Yes (battery)|Yes*|Life Support",
            "life-support",
        ),
        ("No|N|0|FALSE|nein|☐||Non-Life Support", "diagnostic"),
        (
            "-|—|●|○|✗|O|P|LS|2|?|n/a|TBD|#N/A|No?|No*|No¹|No, but in ICU|Yes/No|not sure",
            "?",
        ),
    ] {
        for mark in marks.split('|') {
            check("Life Support;Risk", &format!("{mark};Diagnostic"), expected);
        }
    }
}

#[test]
fn a_column_of_marks_is_found_under_its_usual_names() {
    let names = "Life Support (Y/N)|Life Support? Yes/No|IsLifeSupport|LIFE_SUPP_FLAG|LS|\
                 Lebenserhaltendes Gerät (ja/nein)|Soporte vital";
    for name in names.split('|') {
        check(&format!("Risk;{name}"), "Diagnostic;Y", "life-support");
    }

    check("Risk;Non-Life Support", "Diagnostic;No|Diagnostic;Yes", "?");
    check("Risk;End of Life Support", "Diagnostic;Yes", "diagnostic");
    check(
        "Risk;Life Support Notes",
        "Diagnostic;see folder",
        "diagnostic",
    );
    check("LS;Life Support", "No;Yes|Yes;No", "life-support");
}

#[test]
fn a_category_is_low_only_if_nothing_qualifies_it() {
    check("Risk", "Diagnostic|2 - DIAGNOSTIC", "diagnostic");
    check("Risk", "Diagnostic / Life Support", "life-support");
    check("Risk", "Diagnostic?|Diagnostic*|Diagnostic ✓", "?");
    check("Risk", "Not diagnostic", "Not diagnostic?");
    check("Risk;Equipment Class", "Diagnostic;Life Support", "");
}

#[test]
fn a_status_skips_a_device_only_if_all_of_it_is_understood() {
    check(
        "Status",
        "Disposed|9000 - Scrapped|Inactive (sold 2021)|Out-of-service|Réformé",
        "skipped",
    );
    check(
        "Status",
        "Active - Removed from PM|In Service (Donated)|Retired 2031",
        "",
    );
    check(
        "Status",
        "Removed from PM|Donated by Rotary|Lost - found|Disposed?|Retired*|Not disposed|\
         Disposed: no|Soldering|Inactive PM|Retired / Active|Disposal pending|7",
        "?",
    );

    // The site's day is 15 January 2027.
    check(
        "Retired",
        "✓|2019|2027-01-14|31.12.19|3/4/2021 12:00 AM|02-OCT-19",
        "skipped",
    );
    check(
        "Retired",
        "No|2027-06-30|12/31/30|02/01/2027|1900-01-01|0000-00-00",
        "",
    );
    check("Retired", "No (2019)|see note 4|due 2026", "?");

    check("Status;Disposition", "Active;Donated", "");
    check("Status;Condition;Disposed", "Retired;Good;No", "skipped");
}

#[test]
fn a_footnote_makes_no_good_news_of_an_mds2_answer() {
    check("STCF-1", "No - see note 4|No*|No²|No [4]", "no");
    check("STCF-1", "Yes - optional|Yes*|N/A¹", "see-notes");
    check("STCF-1", "✓|Yes/No|Yes if licensed", "?");
}

#[test]
fn an_answer_gives_a_value_its_meaning_until_it_is_removed() {
    for (column, meaning, expected) in [
        ("Life Support", Meaning::Yes, "life-support"),
        ("Risk", Meaning::Diagnostic, "diagnostic"),
        ("Risk", Meaning::AsWritten, "Code 7"),
        ("Status", Meaning::Disposed, "skipped"),
        ("STCF-1", Meaning::NotApplicable, "n/a"),
        ("Data Classification", Meaning::PatientData, "patient-data"),
    ] {
        let mut file = file(column, "Code 7");

        file.mapping.answer(column, "code  7", meaning).unwrap();
        assert_eq!(result(&Site::new(), &file, Overwrite::default()), expected);
        assert!(!has_unknown_value(&file));

        file.mapping
            .answer(column, "Code 7", Meaning::Unknown)
            .unwrap();
        assert!(has_unknown_value(&file));
    }
}

#[test]
fn an_answer_must_fit_its_column() {
    let mut file = file("Flag 3", "●");
    let mapping = &mut file.mapping;
    assert!(mapping.answer("Flag 3", "●", Meaning::Yes).is_err());

    mapping.set("Flag 3", Target::LifeSupport).unwrap();
    assert!(mapping.answer("Flag 3", "●", Meaning::Disposed).is_err());
    assert!(mapping.answer("Flag 3", " ", Meaning::No).is_err());

    mapping.answer("Flag 3", "●", Meaning::Yes).unwrap();
    assert_eq!(
        result(&Site::new(), &file, Overwrite::default()),
        "life-support"
    );
}

fn site_with(own: &str, of_class: &str) -> Site {
    let mut site = Site::new();
    site.enroll("p", &[(Criticality, own)]);
    site.see("p", "N");

    let class = inventory::Class {
        criticality: of_class.into(),
        ..Default::default()
    };
    site.declared.classes.insert("n".into(), stored(class));
    site
}

#[test]
fn life_support_is_lowered_only_for_a_device_that_is_named() {
    let mut without_collector = site_with("", "life-support");
    without_collector.observed = Default::default();

    for site in [
        site_with("life-support", ""),
        site_with("High (Life Support)", ""),
        site_with("", "life-support"),
        site_with("High", "life-support"),
        without_collector,
    ] {
        let lowering = |id: &str, cells| {
            let overwrite = Overwrite {
                lower: &[id.to_owned()],
                ..Overwrite::default()
            };
            result(&site, &file("Room;Risk;Life Support", cells), overwrite)
        };

        for cells in ["OR;Diagnostic;No", "OR;Diagnostic;"] {
            assert_eq!(lowering("other", cells), "OR");
            assert_eq!(lowering("p", cells), "OR|diagnostic");
        }
        for cells in ["OR;Diagnostic;●", "OR;;No", "OR;n/a;"] {
            assert_eq!(lowering("p", cells), "OR");
        }
    }
}

#[test]
fn other_devices_get_their_category_also_without_the_collector() {
    let mut site = site_with("", "administrative");
    site.observed = Default::default();

    assert_eq!(
        result(&site, &file("Risk", "Diagnostic"), Overwrite::default()),
        "diagnostic"
    );
}

#[test]
fn an_unknown_kind_of_data_does_not_replace_patient_data() {
    let mut site = Site::new();
    site.enroll("p", &[(DataSensitivity, "patient-data")]);
    let file = file("Data Classification", "C3");

    assert_eq!(result(&site, &file, Overwrite::default()), "");
    assert_eq!(result(&site, &file, Overwrite::ALL), "C3");
}
