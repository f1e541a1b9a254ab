//! What one entry means for a device whose model it names.

use super::proof::{Answer, Proof, stated};
use crate::device::Device;
use crate::entry::{Entry, Status};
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
    Covered,
}

impl Strength {
    /// Whether the version is among those of the entry.
    pub(super) fn is_inside(self) -> bool {
        matches!(self, Self::Implied | Self::Possible | Self::Covered)
    }
}

#[derive(Debug)]
pub(super) struct Outcome<'a> {
    pub(super) strength: Strength,
    pub(super) answer: Answer<'a>,
    /// The CVE numbers that it is about, if not all of the entry's.
    pub(super) only: &'a [String],
}

impl<'a> Outcome<'a> {
    pub(super) fn new(strength: Strength, reason: String) -> Self {
        let answer = if matches!(strength, Strength::Implied | Strength::Covered) {
            Answer::Affected(reason)
        } else {
            Answer::Ask(reason)
        };
        Self {
            strength,
            answer,
            only: &[],
        }
    }

    pub(super) fn cleared(proof: Proof<'a>) -> Self {
        let strength = match proof {
            Proof::Stated(_) | Proof::Withdrawn => Strength::Cleared,
            Proof::Outside { .. } | Proof::Later { .. } | Proof::Fixed { .. } => Strength::Outside,
            Proof::Unmet(..) | Proof::Excepted(_) | Proof::Unrelated(_) => Strength::Excluded,
        };
        Self {
            strength,
            answer: Answer::NotAffected(proof),
            only: &[],
        }
    }

    pub(super) fn is_cleared(&self) -> bool {
        matches!(self.answer, Answer::NotAffected(_))
    }
}

/// Decides whether one product entry of a security advisory affects a device whose model it names.
/// The outcome is "affected", "not affected", or a question for a person.
///
/// Besides versions, an entry can have conditions, such as "only on Windows 7". A device that is
/// known not to meet one is not affected, whatever its version.
pub(super) fn of_entry<'a>(entry: &'a Entry, device: &'a Device) -> Outcome<'a> {
    let name = &entry.subject.name;

    // `holds` is `None` if the inventory does not say whether the device meets the condition.
    let conditions = entry.subject.conditions.iter();
    let mut checked =
        conditions.map(|condition| (condition, condition.holds(&device.circumstances)));
    if let Some((unmet, _)) = checked.clone().find(|(_, holds)| *holds == Some(false)) {
        return Outcome::cleared(Proof::Unmet(entry, unmet));
    }
    let unknown_condition = checked.find(|(_, holds)| holds.is_none());
    let meets_all_conditions = unknown_condition.is_none();

    let by_version = match entry.status {
        Status::Affected | Status::UnderInvestigation => of_versions(entry, device),
        Status::NotAffected | Status::Fixed => {
            return clearing(entry, device, meets_all_conditions);
        }
    };
    if !by_version.strength.is_inside() {
        return by_version;
    }

    // The device's version is among those of the entry. Three things still make that a question.
    let reason = if entry.status == Status::UnderInvestigation {
        format!("the advisory lists {name}, but not yet whether it is affected")
    } else if let Some((condition, _)) = unknown_condition {
        format!("{name} is affected only {condition}; the inventory does not say")
    } else if device.version.has_unread_patch() {
        // The device's version mentions a patch that could not be parsed, and that may be the fix.
        format!("{name} is named, but {}", yours(device))
    } else {
        return by_version;
    };
    Outcome {
        only: by_version.only,
        ..Outcome::new(Strength::Possible, reason)
    }
}

/// An entry with the status "not affected" or "fixed".
fn clearing<'a>(entry: &'a Entry, device: &Device, holds: bool) -> Outcome<'a> {
    let versions = &*entry.versions;
    let least = match versions {
        Versions::All => Some(Position::Inside),
        Versions::Some(range)
            if entry.subject.is_meant_by(&device.version) && !range.is_approximate =>
        {
            let positions = device.version.versions.iter().map(|it| range.position(it));
            positions.map(|found| Some(found?.0)).min().flatten()
        }
        Versions::Some(_) | Versions::Unreadable => None,
    };
    let has_fix = |version: &Version| match versions {
        Versions::Some(range) => version
            .fix_among(range.listed.iter().chain(&entry.fixes.fixed))
            .is_some(),
        Versions::All | Versions::Unreadable => false,
    };
    let is_later = entry.status == Status::Fixed && device.version.versions.iter().all(has_fix);
    let cleared = Outcome::cleared(Proof::Stated(entry));
    match least.filter(|_| holds) {
        Some(Position::Inside | Position::Listed) => cleared,
        Some(Position::AfterList | Position::Extends) if is_later => Outcome {
            strength: Strength::Outside,
            ..cleared
        },
        Some(_) | None => {
            let reason = format!(
                "the advisory names {versions} as {}, {}",
                stated(entry),
                yours(device)
            );
            Outcome::new(Strength::Unstated, reason)
        }
    }
}

fn of_versions<'a>(entry: &'a Entry, device: &'a Device) -> Outcome<'a> {
    let name = &entry.subject.name;
    let typed = device.version.versions_of(name);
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
        Versions::All => return of_all_versions(entry, device),
    };
    let is_listed = |version: &&Version| range.listed.iter().any(|listed| version.is(listed));
    if let Some(version) = device.version.of_model.as_ref().filter(is_listed) {
        return Outcome::new(Strength::Covered, format!("{name} {version} is named"));
    }
    let outcomes = typed.iter().filter_map(|it| of_version(entry, range, it));
    let outcomes: Vec<Outcome<'_>> = outcomes.collect();
    let is_unanimous = outcomes
        .windows(2)
        .all(|pair| pair[0].answer.verdict() == pair[1].answer.verdict());
    let is_own = entry.subject.is_meant_by(&device.version);
    let is_certain = !range.is_approximate && is_own;
    // A fix that is later than all that the entry names needs no exact range.
    let has_last_fix = |outcome: &Outcome<'_>| {
        let Answer::NotAffected(Proof::Fixed { fix, .. }) = outcome.answer else {
            return false;
        };
        let is_cut = entry.subject.field.ends_with('…');
        // The text that was not read may be a patch level of these numbers.
        let is_at_bound = range.has_unread_suffix
            && range
                .versions()
                .any(|named| typed.iter().any(|own| own.has_numbers_of(named)));
        is_own && !is_cut && !is_at_bound && range.versions().all(|named| fix.reaches(named))
    };
    match outcomes.into_iter().next() {
        Some(outcome)
            if is_unanimous && (is_certain || !outcome.is_cleared() || has_last_fix(&outcome)) =>
        {
            outcome
        }
        None if is_certain && !typed.is_empty() => Outcome {
            strength: Strength::Incomparable,
            ..open()
        },
        Some(_) | None => open(),
    }
}

fn of_all_versions<'a>(entry: &'a Entry, device: &Device) -> Outcome<'a> {
    let name = &entry.subject.name;
    let typed = device.version.versions_of(name);
    let reached = |fix: &&Version| typed.iter().any(|it| it.reaches(fix));
    match (
        entry.fixes.fixed.iter().find(reached),
        &entry.subject.models,
    ) {
        // A list of models states nothing on versions.
        (Some(fix), Some(_))
            if fix.depth() >= 3
                && typed.iter().all(|own| own.is(fix))
                && entry.subject.is_meant_by(&device.version) =>
        {
            fixed(fix, fix)
        }
        (Some(fix), _) => Outcome::new(Strength::Possible, contradiction("all versions", fix)),
        (None, Some(_)) => Outcome::new(Strength::Covered, "the entry lists this model".to_owned()),
        (None, None) => Outcome::new(
            Strength::Covered,
            format!("all versions of {name} are named"),
        ),
    }
}

/// `None` if the version cannot be compared with the range.
fn of_version<'a>(entry: &'a Entry, range: &'a Range, version: &'a Version) -> Option<Outcome<'a>> {
    let (position, anchor) = range.position(version)?;
    if let Some(outcome) = still_vulnerable(entry, position, version) {
        return Some(outcome);
    }
    if position == Position::Inside
        && let Some(outcome) = of_earlier_train(entry, range, version, anchor)
            .or_else(|| of_reached_end(range, version))
    {
        return Some(outcome);
    }
    let name = &entry.subject.name;
    let mut reached = entry.fixes.fixed.iter().filter(|fix| version.reaches(fix));
    // Beside a fix at the end of this range, an earlier one is that of another product.
    let has_later_fix = entry.fixes.fixed.iter().any(|fix| {
        fix.reaches(anchor) && !version.reaches(fix) && version.shared_depth(fix) + 1 >= fix.depth()
    });
    let is_at_end = |fix: &&Version| {
        !has_later_fix
            && (range.ends().any(|end| end.is(fix))
                || (!fix.is(anchor) && !range.versions().any(|bound| bound.is(fix))))
            && (fix.extends(anchor) || version.is(fix))
    };
    // "2.0 and later" was written before there was a fix.
    let of_endless = || {
        let is_later = |fix: &&Version| range.versions().all(|start| !start.reaches(fix));
        let is_endless = range.has_interval() && range.ends().next().is_none();
        version
            .fix_among(entry.fixes.fixed.iter().filter(is_later))
            .filter(|_| is_endless)
    };
    let affected =
        |strength, how: String| Outcome::new(strength, format!("{name} {version} {how}"));
    Some(match position {
        Position::Listed => affected(Strength::Covered, "is named".to_owned()),
        Position::Inside => match reached.find(is_at_end).or_else(of_endless) {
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
        Position::Below if range.is_train => {
            Outcome::new(Strength::Unstated, unsettled(range, version))
        }
        Position::Below => outside(range, version),
        Position::Unlisted if reached.any(|fix| version.is(fix)) => fixed(version, version),
        Position::Unlisted if range.is_train => {
            Outcome::new(Strength::Unstated, unsettled(range, version))
        }
        Position::Unlisted => Outcome::new(Strength::Open, unsettled(range, version)),
        Position::Unclear | Position::AfterList | Position::Above => {
            after_range(entry, range, version, (position, anchor))
        }
    })
}

/// "Before 11.0.6 and before 12.0.4": 11.0.7 lies in the second range, but has its train's fix.
fn of_earlier_train<'a>(
    entry: &'a Entry,
    range: &Range,
    version: &'a Version,
    end: &Version,
) -> Option<Outcome<'a>> {
    let train_depth = version.shared_depth(end) + 1;
    let is_in_train = |other: &&Version| version.shared_depth(other) >= train_depth;
    let ends = range.ends().chain(&entry.fixes.train_ends);
    let own: Vec<_> = ends.filter(is_in_train).collect();
    let last = own
        .iter()
        .find(|last| own.iter().all(|end| last.reaches(end)))?;
    let fix = version
        .fix_among(entry.fixes.fixed.iter())
        .filter(is_in_train);
    if let Some(fix) = fix.filter(|fix| fix.depth() > train_depth && fix.reaches(last)) {
        return Some(fixed(version, fix));
    }
    let is_after = range
        .intervals
        .iter()
        .all(|interval| interval.low.is_none())
        && version.reaches(last)
        && version.shared_depth(last) >= 2
        && last.depth() > 2;
    is_after.then(|| {
        Outcome::new(
            Strength::Open,
            format!(
                "{}, and its own releases end at {last}",
                unsettled(range, version)
            ),
        )
    })
}

/// "Before 1.8, before 2.4": 1.8 probably has the fix, but no start shows that these are trains.
fn of_reached_end<'a>(range: &Range, version: &Version) -> Option<Outcome<'a>> {
    if !range.ends_are_fixes {
        return None;
    }

    let ends: Vec<&Version> = range.ends().collect();
    let same = ends.iter().copied().find(|end| version.is(end));
    let fix = same.or_else(|| version.fix_among(ends.iter().copied()))?;
    let reason = format!("{}, and {fix} may be its fix", unsettled(range, version));
    Some(Outcome::new(Strength::Possible, reason))
}

/// A version at or after the end of the range is clear once it has the fix. Without a fix, only
/// an interval or a series states where the vulnerability ends.
fn after_range<'a>(
    entry: &'a Entry,
    range: &'a Range,
    version: &'a Version,
    (position, anchor): (Position, &Version),
) -> Outcome<'a> {
    let is_after_range = |fix: &&Version| match range.position(fix) {
        Some((Position::Above | Position::AfterList, _)) => true,
        Some((Position::Unclear | Position::Extends, end)) => end.is(anchor) && fix.reaches(end),
        Some(_) | None => false,
    };
    let fixes = entry.fixes.fixed.iter().filter(is_after_range);
    let pending = fixes.clone().find(|fix| version.may_lack(fix));
    let is_above = position == Position::Above;
    // "Before 1.7" and "update to 1.7" agree, whatever is offered for other products.
    let agreed = fixes.clone().find(|fix| {
        is_above
            && fix.is(anchor)
            && fixes
                .clone()
                .all(|other| version.shared_depth(other) <= version.shared_depth(fix))
    });
    let reached = version.fix_among(fixes).or(agreed);
    match (reached, pending) {
        (Some(fix), _) if is_above || !version.is_series() => fixed(version, fix),
        // A fix within 3.8 shows that "3.8 and prior" means all of 3.8 before it.
        (None, Some(fix))
            if position == Position::Unclear && version.extends(anchor) && fix.extends(anchor) =>
        {
            let name = &entry.subject.name;
            Outcome::new(
                Strength::Implied,
                format!("{name} {version} is part of {anchor}, and the fix is {fix}"),
            )
        }
        _ if range.is_train && position == Position::AfterList => {
            Outcome::new(Strength::Unstated, unsettled(range, version))
        }
        (None, Some(fix)) => {
            let reason = format!("{}, and the fix is {fix}", unsettled(range, version));
            let is_unstated = is_above && range.is_other_train(version);
            Outcome::new(
                if is_unstated {
                    Strength::Unstated
                } else {
                    Strength::Open
                },
                reason,
            )
        }
        _ if is_above && range.is_complete => outside(range, version),
        _ if is_above && range.first_after().any(|end| end.is(anchor)) => outside(range, version),
        _ if is_above => Outcome::cleared(Proof::Later { range, version }),
        _ => Outcome::new(Strength::Open, unsettled(range, version)),
    }
}

fn fixed<'a>(version: &'a Version, fix: &'a Version) -> Outcome<'a> {
    Outcome::cleared(Proof::Fixed { fix, version })
}

fn outside<'a>(range: &'a Range, version: &'a Version) -> Outcome<'a> {
    Outcome::cleared(Proof::Outside { range, version })
}

/// Judges a device's version that is past an advisory's affected range, if the advisory admits that
/// its fix is partial. `position` says where `version` lies relative to that range.
///
/// For example, versions before 2.0 are affected, and the remediation says that 2.1 still has one
/// of the vulnerabilities. Then 2.0 and 2.1 are affected by that one, and 2.2 is a question for a
/// person, unless the advisory names 2.2 as a fix.
///
/// `None` does not mean "not affected": this rule does not apply, and the ordinary rules decide.
fn still_vulnerable<'a>(
    entry: &'a Entry,
    position: Position,
    version: &Version,
) -> Option<Outcome<'a>> {
    let (partial_fix, remaining_ids) = entry.fixes.remaining.as_ref()?;

    // `a.reaches(b)` means that version `a` is `b` or later.
    let may_be_past_range = matches!(
        position,
        Position::Above | Position::AfterList | Position::Unclear
    );
    let has_later_fix = |fix: &Version| version.reaches(fix) && !partial_fix.reaches(fix);
    if !may_be_past_range || entry.fixes.fixed.iter().any(has_later_fix) {
        return None;
    }

    // `Covered` gives the verdict "affected", and `Open` a question.
    let is_known_vulnerable = version.compare(partial_fix)?.is_le();
    let (strength, suffix) = if is_known_vulnerable {
        (Strength::Covered, "")
    } else {
        (Strength::Open, ", and names no later fix")
    };

    let reason = format!("the remediation says that {partial_fix} does not fix everything{suffix}");
    Some(Outcome {
        only: remaining_ids,
        ..Outcome::new(strength, reason)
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
