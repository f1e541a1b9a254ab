//! Paths that fail for a while and come back, with every connection still open. TCP recovers from
//! that, and so does each flow.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use crate::authority::Authority;
use crate::pair::{Setup, TIMEOUT, until};
use crate::resume::{exchange, finish, is_reset, resumable};

/// It is not reset, and does not end.
fn receives_nothing(tcp: &mut TcpStream) {
    tcp.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
    let error = tcp.read(&mut [0]).expect_err("something was heard");
    assert_eq!(error.kind(), ErrorKind::WouldBlock);
    tcp.set_read_timeout(Some(TIMEOUT)).unwrap();
}

// Mutation: the edge leaves a tunnel that is only idle, and the server's message is lost with it.
#[test]
#[ignore = "ci: needs root"]
fn a_flow_without_replay_survives_a_pause_of_its_path() {
    let (relay, pair) = Setup::default().relayed();
    let (mut device, mut server) = pair.connect();
    exchange(&mut device, &mut server, 1);
    // A flow that keeps what it sends, and began later, shows when an edge has had enough.
    let (other_relay, other_pair) = resumable().relayed();
    let (mut other_device, mut other_server) = other_pair.connect();
    exchange(&mut other_device, &mut other_server, 1);
    if !relay.lose_packets() || !other_relay.lose_packets() {
        return;
    }
    server.write_all(b"!").unwrap();
    exchange(&mut other_device, &mut other_server, 2);
    relay.pass_packets();
    let mut received = [0];
    device.read_exact(&mut received).unwrap();
    assert_eq!(received, *b"!");
    exchange(&mut device, &mut server, 2);
    finish(device, server);
}

/// After an upgrade the core's listener belongs to another process, which does not know the flow.
// Mutation: the edge has left the tunnel before it requests to resume.
#[test]
#[ignore = "ci: needs root"]
fn a_flow_of_a_former_core_process_survives_a_pause_of_its_path() {
    let authority = Authority::new();
    let next = Setup {
        core: Some(authority.identity("gateway", "core")),
        ..Setup::default()
    }
    .start();
    let (relay, pair) = Setup {
        authority,
        ..resumable()
    }
    .relayed();
    let (mut device, mut server) = pair.connect();
    exchange(&mut device, &mut server, 1);
    until("the spare tunnel is there", || {
        (relay.connections() >= 2).then_some(())
    });
    let before = relay.connections();
    relay.lead_to(next.core);
    if !relay.lose_packets() {
        return;
    }
    until("the edge asks", || {
        (relay.connections() > before).then_some(())
    });
    receives_nothing(&mut device);
    relay.pass_packets();
    exchange(&mut device, &mut server, 2);
    finish(device, server);
}

/// As a firewall does that restarts.
// Mutation: a refused connection counts as the end of the core.
#[test]
fn a_flow_survives_a_path_that_refuses_for_a_moment() {
    let (relay, pair) = resumable().relayed();
    let (mut device, mut server) = pair.connect();
    exchange(&mut device, &mut server, 1);
    relay.refuse();
    relay.reset();
    receives_nothing(&mut device);
    relay.listen_again();
    exchange(&mut device, &mut server, 2);
    finish(device, server);
}

#[test]
#[ignore = "ci: slow"]
fn a_flow_ends_when_no_core_listens_any_more() {
    let (relay, pair) = resumable().relayed();
    let (mut device, mut server) = pair.connect();
    exchange(&mut device, &mut server, 1);
    relay.refuse();
    relay.reset();
    is_reset(&mut device);
    is_reset(&mut server);
}
