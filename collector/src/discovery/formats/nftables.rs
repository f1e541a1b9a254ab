//! The sets that the rules of `ward discovery rules` fill, as `nft -j list` prints them.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};

use collector_api::fact::unicast_mac;
use findings::host::{Sighting, Source, Transport};
use serde::Deserialize;
use serde_json::Value;

use super::sink::{Format, Sink};
use super::values::first_line;
use crate::discovery::account::Omission;

#[derive(Deserialize)]
struct Listing {
    nftables: Vec<Object>,
}

#[derive(Deserialize)]
struct Object {
    set: Option<Set>,
}

#[derive(Deserialize)]
struct Set {
    name: String,
    #[serde(default, rename = "type")]
    key_types: Value,
    size: Option<usize>,
    /// In seconds, like `expires`.
    #[serde(default)]
    timeout: u64,
    #[serde(default)]
    elem: Vec<Value>,
}

/// Whether the text begins with a listing.
pub(super) fn is_listing(text: &str) -> bool {
    text.strip_prefix('{')
        .is_some_and(|rest| rest.trim_start().starts_with("\"nftables\""))
}

/// Reads the listing that the text begins with, and returns its length.
pub(super) fn read(text: &str, sink: &mut Sink<'_>) -> usize {
    sink.recognise(Format::Nftables);
    let mut objects = text.match_indices('{').skip(1);
    let next = objects.find(|(at, _)| is_listing(&text[*at..]));
    let text = next.map_or(text, |(at, _)| &text[..at]);
    // nft prints one line, and jq a line for each value.
    let line = first_line(text);
    let own = if is_listing(line) { line } else { text };
    // Parsed, a value takes many times its size.
    if text.bytes().filter(|byte| b",[{".contains(byte)).count() > VALUES_MAX {
        sink.refuse("the output of nft has too many elements: print the rules with fewer networks");
        return own.len();
    }
    let mut listings = serde_json::Deserializer::from_str(text).into_iter();
    if let Some(Ok(listing)) = listings.next() {
        read_sets(listing, sink);
        return listings.byte_offset();
    }
    if let Some(listing) = whole_elements(own) {
        read_sets(listing, sink);
    }
    sink.refuse("the output of nft is cut off or damaged: list the table again with -j");
    own.len()
}

/// A listing that is cut off, up to its last whole element. An element ends with its `expires`.
fn whole_elements(text: &str) -> Option<Listing> {
    let last = text[..text.rfind('}')?].rfind("\"expires\"")?;
    let end = last + text[last..].find('}')?;
    serde_json::from_str(&[&text[..end], "}}]}}]}"].concat()).ok()
}

fn read_sets(listing: Listing, sink: &mut Sink<'_>) {
    let sets = listing.nftables.into_iter().filter_map(|object| object.set);
    let sets: Vec<_> = sets.collect();
    if sets.iter().all(|set| set.role().is_none()) {
        sink.refuse("no set of Ward is listed: run the script of `ward discovery rules` first");
    }
    for set in &sets {
        let Some((source, role)) = set.role() else {
            for _ in &set.elem {
                sink.push(Err(Omission::Skipped("the element is in no set of Ward")));
            }
            continue;
        };
        warn(set, source, sink);
        if role == Role::Auxiliary {
            // They are parts of the rows of the other sets.
            continue;
        }
        let sensor = Sensor::of(set, source, &sets, sink.now_ms);
        if role == Role::Inbound && sensor.data_ms.is_none() {
            sink.assume("clients have exchanged data: the rules are outdated, or a set is full");
        }

        for element in &set.elem {
            sink.assume("the sets were listed just now");
            match Element::read(&element["elem"], set.timeout, sink.now_ms) {
                Some(element) => sink.push(Ok(vec![sensor.sighting(role, element)])),
                None => sink.refuse("the element lacks a valid address, protocol or port"),
            }
        }
    }
}

fn warn(set: &Set, source: Source, sink: &mut Sink<'_>) {
    let name = &set.name;
    if set.is_full() {
        sink.summary.account.warn(format!(
            "the set {name} is full, so new connections are missed: print the rules with fewer \
             networks"
        ));
    }
    if source == Source::Mirror && set.key_types[0] == "ether_addr" {
        sink.summary.account.warn(format!(
            "the rules of the set {name} miss frames with a VLAN tag: print them again with \
             `ward discovery rules`, and run them"
        ));
    }
}

/// What the elements of a set are.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Outbound,
    Inbound,
    Auxiliary,
}

impl Set {
    /// Such as `routed4` for all sets of that source and family.
    fn group(&self) -> &str {
        self.name.split('_').next().unwrap_or_default()
    }

    fn role(&self) -> Option<(Source, Role)> {
        let source = match self.group() {
            "routed4" | "routed6" => Source::Routed,
            "mirror4" | "mirror6" => Source::Mirror,
            _ => return None,
        };
        match &self.name[self.group().len()..] {
            "" => Some((source, Role::Outbound)),
            "_in" => Some((source, Role::Inbound)),
            "_answered" | "_data" | "_first" => Some((source, Role::Auxiliary)),
            _ => None,
        }
    }

    /// When each connection had its last packet.
    fn times(&self, now_ms: u64) -> HashMap<Connection, u64> {
        let read = |element: &Value| Element::read(&element["elem"], self.timeout, now_ms);
        let elements = self.elem.iter().filter_map(read);
        elements.map(|it| (it.connection, it.time_ms)).collect()
    }

    fn is_full(&self) -> bool {
        self.size.is_some_and(|size| self.elem.len() >= size)
    }
}

/// What the other sets of a group say about the elements of one.
struct Sensor {
    source: Source,
    answered_ms: HashMap<Connection, u64>,
    /// `None` with the rules of earlier versions, and if the set is full.
    data_ms: Option<HashMap<Connection, u64>>,
    /// The rules of earlier versions have one set, and a full one misses connections.
    is_complete: bool,
}

impl Sensor {
    fn of(set: &Set, source: Source, all: &[Set], now_ms: u64) -> Self {
        let group: Vec<_> = all.iter().filter(|it| it.group() == set.group()).collect();
        let answers = group.iter().find(|it| it.name.ends_with("_answered"));
        let data = group
            .iter()
            .find(|it| it.name.ends_with("_data") && !it.is_full());

        Self {
            source,
            answered_ms: answers.map(|set| set.times(now_ms)).unwrap_or_default(),
            data_ms: data.map(|set| set.times(now_ms)),
            is_complete: answers.is_some() && !group.iter().any(|it| it.is_full()),
        }
    }

    /// Where the rules do not note data, all that may have had some counts.
    fn last_data_ms(&self, element: &Element) -> Option<u64> {
        let connection = &element.connection;
        if let Some(noted) = &self.data_ms {
            return noted.get(connection).copied();
        }

        let (transport, ..) = *connection;
        let has_passed = transport == Transport::Udp || self.answered_ms.contains_key(connection);
        has_passed.then_some(element.time_ms)
    }

    fn sighting(&self, role: Role, element: Element) -> Sighting {
        let (transport, client, server) = element.connection;
        let answered_ms = self.answered_ms.get(&element.connection).copied();
        // A mirror port notes only the first answer of a connection.
        let sees_answers =
            self.is_complete && self.source == Source::Routed && transport == Transport::Tcp;
        let is_unanswered = sees_answers && answered_ms.is_none_or(|it| it < element.time_ms);
        let end = |address| Sighting {
            answered_ms: answered_ms.unwrap_or(0),
            unanswered_ms: if is_unanswered { element.time_ms } else { 0 },
            sees_both_directions: self.is_complete,
            ..Sighting::new(self.source, address, element.time_ms)
        };
        if role == Role::Inbound {
            return Sighting {
                client: Some((transport, SocketAddr::new(client, server.port()))),
                is_only_target: true,
                data_ms: self.last_data_ms(&element).unwrap_or(0),
                ..end(server.ip())
            };
        }
        Sighting {
            mac: element.mac,
            peer: Some((transport, server)),
            ..end(client)
        }
    }
}

/// The transport, the client and the server.
type Connection = (Transport, IpAddr, SocketAddr);

struct Element {
    connection: Connection,
    mac: Option<String>,
    time_ms: u64,
}

impl Element {
    /// Each packet restarts the timeout, so what has passed of it is the age of the last one.
    fn read(element: &Value, timeout_s: u64, now_ms: u64) -> Option<Self> {
        let (from, to, transport, port, mac) = match &element["val"]["concat"].as_array()?[..] {
            [from, to, transport, port] => (from, to, transport, port, None),
            [from, to, transport, port, mac @ Value::String(_)]
            // The order in rules that earlier versions have printed.
            | [mac, from, to, transport, port] => (from, to, transport, port, Some(mac.as_str()?)),
            _ => return None,
        };
        let age_s = timeout_s.saturating_sub(element["expires"].as_u64().unwrap_or(0));
        let transport = transport
            .as_str()
            .map_or_else(|| transport.to_string(), str::to_owned);
        let server = SocketAddr::new(to.as_str()?.parse().ok()?, port.as_u64()?.try_into().ok()?);
        let client = from.as_str()?.parse().ok()?;
        Some(Self {
            connection: (Transport::parse(&transport)?, client, server),
            mac: mac.and_then(unicast_mac),
            time_ms: now_ms.saturating_sub(age_s.saturating_mul(1000)),
        })
    }
}

/// Five full sets, whose elements have ten values each.
const VALUES_MAX: usize = 3_500_000;
