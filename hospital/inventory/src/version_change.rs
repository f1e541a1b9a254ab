//! Whether a version from a file follows the one that a device has. A wrong version can resolve a
//! finding, so imports replace a version only by one that is evidently later.

use std::cmp::Ordering;
use std::net::Ipv4Addr;

use common::error::Error;
use spreadsheet::cell::{has_digit, is_digits};

/// Whether a text can be a version: `2.12`, `VE11C` or `Rev B`, but not `n/a`, `latest` or `2.12?`.
#[must_use]
pub fn is_version(text: &str) -> bool {
    let is_letter =
        matches!(&parts(text)[..], [Part::Letters(run)] if run.len() == 1 && run != "x");
    (has_digit(text) || is_letter) && !text.contains(['?', '<', '>'])
}

/// Accepts a later version, another spelling of the same, and anything where none is known.
///
/// # Errors
///
/// How the two compare otherwise.
pub fn check(before: &str, after: &str) -> Result<(), Error> {
    if !is_version(before) {
        return Ok(());
    }
    let relation = match compare(&parts(after), &parts(before)).filter(|_| is_version(after)) {
        Some(Ordering::Greater | Ordering::Equal) => return check_form(before, after),
        Some(Ordering::Less) => "is older than",
        None => "cannot be compared with",
    };
    Err(Error::invalid(format!(
        "the version \"{after}\" {relation} the device's \"{before}\""
    )))
}

/// Refuses what only sorts like a version: a date, an address, a filler, or one with a remark.
/// `before`, which may be empty, shows what the versions of this device look like.
///
/// # Errors
///
/// What is unusual about it.
pub fn check_form(before: &str, after: &str) -> Result<(), Error> {
    let old = parts(before);
    let new = parts(after);
    let is_remark = |part: &Part| match part {
        Part::Letters(run) => {
            let mut known = PREFIXES
                .split(' ')
                .chain(SUFFIXES.split(' '))
                .chain(PRE_RELEASES);
            (run.len() > 1 || run == "x") && !old.contains(part) && !known.any(|name| name == run)
        }
        Part::Number(_) => false,
    };
    let is_foreign =
        |sign: char| !sign.is_alphanumeric() && !".-_+ ()".contains(sign) && !before.contains(sign);
    let is_address = after
        .parse()
        .is_ok_and(|address: Ipv4Addr| address.is_private());
    let is_leap = match (&old[..], &new[..]) {
        ([Part::Number(from), ..], [Part::Number(to), ..]) if to > from => {
            to - from > MAJOR_STEP_MAX.max(*from)
        }
        // After 2.4, 2.50 is more likely 2.5 in a column with two decimals.
        ([_, Part::Number(from @ 1..)], [_, Part::Number(to)]) => to % 10 == 0 && to / 10 > *from,
        _ => false,
    };
    let problem = if new.iter().skip(1).any(is_remark) || after.contains(is_foreign) {
        "has text that is no part of a version"
    } else if is_address && old.len() < 4 && old.first() != new.first() {
        "resembles an IP address"
    } else if has_several(after) && !has_several(before) {
        "is a list or a range"
    } else if new.len() < old.len() && after.replace('.', "") == before.replace('.', "") {
        "may be the device's without a dot"
    } else if is_leap {
        "is implausibly far ahead of the device's"
    } else {
        return Ok(());
    };
    Err(Error::invalid(format!("the version \"{after}\" {problem}")))
}

/// As in `2.5 2.3.1` and `2.4-2.6`.
fn has_several(text: &str) -> bool {
    let is_dotted = |piece: &str| {
        let piece = piece.trim_start_matches(['v', 'V']);
        piece.contains('.') && piece.split('.').all(is_digits)
    };
    let pieces = text
        .split([' ', '\n', '-'])
        .filter(|piece| !piece.is_empty());
    let pieces: Vec<_> = pieces.map(is_dotted).collect();
    pieces.windows(2).any(|pair| pair == [true, true])
}

#[derive(PartialEq, Eq)]
enum Part {
    Number(u128),
    Letters(String),
}

fn compare(after: &[Part], before: &[Part]) -> Option<Ordering> {
    // A spreadsheet makes 46024, a day, of 2.1, and 1234 of 1.234.
    if matches!((after, before), ([Part::Number(100..)], [_, _, ..])) {
        return None;
    }
    let common = after
        .iter()
        .zip(before)
        .take_while(|(one, other)| one == other)
        .count();
    match (&after[common..], &before[common..]) {
        (rest, []) => Some(of_suffix(rest)),
        ([], rest) => Some(of_suffix(rest).reverse()),
        ([Part::Number(one), ..], [Part::Number(other), ..]) => Some(one.cmp(other)),
        ([Part::Letters(one), ..], [Part::Letters(other), ..]) => {
            (one.len() == other.len()).then(|| one.cmp(other))
        }
        _ => None,
    }
}

/// How a version with this suffix compares with the one without.
fn of_suffix(suffix: &[Part]) -> Ordering {
    match suffix.iter().find(|part| **part != Part::Number(0)) {
        None => Ordering::Equal,
        Some(Part::Letters(name)) if PRE_RELEASES.contains(&name.as_str()) => Ordering::Less,
        Some(_) => Ordering::Greater,
    }
}

/// The runs of digits and of letters, without a prefix such as `Version`.
fn parts(version: &str) -> Vec<Part> {
    let letters: Vec<_> = version.to_lowercase().chars().collect();
    let class = |letter: &char| (letter.is_alphanumeric(), letter.is_ascii_digit());
    let runs = letters.chunk_by(|one, next| class(one) == class(next));
    let runs = runs
        .filter(|run| run[0].is_alphanumeric())
        .map(String::from_iter);
    let part = |run: String| {
        if is_digits(&run) {
            Part::Number(run.parse().unwrap_or(u128::MAX))
        } else {
            Part::Letters(run)
        }
    };
    runs.skip_while(|run| PREFIXES.split(' ').any(|prefix| prefix == run))
        .map(part)
        .collect()
}

const PREFIXES: &str = "v ver version rev revision rel release sw fw software firmware";
const SUFFIXES: &str = "sp sr su mr hf cu fp pl service pack patch hotfix fix update build lts";
/// The first number may grow by this much, or double.
const MAJOR_STEP_MAX: u128 = 5;
const PRE_RELEASES: [&str; 5] = ["alpha", "beta", "rc", "pre", "dev"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_version_replaces_one() {
        for (earlier, later) in [
            ("2.4", "Version 2.12"),
            ("2.1", "2.10"),
            ("2.4", "2.4 SP1"),
            ("2.0-rc1", "2.0"),
            ("VB20", "VE11C"),
            ("Rev B", "C"),
            ("latest", "1"),
        ] {
            check(earlier, later).unwrap();
            assert!(check(later, earlier).is_err(), "{earlier}");
        }
        for text in ["n/a", "ok", "x", "see ticket 4711", "2.12?", "46024", "0"] {
            assert!(check("2.4", text).is_err(), "{text}");
        }
    }

    #[test]
    fn what_only_sorts_later_is_no_later_version() {
        for text in
            "12/26|10.20.0.64|99.99|9.110|9.12 failed|9.12 (geplant)|9.12 予定|10.x".split('|')
        {
            assert!(check("9.10", text).is_err(), "{text}");
        }
        for text in ["2.5 2.3.1", "2.4-2.6", "v2.4 - v2.6", "2.31"] {
            assert!(check("2.3.1", text).is_err(), "{text}");
        }
        for (before, after) in [
            ("2.1-0.3", "2.2-0.1"),
            ("2.10", "4.0.1b"),
            ("2.10", "2.12 (build 7)"),
            ("1.1 Neo/2", "1.2 Neo/1"),
            ("2019.1", "2026.2"),
            ("9.1.0.3", "10.0.0.1"),
        ] {
            check(before, after).unwrap();
        }
    }
}
