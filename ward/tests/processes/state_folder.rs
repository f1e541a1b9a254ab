//! A gateway whose state folder is damaged, full or read-only.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Output};

use serde_json::Value;
use tempfile::NamedTempFile;

use crate::archive::{message, send_messages};
use crate::full_disk::SmallDisk;
use crate::gateways::echo;
use crate::harness::{Stack, free_address, wait_for};
use crate::readiness::until_printed;
use crate::routes::{json_of, run};
use crate::servers::Server;
use crate::typing::assert_prints;

/// A process that runs without `ward up`, until it is killed.
struct Process {
    child: Child,
    log: NamedTempFile,
}

impl Process {
    fn edge(stack: &Stack) -> Self {
        Self::start(stack, &["gateway", "--one-machine"], "edge/gateway.toml")
    }

    fn core(stack: &Stack) -> Self {
        Self::start(stack, &["gateway", "--one-machine"], "core/gateway.toml")
    }

    fn start(stack: &Stack, verb: &[&str], config: &str) -> Self {
        let mut command = stack.verb(verb);
        command.arg("--config").arg(stack.dir().join(config));

        let log = NamedTempFile::new().unwrap();
        let child = command.stderr(log.reopen().unwrap()).spawn().unwrap();
        Self { child, log }
    }

    fn until_logged(&self, text: &str) {
        wait_for(&format!("the log to have {text:?}"), || {
            let log = fs::read_to_string(&self.log).ok()?;
            log.contains(text).then_some(())
        });
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.child.kill().unwrap_or_default();
        self.child.wait().unwrap();
    }
}

/// A cluster that has served `mon-1` by a route of the cluster.
fn stopped_site() -> Stack {
    let mut stack = Stack::up(&["--nodes", "1"]);
    let service = format!("lab --protocol tcp --upstream {}", echo());
    let route = format!("--service lab --listen {} --from any", free_address());
    json_of(&stack, &format!("service add {service} --wait=60"));
    json_of(&stack, &format!("route add mon-1 {route} --wait=60"));

    wait_for("the saved orders", || {
        let saved = fs::read_to_string(file(&stack, "containment.toml")).ok()?;
        saved.contains("mon-1").then_some(())
    });
    stack.stop();
    stack
}

fn file(stack: &Stack, name: &str) -> PathBuf {
    stack.dir().join("edge").join(name)
}

fn at_edge(stack: &Stack, command: &str) -> Output {
    let config = file(stack, "gateway.toml");
    run(
        stack,
        &format!("gateway {command} --config {}", config.display()),
    )
}

fn status_in_state(stack: &Stack, state: &str) -> Value {
    wait_for(&format!("the edge to be {state}"), || {
        let output = at_edge(stack, "status --output json");
        let status: Value = serde_json::from_slice(&output.stdout).ok()?;
        (status["state"] == state).then_some(status)
    })
}

#[test]
#[ignore = "ci: real processes"]
fn an_edge_with_a_damaged_file_is_not_ready_until_the_kms_has_replaced_it() {
    let mut stack = stopped_site();

    // A gateway that knows no orders does not finish its start.
    for (name, state) in [
        ("routes.json", "not_ready"),
        ("containment.toml", "starting"),
    ] {
        fs::write(file(&stack, name), "").unwrap();
        let edge = Process::edge(&stack);
        let status = status_in_state(&stack, state);
        drop(edge);

        let fault = &status["faults"][0];
        assert_eq!(fault["reason"], "STATE_UNREADABLE", "{status}");
        assert_eq!(fault["names"][0], "mon-1");
        assert!(fault["sentence"].as_str().unwrap().contains(name));

        stack.start();
        wait_for("the fault to end", || {
            let status = status_in_state(&stack, "ready");
            let saved = fs::read_to_string(file(&stack, name)).ok()?;
            let has_faults = status["faults"].get(0).is_some();
            (!has_faults && saved.contains("mon-1")).then_some(())
        });
        stack.stop();
    }
}

#[test]
#[ignore = "ci: real processes"]
fn the_check_names_damaged_orders_and_certificates() {
    let stack = stopped_site();
    for name in ["containment.toml", "devices/mon-1/cert.pem"] {
        assert!(file(&stack, name).exists(), "{name}");
        fs::write(file(&stack, name), "").unwrap();
    }

    let findings = ["containment.toml cannot be read", "mon-1 is unusable"];
    assert_prints(at_edge(&stack, "--check"), &findings);
}

/// Moves a gateway's folder to a file system of its own.
fn on_small_disk(stack: &Stack, gateway: &str) -> Option<SmallDisk> {
    let folder = stack.dir().join(gateway);
    let former = stack.dir().with_file_name("before");
    fs::rename(&folder, &former).unwrap();
    let disk = SmallDisk::mount(folder.clone())?;

    let copied = Command::new("cp")
        .arg("-aT")
        .args([former, folder])
        .status();
    assert!(copied.unwrap().success());
    Some(disk)
}

#[test]
#[ignore = "ci: real processes"]
fn a_device_is_isolated_on_a_full_disk() {
    let stack = stopped_site();
    let Some(disk) = on_small_disk(&stack, "edge") else {
        return;
    };
    disk.fill();
    disk.use_all_inodes();

    assert_prints(at_edge(&stack, "isolate mon-1"), &["mon-1 is isolated"]);
    disk.fill();
    assert_prints(at_edge(&stack, "release mon-1"), &["mon-1 is released"]);
}

#[test]
#[ignore = "ci: real processes"]
fn a_gateway_on_a_read_only_folder_is_not_said_to_be_stopped() {
    let stack = stopped_site();
    let Some(_disk) = on_small_disk(&stack, "edge") else {
        return;
    };
    remount(&stack, "edge", "ro");

    let error = |command| String::from_utf8(at_edge(&stack, command).stderr).unwrap();
    assert!(error("status").contains("start it first"));

    let edge = Process::edge(&stack);
    for command in ["status", "flows"] {
        wait_for("the true error", || {
            error(command)
                .contains("cannot write to that folder")
                .then_some(())
        });
    }

    // It serves its metrics before it tries the socket, and would get that after the remount.
    edge.until_logged("the admin socket cannot be made");
    remount(&stack, "edge", "rw");
    assert!(error("isolate mon-1").contains("NOT known to be in force"));
}

/// A stopped site whose core has a read-only disk, and the address of its route.
fn site_with_read_only_core(server: &Server) -> Option<(Stack, SmallDisk, SocketAddr)> {
    let device = free_address();
    let route = format!("mon-1:hl7@{device}={}", server.address);
    let mut stack = Stack::up(&["--nodes", "1", "--route", &route, "--collector", "off"]);
    stack.stop();

    let disk = on_small_disk(&stack, "core")?;
    remount(&stack, "core", "ro");
    Some((stack, disk, device))
}

fn assert_one_gap_after_restart(stack: &mut Stack) {
    stack.stop();
    stack.start();
    let gaps = String::from_utf8(run(stack, "archive gaps").stdout).unwrap();
    assert_eq!(gaps.matches("unclean").count(), 1, "{gaps}");
    stack.stop();
}

fn wait_until_edge_stores_the_run(stack: &Stack, is_stored: bool) {
    wait_for("the edge's file of the core's run", || {
        (file(stack, "untraced-run-core").exists() == is_stored).then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn the_run_of_a_core_that_could_write_to_no_disk_is_a_gap() {
    let server = Server::hl7();
    let Some((mut stack, _disk, device)) = site_with_read_only_core(&server) else {
        return;
    };

    let node = Process::start(&stack, &["node"], "node-1/node.toml");
    let gateways = [Process::core(&stack), Process::edge(&stack)];
    until_printed(&stack, "audit tail --limit 1000", "ReportUnarchived");
    status_in_state(&stack, "ready");
    send_messages(device, &[message(0)]);
    wait_until_edge_stores_the_run(&stack, true);
    drop((node, gateways));

    // Only the cluster knows of the run then.
    fs::remove_file(file(&stack, "untraced-run-core")).unwrap();
    remount(&stack, "core", "rw");
    stack.start();
    wait_for("the cluster to forget the run", || {
        let audit = run(&stack, "audit tail --limit 1000").stdout;
        let reports = String::from_utf8_lossy(&audit)
            .matches("ReportUnarchived")
            .count();
        (reports >= 2).then_some(())
    });
    assert_one_gap_after_restart(&mut stack);
}

#[test]
#[ignore = "ci: real processes"]
fn the_run_of_a_core_without_a_disk_and_without_the_kms_is_a_gap() {
    let server = Server::hl7();
    let Some((mut stack, _disk, device)) = site_with_read_only_core(&server) else {
        return;
    };

    let gateways = [Process::core(&stack), Process::edge(&stack)];
    status_in_state(&stack, "ready");
    send_messages(device, &[message(0)]);
    wait_until_edge_stores_the_run(&stack, true);
    drop(gateways);

    remount(&stack, "core", "rw");
    stack.start();
    wait_until_edge_stores_the_run(&stack, false);
    assert_one_gap_after_restart(&mut stack);
}

fn remount(stack: &Stack, gateway: &str, mode: &str) {
    let mut mount = Command::new("mount");
    mount.args(["-o", &format!("remount,{mode}")]);
    assert!(
        mount
            .arg(stack.dir().join(gateway))
            .status()
            .unwrap()
            .success()
    );
}
