//! Whether a version from a file follows the one that a device has. A wrong version can resolve a
//! finding, so imports replace a version only by one that is evidently later.

use std::cmp::Ordering;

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
pub fn check(before: &str, after: &str) -> Result<(), String> {
    if !is_version(before) {
        return Ok(());
    }
    let relation = match compare(&parts(after), &parts(before)).filter(|_| is_version(after)) {
        Some(Ordering::Greater | Ordering::Equal) => return Ok(()),
        Some(Ordering::Less) => "is older than",
        None => "cannot be compared with",
    };
    Err(format!(
        "the version \"{after}\" {relation} the device's \"{before}\""
    ))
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
            assert_eq!(check(earlier, later), Ok(()));
            assert!(check(later, earlier).is_err(), "{earlier}");
        }
        for text in ["n/a", "ok", "x", "see ticket 4711", "2.12?", "46024", "0"] {
            assert!(check("2.4", text).is_err(), "{text}");
        }
    }
}
