//! What one entry means for a device whose model it names.

use std::cmp::Ordering;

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
    /// The entry covers it, but under a condition, an investigation, or against its remediation.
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
                (Some(fix), _) => {
                    Outcome::new(Strength::Possible, contradiction("all versions", fix))
                }
                (None, Some(_)) => {
                    Outcome::new(Strength::Covered, "the entry lists this model".to_owned())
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
    let mut reached = entry.fixes.fixed.iter().filter(|fix| version.reaches(fix));
    let is_at_end = |fix: &&Version| !fix.is(anchor) && (fix.extends(anchor) || version.is(fix));
    let affected =
        |strength, how: String| Outcome::new(strength, format!("{name} {version} {how}"));
    Some(match position {
        Position::Listed => affected(Strength::Covered, "is named".to_owned()),
        Position::Inside => match reached.find(is_at_end) {
            Some(fix) => Outcome::new(Strength::Possible, contradiction(range, fix)),
            None => affected(Strength::Covered, format!("is named ({range})")),
        },
        Position::Extends => match reached.find(|fix| fix.extends(anchor)) {
            Some(fix) => fixed(version, fix),
            None => affected(
                Strength::Implied,
                format!("is part of {anchor}, which is named"),
            ),
        },
        Position::Below => outside(range, version),
        Position::Unlisted if reached.any(|fix| version.is(fix)) => fixed(version, version),
        Position::Unlisted => Outcome::new(Strength::Open, unsettled(range, version)),
        Position::Unclear | Position::AfterList | Position::Above => {
            after_range(entry, range, version, (position, anchor))
        }
    })
}

/// A version at or after the end of the range is clear once it has the fix. Without a fix, only
/// an interval or a series states where the vulnerability ends.
fn after_range<'a>(
    entry: &Entry,
    range: &Range,
    version: &Version,
    (position, anchor): (Position, &Version),
) -> Outcome<'a> {
    let is_after_range = |fix: &&Version| match range.position(fix) {
        Some((Position::Above | Position::AfterList, _)) => true,
        Some((Position::Unclear | Position::Extends, end)) => end.is(anchor) && fix.reaches(end),
        Some(_) | None => false,
    };
    let fixes = entry.fixes.fixed.iter().filter(is_after_range);
    let pending = fixes
        .clone()
        .find(|fix| version.compare(fix).is_some_and(Ordering::is_lt));
    // With the fixes 2.4.3 and 2.6, the first is a backport, and 2.5 may lack it.
    let is_backport =
        |fix: &Version| pending.is_some() && fix.extends(anchor) && !version.extends(anchor);
    let reached = fixes
        .clone()
        .find(|fix| version.reaches(fix) && !is_backport(fix));
    let is_above = position == Position::Above;
    match (reached, pending) {
        (Some(fix), _) if is_above || !version.is_series() => fixed(version, fix),
        (None, Some(fix)) => {
            let reason = format!("{}, and the fix is {fix}", unsettled(range, version));
            Outcome::new(Strength::Open, reason)
        }
        _ if is_above => outside(range, version),
        _ => Outcome::new(Strength::Open, unsettled(range, version)),
    }
}

fn fixed<'a>(version: &Version, fix: &Version) -> Outcome<'a> {
    let reason = match version.is(fix) {
        true => format!("{fix} is named as the fix"),
        false => format!("{version} is later than the fix, {fix}"),
    };
    Outcome::new(Strength::Outside, reason)
}

fn outside<'a>(range: &Range, version: &Version) -> Outcome<'a> {
    Outcome::new(
        Strength::Outside,
        format!("the advisory names {range}, not {version}"),
    )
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
