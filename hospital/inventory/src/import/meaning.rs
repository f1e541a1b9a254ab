//! What a value can mean in a column that is interpreted, and not only copied.

use std::str::FromStr;

use common::error::Error;
use common::text::series;
use serde::Serialize;
use spreadsheet::cell;
use strum::{EnumIter, IntoEnumIterator, IntoStaticStr};

use super::names::normal;

/// The names are typed by people, and stored with a mapping.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, EnumIter, IntoStaticStr)]
#[serde(into = "&'static str")]
#[strum(serialize_all = "kebab-case")]
pub enum Meaning {
    Yes,
    No,
    #[strum(serialize = "n/a")]
    NotApplicable,
    SeeNotes,
    LifeSupport,
    Diagnostic,
    Administrative,
    PatientData,
    #[strum(serialize = "none")]
    NoSensitiveData,
    /// The hospital's own category, which is stored as the list has it.
    AsWritten,
    InService,
    /// It may return, as from storage.
    Inactive,
    Disposed,
    /// The same as an empty cell.
    Ignore,
    /// As an answer, it removes the earlier one.
    Unknown,
}

impl Meaning {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// `yes, no or ignore`.
    #[must_use]
    pub fn alternatives(meanings: &[Self]) -> String {
        let names: Vec<_> = meanings.iter().map(|meaning| meaning.as_str()).collect();

        series(&names, "or")
    }
}

impl FromStr for Meaning {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let found = Self::iter().find(|meaning| normal(meaning.as_str()) == normal(text));

        found.ok_or_else(|| {
            let all = Self::alternatives(&Vec::from_iter(Self::iter()));
            Error::invalid(format!("{} is no meaning; use {all}", cell::quoted(text)))
        })
    }
}

/// A value as it is compared. Symbols remain: `No?` is not `No`, and `✓` is not empty.
pub(super) fn value_key(text: &str) -> String {
    let text = cell::half_width(text).replace(EMOJI_SELECTORS, "");
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");

    cell::whole_number(&text).to_lowercase()
}

/// Whether a cell affirms or denies the name of its column, if it says nothing else.
pub(super) fn yes_or_no(text: &str) -> Option<bool> {
    let key = value_key(text);
    let is_in = |list: &str| list.split(' ').any(|known| known == key);

    (is_in(YES) || is_in(NO)).then(|| is_in(YES))
}

/// Whether a cell is empty, or has only the line that people draw through an empty one.
pub(super) fn is_blank(text: &str) -> bool {
    text.chars().all(|letter| "-–—_ ".contains(letter))
}

// Access writes -1 for true. `ü`, `þ` and the two private letters are the ticks of Wingdings.
const YES: &str = "yes y true ja j wahr oui vrai sí si sì sim tak ano kyllä igen evet да はい 是 \
    checked x 1 -1 ✓ ✔ ☑ ✅ √ ü þ \u{f0fc} \u{f0fe}";

// Crosses and circles are in neither list: they affirm in some countries, and deny in others.
const NO: &str = "no n false nein falsch non faux não nee nej nei nie ei nem hayır нет いいえ 否 \
    unchecked 0 ☐";

const EMOJI_SELECTORS: [char; 2] = ['\u{fe0e}', '\u{fe0f}'];
