//! Editions of Windows, which entries name as a condition and inventories as a version.

use crate::text::is_among;

const EDITIONS: &str = "xp vista nt ce 7 8 8.1 10 11 95 98 2000 2003 2008 2012 2016 2019 2022";
/// These may stand between "Windows" and the edition, or after it.
const QUALIFIERS: &str = "server embedded standard professional pro enterprise iot based r2 \
                          sp1 sp2 sp3 sp4";

/// The edition that a text names, such as `xp`.
pub(super) fn edition(text: &str) -> Option<String> {
    find(text).map(|(edition, ..)| edition.to_ascii_lowercase())
}

/// Whether a text names an edition of Windows as the conditions of advisories do.
#[must_use]
pub fn names_windows_edition(text: &str) -> bool {
    find(text).is_some()
}

/// Whether a term of `text` is a release of one edition: `22h2`, or the year of `ltsc 2021`.
pub(super) fn is_release(term: &str, text: &str) -> bool {
    let is_year = term.len() == 4 && term.starts_with("20");
    let is_long_term = text.contains("ltsc") || text.contains("ltsb");
    matches!(term.as_bytes(), [b'2', _, b'h', b'1' | b'2']) || (is_year && is_long_term)
}

/// The text without "Windows XP" and the like, unless `is_leading_product` and it begins so.
pub(crate) fn without_system(text: &str, is_leading_product: bool) -> String {
    let Some((_, start, end)) = find(text) else {
        return text.to_owned();
    };
    let before = text[..start].trim_end();
    if is_leading_product && (before.is_empty() || is_among(before, "microsoft")) {
        return text.to_owned();
    }
    let introductions = [" used with", " running on", " with", " on"];
    let before = introductions
        .iter()
        .find_map(|it| before.strip_suffix(it))
        .unwrap_or(before);
    format!("{before} {}", &text[end..])
}

/// The edition, and where the phrase begins and ends.
fn find(text: &str) -> Option<(&str, usize, usize)> {
    let mut offset = 0;
    let pieces = text
        .split([' ', '-', '(', ')', ',', ':', '/'])
        .map(|piece| {
            offset += piece.len() + 1;
            (offset - piece.len() - 1, piece)
        });
    let is_start = |piece: &str| piece.get(..3).is_some_and(|it| is_among(it, "win"));
    let mut pieces = pieces.skip_while(|(_, piece)| !is_start(piece));
    let (start, first) = pieces.next()?;
    let is_whole = first.get(..7).is_some_and(|it| is_among(it, "windows"));
    let joined = &first[if is_whole { 7 } else { 3 }..];
    let mut edition = is_among(joined, EDITIONS).then_some(joined);
    if edition.is_none() && !joined.is_empty() {
        return None;
    }
    let mut end = start + first.len();
    for (at, piece) in pieces {
        if edition.is_none() && is_among(piece, EDITIONS) {
            edition = Some(piece);
        } else if !is_among(piece, QUALIFIERS) {
            break;
        }
        end = at + piece.len();
    }
    Some((edition?, start, end))
}
