//! How devices are kept apart, watched and maintained. A segment is a "zone", audit mode a "trial".

use common::text::series;

use super::phrases::{count, devices, number, today};
use crate::board::figures::{Alarms, Firmware, Report, Routes, Safeguards, Segments};
use crate::document::{Block, Section, Text};

pub(super) fn section(report: &Report) -> Option<Section> {
    let now = &report.today.safeguards;
    let month = format!("Alarms in {}.", report.month.format("%B %Y"));
    let items = [
        ("Network zones.", now.segments.map(segments)),
        ("Permitted messages.", now.routes.map(routes)),
        (month.as_str(), report.alarms.map(alarms)),
        ("Device software.", now.firmware.map(firmware)),
        ("Basic protection.", Some(hardening(now))),
    ];
    let unknown = || "Not known: the records are missing or could not be read.".to_owned();
    let items = items.map(|(title, text)| Text::new(title, text.unwrap_or_else(unknown)));
    (report.today.encryption.devices > 0).then(|| Section {
        title: "Keeping devices apart, and watching them".to_owned(),
        period: today(report.created_ms),
        blocks: vec![Block::Bullets(items.into())],
    })
}

fn segments(it: Segments) -> String {
    if it.segments == 0 {
        return "None is set up in Ward, so it is not known what the devices can reach.".to_owned();
    }
    let groups = [
        (it.enforced_devices, "in a zone whose firewall should block"),
        (it.left_out_devices, "exempted from blocking"),
        (it.audited_devices, "in a zone on trial that blocks nothing"),
        (it.outside_devices, "in no zone"),
    ];
    let evidence = [
        (it.firewall_open, "where forbidden traffic got through"),
        (it.firewall_holds, "where the firewall was seen to block"),
        (it.firewall_unknown, "without evidence that it blocks"),
    ];
    let parts = [listed("Devices", &groups), listed("Zones", &evidence)];
    parts.join(" ").trim().to_owned()
}

fn routes(it: Routes) -> String {
    if it.enforced + it.audited == 0 {
        return "No connection is known to be limited to certain kinds of message.".to_owned();
    }
    let groups = [
        (it.enforced, "limited to certain kinds of message"),
        (it.audited, "with limits on trial that block nothing"),
        (it.without_rules, "without limits"),
    ];
    listed("Connections", &groups)
}

fn alarms(it: Alarms) -> String {
    let mut text = match it.count {
        0 => "None is recorded. Only connections that pass Ward can raise one.".to_owned(),
        all => format!(
            "{} about unusual behaviour of {}, {} of them serious. An alarm stops no device.",
            count(all, "alarm", "alarms"),
            devices(it.devices),
            number(it.high)
        ),
    };
    if it.may_be_incomplete {
        text += " Some records are missing, so there may have been more.";
    }
    text
}

fn firmware(it: Firmware) -> String {
    if it.approved + it.unapproved == 0 {
        return "Not checked: no installed version could be compared with an approved one."
            .to_owned();
    }
    let groups = [
        (it.approved, "with an approved version"),
        (it.unapproved, "with a version that is not approved"),
        (it.unchecked, "not checked"),
    ];
    listed("Devices", &groups)
}

fn hardening(now: &Safeguards) -> String {
    let it = now.hardening;
    let groups = [
        (now.support.ended, "no longer supported"),
        (now.support.ending, "losing support within a year"),
        (
            now.support.unknown_system,
            "with an unknown operating system",
        ),
        (it.old_password, "overdue for a new password"),
        (it.old_scan, "overdue for a security scan"),
        (it.mds2, "lacking a protection according to the maker"),
    ];
    let text = format!(
        "{} Only passwords and zones that Ward holds are checked; the maker's security statement \
         is recorded for {}.",
        listed("Devices", &groups),
        devices(it.mds2_recorded)
    );
    text.trim_start().to_owned()
}

/// Such as `Devices: 2 in no zone.`, without the groups that are empty; empty if all are.
fn listed(what: &str, groups: &[(u64, &str)]) -> String {
    let groups = groups.iter().filter(|(value, _)| *value > 0);
    let groups = groups.map(|(value, text)| format!("{} {text}", number(*value)));
    match Vec::from_iter(groups).as_slice() {
        [] => String::new(),
        parts => format!("{what}: {}.", series(parts, "and")),
    }
}
