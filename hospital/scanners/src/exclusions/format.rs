//! Writes the addresses as each scanner takes them, and reads such a file again.

use std::collections::BTreeSet;

use common::networks::parse_network;
use ipnet::{IpNet, Ipv4Subnets, Ipv6Subnets};

use super::list::is_single;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Lines for `nessusd.rules`.
    Nessus,
    /// A target's "Exclude Hosts".
    Greenbone,
    /// The list "Excluded Hosts", which has only IPv4.
    Qualys,
    /// For `--excludefile`.
    Nmap,
}

impl Format {
    #[must_use]
    pub fn takes(self, network: &IpNet) -> bool {
        self != Self::Qualys || network.addr().is_ipv4()
    }

    #[must_use]
    pub fn write(self, networks: &BTreeSet<IpNet>) -> String {
        // What a pool contains is left out. Nothing is joined, so each address can be searched for.
        let mut outer = Vec::<IpNet>::new();
        for network in networks.iter().filter(|it| self.takes(it)) {
            if outer.last().is_none_or(|last| !last.contains(network)) {
                outer.push(*network);
            }
        }

        let entries = outer.iter().map(|network| self.entry(network));
        match self {
            Self::Nessus | Self::Nmap => {
                let lines = entries.map(|entry| format!("{}{entry}\n", self.prefix()));
                format!("{HEADING}\n{}", String::from_iter(lines))
            }
            Self::Greenbone | Self::Qualys => Vec::from_iter(entries).join(",") + "\n",
        }
    }

    /// The reverse of [`Format::write`]. `None` if somebody else has written the text.
    #[must_use]
    pub fn read(self, text: &str) -> Option<BTreeSet<IpNet>> {
        let entries = match self {
            _ if text.trim().is_empty() => "",
            Self::Nessus | Self::Nmap => text.strip_prefix(HEADING)?,
            Self::Greenbone | Self::Qualys => text,
        };

        let mut networks = BTreeSet::new();
        let entries = entries.split([',', '\n']).map(str::trim);
        for entry in entries.filter(|entry| !entry.is_empty()) {
            let entry = entry.strip_prefix(self.prefix())?;
            match entry.split_once('-') {
                Some((first, last)) => networks.extend(range(first, last)?),
                None => networks.extend([parse_network(entry).ok()?]),
            }
        }

        // Another order or spelling shows that somebody has edited it.
        (networks.is_empty() || self.write(&networks) == text).then_some(networks)
    }

    fn prefix(self) -> &'static str {
        if self == Self::Nessus { "reject " } else { "" }
    }

    fn entry(self, network: &IpNet) -> String {
        match self {
            _ if is_single(network) => network.addr().to_string(),
            Self::Nessus | Self::Nmap => network.to_string(),
            // Greenbone leaves out the first and last address of a prefix, which a pool may use.
            Self::Greenbone | Self::Qualys => {
                format!("{}-{}", network.network(), network.broadcast())
            }
        }
    }
}

fn range(first: &str, last: &str) -> Option<Vec<IpNet>> {
    if let (Ok(first), Ok(last)) = (first.parse(), last.parse()) {
        return Some(Ipv4Subnets::new(first, last, 0).map(IpNet::from).collect());
    }
    let subnets = Ipv6Subnets::new(first.parse().ok()?, last.parse().ok()?, 0);
    Some(subnets.map(IpNet::from).collect())
}

const HEADING: &str =
    "# Medical devices that must not be scanned. `ward discovery exclusions` replaces this file.";
