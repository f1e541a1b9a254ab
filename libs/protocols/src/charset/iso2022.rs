//! Follows the escape sequences of ISO 2022. `encoding_rs` knows only those of Japanese mail, so
//! each run of letters is passed to it in the form that EUC has.

use encoding_rs::{EUC_JP, EUC_KR, GBK, SHIFT_JIS};

use super::{ISO_8859, Table};

/// What a byte belongs to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Set {
    Ascii,
    /// An escape sequence or a shift.
    Switch,
    /// A letter of this table, once its highest bit is set.
    Upper(Table),
    /// The supplementary kanji, which have a prefix in EUC-JP.
    JisX0212,
}

/// The set of each byte. Until an escape sequence, bytes beyond ASCII are of the table `g1`.
pub(super) fn sets(text: &[u8], mut g1: Table) -> impl Iterator<Item = Set> {
    let mut g0 = Set::Ascii;
    let mut is_shifted = false;
    let mut switch_end = 0;
    (0..text.len()).map(move |at| {
        let length;
        match text[at..] {
            _ if at < switch_end => return Set::Switch,
            [ESC, b'(', b'B' | b'J', ..] => (g0, length) = (Set::Ascii, 3),
            [ESC, b'(', b'I', ..] => (g0, length) = (Set::Upper(Table::Other(SHIFT_JIS)), 3),
            [ESC, b'$', b'@' | b'B', ..] => (g0, length) = (Set::Upper(Table::Other(EUC_JP)), 3),
            [ESC, b'$', b'(', b'D', ..] => (g0, length) = (Set::JisX0212, 4),
            // JIS X 0213 and others have no table here, and are shown as bytes.
            [ESC, b'$', b'(', last, ..] => (g0, length) = (Set::Upper(double_byte(last)), 4),
            [ESC, b'$', b')', last, ..] => (g1, length) = (double_byte(last), 4),
            [ESC, b')', b'I', ..] => (g1, length) = (Table::Other(SHIFT_JIS), 3),
            [ESC, b'-', last, ..] => (g1, length) = (single_byte(last), 3),
            [shift @ (SO | SI), ..] => (is_shifted, length) = (shift == SO, 1),
            [b'!'..=b'~', ..] if !is_shifted => return g0,
            [b'!'..=b'~' | 0x80..=0xff, ..] => return Set::Upper(g1),
            _ => return Set::Ascii,
        }
        switch_end = at + length;
        Set::Switch
    })
}

pub(super) fn decode(bytes: &[u8], g1: Table) -> String {
    let mut text = String::new();
    let mut rest = bytes;
    let mut sets = sets(bytes, g1).peekable();
    while let Some(set) = sets.next() {
        let length = 1 + std::iter::from_fn(|| sets.next_if_eq(&set)).count();
        let run;
        (run, rest) = rest.split_at(length);
        let upper = || Vec::from_iter(run.iter().map(|byte| byte | 0x80));
        match set {
            Set::Switch => {}
            Set::Ascii => text += &Table::Latin1.decode(run),
            Set::Upper(Table::Utf8) if run.is_ascii() => {
                text.extend(run.iter().map(|byte| format!("\\x{byte:02x}")));
            }
            Set::Upper(table) => text += &table.decode(&upper()),
            Set::JisX0212 => {
                for letter in upper().chunks(2) {
                    text += &super::decode(EUC_JP, &[&[0x8f], letter].concat());
                }
            }
        }
    }
    text
}

fn single_byte(last: u8) -> Table {
    let found = ISO_8859.iter().find(|(.., known)| *known == last);
    found.map_or(Table::Utf8, |(_, part, _)| Table::iso_8859(*part))
}

fn double_byte(last: u8) -> Table {
    match last {
        b'A' => Table::Other(GBK),
        b'B' => Table::Other(EUC_JP),
        b'C' => Table::Other(EUC_KR),
        _ => Table::Utf8,
    }
}

const ESC: u8 = 0x1b;
/// Shift out and shift in: between them, bytes of ASCII stand for those beyond it.
const SO: u8 = 0x0e;
const SI: u8 = 0x0f;
