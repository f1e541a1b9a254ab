//! Metrics keep their names and labels, since alarms depend on them. Many appear only after an
//! event, so that the source is searched for them.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use cluster_harness::peers::raw_http::exchange_plaintext;
use cluster_harness::process::{files, wait};
use cluster_harness::stack::Stack;
use net::page_server::with_released_names;

use super::output::blocks;

#[test]
fn every_released_metric_is_still_written() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut now = String::new();
    for folder in [
        "libs/archive/src",
        "collector/src",
        "libs/common/src",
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

/// Checks the labels that the source does not have beside their metric's name. In the released
/// file, `> ` names the settings of a process, and each line below begins a line of its page.
pub(super) fn assert_series(stack: &Stack, name: &str) {
    for block in blocks(name) {
        let address = ops_address(&stack.dir().join(&block.line));

        for series in block.lines() {
            wait::until(&format!("{series} of {}", block.line), || {
                let page = exchange_plaintext(address, b"GET /metrics HTTP/1.0\r\n\r\n");
                let page = String::from_utf8_lossy(&page);
                page.contains(&format!("\n{series}")).then_some(())
            });
        }
    }
}

/// A node has it in `[listen]`, the other processes in `[ops]`.
fn ops_address(settings: &Path) -> SocketAddr {
    let settings = fs::read_to_string(settings).expect("the settings of a process");
    let settings: toml::Table = toml::from_str(&settings).expect("TOML");

    let address = match settings.get("ops") {
        Some(ops) => &ops["listen"],
        None => &settings["listen"]["ops"],
    };
    let address = address.as_str().expect("a text");
    address.parse().expect("an address")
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
