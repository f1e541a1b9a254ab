//! How much of each text and list a record may have. All foreign text passes here.

use std::cell::Cell;

use sys::terminal::is_obeyed;

use crate::siem::limits::DETAILS_MAX;

/// The limits of one attempt to render a record.
pub(super) struct Budget {
    text_bytes: usize,
    vulnerabilities: usize,
    details: usize,
    /// Whether texts have the characters that a format must escape.
    has_escapes: bool,
    is_truncated: Cell<bool>,
}

impl Budget {
    /// The last one lets every record fit, whatever must be escaped in it.
    pub(super) fn descending() -> [Self; 7] {
        let limits = [
            (2_048, 16, DETAILS_MAX, true),
            (512, 8, DETAILS_MAX, true),
            (128, 4, DETAILS_MAX, true),
            (64, 1, 12, true),
            (64, 1, 5, false),
            (48, 1, 5, false),
            (48, 0, 0, false),
        ];
        limits.map(|(text_bytes, vulnerabilities, details, has_escapes)| Self {
            text_bytes,
            vulnerabilities,
            details,
            has_escapes,
            is_truncated: Cell::new(false),
        })
    }

    /// The text, cut. Tabs and line ends stay for the format to escape; other control characters,
    /// and what XML cannot have, become U+FFFD.
    pub(super) fn text(&self, text: &str) -> String {
        let mut cut = String::with_capacity(text.len().min(self.text_bytes));
        for letter in text.chars() {
            let letter = match letter {
                _ if !self.has_escapes && "\t\n\r\"'\\&<>=|".contains(letter) => {
                    self.is_truncated.set(true);
                    ' '
                }
                '\t' | '\n' | '\r' => letter,
                '\u{fffe}' | '\u{ffff}' => char::REPLACEMENT_CHARACTER,
                _ if is_obeyed(letter) => char::REPLACEMENT_CHARACTER,
                _ => letter,
            };
            if cut.len() + letter.len_utf8() > self.text_bytes {
                self.is_truncated.set(true);
                cut.push('…');
                break;
            }
            cut.push(letter);
        }
        cut
    }

    pub(super) fn vulnerabilities<'a, T>(&self, all: &'a [T]) -> &'a [T] {
        self.first(all, self.vulnerabilities)
    }

    pub(super) fn details<'a, T>(&self, all: &'a [T]) -> &'a [T] {
        self.first(all, self.details)
    }

    pub(super) fn is_truncated(&self) -> bool {
        self.is_truncated.get()
    }

    fn first<'a, T>(&self, all: &'a [T], count: usize) -> &'a [T] {
        if all.len() > count {
            self.is_truncated.set(true);
        }
        all.get(..count).unwrap_or(all)
    }
}
