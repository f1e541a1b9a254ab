//! The listener's limits, with the dialer as its client.

use std::task::{Context, Waker};

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::dialer;
use crate::identity::Role;
use crate::testing::Authority;
use crate::tls::{self, ALPN_H2, ExpectedPeer, ExpiryCheck};

const LONG: Duration = Duration::from_secs(3_600);

async fn listener() -> (Listener, SocketAddr) {
    let tcp = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let listener = Listener::new("test", tcp);
    let address = listener.local_addr().unwrap();
    (listener, address)
}

#[tokio::test]
async fn a_connection_over_a_limit_is_closed_until_another_ends() {
    for limiter in [KeyedLimiter::new(1, 8), KeyedLimiter::new(8, 1)] {
        let (listener, address) = listener().await;
        let _first = TcpStream::connect(address).await.unwrap();
        let first = listener.accept(&limiter).await.unwrap();
        assert!(first.tcp.nodelay().unwrap());
        let first = Connection::new(first.tcp, (), first.permit);

        let mut second = TcpStream::connect(address).await.unwrap();
        let refused = listener.accept(&limiter).await;
        assert!(matches!(refused, Err(AcceptError::Limit(_))), "{refused:?}");
        assert!(second.read_u8().await.is_err());

        drop(first);
        let _third = TcpStream::connect(address).await.unwrap();
        listener.accept(&limiter).await.unwrap();
    }
}

#[tokio::test]
async fn a_shortage_pauses_the_listener_and_a_client_s_error_does_not() {
    let (listener, _) = listener().await;
    for (kind, pauses) in [
        (ErrorKind::OutOfMemory, true),
        (ErrorKind::ConnectionAborted, false),
    ] {
        let error = kind.into();
        let mut pause = std::pin::pin!(listener.pause_after(&error));
        let first_poll = pause.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        assert_eq!(first_poll.is_pending(), pauses, "{kind}");
    }
}

#[tokio::test]
async fn a_handshake_succeeds_with_the_dialer_and_ends_for_an_idle_client() {
    let node = Authority::new("test.ward").identity(Role::Node, "1");
    let nodes = || ExpectedPeer::of(node.id().trust_domain(), &[Role::Node]);
    let server = tls::server_config(&node, nodes(), ExpiryCheck::Checked, ALPN_H2);
    let server = Arc::new(server.unwrap());
    let client = Arc::new(tls::client_config(&node, nodes(), ALPN_H2).unwrap());
    let (listener, address) = listener().await;
    let accept = async |timeout| {
        let (tcp, _) = listener.accept_any().await.unwrap();
        handshake(tcp, Arc::clone(&server), timeout).await
    };

    let target = address.to_string();
    let (accepted, dialed) = tokio::join!(accept(LONG), dialer::connect(&target, client));
    assert_eq!(accepted.unwrap().get_ref().1.alpn_protocol(), Some(ALPN_H2));
    assert!(dialed.unwrap().get_ref().0.nodelay().unwrap());

    let _idle = TcpStream::connect(address).await.unwrap();
    let error = accept(Duration::from_millis(10)).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::TimedOut);
}

#[tokio::test]
async fn a_connection_ends_with_the_peer_s_certificate() {
    for (not_after_ms, is_read) in [(u64::MAX, true), (0, false)] {
        let (near, mut far) = tokio::io::duplex(1);
        far.write_u8(7).await.unwrap();
        let mut connection = Connection::new(near, (), ()).with_certificate_end(not_after_ms);
        assert_eq!(connection.read_u8().await.is_ok(), is_read);
    }
}
