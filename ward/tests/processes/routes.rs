//! `ward route` and `ward service`.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::Output;

use rustix::process::{Signal, kill_process};
use serde_json::{Value, json};

use crate::archive::{message, send_messages};
use crate::harness::{Stack, WAIT_MAX, free_address, wait_for};
use crate::policies::entered;
use crate::servers::{Server, read_mllp};
use crate::typing::{assert_prints, assert_refused};

/// Runs a command line whose arguments have no blanks.
pub(crate) fn run(stack: &Stack, line: &str) -> Output {
    stack.ward(&line.split_whitespace().collect::<Vec<_>>())
}

/// The same, for a command that must succeed; returns its JSON.
pub(crate) fn json_of(stack: &Stack, line: &str) -> Value {
    stack.json(&line.split_whitespace().collect::<Vec<_>>())
}

/// One field of every item of a list.
pub(crate) fn column(stack: &Stack, line: &str, field: &str) -> Vec<String> {
    let list = json_of(stack, line);
    let items = list.as_array().unwrap().iter();
    items.map(|it| it[field].as_str().unwrap().into()).collect()
}

/// A stack with the HL7 service `lab`.
pub(crate) fn with_lab() -> (Stack, Server) {
    let stack = Stack::up(&["--nodes", "1"]);
    let server = Server::hl7();
    let add = format!(
        "service add lab --protocol hl7 --upstream {}",
        server.address
    );
    let output = run(&stack, &format!("{add} --wait=60"));
    assert_prints(output, &["service lab is added", "in force at core"]);
    (stack, server)
}

/// Connects a device to `lab`; returns its listener.
pub(crate) fn connect(stack: &Stack, device: &str) -> SocketAddr {
    let listen = free_address();
    let output = run(stack, &add(device, listen));
    assert_prints(output, &["is added", "in force at core, edge\n"]);
    listen
}

fn add(device: &str, listen: SocketAddr) -> String {
    format!("route add {device} --service lab --listen {listen} --from 127.0.0.1 --wait=60")
}

#[test]
fn a_route_is_added_changed_and_removed() {
    let (stack, _server) = with_lab();
    let first = connect(&stack, "mon-1");
    let second = free_address();
    send_messages(first, &[message(1)]);
    port_checks_are_logged_once(&stack, first);
    let revision = json_of(&stack, "route show mon-1")[0]["revision"].clone();
    assert_prints(run(&stack, &add("mon-1", first)), &["is unchanged"]);
    for (line, expected) in [
        (add("mon-1", second), "`ward route edit mon-1"),
        (add("mon-2", first), "route mon-1 → lab"),
        (
            add("mon-2", second).replace("lab", "lba"),
            "did you mean lab?",
        ),
        (add("mon-2", second) + " --allow hl7=ORU-R01", "allow_hl7"),
        ("route edit mon-2 --from any".into(), "has no route"),
        ("service remove lab".into(), "remove them first"),
    ] {
        assert_refused(&run(&stack, &line), "INVALID_ARGUMENT", expected);
    }

    let edit = format!("route edit mon-1 --revision {revision} --wait=60");
    let output = run(
        &stack,
        &format!("{edit} --listen {second} --allow hl7=ORU^R01"),
    );
    assert_prints(output, &[&format!("listen {first} → {second}")]);
    send_messages(second, &[message(2)]);
    // A second operator has read the same revision.
    let output = run(&stack, &format!("{edit} --from any"));
    assert_refused(&output, "CONFLICT", "operator:operator changed it");
    json_of(&stack, "route edit mon-1 --replay-kib 0");
    let route = &json_of(&stack, "route list")[0];
    let expected = json!([["127.0.0.1"], {"hl7": ["ORU^R01"]}, 0]);
    assert_eq!(
        json!([route["from"], route["allow"], route["replay_kib"]]),
        expected
    );
    let unset = json_of(&stack, "route edit mon-1 --unset allow_hl7");
    assert_eq!(unset["route"]["allow"], Value::Null);

    assert_prints(run(&stack, "route remove mon-1 --wait=60"), &["is removed"]);
    TcpStream::connect(second).unwrap_err();
    assert_prints(run(&stack, "service remove lab"), &["is removed"]);
    assert_eq!(column(&stack, "device list", "state"), ["active"]);
}

fn port_checks_are_logged_once(stack: &Stack, listen: SocketAddr) {
    for _ in 0..30 {
        let mut check = TcpStream::connect(listen).unwrap();
        check.shutdown(std::net::Shutdown::Write).unwrap();
        assert_eq!(check.read(&mut [0]).unwrap(), 0);
    }
    for log in ["log/edge.log", "log/core.log"] {
        let log = wait_for("the line of a port check", || {
            let log = std::fs::read_to_string(stack.dir().join(log)).unwrap();
            log.contains("to_service=0").then_some(log)
        });
        assert!(
            log.contains("flow opened") && log.matches(" flow=").count() < 20,
            "{log}"
        );
    }
}

/// A connection that was answered and stays open.
fn open_connection(listen: SocketAddr) -> TcpStream {
    let mut device = TcpStream::connect(listen).unwrap();
    device.set_read_timeout(Some(WAIT_MAX)).unwrap();
    assert!(is_answered(&mut device));
    device
}

fn is_answered(device: &mut TcpStream) -> bool {
    device.write_all(&message(1)).is_ok() && read_mllp(device).is_some()
}

#[test]
#[ignore = "ci: real processes"]
fn a_service_has_the_connections_of_its_removed_routes() {
    let (stack, _server) = with_lab();
    let mut device = open_connection(connect(&stack, "mon-1"));
    json_of(&stack, "route remove mon-1 --wait=60");
    let output = run(&stack, "service remove lab --wait=60");
    assert_prints(output, &["\n1 open connection still using"]);
    assert!(is_answered(&mut device));
    let output = run(&stack, "service remove lab --wait=60 --end-connections");
    assert_prints(output, &["1 open connection ended"]);
    assert!(!is_answered(&mut device));
}

#[test]
#[ignore = "ci: real processes"]
fn a_change_refuses_no_device_and_ends_its_connections_only_when_asked() {
    let (stack, _server) = with_lab();
    let other = Server::hl7();
    let listen = connect(&stack, "mon-1");
    let upstream = other.address;
    json_of(
        &stack,
        &format!("service add adt --protocol hl7 --upstream {upstream}"),
    );
    let mut unchanged = open_connection(connect(&stack, "mon-2"));
    for change in [
        "route edit mon-1 --allow hl7=ORU^R01",
        "route edit mon-1 --service lab --new-service adt",
        &format!("service edit adt --upstream localhost:{}", upstream.port()),
        "route remove mon-1",
    ] {
        let mut device = open_connection(listen);
        let output = run(&stack, &format!("{change} --wait=60"));
        assert_prints(output, &["\n1 open connection still using"]);
        assert!(is_answered(&mut device), "{change}");
        let output = run(&stack, &format!("{change} --wait=60 --end-connections"));
        assert_prints(output, &["\n1 open connection ended"]);
        assert!(
            !is_answered(&mut device) && is_answered(&mut unchanged),
            "{change}"
        );
    }

    // First the edge cannot apply the change, and then the core cannot.
    let listen = connect(&stack, "mon-3");
    let taken = free_address();
    let _other_program = TcpListener::bind(taken).unwrap();
    let unmoved = connect(&stack, "mon-4");
    let edit = format!("route edit mon-4 --listen {taken} --from 127.0.0.21 --wait=60");
    assert_refused(&run(&stack, &edit), "NOT_APPLIED", "former version stays");
    send_messages(unmoved, &[message(1)]);
    the_cluster_status_names_the_failed_route(&stack);
    json_of(&stack, "route remove mon-4 --wait=60");
    run(
        &stack,
        &format!("service add bad --protocol hl7 --upstream {upstream} --profile none"),
    );
    for (service, at) in [("adt", taken), ("bad", listen)] {
        let edit = format!("route edit mon-3 --new-service {service} --listen {at} --wait=60");
        assert_refused(&run(&stack, &edit), "NOT_APPLIED", "former version stays");
        send_messages(listen, &[message(1)]);
    }

    let output = run(
        &stack,
        "device contain mon-2 --level restrict --service lba",
    );
    assert_refused(&output, "INVALID_ARGUMENT", "did you mean lab?");
    assert!(is_answered(&mut unchanged));
    for (order, note) in [
        ("mon-2 --level restrict --service lba --yes", "no `lba`"),
        ("mon-2 --level isolate", "covered by route mon-3"),
        ("mon-1 --level isolate", "no single `from` address"),
    ] {
        let output = run(&stack, &format!("device contain {order}"));
        let notes = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && notes.contains(note), "{notes}");
    }
    a_dry_run_names_the_contained_device(&stack);
    let output = run(&stack, &add("mon-5", free_address()));
    let notes = String::from_utf8_lossy(&output.stderr);
    assert!(notes.contains("mon-2 is contained, and can now"), "{notes}");
    let output = run(&stack, "route remove mon-2");
    let notes = String::from_utf8_lossy(&output.stderr);
    assert!(notes.contains("and without its route"), "{notes}");
}

fn the_cluster_status_names_the_failed_route(stack: &Stack) {
    let line = "routes: not healthy: a gateway has not applied route mon-4";
    wait_for(line, || {
        let printed = assert_prints(run(stack, "cluster status"), &[]);
        printed.contains(line).then_some(())
    });
}

fn a_dry_run_names_the_contained_device(stack: &Stack) {
    let file = format!(
        "device,listen,from,service\nmon-6,{},127.0.0.0/8,lab",
        free_address()
    );
    let import = |options: &[&str]| {
        stack.ward_with(
            &[&["route", "import", "-"], options].concat(),
            file.as_bytes(),
        )
    };
    let notes = String::from_utf8(import(&["--dry-run"]).stderr).unwrap();
    assert!(
        notes.contains("mon-2 is contained, and could then"),
        "{notes}"
    );

    let policy = stack.dir().join("no-release.cedar");
    let text = r#"@id("no-release")
                  forbid (principal, action == Ward::Action::"ReleaseDevice", resource);"#;
    std::fs::write(&policy, text).unwrap();
    assert_prints(run(stack, &format!("policy put {}", policy.display())), &[]);
    assert_refused(
        &import(&["--dry-run"]),
        "INVALID_ARGUMENT",
        "line 2: mon-2 is contained",
    );
    assert_refused(&import(&[]), "DENIED", "permission to release");
    assert_prints(run(stack, "policy delete no-release"), &[]);
}

#[test]
#[ignore = "ci: real processes"]
fn a_gateway_that_cannot_apply_a_route_or_is_offline_is_named() {
    let (stack, _server) = with_lab();
    let taken = free_address();
    let later = free_address();
    let _other_program = TcpListener::bind(taken).unwrap();
    let output = run(&stack, &add("mon-1", taken));
    assert_refused(&output, "NOT_APPLIED", "edge cannot apply it");
    assert_eq!(
        column(&stack, "route list --state failed", "device"),
        ["mon-1"]
    );

    let edge = stack.pid("edge").unwrap();
    kill_process(edge, Signal::STOP).unwrap();
    let added = run(&stack, &add("mon-2", later).replace("--wait=60", ""));
    let listed = run(&stack, "route list --state pending");
    let removed = run(&stack, "route remove mon-1 --wait=1");
    kill_process(edge, Signal::CONT).unwrap();
    assert_prints(added, &["edge: no answer yet"]);
    assert_prints(listed, &["mon-2", "pending at", "1 of 2 routes"]);
    assert_refused(&removed, "DEADLINE", "edge");
    wait_for("the edge to apply the route", || {
        (column(&stack, "route list", "state") == ["in-force"]).then_some(())
    });
    send_messages(later, &[message(1)]);
}

#[test]
#[ignore = "ci: real processes"]
fn a_change_that_takes_two_operators_is_repeated_after_its_approval() {
    let (stack, _server) = with_lab();
    let listen = connect(&stack, "mon-1");
    let other = Server::hl7();
    let bob = entered(&stack, "operator", "bob");
    let as_bob = |line: &str| run(&stack, &format!("--data-dir {} {line}", bob.display()));
    // Under `ward up` only a policy asks for the second operator.
    let policy = stack.dir().join("two.cedar");
    let text = r#"@id("two") forbid (principal, action == Ward::Action::"PutServices", resource)
                  unless { context.approved };"#;
    std::fs::write(&policy, text).unwrap();
    assert_prints(as_bob(&format!("policy put {}", policy.display())), &[]);

    let edit = format!("service edit lab --upstream {} --wait=60", other.address);
    assert_refused(&as_bob(&edit), "APPROVAL_REQUIRED", "ward approve");
    let id = &column(&stack, "approval list", "id")[0];
    json_of(&stack, &format!("approve {id} --yes"));
    assert_prints(
        as_bob(&edit),
        &["service lab is changed", "in force at core"],
    );
    send_messages(listen, &[message(1)]);
    assert_eq!(other.connections(), 1);
}

#[test]
#[ignore = "ci: real processes"]
fn an_import_stores_all_rows_or_none() {
    let (stack, server) = with_lab();
    let first = connect(&stack, "mon-1");
    let shared = free_address();
    let import = |rows: &str, options: &[&str]| {
        let head = b"Ger\xe4te;;\r\n\r\nDevice; Listen;From;Service;Protocol;Upstream;Raum\r\n";
        let arguments = [&["route", "import", "-"], options].concat();
        stack.ward_with(&arguments, &[head, rows.as_bytes()].concat())
    };
    let rows = format!(
        "mon-1;{first};127.0.0.0/8;lab\r\n\
         mon-2;{shared};127.0.0.1;adt;HL7;{}\r\n\
         mon-10;{shared};127.0.0.3;lab\r\n",
        server.address
    );

    let wrong = format!("{rows}mon-4;{shared};any;lab\r\n01.03.2026;{shared};127.0.0.5;lab\r\n");
    let output = import(&wrong, &[]);
    assert_refused(&output, "INVALID_ARGUMENT", "nothing was changed");
    let report = String::from_utf8(output.stdout).unwrap();
    let of_line = |line: &str| report.lines().find(|it| it.starts_with(line)).unwrap();
    assert!(
        of_line("line 7:").contains("is the listener of"),
        "{report}"
    );
    assert!(of_line("line 8:").contains("into a date"), "{report}");
    let output = import(&rows, &["--dry-run"]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("ignored: Raum"));
    let summary = "3 rows: 2 new, 1 differs, 0 unchanged, 0 wrong";
    assert_prints(output, &["from 127.0.0.1 → 127.0.0.0/8", summary]);
    assert_eq!(column(&stack, "device list", "device_id"), ["mon-1"]);
    assert_eq!(column(&stack, "service list", "name"), ["lab"]);

    let output = import(&rows, &["--wait=60"]);
    assert_prints(
        output,
        &[summary, "2 devices enrolled", "in force at core, edge"],
    );
    send_messages(shared, &[message(1)]);
    let sorted = column(&stack, "route list --sort device --reverse", "device");
    assert_eq!(sorted, ["mon-10", "mon-2", "mon-1"]);
    assert_eq!(
        column(&stack, "route list --service adt", "device"),
        ["mon-2"]
    );

    json_of(&stack, "route edit mon-2 --allow hl7=ORU^R01,ADT^*");
    let exported = assert_prints(run(&stack, "route export"), &[",allow_hl7\n"]);
    let again = stack.ward_with(&["route", "import", "-"], exported.as_bytes());
    assert_prints(again, &["0 new, 0 differs, 3 unchanged"]);
}
