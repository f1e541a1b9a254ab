//! What commands and pages say about the inventory that they show.

use std::fmt;

use serde::{Serialize, Serializer};

/// Why an answer may be incomplete. In JSON it is its sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// No collector is registered. Nothing has failed.
    NoCollector,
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

impl fmt::Display for Notice {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoCollector => out.write_str(
                "no collector is registered, so only what was declared is shown; \
                 `ward collector register` names one",
            ),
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
