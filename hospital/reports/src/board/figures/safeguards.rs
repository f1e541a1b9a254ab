//! Counts segments, rules of routes, alarms, firmware and overdue hardening.

use std::collections::HashSet;

use collector_api::event::EventKind;
use collector_api::v1::ListEventsResponse;
use findings::Severity;
use findings::evaluation::Rule;
use inventory::{Field, Row};
use segments::Check;
use serde::Serialize;

use crate::board::month::Month;
use crate::board::sources::Sources;

/// A part is `None` if it could not be read.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Safeguards {
    pub(crate) segments: Option<Segments>,
    pub(crate) routes: Option<Routes>,
    pub(crate) firmware: Option<Firmware>,
    pub(crate) hardening: Hardening,
    pub(crate) support: Support,
}

#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Segments {
    pub(crate) segments: u64,
    /// This and the next three divide the devices. One in several segments counts by the weakest.
    pub(crate) enforced_devices: u64,
    pub(crate) left_out_devices: u64,
    pub(crate) audited_devices: u64,
    pub(crate) outside_devices: u64,
    /// This and the next two divide the enforced segments, by the evidence of their traffic.
    pub(crate) firewall_holds: u64,
    pub(crate) firewall_open: u64,
    pub(crate) firewall_unknown: u64,
}

/// The cluster's routes; those in the files of gateways are not known.
#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Routes {
    pub(crate) enforced: u64,
    pub(crate) audited: u64,
    pub(crate) without_rules: u64,
}

/// Divides the devices.
#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Firmware {
    pub(crate) approved: u64,
    pub(crate) unapproved: u64,
    pub(crate) unchecked: u64,
}

/// Devices with an open or accepted finding of each rule.
#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Hardening {
    pub(crate) old_password: u64,
    pub(crate) old_scan: u64,
    pub(crate) mds2: u64,
    /// Those for which any answer of the MDS2 form is recorded.
    pub(crate) mds2_recorded: u64,
}

/// Devices by the support of their operating systems and models. One may count several times.
#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Support {
    pub(crate) ended: u64,
    pub(crate) ending: u64,
    pub(crate) unknown_system: u64,
}

#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Alarms {
    pub(crate) count: u64,
    pub(crate) high: u64,
    pub(crate) devices: u64,
    /// Whether records were lost or deleted since the month began, or were too many to read.
    pub(crate) may_be_incomplete: bool,
}

impl Safeguards {
    pub(super) fn new(sources: &Sources<'_>) -> Self {
        let read = &sources.safeguards;
        let rows = &sources.snapshot.rows;
        let devices = count(rows, Row::is_in_service);
        let totals = sources.findings.totals.as_ref();
        let with_finding = |rule: Rule| {
            let all = sources.findings.findings.iter();
            let all = all.filter(|it| it.rule == rule.as_str());
            let ids = all.flat_map(|it| &it.occurrences).map(|it| &it.device_id);
            ids.collect::<HashSet<_>>().len() as u64
        };
        let has_form = |row: &Row| {
            let answers = [Field::EncryptionAtRest, Field::SecondFactor];
            row.is_in_service()
                && answers
                    .iter()
                    .any(|it| !row.own_or_of_model(*it).is_empty())
        };
        Self {
            segments: read.segments.as_ref().map(|it| Segments::new(it, devices)),
            routes: read.routes.as_ref().map(|all| Routes {
                enforced: count(all, |(route, _)| route.is_enforced()),
                audited: count(all, |(route, _)| route.is_audited()),
                without_rules: count(all, |(route, _)| route.allow.is_empty()),
            }),
            firmware: read.firmware.as_ref().map(|all| Firmware {
                approved: count(all, |device| device.is_approved == Some(true)),
                unapproved: count(all, |device| device.is_approved == Some(false)),
                unchecked: count(all, |device| device.is_approved.is_none()),
            }),
            support: Support {
                ended: with_finding(Rule::EndOfSupport),
                ending: with_finding(Rule::SupportEnding),
                unknown_system: totals
                    .and_then(|it| it.unknown_system_devices)
                    .unwrap_or(devices),
            },
            hardening: Hardening {
                old_password: with_finding(Rule::OldPassword),
                old_scan: with_finding(Rule::OldScan),
                mds2: with_finding(Rule::Mds2),
                mds2_recorded: count(rows, has_form),
            },
        }
    }
}

impl Segments {
    fn new(checks: &[Check], devices: u64) -> Self {
        let audited = checks.iter().filter(|it| it.mode == "audit");
        let mut ids: HashSet<_> = audited.flat_map(|it| &it.devices).collect();
        let audited = ids.len() as u64;
        ids.extend(checks.iter().flat_map(|it| &it.left_out));
        let unfiltered = ids.len() as u64;
        ids.extend(checks.iter().flat_map(|it| &it.devices));
        let members = ids.len() as u64;
        Self {
            segments: checks.len() as u64,
            enforced_devices: members - unfiltered,
            left_out_devices: unfiltered - audited,
            audited_devices: audited,
            outside_devices: devices.saturating_sub(members),
            firewall_holds: count(checks, |it| it.firewall == "holds"),
            firewall_open: count(checks, |it| it.firewall == "open"),
            firewall_unknown: count(checks, |it| it.firewall == "unknown"),
        }
    }
}

impl Alarms {
    pub(super) fn new(read: &ListEventsResponse, month: Month) -> Self {
        let range_ms = month.range_ms();
        let events = read.events.iter();
        let events = events.filter(|it| it.is(EventKind::Alarm) && range_ms.contains(&it.time_ms));
        let alarms = events.clone().filter_map(|it| it.alarm.as_ref());
        let high = alarms.filter(|it| it.severity == Severity::High.as_str());
        let devices: HashSet<_> = events.clone().map(|it| &it.device_id).collect();
        Self {
            count: events.count() as u64,
            high: high.count() as u64,
            devices: devices.len() as u64,
            may_be_incomplete: read.more || read.events.iter().any(|it| !it.is(EventKind::Alarm)),
        }
    }
}

fn count<T>(all: &[T], is_counted: impl Fn(&T) -> bool) -> u64 {
    all.iter().filter(|it| is_counted(it)).count() as u64
}
