//! A port on which a host has accepted connections.

use serde::{Deserialize, Serialize};

/// It is stored as JSON under these names, or as the pair of its first two fields. Times are 0 for
/// never. A closed one is retained, so that an older scan does not open it again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Port {
    pub transport: Transport,
    pub number: u16,
    /// What has answered a scan's probes, or empty.
    #[serde(default)]
    pub service: String,
    /// Whether a scan has found it, and not only a log.
    #[serde(default)]
    pub is_scanned: bool,
    /// When it was last seen open.
    #[serde(default)]
    pub open_ms: u64,
    /// When a scan last found it not to be.
    #[serde(default)]
    pub closed_ms: u64,
    /// When a connection to it last carried data.
    #[serde(default)]
    pub used_ms: u64,
}

/// A transport protocol with ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Transport {
    Tcp,
    Udp,
}

impl Transport {
    /// From a name or a protocol number.
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "tcp" | "6" => Some(Self::Tcp),
            "udp" | "17" => Some(Self::Udp),
            _ => None,
        }
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
        }
    }
}

impl Port {
    pub fn new(transport: Transport, number: u16) -> Self {
        Self {
            transport,
            number,
            service: String::new(),
            is_scanned: false,
            open_ms: 0,
            closed_ms: 0,
            used_ms: 0,
        }
    }

    pub fn key(&self) -> (Transport, u16) {
        (self.transport, self.number)
    }

    pub fn is_open(&self) -> bool {
        self.closed_ms <= self.open_ms
    }

    /// Adds another record of the same port.
    pub(super) fn merge(&mut self, other: Self) {
        if !other.service.is_empty() && (self.service.is_empty() || other.open_ms > self.open_ms) {
            self.service = other.service;
        }
        self.is_scanned |= other.is_scanned;
        self.open_ms = self.open_ms.max(other.open_ms);
        self.used_ms = self.used_ms.max(other.used_ms);
    }

    /// Of too many, the one with the lowest rank is deleted.
    pub(super) fn rank(&self) -> impl Ord + use<> {
        let number = std::cmp::Reverse(self.number);
        (self.is_open(), self.is_scanned, self.open_ms, number)
    }
}
