//! Containment as an operator sees it: a device is cut off with its flows running, stays cut off
//! whatever is restarted, and an unreachable gateway is waited for no longer than it may forward
//! offline.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Signal, kill_process};
use serde_json::Value;

use crate::harness::{Stack, WAIT_MAX, free_address, refused, succeeded, wait_for};

/// A stack with one device, another beside it, and the server that their flows end at.
pub(crate) struct Site {
    pub(crate) stack: Stack,
    pub(crate) device: SocketAddr,
    pub(crate) other: SocketAddr,
    pub(crate) server: TcpListener,
}

impl Site {
    pub(crate) fn up() -> Self {
        let server = TcpListener::bind(free_address()).unwrap();
        server.set_nonblocking(true).unwrap();
        let device = free_address();
        let other = free_address();
        let upstream = server.local_addr().unwrap();
        let routes = [("pump-1", device), ("pump-2", other)];
        let routes = routes.map(|(id, listen)| format!("{id}:tcp@{listen}={upstream}"));
        let stack = Stack::up(&["--nodes", "1", "--route", &routes[0], "--route", &routes[1]]);
        Self {
            stack,
            device,
            other,
            server,
        }
    }

    /// A flow, with both its ends.
    pub(crate) fn flow(&self) -> (TcpStream, TcpStream) {
        self.flow_of(self.device)
    }

    /// A flow of the device that connects there.
    pub(crate) fn flow_of(&self, device: SocketAddr) -> (TcpStream, TcpStream) {
        wait_for("a flow", || self.try_flow(device))
    }

    fn try_flow(&self, device: SocketAddr) -> Option<(TcpStream, TcpStream)> {
        let mut device = TcpStream::connect(device).ok()?;
        device.set_read_timeout(Some(WAIT_MAX)).unwrap();
        device.write_all(b"hello").ok()?;
        // The server's end; none when the flow is reset instead.
        let mut server = wait_for("a flow to open or to be reset", || {
            let accepted = self.server.accept().ok().map(|(server, _)| server);
            (accepted.is_some() || is_reset(&device, Duration::ZERO)).then_some(accepted)
        })?;
        server.set_nonblocking(false).unwrap();
        server.set_read_timeout(Some(WAIT_MAX)).unwrap();
        server.read_exact(&mut [0; 5]).ok()?;
        Some((device, server))
    }

    /// A new flow is reset, and does not reach the server.
    pub(crate) fn refused(&self) {
        let device = TcpStream::connect(self.device).unwrap();
        assert!(is_reset(&device, WAIT_MAX), "a flow was let in");
        let accepted = self.server.accept().map(|(_, peer)| peer);
        assert_eq!(accepted.unwrap_err().kind(), ErrorKind::WouldBlock);
    }

    fn contain(&self, level: &str) -> Value {
        self.stack
            .json(&["device", "contain", "pump-1", "--level", level, "--wait"])
    }

    fn allow_nothing_without_the_kms(&self) {
        self.stack.json(&["device", "allowance", "pump-1", "0"]);
        // A gateway that has acknowledged this order has applied the allowance as well.
        assert_eq!(self.contain("observe")["complete"], true);
    }

    fn release(&self) {
        self.stack.json(&["device", "release", "pump-1"]);
    }

    /// Each gateway decides independently. The first counts the cut, and resets the other's flow.
    pub(crate) fn wait_for_counted_cut(&self, reason: &str) {
        let line = format!("ward_flows_cut_total{{reason=\"{reason}\"}}");
        let has_counted = |gateway| self.metrics(gateway).contains(&line);
        wait_for(&line, || {
            (has_counted("edge") || has_counted("core")).then_some(())
        });
    }

    pub(crate) fn metrics(&self, gateway: &str) -> String {
        let text = std::fs::read_to_string(self.stack.dir().join(gateway).join("gateway.toml"));
        let settings: toml::Value = toml::from_str(&text.unwrap()).unwrap();
        let ops = settings["ops"]["listen"].as_str().unwrap();
        let mut tcp = TcpStream::connect(ops).unwrap();
        tcp.write_all(b"GET /metrics HTTP/1.1\r\nHost: ops\r\nConnection: close\r\n\r\n")
            .unwrap();
        let mut page = String::new();
        tcp.read_to_string(&mut page).unwrap();
        page
    }
}

/// Waits for a reset, without reading.
pub(crate) fn is_reset(tcp: &TcpStream, timeout: Duration) -> bool {
    let mut fds = [PollFd::new(tcp, PollFlags::empty())];
    let timeout = Timespec {
        tv_sec: timeout.as_secs() as i64,
        tv_nsec: 0,
    };
    poll(&mut fds, Some(&timeout)).unwrap() == 1 && fds[0].revents().contains(PollFlags::ERR)
}

/// Writes until the buffers are full.
fn fill(tcp: &mut TcpStream) {
    tcp.set_write_timeout(Some(Duration::from_millis(300)))
        .unwrap();
    while tcp.write(&[7; 1 << 16]).is_ok() {}
}

#[test]
fn a_contained_device_is_cut_refused_and_released() {
    let site = Site::up();
    let idle = site.flow();
    let mut stalled = site.flow();
    fill(&mut stalled.0);
    let streaming = site.flow();
    let mut sender = streaming.0.try_clone().unwrap();
    let mut reader = streaming.1.try_clone().unwrap();
    let stream = std::thread::spawn(move || while sender.write_all(&[3; 1 << 14]).is_ok() {});
    let sink = std::thread::spawn(move || while let Ok(1..) = reader.read(&mut [0; 1 << 14]) {});

    let begun = sys::clock::monotonic();
    let report = site.contain("isolate");
    eprintln!("complete after {:?}: {report}", begun.elapsed());
    assert_eq!(report["complete"], true, "{report}");
    // Answered complete: everything is cut already.
    for (name, end) in [
        ("idle device", &idle.0),
        ("idle server", &idle.1),
        ("stalled device", &stalled.0),
        ("stalled server", &stalled.1),
    ] {
        assert!(is_reset(end, WAIT_MAX), "the {name} goes on");
    }
    stream.join().unwrap();
    sink.join().unwrap();
    site.refused();
    site.wait_for_counted_cut("DEVICE_CONTAINED");
    // Recounted periodically.
    let line = "ward_devices{level=\"isolate\"} 1";
    wait_for(line, || site.metrics("edge").contains(line).then_some(()));

    site.release();
    drop(site.flow());
    checks_find_no_fault_in_what_runs(&site.stack);
    no_order_is_complete_without_firewall_rules(&site);
}

pub(crate) fn check_text(site: &Site, line: &str, succeeds: bool, parts: &[&str]) {
    let line = format!("--output text {line}");
    let output = site.stack.ward(&line.split(' ').collect::<Vec<_>>());
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.success(), succeeds, "{line}: {text}");
    for part in parts {
        assert!(text.contains(part), "{line}: no `{part}` in {text}");
    }
}

/// Without root the edge cannot apply the route at all, and its device passes just the same.
fn no_order_is_complete_without_firewall_rules(site: &Site) {
    let check = |line: &str, succeeds, parts: &[&str]| check_text(site, line, succeeds, parts);
    let config = site.stack.dir().join("edge/gateway.toml");
    let settings = std::fs::read_to_string(&config).unwrap();
    std::fs::write(
        &config,
        settings + "\n[route_profile.on-path]\ntransparent = true\n",
    )
    .unwrap();
    check(
        &format!("gateway reload --config {}", config.display()),
        true,
        &[],
    );
    let server = site.server.local_addr().unwrap();
    let listen = free_address();
    check(
        &format!("service add lis --protocol tcp --upstream {server}"),
        true,
        &[],
    );
    let add = format!(
        "route add pump-1 --service lis --listen {listen} --from 127.0.0.9 --profile on-path \
         --wait=60"
    );
    check(&add, false, &["rules are not loaded, so pump-1 passes"]);

    let wide = "route add pump-2 --service lis --from 127.0.0.0/24 --listen";
    check(&format!("{wide} {}", free_address()), true, &[]);
    let contain = "device contain pump-1 --level isolate --case INC-7";
    let named = "route pump-1 → lis is not in force at edge";
    check(
        &format!("{contain} --wait=1"),
        false,
        &["is NOT known to be isolated", named],
    );
    let covered = "127.0.0.9 of pump-1 is also covered by route pump-2";
    check(
        "device describe pump-1",
        true,
        &["may pass its gateway", named, covered],
    );
    check(
        "device contain pump-2 --level isolate --wait",
        true,
        &["pump-2 is isolated"],
    );

    progress_follows_the_loaded_rules(site, listen);
    check("device diagnose pump-1", true, &[named, covered]);
    check("device release pump-1", true, &["pump-1 is released"]);
    check(
        "device describe pump-1",
        true,
        &["isolated", "released", "INC-7", named],
    );
}

fn progress_follows_the_loaded_rules(site: &Site, listen: SocketAddr) {
    let config = site.stack.dir().join("edge/gateway.toml");
    let loaded = serde_json::json!({"boot_id": sys::clock::boot_id(),
        "intercepted": [format!("127.0.0.9/32 to {listen}")]});
    let state_dir = gateway_proxy::config::Config::load(&config)
        .unwrap()
        .state_dir;
    std::fs::write(state_dir.join("firewall.json"), loaded.to_string()).unwrap();
    let until_complete = |complete: bool| {
        wait_for("the order's progress to change", || {
            let device = site.stack.json(&["device", "describe", "pump-1"]);
            (device["complete"] == complete).then_some(())
        });
    };
    until_complete(true);
    // The edge can apply the route only with a capability.
    if site
        .stack
        .json(&["route", "show", "pump-1"])
        .to_string()
        .contains("in-force")
    {
        let warning = "rules of edge were loaded by hand";
        wait_for("the edge to report its rules as unconfirmed", || {
            let device = site.stack.json(&["device", "describe", "pump-1"]);
            device.to_string().contains(warning).then_some(())
        });
        check_text(site, "route list", true, &[warning]);
    }
    std::fs::remove_file(state_dir.join("firewall.json")).unwrap();
    until_complete(false);
}

/// docs/start/by-hand.md says that settings can be checked at any time: the ports of a process that
/// runs are then its own.
fn checks_find_no_fault_in_what_runs(stack: &Stack) {
    for (verb, name, file) in [
        ("gateway", "edge", "gateway.toml"),
        ("gateway", "core", "gateway.toml"),
        ("node", "node-1", "node.toml"),
    ] {
        let config = stack.dir().join(name).join(file);
        let check = [verb, "--config", config.to_str().unwrap(), "--check"];
        let stdout = String::from_utf8(succeeded(&check, stack.ward(&check))).unwrap();
        assert!(
            stdout.contains("is in use, and this process runs"),
            "{stdout}"
        );
        assert!(!stdout.contains("has mode"), "{stdout}");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn one_order_contains_several_devices_whatever_is_mistyped_or_noted() {
    let site = Site::up();
    let flows = [site.flow(), site.flow_of(site.other)];
    let order = |verb: &str, more: &[&str]| {
        let devices = ["device", verb, "pump-1", "pmup-2", "Pump 3", "pump-2"];
        let output = site
            .stack
            .ward(&[&["--output", "json"], &devices[..], more].concat());
        assert_eq!(refused(&output), "DEVICE_NOT_FOUND");
        let outcomes: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
        let reason = |at: usize| outcomes[at]["error"]["reason"].as_str();
        let reasons = [0, 1, 2, 3].map(reason);
        let unknown = Some("DEVICE_NOT_FOUND");
        let invalid = Some("INVALID_ARGUMENT");
        assert_eq!(reasons, [None, unknown, invalid, None], "{outcomes:?}");
        let meant = outcomes[1]["error"]["message"].as_str().unwrap();
        assert!(meant.ends_with("did you mean pump-2?"), "{meant}");
        outcomes
    };
    let isolate = ["--level", "isolate", "--wait", "--case", "INC 4711\n\u{1b}"];
    for contained in [0, 3].map(|at| order("contain", &isolate)[at].clone()) {
        assert_eq!(contained["complete"], true, "{contained}");
        assert_eq!(contained["containment"]["case_id"], "INC_4711_%1B");
    }
    for (device, server) in &flows {
        assert!(is_reset(device, WAIT_MAX) && is_reset(server, WAIT_MAX));
    }
    order("release", &[]);
    drop((site.flow(), site.flow_of(site.other)));
}

#[test]
#[ignore = "ci: real processes"]
fn an_order_outlives_a_restart_of_everything() {
    let mut site = Site::up();
    assert_eq!(site.contain("isolate")["complete"], true);
    site.stack.stop();
    site.stack.start();
    site.refused();
    site.release();
    drop(site.flow());
}

#[test]
#[ignore = "ci: real processes"]
fn a_device_is_restricted_to_a_service_and_observed() {
    let site = Site::up();
    let flow = site.flow();
    let name = format!("tcp@{}", site.server.local_addr().unwrap());
    let restrict = [
        "device", "contain", "pump-1", "--level", "restrict", "--wait",
    ];
    let report = site
        .stack
        .json(&[&restrict[..], &["--service", &name]].concat());
    assert_eq!(report["complete"], true, "{report}");
    assert!(
        !is_reset(&flow.0, Duration::ZERO),
        "its own service is named"
    );
    let another = [&restrict[..], &["--service", "another"]].concat();
    let output = site
        .stack
        .ward(&[&["--output", "json"], &another[..]].concat());
    let talk = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        talk.contains("has no `another` for pump-1") && talk.contains(&name),
        "{talk}"
    );
    let report: Value = serde_json::from_slice(&succeeded(&another, output)).unwrap();
    assert_eq!(report["complete"], true, "{report}");
    assert!(is_reset(&flow.0, WAIT_MAX) && is_reset(&flow.1, WAIT_MAX));
    site.refused();
    assert_eq!(site.contain("observe")["complete"], true);
    drop(site.flow());
    let log = std::fs::read_to_string(site.stack.dir().join("log/edge.log")).unwrap();
    assert!(log.contains("flow of an observed device"), "{log}");
}

#[test]
#[ignore = "ci: real processes"]
fn paused_gateways_are_waited_for_while_they_may_forward_and_then_forward_nothing() {
    let site = Site::up();
    site.allow_nothing_without_the_kms();
    let (mut device, mut server) = site.flow();
    let signal_both = |signal| {
        for gateway in ["core", "edge"] {
            kill_process(site.stack.pid(gateway).unwrap(), signal).unwrap();
        }
    };
    signal_both(Signal::STOP);
    let report = site
        .stack
        .json(&["device", "contain", "pump-1", "--level", "isolate"]);
    assert_eq!(report["complete"], false, "{report}");
    assert_eq!(report["pending"][0]["gateway"], "core", "{report}");
    assert_eq!(report["pending"][1]["gateway"], "edge", "{report}");
    // The order is in force, but the wait timed out.
    let wait = [
        "device", "contain", "pump-1", "--level", "isolate", "--wait=1",
    ];
    assert_eq!(site.stack.reason(&wait), "DEADLINE");
    let begun = sys::clock::monotonic();
    wait_for("what the gateways may do to be over", || {
        let report = site.stack.json(&["device", "describe", "pump-1"]);
        (report["complete"] == true).then_some(())
    });
    eprintln!("complete after {:?} without them", begun.elapsed());
    // What the device sends now stays in the edge.
    device
        .write_all(b"after the order was complete")
        .unwrap_or_default();
    signal_both(Signal::CONT);
    let mut received = Vec::new();
    let error = server.read_to_end(&mut received).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    assert!(
        received.is_empty(),
        "{} bytes were forwarded",
        received.len()
    );
    assert!(is_reset(&device, WAIT_MAX));
    site.refused();
}

#[test]
#[ignore = "ci: real processes"]
fn cut_off_from_the_kms_a_gateway_stops_when_its_time_is_over_and_comes_back() {
    let site = Site::up();
    site.allow_nothing_without_the_kms();
    let (device, server) = site.flow();
    let node = site.stack.pid("node-1").unwrap();
    kill_process(node, Signal::STOP).unwrap();
    let begun = sys::clock::monotonic();
    assert!(is_reset(&device, WAIT_MAX) && is_reset(&server, WAIT_MAX));
    eprintln!("cut {:?} after the KMS was gone", begun.elapsed());
    site.refused();
    kill_process(node, Signal::CONT).unwrap();
    drop(site.flow());
}
