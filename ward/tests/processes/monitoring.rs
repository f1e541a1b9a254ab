//! Pages of metrics, alert rules and the dashboard, checked by Prometheus' own tool. That they
//! name the same metrics is checked by `tidy`.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::{Command, Output, Stdio};

use common::version::VERSION;
use serde_json::{Value, json};

use crate::collector::page;
use crate::harness::{Stack, free_address, skip, wait_for};
use crate::readiness;
use crate::servers::Server;

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/monitoring");

/// Runs promtool in the folder of the rules; none where it is missing.
fn promtool(arguments: &[&str], input: &str) -> Option<Output> {
    let mut command = Command::new("promtool");
    command.args(arguments).current_dir(FOLDER);
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let Ok(mut child) = command.stdin(Stdio::piped()).spawn() else {
        skip("Prometheus' checks (install promtool, of the package prometheus)");
        return None;
    };
    child.stdin.take()?.write_all(input.as_bytes()).unwrap();
    Some(child.wait_with_output().unwrap())
}

#[track_caller]
fn assert_accepted(arguments: &[&str], input: &str) {
    if let Some(output) = promtool(arguments, input) {
        let printed = [output.stdout, output.stderr].concat();
        let printed = String::from_utf8_lossy(&printed);
        assert!(output.status.success(), "{arguments:?}: {printed}");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn every_page_of_a_running_stack_has_help_texts_and_passes_promtool() {
    let server = Server::echo();
    let device = free_address();
    let route = format!("pump-1:tcp@{device}={}", server.address);
    let stack = Stack::up(&["--nodes", "1", "--route", &route]);
    let mut device = TcpStream::connect(device).unwrap();
    device.write_all(b"ping").unwrap();
    device.read_exact(&mut [0; 4]).unwrap();
    drop(device);
    // `ward up` does not print the address of a collector that is slow to start.
    let collector = readiness::address(&stack, "collector/collector.toml", ["ops", "listen"]);
    // Node, core gateway, edge gateway and collector.
    let addresses = wait_for("the addresses of four pages", || {
        let messages = stack.messages();
        let parts = messages.split("metrics http://").skip(1);
        let addresses = parts.filter_map(|rest| rest.split_once('/')?.0.parse().ok());
        let all: BTreeSet<SocketAddr> = addresses.chain([collector]).collect();
        (all.len() == 4).then_some(all)
    });
    for address in addresses {
        let response = wait_for("a page", || page(address, "/metrics"));
        let (_, metrics) = response.split_once("\r\n\r\n").unwrap();
        let count = |kind| metrics.matches(kind).count();
        assert!(count("# TYPE ") > 5, "{metrics}");
        assert_eq!(count("# HELP "), count("# TYPE "), "{metrics}");
        assert!(metrics.contains(&format!(",version=\"{VERSION}\"}} 1\n")));
        assert_accepted(&["check", "metrics"], metrics);
    }

    let versions = format!("version {VERSION}: node-1, core, edge, collector\n");
    readiness::until_printed(&stack, "cluster status", &versions);
}

#[test]
#[ignore = "ci: real processes"]
fn each_alert_fires_for_its_fault_and_not_without_it() {
    assert_accepted(&["check", "rules", "--lint-fatal", "ward.rules.yml"], "");
    assert_accepted(&["test", "rules", "ward.rules.test.yml"], "");
}

#[test]
#[ignore = "ci: real processes"]
fn the_queries_of_the_dashboard_are_valid() {
    let dashboard = std::fs::read(format!("{FOLDER}/ward.dashboard.json")).unwrap();
    let dashboard: Value = serde_json::from_slice(&dashboard).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let targets = panels.filter_map(|panel| panel["targets"].as_array());
    let rules = targets.flatten().enumerate().map(|(number, target)| {
        let query = target["expr"].as_str().unwrap();
        let query = query.replace("$__rate_interval", "5m");
        json!({"record": format!("query_{number}"), "expr": query})
    });
    let rules: Vec<_> = rules.collect();
    assert!(rules.len() > 20);
    let mut file = tempfile::NamedTempFile::new().unwrap();
    // JSON is YAML.
    write!(
        file,
        "{}",
        json!({"groups": [{"name": "a", "rules": rules}]})
    )
    .unwrap();
    assert_accepted(&["check", "rules", file.path().to_str().unwrap()], "");
}
