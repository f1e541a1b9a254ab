//! The three answers. "Not affected" cannot be made without its proof (ADR 0072).

use std::fmt;
use std::sync::Arc;

use super::resemblance::NoResemblance;
use crate::condition::Condition;
use crate::entry::{Entry, Status};
use crate::limits::LINE_CHARS_MAX;
use crate::model::{Advisory, Assessment, Verdict};
use crate::text::clean;
use crate::version::{Range, Version};

/// A verdict with its reason.
#[derive(Debug)]
pub(super) enum Answer<'a> {
    Affected(String),
    Ask(String),
    NotAffected(Proof<'a>),
}

/// Why an advisory does not affect a device.
#[derive(Debug)]
pub(super) enum Proof<'a> {
    /// Its version was compared with a range that was read in full.
    Outside {
        range: &'a Range,
        version: &'a Version,
    },
    /// Its version follows such a range, which ends with an affected version. No fix is named.
    Later {
        range: &'a Range,
        version: &'a Version,
    },
    /// It has the fix of its release train.
    Fixed {
        fix: &'a Version,
        version: &'a Version,
    },
    /// This entry names it as fixed or not affected.
    Stated(&'a Entry),
    /// The inventory contradicts a condition of this entry.
    Unmet(&'a Entry, &'a Condition),
    /// This entry leaves its model out by name.
    Excepted(&'a Entry),
    /// The whole advisory was searched for it.
    Unrelated(NoResemblance),
    /// The publisher has withdrawn the whole advisory.
    Withdrawn,
}

impl Answer<'_> {
    pub(super) fn verdict(&self) -> Verdict {
        match self {
            Self::Affected(_) => Verdict::Affected,
            Self::Ask(_) => Verdict::Ask,
            Self::NotAffected(_) => Verdict::NotAffected,
        }
    }

    /// The only function that makes an assessment. The caller adds what it is about.
    pub(super) fn assessment(&self, advisory: &Arc<Advisory>, entry: Option<&Entry>) -> Assessment {
        let reason = match self {
            Self::Affected(reason) | Self::Ask(reason) => reason,
            Self::NotAffected(proof) => &proof.to_string(),
        };
        Assessment {
            advisory: Arc::clone(advisory),
            verdict: self.verdict(),
            entry: entry.map_or("-", |entry| &entry.subject.text).to_owned(),
            reason: clean(reason, LINE_CHARS_MAX),
            vulnerabilities: Vec::new(),
            remediations: Vec::new(),
            needs_name: false,
            products: Vec::new(),
            concerned_names: Vec::new(),
            affected_version: None,
        }
    }
}

impl fmt::Display for Proof<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Outside { range, version } => {
                write!(out, "the advisory names {range}, not {version}")
            }
            Self::Later { range, version } => {
                write!(
                    out,
                    "the advisory names {range}, not {version}; no fix is named"
                )
            }
            Self::Fixed { fix, version } if version.is(fix) => {
                write!(out, "{fix} is named as the fix")
            }
            Self::Fixed { fix, version } => write!(out, "{version} is later than the fix, {fix}"),
            Self::Stated(entry) => {
                let name = &entry.subject.name;
                let versions = &entry.versions;
                write!(out, "{name} is named as {} in {versions}", stated(entry))
            }
            Self::Unmet(entry, condition) => {
                write!(out, "{} is named only {condition}", entry.subject.name)
            }
            Self::Excepted(entry) => {
                write!(out, "{} is named without this model", entry.subject.name)
            }
            Self::Unrelated(searched) => searched.fmt(out),
            Self::Withdrawn => out.write_str("the advisory is withdrawn"),
        }
    }
}

/// The status of an entry that clears versions.
pub(super) fn stated(entry: &Entry) -> &'static str {
    if entry.status == Status::Fixed {
        "fixed"
    } else {
        "not affected"
    }
}
