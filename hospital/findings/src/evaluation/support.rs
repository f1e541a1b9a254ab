//! Whether a device's operating system and its model are still supported (ADR 0102).

use std::collections::HashMap;

use advisories::{ExploitedFamily, Release, SupportEnd};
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
    /// Of a system: one of the releases that it may be.
    pub(super) release: Option<Release>,
    /// The device's own day, if that is later than its model's and nobody has confirmed it.
    pub(super) unconfirmed_end: Option<Date>,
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
            Self::System => of_systems(input, systems_of(row)),
            Self::Model => of_model(input, row),
        }
    }

    /// The same for each device in service. Each spelling of a system is read once.
    pub(super) fn of_devices<'a>(self, input: &Input<'a>) -> Vec<(&'a Row, Option<Support>)> {
        let mut systems = HashMap::new();
        let all = input.devices().map(|row| match self {
            Self::System => {
                let known = systems.entry(systems_of(row));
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

/// The devices whose system is known, and was not compared with the KEV catalog. Ward does not know
/// the patches of a supported one.
pub(super) fn unchecked_systems(input: &Input<'_>) -> usize {
    let mut is_listed = HashMap::new();
    let all = Part::System.of_devices(input).into_iter();
    let known = all.filter_map(|(_, support)| support.filter(|it| it.phase != Phase::Unclear));
    let unchecked = known.filter(|support| {
        let entry = is_listed.entry(support.name.clone());
        !*entry.or_insert_with(|| support.exploited_family(input).is_some())
    });
    unchecked.count()
}

impl Support {
    /// What the KEV catalog lists for the family of a system whose support has ended.
    pub(super) fn exploited_family<'a>(&self, input: &Input<'a>) -> Option<ExploitedFamily<'a>> {
        let release = self.release.as_ref().filter(|_| self.phase == Phase::Ended);
        input.catalog.exploited_family(release?)
    }
}

/// The device's own system, and that of its model.
fn systems_of(row: &Row) -> [&str; 2] {
    let field = Field::OperatingSystem;
    [row.declared.get(field), row.of_model(field)]
}

/// A device's own system counts if Ward understands it. Otherwise it hides nothing of its model's,
/// and neither does a supported system of the model answer for it.
fn of_systems(input: &Input<'_>, [own, of_model]: [&str; 2]) -> Option<Support> {
    if own.is_empty() {
        return of_system(input, of_model);
    }

    let support = of_system(input, own);
    if support
        .as_ref()
        .is_some_and(|it| it.phase != Phase::Unclear)
    {
        return support;
    }

    match of_system(input, of_model) {
        Some(mut model) if matches!(model.phase, Phase::Ended | Phase::Ending) => {
            model.why += &format!("; that is its model's system, and its own \"{own}\" is unclear");
            Some(model)
        }
        model => support.or(model.filter(|it| it.phase == Phase::Unclear)),
    }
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
        [only] => {
            return Some(Support {
                release: Some(only.clone()),
                ..of_one(only.name(), only.end, input.now_ms)
            });
        }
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
        release: releases.first().copied().cloned(),
        unconfirmed_end: None,
    })
}

fn of_model(input: &Input<'_>, row: &Row) -> Option<Support> {
    let own: Option<Date> = row.declared.get(Field::EndOfSupport).parse().ok();
    let of_model: Option<Date> = row.of_model(Field::EndOfSupport).parse().ok();

    // Lists have 2099-12-31 for "not known".
    let is_later = of_model.is_some() && own > of_model;
    let unconfirmed_end = own.filter(|_| is_later && !row.declared.is_end_of_support_confirmed());
    let last_day = own.filter(|_| unconfirmed_end.is_none()).or(of_model)?;

    let name = match (&row.profile, row.declared_make()) {
        (Some(profile), _) => inventory::model::title(profile),
        (None, [_, ""]) => "the device".to_owned(),
        (None, [vendor, model]) => inventory::phrases::make(vendor, model),
    };

    let mut support = of_one(name, SupportEnd::On(last_day), input.now_ms);
    if let Some(day) = unconfirmed_end {
        support.why += &format!("; nobody has confirmed the device's own {day}");
    }
    Some(Support {
        unconfirmed_end,
        ..support
    })
}

fn of_one(name: String, end: SupportEnd, now_ms: u64) -> Support {
    Support {
        phase: Phase::of(end, now_ms),
        why: format!("the support of {name} {}", end_text(end, now_ms)),
        name,
        release: None,
        unconfirmed_end: None,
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
