//! Metrics keep their names and labels, since alarms depend on them. Many appear only after an
//! event, so that the source is searched for them.

use std::fs;
use std::path::Path;

use cluster_harness::process::files;
use net::page_server::with_released_names;

#[test]
fn every_released_metric_is_still_written() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut now = String::new();
    for folder in [
        "libs/archive/src",
        "collector/src",
        "libs/net/src",
        "gateway-proxy/src",
        "kms-server/src",
        "kms-server/crates/audit/src",
        "kms-server/crates/policy/src",
        "kms-server/crates/raft/src",
        "kms-server/crates/seal/src",
        "kms-server/crates/state/src",
        "kms-client/src",
        "libs/protocols/src",
        "libs/sys/src",
    ] {
        for source in files::below(&root.join(folder)) {
            let source = fs::read_to_string(source).expect("a source file");
            now += &metrics(&source);
        }
    }
    // As on the pages, renamed ones have both names.
    crate::released::assert_has_lines("metrics.txt", &with_released_names(now));
}

/// A line for each metric in the source, and one for each of its labels.
fn metrics(source: &str) -> String {
    let mut lines = String::new();
    for written in source.split("\"ward_").skip(1) {
        let end = written.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let (name, rest) = written.split_at(end.unwrap_or(written.len()));
        lines += &format!("ward_{name}\n");
        let call = rest.split(';').next().unwrap_or_default();
        let labels = call
            .split_inclusive("\" =>")
            .filter_map(|part| part.strip_suffix("\" =>")?.rsplit_once('"'));
        for (_, label) in labels {
            lines += &format!("ward_{name} {label}\n");
        }
    }
    lines
}
