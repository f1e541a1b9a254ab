//! One version, such as `3.06.1803`, `B.12`, `R4.1L1`, `12.x` or `1.8.4 SP1`, and their order.

use std::cmp::Ordering;
use std::fmt;

use super::date;
use super::tail::{self, Part, parts};
use crate::text::{has_digit, is_among, month_named};

/// A version: an optional prefix, numbers, and a tail.
#[derive(Debug, Clone)]
pub(crate) struct Version {
    /// As it was written.
    text: String,
    /// The `2` of `2:4.1`, with which a distribution starts its numbering anew.
    epoch: Option<u8>,
    prefix: Prefix,
    numbers: Vec<u64>,
    /// The second number can be any: `3.X.17`.
    has_any_minor: bool,
    /// Stands for all versions that begin so: `12.x`, or the revision `N`.
    is_series: bool,
    /// Its numbers are a year, a month and perhaps a day.
    is_date: bool,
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

/// A last number from this one on counts builds.
const BUILD_MIN: u64 = 100;
/// Among so many releases, a version without their number is hardly the first.
const MANY_RELEASES: u64 = 6;
/// A second number from this one on may be hundredths. Below it, 2.10 usually follows 2.9.
const HUNDREDTHS_MIN: u64 = 20;

impl Version {
    pub(crate) fn parse(written: &str) -> Option<Self> {
        if let Some(dotted) = date::as_version(written) {
            return Some(Self {
                text: written.to_owned(),
                is_date: true,
                ..Self::parse(&dotted)?
            });
        }
        // The `v` of `vD25` is no part of a label, as that of `VD25` is.
        let bare = written
            .strip_prefix('v')
            .filter(|rest| rest.starts_with(char::is_uppercase));
        let lower = bare.unwrap_or(written).to_ascii_lowercase();
        let (epoch, rest) = match lower.split_once(':') {
            Some((epoch, rest)) => (Some(epoch.parse().ok()?), rest),
            None => (None, lower.as_str()),
        };
        let has_any_minor = rest
            .split_once(".x.")
            .is_some_and(|(major, patch)| !major.contains('.') && has_digit(patch));
        let rest = without_product_name(rest).replacen(".x.", ".0.", has_any_minor.into());
        let (prefix, rest) = split_prefix(without_product_code(without_build_hash(&rest)))?;
        let (numbers, is_series, rest) = split_numbers(rest)?;
        let is_letter = matches!(prefix, Prefix::Revision(_));
        if numbers.is_empty() && !(is_letter && rest.is_empty()) {
            return None;
        }
        let tail = parts(rest)?;
        // A spreadsheet turns `2.1` into `2-Jan`.
        if matches!(tail.first(), Some(Part::Letters(name)) if month_named(name).is_some()) {
            return None;
        }
        Some(Self {
            text: written.to_owned(),
            epoch,
            has_any_minor,
            is_date: written.len() == 10
                && written.matches('-').count() == 2
                && matches!(numbers[..], [1990..2100, 1..=12, 1..=31]),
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
        match (self.epoch, other.epoch) {
            (Some(own), Some(named)) if own != named => return Some(own.cmp(&named)),
            // Inventories leave the epoch out, and a higher number may be of an earlier one.
            (None, Some(1..)) if self.number(0) > other.number(0) => return None,
            _ => {}
        }
        let by_prefix = self.compare_prefix(other)?;
        if by_prefix.is_ne() {
            return Some(by_prefix);
        }
        if self.is_other_scheme(other) || self.may_renumber(other) || other.may_renumber(self) {
            return None;
        }
        if let Some(build) = tail::build(&other.tail)
            && let Some([own @ (BUILD_MIN..)] | [0, own @ (BUILD_MIN..)]) =
                self.numbers.strip_prefix(other.numbers.as_slice())
        {
            return Some(own.cmp(&build));
        }
        if let Some(own) = tail::build(&self.tail)
            && let Some([build @ (BUILD_MIN..)] | [0, build @ (BUILD_MIN..)]) =
                other.numbers.strip_prefix(self.numbers.as_slice())
        {
            return Some(own.cmp(build));
        }
        // `4.1.62` may be a build before `4.1 (80)`, or a later release.
        if let Some(build @ ..BUILD_MIN) = tail::build(&other.tail)
            && let Some([own] | [0, own]) = self.numbers.strip_prefix(other.numbers.as_slice())
            && (1..=build).contains(own)
        {
            return None;
        }
        if date::may_be_in_other_order(&self.numbers, &other.numbers) {
            return None;
        }
        let series = [self, other].into_iter().filter(|it| it.is_series);
        let shortest = series.map(|it| it.numbers.len()).min();
        let count = shortest.unwrap_or(self.numbers.len().max(other.numbers.len()));
        let compared = (0..count).filter(|at| *at != 1 || !other.has_any_minor);
        let mut orders =
            compared.map(|at| date::compare_numbers(self.number(at), other.number(at)));
        match orders.find(|order| *order != Some(Ordering::Equal)) {
            Some(order) => order,
            None if shortest.is_some() => Some(Ordering::Equal),
            None => tail::compare(&self.tail, &other.tail),
        }
    }

    /// Whether its further numbers may stand for the tail of `other`: `8.1.1` and `8.1 SP2`.
    pub(super) fn may_renumber(&self, other: &Self) -> bool {
        self.shared_depth(other) >= other.depth()
            && !self.has_numbers_of(other)
            && (other.depth() > 1 || !tail::is_update(&other.tail))
            && tail::level(&other.tail).is_some_and(|level| {
                !(level.saturating_add(1)..BUILD_MIN).contains(&self.number(other.depth()))
            })
    }

    /// The `MP` of `MP2.76`, and the version without it.
    pub(super) fn split_label(&self) -> Option<(&str, Self)> {
        let Prefix::Label(label) = &self.prefix else {
            return None;
        };
        let bare = Self {
            prefix: Prefix::None,
            ..self.clone()
        };
        Some((label, bare))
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
        let count = if other.tail.is_empty() {
            other.numbers.len()
        } else {
            other.numbers.len().max(self.numbers.len())
        };
        let has_more = self.numbers.len() > count || self.tail.len() > other.tail.len();
        has_more
            && self.tail.starts_with(&other.tail)
            && self.reaches(other)
            && self.compare_prefix(other) == Some(Ordering::Equal)
            && (0..count).all(|at| self.number(at) == other.number(at))
    }

    /// Whether it is a build or a service pack of `other`, and no later release: `2.1 SP1` and
    /// `2.1.0.345`, but not `2.1.3`.
    pub(super) fn is_build_of(&self, other: &Self) -> bool {
        let further = self.numbers.get(other.depth()..).unwrap_or_default();
        let is_build = match further {
            [] | [0, ..] => other.depth() >= 2 || further.iter().all(|number| *number == 0),
            [number, ..] => other.depth() >= 3 && *number >= BUILD_MIN,
        };
        is_build && self.extends(other)
    }

    /// Whether `other` is one of its many builds or patch releases.
    pub(super) fn lacks_build_of(&self, other: &Self) -> bool {
        (self.tail.is_empty() && self.has_numbers_of(other) && tail::build(&other.tail).is_some())
            || (self.is_start_of(other) && other.number(self.depth()) >= MANY_RELEASES)
    }

    /// Whether it is the start of `bound`, and too short to be a release before it: `6` for `6.3`,
    /// and `6.3` for `6.3.5.11` or `6.3 build 120`.
    pub(super) fn is_truncation_of(&self, bound: &Self) -> bool {
        if self.tail.is_empty() && self.has_numbers_of(bound) {
            return tail::has_counter(&bound.tail);
        }
        let lacking = bound.depth().saturating_sub(self.depth());
        self.is_start_of(bound) && (self.depth() == 1 || lacking + bound.tail.len() >= 2)
    }

    /// Whether `other` has its numbers, and then more that are not all zero.
    fn is_start_of(&self, other: &Self) -> bool {
        self.tail.is_empty()
            && self.depth() < other.depth()
            && !self.has_numbers_of(other)
            && self.shared_depth(other) >= self.depth().max(1)
    }

    /// Whether they differ in their tails at most.
    pub(crate) fn has_numbers_of(&self, other: &Self) -> bool {
        self.shared_depth(other) == self.depth().max(other.depth())
    }

    /// How many numbers at the start are the same. The more, the closer their release trains are.
    pub(crate) fn shared_depth(&self, other: &Self) -> usize {
        if self.compare_prefix(other) != Some(Ordering::Equal) {
            return 0;
        }
        let all = 0..self.depth().max(other.depth());
        all.take_while(|at| self.number(*at) == other.number(*at))
            .count()
    }

    /// Whether it is earlier than `fix`, or a series with earlier members.
    pub(crate) fn may_lack(&self, fix: &Self) -> bool {
        self.compare(fix).is_some_and(Ordering::is_lt) || (self.is_series && fix.extends(self))
    }

    /// The one of `fixes` that it has. Each release train has its own: with 1.5 and 2.3, 1.6 has
    /// the first and 2.1 has none.
    pub(crate) fn fix_among<'a>(
        &self,
        fixes: impl Iterator<Item = &'a Self> + Clone,
    ) -> Option<&'a Self> {
        let pending = fixes.clone().filter(|fix| self.may_lack(fix));
        let nearest_pending = pending.map(|fix| self.shared_depth(fix)).max();
        let reached =
            fixes.filter(|fix| self.reaches(fix) && !self.may_lack(fix) && !self.may_precede(fix));
        let nearest = reached.max_by_key(|fix| self.shared_depth(fix));
        nearest.filter(|fix| Some(self.shared_depth(fix)) > nearest_pending)
    }

    /// Whether it is earlier than `other` in another usual numbering. SemVer has `5.1.0-1` before
    /// `5.1.0`, and distributions have it after.
    pub(super) fn may_precede(&self, other: &Self) -> bool {
        let release = self.text.split_once('-').map(|(release, _)| release);
        let release = release.and_then(Self::parse).filter(|own| own.depth() == 3);
        let is_prerelease = release.is_some_and(|own| own.tail.is_empty() && own.is(other));
        (is_prerelease && !self.is(other)) || self.is_smaller_fraction(other)
    }

    /// Whether it is earlier than `other` only as a decimal fraction: `4.02` or `4.52`, and `4.6`.
    pub(super) fn is_smaller_fraction(&self, other: &Self) -> bool {
        let own = self.minor_digits();
        let named = other.minor_digits();
        let is_fraction =
            own.starts_with('0') || (own.len() == 2 && self.number(1) >= HUNDREDTHS_MIN);
        self.shared_depth(other) >= 1
            && (self.depth() == 2 || (own.ends_with('0') && self.number(2) >= BUILD_MIN))
            && is_fraction
            && own.len() > named.len()
            && own < named
            && !named.starts_with('0')
    }

    /// The second number as it was written.
    fn minor_digits(&self) -> &str {
        let minor = self.text.split('.').nth(1).unwrap_or_default();
        minor
            .split(|letter: char| !letter.is_ascii_digit())
            .next()
            .unwrap_or_default()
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
        // A step of a list: `3.Restart`.
        let is_step = self.prefix == Prefix::None
            && self.depth() == 1
            && matches!(self.tail.as_slice(), [Part::Letters(text)] if text.len() > 1);
        (self.text.contains('.') && !is_step) || has_code
    }

    /// Whether it is a year with a release or a service pack: `2017 R2`.
    pub(crate) fn is_release_of_year(&self) -> bool {
        matches!(self.numbers.as_slice(), [2005..2040]) && tail::level(&self.tail).is_some()
    }

    fn is_lettered(&self) -> bool {
        let Prefix::Label(label) = &self.prefix else {
            return false;
        };
        matches!(label.as_bytes(), [b'v', b'a'..=b'k']) && self.depth() == 1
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
            // `VB20` follows `VA30`.
            (Label(own), Label(named)) if self.is_lettered() && other.is_lettered() => {
                return Some(own.cmp(named));
            }
            (Label(own), Label(named)) => own == named,
            // People leave a label out. One that only the device has may name another component.
            (Prefix::None, Prefix::None | Label(_)) => true,
            (Label(own), Prefix::None) => is_among(own, "r sv"),
            (Revision(_) | Track(_), Prefix::None | Label(_))
            | (Prefix::None | Label(_), Revision(_) | Track(_)) => false,
        };
        is_equal.then_some(Ordering::Equal)
    }

    /// A year, a serial number or a code such as `22D28` is not a later version than `4.2`.
    fn is_other_scheme(&self, other: &Self) -> bool {
        if other.is_date {
            return !(1990..2100).contains(&self.number(0));
        }
        let is_code =
            |it: &Self| it.numbers.len() == 1 && it.tail.len() > 1 && !it.text.contains(' ');
        let is_dotted = other.numbers.len() > 1 || other.is_series;
        let is_large = self.number(0) >= 100 && self.number(0) / 10 > other.number(0);
        let is_small = other.number(0) >= 10_000 && self.number(0) < 100;
        self.prefix == Prefix::None && (is_small || is_large || (is_dotted && is_code(self)))
    }
}

impl fmt::Display for Version {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

/// `nvr-b38.20` is `b38.20`, `image-2-01-00` is `2-01-00`, and `rev.b` is `b`.
fn without_product_name(text: &str) -> &str {
    if let Some((name, rest)) = text.rsplit_once("-v").or_else(|| text.split_once('-'))
        && name.chars().take_while(char::is_ascii_alphabetic).count() >= 5
        && !name.contains('.')
        && rest.starts_with(char::is_numeric)
        && rest.matches(['.', '-']).count() >= 2
    {
        return rest;
    }
    let Some((name, rest)) = text.split_once(['-', '.']) else {
        return text
            .strip_prefix("rev")
            .filter(|letter| letter.len() == 1)
            .unwrap_or(text);
    };
    let is_name = name.len() >= 3 && name.chars().all(char::is_alphabetic);
    let is_version = rest.starts_with(char::is_alphabetic) && rest.contains('.');
    if name == "rev" || (is_name && is_version) {
        rest
    } else {
        text
    }
}

/// `1.4.2-9d9eff4` and `1.4.2+linux` are `1.4.2`, but `1.4.2+deb11u1` is an update of it.
fn without_build_hash(text: &str) -> &str {
    let remark = text
        .split_once('+')
        .filter(|(_, remark)| !has_digit(remark));
    let text = remark.map_or(text, |(version, _)| version);
    let is_hash = |hash: &str| {
        hash.len() >= 7
            && hash.bytes().all(|byte| byte.is_ascii_hexdigit())
            && hash.bytes().any(|byte| byte.is_ascii_alphabetic())
    };
    match text.rsplit_once(['-', '+']) {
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
        _ if is_among(letters, "v ver version rev rel release sw fw frn") => Prefix::None,
        b"x" | b"cve" | b"cwe" => return None,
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
