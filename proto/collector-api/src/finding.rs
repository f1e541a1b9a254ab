//! The names that findings use: rules of advisories, states, and kinds of change.

use crate::v1::{Finding, FindingAdvisory, Occurrence};

/// The rule for devices that an advisory affects. Its subject is the advisory's id.
pub const ADVISORY: &str = "advisory";
/// The rule for devices of one model and version that an advisory may affect.
pub const QUESTION: &str = "advisory-question";

/// The severity of a finding whose vulnerability has no readable score.
pub const UNRATED: &str = "unrated";

/// The states of a finding on a device.
pub mod state {
    /// It is detected, and no decision is in force.
    pub const OPEN: &str = "open";
    /// It is detected, and accepted until a date.
    pub const ACCEPTED: &str = "accepted";
    /// A person has answered that the advisory does not affect the device.
    pub const NOT_AFFECTED: &str = "not_affected";
    /// It is no longer detected.
    pub const RESOLVED: &str = "resolved";

    /// Every state, the most urgent first.
    pub const ALL: [&str; 4] = [OPEN, ACCEPTED, NOT_AFFECTED, RESOLVED];
}

pub mod change {
    /// It is detected on a device for the first time.
    pub const OPENED: &str = "opened";
    /// It has returned, or its decision no longer applies.
    pub const REOPENED: &str = "reopened";
    pub const ACCEPTED: &str = "accepted";
    pub const ENDING: &str = "ending";
    pub const EXPIRED: &str = "expired";
    pub const NOT_AFFECTED: &str = "not_affected";
    /// Its rating or its patch status has changed.
    pub const UPDATED: &str = "updated";
    /// It is no longer detected.
    pub const RESOLVED: &str = "resolved";
}

impl Finding {
    /// Its number as people write it, such as `F-31`.
    #[must_use]
    pub fn id(&self) -> String {
        format!("F-{}", self.number)
    }

    /// What to do on one of its devices. An advisory may have another fix for each product.
    #[must_use]
    pub fn remedy_on<'a>(&'a self, occurrence: &'a Occurrence) -> &'a str {
        match &*occurrence.remedy {
            "" => &self.remedy,
            own => own,
        }
    }

    /// The subject that decisions and patches name: of a question, too, the advisory's id.
    #[must_use]
    pub fn decision_subject(&self) -> &str {
        self.advisory
            .as_ref()
            .map_or(&*self.subject, FindingAdvisory::subject)
    }
}

impl Occurrence {
    /// Sets both versions, and their text.
    #[must_use]
    pub fn with_versions(self, main: &str, stated: Option<&str>) -> Self {
        Self {
            version: match stated {
                Some(stated) => format!("{main}{BEFORE_STATED_VERSION}{stated})"),
                None => main.to_owned(),
            },
            main_version: main.to_owned(),
            stated_version: stated.unwrap_or_default().to_owned(),
            ..self
        }
    }

    /// The version that patches are bound to: a device may state a new one only some time after its
    /// installation.
    #[must_use]
    pub fn patch_version(&self) -> &str {
        match &*self.main_version {
            "" => released_main_version(&self.version),
            main => main,
        }
    }
}

impl FindingAdvisory {
    /// What decisions and patches call it: its id, unless that names another publisher's advisory.
    #[must_use]
    pub fn subject(&self) -> &str {
        if self.qualified_id.is_empty() {
            &self.id
        } else {
            &self.qualified_id
        }
    }
}

/// The main version in an occurrence or a patch of a release that stored only the text of both.
#[must_use]
pub fn released_main_version(text: &str) -> &str {
    text.split_once(BEFORE_STATED_VERSION)
        .map_or(text, |(main, _)| main)
}

/// Reads `F-31`, `f31` or `31`.
#[must_use]
pub fn parse_number(text: &str) -> Option<u64> {
    let text = text.trim();
    let digits = text
        .strip_prefix(['F', 'f'])
        .map(|it| it.strip_prefix('-').unwrap_or(it));
    digits.unwrap_or(text).parse().ok().filter(|it| *it != 0)
}

/// Stored decisions and the subjects of questions contain it, so it never changes.
const BEFORE_STATED_VERSION: &str = " (the device says ";
