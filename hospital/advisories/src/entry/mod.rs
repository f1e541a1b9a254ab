//! The product entries of an advisory, read once when its file is parsed.

mod fixes;
mod listing;
mod mentions;
mod offered;
mod reservations;
mod siblings;
mod subject;
mod trains;

use std::sync::Arc;

use serde::Serialize;

pub(crate) use self::fixes::{Fixes, Statement, introduces_fixes, statements};
pub(crate) use self::listing::Listing;
pub(crate) use self::mentions::{Mention, Mentions, Source};
pub(crate) use self::reservations::Reservations;
pub(crate) use self::siblings::link_siblings;
pub(crate) use self::subject::Subject;
use crate::version::{Typed, Versions};

/// What an advisory states about one product, for some of its vulnerabilities.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub(crate) subject: Arc<Subject>,
    /// Those of the subject, unless the status makes a range of one version.
    pub(crate) versions: Arc<Versions>,
    pub(crate) status: Status,
    /// Positions in the advisory, ascending.
    pub(crate) vulnerabilities: Vec<usize>,
    /// Positions in the advisory.
    pub(crate) remediations: Vec<usize>,
    pub(crate) fixes: Fixes,
}

/// The product statuses of CSAF 2.0, section 3.2.3.9, by what they mean for a device.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// `known_affected`, `first_affected` and `last_affected`.
    Affected,
    /// `under_investigation`, or no status.
    UnderInvestigation,
    NotAffected,
    /// `fixed` and `first_fixed`.
    Fixed,
}

/// What it takes to decide an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Reading {
    /// The version grammar reads it: model and version decide.
    Decided,
    /// It has models in place of versions: the model decides.
    ByModel,
    /// It has a condition, or text that the grammar does not read: a person may have to decide.
    Ask,
}

#[derive(Debug, Clone, Serialize)]
pub struct EntrySummary {
    pub entry: String,
    /// What the advisory states about it.
    pub status: Status,
    pub reading: Reading,
    /// The versions and conditions that were read from it.
    pub read_as: String,
}

impl Entry {
    pub(crate) fn new(subject: &Arc<Subject>, status: Status, vulnerabilities: Vec<usize>) -> Self {
        Self {
            subject: Arc::clone(subject),
            versions: Arc::clone(&subject.versions),
            status,
            vulnerabilities,
            remediations: Vec::new(),
            fixes: Fixes::default(),
        }
    }

    /// Whether it lists the device's version, and that is too long for a coincidence.
    pub(crate) fn lists_rare_version(&self, typed: &Typed) -> bool {
        let Versions::Some(range) = &*self.versions else {
            return false;
        };
        let mut rare = typed.versions.iter().filter(|own| own.depth() >= 3);
        rare.any(|own| range.listed.iter().any(|listed| own.is(listed)))
    }

    pub(crate) fn summary(&self) -> EntrySummary {
        let subject = &self.subject;
        let is_read = self.versions.is_read();
        let is_open = !subject.conditions.is_empty()
            || subject.names.is_empty()
            || self.status == Status::UnderInvestigation;
        let mut read_as = match &subject.models {
            Some(models) => format!("models {models}"),
            None => self.versions.to_string(),
        };
        for condition in &subject.conditions {
            read_as = format!("{read_as}, only {condition}");
        }
        EntrySummary {
            entry: subject.text.clone(),
            status: self.status,
            reading: match (is_read && !is_open, &subject.models) {
                (false, _) => Reading::Ask,
                (true, Some(_)) => Reading::ByModel,
                (true, None) => Reading::Decided,
            },
            read_as,
        }
    }
}
