//! Starting, crashing, stopping and restarting.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;

use rustix::process::{Pid, Signal, kill_process};

use crate::harness::{Stack, free_address, is_alive, reason_of, refused, wait_for};
use crate::servers::Server;

fn pids(stack: &Stack, names: &[&str]) -> Vec<Pid> {
    names.iter().map(|name| stack.pid(name).unwrap()).collect()
}

fn ping(stack: &Stack, address: std::net::SocketAddr) {
    wait_for(&format!("an echo; {}", stack.messages()), || {
        let mut device = TcpStream::connect(address).ok()?;
        device.write_all(b"ping").ok()?;
        let mut back = [0; 4];
        device.read_exact(&mut back).ok()?;
        (&back == b"ping").then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn the_same_directory_is_the_same_cluster() {
    let mut stack = Stack::up(&["--nodes", "1"]);
    let seal = stack.dir().join("seal/root");
    let mode = std::fs::metadata(&seal).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    assert!(
        stack.messages().contains("seal/root"),
        "told at the first start"
    );
    let made = stack.json(&["key", "create", "lab"]);
    let cluster = stack.json(&["cluster", "status"])["cluster_id"].clone();
    stack.stop();
    assert!(!stack.is_ready());
    assert!(
        stack.pid("node-1").is_none(),
        "no pid file of a process that is gone"
    );
    for verb in [["key", "list"], ["audit", "tail"]] {
        let output = stack.ward(&verb);
        assert_eq!(refused(&output), "UNAVAILABLE");
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert!(stderr.contains("`ward up` does not run on"), "{stderr}");
    }

    stack.start();
    assert!(!stack.messages().contains("seal/root"), "told once");
    assert_eq!(stack.json(&["key", "describe", "lab"]), made);
    assert_eq!(stack.json(&["cluster", "status"])["cluster_id"], cluster);
}

#[test]
#[ignore = "ci: real processes"]
fn another_number_of_nodes_and_a_second_up_are_refused() {
    let mut stack = Stack::up(&["--nodes", "1"]);
    let dir = stack.dir();
    let dir = dir.to_str().unwrap();
    let second = stack.ward(&["up", "--data-dir", dir, "--nodes", "1"]);
    assert_eq!(refused(&second), "LOCKED");
    stack.stop();
    let other = stack.ward(&["up", "--data-dir", dir, "--nodes", "3"]);
    assert_eq!(refused(&other), "NODES_FIXED");
}

#[test]
fn ctrl_c_stops_edge_core_and_nodes_in_that_order() {
    for signal in [Signal::INT, Signal::TERM] {
        let mut stack = Stack::up(&["--nodes", "1"]);
        let [edge, core, node] = pids(&stack, &["edge", "core", "node-1"])[..] else {
            panic!("three processes");
        };
        // The children ignore it: only the supervisor decides.
        for child in [edge, core, node] {
            kill_process(child, signal).unwrap();
        }
        stack.signal(signal);
        wait_for("all to end", || {
            // The last one first: several may end between two looks.
            let ended = [node, core, edge].map(|pid| !is_alive(pid));
            assert!(ended.is_sorted(), "node, core, edge have ended: {ended:?}");
            ended[0].then_some(())
        });
        assert!(stack.ended().success());
    }
}

#[test]
#[ignore = "ci: real processes"]
fn no_child_survives_the_supervisor() {
    let mut stack = Stack::up(&["--nodes", "1"]);
    let made = stack.json(&["key", "create", "lab"]);
    let children = pids(&stack, &["edge", "core", "collector", "node-1"]);
    stack.signal(Signal::KILL);
    stack.ended();
    wait_for("the children to end", || {
        (!children.iter().any(|pid| is_alive(*pid))).then_some(())
    });
    stack.start();
    assert_eq!(stack.json(&["key", "describe", "lab"]), made);
}

#[test]
fn after_everything_was_killed_at_once_all_is_there() {
    let echo = Server::echo();
    let device = free_address();
    let route = format!("pump-1:tcp@{device}={}", echo.address);
    let mut stack = Stack::up(&["--nodes", "1", "--route", &route]);
    let made = stack.json(&["key", "create", "lab"]);
    ping(&stack, device);
    let children = pids(&stack, &["edge", "core", "node-1"]);
    stack.signal(Signal::KILL);
    for child in children {
        kill_process(child, Signal::KILL).unwrap();
    }
    stack.ended();
    stack.start();
    assert_eq!(stack.json(&["key", "describe", "lab"]), made);
    ping(&stack, device);
}

#[test]
#[ignore = "ci: real processes"]
fn a_process_that_dies_is_started_again() {
    let echo = Server::echo();
    let device = free_address();
    let route = format!("pump-1:tcp@{device}={}", echo.address);
    let stack = Stack::up(&["--nodes", "1", "--route", &route]);
    for name in ["edge", "core", "node-1"] {
        let before = stack.pid(name).unwrap();
        kill_process(before, Signal::KILL).unwrap();
        let killed = sys::clock::monotonic();
        let after = wait_for("another process", || {
            stack.pid(name).filter(|pid| *pid != before)
        });
        let took = killed.elapsed();
        assert!(is_alive(after), "{name}");
        eprintln!("{name} was started again after {took:?}");
        ping(&stack, device);
    }
    wait_for("the node to answer", || {
        stack
            .ward(&["key", "create", "after"])
            .status
            .success()
            .then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn a_failed_start_is_reported_in_one_line() {
    let stack = Stack::new(&["--nodes", "1"]);
    std::fs::create_dir(stack.dir()).unwrap();
    std::fs::create_dir(stack.dir().join("seal")).unwrap();
    let (status, talk) = stack.refused();
    assert_eq!(status.code(), Some(1));
    assert_eq!(reason_of(&talk), "NO_CLUSTER");
}

#[test]
#[ignore = "ci: real processes"]
fn a_cluster_without_any_node_directory_is_reported_in_one_line() {
    let mut stack = Stack::up(&["--nodes", "1"]);
    stack.stop();
    std::fs::remove_dir_all(stack.dir().join("node-1")).unwrap();
    for gateway in ["core", "edge"] {
        std::fs::remove_dir_all(stack.dir().join(gateway)).unwrap();
    }

    let (status, talk) = stack.refused();
    assert_eq!(status.code(), Some(1));
    assert_eq!(reason_of(&talk), "NO_CLUSTER");
    assert!(talk.contains("put back a copy"), "{talk}");
}

#[test]
#[ignore = "ci: real processes"]
fn gateways_serve_on_their_saved_state_until_the_nodes_can_start() {
    let server = Server::echo();
    let device = free_address();
    let route = format!("mon-1:tcp@{device}={}", server.address);
    let mut stack = Stack::up(&["--nodes", "1", "--route", &route, "--collector", "off"]);
    for gateway in ["core", "edge"] {
        let file = stack.dir().join(gateway).join("containment.toml");
        wait_for("the saved state", || {
            let saved = std::fs::read_to_string(&file).ok()?;
            saved.contains("mon-1").then_some(())
        });
    }

    let folder = stack.dir().join("node-1");

    stack.stop();
    let damaged = folder.join("tls/cert.pem");
    let certificate = std::fs::read(&damaged).unwrap();
    std::fs::write(&damaged, "damaged").unwrap();
    assert_served_until_repaired(&mut stack, device, "node-1: ", || {
        std::fs::write(&damaged, certificate).unwrap();
    });

    stack.stop();
    let elsewhere = stack.dir().with_file_name("node-1");
    std::fs::rename(&folder, &elsewhere).unwrap();
    assert_served_until_repaired(&mut stack, device, "put back a copy", || {
        std::fs::rename(&elsewhere, &folder).unwrap();
    });
}

fn assert_served_until_repaired(
    stack: &mut Stack,
    device: std::net::SocketAddr,
    cause: &str,
    repair: impl FnOnce(),
) {
    stack.start_until("The nodes cannot start");
    ping(stack, device);
    assert!(stack.messages().contains(cause), "{}", stack.messages());
    assert!(!stack.is_ready());
    let gateways = pids(stack, &["core", "edge"]);

    repair();
    wait_for("the whole stack", || stack.is_ready().then_some(()));
    stack.json(&["key", "list"]);
    assert_eq!(pids(stack, &["core", "edge"]), gateways);
}

#[test]
#[ignore = "ci: real processes"]
fn a_port_taken_meanwhile_is_replaced_and_announced() {
    let echo = Server::echo();
    let device = free_address();
    let route = format!("pump-1:tcp@{device}={}", echo.address);
    let mut stack = Stack::up(&["--nodes", "1", "--route", &route]);
    let address = |stack: &Stack, list: &str| {
        let status = stack.json(&["cluster", "status"]);
        let found = status[list]
            .as_array()
            .unwrap()
            .iter()
            .find(|it| !it["address"].is_null());
        found.unwrap()["address"].as_str().unwrap().to_owned()
    };
    let before = [address(&stack, "nodes"), address(&stack, "gateways")];
    stack.stop();
    let holders = before
        .each_ref()
        .map(|address| TcpListener::bind(address).unwrap());
    stack.start();
    assert!(
        stack.messages().contains("is taken"),
        "{}",
        stack.messages()
    );
    wait_for("the new addresses", || {
        let after = [address(&stack, "nodes"), address(&stack, "gateways")];
        (after[0] != before[0] && after[1] != before[1]).then_some(())
    });
    ping(&stack, device);
    drop(holders);
}

#[test]
#[ignore = "ci: real processes"]
fn the_ports_of_a_process_that_is_down_are_not_given_away() {
    let stack = Stack::up(&["--nodes", "1"]);
    let cluster = std::fs::read_to_string(stack.dir().join("cluster.toml")).unwrap();
    // No connection was made to this one, so none that has ended keeps it in use.
    let cluster: toml::Table = cluster.parse().unwrap();
    let port = cluster["node"][0]["peer"].as_integer().unwrap();
    let node = stack.pid("node-1").unwrap();
    // Paused, so that it does not start the node again.
    stack.signal(Signal::STOP);
    kill_process(node, Signal::KILL).unwrap();
    let address: std::net::SocketAddr = format!("127.0.0.1:{port}").parse().unwrap();
    wait_for("the node to stop listening", || {
        std::net::TcpListener::bind(address).ok()
    });
    // Without SO_REUSEADDR, this succeeds exactly where the system could assign the port.
    let taken = tokio::net::TcpSocket::new_v4().unwrap().bind(address);
    stack.signal(Signal::CONT);
    assert_eq!(taken.unwrap_err().kind(), std::io::ErrorKind::AddrInUse);
}
