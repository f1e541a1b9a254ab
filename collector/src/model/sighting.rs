//! What another tool has seen of a host, whatever the format of its file.

use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

/// Who saw a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Source {
    /// A gateway's listener, which has no route for the host's address.
    Route,
    /// The kernel of a host that forwards its packets.
    Routed,
    /// The kernel of a host at a mirror port.
    Mirror,
    Nmap,
    Zeek,
}

impl Source {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Route => "route",
            Self::Routed => "routed",
            Self::Mirror => "mirror",
            Self::Nmap => "nmap",
            Self::Zeek => "zeek",
        }
    }
}

/// A transport protocol with ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Transport {
    Tcp,
    Udp,
}

impl Transport {
    /// From a name or a protocol number.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text {
            "tcp" | "6" => Some(Self::Tcp),
            "udp" | "17" => Some(Self::Udp),
            _ => None,
        }
    }

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
        }
    }
}

/// One host at one time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Sighting {
    pub(crate) source: Source,
    pub(crate) address: IpAddr,
    pub(crate) time_ms: u64,
    /// In lower case, with colons.
    pub(crate) mac: Option<String>,
    pub(crate) hostname: Option<String>,
    /// Where it connected to.
    pub(crate) peer: Option<(Transport, SocketAddr)>,
    pub(crate) open_ports: Vec<(Transport, u16)>,
}

impl Sighting {
    pub(crate) fn new(source: Source, address: IpAddr, time_ms: u64) -> Self {
        Self {
            source,
            address: address.to_canonical(),
            time_ms,
            mac: None,
            hostname: None,
            peer: None,
            open_ports: Vec::new(),
        }
    }
}
