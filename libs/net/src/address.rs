//! Addresses as people write them, and how limits by address count them.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr, SocketAddrV6};
use std::str::FromStr;

/// `host:port` or `[v6]:port`. A host name is resolved when it is used, not here.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HostPort {
    /// Without brackets.
    host: String,
    port: u16,
}

#[derive(Clone, Copy, Debug, thiserror::Error, PartialEq, Eq)]
pub enum AddressError {
    #[error("it has no port: write host:port or [v6]:port")]
    NoPort,
    /// What follows the last colon is not 0 to 65535.
    #[error("its port is not a number from 0 to 65535")]
    BadPort,
    /// The host is empty, has characters of no host, or is an IPv6 address without brackets.
    #[error("its host is empty or malformed: write host:port, and v6 addresses in brackets")]
    BadHost,
}

impl HostPort {
    /// The host; an IPv6 address has no brackets.
    #[must_use]
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The port. A listener on port 0 gets one from the system.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }

    #[must_use]
    pub fn with_port(&self, port: u16) -> Self {
        let host = self.host.clone();
        Self { host, port }
    }
}

impl FromStr for HostPort {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let (host, port) = text.rsplit_once(':').ok_or(AddressError::NoPort)?;
        let port = port.parse().map_err(|_| AddressError::BadPort)?;
        let bracketed = host.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
        let is_host = match bracketed {
            // With a scope it is the address of a link: `fe80::1%2`.
            Some(_) => format!("{host}:0").parse::<SocketAddrV6>().is_ok(),
            None => is_host(host),
        };
        let host = bracketed.unwrap_or(host).to_owned();
        if is_host {
            Ok(Self { host, port })
        } else {
            Err(AddressError::BadHost)
        }
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(out, "[{}]:{}", self.host, self.port)
        } else {
            write!(out, "{}:{}", self.host, self.port)
        }
    }
}

/// Whether this may be a host name or an IPv4 address; whether it exists is known when it is used.
/// It is the system's resolver that decides: it also reads `192.168.001.007`.
fn is_host(text: &str) -> bool {
    // Names in /etc/hosts may have letters beyond ASCII.
    let is_visible = |c: char| c.is_ascii_graphic() || c.is_alphanumeric();
    (1..=HOST_BYTES_MAX).contains(&text.len())
        && text.chars().all(is_visible)
        && !text.contains([':', '[', ']', '/'])
}

/// RFC 1035: a host name has at most 255 octets.
const HOST_BYTES_MAX: usize = 255;

/// The network that limits by address count this address for: one subscriber has a whole /64 of
/// IPv6.
#[must_use]
pub fn network_prefix(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V4(address) => IpAddr::V4(address),
        IpAddr::V6(address) => {
            let network = u128::from(address) & (u128::MAX << 64);
            IpAddr::V6(Ipv6Addr::from(network))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_names_and_addresses_of_both_families_are_read_and_written_back() {
        for (text, host, port) in [
            ("127.0.0.1:7101", "127.0.0.1", 7101),
            ("node-1.ward:0", "node-1.ward", 0),
            ("a-b.c_d.:80", "a-b.c_d.", 80),
            ("192.168.001.007:104", "192.168.001.007", 104),
            ("röntgen:104", "röntgen", 104),
            ("[::1]:65535", "::1", 65535),
            ("[fe80::1%2]:1", "fe80::1%2", 1),
        ] {
            let address: HostPort = text.parse().unwrap();
            assert_eq!((address.host(), address.port()), (host, port));
            assert_eq!(address.to_string(), text);
        }
    }

    #[test]
    fn anything_else_is_refused_with_what_to_write() {
        use AddressError::{BadHost, BadPort, NoPort};
        for (text, expected) in [
            ("", NoPort),
            ("127.0.0.1", NoPort),
            ("host:", BadPort),
            ("host:65536", BadPort),
            (":80", BadHost),
            ("::1:80", BadHost),
            ("two words:80", BadHost),
            ("a/b:80", BadHost),
            ("zero\u{200b}width:80", BadHost),
            ("right\u{202e}to-left:80", BadHost),
            ("[]:80", BadHost),
            ("[127.0.0.1]:80", BadHost),
        ] {
            assert_eq!(text.parse::<HostPort>(), Err(expected), "{text:?}");
        }
    }

    #[test]
    fn another_port_leaves_the_host_as_it_is() {
        let address: HostPort = "[::1]:0".parse().unwrap();
        assert_eq!(address.with_port(99).to_string(), "[::1]:99");
    }

    #[test]
    fn a_subscriber_with_many_addresses_counts_once() {
        for (address, network) in [
            ("2001:db8:1:2:3:4:5:6", "2001:db8:1:2::"),
            ("10.0.0.7", "10.0.0.7"),
            ("::ffff:10.0.0.7", "10.0.0.7"),
        ] {
            let found = network_prefix(address.parse().unwrap());
            assert_eq!(found, network.parse::<IpAddr>().unwrap());
        }
    }
}
