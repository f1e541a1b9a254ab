//! The `versions` and `defaultStatus` of a product in a CVE record.
//!
//! No range counts as complete: "unaffected" is also the default of records that list only the
//! version that was tested.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::entry::Status;
use crate::formats::json::{items, raw, text};
use crate::limits::TEXT_CHARS_MAX;
use crate::text::{has_digit, is_among};
use crate::version::{
    Bound, Inclusion, Interval, Range, Token, Version, Versions, is_grammar, lex,
};

/// The versions that have each status.
pub(super) fn by_status(product: &Value) -> BTreeMap<Status, Versions> {
    let mut all = BTreeMap::new();
    for (status, versions) in items(&product["versions"]).iter().flat_map(of_item) {
        add(&mut all, status, versions);
    }

    for versions in all.values_mut() {
        if let Versions::Some(range) = versions {
            join_halves(range);
            range.ends_are_fixes = range.intervals.iter().all(is_before_fix);
        }
    }

    match raw(&product["defaultStatus"]) {
        "affected" => {
            let others = all.get(&Status::NotAffected).map_or(Versions::All, outside);
            add(&mut all, Status::Affected, others);
        }
        _ if all.is_empty() => add(&mut all, Status::Affected, Versions::Unreadable),
        "unaffected" => {}
        _ => {
            // Nothing is stated about the versions before a range.
            if let Some(Versions::Some(range)) = all.get_mut(&Status::Affected) {
                range.is_train = range.listed.is_empty() && !range.is_approximate;
            }
        }
    }
    all
}

/// Whether a field has only versions and their grammar, and so names no product.
pub(super) fn is_plain(field: &str) -> bool {
    let is_known = |token: &Token| token.other().is_empty() || is_grammar(token.other());
    lex(field).iter().all(is_known)
}

/// The same versions, which then clear no other.
pub(super) fn approximate(versions: Versions) -> Versions {
    versions.with(|range| range.is_approximate = true)
}

/// The versions of a module may not be those of the device, so they clear none.
pub(super) fn of_module(status: Status, versions: Versions) -> Versions {
    match versions {
        Versions::All if status == Status::NotAffected => Versions::Unreadable,
        versions @ (Versions::All | Versions::Some(_) | Versions::Unreadable) => {
            approximate(versions)
        }
    }
}

/// These versions, as a range that leaves no doubt about others.
pub(super) fn only(versions: &[Version]) -> Versions {
    let intervals = versions.iter().map(|version| {
        let bound = Bound {
            version: version.clone(),
            inclusion: Inclusion::Included,
        };
        Interval {
            low: Some(bound.clone()),
            high: Some(bound),
        }
    });
    Versions::Some(Range {
        intervals: intervals.collect(),
        ..Range::default()
    })
}

fn add(all: &mut BTreeMap<Status, Versions>, status: Status, more: Versions) {
    let united = match (all.remove(&status), more) {
        (None, only) => only,
        (Some(Versions::All), _) | (_, Versions::All) => Versions::All,
        (Some(Versions::Unreadable), read) | (Some(read), Versions::Unreadable) => {
            approximate(read)
        }
        (Some(Versions::Some(mut range)), Versions::Some(more)) => {
            range.intervals.extend(more.intervals);
            range.listed.extend(more.listed);
            range.remarked.extend(more.remarked);
            range.is_approximate |=
                more.is_approximate || !more.excluded.is_empty() || !range.excluded.is_empty();
            range.has_unread_suffix |= more.has_unread_suffix;
            Versions::Some(range)
        }
    };
    all.insert(status, united);
}

/// Records converted from format 4 have "from 2.0" and "up to 2.4" as two items, which would cover
/// every version. The record does not state that they belong together, so the result clears none.
fn join_halves(range: &mut Range) {
    for next in std::mem::take(&mut range.intervals) {
        if let Some(last) = range.intervals.last_mut()
            && let Some(whole) = joined(last, &next).or_else(|| joined(&next, last))
        {
            *last = whole;
            range.is_approximate = true;
        } else {
            range.intervals.push(next);
        }
    }
}

fn joined(from: &Interval, until: &Interval) -> Option<Interval> {
    let (Some(low), None, None, Some(high)) = (&from.low, &from.high, &until.low, &until.high)
    else {
        return None;
    };
    let is_empty = high.inclusion == Inclusion::Excluded && high.version.is(&low.version);
    (high.version.reaches(&low.version) && !is_empty).then(|| Interval {
        low: Some(low.clone()),
        high: Some(high.clone()),
    })
}

fn is_before_fix(interval: &Interval) -> bool {
    let end = interval.high.as_ref();
    interval.low.is_none() && end.is_some_and(|end| end.inclusion == Inclusion::Excluded)
}

/// The versions before all that are unaffected. Any other that is not named is left to a person.
fn outside(unaffected: &Versions) -> Versions {
    let Versions::Some(range) = unaffected else {
        return Versions::Unreadable;
    };
    let has_start = range.intervals.iter().all(|it| it.low.is_some());
    let first = range
        .versions()
        .reduce(|one, other| if other.reaches(one) { one } else { other });
    match first.filter(|_| has_start) {
        Some(first) => approximate(between(None, Some(before(first)))),
        None => Versions::Unreadable,
    }
}

fn of_item(item: &Value) -> Vec<(Status, Versions)> {
    let unreadable = || vec![(Status::Affected, Versions::Unreadable)];
    if item["versionType"] == "git" {
        return unreadable();
    }

    let start = text(&item["version"], TEXT_CHARS_MAX);
    let (end, inclusion) = if item["lessThanOrEqual"].is_null() {
        (&item["lessThan"], Inclusion::Excluded)
    } else {
        (&item["lessThanOrEqual"], Inclusion::Included)
    };
    if !end.is_null() {
        return of_range(item, &start, end, inclusion).unwrap_or_else(unreadable);
    }
    if start == "0" || !is_plain(&start) {
        return unreadable();
    }
    vec![(status_of(item), Versions::parse(&start))]
}

/// The parts into which its `changes` divide a range. `None` if a bound cannot be read.
fn of_range(
    item: &Value,
    start: &str,
    end: &Value,
    inclusion: Inclusion,
) -> Option<Vec<(Status, Versions)>> {
    let names_train = inclusion == Inclusion::Excluded && is_starred_name(raw(end));
    let is_end_unknown = names_train || is_among(raw(end), "unspecified");
    let high = if is_end_unknown || raw(end) == "*" {
        None
    } else {
        let version = single(&text(end, TEXT_CHARS_MAX))?;
        // "Less than 2.*" means all of 2.
        let inclusion = if version.is_series() {
            Inclusion::Included
        } else {
            inclusion
        };
        Some(Bound { version, inclusion })
    };

    // In place of the start, authors also repeat the end, or write a model.
    let mut status = status_of(item);
    let is_open = start == "0" || !has_digit(start) || start == raw(end);
    let precedes_end = |low: &Version| {
        high.as_ref().is_none_or(|high| {
            high.version.reaches(low) && (high.version.is_series() || !high.version.is(low))
        })
    };
    let mut low = single(start).filter(|low| !is_open && precedes_end(low));
    if low.is_none() && start != "0" && status != Status::Affected {
        return None;
    }
    if names_train && (low.is_none() || status != Status::Affected) {
        return None;
    }

    let mut parts = Vec::new();
    if low.is_none() && !is_open {
        parts.push((status, Versions::Unreadable));
    }
    for (at, next) in changes(item)? {
        // Two fixes in a row are those of two release trains.
        if next == status || low.as_ref().is_some_and(|low| !at.reaches(low)) {
            return None;
        }
        parts.push((status, between(low, Some(before(&at)))));
        status = next;
        low = Some(at);
    }

    let mut last = between(low, high);
    // A later release train may be affected again.
    if is_end_unknown && status == Status::NotAffected {
        last = approximate(last);
    }
    parts.push((status, last));
    Some(parts)
}

/// The `changes` of a range in ascending order, which the format leaves to its readers. `None` if
/// one cannot be read or ordered.
fn changes(item: &Value) -> Option<Vec<(Version, Status)>> {
    if items(&item["changes"]).len() > CHANGES_MAX {
        return None;
    }

    let mut sorted = Vec::<(Version, Status)>::new();
    for change in items(&item["changes"]) {
        let at = single(&text(&change["at"], TEXT_CHARS_MAX))?;
        let mut position = 0;
        for (earlier, _) in &sorted {
            position += usize::from(at.compare(earlier)?.is_ge());
        }
        sorted.insert(position, (at, status_of(change)));
    }
    Some(sorted)
}

/// The conversion from format 4 ends "from 1.3.0" with the name of its release train and a star:
/// `1.3.0*`, `1.3*` or `Orbis*`. Unlike `1.*`, that is no bound.
fn is_starred_name(end: &str) -> bool {
    let name = end.trim().strip_suffix('*');
    name.is_some_and(|name| !name.is_empty() && !name.ends_with('.'))
}

fn status_of(item: &Value) -> Status {
    status_named(&item["status"])
}

pub(super) fn status_named(name: &Value) -> Status {
    match raw(name) {
        "affected" => Status::Affected,
        "unaffected" => Status::NotAffected,
        _ => Status::UnderInvestigation,
    }
}

/// The version of a text that has nothing else, but for a label.
fn single(text: &str) -> Option<Version> {
    let mut tokens = lex(text);
    tokens.retain(|token| !is_among(token.other(), "v ver version rev release firmware software"));
    match tokens.as_slice() {
        [Token::Version(version)] => Some(version.clone()),
        _ => None,
    }
}

fn before(version: &Version) -> Bound {
    Bound {
        version: version.clone(),
        inclusion: Inclusion::Excluded,
    }
}

fn between(low: Option<Version>, high: Option<Bound>) -> Versions {
    if low.is_none() && high.is_none() {
        return Versions::All;
    }
    let low = low.map(|version| Bound {
        version,
        inclusion: Inclusion::Included,
    });
    Versions::Some(Range {
        intervals: vec![Interval { low, high }],
        ..Range::default()
    })
}

/// Each change of a range is compared with all others.
const CHANGES_MAX: usize = 256;
