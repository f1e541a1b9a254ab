//! `firewall.json` in a gateway's `state_dir`: which rules the kernel had, and when.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use common::status::Status;
use common::version::ProgramReport;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::bridge::LoadedBridge;
use super::rules::{Rule, RuleSet, Transport};
use crate::limits::FIREWALL_CHECK_AGE_MAX;
use crate::state_file;

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct LoadedRules {
    /// Rules do not outlast a boot.
    pub boot_id: String,
    /// When `--follow` last found them in the kernel, on `CLOCK_BOOTTIME`. `None` from the printed
    /// script.
    pub checked_ms: Option<u64>,
    /// When the printed script has loaded them, on the same clock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub loaded_s: Option<u64>,
    /// Since when rules are missing that `--follow` cannot load, on the same clock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_since_ms: Option<u64>,
    /// Those for TCP.
    pub intercepted: RuleSet,
    /// Apart from the others, so that gateways without UDP can read the file.
    #[serde(default)]
    pub intercepted_udp: RuleSet,
    /// Of a box, from `--follow`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bridge: Option<LoadedBridge>,
    /// Of a router with rules, from `--follow`: those for which it has XFRM policies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policies: Option<RuleSet>,
    /// Of a router, from `--follow`: the transports of which it drops packets of routes.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub dropped: BTreeSet<Transport>,
    /// What `--follow` runs; `None` from releases before 0.4.0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program: Option<ProgramReport>,
}

impl LoadedRules {
    #[must_use]
    pub fn path(state_dir: &Path) -> PathBuf {
        state_dir.join("firewall.json")
    }

    pub(super) fn covers(&self, rule: &Rule) -> bool {
        self.intercepted.covers(rule) || self.intercepted_udp.covers(rule)
    }

    /// Whether the packets that a router drops may be those of these rules.
    pub(super) fn may_drop(&self, rules: &[Rule]) -> bool {
        rules.iter().any(|it| self.dropped.contains(&it.transport))
    }

    /// The program of `--follow`, if a file of this boot shows that it still runs.
    pub(super) fn follower_program(&self, now: Duration) -> Option<ProgramReport> {
        let is_followed = self.checked_ms.is_some() && self.status(now).is_good();
        if !is_followed {
            return None;
        }

        let written = self.program.clone().unwrap_or_default();
        Some(ProgramReport::checked(
            written.version.as_deref(),
            written.is_replaced,
        ))
    }

    /// Whether a file of this boot shows that the kernel still has the rules.
    pub(super) fn status(&self, now: Duration) -> Status {
        let checked = self.checked_ms.map(Duration::from_millis);
        let seen = checked.or(self.loaded_s.map(Duration::from_secs));
        let age = seen.and_then(|seen| now.checked_sub(seen));
        Status::observed(
            "their firewall rules were seen in the kernel",
            age,
            FIREWALL_CHECK_AGE_MAX,
        )
    }
}

/// Whether the kernel has the local default route that every script of rules adds, also one of a
/// release that wrote no `firewall.json`. Without that route nothing is intercepted.
pub(super) fn has_routing() -> bool {
    let read =
        |name| std::fs::read_to_string(Path::new("/proc/self/net").join(name)).unwrap_or_default();
    // The list of IPv6 names no tables: its second field is the prefix length, its ninth the flags.
    let is_local_default = |route: &str| {
        let field = |at| u32::from_str_radix(route.split_whitespace().nth(at)?, 16).ok();
        field(1) == Some(0) && field(8).is_some_and(|flags| flags & RTF_LOCAL != 0)
    };
    read("fib_trie").contains(&format!("Id {ROUTING_TABLE}:"))
        || read("ipv6_route").lines().any(is_local_default)
}

pub fn read_json<T: DeserializeOwned>(path: &Path) -> io::Result<T> {
    Ok(serde_json::from_slice(&state_file::read(path)?)?)
}

/// The routing table for intercepted packets.
pub const ROUTING_TABLE: u32 = 157;
const RTF_LOCAL: u32 = 1 << 31;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_program_of_the_rules_process_is_reported_only_while_it_runs() {
        let released = serde_json::json!({
            "boot_id": "this",
            "checked_ms": 100_000,
            "intercepted": RuleSet::default(),
        });
        let mut loaded: LoadedRules = serde_json::from_value(released).unwrap();
        let now = Duration::from_secs(101);
        assert_eq!(loaded.follower_program(now), Some(ProgramReport::default()));

        loaded.program = Some(ProgramReport::checked(Some("0.4.0"), Some(true)));
        assert_eq!(loaded.follower_program(now), loaded.program);
        assert_eq!(loaded.follower_program(now + FIREWALL_CHECK_AGE_MAX), None);
    }
}
