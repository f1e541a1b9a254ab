//! What another tool has seen of a host, whatever the format of its file.

use std::net::{IpAddr, SocketAddr};

use collector_api::scan::Scanner;
use serde::{Deserialize, Serialize};

use super::alert::Alert;
use super::port::{Port, Transport};
use super::scan::Scan;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Source {
    /// A gateway's listener, which has no route for the host's address.
    Route,
    /// The kernel of a host that forwards its packets.
    Routed,
    /// The kernel of a host at a mirror port.
    Mirror,
    Nmap,
    Zeek,
    Suricata,
    Nessus,
    Greenbone,
    Qualys,
}

impl Source {
    /// Those that see all connections of a host.
    pub const OF_CONNECTIONS: [Self; 3] = [Self::Routed, Self::Mirror, Self::Zeek];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Route => "route",
            Self::Routed => "routed",
            Self::Mirror => "mirror",
            Self::Nmap => "nmap",
            Self::Zeek => "zeek",
            Self::Suricata => "suricata",
            Self::Nessus => Scanner::Nessus.as_str(),
            Self::Greenbone => Scanner::Greenbone.as_str(),
            Self::Qualys => Scanner::Qualys.as_str(),
        }
    }

    /// Whether it is a vulnerability scanner, which nmap is not.
    pub fn is_scanner(self) -> bool {
        matches!(self, Self::Nessus | Self::Greenbone | Self::Qualys)
    }
}

impl From<Scanner> for Source {
    fn from(scanner: Scanner) -> Self {
        match scanner {
            Scanner::Nessus => Self::Nessus,
            Scanner::Greenbone => Self::Greenbone,
            Scanner::Qualys => Self::Qualys,
        }
    }
}

/// One host at one time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sighting {
    pub source: Source,
    pub address: IpAddr,
    pub time_ms: u64,
    /// In lower case, with colons.
    pub mac: Option<String>,
    pub hostname: Option<String>,
    pub peer: Option<(Transport, SocketAddr)>,
    /// Who has connected to it, with the host's own port.
    pub client: Option<(Transport, SocketAddr)>,
    /// Whether it was only connected to, which does not count as being seen.
    pub is_only_target: bool,
    /// When that connection was answered, or 0.
    pub answered_ms: u64,
    /// When it got no answer that the tool would have seen, or 0.
    pub unanswered_ms: u64,
    /// When the connection of `client` carried data in either direction, or 0.
    pub data_ms: u64,
    /// Whether the tool sees the connections to it as well as those from it.
    pub sees_both_directions: bool,
    /// Without their times, like the alerts.
    pub open_ports: Vec<Port>,
    pub alerts: Vec<Alert>,
    /// Whether its connection to the open port has carried data.
    pub has_data: bool,
    /// Whether it is from a log of all its connections.
    pub is_logged: bool,
    /// What a scan has tested.
    pub scan: Option<Scan>,
}

impl Sighting {
    pub fn new(source: Source, address: IpAddr, time_ms: u64) -> Self {
        Self {
            source,
            address: address.to_canonical(),
            time_ms,
            mac: None,
            hostname: None,
            peer: None,
            client: None,
            is_only_target: false,
            answered_ms: 0,
            unanswered_ms: 0,
            data_ms: 0,
            sees_both_directions: false,
            open_ports: Vec::new(),
            alerts: Vec::new(),
            has_data: false,
            is_logged: false,
            scan: None,
        }
    }

    /// Whether a scan has found the host, but has learned nothing of its ports.
    pub(super) fn is_failed_scan(&self) -> bool {
        self.source == Source::Nmap && self.scan.is_none() && self.open_ports.is_empty()
    }
}
