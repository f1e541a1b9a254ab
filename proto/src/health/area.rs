//! The areas of `ward cluster status --check`, and the verdict on one of them.

use serde::Serialize;

use super::delivery;
use super::problem::Severity;

/// A part of an installation that passes or fails the check as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Area {
    /// The leader and every other node.
    Quorum,
    Seals,
    Gateways,
    Routes,
    /// Whether the traffic of routes arrives, and their spares work.
    Delivery,
    /// The rules on the hosts of gateways. The tool adds those of enforced segments.
    Firewalls,
    Backups,
    Disks,
    Ledgers,
    Versions,
    Kmip,
    /// It does not report to the nodes, so the tool asks it.
    Collector,
}

impl Area {
    pub const ALL: [Self; 12] = [
        Self::Quorum,
        Self::Seals,
        Self::Gateways,
        Self::Routes,
        Self::Delivery,
        Self::Firewalls,
        Self::Backups,
        Self::Disks,
        Self::Ledgers,
        Self::Versions,
        Self::Kmip,
        Self::Collector,
    ];

    /// Its name in options and JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Quorum => "quorum",
            Self::Seals => "seals",
            Self::Gateways => "gateways",
            Self::Routes => "routes",
            Self::Delivery => "delivery",
            Self::Firewalls => "firewalls",
            Self::Backups => "backups",
            Self::Disks => "disks",
            Self::Ledgers => "ledgers",
            Self::Versions => "versions",
            Self::Kmip => "kmip",
            Self::Collector => "collector",
        }
    }

    /// What was seen if it is good.
    pub(super) fn evidence(self) -> &'static str {
        match self {
            Self::Quorum => "the leader and all nodes answered without a fault",
            Self::Seals => "no node is sealed, and every automatic seal has opened",
            Self::Gateways => "each has a lease, and reported no fault",
            Self::Routes => "all are in force",
            Self::Delivery => delivery::EVIDENCE,
            Self::Firewalls => "each gateway has the rules that its routes need, if any",
            Self::Backups => "one is verified, and every node can write to the target",
            Self::Disks => "each node and gateway reported enough space",
            Self::Ledgers => "each archive agrees with its anchor in the cluster",
            Self::Versions => "all nodes and gateways run the same version",
            Self::Kmip => "each listener has reported that it has the certificate",
            Self::Collector => "it answered, and has no fault",
        }
    }
}

/// The state of an area is the greatest of its parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum AreaState {
    /// The site has nothing of this kind.
    Unused,
    Good,
    Warning,
    Unknown,
    Bad,
}

impl AreaState {
    #[must_use]
    pub fn passes(self) -> bool {
        self <= Self::Good
    }

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unused => "unused",
            Self::Good => "good",
            Self::Warning => "warning",
            Self::Unknown => "unknown",
            Self::Bad => "bad",
        }
    }
}

impl From<Severity> for AreaState {
    fn from(severity: Severity) -> Self {
        match severity {
            Severity::Warning => Self::Warning,
            Severity::Unknown => Self::Unknown,
            Severity::Fault => Self::Bad,
        }
    }
}

/// The state of an area, and the reasons for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AreaVerdict {
    pub state: AreaState,
    /// The problems with what to do, the worst first; or else the evidence. For people.
    pub details: Vec<String>,
}

impl AreaVerdict {
    #[must_use]
    pub fn new(state: AreaState, detail: &str) -> Self {
        Self {
            state,
            details: vec![detail.to_owned()],
        }
    }
}
