//! What one entry means for a device whose model it names.

use crate::device::Device;
use crate::entry::{Entry, Status};
use crate::model::Verdict;
use crate::version::{Position, Range, Version, Versions};

/// Of the outcomes of several entries the greatest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Strength {
    /// A condition of the entry does not hold.
    Excluded,
    /// The entry clears other versions, and states nothing on this one.
    Unstated,
    /// The entry numbers its versions in another scheme.
    Incomparable,
    /// The version is outside the entry's range.
    Outside,
    /// The entry does not settle it.
    Open,
    /// The version is a service pack or a part of an affected one.
    Implied,
    /// The entry names it as not affected or fixed.
    Cleared,
    /// The entry covers it, under a condition or an investigation.
    Possible,
    /// The entry covers it.
    Covered,
}

impl Strength {
    pub(super) fn verdict(self) -> Verdict {
        match self {
            Self::Excluded | Self::Outside | Self::Cleared => Verdict::NotAffected,
            Self::Unstated | Self::Incomparable | Self::Open | Self::Possible => Verdict::Ask,
            Self::Implied | Self::Covered => Verdict::Affected,
        }
    }

    /// Whether the version is among those of the entry.
    pub(super) fn is_inside(self) -> bool {
        matches!(self, Self::Implied | Self::Possible | Self::Covered)
    }
}

/// The answer of one entry.
#[derive(Debug)]
pub(super) struct Outcome<'a> {
    pub(super) strength: Strength,
    pub(super) reason: String,
    /// The CVE numbers that it is about, if not all of the entry's.
    pub(super) only: &'a [String],
}

impl Outcome<'_> {
    pub(super) fn new(strength: Strength, reason: String) -> Self {
        Self {
            strength,
            reason,
            only: &[],
        }
    }
}

/// The outcome by version, status and conditions.
pub(super) fn of_entry<'a>(entry: &'a Entry, device: &Device) -> Outcome<'a> {
    let name = &entry.subject.name;
    let conditions = entry.subject.conditions.iter();
    let mut checked = conditions.map(|it| (it, it.holds(&device.circumstances)));
    if let Some((failed, _)) = checked.clone().find(|(_, holds)| *holds == Some(false)) {
        return Outcome::new(Strength::Excluded, format!("{name} is named only {failed}"));
    }
    let unknown = checked.find(|(_, holds)| holds.is_none()).map(|(it, _)| it);
    let outcome = match entry.status {
        Status::Affected | Status::UnderInvestigation => of_versions(entry, device),
        Status::NotAffected | Status::Fixed => return clearing(entry, device, unknown.is_none()),
    };
    let reason = match unknown {
        _ if !outcome.strength.is_inside() => return outcome,
        _ if entry.status == Status::UnderInvestigation => {
            format!("the advisory lists {name}, but not yet whether it is affected")
        }
        Some(condition) => {
            format!("{name} is affected only {condition}; the inventory does not say")
        }
        None => return outcome,
    };
    Outcome {
        strength: Strength::Possible,
        reason,
        ..outcome
    }
}

/// An entry with the status "not affected" or "fixed".
fn clearing<'a>(entry: &Entry, device: &Device, holds: bool) -> Outcome<'a> {
    let (name, versions) = (&entry.subject.name, &*entry.versions);
    let is_fixed = entry.status == Status::Fixed;
    let status = if is_fixed { "fixed" } else { "not affected" };
    let least = match versions {
        Versions::All => Some(Position::Inside),
        Versions::Some(range) if !device.version.is_qualified && !range.is_approximate => {
            let positions = device.version.versions.iter().map(|it| range.position(it));
            positions.map(|found| Some(found?.0)).min().flatten()
        }
        Versions::Some(_) | Versions::Unreadable => None,
    };
    let strength = match least.filter(|_| holds) {
        Some(Position::Inside | Position::Listed) => Strength::Cleared,
        Some(Position::AfterList | Position::Extends) if is_fixed => Strength::Outside,
        Some(_) | None => {
            let reason = format!(
                "the advisory names {versions} as {status}, {}",
                yours(device)
            );
            return Outcome::new(Strength::Unstated, reason);
        }
    };
    Outcome::new(
        strength,
        format!("{name} is named as {status} in {versions}"),
    )
}

fn of_versions<'a>(entry: &'a Entry, device: &Device) -> Outcome<'a> {
    let name = &entry.subject.name;
    let typed = &device.version.versions;
    let open = || {
        let reason = format!("the advisory names {}, {}", entry.versions, yours(device));
        Outcome::new(Strength::Open, reason)
    };
    let range = match &*entry.versions {
        Versions::Some(range) => range,
        Versions::Unreadable => {
            let reason = format!("the versions of {name} cannot be read; {}", yours(device));
            return Outcome::new(Strength::Open, reason);
        }
        Versions::All => {
            let reached = |fix: &&Version| typed.iter().any(|it| it.reaches(fix));
            return match (
                entry.fixes.fixed.iter().find(reached),
                &entry.subject.models,
            ) {
                (Some(fix), _) => Outcome::new(Strength::Open, contradiction("all versions", fix)),
                (None, Some(_)) => {
                    Outcome::new(Strength::Covered, format!("this model of {name} is named"))
                }
                (None, None) => Outcome::new(
                    Strength::Covered,
                    format!("all versions of {name} are named"),
                ),
            };
        }
    };
    let outcomes = typed.iter().filter_map(|it| of_version(entry, range, it));
    let outcomes: Vec<Outcome<'_>> = outcomes.collect();
    let is_unanimous = outcomes
        .windows(2)
        .all(|it| it[0].strength.verdict() == it[1].strength.verdict());
    let is_certain = !range.is_approximate && !device.version.is_qualified;
    match outcomes.into_iter().next() {
        Some(outcome) if is_unanimous && (is_certain || outcome.strength > Strength::Outside) => {
            outcome
        }
        None if is_certain && !typed.is_empty() => Outcome {
            strength: Strength::Incomparable,
            ..open()
        },
        Some(_) | None => open(),
    }
}

/// `None` if the version cannot be compared with the range.
fn of_version<'a>(entry: &'a Entry, range: &Range, version: &Version) -> Option<Outcome<'a>> {
    let (position, anchor) = range.position(version)?;
    if let Some(outcome) = still_vulnerable(entry, position, version) {
        return Some(outcome);
    }
    let name = &entry.subject.name;
    let reached = || entry.fixes.fixed.iter().filter(|fix| version.reaches(fix));
    // The fixes that lie where the range ends, or later.
    let later = || {
        let is_later = |fix: &&Version| match range.position(fix) {
            Some((Position::Above | Position::AfterList, _)) => true,
            Some((Position::Unclear | Position::Extends, end)) => {
                end.is(anchor) && fix.reaches(end)
            }
            Some(_) | None => false,
        };
        entry.fixes.fixed.iter().filter(is_later)
    };
    let fixed = |fix| (Strength::Outside, format!("{version} has the fix of {fix}"));
    let (strength, reason) = match position {
        Position::Listed => (Strength::Covered, format!("{name} {version} is named")),
        Position::Inside => {
            let is_at_end =
                |fix: &&Version| !fix.is(anchor) && (fix.extends(anchor) || version.is(fix));
            match reached().find(is_at_end) {
                Some(fix) => (Strength::Open, contradiction(range, fix)),
                None => (
                    Strength::Covered,
                    format!("{name} {version} is within {range}"),
                ),
            }
        }
        Position::Extends => reached().find(|fix| fix.extends(anchor)).map_or_else(
            || {
                (
                    Strength::Implied,
                    format!("{name} {anchor} is named, and {version} is part of it"),
                )
            },
            fixed,
        ),
        Position::Below => (Strength::Outside, format!("{version} is outside {range}")),
        Position::Unlisted if reached().any(|fix| version.is(fix)) => fixed(version),
        Position::Unlisted => (Strength::Open, unsettled(range, version)),
        Position::Unclear | Position::AfterList | Position::Above => {
            let pending = later().find(|fix| version.compare(fix).is_some());
            match (later().find(|fix| version.reaches(fix)), pending) {
                (Some(fix), _) if !version.is_series() || position == Position::Above => fixed(fix),
                (None, Some(fix)) => (
                    Strength::Open,
                    format!("{}, and the fix is {fix}", unsettled(range, version)),
                ),
                _ if position == Position::Above => {
                    (Strength::Outside, format!("{version} is outside {range}"))
                }
                _ => (Strength::Open, unsettled(range, version)),
            }
        }
    };
    Some(Outcome::new(strength, reason))
}

/// A remediation may state that a version after the range has some vulnerabilities still.
fn still_vulnerable<'a>(
    entry: &'a Entry,
    position: Position,
    version: &Version,
) -> Option<Outcome<'a>> {
    let (last, only) = entry.fixes.remaining.as_ref()?;
    let is_after = matches!(
        position,
        Position::Above | Position::AfterList | Position::Unclear
    );
    let is_fixed = |fix: &Version| version.reaches(fix) && !last.reaches(fix);
    if !is_after || entry.fixes.fixed.iter().any(is_fixed) {
        return None;
    }
    let (strength, rest) = match version.compare(last)?.is_le() {
        true => (Strength::Covered, ""),
        false => (Strength::Open, ", and names no later fix"),
    };
    let reason = format!("the remediation says that {last} does not fix everything{rest}");
    Some(Outcome {
        strength,
        reason,
        only,
    })
}

fn unsettled(range: &Range, version: &Version) -> String {
    format!("the advisory names {range}, yours says {version}")
}

fn contradiction(versions: impl std::fmt::Display, fix: &Version) -> String {
    format!("the entry names {versions}, but the remediation names {fix} as the fix")
}

fn yours(device: &Device) -> String {
    match device.version_text.as_str() {
        "" => "yours has no version".to_owned(),
        text => format!("yours says {text}"),
    }
}
