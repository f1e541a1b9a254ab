//! Decides which texts and addresses may leave the hospital.
//!
//! Ward does not know the names of patients, so it cannot search for them. A text therefore leaves
//! only if an advisory has it, if it is a short version, or if the operator has allowed it. One
//! with a name or an address of the hospital cannot be allowed.

use std::collections::{BTreeSet, HashSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use common::networks::parse_network;
use inventory::{Field, Row};
use ipnet::IpNet;

use super::site::Site;

/// The texts that the operator has read, and that name no person.
#[derive(Debug, Clone, Default)]
pub struct Allowed {
    pub texts: Vec<String>,
    pub is_all: bool,
}

#[derive(Default)]
pub struct Guard {
    /// What was left out and why; sentences for people.
    pub notes: BTreeSet<String>,
    allowed: Allowed,
    /// The hospital's names, as joined terms.
    names: HashSet<String>,
    /// The ids of enrolled devices, as joined terms.
    devices: HashSet<String>,
    networks: Vec<IpNet>,
    /// What advisories call products, as terms.
    published: HashSet<Vec<String>>,
}

impl Guard {
    #[must_use]
    pub fn new(site: &Site, allowed: Allowed) -> Self {
        let mut guard = Self {
            allowed,
            ..Self::default()
        };
        let declared = &site.declared;
        let names = site.names.iter();
        let names = names.chain(declared.services.iter().map(|(it, _)| &it.upstream));
        let names = names.chain(declared.collector.iter().map(|it| &it.address));
        let names = names.chain(declared.gateways.iter().map(|it| &it.id));
        let names = names.chain(declared.classes.values().map(|it| &it.author));
        for name in names.chain(declared.documents.values().map(|it| &it.author)) {
            guard.add(name);
        }
        for row in &site.snapshot.rows {
            guard.add_row(row);
        }
        guard.published.extend(KINDS.split(' ').map(terms));
        for finding in &site.findings {
            let advisory = finding.advisory.iter();
            let texts = advisory.flat_map(|it| [&it.title, &it.publisher]);
            let texts = texts.chain(finding.occurrences.iter().map(|it| &it.entry));
            guard.published.extend(texts.map(|text| terms(text)));
            for decision in finding.occurrences.iter().flat_map(|it| &it.decision) {
                guard.add(&decision.author);
            }
        }
        guard
    }

    fn add_row(&mut self, row: &Row) {
        use Field::{AssetNumber, Contact, Location, Mac, Owner, Serial};
        for field in [AssetNumber, Contact, Location, Mac, Owner, Serial] {
            let value = row.declared.get(field);
            for part in value.split([',', ';', '(', ')']) {
                self.add(part);
            }
            self.add(row.observed_value(field));
        }
        // A contact may also be the vendor's service.
        let of_class = row.class.as_ref().map_or("", |it| it.vendor.as_str());
        let vendor = terms(&format!("{} {of_class}", row.declared.get(Field::Vendor)));
        let parts = terms(row.declared.get(Contact)).into_iter();
        let parts = parts.filter(|it| it.starts_with(char::is_alphabetic) && !vendor.contains(it));
        self.names.extend(parts);
        for host in &row.hosts {
            self.add(&host.hostname);
            self.add(host.hostname.split('.').next().unwrap_or_default());
        }
        // An unknown host may be the attacker whose address is to be shared.
        if !row.is_enrolled() {
            return;
        }
        self.devices.insert(terms(&row.id).concat());
        let hosts = row.hosts.iter().map(|host| &host.address);
        let routes = row.routes.iter();
        let routes = routes.flat_map(|route| route.from.iter().chain([&route.listen]));
        let conversations = row.peers.iter().flat_map(|peer| &peer.conversation);
        let names = hosts
            .chain(routes)
            .chain(conversations.map(|it| &it.server));
        for name in names.chain([&row.id, &row.address]) {
            self.add(name);
        }
    }

    /// Adds a name, an address with or without a port, or a network of the hospital.
    pub(super) fn add(&mut self, text: &str) {
        let with_port = text.rsplit_once(':');
        let with_port = with_port.filter(|(_, port)| port.parse::<u16>().is_ok());
        let host = with_port.map_or(text, |(host, _)| host.trim_matches(['[', ']']));
        match parse_network(text).or_else(|_| parse_network(host)) {
            // A route from everywhere does not make every address the hospital's.
            Ok(network) if network.prefix_len() < PREFIX_MIN => {}
            Ok(network) => self.networks.push(network),
            Err(_) => self.names.extend([text, host].map(|it| terms(it).concat())),
        }
    }

    /// Whether an address is private, local or the hospital's.
    pub(super) fn is_inner(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        let is_local = match address {
            // Also "this network", carrier-grade NAT, multicast and reserved addresses.
            IpAddr::V4(v4) => {
                v4.is_link_local()
                    || matches!(v4.octets(), [0 | 224..=255, ..] | [100, 64..128, ..])
            }
            // Only 2000::/3 is global.
            IpAddr::V6(v6) => {
                !(0x2000..0x4000).contains(&v6.segments()[0])
                    || embedded(v6).into_iter().any(|v4| self.is_inner(v4.into()))
            }
        };
        is_local
            || address.is_loopback()
            || findings::host::is_private(address)
            || self.is_own(address)
    }

    /// Whether a text has a name or an address of the hospital, in any case and punctuation.
    pub(super) fn has_hospital_data(&self, text: &str) -> bool {
        has_name(text, &self.names) || self.has_inner_address(text)
    }

    /// Other names are no obstacle: the hospital's own may be part of a location or a host name.
    pub(super) fn permits_sender(&self, text: &str) -> bool {
        !has_name(text, &self.devices) && !self.has_inner_address(text)
    }

    fn has_inner_address(&self, text: &str) -> bool {
        let v4 = text.split(|letter: char| !letter.is_ascii_digit() && letter != '.');
        let v6 = text.split(|letter: char| !letter.is_ascii_hexdigit() && letter != ':');
        let candidates = v4.map(|part| part.trim_matches('.')).chain(v6);
        let mut addresses = candidates.filter_map(|part| part.parse::<IpAddr>().ok());
        // Such as `10-7-0-9`. Reserved addresses do not count here, since most DICOM UIDs have one.
        let is_respelled = |window: &[String]| {
            let octets: Vec<u8> = window.iter().filter_map(|it| it.parse().ok()).collect();
            let address = <[u8; 4]>::try_from(octets).map(Ipv4Addr::from);
            address.is_ok_and(|v4| v4.is_private() || self.is_own(v4.into()))
        };
        addresses.any(|address| self.is_inner(address)) || terms(text).windows(4).any(is_respelled)
    }

    fn is_own(&self, address: IpAddr) -> bool {
        self.networks.iter().any(|it| it.contains(&address))
    }

    /// The text if it may leave; otherwise `None`, and a note that calls it `what`.
    pub(super) fn text(&mut self, what: &str, text: &str) -> Option<String> {
        let text = text.trim();
        let is_allowed = self.allowed.is_all || self.allowed.texts.iter().any(|it| it == text);
        let why = if text.is_empty() || self.is_published(text) {
            return Some(text.to_owned());
        } else if self.has_hospital_data(text) {
            "it contains a name or an address of this hospital"
        } else if is_allowed || is_short_version(text) {
            return Some(text.to_owned());
        } else {
            "no advisory has this text; if it names no person, add it with --allow"
        };
        self.notes
            .insert(format!("left out: the {what} {text:?}: {why}"));
        None
    }

    fn is_published(&self, text: &str) -> bool {
        let own = terms(text);
        let has_own = |all: &Vec<String>| all.windows(own.len()).any(|part| part == own.as_slice());
        !own.is_empty() && self.published.iter().any(has_own)
    }
}

fn has_name(text: &str, names: &HashSet<String>) -> bool {
    let terms = terms(text);
    (1..=terms.len()).any(|count| {
        let mut joined = terms.windows(count).map(|window| window.concat());
        joined.any(|name| name.len() >= NAME_BYTES_MIN && names.contains(&name))
    })
}

/// The IPv4 addresses in one of 6to4, of Teredo (server and client), or of ISATAP.
fn embedded(address: Ipv6Addr) -> Vec<Ipv4Addr> {
    let v4 = |high: u16, low: u16| Ipv4Addr::from((u32::from(high) << 16) | u32::from(low));
    let segments = address.segments();
    let mut found = match segments {
        [0x2002, high, low, ..] => vec![v4(high, low)],
        [0x2001, 0, high, low, ..] => vec![v4(high, low), !v4(segments[6], segments[7])],
        _ => Vec::new(),
    };
    if let [.., 0 | 0x200, 0x5efe, high, low] = segments {
        found.push(v4(high, low));
    }
    found
}

/// The runs of letters and the runs of digits, in lower case.
fn terms(text: &str) -> Vec<String> {
    let letters: Vec<char> = text.to_lowercase().chars().collect();
    let kind = |letter: &char| (letter.is_alphabetic(), letter.is_numeric());
    let runs = letters.chunk_by(|one, next| kind(one) == kind(next));
    let runs = runs.filter(|run| run[0].is_alphanumeric());
    runs.map(|run| run.iter().collect::<String>()).collect()
}

/// Such as `v4.1.2b`: too short for a name, a patient's number or a date with its century.
fn is_short_version(text: &str) -> bool {
    let terms = terms(text);
    let is_number = |term: &String| term.bytes().all(|byte| byte.is_ascii_digit());
    let is_short = |term: &String| term.len() == 1 || (term.len() <= 3 && is_number(term));
    terms.len() <= 5 && terms.iter().any(is_number) && terms.iter().all(is_short)
}

/// A shorter name, such as that of the location `3`, would match most versions.
const NAME_BYTES_MIN: usize = 3;
const PREFIX_MIN: u8 = 8;
/// Kinds of devices that need no `--allow`.
const KINDS: &str = "monitor pump ventilator analyser analyzer scanner ultrasound ct mr ecg";
