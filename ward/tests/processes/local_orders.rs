//! Orders on a gateway's own host: they need no KMS, outlast restarts and upgrades, and the cluster
//! shows and audits them afterwards.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::gateways::{echo, pass};
use crate::harness::{Stack, free_address, refused, succeeded, wait_for};

/// A cluster with two devices.
struct Site {
    stack: Stack,
    monitor: SocketAddr,
    pump: SocketAddr,
}

/// A gateway that runs without `ward up`, and the process that has taken over from it.
struct Gateway {
    first: Child,
    successor: Option<Pid>,
}

impl Drop for Gateway {
    fn drop(&mut self) {
        if let Some(successor) = self.successor {
            kill_process(successor, Signal::KILL).unwrap_or_default();
        }
        self.first.kill().unwrap_or_default();
        self.first.wait().unwrap();
    }
}

impl Site {
    fn up() -> Self {
        let [monitor, pump] = [free_address(), free_address()];
        let server = echo();
        let first = format!("mon-1:tcp@{monitor}={server}");
        let second = format!("pump-1:tcp@{pump}={server}");

        Self {
            stack: Stack::up(&["--nodes", "1", "--route", &first, "--route", &second]),
            monitor,
            pump,
        }
    }

    fn config(&self, gateway: &str) -> String {
        let path = self.stack.dir().join(gateway).join("gateway.toml");
        path.to_str().unwrap().to_owned()
    }

    fn output(&self, gateway: &str, command: &str) -> std::process::Output {
        let mut verb = self.stack.verb(&["gateway"]);
        verb.args(command.split(' ')).env("SUDO_USER", "alice");
        let config = self.config(gateway);
        verb.args(["--config", &config]).output().unwrap()
    }

    /// Runs `ward gateway COMMAND`, which must succeed.
    fn run(&self, gateway: &str, command: &str) -> String {
        String::from_utf8(succeeded(&[command], self.output(gateway, command))).unwrap()
    }

    fn text(&self, arguments: &[&str]) -> String {
        String::from_utf8(succeeded(arguments, self.stack.ward(arguments))).unwrap()
    }

    fn start(&self, gateway: &str) -> Gateway {
        let mut command = self.stack.verb(&["gateway", "--config"]);
        command.arg(self.config(gateway)).stderr(Stdio::null());
        let started = Gateway {
            first: command.spawn().unwrap(),
            successor: None,
        };

        wait_for("the gateway to run", || {
            let status = self.output(gateway, "status").status;
            status.success().then_some(())
        });
        started
    }

    /// The audited beginnings and ends, sorted.
    fn audited(&self) -> Vec<String> {
        let lines = self.text(&["--output", "json", "audit", "tail", "--limit", "1000"]);
        let records = lines.lines().map(serde_json::from_str::<Value>);
        let records = records.map(Result::unwrap);

        let is_local = |record: &Value| {
            record["order"]
                .as_str()
                .is_some_and(|it| it.contains("by=alice"))
        };
        let event = |it: Value| format!("{} {}", it["action"], it["resource"]).replace('"', "");
        let mut events: Vec<_> = records.filter(is_local).map(event).collect();
        events.sort();
        events
    }
}

/// A connection that has passed bytes, once the gateways serve the device.
fn connect(address: SocketAddr) -> TcpStream {
    wait_for("a connection", || {
        let mut device = TcpStream::connect(address).ok()?;
        device.write_all(b"x").ok()?;
        device.read_exact(&mut [0]).ok()?;
        Some(device)
    })
}

#[track_caller]
fn assert_refused(address: SocketAddr) {
    let mut device = TcpStream::connect(address).unwrap();
    let answered = device.write_all(b"x").and_then(|()| device.read(&mut [0]));
    assert!(answered.is_err(), "{answered:?}");
}

/// Does not wait: the command has returned only after the reset.
#[track_caller]
fn assert_is_reset(mut device: &TcpStream) {
    device.set_nonblocking(true).unwrap();
    let error = device.read(&mut [0]).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ConnectionReset);
}

// Mutations: the command does not ask draining processes; a process accepts before it has read the
// file; ended orders are not reported.
#[test]
#[ignore = "ci: real processes"]
fn orders_hold_without_the_kms_and_are_shown_and_audited_afterwards() {
    let mut site = Site::up();
    drop([site.monitor, site.pump].map(connect));
    site.stack.stop();

    let core = site.start("core");
    isolate_in_a_draining_process(&site);
    let edge = site.start("edge");
    drop(connect(site.pump));
    assert_refused(site.monitor);
    refuse_the_edge_for_a_while(&site);
    drop((edge, core));

    let stored = site.run("core", "isolate pump-1");
    assert!(stored.starts_with("core is not running; from its start on"));

    site.stack.start();
    assert_refused(site.monitor);
    assert_refused(site.pump);
    assert_shown_by_the_cluster(&site);

    site.run("edge", "release mon-1");
    drop(connect(site.monitor));
    let expected = [
        "AcceptEdge edge",
        "IsolateAtGateway mon-1",
        "IsolateAtGateway pump-1",
        "RefuseEdge edge",
        "ReleaseAtGateway mon-1",
    ];
    wait_for("the audit records", || {
        (site.audited().len() >= expected.len()).then_some(())
    });
    assert_eq!(site.audited(), expected);
    assert!(!site.text(&["cluster", "status"]).contains("mon-1"));
}

fn isolate_in_a_draining_process(site: &Site) {
    let mut edge = site.start("edge");
    let monitor = connect(site.monitor);
    let mut pump = connect(site.pump);

    site.run("edge", "upgrade");
    let status = site.run("edge", "status --output json");
    let process = serde_json::from_str::<Value>(&status).unwrap()["process"].as_i64();
    edge.successor = Pid::from_raw(process.unwrap().try_into().unwrap());

    assert!(site.run("edge", "flows").contains("pump-1"));

    let mistyped = site.output("edge", "isolate mon-l");
    assert!(String::from_utf8_lossy(&mistyped.stderr).contains("did you mean mon-1?"));
    assert_eq!(refused(&mistyped), "INVALID_ARGUMENT");
    assert_eq!(
        refused(&site.output("edge", "release mon-1")),
        "INVALID_ARGUMENT"
    );

    let answer = site.run("edge", "isolate mon-1");
    assert!(answer.starts_with("mon-1 is isolated at edge; this is in force"));
    assert_is_reset(&monitor);
    assert_refused(site.monitor);
    pass(&mut pump, b"unaffected");
    assert!(
        site.run("edge", "status")
            .contains("device mon-1 is isolated")
    );

    // The next process can start only when this one has released the folder and the ports.
    let successor = edge.successor.unwrap();
    drop(edge);
    wait_for("the successor to end", || {
        (!crate::harness::is_alive(successor)).then_some(())
    });
}

fn refuse_the_edge_for_a_while(site: &Site) {
    let mut pump = connect(site.pump);
    assert_eq!(
        refused(&site.output("edge", "refuse edge")),
        "INVALID_ARGUMENT"
    );
    assert_eq!(
        refused(&site.output("core", "refuse egde")),
        "INVALID_ARGUMENT"
    );

    let answer = wait_for("the core to have saved its edges", || {
        let output = site.output("core", "refuse edge");
        output.status.success().then_some(output.stdout)
    });
    assert!(String::from_utf8_lossy(&answer).contains("pump-1"));
    assert_eq!(
        pump.read(&mut [0]).unwrap_err().kind(),
        ErrorKind::ConnectionReset
    );
    assert_refused(site.pump);

    site.run("core", "accept edge");
    drop(connect(site.pump));
}

fn assert_shown_by_the_cluster(site: &Site) {
    let status = wait_for("the reports", || {
        let status = site.text(&["cluster", "status"]);
        (status.matches("LOCAL ORDER").count() == 2).then_some(status)
    });
    assert!(status.contains("at edge: device mon-1 is isolated"));
    assert!(status.contains("at core: device pump-1 is isolated"));

    let device = site.text(&["device", "show", "mon-1"]);
    assert!(device.contains("ward gateway release mon-1"), "{device}");
    let diagnosis = site.stack.json(&["device", "diagnose", "mon-1"]);
    assert_eq!(diagnosis["cause"], "contained");

    let released = site.stack.ward(&["device", "release", "mon-1"]);
    assert!(String::from_utf8_lossy(&released.stderr).contains("LOCAL ORDER at edge"));
    assert_refused(site.monitor);
}

#[test]
#[ignore = "ci: real processes"]
fn a_damaged_file_ends_no_order_and_is_shown() {
    let site = Site::up();
    site.run("edge", "isolate mon-1");

    let file = site.stack.dir().join("edge/local-orders.json");
    assert!(file.exists());
    std::fs::write(file, "{").unwrap();
    wait_for("the error", || {
        let status = site.run("edge", "status");
        status.contains("cannot be read").then_some(())
    });

    assert_refused(site.monitor);
    assert_eq!(
        refused(&site.output("edge", "isolate pump-1")),
        "INVALID_ARGUMENT"
    );
    drop(connect(site.pump));
}

#[test]
#[ignore = "ci: real processes"]
fn the_replacement_of_a_host_warns_of_its_orders() {
    let site = Site::up();
    site.run("edge", "isolate mon-1");
    wait_for("the report", || {
        let status = site.text(&["cluster", "status"]);
        status.contains("LOCAL ORDER").then_some(())
    });

    for line in ["token add edge --role edge", "cluster revoke-gateway edge"] {
        let output = site.stack.ward(&line.split(' ').collect::<Vec<_>>());
        let notes = String::from_utf8_lossy(&output.stderr);
        assert!(
            notes.contains("mon-1 is isolated by a local order"),
            "{notes}"
        );
    }
}
