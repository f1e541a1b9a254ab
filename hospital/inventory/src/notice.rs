//! What commands and pages say about the inventory that they show.

use std::fmt;

use common::generation::Generation;
use kms_client::Client;
use serde::{Serialize, Serializer};

/// Why an answer may be incomplete. In JSON it is its sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// The cluster has no collector. Nothing has failed.
    NoCollector(NoCollector),
    /// These parts of the cluster's half could not be read.
    ClusterUnread {
        parts: Vec<&'static str>,
        cause: String,
    },
    /// The collector's half, or a part of it, could not be read.
    CollectorUnread(String),
    /// A warning that is only shown, such as the collector's about its lost store.
    Warning(String),
}

/// Why a cluster names no collector.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoCollector {
    Unregistered,
    Practice,
}

impl NoCollector {
    /// `client` has just been answered that there is none.
    #[must_use]
    pub fn of(client: &Client) -> Self {
        if client.generation() == Generation::PRACTICE {
            Self::Practice
        } else {
            Self::Unregistered
        }
    }

    /// What to do, as the end of a sentence. Empty if nothing helps.
    #[must_use]
    pub fn advice(self) -> &'static str {
        match self {
            Self::Unregistered => "; `ward collector register` names one",
            Self::Practice => "",
        }
    }
}

impl fmt::Display for NoCollector {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Unregistered => "no collector is registered",
            Self::Practice => "a practice cluster has no collector",
        })
    }
}

impl Notice {
    #[must_use]
    pub fn is_no_collector(&self) -> bool {
        matches!(self, Self::NoCollector(_))
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoCollector(why) => {
                write!(
                    out,
                    "{why}, so only what was declared is shown{}",
                    why.advice()
                )
            }
            Self::ClusterUnread { parts, cause } => {
                write!(out, "without {}: {cause}", parts.join(", "))
            }
            Self::CollectorUnread(text) | Self::Warning(text) => out.write_str(text),
        }
    }
}

impl Serialize for Notice {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(self)
    }
}
