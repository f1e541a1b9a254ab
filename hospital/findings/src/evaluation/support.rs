//! Whether a device's operating system and its model are still supported (ADR 0102).

use std::collections::HashMap;

use advisories::{Release, SupportEnd};
use common::text::first_of;
use common::time::{DAY_MS, timestamp};
use inventory::{Field, Row};
use jiff::civil::Date;
use jiff::tz::Offset;

use super::detection::Input;

/// What has an end of support.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    System,
    Model,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Ended,
    /// It ends within a year.
    Ending,
    Supported,
    /// It depends on an edition or release that is not declared, or not known.
    Unclear,
}

#[derive(Clone)]
pub(super) struct Support {
    pub(super) phase: Phase,
    /// Of the release or the model.
    pub(super) name: String,
    /// A clause without relative times.
    pub(super) why: String,
}

impl Part {
    pub(super) const ALL: [Self; 2] = [Self::System, Self::Model];

    /// What the subjects of its findings begin with.
    pub(super) fn prefix(self) -> &'static str {
        match self {
            Self::System => "system/",
            Self::Model => "model/",
        }
    }

    /// `None` if it is not known.
    pub(super) fn support(self, input: &Input<'_>, row: &Row) -> Option<Support> {
        // A device's own value would come before that of its model.
        if !input.controls.has_device_documents {
            return None;
        }

        match self {
            Self::System => of_system(input, row.own_or_of_model(Field::OperatingSystem)),
            Self::Model => of_model(input, row),
        }
    }

    /// The same for each device in service. Each spelling of a system is read once.
    pub(super) fn of_devices<'a>(self, input: &Input<'a>) -> Vec<(&'a Row, Option<Support>)> {
        let mut systems = HashMap::new();
        let all = input.devices().map(|row| match self {
            Self::System => {
                let known = systems.entry(row.own_or_of_model(Field::OperatingSystem));
                (
                    row,
                    known.or_insert_with(|| self.support(input, row)).clone(),
                )
            }
            Self::Model => (row, self.support(input, row)),
        });
        all.collect()
    }
}

impl Phase {
    fn of(end: SupportEnd, now_ms: u64) -> Self {
        match end {
            SupportEnd::Past => Self::Ended,
            SupportEnd::On(last) if last < day_of(now_ms) => Self::Ended,
            SupportEnd::On(last) if last <= day_of(now_ms + NOTICE_MS) => Self::Ending,
            SupportEnd::On(_) | SupportEnd::NotAnnounced => Self::Supported,
        }
    }
}

/// The devices that have no operating system, or one whose support is unknown or unclear.
pub(super) fn unknown_systems<'a>(input: &Input<'a>) -> Vec<&'a Row> {
    let all = Part::System.of_devices(input).into_iter();
    all.filter(|(_, support)| support.as_ref().is_none_or(|it| it.phase == Phase::Unclear))
        .map(|(row, _)| row)
        .collect()
}

fn of_system(input: &Input<'_>, typed: &str) -> Option<Support> {
    let mut releases = input.catalog.systems().candidates(typed)?;
    releases.sort_by_key(|release| release.end);
    let phase_of = |release: &Release| Phase::of(release.end, input.now_ms);
    let described = |release: &Release| {
        format!(
            "{} ({})",
            release.name(),
            end_text(release.end, input.now_ms)
        )
    };

    let (phase, why) = match releases[..] {
        [] => (
            Phase::Unclear,
            format!("\"{typed}\" is no single release that Ward knows"),
        ),
        [only] => return Some(of_one(only.name(), only.end, input.now_ms)),
        [first, .., last] if phase_of(first) == phase_of(last) => {
            let all = Vec::from_iter(releases.iter().rev().map(|release| described(release)));
            let all = first_of(&all, RELEASES_SHOWN);
            (phase_of(first), format!("\"{typed}\" is one of {all}"))
        }
        [first, .., last] => {
            let [first, last] = [first, last].map(described);
            (
                Phase::Unclear,
                format!("\"{typed}\" may be anything from {first} to {last}"),
            )
        }
    };

    Some(Support {
        phase,
        name: typed.to_owned(),
        why,
    })
}

fn of_model(input: &Input<'_>, row: &Row) -> Option<Support> {
    let last_day = row.own_or_of_model(Field::EndOfSupport).parse().ok()?;
    let name = match (&row.profile, row.declared_make()) {
        (Some(profile), _) => inventory::model::title(profile),
        (None, [_, ""]) => "the device".to_owned(),
        (None, [vendor, model]) => inventory::phrases::make(vendor, model),
    };

    Some(of_one(name, SupportEnd::On(last_day), input.now_ms))
}

fn of_one(name: String, end: SupportEnd, now_ms: u64) -> Support {
    Support {
        phase: Phase::of(end, now_ms),
        why: format!("the support of {name} {}", end_text(end, now_ms)),
        name,
    }
}

fn end_text(end: SupportEnd, now_ms: u64) -> String {
    match end {
        SupportEnd::Past => "has ended".to_owned(),
        SupportEnd::On(last) if last < day_of(now_ms) => format!("ended on {last}"),
        SupportEnd::On(last) => format!("ends on {last}"),
        SupportEnd::NotAnnounced => "has no announced end".to_owned(),
    }
}

fn day_of(time_ms: u64) -> Date {
    timestamp(time_ms).map_or(Date::MAX, |time| Offset::UTC.to_datetime(time).date())
}

/// Replacing a device takes a budget, and so a year.
const NOTICE_MS: u64 = 365 * DAY_MS;

const RELEASES_SHOWN: usize = 2;
