//! Every status says the same of a route whose server is away.

use std::io::Write;
use std::net::{SocketAddr, TcpStream};

use rustix::process::{Signal, kill_process};

use crate::archive::message;
use crate::collector::page;
use crate::console::api::Console;
use crate::harness::{Stack, WAIT_MAX, files_below, free_address, wait_for};
use crate::readiness;
use crate::routes::{connect, json_of, run};
use crate::servers::{Server, read_mllp};
use crate::typing::assert_prints;

const CHECK: &str = "cluster status --check --only delivery";

fn printed(stack: &Stack, line: &str) -> String {
    String::from_utf8(run(stack, line).stdout).unwrap()
}

/// Sends as a device does, until the route has this state.
fn send_until(stack: &Stack, listen: SocketAddr, state: &str) {
    wait_for(&format!("the route to be {state}"), || {
        let mut stream = TcpStream::connect(listen).unwrap();
        stream.set_read_timeout(Some(WAIT_MAX)).unwrap();
        if stream.write_all(&message(1)).is_ok() {
            read_mllp(&mut stream);
        }

        let listed = json_of(stack, "route list");
        (listed[0]["delivery"]["state"] == state).then_some(())
    });
}

fn until_console_shows(console: &Console, expected: &str) {
    wait_for(&format!("the console to show {expected}"), || {
        let overview = console.get("/api/overview");
        let system = console.get("/api/system");
        let mut lines = system["routes"].as_array()?.iter();
        let line = lines.find(|line| line["name"] == "Delivery")?;

        (overview["delivery"]["state"] == expected && line["state"] == expected).then_some(())
    });
}

/// The collector would know of the refusals by itself.
fn the_verdict_needs_no_collector(stack: &Stack) {
    let collector = stack.pid("collector").unwrap();
    kill_process(collector, Signal::STOP).unwrap();
    let diagnosis = json_of(stack, "device diagnose mon-1");
    let listed = json_of(stack, "device list");
    kill_process(collector, Signal::CONT).unwrap();

    assert_eq!(diagnosis["cause"], "not_delivered", "{diagnosis}");
    assert_eq!(diagnosis["reason"], "UPSTREAM_REFUSED");
    assert_eq!(listed[0]["undelivered_routes"][0]["service"], "lab");
}

fn with_server(address: SocketAddr) -> (Stack, Server) {
    let stack = Stack::up(&["--nodes", "1"]);
    let server = Server::hl7_at(&address.to_string());
    let add = format!("service add lab --protocol hl7 --upstream {address} --wait=60");
    assert_prints(run(&stack, &add), &["in force"]);
    (stack, server)
}

/// Sends in short intervals, until the edge has learned them as usual.
fn send_regularly(stack: &Stack, listen: SocketAddr) {
    wait_for("the usual pause", || {
        let mut stream = TcpStream::connect(listen).unwrap();
        stream.write_all(&message(1)).unwrap();
        read_mllp(&mut stream);

        let files = files_below(&stack.dir());
        let is_saved = files.iter().any(|it| it.ends_with("usual-pauses.json"));
        is_saved.then_some(())
    });
}

fn until_check_prints(stack: &Stack, state: &str, text: &str) {
    wait_for(&format!("the check to be {state}"), || {
        let line = printed(stack, CHECK);
        let is_expected = line.split_whitespace().nth(1) == Some(state) && line.contains(text);
        is_expected.then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn life_support_by_its_class_is_quiet_in_every_status() {
    let (stack, _server) = with_server(free_address());
    let console = Console::open(&stack);
    let listen = connect(&stack, "mon-1");
    send_regularly(&stack, listen);

    let edit = "class edit mon-1 --name Ventilator --criticality";
    json_of(&stack, &format!("{edit} life-support"));
    until_check_prints(&stack, "bad", "mon-1 to lab at edge has been quiet");
    assert!(printed(&stack, "route list").contains("in force, but quiet"));
    assert_eq!(json_of(&stack, "device diagnose mon-1")["cause"], "quiet");
    until_console_shows(&console, "bad");

    let ops = readiness::address(&stack, "collector/collector.toml", ["ops", "listen"]);
    wait_for("the collector's metric", || {
        let series = "ward_collector_routes_not_delivering{criticality=\"life-support\"} 1\n";
        page(ops, "/metrics")?.contains(series).then_some(())
    });

    let collector = stack.pid("collector").unwrap();
    kill_process(collector, Signal::STOP).unwrap();
    until_check_prints(&stack, "unknown", "mon-1, which may be life support");
    kill_process(collector, Signal::CONT).unwrap();

    // What is declared of the device comes first.
    json_of(&stack, "device edit mon-1 --criticality diagnostic");
    until_check_prints(&stack, "good", "");
}

#[test]
#[ignore = "ci: real processes"]
fn every_status_follows_a_server_that_goes_away_and_returns() {
    let address = free_address();
    let (stack, server) = with_server(address);
    let console = Console::open(&stack);
    let listen = connect(&stack, "mon-1");
    send_until(&stack, listen, "delivering");

    server.stop();
    send_until(&stack, listen, "failing");
    assert_eq!(json_of(&stack, "route list")[0]["state"], "in-force");
    assert!(printed(&stack, "route list").contains("in force, but failing"));
    assert!(printed(&stack, "device diagnose mon-1").contains("refuses connections"));
    assert!(
        printed(&stack, "cluster status").contains("delivery: not healthy: the route of mon-1")
    );
    let status = json_of(&stack, "cluster status");
    assert_eq!(status["delivery"]["faults"][0]["device"], "mon-1");
    assert_eq!(run(&stack, CHECK).status.code(), Some(1));
    until_console_shows(&console, "bad");
    the_verdict_needs_no_collector(&stack);

    let _server = Server::hl7_at(&address.to_string());
    send_until(&stack, listen, "delivering");
    assert!(printed(&stack, "route list").contains("in force\n"));
    assert_prints(run(&stack, CHECK), &["good"]);
    assert!(!printed(&stack, "cluster status").contains("delivery:"));
    until_console_shows(&console, "good");
    wait_for("the device to get through", || {
        send_until(&stack, listen, "delivering");
        let diagnosis = printed(&stack, "device diagnose mon-1");
        diagnosis.starts_with("gets through").then_some(())
    });
}
