//! Binds the port of a listener, exclusively. The node does it once for each listener, when it
//! starts.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};

use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::TcpListener;

use crate::config::HostPort;
use crate::limits::LISTEN_BACKLOG;

/// A bound port, not yet served.
pub(crate) struct Bound {
    pub(crate) listener: TcpListener,
    /// The requested address, with the port that the system chose.
    pub(crate) address: HostPort,
}

#[derive(Debug)]
pub(crate) struct BindError {
    /// `api`, `peer`, `join` or `ops`.
    pub(crate) listener: &'static str,
    pub(crate) address: HostPort,
    /// The system's error: `AddrInUse` when another process has the port.
    pub(crate) source: io::Error,
}

pub(crate) fn bind(name: &'static str, address: &HostPort) -> Result<Bound, BindError> {
    let failed = |source: io::Error| BindError {
        listener: name,
        address: address.clone(),
        source,
    };
    let resolved = resolve(address).map_err(failed)?;
    let listener = open(resolved).map_err(failed)?;
    let port = listener.local_addr().map_err(failed)?.port();
    Ok(Bound {
        listener,
        address: address.with_port(port),
    })
}

fn resolve(address: &HostPort) -> io::Result<SocketAddr> {
    address
        .to_string()
        .to_socket_addrs()?
        .next()
        .ok_or_else(|| io::Error::new(io::ErrorKind::AddrNotAvailable, "the name has no address"))
}

/// `SO_REUSEADDR` lets a restarted node bind a port that has connections in TIME_WAIT. On Linux it
/// never lets two listeners share a port; `SO_REUSEPORT` would, and stays off.
fn open(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(
        Domain::for_address(address),
        Type::STREAM,
        Some(Protocol::TCP),
    )?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(LISTEN_BACKLOG.cast_signed())?;
    TcpListener::from_std(socket.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_port_of_another_process_fails_as_in_use() {
        let first = bind("api", &"127.0.0.1:0".parse().unwrap()).unwrap();
        let second = bind("api", &first.address);
        let refused = second.err().unwrap();
        assert_eq!(refused.listener, "api");
        assert_eq!(refused.source.kind(), io::ErrorKind::AddrInUse);
    }

    #[tokio::test]
    async fn an_address_of_another_machine_fails_as_unavailable() {
        // 192.0.2.0/24 is reserved for documentation (RFC 5737): no machine has it.
        let bound = bind("join", &"192.0.2.1:0".parse().unwrap());
        let refused = bound.err().unwrap();
        assert_eq!(refused.source.kind(), io::ErrorKind::AddrNotAvailable);
    }
}
