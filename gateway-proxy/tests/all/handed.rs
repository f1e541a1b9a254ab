//! A gateway under systemd, which holds the listeners while no gateway runs, and receives its
//! notifications.

use std::net::{TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::{Command, Stdio};

use rustix::process::Signal;

use crate::pair::{TIMEOUT, accept, pass, until};
use crate::site::{Gateway, Site, get, start};
use crate::upgrade::Successor;

/// Starts a gateway as systemd does, with a listener as descriptor 3 and variables that name the
/// process that they are for.
pub(crate) fn start_with(listener: Option<TcpListener>, notify: &Path, config: &Path) -> Gateway {
    let script =
        "export LISTEN_PID=$$ WATCHDOG_PID=$$; exec \"$0\" --config \"$1\" 3<&0 </dev/null";
    let mut command = Command::new("sh");
    command.args(["-c", script, env!("CARGO_BIN_EXE_gateway-proxy")]);
    command.arg(config).stderr(Stdio::piped());
    command.env("NOTIFY_SOCKET", notify);
    command.env("WATCHDOG_USEC", "400000");
    command.env("LISTEN_FDS", if listener.is_some() { "1" } else { "0" });
    command.stdin(listener.map_or(Stdio::null(), |it| OwnedFd::from(it).into()));
    Gateway(command.spawn().unwrap())
}

#[test]
#[ignore = "ci: real processes"]
fn connections_from_before_the_start_are_served() {
    let site = Site::new();
    let held = TcpListener::bind(site.route).unwrap();
    let mut device = TcpStream::connect(site.route).unwrap();
    device.set_read_timeout(Some(TIMEOUT)).unwrap();
    // An edge resets the waiting connection if its core does not listen yet.
    let _core = start(&site.config("core"), &[]);
    until("the core is ready", || {
        get(site.core_ops, "/ready").filter(|page| page.contains("200"))
    });
    let nobody = site.dir.path().join("nobody");
    let mut edge = start_with(Some(held), &nobody, &site.config("edge"));
    let mut server = accept(&site.server);
    pass(&mut device, &mut server, b"question");
    pass(&mut server, &mut device, b"answer");
    // It came before any option was set, and is reset all the same when the gateway is killed.
    edge.0.kill().unwrap();
    let cut = std::io::Read::read(&mut device, &mut [0]).unwrap_err();
    assert_eq!(cut.kind(), std::io::ErrorKind::ConnectionReset);
}

/// Mutations: a start, or an upgrade, that refuses what a reload has accepted; one that closes the
/// port.
#[test]
#[ignore = "ci: real processes"]
fn an_unused_port_of_the_service_manager_prevents_no_start_and_may_be_configured_again() {
    let site = Site::new();
    let held = TcpListener::bind(site.route).unwrap();
    let managers = held.try_clone().unwrap();
    // As it is after the last route of this port was removed.
    site.write("edge", "edge", site.edge_ops, "");
    let nobody = site.dir.path().join("nobody");
    let _edge = start_with(Some(held), &nobody, &site.config("edge"));
    until("the edge is ready", || {
        get(site.edge_ops, "/ready").filter(|page| page.contains("200"))
    });
    let _successor = Successor::of(&site, "edge");
    let route = site.route_at(site.route, "");
    site.write("edge", "edge", site.edge_ops, &route);
    site.reload("edge");
    // It is not known yet whether the device may communicate: it is reset, and does not wait.
    site.refused();
    drop(managers);
}

#[test]
#[ignore = "ci: real processes"]
fn the_service_manager_is_notified_of_ready_alive_and_stopping() {
    let site = Site::new();
    let path = site.dir.path().join("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    let receive = || {
        let mut message = [0; 64];
        let count = socket.recv(&mut message).unwrap();
        String::from_utf8_lossy(&message[..count]).into_owned()
    };
    let _core = start(&site.config("core"), &[]);
    let mut edge = start_with(None, &path, &site.config("edge"));
    let mut received = Vec::new();
    until("it is ready and lives", || {
        received.push(receive());
        let times = |message: &str| received.iter().filter(|it| *it == message).count();
        (times("READY=1") == 1 && times("WATCHDOG=1") >= 3).then_some(())
    });
    until("its page says the same", || {
        get(site.edge_ops, "/ready").filter(|page| page.contains("200"))
    });
    edge.signal(Signal::TERM);
    until("it says that it stops", || {
        (receive() == "STOPPING=1").then_some(())
    });
    assert_eq!(edge.exit_code(), Some(0));
}
