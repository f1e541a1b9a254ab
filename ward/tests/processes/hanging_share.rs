//! A share whose server is away: every process starts, serves, stops and is checked without it, and
//! names it.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use testkit::Share;

use crate::archive::{joined, message, send_messages};
use crate::gateways::Gateway;
use crate::harness::{Stack, WARD, free_address, skip, wait_for};
use crate::nodes::Nodes;
use crate::readiness::{address, until_printed, until_served};
use crate::routes::{json_of, run};
use crate::servers::Server;

type Mount = fn(&Path, &Path) -> Share;

/// Moves a folder onto a share that is mounted in its place. `None` after a skip.
fn share_at(dir: &Path, medium: &Path, mount: Mount) -> Option<Share> {
    if !Share::is_possible() {
        skip(Share::NEEDS);
        return None;
    }
    fs::create_dir_all(dir).unwrap();
    fs::rename(dir, medium).unwrap();
    Some(mount(medium, dir))
}

/// A stopped stack whose archive is on a share, and the address of its device.
fn core_on_share(server: &Server, mount: Mount) -> Option<(Stack, Share, SocketAddr)> {
    let device = free_address();
    let route = format!("mon-1:hl7@{device}={}", server.address);
    let mut stack = Stack::up(&["--nodes", "1", "--route", &route, "--collector", "off"]);
    stack.stop();

    let medium = stack.dir().with_file_name("nas");
    let share = share_at(&stack.dir().join("core/archive"), &medium, mount)?;
    Some((stack, share, device))
}

/// What a command prints, which must end by itself.
fn printed(arguments: &[&str], config: &Path) -> String {
    let mut command = Command::new(WARD);
    command.args(arguments).arg("--config").arg(config);
    let mut child = command.stdout(Stdio::piped()).spawn().unwrap();

    wait_for("the command to end", || child.try_wait().unwrap());
    String::from_utf8(child.wait_with_output().unwrap().stdout).unwrap()
}

fn append(config: &Path, table: &str) {
    let text = fs::read_to_string(config).unwrap();
    fs::write(config, format!("{text}\n{table}\n")).unwrap();
}

#[test]
#[ignore = "ci: needs root"]
fn a_core_spools_and_restarts_while_its_archive_hangs() {
    let server = Server::hl7();
    let Some((mut stack, share, device)) = core_on_share(&server, Share::mount) else {
        return;
    };
    stack.start();
    let config = stack.dir().join("core/gateway.toml");
    let status = format!("gateway status --config {}", config.display());
    let ops = address(&stack, "core/gateway.toml", ["ops", "listen"]);
    send_messages(device, &[message(0)]);
    until_printed(&stack, "archive list", "mon-1");

    // The stop comes before the core has noticed anything.
    share.hang();
    send_messages(device, &[message(1)]);
    stack.stop();
    stack.start();
    until_printed(&stack, &status, NO_ANSWER);
    until_served(ops, "/metrics", &["reason=\"ARCHIVE_MISSING\""]);
    send_messages(device, &[message(2)]);

    for command in [["gateway", "--check"], ["store", "list"]] {
        let text = printed(&command, &config);
        assert!(text.contains(NO_ANSWER), "{text}");
    }
    let accept = format!("store accept archive --config {}", config.display());
    assert!(!run(&stack, &accept).status.success());

    share.resume();
    wait_for("the end of the fault", || {
        let faults = json_of(&stack, &status)["faults"].to_string();
        (!faults.contains("ARCHIVE_MISSING")).then_some(())
    });

    let expected = [0, 1, 2].map(message).concat();
    assert_eq!(joined(&stack, "mon-1", "to-service"), expected);
    assert_eq!(json_of(&stack, "archive verify")["sound"], true);
    assert!(run(&stack, "archive gaps").stdout.is_empty());
}

#[test]
#[ignore = "ci: needs root"]
fn the_successor_of_a_killed_core_serves_while_its_archive_hangs() {
    let server = Server::hl7();
    let Some((mut stack, share, device)) = core_on_share(&server, Share::mount_with_flush) else {
        return;
    };
    stack.start();
    let config = stack.dir().join("core/gateway.toml");
    let status = format!("gateway status --config {}", config.display());
    send_messages(device, &[message(0)]);
    until_printed(&stack, "archive list", "mon-1");

    // A job that the hang finds within a step would still retain the ports.
    let killed = stack.pid("core").unwrap();
    wait_for("a hang between the steps of the jobs", || {
        share.hang();
        if !has_file_below(killed, &stack.dir().join("core/archive")) {
            return Some(());
        }
        share.resume();
        None
    });
    kill_process(killed, Signal::KILL).unwrap();

    wait_for("the successor", || {
        stack.pid("core").filter(|it| *it != killed)
    });
    until_printed(&stack, &status, NO_ANSWER);
    send_messages(device, &[message(1)]);

    let messages = stack.messages();
    assert!(messages.contains("the kernel retains"), "{messages}");
    assert!(!messages.contains("is taken"), "{messages}");

    share.resume();
    wait_for("the end of the fault", || {
        let faults = json_of(&stack, &status)["faults"].to_string();
        (!faults.contains("ARCHIVE_MISSING")).then_some(())
    });
    let expected = [0, 1].map(message).concat();
    assert_eq!(joined(&stack, "mon-1", "to-service"), expected);
    assert_eq!(json_of(&stack, "archive verify")["sound"], true);
}

/// Whether the table of descriptors that has a process's ports also has a file below `dir`.
fn has_file_below(process: Pid, dir: &Path) -> bool {
    let table = fs::read_dir(format!("/proc/{}/fd", process.as_raw_nonzero())).unwrap();
    let mut files = table.filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
    files.any(|file| file.starts_with(dir))
}

#[test]
#[ignore = "ci: needs root"]
fn a_core_is_reloaded_and_upgraded_while_its_archive_hangs() {
    let Some((stack, share, _)) = core_on_share(&Server::hl7(), Share::mount) else {
        return;
    };
    let config = stack.dir().join("core/gateway.toml");
    let mut gateway = Command::new(WARD);
    let mut former = gateway
        .args(["gateway", "--config"])
        .arg(&config)
        .spawn()
        .unwrap();
    let _former = Gateway(Pid::from_child(&former));
    let status = format!("gateway status --config {}", config.display());
    until_printed(&stack, &status, "core is ");

    share.hang();
    assert_eq!(
        printed(&["gateway", "reload"], &config),
        "nothing differs\n"
    );
    let upgraded = printed(&["gateway", "upgrade"], &config);
    let process = json_of(&stack, &status)["process"].as_i64().unwrap();
    let _successor = Gateway(Pid::from_raw(i32::try_from(process).unwrap()).unwrap());

    assert!(upgraded.contains("has taken over"), "{upgraded}");
    assert!(wait_for("its end", || former.try_wait().unwrap()).success());
    until_printed(&stack, &status, NO_ANSWER);
}

#[test]
#[ignore = "ci: needs root"]
fn a_stopping_core_accepts_until_its_spool_has_taken_over() {
    let Some((stack, share, _)) = core_on_share(&Server::hl7(), Share::mount) else {
        return;
    };
    let config = stack.dir().join("core/gateway.toml");
    let tunnel = address(&stack, "core/gateway.toml", ["tunnel", "listen"]);
    let mut gateway = Command::new(WARD);
    gateway.args(["gateway", "--config"]).arg(&config);
    let mut core = gateway.spawn().unwrap();
    let _core = Gateway(Pid::from_child(&core));

    let status = format!("gateway status --config {}", config.display());
    until_printed(&stack, &status, "core is ");
    TcpStream::connect(tunnel).unwrap();

    // The KMS is away, so its jobs wait for that.
    let archive = stack.dir().join("core/archive");
    wait_for("jobs without an open file", || {
        (!has_file_below(Pid::from_child(&core), &archive)).then_some(())
    });

    share.hang();
    kill_process(Pid::from_child(&core), Signal::TERM).unwrap();
    wait_for("the port to close", || TcpStream::connect(tunnel).err());

    assert!(stack.dir().join("core/identity/archive-spool").exists());
    assert!(wait_for("its end", || core.try_wait().unwrap()).success());
}

#[test]
#[ignore = "ci: needs root"]
fn backups_fail_while_their_share_hangs() {
    let mut nodes = Nodes::of(1);
    let target = nodes.text("backups");
    let Some(share) = share_at(
        Path::new(&target),
        Path::new(&nodes.text("nas")),
        Share::mount,
    ) else {
        return;
    };
    let until_failing = |nodes: &Nodes, value: &str| {
        let metric = || nodes.metric(1, "ward_backup_failing");
        wait_for("the metric", || metric().filter(|it| it == value));
    };
    let until_saved = |nodes: &Nodes| {
        wait_for("a backup", || {
            (nodes.status()?["backups"]["unsaved_changes"] == 0).then_some(())
        });
    };
    append(&nodes.config(1), &format!("[backup]\nfolder = {target:?}"));
    nodes.stop(1);
    nodes.start(1, Path::new(WARD));
    until_saved(&nodes);
    until_failing(&nodes, "0");

    share.hang();
    nodes.stop(1);
    nodes.start(1, Path::new(WARD));
    nodes.json(&["key", "create", "meanwhile"]);
    until_failing(&nodes, "1");

    let sentence = format!("{target} does not answer");
    wait_for("the log", || nodes.log(1).contains(&sentence).then_some(()));
    let status = nodes.status().unwrap()["backups"].to_string();
    let checked = printed(&["node", "--check"], &nodes.config(1));
    for text in [status, checked] {
        assert!(text.contains(&sentence), "{text}");
    }

    share.resume();
    until_failing(&nodes, "0");
    until_saved(&nodes);
}

#[test]
#[ignore = "ci: needs root"]
fn a_collector_names_the_folder_of_a_siem_that_hangs() {
    let server = Server::hl7();
    let device = free_address();
    let route = format!("mon-1:hl7@{device}={}", server.address);
    let mut stack = Stack::up(&["--nodes", "1", "--route", &route]);
    let folder = stack.dir().with_file_name("siem");
    let Some(share) = share_at(&folder, &folder.with_file_name("nas"), Share::mount) else {
        return;
    };
    let file = folder.join("ward.log");
    let config = stack.dir().join("collector/collector.toml");
    let table = "[[siem]]\nname = \"soc\"\nformat = \"ocsf\"\nstreams = [\"events\"]";
    append(&config, &format!("{table}\nfile = \"{}\"", file.display()));

    share.hang();
    stack.stop();
    stack.start();
    stack.wait_for_collector();
    send_messages(device, &[message(0)]);
    until_printed(&stack, "collector status", "siem does not answer");

    stack.stop();
    let checked = printed(&["collector", "--check"], &config);
    assert!(checked.contains("siem does not answer"), "{checked}");

    share.resume();
    stack.start();
    wait_for("a record", || {
        fs::read_to_string(&file).ok().filter(|it| !it.is_empty())
    });
}

const NO_ANSWER: &str = "core/archive does not answer";
