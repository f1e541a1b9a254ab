//! CSV, NetBox and CycloneDX.

use std::io::Write;
use std::process::{Command, Stdio};

use inventory::import::{Mapping, Target};
use inventory::testing::{NOW_MS, Site};
use inventory::{Field, Query, export};
use serde_json::Value;

fn site() -> Site {
    let mut site = Site::new();
    let declared = [
        (Field::Vendor, "Acme"),
        (Field::Model, "M3"),
        (Field::SoftwareVersion, "4.1"),
    ];
    site.enroll("mon-1", &declared);
    site.enroll("mon-2", &[(Field::AssetNumber, "A2")]);
    site.see("mon-1", "N").software_version = "4.2".into();
    site.see("mon-2", "=1+1");
    site.host("10.7.0.9");
    site
}

#[test]
fn no_cell_is_a_formula() {
    let cells = [
        "=1", "+1", "-1", "@a", "\ta", "\ra", " =1", "'a", "a;=1", "a\"b", "a-b",
    ];
    let text = export::table([cells.map(String::from).to_vec()].into_iter());
    let expected = "'=1,'+1,'-1,'@a,\"'\ta\",\"'\ra\",' =1,''a,\"a;'=1\",\"a\"\"b\",a-b\n";
    assert_eq!(text, expected);
    for (cell, marked) in [
        ("ICU;=1+1;bed 4", "ICU;'=1+1;bed 4"),
        ("a\t@b\r\n -c", "a\t'@b\r\n' -c"),
        ("a;\"=1\";'=2", "a;'\"=1\";''=2"),
    ] {
        assert_eq!(export::mark_as_text(cell), marked);
        assert_eq!(export::without_text_marks(marked), cell);
    }
    let snapshot = site().snapshot();
    let text = export::csv(&snapshot.select(&Query::default()));
    assert!(
        text.contains(",'=1+1,") && !text.contains(",=1+1"),
        "{text}"
    );
}

#[test]
fn netbox_gets_what_it_requires_and_no_observed_value_as_a_declared_one() {
    let snapshot = site().snapshot();
    let (text, warnings) = export::netbox(&snapshot.select(&Query::default()), "North");
    let lines: Vec<_> = text.lines().collect();
    assert!(lines[0].starts_with("name,role,manufacturer,device_type,status,site,"));
    let expected = "mon-2,Medical device,Unknown,Unknown,active,North,,,A2,Observed by Ward: \
                    model `=1+1`";
    assert_eq!(lines[2..], [expected]);
    assert!(warnings.is_empty(), "{warnings:?}");

    let rows = snapshot.select(&Query::default());
    let first = *rows.iter().find(|row| row.id == "mon-2").unwrap();
    let mut second = first.clone();
    (second.id, second.place) = ("mon-3".into(), "x".repeat(101));
    let (_, warnings) = export::netbox(&[first, &second], "North");
    assert!(warnings[0].contains("location of mon-3"), "{warnings:?}");
    assert!(warnings[1].contains("asset_tag for mon-2 and mon-3"));
}

/// What the validator of the CycloneDX project objects to; `None` where it is not installed.
fn objections(bom: &Value) -> Option<String> {
    const SCRIPT: &str = "import sys
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
print(JsonStrictValidator(SchemaVersion.V1_6).validate_str(sys.stdin.read()) or '', end='')";
    let mut python = Command::new("python3");
    python.args(["-c", SCRIPT]).stderr(Stdio::null());
    let mut python = python
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .ok()?;
    let written = python.stdin.take()?.write_all(bom.to_string().as_bytes());
    let output = python.wait_with_output().ok()?;
    (written.is_ok() && output.status.success())
        .then(|| String::from_utf8_lossy(&output.stdout).into())
}

#[test]
#[ignore = "ci: needs another program"]
fn the_bill_of_materials_is_valid_cyclonedx() {
    let snapshot = site().snapshot();
    let mut bom = export::cyclonedx(&snapshot.select(&Query::default()), NOW_MS, [0xff; 16]);
    assert_eq!(bom["components"].as_array().unwrap().len(), 2);
    assert_eq!(bom["components"][0]["version"], "4.1");
    assert_eq!(
        bom["dependencies"][0]["dependsOn"][0],
        bom["services"][0]["bom-ref"]
    );
    let Some(found) = objections(&bom) else {
        return testkit::skip("CycloneDX (pip install 'cyclonedx-python-lib[json-validation]')");
    };
    assert_eq!(found, "");
    bom["components"][0]["type"] = "monitor".into();
    assert_ne!(objections(&bom).unwrap(), "");
}

#[test]
fn every_field_is_exported_in_a_column_that_an_import_recognises() {
    let mut site = Site::new();
    site.enroll("mon-1", &Field::ALL.map(|field| (field, field.as_str())));
    let text = export::csv(&site.snapshot().select(&Query::default()));
    let cells = |line: &str| line.split(',').map(str::to_owned).collect::<Vec<_>>();
    let lines: Vec<_> = text.lines().map(cells).collect();
    let mapping = Mapping::propose(&lines[0]).unwrap();
    assert!(mapping.is_literal(), "{mapping:?}");
    for field in Field::ALL {
        let mut targets = mapping.columns().iter().map(|(_, target)| *target);
        let column = targets.position(|target| target == Target::Field(field));
        assert_eq!(lines[1][column.unwrap()], field.as_str());
    }
}
