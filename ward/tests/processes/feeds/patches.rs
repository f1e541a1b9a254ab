//! The work list goes to a spreadsheet, and comes back with answers.

use std::process::Output;

use serde_json::{Value, json};

use super::support::{enroll, simple, wait_for_collector, write};
use crate::harness::Stack;
use crate::routes::{column, json_of, run};
use crate::typing::{assert_prints, assert_refused};

struct Sheet(Vec<Vec<String>>);

impl Sheet {
    fn export(stack: &Stack) -> Self {
        let text = assert_prints(run(stack, "patch export"), &["\"'=Update to version 2.0"]);
        let mut reader = csv::ReaderBuilder::new();
        let rows = reader.has_headers(false).from_reader(text.as_bytes());
        Self(rows.into_deserialize().map(Result::unwrap).collect())
    }

    fn set(&mut self, device: &str, cells: &[(&str, &str)]) {
        let row = self.0.iter().position(|it| it[1] == device).unwrap();
        for (name, value) in cells {
            let column = self.0[0].iter().position(|it| it == name).unwrap();
            (*value).clone_into(&mut self.0[row][column]);
        }
    }

    /// With a title, semicolons and CR LF. The first row is on line 3.
    fn import(&self, stack: &Stack, options: &[&str]) -> Output {
        let rows = self.0.iter().map(|row| row.join(";") + "\r\n");
        let text = format!("\u{feff}Work list\r\n{}", rows.collect::<String>());
        stack.ward_with(
            &[&["patch", "import", "-"], options].concat(),
            text.as_bytes(),
        )
    }
}

fn status(stack: &Stack, device: &str) -> Value {
    let item = &json_of(stack, &format!("patch list --device {device}"))[0];
    json!([item["state"], item["due"], item["work_order"]])
}

fn add_six_affected_pumps(stack: &Stack) {
    for number in 1..=6 {
        let more = format!("--software-version 1.10 --asset-number 00{number} --location ICU-2");
        enroll(stack, &format!("pump-{number}"), "Infusor", &more);
    }
    let file = write(&stack.dir(), "a.json", simple("ACME-1", "Infusor"));
    json_of(stack, &format!("advisory add {}", file.display()));
}

#[test]
#[ignore = "ci: real processes"]
fn answers_are_read_back_and_only_for_the_version_that_was_exported() {
    let stack = Stack::up(&["--nodes", "1"]);
    wait_for_collector(&stack);
    add_six_affected_pumps(&stack);
    let mut sheet = Sheet::export(&stack);
    assert_eq!(sheet.0[1][..5], ["high", "pump-1", "001", "", "ICU-2"]);
    assert_prints(
        sheet.import(&stack, &[]),
        &["0 changed, 0 installed, 6 unchanged"],
    );

    // Meanwhile in Ward.
    json_of(
        &stack,
        "patch set acme-1 forbidden --device pump-3 --note letter",
    );
    json_of(&stack, "device update pump-4 --software-version 1.11");
    // Meanwhile in the spreadsheet, which has also taken a version for a number.
    let planned = [
        ("state", "Scheduled"),
        ("due", "14.03.2021"),
        ("version", "1,1"),
    ];
    sheet.set(
        "pump-1",
        &[&planned[..], &[("work_order", "0815")]].concat(),
    );
    sheet.set("pump-2", &[("state", "installed"), ("new_version", "2.0")]);
    sheet.set("pump-4", &planned);
    sheet.set("pump-5", &[("state", "planned"), ("due", "03/04/2099")]);
    sheet.set(
        "pump-6",
        &[("state", "installed"), ("new_version", "02. Jan")],
    );
    for options in [&["--dry-run"][..], &[]] {
        assert_eq!(status(&stack, "pump-1"), json!(["available", "", ""]));
        let output = sheet.import(&stack, options);
        assert_refused(&output, "INVALID_ARGUMENT", "3 rows left out");
        let text = String::from_utf8(output.stdout).unwrap();
        for expected in [
            "1 changed, 1 installed, 1 unchanged, 3 refused",
            "line 6: the row is not for the version that pump-4 has now",
            "line 7: \"03/04/2099\" may be 2099-04-03 or 2099-03-04",
            "line 8: new_version: a spreadsheet has probably turned it into a date",
        ] {
            assert!(text.contains(expected), "{text}");
        }
    }
    assert_eq!(
        status(&stack, "pump-1"),
        json!(["planned", "2021-03-14", "0815"])
    );
    assert_eq!(status(&stack, "pump-3")[0], "forbidden");
    assert_eq!(json_of(&stack, "patch list --device pump-2"), json!([]));
    assert_eq!(column(&stack, "patch list --overdue", "device"), ["pump-1"]);
    sheet.set("pump-1", &[("work_order", "815")]);
    let again = sheet.import(&stack, &["--date-order", "mdy"]).stdout;
    let again = String::from_utf8(again).unwrap();
    assert!(
        again.contains("1 changed, 0 installed, 3 unchanged"),
        "{again}"
    );
    assert_eq!(status(&stack, "pump-5")[1], "2099-03-04");

    a_list_of_another_system_is_read(&stack);
    a_state_is_set_for_all_or_none_and_ends_with_the_version(&stack);
}

fn a_state_is_set_for_all_or_none_and_ends_with_the_version(stack: &Stack) {
    let output = run(
        stack,
        "patch set ACME-1 mitigated --device pump-1 --device pump-2",
    );
    assert_refused(&output, "INVALID_ARGUMENT", "does not affect pump-2");
    assert_eq!(status(stack, "pump-1")[0], "planned");
    json_of(stack, "device update pump-3 --software-version 1.12");
    assert_eq!(status(stack, "pump-3")[0], "available");
}

fn a_list_of_another_system_is_read(stack: &Stack) {
    let import = |text: &str| stack.ward_with(&["patch", "import", "-"], text.as_bytes());
    let output = import("Asset No.,Advisory,Status\n6,ACME-1,planned\n");
    assert_refused(&output, "INVALID_ARGUMENT", "`reference` or `version`");
    let output = import("Asset No.,Advisory,Version,Status,WO #\n6,ACME-1,v1.10,Mitigated,#7\n");
    assert_prints(output, &["pump-6 ACME-1: available → mitigated"]);
}
