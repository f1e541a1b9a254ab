//! How far traffic is protected, and what the report cannot see.

use super::phrases::{count, day, devices, number, sentence, today};
use crate::board::figures::{Encryption, Report};
use crate::document::{Block, Section, Text};

pub(super) fn section(report: &Report) -> Section {
    let now = &report.today;
    let hosts = now.encryption.unknown_hosts;
    let mut unseen = "Devices that nobody has registered are in none of the totals".to_owned();
    if hosts > 0 {
        let seen = count(
            hosts,
            "unregistered address was",
            "unregistered addresses were",
        );
        unseen += &format!("; {seen} seen on the network");
    }
    unseen += ". Unpublished weaknesses, attacks that raise no alarm and other hospital computers \
               are outside this report.";
    let mut items = Vec::from_iter(encryption(&now.encryption));
    items.extend([
        advisories(report),
        not_checked(report),
        Text::new("Not covered.", unseen),
    ]);
    if !now.warnings.is_empty() {
        let notices = count(now.warnings.len() as u64, "notice", "notices");
        let rest = format!("The technical staff have {notices} about missing or old data.");
        items.push(Text::new("Data quality.", rest));
    }
    Section {
        title: "Protection in place, and the limits of this report".to_owned(),
        period: today(report.created_ms),
        blocks: vec![Block::Bullets(items)],
    }
}

fn encryption(it: &Encryption) -> Option<Text> {
    let protected = number(it.end_to_end + it.all_but_last_metre);
    let mut text = format!(
        "The data of {protected} of the {} crosses the hospital's network encrypted",
        devices(it.devices)
    );
    for (value, one, other) in [
        (
            it.unprotected,
            "sends data unprotected",
            "send data unprotected",
        ),
        (
            it.no_traffic,
            "has not been seen sending, or is not fully observed",
            "have not been seen sending, or are not fully observed",
        ),
    ] {
        if value > 0 {
            text += &format!("; {}", count(value, one, other));
        }
    }
    if it.all_but_last_metre > 0 {
        text += &format!(
            ". For {} of the {protected}, a short stretch next to the device or its server stays \
             unencrypted",
            number(it.all_but_last_metre)
        );
    }
    text += ". Connections past Ward are known only where a box or sensor sees them. Encryption \
             does not remove a weakness in a device.";
    (it.devices > 0).then(|| Text::new("Encryption.", text))
}

fn not_checked(report: &Report) -> Text {
    let now = &report.today.exposure;
    let of_devices = |value: u64, before: &str, after: &str| {
        (value > 0).then(|| format!("{before} {}{after}", devices(value)))
    };
    let systems = match now.unchecked_systems.zip(now.unknown_systems) {
        Some((unchecked, unknown)) => vec![
            of_devices(
                unchecked,
                "the operating system of",
                ", since its installed updates are not known",
            ),
            of_devices(unknown, "the operating system of", ", which is not known"),
        ],
        None => vec![Some("operating systems".to_owned())],
    };

    let parts = systems.into_iter().chain([
        of_devices(now.unmatched, "warnings about", " without a recorded model"),
        (report.today.kev_ms.is_none()).then(|| "whether attackers use a weakness".to_owned()),
        Some("other software that devices contain".to_owned()),
    ]);
    let parts = Vec::from_iter(parts.flatten());
    Text::new("Not checked.", sentence(&parts.join("; ")))
}

fn advisories(report: &Report) -> Text {
    let now = &report.today;
    if now.exposure.advisories == 0 {
        return Text::new("Sources.", "No manufacturers' warnings are loaded.");
    }
    let mut text = format!(
        "The recorded model and software version of each device is compared with {}, the newest \
         dated {}",
        count(
            now.exposure.advisories,
            "security warning",
            "security warnings"
        ),
        day(now.newest_advisory_ms)
    );
    text += &match now.kev_ms {
        Some(ms) => format!(
            ", and with the list of weaknesses used by attackers, dated {}.",
            day(ms)
        ),
        None => ". The list of weaknesses used by attackers is not loaded.".to_owned(),
    };
    if report.has_old_feeds() {
        return Text::new(
            "Sources are out of date.",
            text + " Later weaknesses cannot show.",
        );
    }
    Text::new("Sources.", text)
}
