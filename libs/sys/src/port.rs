//! Reserves a port of loopback for a process that will bind it later, in the demo and in tests.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicU32, Ordering};

use rustix::net::{AddressFamily, SocketFlags, SocketType, sockopt};

/// A port that the system assigns to nobody else while this exists. A process that knows it can
/// listen there, again and again, if with `SO_REUSEADDR`, as the standard library and Ward's
/// servers do.
pub struct ReservedPort {
    address: SocketAddr,
    _bound: OwnedFd,
}

impl ReservedPort {
    /// Takes one that is free. Nothing listens there: connections are refused.
    ///
    /// # Errors
    /// The kernel's answer, when loopback has no port left.
    pub fn take() -> io::Result<Self> {
        // Processes begin at different ports, and none tries a port twice in a row.
        static TRIED: AtomicU32 = AtomicU32::new(0);
        let first = std::process::id().wrapping_mul(257);
        for _ in PORTS {
            let step = first.wrapping_add(TRIED.fetch_add(1, Ordering::Relaxed));
            let offset = u16::try_from(step as usize % PORTS.len()).unwrap_or_default();
            match Self::bind(PORTS.start + offset) {
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
                bound => return bound,
            }
        }
        Err(io::ErrorKind::AddrInUse.into())
    }

    fn bind(port: u16) -> io::Result<Self> {
        let flags = SocketFlags::CLOEXEC;
        let bound = rustix::net::socket_with(AddressFamily::INET, SocketType::STREAM, flags, None)?;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        rustix::net::bind(&bound, &address)?;
        // Only after binding, which then fails where another reservation has the port.
        sockopt::set_socket_reuseaddr(&bound, true)?;
        Ok(Self {
            address,
            _bound: bound,
        })
    }

    /// Takes one that is free for as long as this process lives: for others that bind it later, and
    /// again after they were killed.
    ///
    /// # Errors
    /// As [`Self::take`].
    pub fn take_for_good() -> io::Result<SocketAddr> {
        let reserved = Self::take()?;
        let address = reserved.address;
        std::mem::forget(reserved);
        Ok(address)
    }

    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

/// Below the ephemeral ports of Linux. A process that was given an ephemeral port and binds it
/// again later, as `ward up` does, would listen there in spite of a reservation made meanwhile.
const PORTS: Range<u16> = 20_000..32_768;

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_reserved_port_is_not_ephemeral_and_cannot_be_reserved_again() {
        let reserved = ReservedPort::take().unwrap();
        let port = reserved.address().port();
        assert!(port < 32_768, "{port}");
        let again = ReservedPort::bind(port).map(|it| it.address());
        assert_eq!(again.unwrap_err().kind(), io::ErrorKind::AddrInUse);
    }

    #[test]
    fn a_kept_port_can_be_listened_at_again_and_again_and_is_not_given_away() {
        let reserved = ReservedPort::take().unwrap();
        assert!(TcpStream::connect(reserved.address()).is_err());
        for _ in 0..2 {
            let listener = TcpListener::bind(reserved.address()).unwrap();
            TcpStream::connect(reserved.address()).unwrap();
            listener.accept().unwrap();
            let second = TcpListener::bind(reserved.address()).unwrap_err();
            assert_eq!(second.kind(), io::ErrorKind::AddrInUse);
        }
        let others: Vec<_> = (0..500).map(|_| ReservedPort::take().unwrap()).collect();
        assert!(
            others
                .iter()
                .all(|other| other.address() != reserved.address())
        );
    }
}
