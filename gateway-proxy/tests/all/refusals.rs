//! Who gets nothing, and what a device sees of it: a connection that is reset, and a server that
//! was never connected to.

use std::future::poll_fn;
use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;

use common::ids::FlowId;
use gateway_proxy::limits::HANDSHAKES_MAX;
use gateway_proxy::socket::ReadMode;
use gateway_proxy::tunnel::frame::{self, ControlFrame, FlowNumber, Open, ResumeKey};
use gateway_proxy::tunnel::receive::OpenResponse;
use gateway_proxy::tunnel::{Tunnel, handshake};
use net::crypto_provider::provider;
use net::identity::Role;
use net::tls::{ALPN_H2, ExpectedPeer, client_config, server_name};
use rustix::process::{Resource, getrlimit, setrlimit};
use socket2::{Domain, Socket, Type};

use crate::authority::{Authority, TRUST_DOMAIN};
use crate::pair::{Pair, Setup, TIMEOUT, device_tls, nobody, pass, until};

/// The device is reset and the server receives nothing, also when the device sends at once: its
/// bytes are on their way by the time that the core rejects the flow.
#[track_caller]
fn refused(pair: &Pair) {
    for payload in ["", "a message"] {
        let mut device = pair.device();
        device.write_all(payload.as_bytes()).unwrap();
        let error = device.read(&mut [0]).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ConnectionReset, "{payload:?}");
    }
    not_connected(&pair.server);
}

fn not_connected(server: &TcpListener) {
    server.set_nonblocking(true).unwrap();
    assert_eq!(server.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[test]
fn a_refusing_server_is_a_reset_connection() {
    let pair = Setup {
        upstream: Some(nobody()),
        ..Setup::default()
    }
    .start();
    refused(&pair);
    refused(&pair);
}

/// Clients that connect and send nothing, and those that begin a message and never finish it.
// Mutation: an idle client takes a permit, or one address takes all of them.
#[test]
fn idle_connections_block_no_gateway() {
    for payload in ["", "\x16"] {
        idle_clients_block_nobody(payload);
    }
}

fn idle_clients_block_nobody(payload: &str) {
    // Both ends of each are in this process.
    let files = 4 * HANDSHAKES_MAX as u64;
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.current.map(|now| now.max(files));
    setrlimit(Resource::Nofile, limit).unwrap();
    let pair = Setup::default().without_timeouts().start();
    let clients: Vec<_> = (0..HANDSHAKES_MAX + 8)
        .map(|_| {
            let mut client = connect_from([127, 0, 0, 66], pair.core);
            client.write_all(payload.as_bytes()).unwrap();
            client
        })
        .collect();
    let (mut device, mut server) = pair.connect();
    pass(&mut device, &mut server, b"a device with something to say");
    drop(clients);
}

/// Connects from an address that the pair's own connections do not come from.
fn connect_from(address: [u8; 4], to: SocketAddr) -> TcpStream {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.bind(&SocketAddr::from((address, 0)).into()).unwrap();
    socket.connect(&to.into()).unwrap();
    socket.into()
}

#[test]
fn an_unknown_service_and_a_forbidden_device_are_refused() {
    refused(
        &Setup {
            service: "elsewhere",
            ..Setup::default()
        }
        .start(),
    );
    refused(
        &Setup {
            allowed: "mon-2",
            ..Setup::default()
        }
        .start(),
    );
}

// Mutation: a flow that the core has rejected without a reason is tried again for a minute.
#[test]
fn a_device_certificate_must_be_of_this_cluster_and_in_time() {
    let foreign = Authority::new().identity("device", "mon-1");
    refused(
        &Setup {
            device: Some(foreign),
            ..Setup::default()
        }
        .start(),
    );
    let authority = Authority::new();
    let expired = authority.expired("device", "mon-1");
    refused(
        &Setup {
            device: Some(expired),
            authority,
            ..Setup::default()
        }
        .start(),
    );
    let authority = Authority::new();
    let app = authority.identity("app", "mon-1");
    refused(
        &Setup {
            device: Some(app),
            authority,
            ..Setup::default()
        }
        .start(),
    );
}

#[test]
fn a_core_must_have_the_configured_identity() {
    let authority = Authority::new();
    let other = authority.identity("gateway", "core-2");
    refused(
        &Setup {
            core: Some(other),
            authority,
            ..Setup::default()
        }
        .start(),
    );
    let authority = Authority::new();
    let device = authority.identity("device", "core");
    refused(
        &Setup {
            core: Some(device),
            authority,
            ..Setup::default()
        }
        .start(),
    );
    let foreign = Authority::new().identity("gateway", "core");
    refused(
        &Setup {
            core: Some(foreign),
            ..Setup::default()
        }
        .start(),
    );
    let authority = Authority::new();
    let expired = authority.expired("gateway", "core");
    refused(
        &Setup {
            core: Some(expired),
            authority,
            ..Setup::default()
        }
        .start(),
    );
}

#[test]
fn no_connection_is_made_without_a_flow() {
    let (relay, pair) = Setup::default().relayed();
    let (mut device, mut server) = pair.connect();
    pass(&mut device, &mut server, b"the first flow");
    until("there is a spare tunnel", || {
        (relay.connections() > 1).then_some(())
    });
    // This flow is the next connection, whichever tunnel it takes.
    let (mut second, mut its_server) = pair.connect();
    pass(&mut second, &mut its_server, b"another flow");
    not_connected(&pair.server);
}

#[test]
fn without_a_certificate_the_core_sends_nothing() {
    let authority = Authority::new();
    let known = authority.identity("device", "mon-1");
    let pair = Setup {
        authority,
        ..Setup::default()
    }
    .start();
    let with_certificate = device_tls(&known);
    let mut without = rustls::ClientConfig::clone(&with_certificate);
    without.client_auth_cert_resolver = no_certificate();
    assert_eq!(bytes_from_core(&pair, Arc::new(without)), 0);
    let core = ExpectedPeer::of(TRUST_DOMAIN, &[Role::Gateway]);
    let other_protocol = client_config(&known, core, ALPN_H2).unwrap();
    assert_eq!(bytes_from_core(&pair, Arc::new(other_protocol)), 0);
    // The positive control: with the certificate, the same core answers.
    let answer = open_flow(&pair, with_certificate, "lab");
    assert_eq!(answer, OpenResponse::Accepted);
}

#[test]
fn bytes_that_are_not_tls_get_at_most_an_alert() {
    let pair = Pair::new();
    let mut tcp = TcpStream::connect(pair.core).unwrap();
    tcp.set_read_timeout(Some(TIMEOUT)).unwrap();
    tcp.write_all(b"GET / HTTP/1.1\r\nHost: core\r\n\r\n")
        .unwrap();
    let mut answer = Vec::new();
    // Either the end or a reset, since the core closes with bytes unread.
    tcp.read_to_end(&mut answer).unwrap_or_default();
    assert!(answer.len() <= 7, "an alert at most, not {answer:?}");
}

#[test]
#[ignore = "ci: slow"]
fn a_rejection_has_a_reason_and_leaves_the_tunnel_usable() {
    let authority = Authority::new();
    let tls = device_tls(&authority.identity("device", "mon-1"));
    let pair = Setup {
        authority,
        ..Setup::default()
    }
    .start();
    block_on(async {
        let mut tunnel = tunnel(&pair, tls).await;
        let (number, answer) = open(&mut tunnel, "elsewhere").await;
        let reason = "SERVICE_UNKNOWN".to_owned();
        assert_eq!(
            answer,
            OpenResponse::Rejected {
                reason,
                retryable: false
            }
        );
        // What was pipelined behind the OPEN is stale now, and must go nowhere.
        let mut stale = frame::data_header(number, 5).to_vec();
        stale.extend_from_slice(b"stale");
        tunnel.queue_plain(&stale).unwrap();
        tunnel.inbox.end();
        let (_, answer) = open(&mut tunnel, "lab").await;
        assert_eq!(answer, OpenResponse::Accepted);
        drop(tunnel);
    });
    let mut received = Vec::new();
    let mut server = crate::pair::accept(&pair.server);
    server.read_to_end(&mut received).unwrap_err();
    assert_eq!(received, b"", "stale bytes reached the service");
}

#[test]
fn an_edge_that_breaks_the_rules_loses_its_tunnel() {
    let authority = Authority::new();
    let tls = device_tls(&authority.identity("device", "mon-1"));
    let pair = Setup {
        authority,
        ..Setup::default()
    }
    .start();
    for bytes in [
        // A second OPEN_OK, which only the core sends; an unknown type; bytes after FIN.
        wire(&[ControlFrame::OpenOk]),
        vec![99, 0, 0, 0, 0, 0, 0, 1],
        wire(&[
            ControlFrame::Fin { offset: 0 },
            ControlFrame::Fin { offset: 0 },
        ]),
        wire(&[ControlFrame::Ack { offset: 77 }]),
    ] {
        let tls = Arc::clone(&tls);
        let lost = block_on(async {
            let mut tunnel = tunnel(&pair, tls).await;
            open(&mut tunnel, "lab").await;
            tunnel.queue_plain(&bytes).unwrap();
            fill_until(&mut tunnel, |_| false).await
        });
        assert!(lost.is_err(), "{bytes:?}");
        let mut server = crate::pair::accept(&pair.server);
        let reset = server.read(&mut [0]).unwrap_err();
        assert_eq!(reset.kind(), ErrorKind::ConnectionReset, "{bytes:?}");
    }
}

/// Nobody has delivered the end of a stream that has not ended.
// Mutation: behind the edge's FIN any last ACK is as good as the right one.
#[test]
fn an_edge_that_acknowledges_what_was_never_sent_has_not_finished_its_flow() {
    let authority = Authority::new();
    let tls = device_tls(&authority.identity("device", "mon-1"));
    let pair = Setup {
        authority,
        ..Setup::default()
    }
    .start();
    let bytes = wire(&[
        ControlFrame::Fin { offset: 0 },
        ControlFrame::Ack { offset: 77 },
    ]);
    block_on(async {
        let mut tunnel = tunnel(&pair, tls).await;
        open(&mut tunnel, "lab").await;
        tunnel.queue_plain(&bytes).unwrap();
        fill_until(&mut tunnel, |_| false).await.unwrap_err();
    });
    let server = crate::pair::accept(&pair.server);
    // A clean end leaves it half open.
    until("the server is reset", || server.take_error().unwrap());
}

fn wire(controls: &[ControlFrame]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for control in controls {
        frame::write(FlowNumber(1), control, &mut bytes);
    }
    bytes
}

pub(crate) fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap()
        .block_on(async { tokio::time::timeout(TIMEOUT, work).await.unwrap() })
}

pub(crate) async fn tunnel(pair: &Pair, tls: Arc<rustls::ClientConfig>) -> Box<Tunnel> {
    let tcp = tokio::net::TcpStream::connect(pair.core).await.unwrap();
    handshake::connect(tcp, tls).await.unwrap()
}

fn open_flow(pair: &Pair, tls: Arc<rustls::ClientConfig>, service: &str) -> OpenResponse {
    block_on(async {
        let mut tunnel = tunnel(pair, tls).await;
        open(&mut tunnel, service).await.1
    })
}

pub(crate) async fn open(tunnel: &mut Tunnel, service: &str) -> (FlowNumber, OpenResponse) {
    let number = tunnel.inbox.begin().unwrap();
    let open = Open {
        flow: FlowId::random(),
        service: service.parse().unwrap(),
        protocol: "tcp".parse().unwrap(),
        source: None,
        destination: None,
        key: ResumeKey::random(),
        replay_kib: 0,
        has_other_cores: false,
    };
    tunnel.queue(number, &ControlFrame::Open(open)).unwrap();
    fill_until(tunnel, |tunnel| {
        tunnel.inbox.flow().unwrap().answer.is_some()
    })
    .await
    .unwrap();
    (number, tunnel.inbox.flow().unwrap().answer.clone().unwrap())
}

pub(crate) async fn fill_until(
    tunnel: &mut Tunnel,
    done: impl Fn(&mut Tunnel) -> bool,
) -> Result<(), gateway_proxy::tunnel::TunnelError> {
    poll_fn(|context| tunnel.poll_flush(context)).await?;
    while !done(tunnel) {
        poll_fn(|context| tunnel.poll_fill(context, ReadMode::WhenReady)).await?;
    }
    Ok(())
}

/// What the core says inside TLS before it gives up.
fn bytes_from_core(pair: &Pair, tls: Arc<rustls::ClientConfig>) -> usize {
    let mut connection = rustls::ClientConnection::new(tls, server_name()).unwrap();
    let mut tcp = TcpStream::connect(pair.core).unwrap();
    tcp.set_read_timeout(Some(TIMEOUT)).unwrap();
    let mut stream = rustls::Stream::new(&mut connection, &mut tcp);
    let mut buffer = [0; 64];
    until("the core gives up", || match stream.read(&mut buffer) {
        Ok(count) => Some(count),
        Err(_) => Some(0),
    })
}

fn no_certificate() -> Arc<dyn rustls::client::ResolvesClientCert> {
    rustls::ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_root_certificates(rustls::RootCertStore::empty())
        .with_no_client_auth()
        .client_auth_cert_resolver
}
