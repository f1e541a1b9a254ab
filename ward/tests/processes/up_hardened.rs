//! `ward up` after `ward harden`, whose advice is to revoke the first operator.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::Output;
use std::time::Duration;

use serde_json::Value;

use crate::harness::{Stack, WAIT_MAX, free_address, refused, succeeded, wait_for};
use crate::policies::entered;
use crate::servers::Server;
use crate::wall_clock::{Offset, WallClock};

#[test]
#[ignore = "ci: real processes"]
fn a_hardened_stack_restarts_without_its_first_operator() {
    let server = Server::echo();
    let [first, second, third] = [free_address(), free_address(), free_address()];
    let route = |device, listen| format!("--route={device}:tcp@{listen}={}", server.address);
    let mut stack = Stack::up(&["--nodes=1", &route("pump-1", first)]);
    harden(&stack);
    commands_with_several_steps_are_completed(&stack);
    stack.stop();

    // Only the new device needs an operator.
    stack.add_arguments(&[&route("pump-2", second)]);
    stack.start();
    wait_until_served(first);
    let messages = stack.messages();
    assert_eq!(messages.matches("Skipped:").count(), 1, "{messages}");
    assert!(messages.contains("Skipped: enrolling pump-2"), "{messages}");
    assert!(stack.dir().join("run/revoked-operator").exists());
    stack.stop();

    // The nodes run without the edge, so that its invitation can be approved.
    for lost in ["operator", "edge/identity"] {
        std::fs::remove_dir_all(stack.dir().join(lost)).unwrap();
    }
    let alice = stack.dir().join("alice");
    stack.add_arguments(&["--operator", alice.to_str().unwrap()]);
    stack.start_until("no device is served");
    assert!(!stack.is_ready());
    approve(&stack);
    stack.stop();

    stack.start();
    wait_until_served(first);
    wait_until_served(second);

    let Some(clock) = WallClock::find() else {
        return;
    };
    stack.set_clock(clock.fixed_at_start());
    stack.add_arguments(&[&route("pump-3", third)]);
    let old_certificate = std::fs::read(stack.dir().join("core/identity/cert.pem")).unwrap();

    a_demoted_or_expired_operator_is_skipped(&mut stack);
    wait_until_served(first);
    revoked_processes_are_skipped(&mut stack);
    a_core_under_a_retired_authority_is_skipped(&mut stack, &old_certificate);
    the_advice_brings_all_back(&mut stack);
    wait_until_served(first);
    wait_until_served(third);
}

fn a_demoted_or_expired_operator_is_skipped(stack: &mut Stack) {
    run_approved(stack, "identity edit operator:alice --roles viewer");
    stack.stop();
    stack.start();
    assert_skipped(stack, &["enrolling pump-3: error[DENIED]"]);

    let tomorrow = common::time::date(sys::clock::wall_ms() + DAY.as_secs() * 1000);
    run_approved(stack, "identity edit operator:alice --roles administrator");
    run_approved(
        stack,
        &format!("identity edit operator:alice --ends {tomorrow}"),
    );
    stack.stop();
    stack.clock().set(Offset::Ahead(3 * DAY));
    stack.start();
    assert_skipped(stack, &["enrolling pump-3: error[DENIED]"]);
}

fn revoked_processes_are_skipped(stack: &mut Stack) {
    run(stack, "carol", "identity revoke app:collector --yes");
    stack.stop();
    stack.start();
    assert_skipped(stack, &["enrolling pump-3", "the collector is refused"]);
    assert!(stack.pid("collector").is_none());

    let ready = std::fs::read(stack.ready_file()).unwrap();
    let ready: Value = serde_json::from_slice(&ready).unwrap();
    assert!(ready["collector"].is_null(), "{ready}");

    run(stack, "carol", "cluster revoke-gateway edge --yes");
    stack.stop();
    start_without_devices(stack, &["the edge is refused", "the collector is refused"]);
    wait_for("the core", || stack.pid("core"));
    assert!(stack.pid("edge").is_none());
}

/// alice misses the whole rotation. The core gets the files of a host that was switched off after
/// `prepare`, until its certificate had expired.
fn a_core_under_a_retired_authority_is_skipped(stack: &mut Stack, old_certificate: &[u8]) {
    run_approved(stack, "identity edit operator:alice --ends never");
    run_approved(stack, "ca prepare");
    let authorities = std::fs::read(stack.dir().join("carol/ca.pem")).unwrap();

    for step in ["ca activate --force", "ca retire --force"] {
        run(stack, "bob", "ca status");
        run_approved(stack, step);
    }
    stack.stop();

    let identity = stack.dir().join("core/identity");
    std::fs::write(identity.join("cert.pem"), old_certificate).unwrap();
    std::fs::write(identity.join("ca.pem"), authorities).unwrap();

    let skipped =
        PROCESSES.map(|name| format!("the {name} is refused: error[CERTIFICATE_FOREIGN]"));
    start_without_devices(stack, &skipped.each_ref().map(String::as_str));
}

fn the_advice_brings_all_back(stack: &mut Stack) {
    stack.stop();
    for name in PROCESSES {
        let identity = stack.dir().join(name).join("identity");
        let advice = format!("cert.pem and key.pem in {}", identity.display());
        assert!(stack.messages().contains(&advice), "{}", stack.messages());

        for file in ["cert.pem", "key.pem"] {
            std::fs::remove_file(identity.join(file)).unwrap();
        }
    }
    start_without_devices(stack, &["error[DENIED]"; 3]);
    stack.stop();

    // From here on, `--operator` has carol's identity.
    let operator = stack.dir().join("alice");
    std::fs::remove_dir_all(&operator).unwrap();
    std::fs::rename(stack.dir().join("carol"), operator).unwrap();
    start_without_devices(stack, &["error[APPROVAL_REQUIRED]"; 3]);
    approve(stack);
    stack.stop();

    stack.start();
    assert_skipped(stack, &[]);
    wait_for("the collector", || {
        ward(stack, "bob", "collector status")
            .status
            .success()
            .then_some(())
    });
}

fn start_without_devices(stack: &mut Stack, skipped: &[&str]) {
    stack.start_until("no device is served");
    assert!(!stack.is_ready());
    assert_skipped(stack, skipped);
}

/// `expected` has a part of each line that names something as skipped.
fn assert_skipped(stack: &Stack, expected: &[&str]) {
    let messages = stack.messages();
    let skipped = Vec::from_iter(messages.lines().filter(|line| line.contains("Skipped:")));

    assert_eq!(skipped.len(), expected.len(), "{messages}");
    for (line, part) in skipped.iter().zip(expected) {
        assert!(line.contains(part), "no {part:?} in:\n{messages}");
    }
}

fn harden(stack: &Stack) {
    let registration = stack.dir().join("collector/registration");
    wait_for("the registration", || registration.exists().then_some(()));

    for person in ["alice", "bob", "carol"] {
        entered(stack, "operator", person);
    }
    run(stack, "alice", "identity revoke operator:operator --yes");
    run(stack, "alice", "harden --yes");
}

fn commands_with_several_steps_are_completed(stack: &Stack) {
    let edit = "key edit lab --rotate-every 90d --label team=lab";
    run(stack, "alice", "key add lab");
    assert_eq!(refused(&ward(stack, "alice", edit)), "APPROVAL_REQUIRED");
    approve(stack);
    run(stack, "alice", edit);

    let add = format!(
        "kmip client add array --scope disks --fingerprint {:064}",
        7
    );
    run_approved(stack, &add);
    run(stack, "alice", "kmip client revoke array --yes");

    sys::private_file::write(&stack.dir().join("material"), &[7; 32]).unwrap();
    let waiting = ward(stack, "alice", "key import brought --file material");
    let advice = String::from_utf8(waiting.stderr).unwrap();
    let mut commands = advice.split('`').filter_map(|it| it.strip_prefix("ward "));
    approve(stack);
    run(stack, "alice", commands.next_back().unwrap());
}

/// carol makes a change that takes two.
fn run_approved(stack: &Stack, command: &str) {
    let reason = refused(&ward(stack, "carol", command));
    assert_eq!(reason, "APPROVAL_REQUIRED", "{command}");

    approve(stack);
    run(stack, "carol", command);
}

/// Lets bob approve the requests that wait.
fn approve(stack: &Stack) {
    let listed = run(stack, "bob", "--output json approval list");
    let listed: Vec<Value> = serde_json::from_slice(&listed).unwrap();
    assert!(!listed.is_empty());

    for request in listed {
        let id = request["id"].as_str().unwrap();
        run(stack, "bob", &format!("approve {id} --yes"));
    }
}

fn run(stack: &Stack, person: &str, command: &str) -> Vec<u8> {
    succeeded(&[command], ward(stack, person, command))
}

fn ward(stack: &Stack, person: &str, command: &str) -> Output {
    let mut verb = stack.verb(&["--data-dir", person]);
    verb.args(command.split(' ')).current_dir(stack.dir());
    verb.output().unwrap()
}

fn wait_until_served(address: SocketAddr) {
    wait_for("the server's answer", || {
        let mut device = TcpStream::connect(address).ok()?;
        device.set_read_timeout(Some(WAIT_MAX)).ok()?;
        device.write_all(b"ping").ok()?;
        device.read_exact(&mut [0; 4]).ok()
    });
}

/// In the order in which `ward up` checks them.
const PROCESSES: [&str; 3] = ["core", "edge", "collector"];
const DAY: Duration = Duration::from_hours(24);
