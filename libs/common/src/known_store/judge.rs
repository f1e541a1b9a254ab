//! Decides whether what is at a store's location is the store that was used. It does no I/O.

use std::collections::BTreeMap;
use std::fmt::Display;

use serde::{Deserialize, Serialize};

/// What a store is for. Its name is the argument of `ward store accept`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum StoreKind {
    Archive,
    State,
    Audit,
    Backups,
    Collector,
}

/// What a process remembers of a store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Known {
    /// Whether it has used one, perhaps under a release that recorded no id.
    pub was_used: bool,
    pub id: Option<String>,
    /// Numbers that only grow, each with the name of what it counts.
    pub counts: BTreeMap<String, u64>,
}

/// What is at the store's location.
#[derive(Clone, Debug, Default)]
pub struct Found {
    pub has_data: bool,
    /// Each of them identifies the store. The last one is recorded.
    pub ids: Vec<String>,
    /// As in [`Known`], but without those that cannot be counted now.
    pub counts: BTreeMap<String, u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreFault {
    #[error("is missing")]
    Missing,
    #[error("is not the one that was used before")]
    Other,
    #[error("lacks {0} that it had, as an older copy does")]
    Older(String),
    #[error("cannot be checked ({0})")]
    Unreadable(String),
    #[error("does not answer")]
    NoAnswer,
}

/// Succeeds for the store that was used, and for any if none was.
pub fn judge(known: &Known, found: &Found) -> Result<(), StoreFault> {
    let is_empty = !found.has_data && found.ids.is_empty();
    if known.was_used && is_empty {
        return Err(StoreFault::Missing);
    }

    if known.id.as_ref().is_some_and(|id| !found.ids.contains(id)) {
        return Err(StoreFault::Other);
    }

    for (name, count) in &known.counts {
        if found.counts.get(name).is_some_and(|found| found < count) {
            return Err(StoreFault::Older(name.clone()));
        }
    }
    Ok(())
}

impl StoreKind {
    /// Says what is wrong with the store at `location`.
    pub fn cause(self, location: impl Display, fault: &StoreFault) -> String {
        let store = match self {
            Self::Archive => "the archive",
            Self::State => "the state folder",
            Self::Audit => "the audit log",
            Self::Backups => "the target of backups",
            Self::Collector => "the collector's store",
        };
        format!("{store} at {location} {fault}")
    }

    #[must_use]
    pub fn remedy(self) -> String {
        format!(
            "mount or restore it; if it is lost, run `ward store accept {self} --config FILE` on \
             its host"
        )
    }

    /// A store that only hangs must not be given up.
    #[must_use]
    pub fn remedy_for(self, fault: &StoreFault) -> String {
        if *fault == StoreFault::NoAnswer {
            return NO_ANSWER_REMEDY.to_owned();
        }
        self.remedy()
    }

    /// The cause with the remedy.
    pub fn sentence(self, location: impl Display, fault: &StoreFault) -> String {
        format!(
            "{}: {}",
            self.cause(location, fault),
            self.remedy_for(fault)
        )
    }
}

/// What to do about a folder that hangs.
pub const NO_ANSWER_REMEDY: &str = "check its disk, or its file server and the network";
