//! `firewall-drops.json` in a core's `state_dir`: what servers have sent to devices outside any
//! flow, and the host has not forwarded. `ward gateway firewall-rules --follow` writes it.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::loaded::read_json;

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct DroppedAnswers {
    pub boot_id: String,
    /// On `CLOCK_BOOTTIME`.
    pub read_s: u64,
    /// Since the kernel's table was made.
    pub packets: u64,
    /// Those of the last [`Self::RECENT`], as far as the kernel had room for them.
    pub recent: Vec<DroppedAnswer>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Deserialize, Serialize)]
pub struct DroppedAnswer {
    pub is_udp: bool,
    pub server: SocketAddr,
    pub device: SocketAddr,
    pub packets: u64,
}

impl DroppedAnswers {
    pub const RECENT: Duration = Duration::from_secs(300);

    #[must_use]
    pub fn path(state_dir: &Path) -> PathBuf {
        state_dir.join("firewall-drops.json")
    }

    /// `None` unless the file is of this boot.
    #[must_use]
    pub fn load(state_dir: &Path) -> Option<Self> {
        let dropped = read_json::<Self>(&Self::path(state_dir)).ok();
        dropped.filter(|dropped| dropped.boot_id == sys::clock::boot_id())
    }

    pub(crate) fn is_recent(&self) -> bool {
        sys::clock::boottime().saturating_sub(Duration::from_secs(self.read_s)) < Self::RECENT
    }
}
