//! `ward advisory check`, in a folder without a cluster or an identity.

use std::path::Path;
use std::process::{Command, Output};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::harness::{WARD, refused, succeeded};

fn advisory(id: &str, vendor: &str, name: &str, versions: &str) -> String {
    let product = json!({"product_id": "P", "name": format!("{name}: {versions}")});
    let version = json!({"category": "product_version", "name": versions, "product": product});
    let name = json!({"category": "product_name", "name": name, "branches": [version]});
    let tracking = json!({"id": id, "current_release_date": "2024-01-01T00:00:00Z"});
    let file = json!({
        "document": {"csaf_version": "2.0", "title": "Advisory", "tracking": tracking},
        "product_tree": {"branches": [{"category": "vendor", "name": vendor, "branches": [name]}]},
        "vulnerabilities": [{"cve": "CVE-2024-0001", "product_status": {"known_affected": ["P"]}}],
    });
    file.to_string()
}

/// Four advisories in `csaf`, two files that are none, and a KEV catalog in `kev.json`.
fn folder() -> TempDir {
    let dir = TempDir::new().unwrap();
    std::fs::create_dir(dir.path().join("csaf")).unwrap();
    let kev = json!({
        "catalogVersion": "1",
        "dateReleased": "2024-02-01T00:00:00Z",
        "vulnerabilities": [{"cveID": "CVE-2024-0001"}],
    });
    for (name, content) in [
        (
            "csaf/1.json",
            advisory("NV-1", "Norvane", "Orbis Hub", "Models 310 and 320"),
        ),
        (
            "csaf/2.json",
            advisory("NV-2", "Norvane", "Lumera EMR", "3.06.18 and prior"),
        ),
        (
            "csaf/3.json",
            advisory("NV-3", "Norvane", "Lumera\u{1b}[2J", "see the manual"),
        ),
        (
            "csaf/4.json",
            advisory("QT-1", "Quintara", "Flowmate", "all versions"),
        ),
        ("csaf/cut.json", r#"{"document": {"#.to_owned()),
        (
            "csaf/format.json",
            r#"{"$schema": "x", "type": "object"}"#.to_owned(),
        ),
        ("kev.json", kev.to_string()),
    ] {
        std::fs::write(dir.path().join(name), content).unwrap();
    }
    dir
}

fn run(dir: &Path, line: &str) -> Output {
    let mut command = Command::new(WARD);
    command.args(["advisory", "check"]).args(line.split(' '));
    command.current_dir(dir).output().unwrap()
}

/// Standard output and standard error of a command that succeeds.
fn check(dir: &Path, line: &str) -> (String, String) {
    let output = run(dir, line);
    let messages = String::from_utf8(output.stderr.clone()).unwrap();
    (
        String::from_utf8(succeeded(&[line], output)).unwrap(),
        messages,
    )
}

#[test]
#[ignore = "ci: real processes"]
fn each_advisory_of_the_vendor_has_a_line_and_refused_files_stop_nothing() {
    let dir = folder();
    let (text, messages) = check(
        dir.path(),
        "--from csaf --vendor Norvanne --model Lumera --version v3,06",
    );
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(
        lines[0],
        "nv-2  affected  \"Lumera EMR: 3.06.18 and prior\"  \
         Lumera EMR v3.06 is named (3.06.18 and earlier)"
    );
    assert!(lines[1].starts_with("nv-3  ask  \"Lumera [2J"), "{text}");
    assert_eq!(
        lines[2..],
        ["nv-1  not_affected  -  no entry names this model"]
    );
    assert!(
        messages.contains("refused csaf/cut.json: the file is truncated"),
        "{messages}"
    );
    assert!(
        messages.contains("refused csaf/format.json: the file is no advisory"),
        "{messages}"
    );
    assert!(
        messages.ends_with("4 advisories read, 2 refused: 1 affected, 1 ask, 1 not affected\n")
    );
    assert!(!dir.path().join("ward-data").exists());
}

#[test]
#[ignore = "ci: real processes"]
fn a_single_file_and_all_answer_for_other_vendors_too() {
    let dir = folder();
    let objects = |line: &str| -> Vec<Value> {
        let (text, _) = check(dir.path(), &format!("{line} --output json"));
        text.lines()
            .map(|it| serde_json::from_str(it).unwrap())
            .collect()
    };
    let product = "--vendor Quintara --model Flowmate";
    assert_eq!(
        objects(&format!("--from csaf --from kev.json {product}")),
        [json!({
            "advisory": "qt-1",
            "verdict": "affected",
            "branch": "Flowmate: all versions",
            "reason": "all versions of Flowmate are named",
            "title": "Advisory",
            "vulnerabilities": ["CVE-2024-0001"],
            "known_exploited": true,
            "fix_available": false,
        })]
    );
    assert_eq!(objects(&format!("--from csaf --all {product}")).len(), 4);
    let single = objects(&format!("--from csaf/1.json {product}"));
    assert_eq!(
        [&single[0]["verdict"], &single[0]["branch"]],
        ["not_affected", "-"]
    );

    let (text, messages) = check(dir.path(), "--from csaf --vendor Other --model Thing");
    assert_eq!(text, "");
    assert!(
        messages.contains("none names this vendor or model"),
        "{messages}"
    );
}

#[test]
#[ignore = "ci: real processes"]
fn without_a_product_every_entry_is_listed_with_its_reading() {
    let dir = folder();
    let (text, messages) = check(dir.path(), "--from csaf");
    let readings: Vec<&str> = text.lines().map(|line| line[..14].trim_end()).collect();
    assert_eq!(
        readings,
        [
            "nv-1  by model",
            "nv-2  decided",
            "nv-3  ask",
            "qt-1  decided"
        ]
    );
    let totals = "4 product entries, 2 decided, 1 by model, 1 ask; 75 % need no person\n";
    assert!(messages.ends_with(totals), "{messages}");
}

#[test]
#[ignore = "ci: real processes"]
fn there_is_no_answer_without_advisories_or_without_a_model() {
    let dir = folder();
    assert_eq!(
        refused(&run(dir.path(), "--from csaf/cut.json --model X")),
        "INVALID_ARGUMENT"
    );
    assert_eq!(
        refused(&run(dir.path(), "--from csaf --from missing --model X")),
        "STORAGE"
    );
    for line in [
        "--model X",
        "--from csaf --vendor Norvane",
        "--from csaf --model=",
    ] {
        assert_eq!(run(dir.path(), line).status.code(), Some(2), "{line}");
    }
}
