//! What people declare of devices, without a collector: imports, exports, contacts, absences.

use std::io::Write;
use std::process::{Command, Output, Stdio};

use serde_json::{Value, json};
use spreadsheet::testing::{table, xlsx};

use crate::harness::{Stack, WARD, skip};
use crate::policies::entered_with;
use crate::routes::{column, json_of, run};
use crate::typing::{assert_prints, assert_refused};

fn without_collector() -> Stack {
    Stack::up(&["--nodes", "1", "--collector", "off"])
}

fn import(stack: &Stack, options: &str, file: &[u8]) -> Output {
    let line = format!("device import - {options}");
    stack.ward_with(&line.split_whitespace().collect::<Vec<_>>(), file)
}

/// What a terminal shows of a command at which `keys` are typed; `None` without script(1).
pub(crate) fn at_terminal(stack: &Stack, line: &str, keys: &str) -> Option<String> {
    let mut script = Command::new("script");
    script.args(["-qec", &format!("'{WARD}' {line}"), "/dev/null"]);
    script.env("WARD_HOME", stack.dir());
    let script = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let Ok(mut script) = script else {
        skip("questions at a terminal (install bsdutils, which has `script`)");
        return None;
    };
    // A command that does not ask may have ended already.
    drop(script.stdin.take()?.write_all(keys.as_bytes()));
    let output = script.wait_with_output().unwrap();
    Some(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Latin-1, with semicolons and a title.
const CMMS: &[u8] = b"Ger\xe4teliste;;;;;\r\nStand 01.12.2026;;;;;\r\n\r\n\
    Inventar-Nr.;Hersteller;Seriennummer;Standort;SW-Stand;Zust\xe4ndig\r\n\
    #4711;Dr\xe4ger;S1;;10.01.05;Intensiv 2\r\n\
    4712;Acme;S2;R\xf6ntgen;4.0;\r\n\
    4713;Acme;S3;;;\r\n\
    4714;Acme;S3;;;\r\n\
    4715;Acme;1,23E+11;;;\r\n\
    4716;Acme;S6;;04. Jan;\r\n";

#[test]
#[ignore = "ci: real processes"]
fn the_list_of_a_maintenance_system_is_compared_imported_and_imported_again() {
    let stack = without_collector();
    json_of(&stack, "device enroll mon-1 --serial S1 --location ICU-2");
    let summary = "6 rows: 0 match, 5 new, 1 differ, 0 unreadable. Nothing was changed.\n";
    let double = "line 7: serial is left out; serial S3 is also in line 8: correct one";
    let dry = import(&stack, "--dry-run", CMMS);
    assert_prints(dry, &[summary, double, "into a number", "into a date"]);
    assert_refused(&import(&stack, "", CMMS), "INVALID_ARGUMENT", "--yes");
    let viewer = entered_with(&stack, &["--role", "operator", "--as", "viewer"], "viewer");
    let as_viewer = format!("--yes --data-dir {}", viewer.display());
    assert_refused(&import(&stack, &as_viewer, CMMS), "DENIED", "incomplete");
    assert_eq!(column(&stack, "device list", "asset_number"), [""]);

    let mapped = import(&stack, "--map zuständig=contact", CMMS);
    assert_refused(&mapped, "INVALID_ARGUMENT", "left out: 4 cells");
    let device = json_of(&stack, "device show mon-1");
    let fields = [
        "vendor",
        "asset_number",
        "contact",
        "location",
        "software_version",
    ];
    let expected = json!(["Dräger", "#4711", "Intensiv 2", "ICU-2", "10.01.05"]);
    assert_eq!(json!(fields.map(|it| &device[it])), expected);
    assert_eq!(
        column(&stack, "device list --search RÖNTGEN", "device_id"),
        ["4712"]
    );

    // The mapping is kept, with its correction.
    let next = "Inventar-Nr.,Hersteller,Seriennummer,Standort,SW-Stand,Zuständig\n\
                #4711,,,,,Intensiv 3\n4712,Acme,S2,Röntgen,4.0,\n4799,Acme,S9,,,\n";
    let expected = ["contact Intensiv 2 → Intensiv 3", "Enrolled 0, updated 1."];
    assert_prints(import(&stack, "--no-enroll", next.as_bytes()), &expected);
    assert_prints(
        import(&stack, "", next.as_bytes()),
        &["2 match, 1 new, 0 differ"],
    );

    let file = stack.dir().join("other.csv");
    std::fs::write(&file, "Alpha,Beta\nS9,M3\n").unwrap();
    let line = format!("device import {}", file.display());
    assert_refused(
        &run(&stack, &format!("{line} --yes")),
        "INVALID_ARGUMENT",
        "--map",
    );
    if let Some(screen) = at_terminal(&stack, &line, "Alpha=serial\nBeta=model\ny\n") {
        assert!(screen.contains("updated 1"), "{screen}");
        assert_prints(run(&stack, &line), &["1 row: 1 match"]);
    }
    a_workbook_is_accounted_for(&stack);
    a_person_decides_what_an_import_does_not_guess(&stack);
    only_an_export_to_a_file_has_a_byte_order_mark(&stack);
    answers_about_values_are_stored_with_the_mapping(&stack);
}

fn answers_about_values_are_stored_with_the_mapping(stack: &Stack) {
    let criticalities = || {
        let of = |id| json_of(stack, &format!("device show {id}"))["criticality"].clone();
        ["v1", "v2"].map(of)
    };
    let file = stack.dir().join("marks.csv");
    std::fs::write(&file, "Device,Risk,LS\nv1,Diagnostic,●\nv2,Diagnostic,○\n").unwrap();
    let line = format!("device import {}", file.display());
    let with = |options: &str| run(stack, &format!("{line} {options}"));

    let preview = json_of(stack, &format!("{line} --dry-run --value LS:○=no"));
    assert_eq!(preview["unknown_values"][0]["value"], "●");
    assert_refused(&with("--yes"), "INVALID_ARGUMENT", "2 cells");
    assert_eq!(criticalities(), ["", ""]);

    assert_refused(&with("--value LS:●=yes"), "INVALID_ARGUMENT", "1 cell");
    if at_terminal(stack, &line, "disposed\nno\n").is_none() {
        return;
    }
    assert_prints(with("--yes"), &["2 match", "\"●\" as yes, \"○\" as no"]);

    assert_prints(with("--value LS:●=no"), &["v1 stays life-support"]);
    assert_eq!(criticalities(), ["life-support", "diagnostic"]);
    assert_prints(with("--lower v1"), &["life-support → diagnostic"]);
}

fn a_person_decides_what_an_import_does_not_guess(stack: &Stack) {
    let list = b"Asset No,Make,Make\n4712,Supply,Zeta\n";
    assert_refused(
        &import(stack, "--yes", list),
        "INVALID_ARGUMENT",
        "two columns",
    );
    assert_prints(
        import(stack, "--map make-column-3=vendor", list),
        &["Acme → Zeta"],
    );
}

fn a_workbook_is_accounted_for(stack: &Stack) {
    let list = table("Asset No|Software Rev|Status\n4712|3.9|Active\n4800|1.0|Disposed\nTotal:|2");
    let workbook = xlsx(&[("Devices", &list)]);
    let output = import(stack, "--dry-run --output json", &workbook);
    assert_refused(
        &import(stack, "--yes", &workbook),
        "INVALID_ARGUMENT",
        "1 cell",
    );
    assert_refused(
        &import(stack, "--dry-run", b"Asset No,Status\n4800,Disposed\n"),
        "INVALID_ARGUMENT",
        "no row of the file can be used",
    );
    let account = &serde_json::from_slice::<Value>(&output.stdout).unwrap()["account"];
    assert_eq!(
        ["read", "taken", "skipped", "refused"].map(|name| &account[name]),
        [3, 1, 2, 0]
    );
    assert_eq!(account["assumed"]["sheet"], "Devices");
    let expected = [
        "4.0 → 3.9",
        "Skipped line 3: Status is",
        "3 rows read: 1 taken, 2 skipped, 0 refused\n",
    ];
    assert_prints(import(stack, "--yes --any-version", &workbook), &expected);
}

fn only_an_export_to_a_file_has_a_byte_order_mark(stack: &Stack) {
    let piped = assert_prints(run(stack, "device export"), &["Dräger"]);
    assert!(piped.starts_with("device,"));
    let path = stack.dir().join("export.csv");
    let mut export = Command::new(WARD);
    export
        .args(["device", "export"])
        .env("WARD_HOME", stack.dir());
    export
        .stdout(std::fs::File::create(&path).unwrap())
        .status()
        .unwrap();
    assert_eq!(
        std::fs::read_to_string(path).unwrap(),
        format!("\u{feff}{piped}")
    );
}

#[test]
fn an_export_is_imported_unchanged_and_has_no_formula() {
    let stack = without_collector();
    let other = without_collector();
    let values = [
        ("vendor", "=1+1"),
        ("model", "+M3; \"b\", c"),
        ("serial", "-7"),
        ("location", "@ICU"),
        ("owner", "'t Hooft"),
        ("contact", "+49 30 4711"),
        ("asset-number", "007"),
        ("software-version", "\"4.1\""),
    ];
    let options = values.map(|(name, value)| format!("--{name}={value}"));
    let options = options.iter().map(String::as_str);
    stack.json(
        &["device", "enroll", "mon-1"]
            .into_iter()
            .chain(options)
            .collect::<Vec<_>>(),
    );
    let csv = assert_prints(
        run(&stack, "device export"),
        &["mon-1,'=1+1,", ",'-7,", ",'@ICU,"],
    );
    assert_prints(import(&stack, "", csv.as_bytes()), &["1 row: 1 match"]);
    assert_prints(import(&other, "", csv.as_bytes()), &["Enrolled 1"]);
    assert_eq!(assert_prints(run(&other, "device export"), &[]), csv);
    let netbox = assert_prints(run(&stack, "device export --format netbox"), &[]);
    assert_prints(
        import(&stack, "--yes", netbox.as_bytes()),
        &["1 row: 1 match"],
    );
}

#[test]
#[ignore = "ci: real processes"]
fn a_contact_is_named_before_a_containment_and_ends_with_its_device() {
    let stack = without_collector();
    json_of(
        &stack,
        "device enroll mon-1 --contact 4711 --asset-number A1",
    );
    json_of(&stack, "device enroll printer");
    let planned = json_of(&stack, "device absence mon-1 --for 7d --reason workshop");
    assert_eq!(planned["absences"][0]["reason"], "workshop");
    let past = run(
        &stack,
        "device absence mon-1 --from 2001-01-01 --to 2001-01-02",
    );
    assert_refused(&past, "INVALID_ARGUMENT", "in the future");
    assert_prints(run(&stack, "device describe mon-1"), &["4711", "workshop"]);
    assert_refused(
        &run(&stack, "device list --silent"),
        "UNAVAILABLE",
        "collector",
    );
    assert_prints(run(&stack, "device list"), &["VENDOR", "2 devices"]);

    let level =
        |id: &str| json_of(&stack, &format!("device show {id}"))["containment"]["level"].take();
    let contain = "device contain mon-1 --level isolate";
    assert_prints(
        run(&stack, &format!("{contain} --dry-run")),
        &["Call 4711."],
    );
    if let Some(screen) = at_terminal(&stack, contain, "n\n") {
        assert!(
            screen.contains("Call 4711.") && screen.contains("[y/N]"),
            "{screen}"
        );
        assert_eq!(level("mon-1"), "none");
        for (line, keys) in [
            (contain.to_owned(), "y\n"),
            (format!("{contain} --yes"), "n\n"),
        ] {
            at_terminal(&stack, &line, keys);
            assert_eq!(level("mon-1"), "isolate", "{line}");
            json_of(&stack, "device release mon-1");
        }
        at_terminal(&stack, "device contain printer --level isolate", "n\n");
        assert_eq!(level("printer"), "isolate");
    }
    assert_eq!(json_of(&stack, contain)["containment"]["level"], "isolate");

    json_of(&stack, "device retire mon-1");
    json_of(&stack, "device enroll mon-1 --anew");
    let device = json_of(&stack, "device describe mon-1");
    let fields = ["contact", "asset_number", "absences"].map(|it| &device[it]);
    assert_eq!(json!(fields), json!(["", "", []]));
    let updated = json_of(&stack, "device update mon-1 --contact 4712");
    assert_eq!(
        json!([updated["contact"], updated["asset_number"]]),
        json!(["4712", ""])
    );
}
