//! What an entry demands besides model and version: an operating system, an option, a date of
//! shipment, a serial number.

mod date;
mod system;

use std::fmt;

use self::date::Period;
pub use self::system::names_windows_edition;
pub(crate) use self::system::without_system;
use crate::name::{Role, Term, split};
use crate::text::{fold, is_among, split_once, split_parentheses, tokens};

/// One demand of an entry.
#[derive(Debug, Clone)]
pub(crate) enum Condition {
    /// An edition of Windows. `is_example` after "such as", or as one of several.
    System { edition: String, is_example: bool },
    /// An option or a module, with the terms that name it.
    Option { text: String, terms: Vec<String> },
    /// When the device was made or shipped.
    Shipped(Period),
    /// Serial numbers, both ends included.
    Serial(u64, u64),
    /// What follows "when" or "only if". No field of a device states it.
    Unread(String),
}

/// What the fields of a device state about those.
#[derive(Debug)]
pub(crate) struct Circumstances {
    edition: Option<String>,
    terms: Vec<Term>,
    shipped: Option<Period>,
    serial: Option<u64>,
}

/// In an option, these name nothing.
const UNSPECIFIC: &str = "option options installed enabled battery windows server plus \
                          revision revisions release releases prior earlier before";

/// Next to an edition of Windows, these name no second one.
const SYSTEM_DETAILS: &str = "microsoft ms emb ultimate ltsb ltsc 32 64 bit x86 x64";

impl Condition {
    /// The conditions in the name and text of an entry.
    pub(crate) fn find(text: &str) -> Vec<Self> {
        let folded = fold(text);
        let mut found = Vec::new();
        if let Some(edition) = system::edition(&folded).filter(|_| !is_windows(&folded)) {
            let rest = without_system(&folded, false);
            let after = folded.rsplit_once(&edition).map_or("", |(_, after)| after);
            let is_example = folded.contains("such as")
                || system::edition(&rest).is_some_and(|other| other != edition)
                || after.starts_with([',', '/'])
                || tokens(after).take(3).any(|token| is_among(token, "and or"));
            // A long list has all editions on which the product runs.
            if after.matches(',').count() < 3 {
                found.push(Self::System {
                    edition,
                    is_example,
                });
            }
        }
        found.extend(Period::of_entry(&folded).map(Self::Shipped));
        if let Some(serial) = serial_number(&folded) {
            let has = |list| tokens(&folded).any(|token| is_among(token, list));
            found.push(if has("higher above later after") || folded.contains('>') {
                Self::Serial(serial, u64::MAX)
            } else if has("lower below earlier prior before") || folded.contains('<') {
                Self::Serial(0, serial)
            } else {
                Self::Option {
                    text: "certain serial numbers".to_owned(),
                    terms: vec![serial.to_string()],
                }
            });
        }
        found.extend(
            option_text(text)
                .or_else(|| component(text))
                .and_then(Self::option),
        );
        if found.is_empty() {
            let spaced = text.replace('_', " ");
            let rest = [" when ", "(when ", "only if ", "(if ", "affected if "]
                .iter()
                .find_map(|cue| split_once(&spaced, cue));
            found.extend(rest.map(|(_, rest)| Self::Unread(rest.trim_end_matches(')').to_owned())));
        }
        found
    }

    /// The condition that a device has what `text` names.
    pub(crate) fn option(text: &str) -> Option<Self> {
        let is_specific = |term: &Term| {
            (term.has_letters(3) || (term.is_number() && text.starts_with("option ")))
                && (term.role != Role::Filler || term.text == "wifi")
                && !is_among(&term.text, UNSPECIFIC)
        };
        let terms = split(text).into_iter().filter(is_specific);
        let terms: Vec<String> = terms.map(|term| term.text).collect();
        let text = text.trim().to_owned();
        (!terms.is_empty()).then_some(Self::Option { text, terms })
    }

    /// `None` if the device's fields do not state it.
    pub(crate) fn holds(&self, device: &Circumstances) -> Option<bool> {
        match self {
            Self::System {
                edition,
                is_example,
            } => {
                let is_same = device.edition.as_ref()? == edition;
                (is_same || !is_example).then_some(is_same)
            }
            Self::Option { terms, .. } => {
                let at = device
                    .terms
                    .iter()
                    .position(|it| terms.contains(&it.text))?;
                let before = device.terms[..at].last();
                Some(!before.is_some_and(|it| is_among(&it.text, "no non without")))
            }
            Self::Unread(_) => None,
            Self::Shipped(period) => period.contains(device.shipped?),
            Self::Serial(low, high) => {
                // Numbers of different lengths may be of different schemes.
                let serial = device.serial?;
                let bound = if *low == 0 { high } else { low };
                (serial.checked_ilog10() == bound.checked_ilog10())
                    .then(|| (*low..=*high).contains(&serial))
            }
        }
    }
}

impl Circumstances {
    /// Reads the model and version fields.
    pub(crate) fn read(fields: &str) -> Self {
        let folded = fold(fields);
        Self {
            edition: system::edition(&folded),
            terms: split(fields),
            shipped: Period::of_device(&folded),
            serial: serial_number(&folded),
        }
    }

    /// Adds the declared operating system. One that may be several, or that the other fields
    /// contradict, settles nothing.
    pub(crate) fn add_system(&mut self, declared: &str) {
        let folded = fold(declared);
        let Some(edition) = system::edition(&folded) else {
            return;
        };
        let rest = without_system(&folded, false);
        let is_detail = |token| is_among(token, SYSTEM_DETAILS) || system::is_release(token, &rest);
        let is_alone = tokens(&rest).all(is_detail);
        let agrees = self.edition.as_ref().is_none_or(|own| *own == edition);
        if !agrees {
            self.edition = None;
        } else if is_alone {
            self.edition = Some(edition);
        }
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::System { edition, .. } => write!(out, "on Windows {}", edition.to_uppercase()),
            Self::Option { text, .. } => write!(out, "with {text}"),
            Self::Unread(text) => write!(out, "if {text}"),
            Self::Shipped(period) => write!(out, "if shipped {period}"),
            Self::Serial(0, high) => write!(out, "up to serial number {high}"),
            Self::Serial(low, _) => write!(out, "from serial number {low}"),
        }
    }
}

/// Whether the product is Windows itself.
fn is_windows(folded: &str) -> bool {
    tokens(folded).find(|token| *token != "microsoft") == Some("windows")
}

/// What follows "with", or stands before "only" in parentheses.
fn option_text(text: &str) -> Option<&str> {
    let (_, remarks) = split_parentheses(text);
    let only = remarks
        .iter()
        .find_map(|remark| remark.strip_suffix(" only"))
        // "(X3 for Rev M only)" is about another model.
        .filter(|remark| !remark.contains(" for "));
    only.or_else(|| {
        let (before, after) = split_once(text, " with ").or_else(|| split_once(text, "(with "))?;
        let verb = tokens(before).last().unwrap_or_default();
        let option = after.split([':', '(', ')', ',']).next()?;
        // The versions of a module are not those of the device.
        let is_numbered = |at: &usize| {
            let next = option[at + 1..].trim_start_matches('v');
            next.starts_with(|it: char| it.is_ascii_digit() || it == '>' || it == '<')
        };
        let end = option
            .match_indices(' ')
            .map(|(at, _)| at)
            .find(is_numbered);
        let option = &option[..end.unwrap_or(option.len())];
        let is_system = system::edition(&fold(after)).is_some() || option.starts_with("IIS");
        let is_built_in = option.starts_with("embedded ");
        (!is_system
            && !is_built_in
            && !is_among(verb, "shipped bundled sold redistributed distributed"))
        .then_some(option)
    })
}

/// The name in "12.0 running Tessel" and "cameras using the Tessel interface".
fn component(text: &str) -> Option<&str> {
    let running = split_once(text, " running ")
        .filter(|(before, _)| before.contains(':') && before.ends_with(char::is_numeric));
    let (_, after) = running
        .or_else(|| split_once(text, " using the service "))
        .or_else(|| split_once(text, " using the "))
        .or_else(|| split_once(text, "versions using "))?;
    let name = after.split(':').next()?;
    (name.starts_with(char::is_uppercase) && !name.contains(char::is_numeric)).then_some(name)
}

fn serial_number(folded: &str) -> Option<u64> {
    let folded = folded.replace("s/n", "sn");
    let mut after = tokens(&folded).skip_while(|token| !is_among(token, "sn serial"));
    after
        .by_ref()
        .take(3)
        .filter(|token| token.len() >= 3)
        .find_map(|token| token.parse().ok())
}
