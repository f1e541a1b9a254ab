//! The text of one cell.

use unicode_normalization::UnicodeNormalization;

use crate::limits::QUOTED_LETTERS_MAX;
use crate::write::without_text_marks;

/// A cell without blanks, without the marks that make spreadsheets treat it as text, and with each
/// accented letter as one character.
pub(crate) fn clean(text: &str) -> String {
    let is_blank =
        |letter: char| letter.is_whitespace() || "\u{200b}\u{feff}\u{1a}".contains(letter);
    let text = text.trim_matches(is_blank);
    let formula = text
        .strip_prefix("=\"")
        .and_then(|rest| rest.strip_suffix('"'));
    let inner = formula.map_or_else(|| without_text_marks(text), str::to_owned);
    let inner = inner.trim_matches(is_blank);
    if inner.is_ascii() {
        inner.to_owned()
    } else {
        inner.nfc().collect()
    }
}

/// The text with ASCII for the full-width letters and digits of East Asian keyboards.
#[must_use]
pub fn half_width(text: &str) -> String {
    let narrow = |letter: char| match u32::from(letter) {
        code @ 0xff01..=0xff5e => char::from((code - 0xfee0) as u8),
        _ => letter,
    };
    text.chars().map(narrow).collect()
}

/// `10412` for `10412.0`, as programs write a column of numbers that has gaps. Not for `10.000`.
#[must_use]
pub fn whole_number(text: &str) -> &str {
    match text.split_once(['.', ',']) {
        Some((number, "0" | "00")) if is_digits(number) => number,
        _ => text,
    }
}

/// Whether it is what people or programs write for a value that they do not have.
#[must_use]
pub fn is_placeholder(text: &str) -> bool {
    const NAMES: &str = "n/a|n.a.|n. a.|k.a.|k. a.|n.v.|null|nan|unknown|unbekannt|tbd|tba|\
                         not available|not applicable|not known|nicht bekannt|keine angabe|\
                         not assigned|\\N|blank|inconnu|desconocido";
    const OF_PROGRAMS: [&str; 5] = [
        "<NA>",
        "&nbsp;",
        "undefined",
        "[object Object]",
        "System.Object[]",
    ];
    if OF_PROGRAMS.contains(&text) {
        return true;
    }
    let text = text.trim_matches(['(', ')', '<', '>', '[', ']']);
    NAMES.split('|').any(|name| name.eq_ignore_ascii_case(text))
        || text.chars().all(|letter| "-–—?./\"〃".contains(letter))
}

/// `a-9` for `MT-4711`: each run of letters is `a`, and each run of digits is `9`.
#[must_use]
pub fn shape(text: &str) -> String {
    let class = |letter: char| match letter {
        '0'..='9' => '9',
        _ if letter.is_alphabetic() => 'a',
        _ => letter,
    };
    let mut classes: Vec<_> = text.chars().map(class).collect();
    classes.dedup();
    classes.into_iter().collect()
}

/// Its beginning in quotation marks, for a message.
#[must_use]
pub fn quoted(text: &str) -> String {
    format!(
        "\"{}\"",
        text.chars().take(QUOTED_LETTERS_MAX).collect::<String>()
    )
}

#[must_use]
pub fn has_digit(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
}

#[must_use]
pub fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The name that a spreadsheet shows for the column with this index: `A` for 0, `AA` for 26.
#[must_use]
pub fn column_letters(index: usize) -> String {
    let front = (index / 26).checked_sub(1);
    let mut letters = front.map(column_letters).unwrap_or_default();
    letters.extend(('A'..='Z').nth(index % 26));
    letters
}
