//! The names in the reports of vulnerability scanners.

use serde::{Deserialize, Serialize};
use strum::{Display, EnumString, IntoStaticStr};

use crate::v1::Finding;

/// A vulnerability scanner whose reports Ward reads.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Display,
    EnumString,
    IntoStaticStr,
    Serialize,
    Deserialize,
)]
#[strum(serialize_all = "lowercase")]
#[serde(rename_all = "lowercase")]
pub enum Scanner {
    Nessus,
    /// Also called OpenVAS.
    Greenbone,
    Qualys,
}

impl Scanner {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Its name in sentences.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Nessus => "Nessus",
            Self::Greenbone => "Greenbone",
            Self::Qualys => "Qualys",
        }
    }

    /// What it calls a check.
    #[must_use]
    pub fn check_noun(self) -> &'static str {
        match self {
            Self::Nessus => "plugin",
            Self::Greenbone => "test",
            Self::Qualys => "QID",
        }
    }

    /// The subject of the finding of one of its checks, such as `nessus:97833`.
    #[must_use]
    pub fn subject(self, check: &str) -> String {
        format!("{self}:{check}")
    }

    /// The reverse of [`Scanner::subject`].
    #[must_use]
    pub fn of_subject(subject: &str) -> Option<(Self, &str)> {
        let (scanner, check) = subject.split_once(':')?;
        Some((scanner.parse().ok()?, check))
    }
}

impl Finding {
    /// The scanner, if this is the finding of one of its checks.
    #[must_use]
    pub fn scanner(&self) -> Option<Scanner> {
        let (scanner, _) = Scanner::of_subject(&self.subject)?;
        (self.rule == SCAN_VULNERABILITY).then_some(scanner)
    }
}

/// The rule for what a script of nmap or a check of a scanner has found.
pub const SCAN_VULNERABILITY: &str = "scan-vulnerability";

/// The values of `ReportedResult.severity`.
pub mod severity {
    pub const LOW: u32 = 1;
    pub const MEDIUM: u32 = 2;
    pub const HIGH: u32 = 3;
    pub const CRITICAL: u32 = 4;
}

/// The bits of `ReportedHost.logins`.
pub mod login {
    pub const SSH: u32 = 1;
    pub const SMB: u32 = 2;
    pub const ESXI: u32 = 4;
}

/// The CVE numbers in a text; also `cve2017-5638` and `CVE_2019_0708`.
#[must_use]
pub fn cves_in(text: &str) -> Vec<String> {
    let text = text.to_ascii_uppercase().replace('_', "-");
    text.split("CVE").skip(1).filter_map(cve).collect()
}

fn cve(text: &str) -> Option<String> {
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    let (year, rest) = text.strip_prefix('-').unwrap_or(text).split_at_checked(4)?;
    let rest = rest.strip_prefix('-').filter(|_| digits(year) == 4)?;
    let number = &rest[..digits(rest)];
    let is_number = (4..=7).contains(&number.len());
    is_number.then(|| format!("CVE-{year}-{number}"))
}

/// Whether it can be the number of a check, such as `97833` or `1.3.6.1.4.1.25623.1.0.100111`.
#[must_use]
pub fn is_check_id(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-.".contains(&byte);
    (1..=CHECK_ID_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_allowed)
}

/// A report's text on one line of at most so many characters, without any that are invisible.
#[must_use]
pub fn one_line(text: &str, chars_max: usize) -> String {
    let is_invisible = |letter: char| {
        letter.is_control()
            || matches!(letter, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{feff}')
            || matches!(letter, '\u{2060}'..='\u{2069}')
    };
    let parts = text.split(|letter: char| letter.is_whitespace() || is_invisible(letter));
    let parts = parts.filter(|part| !part.is_empty());
    let mut letters = parts.flat_map(|part| [' '].into_iter().chain(part.chars()));
    letters.next();

    let mut line: String = letters.by_ref().take(chars_max).collect();
    if letters.next().is_some() {
        line.pop();
        line.push('…');
    }
    line
}

const CHECK_ID_BYTES_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_becomes_one_short_visible_line() {
        assert_eq!(one_line(" a\r\n\tb\u{1b}[2J\u{202e}c ", 20), "a b [2J c");
        assert_eq!(one_line("Gerät läuft", 6), "Gerät…");
        assert_eq!(one_line("Gerät…", 6), "Gerät…");
    }
}
