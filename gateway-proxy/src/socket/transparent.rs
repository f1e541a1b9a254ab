//! Sockets with an address of another host (`IP_TRANSPARENT` of ip(7)): listeners that take
//! connections on their way to a server, and connections from a device's own address. The firewall
//! rules that they need are printed by `ward gateway firewall-rules`.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsFd;

use socket2::{Domain, SockRef, Socket, Type};
use tokio::net::TcpSocket;

/// Allows a socket to have any address. Where this process may not set that, the service manager
/// that has made the socket may have set it already.
pub(super) fn allow(socket: &SockRef<'_>, is_ipv4: bool) -> io::Result<()> {
    let allowed = if is_ipv4 {
        socket.set_ip_transparent_v4(true)
    } else {
        socket.set_ip_transparent_v6(true)
    };
    let Err(error) = allowed else {
        return Ok(());
    };
    let is_already = if is_ipv4 {
        socket.ip_transparent_v4()
    } else {
        socket.ip_transparent_v6()
    };
    if error.kind() == io::ErrorKind::PermissionDenied && is_already? {
        Ok(())
    } else {
        Err(error)
    }
}

/// Gives a socket that is about to connect its address. The port is found when it connects, so that
/// a device has as many as there are, to each server.
pub(super) fn bind_source(socket: &TcpSocket, source: IpAddr) -> io::Result<()> {
    allow(&SockRef::from(socket), source.is_ipv4())?;
    sys::tcp::find_port_late(socket.as_fd())?;
    socket.bind(SocketAddr::new(source, 0))
}

/// Checks whether this process may have such sockets.
///
/// # Errors
/// `PermissionDenied` when it lacks CAP_NET_ADMIN.
pub fn check() -> io::Result<()> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    allow(&SockRef::from(&socket), true)
}

#[cfg(test)]
mod tests {
    use rustix::thread::{CapabilitySet, capabilities, set_capabilities};

    use super::*;

    /// Mutation: `allow` that does not check whether it was set already.
    #[test]
    fn a_transparent_socket_of_a_service_manager_needs_no_capability() {
        // Capabilities are each thread's own.
        let tried = std::thread::spawn(|| {
            for (domain, is_ipv4) in [(Domain::IPV4, true), (Domain::IPV6, false)] {
                let [made, own] =
                    [(); 2].map(|()| Socket::new(domain, Type::STREAM, None).unwrap());
                if allow(&SockRef::from(&made), is_ipv4).is_err() {
                    // Only a process with the capability can act as the service manager.
                    return;
                }
                let all = capabilities(None).unwrap();
                let mut without = all;
                without
                    .effective
                    .remove(CapabilitySet::NET_ADMIN | CapabilitySet::NET_RAW);
                set_capabilities(None, without).unwrap();
                allow(&SockRef::from(&made), is_ipv4).unwrap();
                let refused = allow(&SockRef::from(&own), is_ipv4).unwrap_err();
                assert_eq!(refused.kind(), io::ErrorKind::PermissionDenied);
                set_capabilities(None, all).unwrap();
            }
        });
        tried.join().unwrap();
    }
}
