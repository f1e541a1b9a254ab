//! Whether this host has an IP address. That it can be bound does not show that. Nothing is sent.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr, UdpSocket};

/// Whether a listener at this address can be reached. False where the kernel does not answer.
#[must_use]
pub fn is_present(ip: IpAddr) -> bool {
    query(ip).unwrap_or(false)
}

/// False also where the kernel does not answer.
pub(crate) fn is_missing(ip: IpAddr) -> bool {
    query(ip).is_ok_and(|is_present| !is_present)
}

fn query(ip: IpAddr) -> io::Result<bool> {
    match ip.to_canonical() {
        IpAddr::V6(ip) if !ip.is_unspecified() && !ip.is_multicast() => {
            let digits = format!("{:032x}", ip.to_bits());
            let all = std::fs::read_to_string("/proc/self/net/if_inet6")?;
            Ok(all.lines().any(|line| line.starts_with(&digits)))
        }
        ip @ (IpAddr::V4(_) | IpAddr::V6(_)) => match UdpSocket::bind((ip, 0)) {
            Err(error) if error.kind() == ErrorKind::AddrNotAvailable => Ok(false),
            bound => Ok(!is_bound_to_missing_address(&bound?)),
        },
    }
}

/// With `ip_nonlocal_bind`, any address can be bound. Linux still has no route from an IPv4 address
/// that the host lacks.
fn is_bound_to_missing_address(socket: &UdpSocket) -> bool {
    let own = socket.local_addr().ok().filter(SocketAddr::is_ipv4);
    let error = own.and_then(|own| socket.connect(own).err());
    error.is_some_and(|error| error.kind() == ErrorKind::NetworkUnreachable)
}

#[cfg(test)]
mod tests {
    use socket2::{Domain, Socket, Type};

    use super::*;

    #[test]
    fn an_address_is_missing_although_it_can_be_bound() {
        for (ip, is_missing) in [
            ([203, 0, 113, 77], true),
            ([127, 0, 0, 2], false),
            ([0, 0, 0, 0], false),
        ] {
            let socket = Socket::new(Domain::IPV4, Type::DGRAM, None).unwrap();
            socket.set_freebind_v4(true).unwrap();
            socket.bind(&SocketAddr::from((ip, 0)).into()).unwrap();
            let found = is_bound_to_missing_address(&socket.into());
            assert_eq!(found, is_missing, "{ip:?}");
        }
    }

    #[test]
    fn only_an_address_of_this_host_is_present() {
        let all = ["127.0.0.1", "::1", "203.0.113.77", "2001:db8::77"];
        let found = all.map(|ip| is_present(ip.parse().unwrap()));
        assert_eq!(found, [true, true, false, false]);
    }
}
