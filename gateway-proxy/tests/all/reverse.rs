//! Flows that a server opens towards a device: the same bytes and endings as the other way, over
//! tunnels that the device's edge has offered, and over no others.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use futures::stream::{FuturesUnordered, StreamExt};
use gateway_proxy::admission::DeviceTable;
use gateway_proxy::limits::{OFFERS_IDLE_MAX, OFFERS_PER_ROUTE_MAX, OFFERS_SPARE_MAX};
use gateway_proxy::timeouts::Timeouts;
use gateway_proxy::tunnel::frame::{self, ControlFrame, FlowNumber};
use gateway_proxy::tunnel::{Tunnel, TunnelError, TunnelRequest, handshake};
use kms_client::model::ContainLevel;

use crate::authority::Authority;
use crate::contain::{Full, allow, due, order, receives_reset};
use crate::pair::{
    NO_TIMEOUTS, Pair, SHORT, Setup, TIMEOUT, accept, device_tls, nobody, pass, reset, until,
};

fn reversed() -> Setup {
    Setup {
        reverse: Some(None),
        ..Setup::default()
    }
}

fn towards(device: SocketAddr) -> Setup {
    Setup {
        reverse: Some(Some(device)),
        ..Setup::default()
    }
}

fn server(pair: &Pair) -> TcpStream {
    let server = TcpStream::connect(pair.reverse).unwrap();
    server.set_read_timeout(Some(TIMEOUT)).unwrap();
    server.set_nodelay(true).unwrap();
    server
}

/// A server's connection, and the device's end of it.
fn connect(pair: &Pair) -> (TcpStream, TcpStream) {
    (server(pair), accept(&pair.device_server))
}

/// The most that an edge keeps, and one on its way: the next flow may be quicker than the tunnel
/// that the last one gives back.
const FEW: RangeInclusive<usize> = 1..=OFFERS_IDLE_MAX + OFFERS_SPARE_MAX + 1;

fn exchange(pair: &Pair, number: u8) {
    let (mut server, mut device) = connect(pair);
    pass(&mut server, &mut device, &[number; 100]);
    pass(&mut device, &mut server, &[number, 1]);
    // Half-closed from the server's side, the device still answers.
    server.shutdown(Shutdown::Write).unwrap();
    assert_eq!(device.read(&mut [0]).unwrap(), 0);
    pass(&mut device, &mut server, b"the last word");
    drop(device);
    assert_eq!(server.read(&mut [0]).unwrap(), 0);
}

#[track_caller]
fn is_reset(mut tcp: TcpStream) {
    let error = tcp.read(&mut [0]).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ConnectionReset);
}

#[test]
fn flow_after_flow_reaches_the_device_over_few_tunnels() {
    let (relay, pair) = reversed().relayed();
    for number in 0..30 {
        exchange(&pair, number);
    }
    let made = relay.connections();
    assert!(FEW.contains(&made), "30 flows made {made} tunnels");
}

#[test]
fn more_flows_at_a_time_than_offered_tunnels_are_forwarded() {
    let pair = reversed().start();
    let mut open: Vec<_> = (0..20).map(|_| connect(&pair)).collect();
    for (number, (server, device)) in open.iter_mut().enumerate() {
        pass(server, device, &[number as u8; 1000]);
        pass(device, server, &[number as u8; 1000]);
    }
}

#[test]
fn flows_in_both_directions_work_at_the_same_time() {
    let pair = reversed().start();
    let (mut device, mut behind) = pair.connect();
    let (mut server, mut device_server) = connect(&pair);
    pass(&mut device, &mut behind, b"to the service");
    pass(&mut server, &mut device_server, b"to the device");
    let bulk: Vec<u8> = (0..2_000_000_u32).flat_map(u32::to_be_bytes).collect();
    let sent = bulk.clone();
    let feed = std::thread::spawn(move || {
        server.write_all(&sent).unwrap();
        server.shutdown(Shutdown::Write).unwrap();
        server
    });
    let mut received = Vec::new();
    device_server.read_to_end(&mut received).unwrap();
    assert!(received == bulk, "8 MB changed on the way to the device");
    drop(feed.join().unwrap());
}

#[test]
fn a_flow_belongs_to_its_tunnel_s_thread_alone() {
    let mut pair = reversed().start();
    let (mut server, mut device) = connect(&pair);
    pass(&mut server, &mut device, b"before");
    pair.stop_listening();
    pass(&mut server, &mut device, b"to the device");
    pass(&mut device, &mut server, &[7; 100_000]);
    reset(device);
    is_reset(server);
}

#[test]
fn a_reset_is_a_reset_from_both_sides() {
    let pair = reversed().start();
    for from_server in [true, false] {
        let (mut server, mut device) = connect(&pair);
        pass(&mut server, &mut device, b"x");
        if from_server {
            reset(server);
            is_reset(device);
        } else {
            reset(device);
            is_reset(server);
        }
        exchange(&pair, 7);
    }
}

#[test]
fn an_unreachable_device_is_a_reset_and_the_tunnel_stays() {
    let (relay, pair) = towards(nobody()).relayed();
    for _ in 0..30 {
        is_reset(server(&pair));
    }
    let made = relay.connections();
    assert!(FEW.contains(&made), "30 refusals made {made} tunnels");
}

/// In front of a DICOM device that is not there.
fn dicom_without_device() -> Pair {
    Setup {
        protocol: "dicom",
        ..towards(nobody())
    }
    .without_timeouts()
    .start()
}

/// A DICOM server requests an association, and gets a transient rejection.
fn expect_rejection(pair: &Pair) {
    let mut server = server(pair);
    let mut request = vec![1, 0, 0, 0, 0, 68];
    request.resize(6 + 68, b' ');
    server.write_all(&request).unwrap();
    let mut answer = Vec::new();
    server.read_to_end(&mut answer).unwrap();
    assert_eq!(answer, [3, 0, 0, 0, 0, 4, 0, 2, 3, 1]);
}

#[test]
fn a_dicom_server_may_try_again() {
    expect_rejection(&dicom_without_device());
}

#[test]
fn idle_servers_block_no_tunnel() {
    let pair = dicom_without_device();
    let mut silent = Vec::new();
    for _ in 0..2 * (OFFERS_IDLE_MAX + OFFERS_SPARE_MAX) {
        silent.push(server(&pair));
        expect_rejection(&pair);
    }
}

#[test]
fn tunnels_that_died_are_replaced() {
    let (relay, pair) = reversed().relayed();
    exchange(&pair, 1);
    relay.reset_all();
    exchange(&pair, 2);
    relay.cut_all();
    exchange(&pair, 3);
}

#[test]
fn only_tunnels_of_the_listener_s_device_are_used() {
    let pair = Setup {
        reverse_device: "mon-2",
        ..reversed()
    }
    .start();
    is_reset(server(&pair));
    pair.device_server.set_nonblocking(true).unwrap();
    let error = pair.device_server.accept().unwrap_err();
    assert_eq!(error.kind(), ErrorKind::WouldBlock);
}

/// Offers a tunnel as the device, without an edge.
async fn offer(pair: &Pair, device: &Arc<rustls::ClientConfig>, service: &str) -> Box<Tunnel> {
    let tcp = tokio::net::TcpStream::connect(pair.core).await.unwrap();
    offer_over(tcp, device, service).await
}

async fn offer_over(
    tcp: tokio::net::TcpStream,
    device: &Arc<rustls::ClientConfig>,
    service: &str,
) -> Box<Tunnel> {
    let mut tunnel = handshake::connect(tcp, Arc::clone(device)).await.unwrap();
    let service = service.parse().unwrap();
    let offer = ControlFrame::Offer { service };
    tunnel.queue(FlowNumber::CONNECTION, &offer).unwrap();
    tunnel.inbox.offer();
    flush(&mut tunnel).await;
    tunnel
}

async fn flush(tunnel: &mut Tunnel) {
    std::future::poll_fn(|context| tunnel.poll_flush(context))
        .await
        .unwrap();
}

/// What the core wants of a tunnel on offer.
async fn next_request(tunnel: &mut Tunnel) -> Result<TunnelRequest, TunnelError> {
    let request = tokio::time::timeout(TIMEOUT, tunnel.next_request());
    request.await.unwrap()
}

/// Offers tunnels as the device; answers why the core refuses one of them.
fn offered(pair: &Pair, device: &Arc<rustls::ClientConfig>, service: &str, count: usize) -> String {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let mut tunnels: Vec<Box<Tunnel>> = Vec::new();
        for _ in 0..count {
            tunnels.push(offer(pair, device, service).await);
        }
        // The core takes them in any order: whichever it refuses is the one too many.
        let received = tunnels
            .iter_mut()
            .map(|tunnel| Box::pin(tunnel.read_more()));
        let received = futures::future::select_all(received);
        let (received, _, _) = tokio::time::timeout(TIMEOUT, received).await.unwrap();
        let error = received.unwrap_err();
        let TunnelError::Aborted(reason) = error else {
            panic!("the core said {error:?}");
        };
        reason
    })
}

#[test]
fn an_edge_learns_why_its_offer_is_refused() {
    let (pair, device) = without_certificate();
    assert_eq!(offered(&pair, &device, "bakc", 1), "SERVICE_UNKNOWN");
    let enough = OFFERS_PER_ROUTE_MAX + 1;
    assert_eq!(offered(&pair, &device, "back", enough), "OVERLOADED");
}

#[test]
fn an_expired_device_is_not_reached() {
    let authority = Authority::new();
    let expired = authority.expired("device", "mon-1");
    let pair = Setup {
        device: Some(expired),
        authority,
        ..reversed()
    }
    .start();
    is_reset(server(&pair));
}

#[test]
fn a_tunnel_whose_certificate_expires_while_offered_is_not_used() {
    let authority = Authority::new();
    let lifetime = Duration::from_secs(3);
    let ending = device_tls(&authority.identity_until("device", "mon-1", lifetime));
    let ended_ms = sys::clock::wall_ms() + lifetime.as_millis() as u64;
    let (pair, device) = without_certificate_of(authority, NO_TIMEOUTS);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut tunnel = runtime.block_on(offer(&pair, &ending, "back"));
    until("the certificate ends", || {
        (sys::clock::wall_ms() > ended_ms).then_some(())
    });
    let mut server = server(&pair);
    let over = runtime.block_on(next_request(&mut tunnel));
    assert!(matches!(over, Err(TunnelError::Ended)), "{over:?}");
    // The server's connection moves to another tunnel, under a valid certificate.
    pair.credentials.replace(device);
    let mut device = accept(&pair.device_server);
    pass(&mut server, &mut device, b"for the device");
}

/// The edge that came late has time to connect to its device.
#[test]
fn a_server_that_waited_long_for_a_tunnel_waits_for_the_answer_too() {
    let timeouts = Timeouts {
        offer: Duration::from_secs(5),
        ..NO_TIMEOUTS
    };
    let (pair, device) = without_certificate_of(Authority::new(), timeouts);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut tunnel = runtime.block_on(offer(&pair, &device, "back"));
    let mut server = server(&pair);
    let Ok(TunnelRequest::Flow(number, _)) = runtime.block_on(next_request(&mut tunnel)) else {
        panic!("the core opens no flow");
    };
    receives_nothing_for(&mut server, timeouts.offer + SHORT);
    tunnel.queue(number, &ControlFrame::OpenOk).unwrap();
    let mut data = frame::data_header(number, 4).to_vec();
    data.extend_from_slice(b"late");
    tunnel.queue_plain(&data).unwrap();
    runtime.block_on(flush(&mut tunnel));
    server.set_read_timeout(Some(TIMEOUT)).unwrap();
    let mut received = [0; 4];
    server.read_exact(&mut received).unwrap();
    assert_eq!(&received, b"late");
}

/// The edge may have connected to the device already, and be about to use that connection.
// Mutation: an edge that has received the flow before may resume it.
#[test]
fn a_flow_that_is_opened_again_has_another_key() {
    let (pair, device) = without_certificate();
    let _server = server(&pair);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let [first, second] = [(); 2].map(|()| {
        // Dropped, and so lost, before it has answered.
        let mut tunnel = runtime.block_on(offer(&pair, &device, "back"));
        match runtime.block_on(next_request(&mut tunnel)) {
            Ok(TunnelRequest::Flow(_, open)) => open,
            other => panic!("the core opens no flow: {other:?}"),
        }
    });
    assert_eq!(first.flow, second.flow);
    assert!(first.key != second.key);
}

// Mutation: edges are told apart by the device's key alone.
#[test]
fn a_flow_that_a_clone_refuses_goes_to_the_original() {
    let (pair, device) = without_certificate();
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
        let tcp = socket.connect(pair.core).await.unwrap();
        let mut clone = offer_over(tcp, &device, "back").await;
        let _server = server(&pair);
        let Ok(TunnelRequest::Flow(number, refused)) = next_request(&mut clone).await else {
            panic!("the clone gets no flow");
        };

        // Once the core refuses an offer as one too many, it has the others.
        let mut original = Vec::new();
        for _ in 0..=OFFERS_PER_ROUTE_MAX {
            original.push(offer(&pair, &device, "back").await);
        }
        let requests = original.iter_mut().map(|tunnel| next_request(tunnel));
        let mut requests: FuturesUnordered<_> = requests.collect();
        let mut request = requests.next().await.unwrap();

        // On a slow machine the core has stopped waiting for the clone, and the write may fail.
        let refusal = ControlFrame::OpenRejected {
            reason: "UPSTREAM_UNREACHABLE".to_owned(),
            retryable: true,
        };
        clone.queue(number, &refusal).unwrap();
        drop(std::future::poll_fn(|context| clone.poll_flush(context)).await);

        while request.is_err() {
            request = requests.next().await.unwrap();
        }
        assert!(matches!(request, Ok(TunnelRequest::Flow(_, open)) if open.flow == refused.flow));
    });
}

fn receives_nothing_for(server: &mut TcpStream, time: Duration) {
    server.set_read_timeout(Some(time)).unwrap();
    let error = server.read(&mut [0]).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::WouldBlock);
}

#[test]
fn offers_follow_a_renewed_certificate() {
    let authority = Authority::new();
    let renewed = device_tls(&authority.identity("device", "mon-1"));
    let (relay, pair) = Setup {
        authority,
        ..reversed()
    }
    .relayed();
    exchange(&pair, 1);
    let before = relay.connections();
    pair.credentials.replace(renewed);
    until("new tunnels are offered", || {
        (relay.connections() >= before + 2).then_some(())
    });
    exchange(&pair, 2);
}

#[test]
fn an_order_at_either_half_cuts_the_flow_at_both_ends() {
    for at_edge in [true, false] {
        let pair = reversed().start();
        let device_table = [&pair.core_devices, &pair.edge_devices][usize::from(at_edge)];
        let (mut server_end, mut device) = connect(&pair);
        pass(&mut server_end, &mut device, b"half a picture");
        order(device_table, 1, ContainLevel::Isolate);
        due(device_table);
        receives_reset("server", &server_end);
        receives_reset("device", &device);
        is_reset(server(&pair));
        pair.device_server.set_nonblocking(true).unwrap();
        let error = pair.device_server.accept().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::WouldBlock);
        order(device_table, 2, ContainLevel::None);
        exchange(&pair, 3);
    }
}

/// The device's queue is full: the edge is still connecting, and the core waits for its answer.
#[test]
fn an_order_at_either_half_cuts_a_flow_that_is_being_opened() {
    for at_edge in [true, false] {
        let full = Full::new();
        let pair = towards(full.address).without_timeouts().start();
        let server = server(&pair);
        until("the edge connects", || {
            (pair.edge_devices.live_flows() > 0).then_some(())
        });
        let device_table = [&pair.core_devices, &pair.edge_devices][usize::from(at_edge)];
        is_cut(&server, device_table);
        until("both halves are done with it", || {
            let live = pair.edge_devices.live_flows() + pair.core_devices.live_flows();
            (live == 0).then_some(())
        });
    }
}

#[test]
fn an_order_cuts_a_connection_that_waits_for_a_tunnel() {
    let pair = Setup::default().without_timeouts().start();
    let server = server(&pair);
    let device_table = &pair.core_devices;
    until("the core waits", || {
        (device_table.live_flows() > 0).then_some(())
    });
    is_cut(&server, device_table);
}

/// Without a certificate the edge offers nothing yet.
fn without_certificate() -> (Pair, Arc<rustls::ClientConfig>) {
    without_certificate_of(Authority::new(), NO_TIMEOUTS)
}

fn without_certificate_of(
    authority: Authority,
    timeouts: Timeouts,
) -> (Pair, Arc<rustls::ClientConfig>) {
    let device = device_tls(&authority.identity("device", "mon-1"));
    let setup = Setup {
        authority,
        enrolled: false,
        timeouts,
        ..reversed()
    };
    (setup.start(), device)
}

#[test]
fn a_departed_server_does_not_wait_for_a_tunnel() {
    let (pair, device) = without_certificate();
    let aborted = server(&pair);
    let device_table = &pair.core_devices;
    until("the core waits", || {
        (device_table.live_flows() > 0).then_some(())
    });
    reset(aborted);
    until("it waits no more", || {
        (device_table.live_flows() == 0).then_some(())
    });
    // Nothing is opened for it once there are tunnels: the device sees the next one first.
    pair.credentials.replace(device);
    exchange(&pair, 1);
}

#[test]
fn a_server_that_leaves_while_its_flow_is_opened_ends_the_flow() {
    let full = Full::new();
    let pair = towards(full.address).without_timeouts().start();
    let going = server(&pair);
    let live = || pair.edge_devices.live_flows() + pair.core_devices.live_flows();
    until("both halves have it", || (live() == 2).then_some(()));
    reset(going);
    until("neither has it", || (live() == 0).then_some(()));
}

/// Its lease has ended, and no sweep has cut its flows yet.
#[test]
fn a_device_whose_lease_has_ended_is_not_reached_by_a_waiting_server() {
    let (pair, device) = without_certificate();
    let late = server(&pair);
    let device_table = &pair.core_devices;
    until("the core waits", || {
        (device_table.live_flows() > 0).then_some(())
    });
    allow(device_table, 2, Duration::ZERO);
    pair.credentials.replace(device);
    is_reset(late);
    allow(device_table, 3, TIMEOUT * 10);
    exchange(&pair, 1);
}

#[test]
fn a_silently_dead_tunnel_costs_no_more_than_the_wait_for_one() {
    let setup = Setup {
        timeouts: Timeouts {
            offer: SHORT,
            offer_answer: SHORT,
            ..NO_TIMEOUTS
        },
        ..reversed()
    };
    let (relay, pair) = setup.relayed();
    until("a flow has come through", || {
        drop(server(&pair));
        pair.device_server.set_nonblocking(true).unwrap();
        pair.device_server.accept().ok()
    });
    relay.fall_silent();
    is_reset(server(&pair));
}

/// The edge says so while the core still listens, and the tunnel stays.
#[test]
fn a_device_that_does_not_answer_is_reported_in_time() {
    let full = Full::new();
    let setup = Setup {
        timeouts: Timeouts {
            device_connect: SHORT,
            ..NO_TIMEOUTS
        },
        ..towards(full.address)
    };
    let pair = setup.start();
    let begun = sys::clock::monotonic();
    is_reset(server(&pair));
    assert!(begun.elapsed() >= SHORT);
}

#[test]
fn a_drain_does_not_wait_for_a_tunnel() {
    let mut pair = Setup::default().without_timeouts().start();
    let waiting = server(&pair);
    let device_table = pair.core_devices.clone();
    until("the core waits", || {
        (device_table.live_flows() > 0).then_some(())
    });
    assert_eq!(pair.drain_core(), 0);
    is_reset(waiting);
}

/// An order cuts the flow at once, not when its opening times out.
fn is_cut(server: &TcpStream, device_table: &DeviceTable) {
    order(device_table, 1, ContainLevel::Isolate);
    due(device_table);
    receives_reset("server", server);
}
