//! One version, such as `3.06.1803`, `B.12`, `R4.1L1`, `12.x` or `1.8.4 SP1`, and their order.

use std::cmp::Ordering;
use std::fmt;

use crate::text::is_among;

/// A version: an optional prefix, numbers, and a tail.
#[derive(Debug, Clone)]
pub(crate) struct Version {
    /// As it was written.
    text: String,
    prefix: Prefix,
    numbers: Vec<u64>,
    /// Stands for all versions that begin so: `12.x`, or the revision `N`.
    is_series: bool,
    /// What follows the numbers: `b`, `L1`, `SP1`, `rc2`.
    tail: Vec<Part>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Prefix {
    None,
    /// The `B` of `B.12`: later letters are later versions.
    Revision(char),
    /// The `U` of `U61`: another letter may be another market, and not a later version.
    Track(char),
    /// The `VM` of `VM5.0`.
    Label(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    Number(u64),
    Letters(String),
}

/// Tails of versions that come before their release.
const PRERELEASES: &str = "dev snapshot alpha beta pre preview rc";
/// A spreadsheet turns `2.1` into `2-Jan`.
const MONTHS: &str = "jan feb mar apr may jun jul aug sep oct nov dec";

impl Version {
    /// Reads one token; `None` if it is no version.
    pub(crate) fn parse(written: &str) -> Option<Self> {
        let lower = written.to_ascii_lowercase();
        let (prefix, rest) = split_prefix(without_product_code(without_build_hash(&lower)))?;
        let (numbers, is_series, rest) = split_numbers(rest)?;
        let is_letter = matches!(prefix, Prefix::Revision(_));
        if numbers.is_empty() && !(is_letter && rest.is_empty()) {
            return None;
        }
        let tail = parts(rest)?;
        if matches!(tail.first(), Some(Part::Letters(name)) if is_among(name, MONTHS)) {
            return None;
        }
        Some(Self {
            text: written.to_owned(),
            prefix,
            is_series: is_series || numbers.is_empty(),
            numbers,
            tail,
        })
    }

    /// Adds a service pack, a build or a letter that was written as a token of its own.
    pub(super) fn append(&mut self, written: &str) {
        self.text = format!("{} {written}", self.text);
        self.tail
            .extend(parts(&written.to_ascii_lowercase()).unwrap_or_default());
    }

    /// Where this version of a device lies relative to one of an advisory. `None` if they are
    /// numbered in different schemes. A series is equal to its members.
    pub(crate) fn compare(&self, other: &Self) -> Option<Ordering> {
        let by_prefix = self.compare_prefix(other)?;
        if by_prefix.is_ne() {
            return Some(by_prefix);
        }
        if self.is_other_scheme(other) {
            return None;
        }
        let series = [self, other].into_iter().filter(|it| it.is_series);
        let shortest = series.map(|it| it.numbers.len()).min();
        let count = shortest.unwrap_or(self.numbers.len().max(other.numbers.len()));
        let mut orders = (0..count).map(|at| self.number(at).cmp(&other.number(at)));
        match orders.find(|order| order.is_ne()) {
            Some(order) => Some(order),
            None if shortest.is_some() => Some(Ordering::Equal),
            None => compare_tails(&self.tail, &other.tail),
        }
    }

    /// Whether both are the same version.
    pub(crate) fn is(&self, other: &Self) -> bool {
        self.compare(other) == Some(Ordering::Equal) && self.is_series == other.is_series
    }

    /// Whether it is `other` or later.
    pub(crate) fn reaches(&self, other: &Self) -> bool {
        self.compare(other).is_some_and(Ordering::is_ge)
    }

    /// Whether it is `other` with more detail: `9.33.1` and `9.33 SP1` extend `9.33`.
    pub(crate) fn extends(&self, other: &Self) -> bool {
        let count = match other.tail.is_empty() {
            true => other.numbers.len(),
            false => other.numbers.len().max(self.numbers.len()),
        };
        let has_more = self.numbers.len() > count || self.tail.len() > other.tail.len();
        has_more
            && self.tail.starts_with(&other.tail)
            && self.reaches(other)
            && self.compare_prefix(other) == Some(Ordering::Equal)
            && (0..count).all(|at| self.number(at) == other.number(at))
    }

    /// Whether it could be `other` with a zero that a spreadsheet added: `2.70` for `2.7`.
    pub(super) fn may_pad(&self, other: &Self) -> bool {
        matches!(
            (self.numbers.as_slice(), other.numbers.as_slice()),
            ([major, minor], [named, short @ 1..10]) if major == named && *minor == short * 10
        )
    }

    /// Whether it could be `other`, typed with fewer parts or without a last zero.
    pub(super) fn may_abbreviate(&self, other: &Self) -> bool {
        let is_shorter = self.numbers.len() < other.numbers.len();
        let lost_zero = matches!(
            (self.numbers.as_slice(), other.numbers.as_slice()),
            ([major, minor], [named, full, ..])
                if major == named && *full >= 10 && minor.saturating_mul(10) == *full
        );
        self.compare_prefix(other) == Some(Ordering::Equal)
            && ((is_shorter && other.numbers.starts_with(&self.numbers)) || lost_zero)
    }

    /// Whether it stands for all versions that begin so.
    pub(crate) fn is_series(&self) -> bool {
        self.is_series
    }

    /// How many numbers it has.
    pub(crate) fn depth(&self) -> usize {
        self.numbers.len()
    }

    /// Whether it has a dot or the letter of a market, which numbers in prose have not.
    pub(crate) fn is_unmistakable(&self) -> bool {
        let has_code = without_product_code(&self.text).len() < self.text.len();
        self.text.contains('.') || has_code
    }

    fn number(&self, at: usize) -> u64 {
        self.numbers.get(at).copied().unwrap_or(0)
    }

    fn compare_prefix(&self, other: &Self) -> Option<Ordering> {
        use Prefix::{Label, Revision, Track};
        let is_equal = match (&self.prefix, &other.prefix) {
            (Track(own), Track(named)) => own == named,
            (Revision(own) | Track(own), Revision(named) | Track(named)) => {
                return Some(own.cmp(named));
            }
            (Label(own), Label(named)) => own == named,
            // People leave a label out. One that only the device has may name another component.
            (Prefix::None, Prefix::None | Label(_)) => true,
            (Label(own), Prefix::None) => own == "r",
            (Revision(_) | Track(_), Prefix::None | Label(_))
            | (Prefix::None | Label(_), Revision(_) | Track(_)) => false,
        };
        is_equal.then_some(Ordering::Equal)
    }

    /// A year, a serial number or a code such as `22D28` is not a later version than `4.2`.
    fn is_other_scheme(&self, other: &Self) -> bool {
        let is_code =
            |it: &Self| it.numbers.len() == 1 && it.tail.len() > 1 && !it.text.contains(' ');
        let is_dotted = other.numbers.len() > 1 || other.is_series;
        let is_large = self.number(0) >= 100 && self.number(0) / 10 > other.number(0);
        self.prefix == Prefix::None && (is_large || (is_dotted && is_code(self)))
    }
}

impl fmt::Display for Version {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

/// `1.4.2-9d9eff4` and `1.4.2+linux` are `1.4.2`.
fn without_build_hash(text: &str) -> &str {
    let text = text.split('+').next().unwrap_or(text);
    let is_hash = |hash: &str| {
        hash.len() >= 7
            && hash.bytes().all(|byte| byte.is_ascii_hexdigit())
            && hash.bytes().any(|byte| byte.is_ascii_alphabetic())
    };
    match text.rsplit_once('-') {
        Some((version, hash)) if is_hash(hash) => version,
        _ => text,
    }
}

/// `012U000061` is the version `U61` of the product `012`.
fn without_product_code(text: &str) -> &str {
    let rest = text.trim_start_matches(|letter: char| letter.is_ascii_digit());
    match rest.as_bytes() {
        [letter, b'0', b'0', digits @ ..]
            if letter.is_ascii_alphabetic() && digits.iter().all(u8::is_ascii_digit) =>
        {
            rest
        }
        _ => text,
    }
}

fn split_prefix(text: &str) -> Option<(Prefix, &str)> {
    let rest = text.trim_start_matches(|letter: char| letter.is_ascii_alphabetic());
    let letters = &text[..text.len() - rest.len()];
    let numbers = rest.strip_prefix(['.', '-']).unwrap_or(rest);
    let is_joined = numbers.len() == rest.len() && !rest.is_empty();
    let prefix = match letters.as_bytes() {
        [] => return Some((Prefix::None, rest)),
        _ if is_among(letters, "v ver version rev rel release sw fw") => Prefix::None,
        b"x" => return None,
        b"r" if is_joined => Prefix::Label(letters.to_owned()),
        [letter] if is_joined && !rest.contains('.') => Prefix::Track(char::from(*letter)),
        [letter] => Prefix::Revision(char::from(*letter)),
        _ if letters.len() <= 3 => Prefix::Label(letters.to_owned()),
        _ => return None,
    };
    Some((prefix, numbers))
}

/// The numbers, whether a wildcard ends them, and what follows.
fn split_numbers(mut rest: &str) -> Option<(Vec<u64>, bool, &str)> {
    let mut numbers = Vec::new();
    loop {
        let after = rest.trim_start_matches(|letter: char| letter.is_ascii_digit());
        let digits = &rest[..rest.len() - after.len()];
        let is_wildcard = |letter| matches!(letter, 'x' | '*' | '.');
        if after.starts_with(['x', '*']) && after.chars().all(is_wildcard) {
            // `C.0x` is read as all of `C`, and `5x` as all of 5.
            if numbers.is_empty() && !digits.is_empty() && digits != "0" {
                numbers.push(digits.parse().ok()?);
            }
            return Some((numbers, true, ""));
        }
        if digits.is_empty() {
            return Some((numbers, false, rest));
        }
        numbers.push(digits.parse().ok()?);
        match after.strip_prefix(['.', '-']) {
            Some(next) => rest = next,
            None => return Some((numbers, false, after)),
        }
    }
}

fn parts(mut rest: &str) -> Option<Vec<Part>> {
    let mut parts = Vec::new();
    loop {
        rest = rest.trim_start_matches(['.', '-', '~', ' ']);
        let Some(first) = rest.chars().next() else {
            return Some(parts);
        };
        let is_digit = first.is_ascii_digit();
        let is_alike = |it: char| it.is_ascii_alphanumeric() && it.is_ascii_digit() == is_digit;
        let (run, after) = rest.split_at(rest.find(|it| !is_alike(it)).unwrap_or(rest.len()));
        parts.push(match is_digit {
            true => Part::Number(run.parse().ok()?),
            false if run.is_empty() => return None,
            false => Part::Letters(run.to_owned()),
        });
        rest = after;
    }
}

fn compare_tails(own: &[Part], named: &[Part]) -> Option<Ordering> {
    let prerelease = |name: &str| PRERELEASES.split(' ').position(|it| it == name);
    // How a version compares with the same version without this part.
    let effect = |part: &Part| match part {
        Part::Letters(name) if prerelease(name).is_some() => Ordering::Less,
        Part::Letters(_) | Part::Number(_) => Ordering::Greater,
    };
    let at = own.iter().zip(named).take_while(|(a, b)| a == b).count();
    match (own.get(at), named.get(at)) {
        (None, None) => Some(Ordering::Equal),
        (Some(part), None) => Some(effect(part)),
        (None, Some(part)) => Some(effect(part).reverse()),
        (Some(Part::Number(own)), Some(Part::Number(named))) => Some(own.cmp(named)),
        (Some(Part::Letters(own)), Some(Part::Letters(named))) => {
            match (prerelease(own), prerelease(named)) {
                (Some(own), Some(named)) => Some(own.cmp(&named)),
                (Some(_), None) => Some(Ordering::Less),
                (None, Some(_)) => Some(Ordering::Greater),
                (None, None) => (own.len() == 1 && named.len() == 1).then(|| own.cmp(named)),
            }
        }
        (Some(_), Some(_)) => None,
    }
}
