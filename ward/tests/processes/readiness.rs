//! Faults that no request shows: `/ready`, `cluster status`, `route list` and metrics name them.

use std::net::{SocketAddr, TcpListener};

use rustix::process::{Signal, kill_process};

use crate::collector::page;
use crate::console::api::Console;
use crate::harness::{Stack, free_address, wait_for};
use crate::nodes::Nodes;
use crate::routes::{run, with_lab};

pub(crate) fn until_printed(stack: &Stack, line: &str, expected: &str) {
    wait_for(&format!("`{line}` to print {expected}"), || {
        let stdout = run(stack, line).stdout;
        String::from_utf8_lossy(&stdout)
            .contains(expected)
            .then_some(())
    });
}

pub(crate) fn until_served(address: SocketAddr, path: &str, expected: &[&str]) {
    wait_for(&format!("{path} to have {expected:?}"), || {
        page(address, path).filter(|page| expected.iter().all(|part| page.contains(part)))
    });
}

/// Waits until tool, console and metrics all say that the node, its seal and the core gateway are
/// healthy, that no backup is verified, and this of the edge gateway.
fn until_all_agree(stack: &Stack, console: &Console, is_edge_healthy: bool) {
    let edge_state = if is_edge_healthy { "good" } else { "bad" };

    wait_for(&format!("the tool to call the edge {edge_state}"), || {
        let status = stack.json(&["cluster", "status"]);
        let gateways = status["gateways"].as_array()?;
        let gateway = |id: &str| gateways.iter().find(|gateway| gateway["id"] == id);
        let agrees = status["healthy"] == true
            && status["seal_status"]["state"] == "good"
            && status["backups"].get("verified_age_s")?.is_null()
            && gateway("core")?["healthy"] == true
            && gateway("edge")?["healthy"] == is_edge_healthy;
        agrees.then_some(())
    });

    wait_for(&format!("the console to call it {edge_state}"), || {
        let system = console.get("/api/system");
        let gateways = system["gateways"].as_array()?;
        let gateway = |id: &str| gateways.iter().find(|gateway| gateway["name"] == id);
        let agrees = system["nodes"][0]["state"] == "good"
            && system["seals"][0]["state"] == "good"
            && system["backups"][0]["state"] == "bad"
            && gateway("core")?["state"] == "good"
            && gateway("edge")?["state"] == edge_state;
        agrees.then_some(())
    });

    let edge_gauge = u8::from(is_edge_healthy);
    let metrics = [
        "\nward_cluster_healthy 1",
        "\nward_seals_healthy 1",
        "\nward_backup_verified_age_seconds inf",
        "\nward_gateway_healthy{gateway=\"core\"} 1",
        &format!("\nward_gateway_healthy{{gateway=\"edge\"}} {edge_gauge}"),
    ];
    let node = address(stack, "node-1/node.toml", ["listen", "ops"]);
    until_served(node, "/metrics", &metrics);
}

/// Waits until `--check` gives these areas these states, for an operator and for the node itself.
fn until_checked(stack: &Stack, expected: &[(&str, &str)]) {
    let areas = Vec::from_iter(expected.iter().map(|(area, _)| *area)).join(",");
    let passes = expected.iter().all(|(_, state)| *state == "good");

    // `ward init` and `ward enroll` give a node this file, and `ward up` does not.
    let endpoints = |identity: &str| stack.dir().join(identity).join("endpoints.toml");
    std::fs::copy(endpoints("operator"), endpoints("node-1/tls")).unwrap();

    for identity in ["operator", "node-1/tls"] {
        let code = wait_for(&format!("{identity} to find {expected:?}"), || {
            let mut command = stack.verb(&["cluster", "status", "--check", "--only", &areas]);
            command.args(["--output", "json", "--data-dir"]);
            let output = command.arg(stack.dir().join(identity)).output().unwrap();

            let status: serde_json::Value = serde_json::from_slice(&output.stdout).ok()?;
            let found = &status["check"]["areas"];
            let agrees = expected
                .iter()
                .all(|(area, state)| found[*area]["state"] == *state);
            agrees.then_some(output.status.code())
        });
        assert_eq!(code, Some(i32::from(!passes)));
    }
}

fn the_check_fails_while_the_collector_is_stopped_or_has_another_store(stack: &Stack) {
    let until_exit_code = |code: i32| {
        wait_for(&format!("the check to exit with {code}"), || {
            let mut command = stack.verb(&["cluster", "status", "--check", "--only", "collector"]);
            command.arg("--data-dir").arg(stack.dir().join("operator"));
            (command.output().unwrap().status.code() == Some(code)).then_some(())
        });
    };

    for (signal, code) in [(Signal::STOP, 1), (Signal::CONT, 0)] {
        kill_process(stack.pid("collector").unwrap(), signal).unwrap();
        until_exit_code(code);
    }

    // The collector goes on answering.
    let id_file = stack.dir().join("collector/collector.id");
    let known_id = std::fs::read(&id_file).unwrap();
    for (id, code) in [(b"another".as_slice(), 1), (known_id.as_slice(), 0)] {
        std::fs::write(&id_file, id).unwrap();
        until_exit_code(code);
    }
}

pub(crate) fn address(stack: &Stack, file: &str, [table, key]: [&str; 2]) -> SocketAddr {
    let text = std::fs::read_to_string(stack.dir().join(file)).unwrap();
    let settings: toml::Table = text.parse().unwrap();
    settings[table][key].as_str().unwrap().parse().unwrap()
}

#[test]
#[ignore = "ci: real processes"]
fn a_process_that_cannot_do_its_job_is_named() {
    let (stack, _server) = with_lab();
    let console = Console::open(&stack);
    let node = address(&stack, "node-1/node.toml", ["listen", "ops"]);
    let edge = address(&stack, "edge/gateway.toml", ["ops", "listen"]);
    let collector = address(&stack, "collector/collector.toml", ["ops", "listen"]);
    let config = format!(
        "--config {}",
        stack.dir().join("edge/gateway.toml").display()
    );
    let signal = |name, signal| kill_process(stack.pid(name).unwrap(), signal).unwrap();

    let listen = free_address();
    let taken = TcpListener::bind(listen).unwrap();
    run(
        &stack,
        &format!("route add mon-1 --service lab --listen {listen} --from 127.0.0.1"),
    );
    until_served(edge, "/ready", &[" 503 ", "ROUTE_NOT_APPLIED: 1 of 1"]);
    until_printed(&stack, "cluster status", "gateways: not healthy: edge (");
    until_printed(&stack, &format!("doctor {config}"), "fail  process");
    until_all_agree(&stack, &console, false);
    until_checked(&stack, &[("routes", "bad"), ("backups", "bad")]);
    drop(taken);
    until_printed(&stack, "route list", "in force");
    until_served(node, "/metrics", &["\nward_gateways_unhealthy 0"]);
    until_all_agree(&stack, &console, true);
    let working = [
        "quorum",
        "seals",
        "gateways",
        "routes",
        "firewalls",
        "ledgers",
    ];
    stack.json(&["device", "edit", "mon-1", "--offline-allowance", "1h"]);
    until_checked(&stack, &working.map(|area| (area, "good")));
    the_check_fails_while_the_collector_is_stopped_or_has_another_store(&stack);

    signal("node-1", Signal::STOP);
    until_served(collector, "/ready", &[" 503 ", "the cluster"]);
    until_served(edge, "/ready", &[" 200 ", "1 device has at most"]);
    until_printed(
        &stack,
        &format!("gateway status {config}"),
        "min left (mon-1)",
    );

    signal("edge", Signal::STOP);
    signal("node-1", Signal::CONT);
    until_printed(&stack, "route list", "pending at edge");
    until_printed(&stack, "cluster status", "edge (no lease for");
    until_all_agree(&stack, &console, false);
    signal("edge", Signal::CONT);
    until_printed(&stack, "route list", "in force");
    until_served(collector, "/ready", &[" 200 "]);
}

#[test]
#[ignore = "ci: real processes"]
fn a_lost_seal_and_a_restore_elsewhere_are_named() {
    let nodes = Nodes::of(1);
    let until = |expected: &str, metric: &str, value: &str| {
        wait_for(expected, || {
            let stdout = nodes.ward(&["cluster", "status"]).stdout;
            let is_named = String::from_utf8_lossy(&stdout).contains(expected);
            (is_named && nodes.metric(1, metric)? == value).then_some(())
        });
    };
    until("seals: every node opened", "ward_seals_healthy", "1");
    let backup = nodes.text("a.wbk");
    nodes.json(&["backup", "save", &backup]);

    let mut new = Nodes::unfounded();
    new.plan(101);
    std::fs::rename(nodes.text("seal"), new.text("seal")).unwrap();
    new.json(&["init", "--restore", &backup, "--out", &new.text("node-101")]);
    until("no node can open any seal", "ward_seals_healthy", "0");
    until("this is a former cluster", "ward_generation_healthy", "0");
    assert_eq!(nodes.metric(1, "ward_cluster_healthy").unwrap(), "1");
}
