//! What listeners give their connections, and how local connections end.

use super::*;

#[test]
fn a_port_in_use_is_refused() {
    let first = listen_local("127.0.0.1:0".parse().unwrap()).unwrap();
    let again = listen_local(first.local_addr().unwrap());
    assert_eq!(again.unwrap_err().kind(), io::ErrorKind::AddrInUse);
}

#[tokio::test]
async fn accepted_connections_inherit_the_options() {
    let listener = listen_local("127.0.0.1:0".parse().unwrap()).unwrap();
    let listener = tokio::net::TcpListener::from_std(listener).unwrap();
    let address = listener.local_addr().unwrap();
    let (_client, accepted) = tokio::join!(TcpStream::connect(address), listener.accept());
    let (accepted, _) = accepted.unwrap();
    let options = SockRef::from(&accepted);
    assert!(options.tcp_nodelay().unwrap());
    assert!(options.keepalive().unwrap());
    assert_eq!(options.tcp_keepalive_time().unwrap(), KEEPALIVE_IDLE);
    assert_eq!(options.tcp_user_timeout().unwrap(), None);
    assert!(options.out_of_band_inline().unwrap());
    assert_eq!(options.linger().unwrap(), Some(std::time::Duration::ZERO));
}

/// How long an idle peer that answers no probe keeps the connection.
fn keepalive_timeout(tcp: &TcpStream) -> Duration {
    let options = SockRef::from(tcp);
    let idle = options.tcp_keepalive_time().unwrap();
    idle + options.tcp_keepalive_interval().unwrap() * options.tcp_keepalive_retries().unwrap()
}

/// Mutation: an idle minute ends a device, whatever its route says.
#[tokio::test]
async fn the_keepalive_time_follows_the_route() {
    let listener = listen_local("127.0.0.1:0".parse().unwrap()).unwrap();
    let listener = tokio::net::TcpListener::from_std(listener).unwrap();
    let address = listener.local_addr().unwrap();
    let (_client, accepted) = tokio::join!(TcpStream::connect(address), listener.accept());
    let local = LocalConnection::accepted(accepted.unwrap().0);
    assert!(keepalive_timeout(local.tcp()) >= LOCAL_USER_TIMEOUT);
    let mut local = Some(local);
    for seconds in [10, 60, 90, 3_600, 604_800] {
        let user_timeout = Duration::from_secs(seconds);
        let options = LocalOptions::new(protocols::protocol::Protocol::Hl7, Some(user_timeout));
        let held = local.take().unwrap().with(options);
        let limit = keepalive_timeout(held.tcp());
        assert!(
            (user_timeout..=user_timeout * 11 / 10).contains(&limit),
            "{limit:?}"
        );
        local = Some(held);
    }
    let listener = listen_tunnels("127.0.0.1:0".parse().unwrap()).unwrap();
    let listener = tokio::net::TcpListener::from_std(listener).unwrap();
    let address = listener.local_addr().unwrap();
    let (edge, core) = tokio::join!(connect_tunnel(address), listener.accept());
    // The core waits longer than an edge that tries another tunnel.
    assert_eq!(keepalive_timeout(&edge.unwrap()), TUNNEL_IDLE_TIMEOUT);
    assert!(keepalive_timeout(&core.unwrap().0) >= TUNNEL_USER_TIMEOUT);
}

#[tokio::test]
async fn a_connection_counts_as_reset_once_nothing_of_it_is_unread() {
    for left in [false, true] {
        let listener = listen_local("127.0.0.1:0".parse().unwrap()).unwrap();
        let listener = tokio::net::TcpListener::from_std(listener).unwrap();
        let address = listener.local_addr().unwrap();
        let (client, accepted) = tokio::join!(TcpStream::connect(address), listener.accept());
        let local = LocalConnection::accepted(accepted.unwrap().0);
        let mut client = client.unwrap();
        assert!(local.check().is_ok());
        if left {
            tokio::io::AsyncWriteExt::write_all(&mut client, b"x")
                .await
                .unwrap();
        }
        reset(&client);
        drop(client);
        // It takes no error out of the socket, as `failed` does.
        local.tcp().ready(Interest::ERROR).await.unwrap();
        if left {
            local.check().unwrap();
        } else {
            local.check().unwrap_err();
            // Also when the error was taken.
            local.reset_by_peer().await;
        }
    }
}

/// Mutation: `Listener` that gives early connections no options.
#[tokio::test]
async fn a_dropped_connection_is_reset_and_a_closed_one_is_not() {
    for (clean, early) in [(true, false), (false, false), (true, true), (false, true)] {
        let address = "127.0.0.1:0".parse().unwrap();
        let listening = if early {
            let tcp = listen_tunnels(address).unwrap();
            let early = Some(SocketKind::Local);
            BoundListener { tcp, early }
        } else {
            listen_local(address).unwrap().into()
        };
        let listener = crate::socket::listener::Listener::new(listening).unwrap();
        let address = listener.local_addr().unwrap();
        let (client, accepted) = tokio::join!(TcpStream::connect(address), listener.next());
        let local = LocalConnection::accepted(accepted.tcp);
        if clean {
            local.close().unwrap();
        } else {
            drop(local);
        }
        let mut client = client.unwrap();
        let mut byte = [0];
        let read = tokio::io::AsyncReadExt::read(&mut client, &mut byte).await;
        match (clean, read) {
            (true, Ok(0)) => {}
            (false, Err(error)) if error.kind() == io::ErrorKind::ConnectionReset => {}
            (_, read) => panic!("clean: {clean}, the peer saw {read:?}"),
        }
    }
}
