//! Foreign text: made safe to show, and folded to be compared.

use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

/// One line without control characters, of at most `chars_max` characters.
pub(crate) fn clean(text: &str, chars_max: usize) -> String {
    let is_gap = |letter: char| letter.is_whitespace() || letter.is_control();
    let pieces = text.split(is_gap).filter(|piece| !piece.is_empty());
    let spaced = pieces.flat_map(|piece| std::iter::once(' ').chain(piece.chars()));
    let mut letters = spaced.skip(1).filter(|letter| !is_invisible(*letter));
    let mut line: String = letters.by_ref().take(chars_max).collect();
    if letters.next().is_some() {
        line.pop();
        line.push('…');
    }
    line
}

/// Characters that have no width, or change the direction of what follows.
fn is_invisible(letter: char) -> bool {
    matches!(letter,
        '\u{ad}' | '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}'
        | '\u{2060}'..='\u{2069}' | '\u{feff}')
}

/// Without accents, trademark signs and typographic dashes; the case stays.
pub(crate) fn plain(text: &str) -> String {
    if text.is_ascii() {
        return text.to_owned();
    }
    // Publishers save UTF-8 that was read as Latin-1: `Ã¼` for `ü`.
    let bytes: Option<Vec<u8>> = text.chars().map(windows_1252).collect();
    let repaired = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
    let text = repaired.as_deref().unwrap_or(text);
    let spaced = text.replace(['™', '®', '©'], " ");
    let spelt = spaced
        .replace('ß', "ss")
        .replace('≤', "<=")
        .replace('≥', ">=");
    let letters = spelt.nfkd().filter(|letter| !is_combining_mark(*letter));
    let ascii = |letter| match letter {
        '\u{2010}'..='\u{2015}' | '\u{2212}' => '-',
        '’' => '\'',
        other => other,
    };
    letters.map(ascii).collect()
}

/// The byte of a character in the encoding that Windows uses for Latin-1.
fn windows_1252(letter: char) -> Option<u8> {
    const FROM_128: &str = "€ ‚ƒ„…†‡ˆ‰Š‹Œ Ž  ‘’“”•–—˜™š›œ žŸ";
    let mut high = FROM_128.chars().zip(128..160);
    letter
        .try_into()
        .ok()
        .or_else(|| Some(high.find(|(own, _)| *own == letter)?.1))
}

/// As [`plain`], in lower case.
pub(crate) fn fold(text: &str) -> String {
    plain(text).to_lowercase()
}

/// The runs of letters and digits.
pub(crate) fn tokens(text: &str) -> impl Iterator<Item = &str> + Clone {
    let pieces = text.split(|letter: char| !letter.is_alphanumeric());
    pieces.filter(|piece| !piece.is_empty())
}

/// Whether a list that is separated by spaces has the token.
pub(crate) fn is_among(token: &str, list: &str) -> bool {
    let mut items = list.split_ascii_whitespace();
    items.any(|item| item.eq_ignore_ascii_case(token))
}

/// The number of a month, by its English name or at least three letters of that.
pub(crate) fn month_named(name: &str) -> Option<u8> {
    const MONTHS: &str =
        "january february march april may june july august september october november december";
    let is_named = |month: &str| {
        let start = month.get(..name.len().max(3));
        start.is_some_and(|start| start.eq_ignore_ascii_case(name))
    };
    let mut months = MONTHS.split(' ').zip(1..);
    months.find_map(|(month, number)| is_named(month).then_some(number))
}

pub(crate) fn has_digit(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
}

/// Splits at the first `separator`, which is in lower case and matches any case.
pub(crate) fn split_once<'a>(text: &'a str, separator: &str) -> Option<(&'a str, &'a str)> {
    let at = text.to_ascii_lowercase().find(separator)?;
    Some((&text[..at], &text[at + separator.len()..]))
}

/// What is outside parentheses and brackets, and what is in each pair. They do not nest.
pub(crate) fn split_parentheses(text: &str) -> (String, Vec<&str>) {
    let mut outside = String::new();
    let mut inside = Vec::new();
    let mut rest = text;
    while let Some((before, opened)) = rest.split_once(['(', '[']) {
        let (content, after) = opened.split_once([')', ']']).unwrap_or((opened, ""));
        outside.push_str(before);
        outside.push(' ');
        inside.push(content.trim_start_matches(['(', '[']));
        rest = after;
    }
    outside.push_str(rest);
    (outside, inside)
}

/// The sentences of a cleaned text. A full stop ends one unless it follows an initial.
pub(crate) fn sentences(text: &str) -> Vec<&str> {
    let mut found = Vec::new();
    let mut start = 0;
    for (at, _) in text.match_indices(". ") {
        let last = text[start..at].rsplit(' ').next().unwrap_or_default();
        let is_initial = last.len() == 1 || is_among(last, "rev ver no inc u.s e.g i.e");
        if !is_initial && text[at + 2..].starts_with(char::is_uppercase) {
            found.push(&text[start..at]);
            start = at + 2;
        }
    }
    found.push(&text[start..]);
    found
}
