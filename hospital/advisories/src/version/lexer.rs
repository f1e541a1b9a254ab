//! Splits text into versions and other tokens, and joins what belongs to one version.

use super::date;
use super::tail::is_numbered;
use super::value::Version;
use crate::text::{has_digit, is_among, plain};

/// A piece of text about versions.
#[derive(Debug, Clone)]
pub(crate) enum Token {
    Version(Version),
    /// Anything else, in lower case: `prior`, `<=`.
    Other(String),
}

impl Token {
    /// The text of a token that is no version; otherwise empty.
    pub(crate) fn other(&self) -> &str {
        match self {
            Self::Version(_) => "",
            Self::Other(text) => text,
        }
    }
}

/// Short tokens before a number that are not part of the version.
const NO_LABELS: &str = "v ver rev rel sw fw to or and all of on in for sn no is at by up the ios \
                         not but was are has its use see os as be it if an";

pub(crate) fn lex(text: &str) -> Vec<Token> {
    let operand = text.trim_start_matches(['<', '>', '=', ' ']);
    // A date may have spaces.
    let pieces = if date::as_version(operand).is_some() {
        let mut signs = pieces(&text[..text.len() - operand.len()]);
        signs.push(operand.replace('_', " "));
        signs
    } else {
        pieces(text)
    };
    let mut tokens = Vec::new();
    let mut rest = pieces.as_slice();
    while let [piece, after @ ..] = rest {
        if let Some(Token::Version(version)) = tokens.last_mut()
            && let Some((addition, count)) = addition(rest, version)
        {
            version.append(&addition);
            rest = &rest[count..];
        } else if let Some(version) = after.first().and_then(|next| labelled(piece, next)) {
            tokens.push(Token::Version(version));
            rest = &rest[2..];
        } else {
            let other = || Token::Other(piece.to_ascii_lowercase());
            tokens.push(Version::parse(piece).map_or_else(other, Token::Version));
            rest = after;
        }
    }
    tokens
}

fn pieces(text: &str) -> Vec<String> {
    let mut spaced = without_inner_parentheses(&without_file_names(&plain(text)))
        .replace(". x", ".x")
        .replace("and prior", " and prior")
        .replace("N/A", "unknown");
    for sign in ["<", ">", "!", "|"] {
        spaced = spaced.replace(sign, &format!(" {sign}"));
    }
    let spaced = with_dots(&spaced.replace("n/a", "unknown").replace('|', "| "));
    let is_gap = |letter: char| letter.is_whitespace() || ",;_()[]\"".contains(letter);
    let mut pieces = Vec::new();
    for piece in spaced
        .split(is_gap)
        .flat_map(split_at_slashes)
        .flat_map(split_at_colons)
    {
        let operand = piece.trim_start_matches(['<', '>', '=', '!']);
        pieces.push(&piece[..piece.len() - operand.len()]);
        let operand = operand.trim_end_matches('.');
        // A star after a digit marks a footnote.
        let starred = operand.strip_suffix('*');
        let noted = starred.filter(|it| it.ends_with(|last: char| last.is_ascii_digit()));
        let operand = noted.unwrap_or(operand);
        let is_compared = piece.starts_with(['<', '>']);
        match operand.split_once('-') {
            Some((low, high)) if !is_compared && is_interval(low, high) => {
                pieces.extend([low, "to", high]);
            }
            _ => pieces.push(operand),
        }
    }
    pieces.retain(|piece| !piece.is_empty());
    pieces.into_iter().map(str::to_owned).collect()
}

/// In the name of a firmware file, `QRN4000_v2.16`, the model is no version.
fn without_file_names(text: &str) -> String {
    let is_model = |start: &str| {
        start.len() >= 5
            && has_digit(start)
            && start.starts_with(char::is_uppercase)
            && start.chars().all(char::is_alphanumeric)
    };
    let pieces = text.split(' ').map(|piece| match piece.split_once('_') {
        Some((start, rest)) if is_model(start) && rest.starts_with(['v', 'V']) => rest,
        Some(_) | None => piece,
    });
    pieces.collect::<Vec<_>>().join(" ")
}

/// `1.1-1.3.2` and `B-M` are intervals, but `2.4.6-97.1` is one version of a package.
fn is_interval(low: &str, high: &str) -> bool {
    if let ([low @ b'A'..=b'W'], [high @ b'A'..=b'W']) = (low.as_bytes(), high.as_bytes()) {
        return low < high;
    }
    let end = |text: &str| {
        Version::parse(text).filter(|_| text.contains('.') || text.starts_with(['v', 'V']))
    };
    let ends = end(low).zip(end(high)).filter(|_| !is_addition(high));
    ends.is_some_and(|(low, high)| {
        high.reaches(&low)
            && (high.depth() >= low.depth() || high.is_series() || high.shared_depth(&low) > 0)
    })
}

/// The slashes of a date such as `01/2025` stay.
fn split_at_slashes(piece: &str) -> impl Iterator<Item = &str> {
    let operand = piece.trim_matches(['<', '>', '=', '!', '.']);
    let is_date = operand.rsplit_once('/').is_some_and(|(start, year)| {
        matches!(year.parse(), Ok(1990..2100_u16))
            && start
                .split('/')
                .all(|part| matches!(part.parse(), Ok(1..=31_u8)))
    });
    piece.split(move |letter| letter == '/' && !is_date)
}

/// The colon of an epoch stays.
fn split_at_colons(piece: &str) -> impl Iterator<Item = &str> {
    let operand = piece.trim_start_matches(['<', '>', '=', '!']);
    let has_epoch = operand.contains(':') && Version::parse(operand).is_some();
    piece.split(move |letter| letter == ':' && !has_epoch)
}

/// `15.2(5)E` is `15.2.5E`, and `2.1 (80)` is `2.1 build 80`.
pub(super) fn without_inner_parentheses(text: &str) -> String {
    let is_digit = |letter: char| letter.is_ascii_digit();
    let mut pieces = text.split('(');
    let mut joined = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        match piece.split_once(')') {
            Some((number, rest))
                if joined.ends_with(is_digit)
                    && number.starts_with(is_digit)
                    && number.len() <= 3 =>
            {
                joined.extend([".", number, rest])
            }
            Some((level, rest))
                if is_patch_level(level)
                    && ends_with_version(&joined)
                    && !rest.starts_with(char::is_alphanumeric) =>
            {
                let label = if level.starts_with(is_digit) {
                    " build "
                } else {
                    " "
                };
                joined.extend([label, level, rest]);
            }
            Some(_) | None => joined.extend(["(", piece]),
        }
    }
    joined
}

/// `80`, `SP2` and `Hotfix 3`, but no year.
fn is_patch_level(remark: &str) -> bool {
    let name = remark.trim_end_matches(|letter: char| letter.is_ascii_digit());
    name.len() < remark.len()
        && (name.is_empty() || is_numbered(name.trim_end()))
        && !matches!(remark.parse(), Ok(1990..2050_u16))
}

fn ends_with_version(text: &str) -> bool {
    let last = text.trim_end().rsplit([' ', '<', '>', '=', '(']).next();
    last.and_then(Version::parse)
        .is_some_and(|version| version.depth() > 1)
}

/// An underscore between digits is a dot, that of `A11_U05` a hyphen, and any other a space.
fn with_dots(text: &str) -> String {
    let is_digit = |at: usize| text.as_bytes().get(at).is_some_and(u8::is_ascii_digit);
    let is_counter = |at: usize| {
        let rest = text[at..]
            .strip_prefix(char::is_alphabetic)
            .unwrap_or_default();
        text.find('_') == text.rfind('_')
            && is_digit(at + 1)
            && !rest.trim_start_matches(char::is_numeric).starts_with('.')
    };
    let letter = |(at, letter): (usize, char)| match letter {
        '_' if is_digit(at.wrapping_sub(1)) && is_digit(at + 1) => '.',
        '_' if is_digit(at.wrapping_sub(1)) && is_counter(at + 1) => '-',
        other => other,
    };
    text.char_indices().map(letter).collect()
}

/// Whether the text begins with a service pack or the like, and so continues a version before it.
pub(crate) fn starts_with_addition(text: &str) -> bool {
    let first = text.split(' ').next().unwrap_or_default();
    (is_addition(first) || is_among(first, "service")) && !first.contains('.')
}

fn is_addition(piece: &str) -> bool {
    let name = piece
        .split(|letter: char| letter.is_ascii_digit() || letter == '.')
        .next();
    name.is_some_and(is_numbered)
}

/// The `R2` of `2016 R2`, but not the second version of `R1 R2`.
fn is_short_addition(piece: &str, version: &Version) -> bool {
    let name = piece.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let written = version.to_string();
    (2..=4).contains(&piece.len())
        && is_among(name, "r p u")
        && !written.starts_with(|first: char| first.is_alphabetic() && !matches!(first, 'v' | 'V'))
}

/// The service pack, build or letter with which `pieces` begin, and how many pieces it has.
fn addition(pieces: &[String], version: &Version) -> Option<(String, usize)> {
    let is_number = |piece: &str| {
        piece.starts_with(|first: char| first.is_ascii_digit()) && !piece.contains('.')
    };
    let is_letter = |piece: &str| piece.len() == 1 && !is_among(piece, "v x | - * & < > = +");
    match pieces {
        [service, pack, number, ..] if is_among(service, "service") && is_number(number) => {
            let name = if is_among(pack, "pack") { "SP" } else { "SR" };
            Some((format!("{name}{number}"), 3))
        }
        [kind, pack, number, ..]
            if is_among(kind, "feature fix") && is_among(pack, "pack") && is_number(number) =>
        {
            Some((format!("FP{number}"), 3))
        }
        [name, number, ..] if is_numbered(name) && is_number(number) => {
            Some((format!("{name} {number}"), 2))
        }
        [name, number, ..]
            if is_among(name, "release bn bld")
                && is_number(number)
                && number.len() >= 3
                && version.depth() > 1 =>
        {
            Some((format!("build {number}"), 2))
        }
        [kind, name, number, ..]
            if is_among(kind, "security cumulative") && is_numbered(name) && is_number(number) =>
        {
            Some((format!("{name} {number}"), 3))
        }
        [name, letter, ..]
            if is_among(name, "rev revision")
                && is_letter(letter)
                && !has_digit(letter)
                && version.depth() > 1 =>
        {
            Some((letter.clone(), 2))
        }
        [joined, ..] if is_short_addition(joined, version) => Some((joined.clone(), 1)),
        // The second version of `MP1.1 MP2.0`.
        [next, ..] if next.contains('.') && version.to_string().get(..2) == next.get(..2) => None,
        [joined, ..] if is_addition(joined) && has_digit(joined) => Some((joined.clone(), 1)),
        [last, ..]
            if is_among(
                last,
                "alpha beta rc preview snapshot dev pre-release prerelease",
            ) =>
        {
            Some((last.clone(), 1))
        }
        [last] if is_letter(last) && !has_digit(last) && version.depth() > 1 => {
            Some((last.clone(), 1))
        }
        _ => unknown_addition(pieces).filter(|_| version.depth() > 1),
    }
}

/// A counter that only its vendor uses: `QU1`, `GMA 3`, `Hotfix Rev 9`. If it were dropped, the
/// version without it would count as the fix.
fn unknown_addition(pieces: &[String]) -> Option<(String, usize)> {
    let is_count = |piece: &str| piece.len() <= 2 && piece.parse::<u8>().is_ok();
    let is_name = |piece: &str| {
        !piece.is_empty()
            && piece.chars().all(char::is_alphabetic)
            && (is_among(piece, "rev") || !is_among(piece, NO_LABELS))
    };
    match pieces {
        [name, rev, count, ..] if is_numbered(name) && is_among(rev, "rev") && is_count(count) => {
            Some((format!("{name}{rev}{count}"), 3))
        }
        [name, count, ..]
            if is_name(name)
                && is_count(count)
                && (is_among(name, "rev")
                    || (name.len() <= 3 && !name.contains(char::is_lowercase))) =>
        {
            Some((format!("{name} {count}"), 2))
        }
        [joined, ..] => {
            let (name, count) =
                joined.split_at(joined.find(|letter: char| letter.is_ascii_digit())?);
            (is_name(name) && is_count(count) && !is_among(name, "x r win"))
                .then(|| (joined.clone(), 1))
        }
        [] => None,
    }
}

/// `HD 16` is `HD16`.
fn labelled(label: &str, number: &str) -> Option<Version> {
    let is_label = label.len() <= 2
        && label.bytes().all(|byte| byte.is_ascii_alphabetic())
        && !is_among(label, NO_LABELS);
    let is_number = number.starts_with(|first: char| first.is_ascii_digit());
    (is_label && is_number).then(|| Version::parse(&format!("{label}{number}")))?
}
