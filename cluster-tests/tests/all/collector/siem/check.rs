//! Runs `peers/siem_check.py`.

use std::process::Command;

use cluster_harness::process::programs::{python_with, script};
use serde_json::Value;
use testkit::skip;

/// What the script prints; none without its libraries.
pub(super) fn check(mode: &str, lines: &[String]) -> Option<Value> {
    let module = match mode {
        "ocsf" => "ocsf_json_schema, jsonschema",
        "sigma" => "sigma",
        _ => "xml",
    };
    let Some(python) = python_with(module) else {
        skip(&format!("the check of {mode} (Python's {module})"));
        return None;
    };
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, lines.join("\n")).unwrap();
    let mut command = Command::new(python);
    command
        .arg(script("siem_check.py"))
        .arg(mode)
        .arg(file.path());
    if mode == "sigma" {
        command.arg(RULES);
    }
    let output = command.output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    Some(serde_json::from_slice(&output.stdout).unwrap())
}

pub(super) const RULES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/sigma");
