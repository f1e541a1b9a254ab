//! Plain text, past an unreachable core: only under an order, and no longer than that. How such
//! flows end is compared in `endings`.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use gateway_proxy::admission::ContainmentState;
use kms_client::model::ContainLevel;
use net::identity::{Identity, Role};
use net::tls::{ALPN_TUNNEL, ExpectedPeer, ExpiryCheck, server_config};
use rustls::{ServerConnection, StreamOwned};

use crate::authority::{Authority, TRUST_DOMAIN};
use crate::enforce::until_reset;
use crate::pair::{Pair, Setup, accept, nobody, order, pass, reset, usual};

/// A pair whose core has ended.
fn in_plain() -> Pair {
    let setup = Setup {
        plain: true,
        dialled: Some(nobody()),
        ..Setup::default()
    };
    setup.start()
}

fn is_reset(mut tcp: &TcpStream) -> bool {
    let read = tcp.read(&mut [0]);
    read.is_err_and(|error| error.kind() == ErrorKind::ConnectionReset)
}

/// Has the device connect, which must be reset, while the server gets no connection.
fn refused(pair: &Pair) {
    assert!(is_reset(&pair.device()));
    pair.server.set_nonblocking(true).unwrap();
    let nobody = pair.server.accept().unwrap_err();
    assert_eq!(nobody.kind(), ErrorKind::WouldBlock);
}

// Mutation: a flow's pass is not held to the order any more once it has connected.
#[test]
fn a_flow_is_forwarded_in_plain_text_while_the_order_is_in_force() {
    let pair = in_plain();
    let (mut device, mut server) = pair.connect();
    pass(&mut device, &mut server, b"\x0bMSH|\x1c\r");
    pass(&mut server, &mut device, &[7; 300_000]);
    pair.edge_devices.set_policies(usual()).unwrap();
    assert!(is_reset(&device) && is_reset(&server));
    refused(&pair);
    pair.edge_devices.set_policies(order()).unwrap();
    drop(pair.connect());
}

// Mutation: the order admits flows of a contained device.
#[test]
fn a_contained_device_never_goes_in_plain_text() {
    let pair = in_plain();
    let (device, server) = pair.connect();
    let isolated = ContainmentState {
        revision: 1,
        epoch: 1,
        level: ContainLevel::Isolate,
        allowance: Duration::from_secs(3_600),
        ..ContainmentState::default()
    };
    pair.edge_devices.apply(&"mon-1".parse().unwrap(), isolated);
    assert!(is_reset(&device) && is_reset(&server));
    refused(&pair);
}

// Mutation: plain text whenever there is an order.
#[test]
fn a_reachable_core_forwards_everything() {
    let setup = Setup {
        plain: true,
        ..Setup::default()
    };
    let pair = setup.start();
    let (mut device, mut server) = pair.connect();
    pass(&mut device, &mut server, b"sealed");
    assert_eq!(
        pair.core_devices.live_flows(),
        1,
        "it went through the core"
    );
}

/// A core that resets each tunnel when the first frame has come, until the process ends.
fn resetting_core(identity: &Identity) -> SocketAddr {
    let devices = ExpectedPeer::of(TRUST_DOMAIN, &[Role::Device]);
    let tls = server_config(identity, devices, ExpiryCheck::Checked, ALPN_TUNNEL).unwrap();
    let tls = Arc::new(tls);
    let core = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = core.local_addr().unwrap();
    std::thread::spawn(move || {
        for tunnel in core.incoming() {
            let session = ServerConnection::new(Arc::clone(&tls)).unwrap();
            let mut tunnel = StreamOwned::new(session, tunnel.unwrap());
            std::thread::spawn(move || {
                // The edge may have given it up.
                tunnel.read(&mut [0]).unwrap_or_default();
                reset(tunnel.sock);
            });
        }
    });
    address
}

/// The device has reset before the tunnel is lost, and the flow continues in plain text.
// Mutation: the wait for the device's acknowledgement takes the error out of its socket. It does so
// in half of the cases.
#[test]
fn a_device_s_reset_is_passed_on_although_a_tunnel_was_lost_before() {
    let authority = Authority::new();
    let core = resetting_core(&authority.identity("gateway", "core"));
    let pair = Setup {
        authority,
        dialled: Some(core),
        plain: true,
        ..Setup::default()
    }
    .start();
    for _ in 0..16 {
        let mut device = pair.device();
        device.write_all(b"half a message").unwrap();
        reset(device);
        assert_eq!(until_reset(&mut accept(&pair.server)), b"half a message");
    }
}
