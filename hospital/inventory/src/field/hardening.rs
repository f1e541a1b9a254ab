//! The values of the fields about hardening: answers of a maker's MDS2 form, and how old
//! passwords may become.

use std::time::Duration;

use super::macs::normal_macs;
use super::table::{Field, SCANNING_ALLOWED, SCANNING_NEVER};
use crate::day::unambiguous_day;

/// What a maker answers to a question of the MDS2 form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mds2Answer {
    Yes,
    No,
    NotApplicable,
    /// The answer is in prose, so Ward does not know it.
    SeeNotes,
}

impl Mds2Answer {
    /// The fields that have such an answer.
    pub const FIELDS: [Field; 2] = [Field::EncryptionAtRest, Field::SecondFactor];

    /// Reads an answer as forms and spreadsheets write it. A remark may limit good news, so
    /// `Yes, see note 3` is [`Self::SeeNotes`].
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.to_lowercase().replace(" -", ",");
        let remark_start = text.find(|letter| REMARK_STARTS.contains(letter));
        let (answer, remark) = text.split_at(remark_start.unwrap_or(text.len()));
        let remark = remark.trim_start_matches([',', ';', ':', '(']);

        // Not `NA`, `<NA>` and `#N/A`, which programs write for a missing value.
        let answer = match answer.trim().trim_end_matches('.') {
            "yes" | "y" | "true" | "1" | "ja" | "j" | "wahr" | "oui" | "sí" | "si" => Self::Yes,
            "no" | "n" | "false" | "0" | "nein" | "falsch" | "non" => return Some(Self::No),
            "n/a" | "n.a" | "not applicable" | "nicht zutreffend" | "entfällt" => {
                Self::NotApplicable
            }
            other => {
                let is_reference = REFERENCES.iter().any(|start| other.starts_with(start));
                return is_reference.then_some(Self::SeeNotes);
            }
        };
        Some(if remark.trim().is_empty() {
            answer
        } else {
            Self::SeeNotes
        })
    }

    /// How Ward stores it.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Yes => "yes",
            Self::No => "no",
            Self::NotApplicable => "n/a",
            Self::SeeNotes => "see-notes",
        }
    }
}

/// What a value of [`Field::DataSensitivity`] means; `None` for an empty or unknown text.
#[must_use]
pub fn is_sensitive(value: &str) -> Option<bool> {
    let name = value
        .to_lowercase()
        .replace(|letter: char| !letter.is_alphanumeric(), "");
    let is_in = |names: &str| names.split(' ').any(|known| known == name);
    (is_in(SENSITIVE) || is_in(NOT_SENSITIVE)).then(|| is_in(SENSITIVE))
}

/// The age that a value of [`Field::PasswordMaxAge`] permits; `None` if it is invalid.
#[must_use]
pub fn password_max_age(value: &str) -> Option<Duration> {
    match value {
        "" => Some(PASSWORD_MAX_AGE_DEFAULT),
        "never" => Some(Duration::MAX),
        age => common::duration::read(age, "smhdy", Duration::MAX),
    }
}

/// What to write instead, if the field does not accept this value.
pub(crate) fn correction(field: Field, value: &str) -> Option<&'static str> {
    if field == Field::PasswordMaxAge && password_max_age(value).is_none() {
        return Some("write a number and a unit, such as 90d or 1y, or never");
    }
    if field == Field::OtherMacs && normal_macs(value).is_none() {
        return Some("write MAC addresses such as 00:a0:37:07:76:96, with commas between them");
    }
    if field == Field::EndOfSupport && !value.is_empty() && unambiguous_day(value).is_none() {
        return Some("write YYYY-MM-DD, or a period such as 12/2027, Q4 2027 or 2027");
    }
    let is_scanning = |known: &&str| value.trim().eq_ignore_ascii_case(known);
    if field == Field::Scanning
        && !["", SCANNING_NEVER, SCANNING_ALLOWED]
            .iter()
            .any(is_scanning)
    {
        return Some("write never or allowed");
    }
    let is_answer = value.is_empty() || Mds2Answer::parse(value).is_some();
    (Mds2Answer::FIELDS.contains(&field) && !is_answer).then_some("write yes, no, n/a or see-notes")
}

const PASSWORD_MAX_AGE_DEFAULT: Duration = Duration::from_hours(365 * 24);

// With yes and no, the answers to MPII-1 (personal data) can be imported as the sensitivity.
const SENSITIVE: &str = "patientdata patientendaten phi ephi pii high veryhigh hoch sehrhoch \
    confidential restricted vertraulich yes y true ja";
const NOT_SENSITIVE: &str = "none keine public öffentlich no n false nein";

/// Punctuation, and the marks of footnotes.
const REMARK_STARTS: &str = ",;:([–—*†‡¹²³⁴⁵⁶⁷⁸⁹";
const REFERENCES: [&str; 4] = ["see ", "see-note", "note", "siehe "];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_answer_is_good_news() {
        for (texts, expected) in [
            ("Yes|Y|TRUE|ja|Yes,", Some("yes")),
            ("No|N|FALSE|Nein|No (note 4)", Some("no")),
            ("N/A|n.a.|Not Applicable", Some("n/a")),
            (
                "See Notes|see-notes|Note 12|Yes, optional|N/A (see note)|N/A: No accounts",
                Some("see-notes"),
            ),
            ("|NA|#N/A|<NA>|x|yes/no|not yet", None),
        ] {
            for text in texts.split('|') {
                let answer = Mds2Answer::parse(text);
                assert_eq!(answer.map(Mds2Answer::as_str), expected, "{text}");
            }
        }
    }
}
