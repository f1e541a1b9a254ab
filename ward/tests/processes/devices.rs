//! Updating, moving, retiring and listing devices.

use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use serde_json::json;

use crate::archive::{listed, message, send_messages};
use crate::harness::{Stack, WARD, free_address, wait_for};
use crate::policies::entered_with;
use crate::routes::{column, connect, json_of, run, with_lab};
use crate::typing::{assert_prints, assert_refused};

#[test]
#[ignore = "ci: real processes"]
fn a_device_is_updated_found_and_retired_and_its_id_is_used_again() {
    let (stack, _server) = with_lab();
    let listen = connect(&stack, "mon-8");
    json_of(&stack, "device enroll mon-10 --location ICU-20");
    json_of(&stack, "device update mon-8 --vendor Acme --model M3");
    let updated = json_of(&stack, "device update mon-8 --location ICU-2 --model=");
    let fields = ["vendor", "model", "location"].map(|it| updated[it].clone());
    assert_eq!(json!(fields), json!(["Acme", "", "ICU-2"]));
    assert_eq!(run(&stack, "device update mon-8").status.code(), Some(2));
    let unknown = run(&stack, "device update mon8 --model M4");
    assert_refused(&unknown, "DEVICE_NOT_FOUND", "did you mean mon-8?");
    let ids = |options: &str| column(&stack, &format!("device list {options}"), "device_id");
    for filter in ["--location icu-2", "--protocol hl7", "--gateway edge"] {
        assert_eq!(ids(filter), ["mon-8"], "{filter}");
    }
    assert_eq!(ids(""), ["mon-10", "mon-8"]);
    assert_eq!(ids("--sort device"), ["mon-8", "mon-10"]);
    assert_eq!(
        column(&stack, "route list --location ICU-20", "device"),
        [""; 0]
    );

    send_messages(listen, &[message(1)]);
    wait_for("an object", || (!listed(&stack).is_empty()).then_some(()));
    let retired = json_of(&stack, "device retire mon-8 --wait=60");
    let fields = ["state", "retired", "complete"].map(|it| retired[it].clone());
    assert_eq!(json!(fields), json!(["revoked", true, true]));
    assert_eq!(json_of(&stack, "route list"), json!([]));
    assert!(!listed(&stack).is_empty());
    json_of(&stack, "device revoke mon-10");
    assert_eq!(ids("--state revoked"), ["mon-10"]);
    let output = run(&stack, "device list --state retired");
    assert_prints(output, &["mon-8   retired", "\n1 of 2 devices\n"]);

    json_of(&stack, "device enroll mon-8 --anew");
    let listen = connect(&stack, "mon-8");
    send_messages(listen, &[message(2)]);
}

/// A second edge gateway of a stack, killed when dropped.
struct SecondEdge(Child);

impl SecondEdge {
    /// Starts `edge-2` with the first edge's cores.
    fn start(stack: &Stack) -> Self {
        let dir = entered_with(stack, &["--role", "edge"], "edge-2");
        let first = std::fs::read_to_string(stack.dir().join("edge/gateway.toml")).unwrap();
        let config = dir.join("gateway.toml");
        let mut settings: toml::Table = std::fs::read_to_string(&config).unwrap().parse().unwrap();
        settings.insert(
            "core".into(),
            first.parse::<toml::Table>().unwrap()["core"].clone(),
        );
        settings["ops"]["listen"] = free_address().to_string().into();
        std::fs::write(&config, settings.to_string()).unwrap();
        let mut edge = Command::new(WARD);
        edge.args(["gateway", "--one-machine", "--config"])
            .arg(config);
        Self(edge.stderr(Stdio::null()).spawn().unwrap())
    }
}

impl Drop for SecondEdge {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_device_is_moved_with_its_route() {
    let (stack, _server) = with_lab();
    let before = connect(&stack, "mon-1");
    let after = free_address();
    let _edge = SecondEdge::start(&stack);
    wait_for("the move to ask for the address", || {
        let output = run(&stack, "device move mon-1 --gateway edge-2");
        let stderr = String::from_utf8_lossy(&output.stderr);
        stderr.contains("--listen IP[:PORT]").then_some(())
    });
    let add = format!("route add mon-2 --service lab --listen {after} --from any");
    assert_refused(&run(&stack, &add), "INVALID_ARGUMENT", "edge, edge-2");

    let line = format!("device move mon-1 --gateway edge-2 --listen {after} --wait=60");
    assert_prints(run(&stack, &line), &["in force at core, edge, edge-2\n"]);
    assert_eq!(column(&stack, "device list", "gateway"), ["edge-2"]);
    send_messages(after, &[message(1)]);
    TcpStream::connect(before).unwrap_err();

    // Back, by an import.
    let csv = format!("device,edge,listen,from,service\nmon-1,edge,{before},127.0.0.1,lab");
    let output = stack.ward_with(&["route", "import", "-", "--wait=60"], csv.as_bytes());
    assert_prints(output, &["edge edge-2 → edge"]);
    assert_eq!(column(&stack, "device list", "gateway"), ["edge"]);
    TcpStream::connect(after).unwrap_err();
    send_messages(before, &[message(2)]);
}

#[test]
#[ignore = "ci: real processes"]
fn the_check_fails_until_the_devices_of_a_revoked_edge_are_moved() {
    let (stack, _server) = with_lab();
    let address = connect(&stack, "mon-1");
    let check = || run(&stack, "cluster status --check --only gateways");

    let edge = SecondEdge::start(&stack);
    let there = free_address();
    let line = format!("device move mon-1 --gateway edge-2 --listen {there} --wait=60");
    wait_for("the move", || {
        run(&stack, &line).status.success().then_some(())
    });
    assert_prints(run(&stack, "device add mon-2 --gateway edge-2"), &["mon-2"]);

    drop(edge);
    assert_prints(run(&stack, "cluster revoke-gateway edge-2 --yes"), &[]);
    let line = format!("device move mon-1 --gateway edge --listen {address} --wait=60");
    assert_prints(run(&stack, &line), &["in force at core, edge\n"]);
    send_messages(address, &[message(1)]);

    // mon-2 has no route in the cluster that could fail.
    let failed = check();
    let text = String::from_utf8_lossy(&failed.stdout);
    assert_eq!(failed.status.code(), Some(1), "{text}");
    assert!(
        text.contains("edge-2: its devices have no gateway"),
        "{text}"
    );

    let moved = run(&stack, "device move mon-2 --gateway edge");
    assert!(String::from_utf8_lossy(&moved.stderr).contains("routes in files are not moved"));
    wait_for("the check to pass", || {
        check().status.success().then_some(())
    });
}
