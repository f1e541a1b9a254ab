//! Reserves a port of loopback for a process that will bind it later, in the demo and in tests.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;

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
        let flags = SocketFlags::CLOEXEC;
        let bound = rustix::net::socket_with(AddressFamily::INET, SocketType::STREAM, flags, None)?;
        sockopt::set_socket_reuseaddr(&bound, true)?;
        rustix::net::bind(&bound, &SocketAddr::from((Ipv4Addr::LOCALHOST, 0)))?;
        let address = rustix::net::getsockname(&bound)?.try_into()?;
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

    /// Where it is.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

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
