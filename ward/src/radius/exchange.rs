//! Sends one RADIUS request over UDP, and waits for its answer.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use ring::rand::{SystemRandom, generate};
use tokio::net::UdpSocket;
use tokio::time::timeout;

use super::packet::Packet;
use super::settings::Secret;

/// A peer with another secret does not answer, so that is a timeout too.
pub(super) async fn exchange(
    peer: SocketAddr,
    secret: &Secret,
    request: &Packet,
) -> io::Result<Packet> {
    let any: IpAddr = match peer {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(peer).await?;

    let random = generate(&SystemRandom::new());
    let random = random.map_err(|_| io::Error::other("the system has no random numbers"))?;
    let request = request.encode(secret, random.expose());

    for _ in 0..ATTEMPTS {
        socket.send(&request).await?;

        if let Ok(answer) = timeout(ANSWER_WAIT, receive(&socket, &request, secret)).await {
            return answer;
        }
    }
    Err(io::ErrorKind::TimedOut.into())
}

async fn receive(socket: &UdpSocket, request: &[u8], secret: &Secret) -> io::Result<Packet> {
    let mut datagram = vec![0; DATAGRAM_BYTES_MAX];

    loop {
        let length = socket.recv(&mut datagram).await?;

        if let Some(answer) = Packet::decode(&datagram[..length], request, secret) {
            return Ok(answer);
        }
    }
}

const ATTEMPTS: usize = 3;

/// FreeRADIUS delays a rejection by one second.
const ANSWER_WAIT: Duration = Duration::from_millis(1500);

/// RFC 2865 §3.
const DATAGRAM_BYTES_MAX: usize = 4096;
