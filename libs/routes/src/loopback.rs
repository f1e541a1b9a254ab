//! Warns of a route from the network to a server on loopback.
//!
//! Such a server sees every routed device as localhost. Many trust localhost: by default Orthanc
//! answers it without a login.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use net::address::HostPort;

/// A server on loopback that other hosts reach through a listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExposedServer {
    listen: SocketAddr,
    upstream: HostPort,
}

impl ExposedServer {
    pub const REMEDY: &str = "make the server demand a login or check AE titles, or give its \
                              network address as the upstream";

    /// `None` unless the upstream is loopback and the listener is not. It resolves no name.
    #[must_use]
    pub fn find(listen: SocketAddr, upstream: &HostPort) -> Option<Self> {
        let is_exposed = is_loopback(upstream.host()) && !listen.ip().to_canonical().is_loopback();

        is_exposed.then(|| Self {
            listen,
            upstream: upstream.clone(),
        })
    }

    /// What is wrong, without the remedy.
    #[must_use]
    pub fn finding(&self) -> String {
        let Self { listen, upstream } = self;
        format!(
            "the server at {upstream} sees every device that comes through {listen} as localhost, \
             and many servers trust localhost"
        )
    }
}

impl fmt::Display for ExposedServer {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}; {}", self.finding(), Self::REMEDY)
    }
}

fn is_loopback(host: &str) -> bool {
    if let Ok(ip) = host.parse::<IpAddr>() {
        // Linux connects the unspecified address to loopback.
        let ip = ip.to_canonical();
        return ip.is_loopback() || ip.is_unspecified();
    }

    // RFC 6761, section 6.3, and the names in the /etc/hosts of distributions.
    let name = host.trim_end_matches('.').to_ascii_lowercase();
    name.ends_with(".localhost")
        || ["localhost", "localhost.localdomain", "ip6-localhost"].contains(&name.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_listener_on_the_network_exposes_a_server_on_loopback() {
        for (listen, upstream, expected) in [
            ("192.0.2.1:104", "127.0.0.1:4242", true),
            ("0.0.0.0:104", "127.8.0.1:4242", true),
            ("[2001:db8::1]:104", "[::1]:4242", true),
            ("192.0.2.1:104", "[::ffff:127.0.0.1]:4242", true),
            ("192.0.2.1:104", "LocalHost.:4242", true),
            ("192.0.2.1:104", "0.0.0.0:4242", true),
            ("192.0.2.1:104", "192.0.2.1:4242", false),
            ("192.0.2.1:104", "localhost.example:4242", false),
            ("127.0.0.1:104", "127.0.0.1:4242", false),
            ("[::1]:104", "localhost:4242", false),
        ] {
            let found = ExposedServer::find(listen.parse().unwrap(), &upstream.parse().unwrap());
            assert_eq!(found.is_some(), expected, "{listen} {upstream}");
        }
    }
}
