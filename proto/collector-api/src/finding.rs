//! The names that findings use: rules of advisories, states, and kinds of change.

use common::released_text::findings::both_versions;
use strum::{Display, EnumIter, EnumString, IntoStaticStr};

use crate::v1::{Finding, FindingAdvisory, FindingChange, FindingVulnerability, Occurrence};

/// The rule for devices that an advisory affects. Its subject is the advisory's id.
pub const ADVISORY: &str = "advisory";
/// The rule for devices that an advisory may affect. Its subject is the advisory's id; up to 0.4.0
/// a model and a version followed.
pub const QUESTION: &str = "advisory-question";

/// The subject of the rule `indicator` is the indicator's value, after this if the address is the
/// hospital's own.
pub const OWN_ADDRESS: &str = "own:";

/// The severity of a finding whose vulnerability has no readable score.
pub const UNRATED: &str = "unrated";

/// The state of a finding on a device, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, EnumIter, EnumString, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum FindingState {
    /// It is detected, and no decision is in force.
    Open,
    /// It is detected, and accepted until a date.
    Accepted,
    /// A person has answered that the advisory does not affect the device.
    NotAffected,
    /// It is no longer detected.
    Resolved,
}

impl FindingState {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// A step in the history of a finding on a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, EnumIter, EnumString, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum ChangeKind {
    /// It is detected on a device for the first time.
    Opened,
    /// It has returned, or its decision no longer applies.
    Reopened,
    Accepted,
    Ending,
    Expired,
    NotAffected,
    /// Its rating or its patch status has changed.
    Updated,
    /// It is no longer detected.
    Resolved,
}

impl ChangeKind {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl Occurrence {
    /// `None` for one of a newer version.
    #[must_use]
    pub fn state(&self) -> Option<FindingState> {
        self.state.parse().ok()
    }

    #[must_use]
    pub fn is(&self, state: FindingState) -> bool {
        self.state == state.as_str()
    }
}

impl FindingChange {
    /// `None` for one of a newer version.
    #[must_use]
    pub fn kind(&self) -> Option<ChangeKind> {
        self.kind.parse().ok()
    }
}

impl Finding {
    /// `None` for one of a newer version.
    #[must_use]
    pub fn state(&self) -> Option<FindingState> {
        self.state.parse().ok()
    }

    /// Its number as people write it, such as `F-31`.
    #[must_use]
    pub fn id(&self) -> String {
        format!("F-{}", self.number)
    }

    /// Those of its advisory, or of a scanner's check; the worst first.
    #[must_use]
    pub fn vulnerabilities(&self) -> &[FindingVulnerability] {
        match &self.advisory {
            Some(advisory) => &advisory.vulnerabilities,
            None => &self.scanned_vulnerabilities,
        }
    }

    /// Those that concern one of its devices.
    pub fn vulnerabilities_on(
        &self,
        on: &Occurrence,
    ) -> impl Iterator<Item = &FindingVulnerability> {
        let ids = &on.vulnerability_ids;
        let all = self.vulnerabilities().iter();
        all.filter(move |it| ids.is_empty() || ids.contains(&it.id))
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
                Some(stated) => both_versions(main, stated),
                None => main.to_owned(),
            },
            main_version: main.to_owned(),
            stated_version: stated.unwrap_or_default().to_owned(),
            ..self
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

/// Reads `F-31`, `f31` or `31`.
#[must_use]
pub fn parse_number(text: &str) -> Option<u64> {
    let text = text.trim();
    let digits = text
        .strip_prefix(['F', 'f'])
        .map(|it| it.strip_prefix('-').unwrap_or(it));
    digits.unwrap_or(text).parse().ok().filter(|it| *it != 0)
}
