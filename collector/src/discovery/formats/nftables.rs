//! The sets that the rules of `ward discovery rules` fill, as `nft -j list` prints them.

use std::net::SocketAddr;

use serde::Deserialize;
use serde_json::Value;

use super::values::{Found, Problems, unicast_mac};
use crate::model::{Sighting, Source, Transport};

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
    size: Option<usize>,
    /// In seconds, like `expires`.
    #[serde(default)]
    timeout: u64,
    #[serde(default)]
    elem: Vec<Value>,
}

pub(super) fn read(
    content: &[u8],
    now_ms: u64,
    found: Found<'_>,
    problems: &mut Problems,
) -> Result<(), &'static str> {
    // Parsed, a value takes many times its size.
    if content.iter().filter(|byte| b",[{".contains(byte)).count() > VALUES_MAX {
        return Err("the output of nft has too many elements: list and import each set by itself");
    }
    let listing: Listing = serde_json::from_slice(content)
        .map_err(|_| "the output of nft is incomplete or no JSON: list the table again with -j")?;
    let sets = listing.nftables.into_iter().filter_map(|object| object.set);
    let sets: Vec<_> = sets
        .filter_map(|set| Some((source(&set.name)?, set)))
        .collect();
    if sets.is_empty() {
        return Err("no set of Ward is listed: run the script of `ward discovery rules` first");
    }
    for (source, set) in sets {
        let name = &set.name;
        if set.size.is_some_and(|size| set.elem.len() >= size) {
            problems.warn(format!(
                "the set {name} is full, so new connections are missed: print the rules with \
                 fewer networks"
            ));
        }
        for (at, element) in set.elem.iter().enumerate() {
            match sighting(source, &element["elem"], set.timeout, now_ms) {
                Some(sighting) => found(vec![sighting]),
                None => problems.unreadable(format!("element {} of {name} is unreadable", at + 1)),
            }
        }
    }
    Ok(())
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
    let [mac, from, to, transport, port] = &element["val"]["concat"].as_array()?[..] else {
        return None;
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
