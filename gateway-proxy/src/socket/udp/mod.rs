//! UDP outside of the tunnel. A session is a pair of addresses and ports, and the local connection
//! of one flow; `flow/datagrams.rs` forwards it.
//!
//! ```text
//!  client ──▶ port ──▶ queue ──▶ flow ══ tunnel ══ flow ──▶ connected socket ──▶ server
//!  client ◀── port ◀──────────── flow ══ tunnel ══ flow ◀── queue ◀── connected socket
//! ```

mod drops;
mod host_name;
pub(crate) mod known_sources;
mod persistent;
mod port;
mod queue;
pub mod record;
mod repetitions;
mod route_limits;
mod session;
mod source_port;

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsFd;
use std::task::{Context, Poll, ready};

pub use port::{Port, PortReader};
pub(crate) use port::{Router, SessionRoute};
pub(crate) use queue::Backlog;
use rustix::net::sockopt::set_socket_recv_buffer_size_force;
pub(crate) use session::{Session, SessionOptions};
use socket2::{Domain, SockRef, Socket, Type};
use sys::udp::{BATCH, Datagram};
use tokio::io::Interest;

use super::{bind_freely, transparent};
use crate::buffers;
use crate::config::AddressKind;
use crate::limits::UDP_BUFFER_BYTES;

/// Binds a socket. It has no `SO_REUSEADDR`, with which another program could bind the same port
/// and receive its datagrams.
///
/// # Errors
/// As [`super::listen`].
pub fn bind(address: SocketAddr, kind: AddressKind) -> io::Result<UdpSocket> {
    let socket = unbound(address, kind)?;
    socket.bind(&address.into())?;
    Ok(socket.into())
}

fn unbound(address: SocketAddr, kind: AddressKind) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, None)?;
    socket.set_nonblocking(true)?;
    // Only with CAP_NET_ADMIN can it exceed net.core.rmem_max.
    if set_socket_recv_buffer_size_force(&socket, UDP_BUFFER_BYTES).is_err() {
        socket.set_recv_buffer_size(UDP_BUFFER_BYTES)?;
    }
    socket.set_send_buffer_size(UDP_BUFFER_BYTES)?;
    sys::udp::enable_timestamps(&socket)?;
    allow(&socket, address, kind)?;
    Ok(socket)
}

/// Allows a socket to have an address of this kind.
pub(crate) fn allow(socket: &impl AsFd, address: SocketAddr, kind: AddressKind) -> io::Result<()> {
    let socket = SockRef::from(socket);
    match kind {
        AddressKind::Own => Ok(()),
        AddressKind::Floating => bind_freely(&socket, address),
        AddressKind::Transparent => transparent::allow(&socket, address.is_ipv4()),
    }
}

/// The clock of records and limits. It includes the time that the host sleeps.
pub(crate) fn now_ms() -> u64 {
    u64::try_from(sys::clock::boottime().as_millis()).unwrap_or(u64::MAX)
}

/// Receives one batch. Pending when the socket is empty, which may be after some datagrams: a
/// batch that is not full shows that without another system call.
fn poll_batch(
    socket: &tokio::net::UdpSocket,
    context: &mut Context<'_>,
    mut each: impl FnMut(Datagram<'_>),
) -> Poll<io::Result<()>> {
    loop {
        ready!(socket.poll_recv_ready(context))?;
        let received = socket.try_io(Interest::READABLE, || {
            match buffers::with_plain(|buffer| sys::udp::receive(socket, buffer, &mut each))? {
                BATCH => Ok(()),
                _ => Err(io::ErrorKind::WouldBlock.into()),
            }
        });
        match received {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            received => return Poll::Ready(received),
        }
    }
}
