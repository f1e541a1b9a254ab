//! Loads a gateway's rules whenever the kernel lacks them, and records that in `firewall.json`.
//!
//! Only [`Loader::prune`] removes a rule: without its rule, the device of a removed route would
//! pass in clear. `firewall-retained.json` has all rules since the last prune.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use gateway_proxy::config::{Config, Inline};
use gateway_proxy::firewall::{
    BridgeFault, LoadedBridge, LoadedRules, Rule, RuleSet, Transport, read_json,
};
use gateway_proxy::limits::FIREWALL_CHECK_AGE_MAX;
use serde::Serialize;

use super::cables;
use super::delivery::Delivery;
use super::kernel::{self, Listing, Owner};
use crate::error::Failure;
use crate::output::json;

pub(crate) struct Loader {
    owner: Owner,
    /// Of a box: hosts that are never at its device's port.
    ward_hosts: BTreeSet<IpAddr>,
    state_dir: PathBuf,
    /// Where the script for the next boot is saved.
    boot_script: Option<PathBuf>,
    /// What this process has loaded last, and what the kernel had then.
    loaded: Option<(RuleSet, Listing)>,
    delivery: Delivery,
}

impl Loader {
    pub(crate) fn new(config: &Config, boot_script: Option<PathBuf>) -> Self {
        Self {
            owner: Owner {
                id: config.id.clone(),
                inline: config.inline.clone(),
            },
            ward_hosts: config.ward_hosts(),
            state_dir: config.state_dir.clone(),
            boot_script,
            loaded: None,
            delivery: Delivery::default(),
        }
    }

    /// The settings have these interfaces now.
    pub(crate) fn set_inline(&mut self, inline: Option<Inline>) {
        self.owner.inline = inline;
    }

    /// Whether it has loaded rules before.
    pub(crate) fn has_loaded(&self) -> bool {
        self.loaded.is_some()
    }

    /// Those that it has loaded last.
    pub(crate) fn rules(&self) -> Option<&RuleSet> {
        self.loaded.as_ref().map(|(rules, _)| rules)
    }

    /// Excludes other loaders until it is dropped. `None` before the gateway has made its folder.
    pub(crate) fn lock(&self) -> Option<File> {
        File::open(&self.state_dir)
            .ok()
            .filter(|folder| folder.lock().is_ok())
    }

    /// Makes sure that the kernel has the `required` rules, and all former ones.
    pub(crate) fn add(&mut self, required: &RuleSet) -> Result<(), Failure> {
        let (rules, listing) = self.with_former(required)?;
        let loaded = self.loaded.as_ref();
        if loaded.is_none_or(|loaded| (&loaded.0, &loaded.1) != (&rules, &listing)) {
            self.load(&rules)?;
            tracing::info!(rules = rules.iter().count(), "firewall rules loaded");
        } else if listing.lacks_bridge() {
            // The bridge or the port may have appeared since.
            self.load(&rules)?;
        }

        let counted = match &self.owner.inline {
            Some(inline) => self.delivery.check(&rules, &inline.device_port),
            None => Ok(()),
        };
        self.save(&rules).and(counted)
    }

    /// Loads only the `required` rules, and returns those that it has removed.
    pub(crate) fn prune(&mut self, required: &RuleSet) -> Result<Vec<Rule>, Failure> {
        let (former, _) = self.with_former(required)?;
        let removed: Vec<_> = former.iter().filter(|it| !required.covers(it)).collect();

        // A box's rule is for all of a server's connections; a router's may leave some in force.
        if self.owner.inline.is_some() {
            kernel::reset_connections(&removed)?;
        }

        self.load(required)?;
        self.save(required)?;
        Ok(removed)
    }

    fn with_former(&self, required: &RuleSet) -> Result<(RuleSet, Listing), Failure> {
        let retained = read_json::<RuleSet>(&self.retained_path()).ok();
        let retained = retained.as_ref().or(self.rules());
        let retained = retained.into_iter().flat_map(RuleSet::iter);
        let known: RuleSet = retained.chain(required.iter()).collect();
        let listing = Listing::read(&self.owner, &known)?;
        let all = known.iter().chain(listing.edge_rules().iter()).collect();
        Ok((all, listing))
    }

    fn load(&mut self, rules: &RuleSet) -> Result<(), Failure> {
        self.delivery.restart();
        let listing = kernel::load(&self.owner, rules).inspect_err(|_| {
            // Where this fails too, the last check expires.
            if self.has_loaded() {
                drop(self.record(&RuleSet::default(), None));
            }
        })?;
        self.loaded = Some((rules.clone(), listing));
        Ok(())
    }

    /// Writes each file, also if another one fails.
    fn save(&self, rules: &RuleSet) -> Result<(), Failure> {
        let retained = write_json(&self.retained_path(), rules);
        let boot_script = self.boot_script.as_ref();
        let saved = boot_script.map_or(Ok(()), |path| write(path, &self.owner.script(rules)));
        let recorded = self.bridge().and_then(|bridge| self.record(rules, bridge));
        recorded.and(retained).and(saved)
    }

    /// The state of a box's bridge, after its rules were loaded or checked.
    fn bridge(&self) -> Result<Option<LoadedBridge>, Failure> {
        let (Some(inline), Some((_, listing))) = (&self.owner.inline, &self.loaded) else {
            return Ok(None);
        };
        let fault = if listing.lacks_bridge() {
            Some(BridgeFault::Incomplete)
        } else {
            cables::are_swapped(inline, &self.ward_hosts)?.then_some(BridgeFault::Swapped)
        };
        Ok(Some(LoadedBridge {
            interfaces: inline.clone(),
            fault,
            dropped: self.delivery.dropped(),
        }))
    }

    /// Writes that the kernel has these rules now.
    fn record(&self, rules: &RuleSet, bridge: Option<LoadedBridge>) -> Result<(), Failure> {
        // Rounded down, so that the file changes less often than the kernel is checked.
        let now_s = sys::clock::boottime().as_secs();
        let loaded = LoadedRules {
            boot_id: sys::clock::boot_id(),
            checked_ms: Some((now_s - now_s % RECORD_INTERVAL.as_secs()) * 1_000),
            loaded_s: None,
            intercepted: rules.only(Transport::Tcp),
            intercepted_udp: rules.only(Transport::Udp),
            bridge,
        };
        write_json(&LoadedRules::path(&self.state_dir), &loaded)
    }

    fn retained_path(&self) -> PathBuf {
        self.state_dir.join("firewall-retained.json")
    }
}

fn write_json(path: &Path, value: &impl Serialize) -> Result<(), Failure> {
    write(path, &json(value)?)
}

/// Replaces a file that has another text. The gateway's user must be able to read it.
fn write(path: &Path, text: &str) -> Result<(), Failure> {
    let is_as_long = path
        .metadata()
        .is_ok_and(|file| file.len() == text.len() as u64);
    if is_as_long && std::fs::read(path).is_ok_and(|stored| stored == text.as_bytes()) {
        return Ok(());
    }
    let failed = |error: io::Error| Failure::io("the rules are loaded, and not recorded", &error);
    sys::file::write_atomic(path, text.as_bytes(), 0o644).map_err(failed)
}

const RECORD_INTERVAL: Duration = Duration::from_secs(2);
const _: () = assert!(4 * RECORD_INTERVAL.as_secs() < FIREWALL_CHECK_AGE_MAX.as_secs());
