//! What follows the numbers of a version, such as `b`, `SP1` or `rc2`, and its order.

use std::cmp::Ordering;

use super::date::compare_numbers;
use crate::text::is_among;

/// A run of digits or letters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Part {
    Number(u64),
    Letters(String),
}

/// Tails of versions that come before their release, in their order.
const PRERELEASES: &str = "~ dev snapshot alpha beta milestone pre preview rc";
/// Tails of versions that come after it.
const UPDATES: &str = "sp sr build patch hotfix hf update upd cu tcu fp mr mp su kit post deb \
                       ubuntu el qu";

/// Whether a number after this word counts something within one version.
pub(super) fn is_numbered(token: &str) -> bool {
    is_among(token, UPDATES) || is_among(token, "alpha beta rc")
}

/// Whether it names an update or a prerelease.
pub(super) fn is_known(token: &str) -> bool {
    is_among(token, UPDATES) || is_among(token, PRERELEASES)
}

/// The number of the service pack or release with which a tail begins: the 18 of `R18.5`.
pub(super) fn level(tail: &[Part]) -> Option<u64> {
    match tail {
        [Part::Letters(name), Part::Number(number), ..]
            if prerelease(name).is_none() && !is_among(name, "a b c m build") =>
        {
            Some(*number)
        }
        _ => None,
    }
}

/// `None` if the text, which is in lower case, has other signs than versions have.
pub(super) fn parts(mut rest: &str) -> Option<Vec<Part>> {
    let mut parts = Vec::new();
    loop {
        rest = rest.trim_start_matches(['.', '-', '+', ' ']);
        let end = match rest.chars().next() {
            None => return Some(parts),
            Some('~') => Some(1),
            Some('0'..='9') => rest.find(|letter: char| !letter.is_ascii_digit()),
            Some('a'..='z') => rest.find(|letter: char| !letter.is_ascii_lowercase()),
            Some(_) => return None,
        };
        let (run, after) = rest.split_at(end.unwrap_or(rest.len()));
        rest = after;
        parts.push(match run {
            "final" | "release" | "lts" | "ga" if rest.is_empty() => continue,
            "upd" | "u" if !rest.is_empty() => Part::Letters("update".to_owned()),
            "hf" | "hotfixrev" => Part::Letters("hotfix".to_owned()),
            _ if run.as_bytes()[0].is_ascii_digit() => Part::Number(run.parse().ok()?),
            _ => Part::Letters(run.to_owned()),
        });
    }
}

/// The number of the build with which a tail begins.
pub(super) fn build(tail: &[Part]) -> Option<u64> {
    match tail {
        [Part::Letters(name), Part::Number(number), ..] if name == "build" => Some(*number),
        _ => None,
    }
}

/// Whether it is an "Update 2", which is less than a minor release.
pub(super) fn is_update(tail: &[Part]) -> bool {
    matches!(tail.first(), Some(Part::Letters(name)) if name == "update")
}

/// Whether it counts builds, of which each release has one, and not updates that are added later.
pub(super) fn has_counter(tail: &[Part]) -> bool {
    matches!(tail, [Part::Letters(name), Part::Number(10..), ..]
        if name == "build" || !is_among(name, UPDATES))
}

/// `None` if the order is not known.
pub(super) fn compare(own: &[Part], named: &[Part]) -> Option<Ordering> {
    let pairs = own.iter().zip(named);
    let at = pairs.take_while(|(one, other)| is_same(one, other)).count();
    match (own.get(at), named.get(at)) {
        (_, None) => effect(&own[at..]),
        (None, Some(_)) => effect(&named[at..]).map(Ordering::reverse),
        (Some(Part::Number(own)), Some(Part::Number(named))) => compare_numbers(*own, *named),
        (Some(Part::Letters(one)), Some(Part::Letters(other))) => {
            match (prerelease(one), prerelease(other)) {
                _ if one == "~" || other == "~" => None,
                (Some(one), Some(other)) => Some(one.cmp(&other)),
                (Some(_), None) => effect(&named[at..]).map(Ordering::reverse),
                (None, Some(_)) => effect(&own[at..]),
                (None, None) if other == "sp" && is_among(one, "update hotfix patch") => {
                    Some(Ordering::Less)
                }
                (None, None) if one == "sp" && is_among(other, "hotfix patch p") => {
                    Some(Ordering::Greater)
                }
                (None, None) => (one.len() == 1 && other.len() == 1).then(|| one.cmp(other)),
            }
        }
        (Some(_), Some(_)) => None,
    }
}

/// The `P` of `P1` is the `Patch` of `Patch 1`.
fn is_same(one: &Part, other: &Part) -> bool {
    let abbreviates = |short: &Part, long: &Part| {
        matches!((short, long), (Part::Letters(short), Part::Letters(long))
            if is_among(long, "build patch") && long.starts_with(short.as_str()))
    };
    one == other || abbreviates(one, other) || abbreviates(other, one)
}

/// How a version compares with the same version without this tail.
fn effect(tail: &[Part]) -> Option<Ordering> {
    match tail {
        [] => Some(Ordering::Equal),
        [Part::Letters(name), ..] if prerelease(name).is_some() => Some(Ordering::Less),
        // `b1` is a beta or a build, and `M1` a milestone or a maintenance release.
        [Part::Letters(name), Part::Number(..100), ..] if is_among(name, "a b c m") => None,
        [Part::Letters(name), ..] if name.len() > 1 && !is_among(name, UPDATES) => None,
        [_, ..] => Some(Ordering::Greater),
    }
}

fn prerelease(name: &str) -> Option<usize> {
    PRERELEASES.split(' ').position(|known| known == name)
}
