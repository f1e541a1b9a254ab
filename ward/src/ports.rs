//! Ports of the loopback address, chosen by the system.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use tokio::net::TcpSocket;

use crate::error::Failure;

/// A port that is bound and not listened on: the system assigns it to nobody else, and a child can
/// listen there.
pub(crate) struct HeldPort {
    port: u16,
    _socket: TcpSocket,
}

impl HeldPort {
    /// Holds `preferred` if that is free and not 0, or else another; but none of `reserved`.
    pub(crate) fn take(preferred: u16, reserved: &[u16]) -> Result<Self, Failure> {
        let mut held = Self::bind(preferred).or_else(|_| Self::bind(0));
        // Each is held until the end, so that none comes twice.
        let mut unsuitable = Vec::new();
        loop {
            match held.map_err(|error| Failure::io("no free port", &error))? {
                taken if reserved.contains(&taken.port) => unsuitable.push(taken),
                taken => return Ok(taken),
            }
            held = Self::bind(0);
        }
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Holds exactly `port`; any port for 0.
    pub(crate) fn bind(port: u16) -> std::io::Result<Self> {
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        socket.bind(local(port))?;
        Ok(Self {
            port: socket.local_addr()?.port(),
            _socket: socket,
        })
    }
}

/// Chooses `count` different ports that nobody holds now. Somebody may take one before its
/// process binds it; then the process says so and another one is chosen.
pub(crate) fn choose(count: u64) -> Result<Vec<u16>, Failure> {
    // All are held until the last is chosen, so that none comes twice.
    let mut held = Vec::new();
    for _ in 0..count {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
        held.push(listener.map_err(|error| Failure::io("no free port", &error))?);
    }
    held.iter()
        .map(|listener| Ok(listener.local_addr()?.port()))
        .collect::<std::io::Result<_>>()
        .map_err(|error| Failure::io("no free port", &error))
}

/// Whether `port` of the loopback address can be bound now.
pub(crate) fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

pub(crate) fn local(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn chosen_ports_are_different_and_free() {
        let ports = choose(20).unwrap();
        assert_eq!(ports.iter().collect::<HashSet<_>>().len(), 20);
    }

    #[test]
    fn a_taken_port_is_not_free() {
        let holder = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        assert!(!is_free(holder.local_addr().unwrap().port()));
    }
}
