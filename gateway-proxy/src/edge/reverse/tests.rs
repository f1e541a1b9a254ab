//! A tunnel on offer, with nothing but a core's end of it.

use std::net::Ipv4Addr;

use net::identity::Role;
use net::testing::Authority;
use net::tls::{ALPN_TUNNEL, ExpectedPeer, ExpiryCheck, client_config, server_config};
use tokio::net::TcpListener;

use super::*;
use crate::admission::DeviceTable;
use crate::config::Core;
use crate::drain::Drain;
use crate::edge::{CoreHealth, Credentials};
use crate::limits::PING_TIMEOUT;
use crate::timeouts::Timeouts;
use crate::tunnel::handshake;

/// A tunnel that an edge has on offer, both ends of it.
async fn on_offer(drain: Drain) -> (OfferedTunnel, Box<Tunnel>, Box<Tunnel>) {
    let authority = Authority::new("ward.test");
    let device = authority.identity(Role::Device, "ct-1");
    let core = authority.identity(Role::Gateway, "core");
    let expected = |role| ExpectedPeer::of(authority.trust_domain(), &[role]);
    let edge_tls = client_config(&device, expected(Role::Gateway), ALPN_TUNNEL).unwrap();
    let devices = expected(Role::Device);
    let core_tls = server_config(&core, devices, ExpiryCheck::Checked, ALPN_TUNNEL).unwrap();
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let route = ReverseRoute {
        bridge: None,
        device: "ct-1".parse().unwrap(),
        protocol: "dicom".parse().unwrap(),
        target: "127.0.0.1:1".parse().unwrap(),
        core: Core {
            id: "core".parse().unwrap(),
            address: listener.local_addr().unwrap().to_string().parse().unwrap(),
        },
        service: "back".parse().unwrap(),
        user_timeout: None,
        max_delay_ms: 0,
    };
    let credentials = Credentials::default();
    credentials.replace(Arc::new(edge_tls));
    let connector = CoreConnector::new(
        &route.device,
        credentials,
        CoreHealth::new(route.core.clone()),
        Timeouts::default(),
    );
    let pool = Arc::new(TunnelPool::new(Arc::clone(&connector)));
    let accept = async {
        let (tcp, _) = listener.accept().await.unwrap();
        handshake::accept(tcp, Arc::new(core_tls), Timeouts::default().handshake)
            .await
            .unwrap()
    };
    let (taken, (at_core, _)) = tokio::join!(pool.connect_new(), accept);
    let PooledTunnel {
        mut tunnel, made, ..
    } = taken.unwrap();
    tunnel.inbox.offer();
    let offered = OfferedTunnel {
        shared: EdgeContext::new(DeviceTable::default(), Timeouts::default()),
        reverse: ReverseContext::new(route, connector),
        pool,
        made,
        drain,
        works: false,
    };
    (offered, tunnel, at_core)
}

#[tokio::test]
async fn a_draining_core_is_no_problem_of_the_route() {
    let drain = Drain::default();
    for drains in [true, false] {
        let (mut offered, mut tunnel, mut core) = on_offer(drain.clone()).await;
        if drains {
            core.go_away().unwrap();
            std::future::poll_fn(|context| core.poll_flush(context))
                .await
                .unwrap();
        }
        core.close();
        let over = offered.wait(&mut tunnel).await;
        assert_eq!(matches!(over, Ok(None)), drains, "{over:?}");
    }
}

#[tokio::test]
async fn a_ping_is_answered_by_its_own_pong_only() {
    let drain = Drain::default();
    let (offered, mut tunnel, mut core) = on_offer(drain).await;
    let earlier = offered.pool.ping(&mut tunnel).unwrap();
    exchange(&mut tunnel, &mut core).await;
    let ping = offered.pool.ping(&mut tunnel).unwrap();
    assert!(!ping.is_answered(&mut tunnel), "that was for {earlier:?}");
    exchange(&mut tunnel, &mut core).await;
    assert!(ping.is_answered(&mut tunnel));
    assert!(!ping.is_overdue(sys::clock::monotonic()));
    assert!(ping.is_overdue(sys::clock::monotonic() + PING_TIMEOUT));
}

async fn exchange(tunnel: &mut Tunnel, core: &mut Tunnel) {
    let answering = async {
        loop {
            core.read_more().await.unwrap();
        }
    };
    tokio::select! {
        received = tunnel.read_more() => received.unwrap(),
        () = answering => {}
    }
}
