//! `firewall-gaps.json` in a gateway's `state_dir`: the periods in which its host lacked rules.
//! `--follow` writes it, and the gateway makes metrics and events of it.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::loaded::read_json;

#[derive(Debug, Default, Deserialize, Serialize)]
pub struct GapLog {
    /// Identifies the log: one that was deleted counts from 0 again.
    pub(crate) created_ms: u64,
    /// The number of all gaps so far.
    pub(crate) count: u64,
    /// The sum of their lengths.
    pub(crate) total_ms: u64,
    pub(crate) latest: VecDeque<FirewallGap>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct FirewallGap {
    /// By the wall clock.
    pub ended_ms: u64,
    pub duration_ms: u64,
    /// Whether it was not observed, so that the length counts from the last evidence of the rules.
    pub is_upper_bound: bool,
    pub missing: BTreeSet<Layer>,
    /// Whether the remaining rules stopped routed traffic from passing in plain text.
    pub failed_closed: bool,
}

/// The kinds of rules, which different commands remove.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Layer {
    Nftables,
    Routing,
    Backstop,
}

impl GapLog {
    pub(crate) fn path(state_dir: &Path) -> PathBuf {
        state_dir.join("firewall-gaps.json")
    }

    pub(crate) fn load(state_dir: &Path) -> io::Result<Self> {
        read_json(&Self::path(state_dir))
    }

    #[must_use]
    pub fn load_or_new(state_dir: &Path) -> Self {
        Self::load(state_dir).unwrap_or_else(|_| Self {
            created_ms: sys::clock::wall_ms(),
            ..Self::default()
        })
    }

    pub fn push(&mut self, gap: FirewallGap) {
        self.count = self.count.saturating_add(1);
        self.total_ms = self.total_ms.saturating_add(gap.duration_ms);

        self.latest.push_back(gap);
        if self.latest.len() > GAPS_MAX {
            self.latest.pop_front();
        }
    }

    /// The gateway's user must be able to read what root writes.
    pub fn save(&self, state_dir: &Path) -> io::Result<()> {
        sys::file::write_atomic(&Self::path(state_dir), &serde_json::to_vec(self)?, 0o644)
    }
}

impl FirewallGap {
    #[must_use]
    pub fn missing_names(&self) -> Vec<String> {
        let name = |layer: &Layer| match layer {
            Layer::Nftables => "nftables",
            Layer::Routing => "routing",
            Layer::Backstop => "backstop",
        };
        self.missing.iter().map(name).map(str::to_owned).collect()
    }
}

/// Those that wait for a gateway that is away. Older ones are reported as lost.
const GAPS_MAX: usize = 256;
