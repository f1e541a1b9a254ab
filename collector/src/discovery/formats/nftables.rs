//! The sets that the rules of `ward discovery rules` fill, as `nft -j list` prints them.

use std::net::SocketAddr;

use findings::host::{Sighting, Source, Transport};
use serde::Deserialize;
use serde_json::Value;

use super::sink::{Format, Sink};
use super::values::{first_line, unicast_mac};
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
        sink.refuse("the output of nft has too many elements: list and import each set by itself");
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
    let sets: Vec<_> = listing
        .nftables
        .into_iter()
        .filter_map(|object| object.set)
        .collect();
    if sets.iter().all(|set| source(&set.name).is_none()) {
        sink.refuse("no set of Ward is listed: run the script of `ward discovery rules` first");
    }
    for set in sets {
        let name = &set.name;
        let Some(source) = source(name) else {
            for _ in &set.elem {
                sink.push(Err(Omission::Skipped("the element is in no set of Ward")));
            }
            continue;
        };
        if set.size.is_some_and(|size| set.elem.len() >= size) {
            sink.summary.account.warn(format!(
                "the set {name} is full, so new connections are missed: print the rules with \
                 fewer networks"
            ));
        }
        if source == Source::Mirror && set.key_types[0] == "ether_addr" {
            sink.summary.account.warn(format!(
                "the rules of the set {name} miss frames with a VLAN tag: print them again with \
                 `ward discovery rules`, and run them"
            ));
        }
        for element in &set.elem {
            sink.assume("the sets were listed just now");
            match sighting(source, &element["elem"], set.timeout, sink.now_ms) {
                Some(sighting) => sink.push(Ok(vec![sighting])),
                None => sink.refuse("the element lacks a valid address, protocol or port"),
            }
        }
    }
}

fn source(set: &str) -> Option<Source> {
    match set {
        "routed4" | "routed6" => Some(Source::Routed),
        "mirror4" | "mirror6" => Some(Source::Mirror),
        _ => None,
    }
}

/// Each packet restarts an element's timeout, so what has passed of it is the age of the last one.
fn sighting(source: Source, element: &Value, timeout_s: u64, now_ms: u64) -> Option<Sighting> {
    let (from, to, transport, port, mac) = match &element["val"]["concat"].as_array()?[..] {
        [from, to, transport, port, mac @ Value::String(_)]
        // The order in rules that earlier versions have printed.
        | [mac, from, to, transport, port] => (from, to, transport, port, mac),
        _ => return None,
    };
    let age_s = timeout_s.saturating_sub(element["expires"].as_u64().unwrap_or(0));
    let time_ms = now_ms.saturating_sub(age_s.saturating_mul(1000));
    let transport = transport
        .as_str()
        .map_or_else(|| transport.to_string(), str::to_owned);
    let peer = SocketAddr::new(to.as_str()?.parse().ok()?, port.as_u64()?.try_into().ok()?);
    Some(Sighting {
        mac: unicast_mac(mac.as_str()?),
        peer: Some((Transport::parse(&transport)?, peer)),
        ..Sighting::new(source, from.as_str()?.parse().ok()?, time_ms)
    })
}

/// Two full sets, whose elements have ten values each.
const VALUES_MAX: usize = 1_400_000;
