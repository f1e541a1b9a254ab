//! The value of an indicator, and which values Ward can match.

use core::net::IpAddr;
use std::fmt;

use ipnet::IpNet;

use crate::limits::{INDICATOR_CHARS_MAX, IPV4_PREFIX_MIN, IPV6_PREFIX_MIN};
use crate::text::clean;

#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Observable {
    /// An address is a network with the longest prefix.
    Network(IpNet),
    /// In lower case.
    Sha256(String),
    /// What it is, such as `domain`, and the beginning of its text.
    Unusable(&'static str, String),
}

impl Observable {
    /// The inverse of `to_string` for a usable value.
    #[must_use]
    pub fn named(text: &str) -> Self {
        if text.contains(['.', ':']) {
            Self::address(text)
        } else {
            Self::sha256(text)
        }
    }

    /// `address`, `network`, `sha256`, or what an unusable value is.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Network(network) if is_single(network) => "address",
            Self::Network(_) => "network",
            Self::Sha256(_) => "sha256",
            Self::Unusable(kind, _) => kind,
        }
    }

    /// An address or a network, also if it is written as `203.0.113[.]9`.
    pub(crate) fn address(text: &str) -> Self {
        let plain = text.trim().replace(['[', ']', '(', ')', '{', '}'], "");
        let Some(network) = network(&plain.to_ascii_lowercase().replace("dot", ".")) else {
            return Self::unusable("invalid address", text);
        };
        let (is_local, prefix_min) = match network.addr() {
            IpAddr::V4(ip) => (
                ip.is_private() || ip.is_link_local() || ip.is_broadcast(),
                IPV4_PREFIX_MIN,
            ),
            IpAddr::V6(ip) => (
                ip.is_unique_local() || ip.is_unicast_link_local(),
                IPV6_PREFIX_MIN,
            ),
        };
        let ip = network.addr();
        if network.prefix_len() < prefix_min {
            Self::unusable("wide network", text)
        } else if is_local || ip.is_loopback() || ip.is_multicast() || ip.is_unspecified() {
            Self::unusable("local address", text)
        } else {
            Self::Network(network)
        }
    }

    pub(crate) fn sha256(text: &str) -> Self {
        let text = text.trim();
        if text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            Self::Sha256(text.to_ascii_lowercase())
        } else {
            Self::unusable("invalid hash", text)
        }
    }

    /// A value of another type, by the name that STIX or MISP has for that.
    pub(crate) fn other(type_name: &str, text: &str) -> Self {
        let mut kinds = OTHER_KINDS.iter();
        let found = kinds.find(|(part, _)| type_name.contains(part));
        Self::unusable(found.map_or("other", |(_, kind)| *kind), text)
    }

    pub(crate) fn unusable(kind: &'static str, text: &str) -> Self {
        Self::Unusable(kind, clean(text, INDICATOR_CHARS_MAX))
    }
}

impl fmt::Display for Observable {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Network(network) if is_single(network) => write!(out, "{}", network.addr()),
            Self::Network(network) => write!(out, "{network}"),
            Self::Sha256(text) | Self::Unusable(_, text) => out.write_str(text),
        }
    }
}

pub(super) fn is_single(network: &IpNet) -> bool {
    network.prefix_len() == network.max_prefix_len()
}

/// Without the bits of a host, and as IPv4 if it is mapped into IPv6.
fn network(text: &str) -> Option<IpNet> {
    let written: IpNet = match text.split_once('/') {
        Some((address, length)) => IpNet::new(address.parse().ok()?, length.parse().ok()?).ok()?,
        None => text.parse::<IpAddr>().ok()?.into(),
    };
    let canonical = IpNet::from(written.network().to_canonical());
    let host_bits = written.max_prefix_len() - written.prefix_len();
    let length = canonical.max_prefix_len().checked_sub(host_bits)?;
    IpNet::new(canonical.addr(), length).ok()
}

/// A part of a type's name, and what people call the type.
const OTHER_KINDS: &[(&str, &str)] = &[
    ("domain", "domain"),
    ("hostname", "domain"),
    ("url", "URL"),
    ("email", "mail"),
    ("hash", "other hash"),
    ("md5", "other hash"),
    ("sha", "other hash"),
    ("file", "file"),
];
