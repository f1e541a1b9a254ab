//! A share whose server is away: every process starts, serves, stops and is checked without it, and
//! names it.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rustix::fs::{CWD, Mode};
use rustix::process::{Pid, Signal, kill_process};
use testkit::Share;

use crate::archive::{joined, message, send_messages};
use crate::gateways::Gateway;
use crate::harness::{Stack, WARD, files_below, free_address, skip, wait_for};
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

    // The hang may find a job within any step.
    let killed = stack.pid("core").unwrap();
    for job in ["ward-anchor", "ward-retention", "ward-rewrap"] {
        let threads = threads_of(killed);
        let is_job =
            |it: &&PathBuf| fs::read_to_string(it.join("comm")).is_ok_and(|it| it.trim() == job);
        let thread = threads.iter().find(is_job).unwrap();
        let is_socket = |file: &PathBuf| file.to_string_lossy().starts_with("socket:");
        assert!(!files_of(thread).iter().any(is_socket), "{job}");
    }
    share.hang();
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

#[test]
#[ignore = "ci: needs root"]
fn a_core_archives_on_a_share_whose_modes_are_fixed() {
    let server = Server::hl7();
    let Some((mut stack, share, device)) = core_on_share(&server, Share::mount_with_fixed_modes)
    else {
        return;
    };
    stack.start();

    send_messages(device, &[message(0)]);
    until_printed(&stack, "archive list", "mon-1");
    stack.stop();
    let spool = stack.dir().join("core/identity/archive-spool");
    assert!(!spool.exists());

    share.hang();
    stack.start();
    send_messages(device, &[message(1)]);
    wait_for("the spool", || spool.exists().then_some(()));

    share.resume();
    wait_for("the spool's move", || (!spool.exists()).then_some(()));
    let expected = [0, 1].map(message).concat();
    wait_for("both messages", || {
        (joined(&stack, "mon-1", "to-service") == expected).then_some(())
    });
}

#[test]
#[ignore = "ci: needs root"]
fn a_copy_that_hangs_delays_no_device_and_no_restart_and_catches_up() {
    let server = Server::hl7();
    let device = free_address();
    let route = format!("mon-1:hl7@{device}={}", server.address);
    let mut stack = Stack::up(&["--nodes", "1", "--route", &route, "--collector", "off"]);
    // A core that stops before it has got its data key records a gap instead of the message.
    let archive = |stack: &Stack, number| {
        send_messages(device, &[message(number)]);
        wait_for("the message in the archive", || {
            let archived = joined(stack, "mon-1", "to-service");
            archived.ends_with(&message(number)).then_some(())
        });
    };
    archive(&stack, 0);
    stack.stop();

    let copy = stack.dir().with_file_name("copy");
    let Some(share) = share_at(&copy, &copy.with_file_name("nas"), Share::mount_with_flush) else {
        return;
    };
    let config = stack.dir().join("core/gateway.toml");
    append(
        &config,
        &format!("[archive.store]\nfolder = {copy:?}\nreserve_gib = 0"),
    );
    let status = format!("gateway status --config {}", config.display());

    share.hang();
    stack.start();
    archive(&stack, 1);
    stack.stop();
    stack.start();
    send_messages(device, &[message(2)]);
    assert!(!stack.dir().join("core/identity/archive-spool").exists());

    let fault = "copy does not answer";
    until_printed(&stack, &status, fault);
    assert!(printed(&["gateway", "--check"], &config).contains(fault));
    until_printed(&stack, "cluster status --check", "ARCHIVE_COPY_FAILING");

    share.resume();
    let listing = format!("--archive-dir {} archive list", copy.display());
    wait_for("the copy of the closed segments", || {
        let listed = String::from_utf8(run(&stack, &listing).stdout).unwrap();
        let faults = json_of(&stack, &status)["faults"].to_string();
        (listed.matches("to-service").count() == 2 && faults == "[]").then_some(())
    });
    until_printed(&stack, "archive register", &copy.display().to_string());
}

/// Their folders in `/proc`. The first has the table of descriptors with the ports.
fn threads_of(process: Pid) -> Vec<PathBuf> {
    let threads = fs::read_dir(format!("/proc/{}/task", process.as_raw_nonzero())).unwrap();
    threads.flatten().map(|thread| thread.path()).collect()
}

/// What a thread has open, apart from the standard streams.
fn files_of(thread: &Path) -> Vec<PathBuf> {
    let table = fs::read_dir(thread.join("fd"))
        .into_iter()
        .flatten()
        .flatten();
    let others = table.filter(|it| !["0", "1", "2"].iter().any(|name| it.file_name() == *name));
    others.filter_map(|it| it.path().read_link().ok()).collect()
}

#[test]
#[ignore = "ci: real processes"]
fn a_node_has_no_file_of_its_backups_among_the_descriptors_of_its_ports() {
    let mut stack = Stack::up(&["--nodes", "1", "--collector", "off"]);
    let target = stack.dir().with_file_name("backups");
    fs::create_dir(&target).unwrap();
    let table = format!("[backup]\nfolder = {target:?}");
    append(&stack.dir().join("node-1/node.toml"), &table);
    stack.stop();
    stack.start();

    // A pipe in place of the target's mark keeps the node within a read.
    let mark = wait_for("the mark", || {
        let is_mark = |file: &PathBuf| file.extension().is_some_and(|it| it == "id");
        files_below(&target).into_iter().find(is_mark)
    });
    let pipe = target.with_file_name("pipe");
    rustix::fs::mkfifoat(CWD, &pipe, Mode::RUSR | Mode::WUSR).unwrap();
    let _writer = fs::File::options()
        .read(true)
        .write(true)
        .open(&pipe)
        .unwrap();
    fs::rename(&pipe, &mark).unwrap();

    let node = stack.pid("node-1").unwrap();
    let has_mark = |thread: &PathBuf| files_of(thread).contains(&mark);
    wait_for("the read", || {
        threads_of(node).iter().any(has_mark).then_some(())
    });
    assert!(!has_mark(&threads_of(node)[0]));
}

#[test]
#[ignore = "ci: needs root"]
fn a_core_without_a_spool_continues_when_its_archive_is_mounted_again() {
    let server = Server::hl7();
    let Some((mut stack, share, device)) = core_on_share(&server, Share::mount) else {
        return;
    };
    fs::write(stack.dir().join("core/identity/archive-spool"), "").unwrap();
    stack.start();
    send_messages(device, &[message(0)]);
    until_printed(&stack, "archive list", "mon-1");

    drop(share);
    send_messages(device, &[message(1)]);
    let ops = address(&stack, "core/gateway.toml", ["ops", "listen"]);
    until_served(ops, "/metrics", &["ward_archive_stalled 1"]);

    let medium = stack.dir().with_file_name("nas");
    let _share = Share::mount(&medium, &stack.dir().join("core/archive"));
    until_served(ops, "/metrics", &["ward_archive_stalled 0"]);

    let expected = [0, 1].map(message).concat();
    wait_for("both messages", || {
        (joined(&stack, "mon-1", "to-service") == expected).then_some(())
    });
    assert_eq!(json_of(&stack, "archive verify")["sound"], true);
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
