//! Policies about the flows of devices, as an operator puts them: what they forbid is cut within a
//! second, and stays blocked while the KMS is unreachable.

use std::io::{Read, Write};
use std::time::Duration;

use rustix::process::{Signal, kill_process};
use serde_json::{Value, json};

use crate::archive::{listed, message, send_messages};
use crate::contain::{Site, is_reset};
use crate::harness::{Stack, WAIT_MAX, free_address, succeeded, wait_for};
use crate::servers::Server;

/// Puts the first example of docs/reference/access.md about devices, made for this site.
fn forbid(site: &Site) {
    let file = site.stack.dir().join("flows.cedar");
    let text = format!(
        "@id(\"pump-1-stays-away\")\nforbid (\n  principal == Ward::Device::\"pump-1\",\n  action \
         == Ward::Action::\"Connect\",\n  resource == Ward::Service::\"{}\"\n);\n",
        service(site)
    );
    std::fs::write(&file, text).unwrap();
    let put = ["policy", "put", file.to_str().unwrap()];
    succeeded(&put, site.stack.ward(&put));
}

fn service(site: &Site) -> String {
    format!("tcp@{}", site.server.local_addr().unwrap())
}

fn why(site: &Site) -> Value {
    let why = ["policy", "why", "device:pump-1", "Connect"];
    let flow = ["--service", &service(site), "--protocol", "tcp"];
    site.stack.json(&[&why[..], &flow].concat())
}

#[test]
#[ignore = "ci: real processes"]
fn a_live_flow_that_a_policy_forbids_is_cut_at_both_ends() {
    let site = Site::up();
    let (device, server) = site.flow();
    // A stream without message boundaries: its archived copy is complete only if it ended cleanly.
    let (mut sender, mut reader) = site.flow();
    let stream = std::thread::spawn(move || while sender.write_all(&[3; 1 << 10]).is_ok() {});
    let sink = std::thread::spawn(move || while let Ok(1..) = reader.read(&mut [0; 1 << 14]) {});
    let spared = site.flow_of(site.other);
    assert_eq!(why(&site)["policies"], json!(["ward:device-connects"]));

    forbid(&site);
    let begun = sys::clock::monotonic();
    assert!(is_reset(&device, WAIT_MAX) && is_reset(&server, WAIT_MAX));
    let lasted = begun.elapsed();
    eprintln!("cut {lasted:?} after the answer");
    stream.join().unwrap();
    sink.join().unwrap();
    site.refused();
    assert_eq!(why(&site)["policies"], json!(["pump-1-stays-away"]));
    site.wait_for_counted_cut("DENIED");
    // What it was sending is archived, and marked as cut.
    wait_for("the object that was cut", || {
        let objects = listed(&site.stack).into_iter();
        let mut objects = objects.filter(|it| it["device"] == "pump-1");
        objects.any(|it| it["complete"] == false).then_some(())
    });

    assert!(!is_reset(&spared.0, Duration::ZERO) && !is_reset(&spared.1, Duration::ZERO));
    let delete = ["policy", "delete", "flows"];
    succeeded(&delete, site.stack.ward(&delete));
    drop(site.flow());
}

#[test]
#[ignore = "ci: real processes"]
fn a_device_that_gives_itself_another_name_is_reported_and_served() {
    let hl7 = Server::hl7();
    let monitor = free_address();
    let route = format!("mon-1:hl7@{monitor}={}", hl7.address);
    let mut stack = Stack::up(&["--nodes", "1", "--route", &route]);
    stack.stop();
    let core = stack.dir().join("core/gateway.toml");
    let settings = std::fs::read_to_string(&core).unwrap();
    let names = "\n[[archive.device]]\nid = \"mon-1\"\nnames = [\"PUMP\"]\n";
    std::fs::write(&core, settings + names).unwrap();
    stack.start();
    send_messages(monitor, &[message(1), message(2)]);
    let log = stack.dir().join("log/core.log");
    let read_log = || std::fs::read_to_string(&log).unwrap();
    let event = "a device gives an unexpected name";
    wait_for("the event", || read_log().contains(event).then_some(()));
    wait_for("both messages", || {
        (listed(&stack).len() == 4).then_some(())
    });
    assert_eq!(read_log().matches(event).count(), 1, "once a flow");
}

// Mutation: policies are not stored.
#[test]
#[ignore = "ci: real processes"]
fn gateways_that_restart_without_the_kms_use_their_stored_policies() {
    let site = Site::up();
    forbid(&site);
    let is_stored = |gateway: &str| {
        let file = site.stack.dir().join(gateway).join("containment.toml");
        std::fs::read_to_string(file).is_ok_and(|text| text.contains("pump-1-stays-away"))
    };
    wait_for("both to have kept it", || {
        (is_stored("edge") && is_stored("core")).then_some(())
    });
    site.refused();
    let node = site.stack.pid("node-1").unwrap();
    kill_process(node, Signal::STOP).unwrap();
    for gateway in ["edge", "core"] {
        let former = site.stack.pid(gateway).unwrap();
        kill_process(former, Signal::KILL).unwrap();
        wait_for("another process", || {
            site.stack.pid(gateway).filter(|pid| *pid != former)
        });
    }
    // The offline allowance covers both devices; the policy covers one.
    drop(site.flow_of(site.other));
    site.refused();
    // The log comes a little later. Before it the other device may have found no core yet.
    wait_for("the edge to say why", || {
        let log = std::fs::read_to_string(site.stack.dir().join("log/edge.log")).unwrap();
        let last = log.lines().rfind(|line| line.contains("refused"));
        last.filter(|line| line.contains("DENIED")).map(drop)
    });
    kill_process(node, Signal::CONT).unwrap();
}
