//! What the readers of all formats share.

use std::net::IpAddr;

use collector_api::scan::cves_in;
use findings::host::{Alert, Sighting, Source};
use serde_json::Value;

use crate::discovery::account::Omission;
use crate::limits::{ALERT_CVES_MAX, ALERT_TEXT_BYTES_MAX};

/// The value of a field of one entry of a log.
pub(super) type Fields<'a> = &'a dyn Fn(&str) -> Option<String>;

/// A field such as `id.orig_h`, which may also be nested or be named `id_orig_h` or `id-orig_h`.
pub(super) fn json_field(object: &Value, name: &str) -> Option<String> {
    let mut value = object.get(name);
    if value.is_none() && name.contains('.') {
        let nested = name
            .split('.')
            .try_fold(object, |outer, key| outer.get(key));
        let renamed = |separator: &&str| object.get(name.replace('.', separator));
        value = nested.or_else(|| SCOPE_SEPARATORS.iter().find_map(renamed));
    }
    value.filter(|value| !value.is_null()).map(json_text)
}

/// A list has commas between its items, as in Zeek's tables.
fn json_text(value: &Value) -> String {
    if let Some(items) = value.as_array() {
        return items.iter().map(json_text).collect::<Vec<_>>().join(",");
    }
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// Without its line feed.
pub(super) fn first_line(text: &str) -> &str {
    text.split_once('\n').map_or(text, |(line, _)| line)
}

/// An address that a log may lack.
pub(super) fn optional_address(text: Option<String>) -> Result<Option<IpAddr>, Omission> {
    let text = text.filter(|text| !["", "-"].contains(&text.as_str()));
    let address = text.map(|text| text.parse()).transpose();
    address.map_err(|_| Omission::Refused("an address is no IP address"))
}

/// An alert as each of its two ends has it; a log may lack either.
pub(super) fn both_ends(
    source: Source,
    alert: &Alert,
    [from, to]: [Option<IpAddr>; 2],
    time_ms: u64,
) -> Vec<Sighting> {
    let ends = [(from, to, true), (to, from, false)].into_iter();
    let ends = ends.filter_map(|(address, peer, is_source)| {
        Some(Sighting {
            alerts: vec![end_of(alert, peer, is_source)],
            ..Sighting::new(source, address?, time_ms)
        })
    });
    ends.collect()
}

pub(super) fn end_of(alert: &Alert, peer: Option<IpAddr>, is_source: bool) -> Alert {
    Alert {
        peer: peer.map(|it| it.to_canonical()),
        is_source,
        ..alert.clone()
    }
}

/// Whether it can be the name of a script, a service or a type of notice.
pub(super) fn is_identifier(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:".contains(&byte);
    (1..=ALERT_TEXT_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_allowed)
}

pub(in crate::discovery) fn is_hostname(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    (1..=253).contains(&name.len()) && name.bytes().all(is_allowed)
}

/// Text as it is stored: bounded, and printable ASCII.
pub(super) fn printable(text: &str) -> String {
    let letters = text.trim().chars().take(ALERT_TEXT_BYTES_MAX);
    let letters = letters.map(|it| if matches!(it, ' '..='~') { it } else { '?' });
    letters.collect()
}

/// The first CVE numbers in a text.
pub(super) fn cves(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for number in cves_in(text) {
        if found.len() < ALERT_CVES_MAX && !found.contains(&number) {
            found.push(number);
        }
    }
    found
}

/// What sites set as Zeek's `Log::default_scope_sep` instead of a dot.
pub(super) const SCOPE_SEPARATORS: [&str; 2] = ["_", "-"];
