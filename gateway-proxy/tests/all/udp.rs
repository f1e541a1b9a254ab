//! UDP through two gateway processes: datagrams stay whole in both directions, and each one that
//! does not arrive is counted.

use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::time::Duration;

use gateway_proxy::limits::{MAX_DELAY_MS_MIN, UDP_SESSION_BURST_MAX};
use kms_client::model::ContainLevel;
use rustix::process::Signal;

use crate::pair::{TIMEOUT, nobody, until};
use crate::site::{HOUR, Site, get};
use crate::upgrade::Successor;

/// Each test has its own address of loopback, since ports are reserved for TCP only.
fn socket(host: u8) -> UdpSocket {
    let socket = UdpSocket::bind(SocketAddr::from(([127, 0, 17, host], 0))).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket
}

/// A device that is connected to its route, and the server. `service` has more settings.
fn site(host: u8, service: &str) -> (Site, UdpSocket, UdpSocket) {
    let site = Site::new();
    let device = socket(host);
    let server = socket(host);
    device.connect(site.route).unwrap();
    site.write("edge", "edge", site.edge_ops, &route(&site, host));
    serve(&site, &server, service);
    (site, device, server)
}

fn route(site: &Site, host: u8) -> String {
    let from = format!("from = [\"127.0.17.{host}\"]\n");
    site.route_at(site.route, &from).replace("tcp", "udp")
}

fn serve(site: &Site, server: &UdpSocket, more: &str) {
    let text = format!(
        "[tunnel]\nlisten = \"{}\"\n[[service]]\nname = \"lab\"\nprotocol = \"udp\"\n\
         upstream = \"{}\"\ndevices = [\"mon-1\"]\n{more}",
        site.tunnel,
        server.local_addr().unwrap()
    );
    site.write("core", "core", site.core_ops, &text);
}

fn receive(socket: &UdpSocket) -> (Vec<u8>, SocketAddr) {
    let mut buffer = vec![0; 65_536];
    let (count, source) = socket.recv_from(&mut buffer).unwrap();
    buffer.truncate(count);
    (buffer, source)
}

/// Sends a datagram and the same back. Returns the source that the server saw.
fn exchange(client: &UdpSocket, server: &UdpSocket, bytes: &[u8]) -> SocketAddr {
    client.send(bytes).unwrap();
    let (received, source) = receive(server);
    assert!(received == bytes, "{} bytes", bytes.len());
    server.send_to(bytes, source).unwrap();
    assert!(receive(client).0 == bytes, "{} bytes", bytes.len());
    source
}

/// Sends until a datagram arrives. Returns the source that the server saw.
fn send_until_received(client: &UdpSocket, server: &UdpSocket) -> SocketAddr {
    let moment = Some(Duration::from_millis(50));
    server.set_read_timeout(moment).unwrap();
    until("a datagram arrives", || {
        client.send(b"again").unwrap();
        server.recv_from(&mut [0; 8]).ok().map(|(_, source)| source)
    })
}

fn metric(ops: SocketAddr, name: &str) -> u64 {
    let page = get(ops, "/metrics").unwrap_or_default();
    let mut values = page.lines().filter_map(|line| line.strip_prefix(name));
    values.find_map(|it| it.trim().parse().ok()).unwrap_or(0)
}

fn dropped(ops: SocketAddr, reason: &str) -> u64 {
    let name = format!("ward_datagrams_dropped_total{{reason=\"{reason}\"}}");
    metric(ops, &name)
}

fn wait_for_drops(ops: SocketAddr, reason: &str, count: u64) {
    until(reason, || (dropped(ops, reason) == count).then_some(()));
}

#[test]
fn datagrams_stay_whole_and_a_session_outlives_a_reload_but_not_an_upgrade() {
    let (site, device, server) = site(1, "");
    let _tcp_port = TcpListener::bind(site.route).unwrap();
    let _both = site.start_both();
    let session = exchange(&device, &server, b"");
    for length in [65_507, 1, 0, 16_371] {
        let bytes: Vec<u8> = (0..=250).cycle().take(length).collect();
        assert_eq!(exchange(&device, &server, &bytes), session);
    }
    let other_port = socket(1);
    other_port.connect(site.route).unwrap();
    assert_ne!(exchange(&other_port, &server, b"other"), session);

    let more = route(&site, 1) + &site.route_at(nobody(), "");
    site.write("edge", "edge", site.edge_ops, &more);
    assert_eq!(site.reload("edge").len(), 1);
    assert_eq!(exchange(&device, &server, b"reloaded"), session);

    let _successor = Successor::of(&site, "edge");
    until("the sessions end", || {
        let finished = "ward_flows_ended_total{ending=\"finished\"}";
        (metric(site.core_ops, finished) == 2).then_some(())
    });
    exchange(&device, &server, b"upgraded");

    let moved = socket(1);
    serve(&site, &moved, "");
    site.reload("core");
    send_until_received(&device, &moved);
}

#[test]
#[ignore = "ci: real processes"]
fn a_server_reaches_a_device() {
    let site = Site::new();
    let device = socket(2);
    let server = socket(2);
    let both = "device = \"mon-1\"\nprotocol = \"udp\"\nservice = \"poll\"\n";
    let tunnel = site.tunnel;
    let listen = site.route;
    let target = device.local_addr().unwrap();
    let edge = format!(
        "[[reverse_route]]\n{both}target = \"{target}\"\ncore = \"{tunnel}\"\ncore_id = \"core\"\n"
    );
    let core = format!(
        "[tunnel]\nlisten = \"{tunnel}\"\n[[reverse_listener]]\n{both}listen = \"{listen}\"\n\
         from = [\"127.0.17.2\"]\nmax_delay_ms = 0\n"
    );
    site.write(
        "edge",
        "edge",
        site.edge_ops,
        &(edge + "max_delay_ms = 0\n"),
    );
    site.write("core", "core", site.core_ops, &core);
    let _both = site.start_both();
    server.connect(listen).unwrap();
    for length in [40, 0, 65_507] {
        exchange(&server, &device, &vec![7; length]);
    }
    socket(3).send_to(b"forged", listen).unwrap();
    wait_for_drops(site.core_ops, "source_denied", 1);
}

#[test]
#[ignore = "ci: real processes"]
fn a_route_with_too_many_sessions_leaves_another_one_alone() {
    let (site, device, station) = site(8, "");
    let log_server = socket(8);
    let log_port = nobody();
    let log_route = site.route_at(log_port, "from = [\"127.0.17.8\"]\n");
    let log_route = log_route.replace("tcp", "udp").replace("lab", "log");
    site.write(
        "edge",
        "edge",
        site.edge_ops,
        &(route(&site, 8) + &log_route),
    );
    let log_service = format!(
        "max_delay_ms = 0\n[[service]]\nname = \"log\"\nprotocol = \"udp\"\n\
         upstream = \"{}\"\ndevices = [\"mon-1\"]\n",
        log_server.local_addr().unwrap()
    );
    serve(&site, &station, &log_service);
    let _both = site.start_both();
    let session = exchange(&device, &station, b"before");

    until("the log has too many sessions", || {
        for _ in 0..UDP_SESSION_BURST_MAX {
            socket(8).send_to(b"line", log_port).unwrap();
        }
        (dropped(site.edge_ops, "session_limit") > 0).then_some(())
    });

    let senders = [(); 20].map(|()| socket(8));
    for sender in &senders {
        sender.send_to(b"alarm", site.route).unwrap();
    }
    for _ in &senders {
        assert_eq!(receive(&station).0, b"alarm");
    }
    assert_eq!(exchange(&device, &station, b"after"), session);
}

/// Mutations: the time of a datagram is when it was read, or when it was sent into the tunnel.
#[test]
#[ignore = "ci: real processes"]
fn a_late_datagram_is_dropped_wherever_it_has_waited() {
    let limit_ms = 5 * MAX_DELAY_MS_MIN;
    let (site, device, server) = site(4, &format!("max_delay_ms = {limit_ms}\n"));
    let (edge, core) = site.start_both();
    // For the first tunnel; in the tunnel; in the edge's receive buffer.
    for (count, gateway) in [(1, &core), (2, &core), (3, &edge)] {
        gateway.signal(Signal::STOP);
        let stat = format!("/proc/{}/stat", gateway.0.id());
        until("the gateway has stopped", || {
            let stat = std::fs::read_to_string(&stat).unwrap();
            stat.contains(") T ").then_some(())
        });
        device.send(b"old").unwrap();
        let sent = sys::clock::monotonic();
        until("the datagram is late", || {
            (sent.elapsed().as_millis() > u128::from(limit_ms) + 100).then_some(())
        });
        gateway.signal(Signal::CONT);
        wait_for_drops(site.core_ops, "late", count);
        exchange(&device, &server, b"new");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_server_that_restarts_costs_no_flow() {
    let (site, device, server) = site(5, "");
    let _both = site.start_both();
    let session = exchange(&device, &server, b"before");
    let address = server.local_addr().unwrap();
    drop(server);
    for _ in 0..20 {
        device.send(b"lost").unwrap();
    }
    wait_for_drops(site.core_ops, "unreachable", 20);
    let server = UdpSocket::bind(address).unwrap();
    assert_eq!(send_until_received(&device, &server), session);
    assert_eq!(metric(site.core_ops, "ward_flows_opened_total"), 1);
}

#[test]
#[ignore = "ci: real processes"]
fn every_datagram_of_a_flood_is_counted_and_none_is_answered() {
    let (site, device, server) = site(6, "");
    let until_now = Some(sys::clock::boottime());
    site.save_state("core", until_now, ContainLevel::Isolate, HOUR);
    let _core = crate::site::start(&site.config("core"), &[]);
    let edge = crate::site::start(&site.config("edge"), &[]);
    for ops in [site.core_ops, site.edge_ops] {
        until("the gateway runs", || get(ops, "/live"));
    }
    // More than any receive buffer takes.
    edge.signal(Signal::STOP);
    let forged = socket(7);
    for _ in 0..400 {
        forged.send_to(&[0; 60_000], site.route).unwrap();
    }
    edge.signal(Signal::CONT);
    let sum = |reasons: &[&str]| -> u64 {
        let each = reasons.iter().map(|reason| dropped(site.edge_ops, reason));
        each.sum()
    };
    until("the flood is counted", || {
        (sum(&["source_denied", "receive_buffer"]) == 400).then_some(())
    });
    for _ in 0..100 {
        device.send(b"contained").unwrap();
    }
    wait_for_drops(site.edge_ops, "no_flow", 100);
    assert!(metric(site.edge_ops, "ward_flows_opened_total") < 50);
    for socket in [device, server, forged] {
        socket.set_nonblocking(true).unwrap();
        socket.recv(&mut [0]).unwrap_err();
    }
}
