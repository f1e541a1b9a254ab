//! Where connections may come from, and how the device's address is passed on.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};

use gateway_proxy::config::file::ProxyVersion;
use gateway_proxy::timeouts::Timeouts;
use kms_client::model::ContainLevel;

use crate::contain::{due, order, receives_reset};
use crate::pair::{NO_TIMEOUTS, Pair, SHORT, Setup, TIMEOUT, accept, pass};

const VERSIONS: [ProxyVersion; 2] = [ProxyVersion::V1, ProxyVersion::V2];
const MARK: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";

/// The header as the protocol's specification has it, written without the gateway's help.
pub(crate) fn header(
    version: ProxyVersion,
    source: SocketAddr,
    destination: SocketAddr,
) -> Vec<u8> {
    let (SocketAddr::V4(source), SocketAddr::V4(destination)) = (source, destination) else {
        panic!("these tests speak IPv4");
    };
    let from = source.ip();
    let to = destination.ip();
    let from_port = source.port();
    let to_port = destination.port();
    match version {
        ProxyVersion::V1 => format!("PROXY TCP4 {from} {to} {from_port} {to_port}\r\n").into(),
        ProxyVersion::V2 => [
            MARK,
            &[0x21, 0x11, 0, 12],
            &from.octets(),
            &to.octets(),
            &from_port.to_be_bytes(),
            &to_port.to_be_bytes(),
        ]
        .concat(),
    }
}

fn read(tcp: &mut TcpStream, expected: &[u8]) {
    let mut received = vec![0; expected.len()];
    tcp.read_exact(&mut received).unwrap();
    assert_eq!(received, expected, "{}", String::from_utf8_lossy(&received));
}

pub(crate) fn is_reset(tcp: &mut TcpStream) {
    let error = tcp.read(&mut [0]).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ConnectionReset);
}

pub(crate) fn receives_nothing(server: &std::net::TcpListener) {
    server.set_nonblocking(true).unwrap();
    assert_eq!(server.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[test]
fn a_server_receives_the_device_s_address() {
    for version in VERSIONS {
        let pair = Setup {
            send_proxy: Some(version),
            ..Setup::default()
        }
        .start();
        let (mut device, mut server) = pair.connect();
        let expected = header(version, device.local_addr().unwrap(), pair.edge);
        read(&mut server, &expected);
        pass(&mut device, &mut server, b"question");
        pass(&mut server, &mut device, b"answer");
        drop(device);
        assert_eq!(server.read(&mut [0]).unwrap(), 0, "a FIN is a FIN");
    }
}

/// Behind a proxy that says whose connections it passes on.
fn proxied() -> Pair {
    proxied_with(NO_TIMEOUTS)
}

fn proxied_with(timeouts: Timeouts) -> Pair {
    Setup {
        timeouts,
        accept_proxy: &["127.0.0.1"],
        from: &["192.0.2.7", "127.0.0.2"],
        send_proxy: Some(ProxyVersion::V1),
        ..Setup::default()
    }
    .start()
}

#[test]
fn the_device_address_from_a_proxy_reaches_the_server() {
    let pair = proxied();
    let source = "192.0.2.7:50000";
    let destination = "198.51.100.9:104";
    let [source, destination] = [source, destination].map(|it| it.parse().unwrap());
    let expected = header(ProxyVersion::V1, source, destination);
    for version in VERSIONS {
        let mut device = pair.device();
        let mut sent = header(version, source, destination);
        sent.extend_from_slice(b"question");
        device.write_all(&sent).unwrap();
        let mut server = accept(&pair.server);
        read(&mut server, &expected);
        read(&mut server, b"question");
        pass(&mut server, &mut device, b"answer");
    }
    // A device that connects without a proxy has the address that the kernel reports.
    let mut device = connect_from("127.0.0.2", pair.edge);
    device.write_all(b"question").unwrap();
    let expected = header(ProxyVersion::V1, device.local_addr().unwrap(), pair.edge);
    let mut server = accept(&pair.server);
    read(&mut server, &expected);
    read(&mut server, b"question");
}

/// Mutation: `from` held against the proxy's address.
#[test]
fn another_device_behind_the_same_proxy_is_not_taken_for_the_device() {
    let pair = proxied();
    for (version, source) in VERSIONS
        .into_iter()
        .zip(["192.0.2.8:50000", "127.0.0.1:50000"])
    {
        let mut sibling = pair.device();
        let sent = header(version, source.parse().unwrap(), pair.edge);
        sibling.write_all(&sent).unwrap();
        is_reset(&mut sibling);
    }
    receives_nothing(&pair.server);
}

/// Mutation: a flow for every header.
#[test]
fn a_health_check_of_a_proxy_opens_no_flow() {
    let pair = proxied();
    let local = [MARK, &[0x20, 0, 0, 0]].concat();
    for check in [&local[..], b"PROXY UNKNOWN\r\n"] {
        let mut proxy = pair.device();
        proxy.write_all(check).unwrap();
        assert_eq!(proxy.read(&mut [0]).unwrap(), 0, "a clean end");
    }
    // By version 1 haproxy names itself; others say nothing at all.
    let named = header(
        ProxyVersion::V1,
        "127.0.0.1:50000".parse().unwrap(),
        pair.edge,
    );
    for check in [&named[..], b""] {
        let mut proxy = pair.device();
        proxy.write_all(check).unwrap();
        proxy.shutdown(Shutdown::Write).unwrap();
        assert_eq!(proxy.read(&mut [0]).unwrap(), 0, "a clean end");
    }
    receives_nothing(&pair.server);
}

/// Mutation: a header that is held as a whole, or cut where the place for it ends.
#[test]
fn a_header_may_be_as_long_as_the_format_allows() {
    let pair = proxied();
    let [source, destination] =
        ["192.0.2.7:50000", "198.51.100.9:104"].map(|it| it.parse().unwrap());
    for more in [500, 1_024, 65_535 - 12] {
        let mut sent = header(ProxyVersion::V2, source, destination);
        sent[14..16].copy_from_slice(&(12 + more as u16).to_be_bytes());
        sent.extend(vec![0xee; more]);
        sent.extend_from_slice(b"question");
        let mut device = pair.device();
        device.write_all(&sent).unwrap();
        let mut server = accept(&pair.server);
        read(&mut server, &header(ProxyVersion::V1, source, destination));
        read(&mut server, b"question");
    }
}

#[test]
fn a_connection_without_its_header_is_reset() {
    let pair = proxied();
    for (sent, what) in [
        (&b"\x0bMSH|^~\\&|"[..], "no header"),
        (b"PROXY TCP4 192.0.2.7 198.51.100.9 50000\r\n", "malformed"),
        (&[MARK, &[0x21, 0x11, 0, 2, 1, 1]].concat(), "malformed"),
        (&[b"PROXY ".as_slice(), &[b'1'; 200]].concat(), "too long"),
        (b"PROXY TCP4 192.0.2.7", "cut"),
    ] {
        let mut device = pair.device();
        device.write_all(sent).unwrap();
        if what == "cut" {
            device.shutdown(Shutdown::Write).unwrap();
        }
        is_reset(&mut device);
    }
    receives_nothing(&pair.server);
}

#[test]
fn a_connection_with_an_unfinished_header_is_reset_after_its_timeout() {
    let pair = proxied_with(Timeouts {
        proxy_header: SHORT,
        ..NO_TIMEOUTS
    });
    let begun = sys::clock::monotonic();
    let mut slow = pair.device();
    // On a busy machine the reset may be there first.
    match slow.write_all(b"PROXY TCP4 192.0.2.7") {
        Ok(()) => is_reset(&mut slow),
        Err(error) => assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset),
    }
    assert!(begun.elapsed() >= SHORT);
    receives_nothing(&pair.server);
}

#[test]
fn an_order_does_not_wait_for_a_header() {
    let pair = proxied();
    let mut silent = pair.device();
    let device_table = &pair.edge_devices;
    order(device_table, 1, ContainLevel::Isolate);
    due(device_table);
    // Only now it says whose it is.
    let source = "192.0.2.7:50000".parse().unwrap();
    silent
        .write_all(&header(ProxyVersion::V1, source, pair.edge))
        .unwrap();
    receives_reset("device", &silent);
    receives_nothing(&pair.server);
}

/// Mutation: `AllowedSources::have` that is always true.
#[test]
fn a_connection_from_another_address_is_reset_on_both_gateways() {
    let pair = Setup {
        from: &["127.0.0.2", "192.0.2.0/24"],
        reverse: Some(None),
        ..Setup::default()
    }
    .start();
    let mut neighbour = pair.device();
    is_reset(&mut neighbour);
    let mut server = TcpStream::connect(pair.reverse).unwrap();
    server.set_read_timeout(Some(TIMEOUT)).unwrap();
    is_reset(&mut server);
    receives_nothing(&pair.server);
    receives_nothing(&pair.device_server);
    // From where it may, it is forwarded.
    let mut device = connect_from("127.0.0.2", pair.edge);
    pass(&mut device, &mut accept(&pair.server), b"question");
    let mut server = connect_from("127.0.0.2", pair.reverse);
    pass(
        &mut server,
        &mut accept(&pair.device_server),
        b"for the device",
    );
}

/// Connects from one of loopback's many addresses.
pub(crate) fn connect_from(source: &str, to: SocketAddr) -> TcpStream {
    let kind = socket2::Type::STREAM;
    let socket = socket2::Socket::new(socket2::Domain::IPV4, kind, None).unwrap();
    let source: SocketAddr = format!("{source}:0").parse().unwrap();
    socket.bind(&source.into()).unwrap();
    socket.connect(&to.into()).unwrap();
    let tcp = TcpStream::from(socket);
    tcp.set_read_timeout(Some(TIMEOUT)).unwrap();
    tcp
}
