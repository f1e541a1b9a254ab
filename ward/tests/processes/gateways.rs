//! `ward gateway …` against the gateways of a stack that runs: what an operator types and reads.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::harness::{Stack, WARD, free_address, refused, succeeded, wait_for};

pub(crate) fn echo() -> std::net::SocketAddr {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.local_addr().unwrap();
    std::thread::spawn(move || {
        for tcp in server.incoming() {
            let mut tcp = tcp.unwrap();
            std::thread::spawn(move || std::io::copy(&mut tcp.try_clone().unwrap(), &mut tcp));
        }
    });
    address
}

pub(crate) fn pass(device: &mut TcpStream, bytes: &[u8]) {
    device.write_all(bytes).unwrap();
    let mut back = vec![0; bytes.len()];
    device.read_exact(&mut back).unwrap();
    assert_eq!(back, bytes);
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[test]
#[ignore = "ci: real processes"]
fn an_operator_changes_the_routes_of_a_gateway_that_runs() {
    let listen = free_address();
    let other = free_address();
    let route = format!("mon-1:tcp@{listen}={}", echo());
    let stack = Stack::up(&["--nodes", "1", "--route", &route]);
    let edge = stack.dir().join("edge/gateway.toml");
    let config = ["--config", text(&edge)];
    let ward = |verb: &str| {
        let arguments = [&["gateway", verb], &config[..]].concat();
        let output = stack.ward(&arguments);
        String::from_utf8(succeeded(&arguments, output)).unwrap()
    };
    let mut device = TcpStream::connect(listen).unwrap();
    pass(&mut device, b"before");
    assert!(ward("status").starts_with("edge is ready: edge, version "));
    assert!(ward("flows").contains("mon-1"), "{}", ward("flows"));
    assert_eq!(ward("diff"), "nothing differs\n");

    let good = std::fs::read_to_string(&edge).unwrap();
    let moved = good.replace(&listen.to_string(), &other.to_string());
    std::fs::write(&edge, &moved).unwrap();
    let stdout = ward("diff");
    assert!(stdout.starts_with("~ route mon-1 → "), "{stdout}");
    assert!(ward("status").contains("which has changed since"));
    assert_eq!(ward("reload"), stdout);
    pass(&mut device, b"after");
    TcpStream::connect(listen).unwrap_err();
    pass(&mut TcpStream::connect(other).unwrap(), b"new");

    // An error is reported to the caller, and changes nothing.
    for (file, reason) in [
        (
            moved.replace("protocol = ", "protocoll = "),
            "INVALID_ARGUMENT",
        ),
        (
            moved.replace("id = \"edge\"", "id = \"egde\""),
            "INVALID_ARGUMENT",
        ),
    ] {
        std::fs::write(&edge, file).unwrap();
        let reload = [&["gateway", "reload"], &config[..]].concat();
        assert_eq!(refused(&stack.ward(&reload)), reason);
        pass(&mut TcpStream::connect(other).unwrap(), b"as before");
    }
    std::fs::write(&edge, &moved).unwrap();
    // Its supervisor has one process for each gateway.
    let upgrade = [&["gateway", "upgrade"], &config[..]].concat();
    let output = stack.ward(&upgrade);
    assert!(String::from_utf8_lossy(&output.stderr).contains("`ward up`"));
    assert_eq!(refused(&output), "INVALID_ARGUMENT");
}

/// A gateway's process, killed when dropped.
pub(crate) struct Gateway(pub(crate) Pid);

impl Drop for Gateway {
    fn drop(&mut self) {
        // It may have ended already.
        kill_process(self.0, Signal::KILL).unwrap_or_default();
    }
}

/// Mutations: an upgrade is reported before the new process serves; `--timeout` is ignored.
#[test]
#[ignore = "ci: real processes"]
fn an_upgrade_of_a_core_with_an_archive_prints_what_happens_to_flows() {
    let route = format!("mon-1:tcp@{}={}", free_address(), echo());
    let mut stack = Stack::up(&["--nodes", "1", "--route", &route]);
    stack.stop();
    let core = stack.dir().join("core/gateway.toml");
    let config = ["--config", text(&core)];
    let mut gateway = Command::new(WARD);
    let gateway = gateway.arg("gateway").args(config).stderr(Stdio::null());
    let mut former = gateway.spawn().unwrap();
    let _former = Gateway(Pid::from_child(&former));
    let status = [&["gateway", "status"], &config[..]].concat();
    wait_for("the core to run", || {
        stack.ward(&status).status.success().then_some(())
    });
    let upgrade = [&["gateway", "upgrade"], &config[..]].concat();
    let within = stack.ward(&[&upgrade[..], &["--timeout", "4h"]].concat());
    assert!(String::from_utf8_lossy(&within.stderr).contains("`drain_seconds`"));
    assert_eq!(refused(&within), "INVALID_ARGUMENT");
    let stdout = String::from_utf8(succeeded(&upgrade, stack.ward(&upgrade))).unwrap();
    let process = stack.json(&status)["process"].as_i64().unwrap();
    let _successor = Gateway(Pid::from_raw(i32::try_from(process).unwrap()).unwrap());
    let begin = format!("process {process} has taken over; the former one has ended");
    assert!(stdout.starts_with(&begin), "{stdout}");
    assert!(former.wait().unwrap().success());
}

#[test]
#[ignore = "ci: real processes"]
fn two_files_are_compared_without_a_gateway() {
    let dir = tempfile::tempdir().unwrap();
    let files = ["now.toml", "next.toml"].map(|name| dir.path().join(name));
    let settings = format!(
        "id = \"edge-1\"\nrole = \"edge\"\nidentity_dir = \"i\"\nstate_dir = \"{}\"\n\
         [ops]\nlisten = \"127.0.0.1:7203\"\n",
        dir.path().display()
    );
    std::fs::write(&files[0], &settings).unwrap();
    std::fs::write(&files[1], settings.replace("7203", "7204")).unwrap();
    let stack = Stack::new(&[]);
    let [now, next] = [&files[0], &files[1]].map(|file| text(file));
    let diff = ["gateway", "diff", "--config", next, "--with", now];
    let changes = stack.json(&diff);
    assert_eq!(changes[0]["subject"], "ops.listen");
    assert_eq!(changes[0]["needs_restart"], true);
    // There is none to compare with, or to reload.
    assert_eq!(
        stack.reason(&["gateway", "diff", "--config", next]),
        "UNAVAILABLE"
    );
    assert_eq!(
        stack.reason(&["gateway", "reload", "--config", next]),
        "UNAVAILABLE"
    );
}
