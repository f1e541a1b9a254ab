//! Orders and leases against live flows: cut at both ends whatever they do, refused afterwards,
//! and acknowledged only when nothing is forwarded any more.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use gateway_proxy::admission::{ContainmentState, DeviceTable};
use kms_client::model::ContainLevel;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use socket2::{Domain, Socket, Type};

use crate::hold::declare_uncritical;
use crate::pair::{Pair, Setup, TIMEOUT, accept, pass, reset, until};

pub(crate) fn order(device_table: &DeviceTable, epoch: u64, level: ContainLevel) {
    stand(device_table, epoch, level, "lab", 3600);
}

/// Nothing is ordered, and the device may be served for so long beyond its lease.
pub(crate) fn allow(device_table: &DeviceTable, epoch: u64, allowance: Duration) {
    stand(
        device_table,
        epoch,
        ContainLevel::None,
        "lab",
        allowance.as_secs(),
    );
}

fn stand(
    device_table: &DeviceTable,
    epoch: u64,
    level: ContainLevel,
    service: &str,
    allowance_s: u64,
) {
    let containment = ContainmentState {
        revision: epoch,
        epoch,
        level,
        services: vec![service.into()],
        allowance: Duration::from_secs(allowance_s),
        ..ContainmentState::default()
    };
    device_table.apply(&"mon-1".parse().unwrap(), containment);
    device_table.mark_saved(&device_table.containments());
}

/// Waits until the order can be acknowledged.
pub(crate) fn due(device_table: &DeviceTable) {
    until("the order is carried out", || {
        (!device_table.due().is_empty()).then_some(())
    });
}

/// One end of a flow learns of a reset, also without reading.
pub(crate) fn receives_reset(name: &str, tcp: &TcpStream) {
    let poll_timeout = Timespec {
        tv_sec: TIMEOUT.as_secs() as i64,
        tv_nsec: 0,
    };
    let mut fds = [PollFd::new(tcp, PollFlags::empty())];
    assert_eq!(
        poll(&mut fds, Some(&poll_timeout)).unwrap(),
        1,
        "the {name} hears nothing"
    );
    assert!(fds[0].revents().contains(PollFlags::ERR), "the {name}");
}

fn refused(pair: &Pair) {
    let error = pair.device().read(&mut [0]).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    nobody_connected(&pair.server);
}

fn nobody_connected(server: &TcpListener) {
    server.set_nonblocking(true).unwrap();
    assert_eq!(server.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

pub(crate) fn fill(tcp: &mut TcpStream) {
    tcp.set_write_timeout(Some(Duration::from_millis(300)))
        .unwrap();
    let chunk = vec![7; 1 << 20];
    while tcp.write(&chunk).is_ok() {}
}

/// At each half: an idle flow, one that streams, one whose reader stalls either way.
#[test]
fn an_order_at_either_half_cuts_every_flow_at_both_ends() {
    for at_edge in [true, false] {
        let pair = Pair::new();
        let device_table = if at_edge {
            &pair.edge_devices
        } else {
            &pair.core_devices
        };
        let mut idle = pair.connect();
        pass(&mut idle.0, &mut idle.1, b"half a message");
        let mut stalled_server = pair.connect();
        fill(&mut stalled_server.0);
        let mut stalled_device = pair.connect();
        fill(&mut stalled_device.1);
        let mut streaming = pair.connect();
        let mut sender = streaming.0.try_clone().unwrap();
        let stream = std::thread::spawn(move || {
            let chunk = [3; 64 * 1024];
            loop {
                if let Err(error) = sender.write_all(&chunk) {
                    return error.kind();
                }
            }
        });
        let mut buffer = [0; 64 * 1024];
        for _ in 0..64 {
            streaming.1.read_exact(&mut buffer).unwrap();
        }
        order(device_table, 1, ContainLevel::Isolate);
        due(device_table);
        for (device, server) in [&mut idle, &mut stalled_server, &mut stalled_device] {
            receives_reset("device", device);
            receives_reset("server", server);
        }
        receives_reset("server", &streaming.1);
        assert_eq!(stream.join().unwrap(), ErrorKind::ConnectionReset);
        refused(&pair);
        order(device_table, 2, ContainLevel::None);
        let mut again = pair.connect();
        pass(&mut again.0, &mut again.1, b"question");
        pass(&mut again.1, &mut again.0, b"answer");
    }
}

#[test]
fn a_restricted_device_reaches_only_the_services_of_the_order() {
    let pair = Pair::new();
    let mut live = pair.connect();
    pass(&mut live.0, &mut live.1, b"before");
    stand(&pair.core_devices, 1, ContainLevel::Restrict, "pacs", 3600);
    receives_reset("device", &live.0);
    receives_reset("server", &live.1);
    refused(&pair);
    stand(&pair.core_devices, 2, ContainLevel::Restrict, "lab", 3600);
    let mut named = pair.connect();
    pass(&mut named.0, &mut named.1, b"the one that is named");
}

#[test]
fn flows_of_an_observed_device_continue() {
    let pair = Pair::new();
    let mut live = pair.connect();
    for device_table in [&pair.edge_devices, &pair.core_devices] {
        order(device_table, 1, ContainLevel::Observe);
        due(device_table);
    }
    pass(&mut live.0, &mut live.1, b"watched");
    let mut later = pair.connect();
    pass(&mut later.1, &mut later.0, b"watched too");
}

#[test]
fn after_the_lease_a_flow_forwards_nothing() {
    for at_edge in [true, false] {
        let pair = Pair::new();
        let device_table = if at_edge {
            &pair.edge_devices
        } else {
            &pair.core_devices
        };
        let (mut device, mut server) = pair.connect();
        pass(&mut device, &mut server, b"in time");
        // The lease was over before; no sweep runs here, so it is the pump that finds it.
        stand(device_table, 1, ContainLevel::None, "lab", 0);
        device.write_all(b"too late").unwrap();
        let mut received = Vec::new();
        let end = server.read_to_end(&mut received).unwrap_err();
        assert_eq!(end.kind(), ErrorKind::ConnectionReset);
        assert!(
            received.is_empty(),
            "{} bytes were forwarded",
            received.len()
        );
        refused(&pair);
    }
}

/// An order that comes while something on the way does not answer.
fn order_while_opening(
    pair: &Pair,
    device_table: &DeviceTable,
    opening: impl FnMut() -> Option<()>,
) {
    let mut device = pair.device();
    until("the flow is being opened", opening);
    order(device_table, 1, ContainLevel::Isolate);
    due(device_table);
    let error = device.read(&mut [0]).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ConnectionReset);
}

#[test]
fn a_flow_whose_tunnel_is_still_being_made_is_cut() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let pair = Setup {
        dialled: Some(silent.local_addr().unwrap()),
        ..Setup::default()
    }
    .without_timeouts()
    .start();
    silent.set_nonblocking(true).unwrap();
    let mut dialled = Vec::new();
    order_while_opening(&pair, &pair.edge_devices, || {
        silent.accept().ok().map(|accepted| dialled.push(accepted))
    });
}

#[test]
fn a_flow_whose_service_is_still_connected_to_is_cut() {
    let full = Full::new();
    let pair = Setup {
        upstream: Some(full.address),
        ..Setup::default()
    }
    .without_timeouts()
    .start();
    let device_table = &pair.core_devices;
    order_while_opening(&pair, device_table, || {
        (device_table.live_flows() > 0).then_some(())
    });
}

#[test]
fn no_tunnel_is_made_for_a_departed_device() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let pair = Setup {
        dialled: Some(silent.local_addr().unwrap()),
        ..Setup::default()
    }
    .without_timeouts()
    .start();
    let device = pair.device();
    ends_with_its_device(device, &pair.edge_devices);
}

#[test]
fn no_service_is_connected_for_a_departed_device() {
    let full = Full::new();
    let pair = Setup {
        upstream: Some(full.address),
        ..Setup::default()
    }
    .without_timeouts()
    .start();
    let device = pair.device();
    ends_with_its_device(device, &pair.core_devices);
}

/// The device resets while its flow is being opened: the attempt must not continue until its
/// timeout.
fn ends_with_its_device(device: TcpStream, device_table: &DeviceTable) {
    until("the flow is being opened", || {
        (device_table.live_flows() > 0).then_some(())
    });
    reset(device);
    until("the flow is over", || {
        (device_table.live_flows() == 0).then_some(())
    });
}

#[test]
fn what_a_device_sent_before_it_reset_arrives_though_the_core_was_still_connecting() {
    let full = Full::new();
    let pair = Setup {
        upstream: Some(full.address),
        ..Setup::default()
    }
    .start();
    declare_uncritical(&pair);
    let mut device = pair.device();
    device.write_all(LAST_BYTES).unwrap();
    let device_table = &pair.core_devices;
    until("the core connects", || {
        (device_table.live_flows() > 0).then_some(())
    });
    reset(device);
    let edge = &pair.edge_devices;
    until("the edge has seen the reset", || {
        (edge.live_flows() == 0).then_some(())
    });
    assert_eq!(
        device_table.live_flows(),
        1,
        "the core has something to deliver"
    );
    let service = full.free_capacity();
    expect_last_bytes(|| accept(&service));
}

#[test]
fn what_a_device_sent_before_it_reset_arrives_though_the_edge_was_still_dialling() {
    let between = TcpListener::bind("127.0.0.1:0").unwrap();
    let pair = Setup {
        dialled: Some(between.local_addr().unwrap()),
        ..Setup::default()
    }
    .start();
    let mut device = pair.device();
    device.write_all(LAST_BYTES).unwrap();
    let (edge, _) = between.accept().unwrap();
    reset(device);
    // The handshake was held up until now.
    let core = TcpStream::connect(pair.core).unwrap();
    splice(edge, core);
    expect_last_bytes(|| accept(&pair.server));
}

const LAST_BYTES: &[u8] = b"fire and forget";

/// One of the connections to a service forwards the device's last bytes, and then its reset.
fn expect_last_bytes(mut next: impl FnMut() -> TcpStream) {
    loop {
        let mut server = next();
        let mut received = Vec::new();
        let end = server.read_to_end(&mut received);
        if received.is_empty() {
            continue;
        }
        assert_eq!(received, LAST_BYTES);
        assert_eq!(end.unwrap_err().kind(), ErrorKind::ConnectionReset);
        return;
    }
}

/// Passes everything on both ways, resets too.
fn splice(one: TcpStream, other: TcpStream) {
    for (mut from, mut to) in [
        (one.try_clone().unwrap(), other.try_clone().unwrap()),
        (other, one),
    ] {
        std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(count @ 1..) = from.read(&mut bytes) {
                if to.write_all(&bytes[..count]).is_err() {
                    break;
                }
            }
            reset(to.try_clone().unwrap());
            to.shutdown(std::net::Shutdown::Both).unwrap_or_default();
        });
    }
}

/// A service whose queue of connections is full: connecting to it is not answered.
pub(crate) struct Full {
    pub(crate) address: SocketAddr,
    listener: TcpListener,
    queue: Vec<Socket>,
}

impl Full {
    pub(crate) fn new() -> Self {
        let listener = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        let any: SocketAddr = "127.0.0.1:0".parse().unwrap();
        listener.bind(&any.into()).unwrap();
        listener.listen(0).unwrap();
        let address = listener.local_addr().unwrap();
        let connect = || {
            let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
            socket.set_nonblocking(true).unwrap();
            // In progress, or queued.
            socket.connect(&address).unwrap_or_default();
            socket
        };
        let queue = (0..4).map(|_| connect()).collect();
        Self {
            address: address.as_socket().unwrap(),
            listener: listener.into(),
            queue,
        }
    }

    /// The listener, once the connections that fill its queue are closed: none of them takes the
    /// place of a connection that matters, and none is left that would be read until the timeout.
    fn free_capacity(self) -> TcpListener {
        drop(self.queue);
        self.listener
    }
}
