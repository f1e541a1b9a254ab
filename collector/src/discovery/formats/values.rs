//! What the readers of all formats share.

use std::net::IpAddr;

use crate::limits::{ALERT_CVES_MAX, ALERT_TEXT_BYTES_MAX, IMPORT_WARNINGS_MAX};
use crate::model::{Alert, Sighting, Source};

/// Takes the hosts of one entry of a file: none, one, or both ends of a connection.
pub(crate) type Found<'a> = &'a mut dyn FnMut(Vec<Sighting>);

/// What could not be read of a file. The warnings never repeat its content.
#[derive(Debug, Default)]
pub(crate) struct Problems {
    pub(crate) unreadable: u64,
    pub(crate) warnings: Vec<String>,
}

impl Problems {
    pub(crate) fn unreadable(&mut self, warning: String) {
        self.unreadable += 1;
        self.warn(warning);
    }

    pub(crate) fn warn(&mut self, warning: String) {
        if self.warnings.len() < IMPORT_WARNINGS_MAX {
            self.warnings.push(warning);
        }
    }
}

/// The MAC address of one interface: neither a group's nor zeros.
pub(super) fn unicast_mac(text: &str) -> Option<String> {
    let mac = collector_api::fact::normal_mac(text)?;
    let is_group = u8::from_str_radix(&mac[..2], 16).ok()? & 1 == 1;
    (!is_group && mac != "00:00:00:00:00:00").then_some(mac)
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

/// Text as it is stored: bounded, and printable ASCII.
pub(super) fn printable(text: &str) -> String {
    let letters = text.trim().chars().take(ALERT_TEXT_BYTES_MAX);
    let letters = letters.map(|it| if matches!(it, ' '..='~') { it } else { '?' });
    letters.collect()
}

/// The first CVE numbers in a text; also `cve2017-5638` and `CVE_2019_0708`.
pub(super) fn cves(text: &str) -> Vec<String> {
    let text = text.to_ascii_uppercase().replace('_', "-");
    let mut found = Vec::new();
    for number in text.split("CVE").skip(1).filter_map(cve) {
        if found.len() < ALERT_CVES_MAX && !found.contains(&number) {
            found.push(number);
        }
    }
    found
}

fn cve(text: &str) -> Option<String> {
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    let (year, rest) = text.strip_prefix('-').unwrap_or(text).split_at_checked(4)?;
    let rest = rest.strip_prefix('-').filter(|_| digits(year) == 4)?;
    let number = &rest[..digits(rest)];
    let is_number = (4..=7).contains(&number.len());
    is_number.then(|| format!("CVE-{year}-{number}"))
}

/// A time in ISO 8601 with its offset.
pub(super) fn iso_time_ms(text: &str) -> Option<u64> {
    let time = text.parse::<jiff::Timestamp>().ok()?;
    time.as_millisecond().try_into().ok()
}
