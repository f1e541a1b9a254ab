//! Requests for a flow on another tunnel that must not get it. The test plays the edge.

use std::io::{Read, Write};

use common::ids::FlowId;
use gateway_proxy::tunnel::Tunnel;
use gateway_proxy::tunnel::frame::{self, ControlFrame, FlowNumber, Open, Resume, ResumeKey};
use gateway_proxy::tunnel::receive::OpenResponse;

use crate::authority::Authority;
use crate::pair::{Pair, Setup, accept, device_tls};
use crate::refusals::{block_on, fill_until, tunnel};

fn new_open() -> Open {
    Open {
        flow: FlowId::random(),
        service: "lab".parse().unwrap(),
        protocol: "tcp".parse().unwrap(),
        source: None,
        destination: None,
        key: ResumeKey::random(),
        replay_kib: 64,
        has_other_cores: false,
    }
}

/// A pair, and what its device connects with.
fn pair() -> (Pair, std::sync::Arc<rustls::ClientConfig>) {
    let authority = Authority::new();
    let tls = device_tls(&authority.identity("device", "mon-1"));
    let pair = Setup {
        authority,
        ..Setup::default()
    }
    .start();
    (pair, tls)
}

async fn open(tunnel: &mut Tunnel, open: &Open) -> FlowNumber {
    let number = tunnel.inbox.begin().unwrap();
    tunnel
        .queue(number, &ControlFrame::Open(open.clone()))
        .unwrap();
    let answered = |tunnel: &mut Tunnel| tunnel.inbox.flow().unwrap().answer.is_some();
    fill_until(tunnel, answered).await.unwrap();
    number
}

/// What the core says to a RESUME: its answer, or why it aborts.
async fn resume(tunnel: &mut Tunnel, open: &Open, offset: u64) -> Result<OpenResponse, String> {
    let number = tunnel.inbox.begin().unwrap();
    let flow = open.flow;
    let key = open.key.clone();
    let resume = ControlFrame::Resume(Resume { flow, key, offset });
    tunnel.queue(number, &resume).unwrap();
    let over = |tunnel: &mut Tunnel| {
        let flow = tunnel.inbox.flow().unwrap();
        flow.answer.is_some() || flow.aborted.is_some()
    };
    fill_until(tunnel, over).await.unwrap();
    let flow = tunnel.inbox.flow().unwrap();
    // The answer stays: without one, bytes that follow are out of turn.
    match &flow.aborted {
        Some(reason) => Err(reason.clone()),
        None => Ok(flow.answer.clone().unwrap()),
    }
}

/// It was on its way while the edge had resumed the flow elsewhere.
// Mutation: the core leaves the tunnel that the flow is on, and ends the flow.
#[test]
fn a_late_resume_does_not_affect_a_flow_that_was_resumed_already() {
    let (pair, tls) = pair();
    block_on(async {
        let open_request = new_open();
        let mut current = tunnel(&pair, tls.clone()).await;
        let number = open(&mut current, &open_request).await;
        let mut server = accept(&pair.server);
        server.write_all(b"alarm").unwrap();
        let has_data = |tunnel: &mut Tunnel| tunnel.inbox.flow().unwrap().data.len() == 5;
        fill_until(&mut current, has_data).await.unwrap();
        current
            .queue(number, &ControlFrame::Delivered { offset: 5 })
            .unwrap();
        let token = [1; 8];
        current
            .queue(FlowNumber::CONNECTION, &ControlFrame::Ping { token })
            .unwrap();
        let answered = |tunnel: &mut Tunnel| tunnel.inbox.pong == Some(token);
        fill_until(&mut current, answered).await.unwrap();

        let mut late = tunnel(&pair, tls).await;
        let answer = resume(&mut late, &open_request, 0).await;
        assert_eq!(answer, Err("BYTES_LOST".to_owned()));

        let mut message = frame::data_header(number, 2).to_vec();
        message.extend_from_slice(b"ok");
        current.queue_plain(&message).unwrap();
        fill_until(&mut current, |_| true).await.unwrap();
        let mut received = [0; 2];
        server.read_exact(&mut received).unwrap();
        assert_eq!(received, *b"ok");
    });
}

/// The first try got no answer in time, and may have reached the server all the same.
// Mutation: the flow is found by its id alone.
#[test]
fn a_flow_that_was_opened_twice_is_resumed_where_it_was_answered() {
    let (pair, tls) = pair();
    block_on(async {
        let first = new_open();
        let second = Open {
            key: ResumeKey::random(),
            ..first.clone()
        };
        let mut tunnels = Vec::new();
        let mut servers = Vec::new();
        for open_request in [&first, &second] {
            let mut tunnel = tunnel(&pair, tls.clone()).await;
            open(&mut tunnel, open_request).await;
            tunnels.push(tunnel);
            servers.push(accept(&pair.server));
        }
        for (open_request, server) in [&first, &second].into_iter().zip(&mut servers) {
            let mut next = tunnel(&pair, tls.clone()).await;
            assert_eq!(
                resume(&mut next, open_request, 0).await,
                Ok(OpenResponse::Accepted)
            );
            server.write_all(b"x").unwrap();
            let has_data = |tunnel: &mut Tunnel| !tunnel.inbox.flow().unwrap().data.is_empty();
            fill_until(&mut next, has_data).await.unwrap();
        }
    });
}
