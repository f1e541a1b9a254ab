//! A host has had a connection with an address that a feed lists, or a device has firmware with a
//! listed digest.

use std::collections::HashMap;

use advisories::{IndicatorState, Listing, Observable};
use collector_api::finding::OWN_ADDRESS;
use collector_api::v1::Evidence;
use inventory::Row;

use super::evidence::detection;
use crate::evaluation::detection::{Detection, Input};
use crate::evaluation::own_addresses::OwnAddresses;
use crate::host::{Contact, Direction};
use crate::severity::Severity;
use inventory::software_version::same_version;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    if input.catalog.indicators().is_empty() {
        return Vec::new();
    }
    let mut detections = of_hosts(input);
    detections.extend(input.devices().flat_map(|row| of_firmware(input, row)));
    detections
}

fn of_hosts<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let hosts = input.hosts;
    let own = OwnAddresses::of(input);
    // The inventory's row replaces the plain one.
    let rows = hosts.plain_rows.iter().chain(&input.snapshot.rows);
    let rows: HashMap<&str, &'a Row> = rows.map(|row| (&*row.id, row)).collect();
    let mut found = Vec::new();
    for (address, stored) in &hosts.by_address {
        let id = stored
            .device_id
            .clone()
            .unwrap_or_else(|| format!("?{address}"));
        let row = rows.get(&*id).copied();
        let Some(row) = row.filter(|row| row.is_in_service() || !row.is_enrolled()) else {
            continue;
        };
        for contact in &stored.host.contacts {
            let is_forwarded = stored.forwarded.iter().any(|it| it.ip() == contact.address);
            let is_of_row = contact.peer.last_seen_ms >= row.history_start_ms;
            if is_of_row && !is_forwarded && contact.is_current(input.now_ms) {
                let detection = of_contact(input, row, contact, own.name_of(contact.address));
                found.extend(detection.map(|detection| (contact, detection)));
            }
        }
    }
    // Of several with one subject the first counts, and that must not change with traffic.
    found.sort_by_key(|(contact, _)| (contact.peer.answered_ms == 0, contact.peer.first_seen_ms));
    found.into_iter().map(|(_, detection)| detection).collect()
}

/// A contact that was found stays a finding when its indicator expires.
fn of_contact<'a>(
    input: &Input<'_>,
    row: &'a Row,
    contact: &Contact,
    own_name: Option<&str>,
) -> Option<Detection<'a>> {
    let value = &contact.indicator;
    let now_ms = input.now_ms;
    let listing = input
        .catalog
        .indicators()
        .find(&Observable::named(value), now_ms);
    let listing = listing.filter(|listing| !listing.state(now_ms).is_withdrawn())?;
    let why = with_feed(&connection(contact), listing);
    let (subject, detection) = if let Some(name) = own_name {
        let title = format!("the indicator {value} lists {name}");
        let low = detection(row, Severity::Low, (&title, OWN_REMEDY), why);
        (format!("{OWN_ADDRESS}{value}"), low)
    } else {
        let title = titled(&format!("contact with the indicator {value}"), listing);
        (
            value.clone(),
            detection(row, Severity::High, (&title, REMEDY), why),
        )
    };

    let other_end = match contact.direction {
        Direction::Refused => contact.peer.address.ip(),
        Direction::Inbound | Direction::Outbound => contact.address,
    };
    Some(Detection {
        subject,
        evidence: Some(Evidence::of_contact(other_end).listed_by(&listing.feed)),
        since_ms: contact.peer.first_seen_ms,
        ..detection
    })
}

fn connection(contact: &Contact) -> String {
    let address = contact.address;
    let peer = &contact.peer;
    let ends = match contact.direction {
        Direction::Refused => return format!("it was refused at {}", peer.address),
        Direction::Inbound => format!("{address} connected to it"),
        Direction::Outbound => format!("it connected to {address}"),
    };
    let answer = match (peer.answered_ms, peer.unanswered_ms) {
        (1.., _) => " and was answered",
        (0, 1..) => " and got no answer",
        (0, 0) => ", and whether that was answered is not known",
    };
    ends + answer
}

fn of_firmware<'a>(input: &Input<'_>, row: &'a Row) -> Vec<Detection<'a>> {
    let Some(approved) = &input.controls.firmware else {
        return Vec::new();
    };
    let firmware = approved.of_device(row);
    let now_ms = input.now_ms;
    let listed = firmware.images.iter().filter_map(|image| {
        let listing = input
            .catalog
            .indicators()
            .find(&Observable::named(&image.id), now_ms);
        let listing = listing.filter(|listing| listing.state(now_ms) == IndicatorState::Active)?;
        let mut versions = firmware.versions.iter();
        let installed = versions.find(|it| same_version(&it.version, &image.version))?;

        let source = if installed.is_declared {
            "declared"
        } else {
            "stated"
        };
        let what = format!(
            "the {source} version {} has an image with this digest",
            installed.version
        );
        let title = titled(FIRMWARE_TITLE, listing);
        let why = with_feed(&what, listing);
        let evidence = Evidence::of_firmware(&installed.version, !installed.is_declared);
        Some(Detection {
            subject: image.id.clone(),
            evidence: Some(evidence.listed_by(&listing.feed)),
            ..detection(row, Severity::High, (&title, FIRMWARE_REMEDY), why)
        })
    });
    listed.collect()
}

fn titled(title: &str, listing: &Listing) -> String {
    match listing.indicator.title.as_str() {
        "" => title.to_owned(),
        name => format!("{title} ({name})"),
    }
}

fn with_feed(what: &str, listing: &Listing) -> String {
    format!("{what}; listed by the feed {}", listing.feed)
}

const FIRMWARE_TITLE: &str = "an indicator lists its firmware";
const REMEDY: &str = "Read the feed's report on this indicator; feeds also list harmless \
    addresses, and Ward evaluates no other condition of a pattern. If the device may be \
    compromised, call its contact and see `ward device contain --dry-run`.";
const OWN_REMEDY: &str = "The hospital itself uses this address. Check that host, and report a \
    wrong indicator to the feed's publisher.";
const FIRMWARE_REMEDY: &str = "Have the manufacturer confirm the image's digest. If it is \
    malicious, remove it from the approved firmware and install another version.";
