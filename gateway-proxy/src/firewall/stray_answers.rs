//! What the servers of routes have sent to devices outside any flow. `ward gateway firewall-rules
//! --follow` writes it into a gateway's `state_dir`.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::loaded::read_json;

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct StrayAnswers {
    pub boot_id: String,
    /// On `CLOCK_BOOTTIME`.
    pub read_s: u64,
    /// Since the kernel's table was made.
    pub packets: u64,
    /// Those of the last [`Self::RECENT`], as far as the kernel had room for them.
    pub recent: Vec<StrayAnswer>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Deserialize, Serialize)]
pub struct StrayAnswer {
    pub is_udp: bool,
    pub server: SocketAddr,
    pub device: SocketAddr,
    pub packets: u64,
}

impl StrayAnswers {
    pub const RECENT: Duration = Duration::from_secs(300);

    /// For what a core's host has not forwarded.
    #[must_use]
    pub fn dropped_path(state_dir: &Path) -> PathBuf {
        state_dir.join("firewall-drops.json")
    }

    /// For what a box has passed on to its device.
    #[must_use]
    pub fn direct_path(state_dir: &Path) -> PathBuf {
        state_dir.join("firewall-direct.json")
    }

    /// `None` unless the file is of this boot.
    #[must_use]
    pub fn load(path: &Path) -> Option<Self> {
        let answers = read_json::<Self>(path).ok();
        answers.filter(|answers| answers.boot_id == sys::clock::boot_id())
    }

    /// Those that have had further packets.
    pub(crate) fn since(&self, former: &Self) -> Vec<&StrayAnswer> {
        let known: HashSet<_> = former.recent.iter().collect();
        let recent = self.recent.iter();
        recent.filter(|answer| !known.contains(answer)).collect()
    }

    pub(crate) fn is_recent(&self) -> bool {
        sys::clock::boottime().saturating_sub(Duration::from_secs(self.read_s)) < Self::RECENT
    }
}
