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

use common::version::ProgramReport;
use gateway_proxy::config::{Config, Inline, RoleConfig, SavedRoutes};
use gateway_proxy::firewall::{
    AnswerRules, BridgeFault, LoadedBridge, LoadedRules, Rule, RuleSet, StrayAnswers, Transport,
    read_json, rules_of,
};
use gateway_proxy::limits::FIREWALL_CHECK_AGE_MAX;

use super::delivery::Delivery;
use super::kernel::{self, Listing, Owner};
use super::status_file::{READABLE, StatusFile, write_if_changed};
use super::stray_answers::AnswerRecorder;
use super::{backstop, cables, direct_table, router};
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
    /// Whether the last check or load has shown that the kernel has them.
    is_confirmed: bool,
    /// Whether it has shown that a box has their backstop.
    has_backstop: bool,
    evidence: StatusFile,
    /// Whether this is the rules process, and no command that ends after one load.
    is_following: bool,
    delivery: Delivery,
    /// Whether the last check has found tables that lack some of the loaded rules.
    was_outdated: bool,
    /// From the first rules that need it on.
    stray_answers: Option<AnswerRecorder>,
}

impl Loader {
    pub(crate) fn new(config: &Config, boot_script: Option<PathBuf>) -> Self {
        Self {
            owner: Owner {
                id: config.id.clone(),
                inline: config.inline.clone(),
                answers: AnswerRules::default(),
            },
            ward_hosts: config.ward_hosts(),
            state_dir: config.state_dir.clone(),
            boot_script,
            loaded: None,
            is_confirmed: false,
            has_backstop: false,
            evidence: StatusFile::on_disk(LoadedRules::path(&config.state_dir)),
            is_following: false,
            delivery: Delivery::default(),
            was_outdated: false,
            stray_answers: None,
        }
    }

    /// One that renews its evidence every few seconds.
    pub(super) fn following(config: &Config, boot_script: Option<PathBuf>) -> Self {
        Self {
            evidence: StatusFile::in_memory(LoadedRules::path(&config.state_dir)),
            is_following: true,
            ..Self::new(config, boot_script)
        }
    }

    pub(super) fn owner(&self) -> &Owner {
        &self.owner
    }

    /// The settings have these interfaces now.
    pub(crate) fn set_inline(&mut self, inline: Option<Inline>) {
        self.owner.inline = inline;
    }

    /// The next load has the `required` rules for answers, and all former ones.
    pub(super) fn add_answers(&mut self, required: &AnswerRules) {
        if let Ok(retained) = read_json(&self.answers_path()) {
            self.owner.answers = retained;
        }
        self.owner.answers.add(required);
    }

    /// Whether it has loaded rules before.
    pub(crate) fn has_loaded(&self) -> bool {
        self.loaded.is_some()
    }

    /// Those that it has loaded last.
    pub(crate) fn rules(&self) -> Option<&RuleSet> {
        self.loaded.as_ref().map(|(rules, _)| rules)
    }

    /// Whether it has loaded a table. A router without rules has none.
    pub(super) fn has_table(&self) -> bool {
        let is_box = self.owner.inline.is_some();
        self.rules()
            .is_some_and(|rules| is_box || rules.iter().next().is_some())
    }

    pub(super) fn is_confirmed(&self) -> bool {
        self.is_confirmed
    }

    /// True once after a check that has replaced an older copy of the tables.
    pub(super) fn take_outdated(&mut self) -> bool {
        std::mem::take(&mut self.was_outdated)
    }

    pub(super) fn has_backstop(&self) -> bool {
        self.has_backstop
    }

    /// Whether the kernel has everything: on a box also the bridge and the backstop.
    pub(super) fn is_complete(&self) -> bool {
        let lacks_backstop = self.owner.inline.is_some() && !self.has_backstop;
        self.is_confirmed && !self.lacks_bridge() && !lacks_backstop
    }

    /// A part of the rules was removed, which explains the packets that were lost meanwhile.
    pub(super) fn excuse_losses(&mut self) {
        self.delivery.restart();
    }

    /// Excludes other loaders until it is dropped. `None` before the gateway has made its folder.
    pub(crate) fn lock(&self) -> Option<File> {
        File::open(&self.state_dir)
            .ok()
            .filter(|folder| folder.lock().is_ok())
    }

    /// Loads the last rules again, without the time that a check takes.
    pub(super) fn restore(&self) -> Result<(), Failure> {
        let script = self.rules().map(|rules| self.owner.script(rules));
        script.map_or(Ok(()), |script| kernel::run(&script))
    }

    /// Makes sure that the kernel has the `required` rules, and all former ones.
    pub(super) fn add(&mut self, required: &RuleSet) -> Result<(), Failure> {
        let had_rules = self.is_confirmed && !self.lacks_bridge();
        self.is_confirmed = false;

        let (rules, listing) = self.with_former(required)?;
        self.has_backstop = listing.has_backstop();
        if !self.has_loaded() && listing.lacks_bridge() && rules == RuleSet::default() {
            // So that the first route of a new box is pending during this load, and does not fail.
            drop(self.write_evidence(&self.evidence_of(&rules, Some(BridgeFault::Incomplete))));
        }

        // Not those that a prune has removed.
        let former = self.rules().into_iter().flat_map(RuleSet::iter);
        let expected: RuleSet = former.filter(|rule| rules.covers(rule)).collect();
        self.was_outdated = self.has_loaded() && listing.is_outdated(&expected);

        let loaded = self.loaded.as_ref();
        if loaded.is_none_or(|loaded| (&loaded.0, &loaded.1) != (&rules, &listing)) {
            self.load(&rules)?;
            tracing::info!(rules = rules.iter().count(), "firewall rules loaded");
        } else if !had_rules || self.regains_backstop(&rules)? {
            // The bridge or the port may work now, and a backstop changes the expected listing.
            self.load(&rules)?;
        }

        self.is_confirmed = true;
        self.save(&rules)
    }

    /// Tries again to load the backstop that a box lacks, and leaves its tables alone.
    fn regains_backstop(&self, rules: &RuleSet) -> Result<bool, Failure> {
        let Some(inline) = self.owner.inline.as_ref().filter(|_| !self.has_backstop) else {
            return Ok(false);
        };
        let script =
            backstop::for_routes(inline, rules) + "backstop load_filters && backstop has_filters\n";
        Ok(kernel::shell(&script)?.status.success())
    }

    /// Renews the evidence. The caller knows that the kernel has not lost the rules since `add`.
    pub(super) fn refresh(&mut self) -> Result<(), Failure> {
        let counted = match &self.loaded {
            Some((rules, _)) => self.delivery.check(&self.owner, rules),
            None => Ok(()),
        };
        self.record().and(counted).and(self.record_stray_answers())
    }

    fn record_stray_answers(&mut self) -> Result<(), Failure> {
        let is_udp = |rule: Rule| rule.transport == Transport::Udp;
        let has_udp = self.rules().is_some_and(|rules| rules.iter().any(is_udp));

        let (table, path) = if self.owner.inline.is_some() && has_udp {
            let path = StrayAnswers::direct_path(&self.state_dir);
            (direct_table::TABLE.to_owned(), path)
        } else if !self.owner.answers.is_empty() {
            let path = StrayAnswers::dropped_path(&self.state_dir);
            (router::table(&self.owner.id), path)
        } else {
            return Ok(());
        };

        self.stray_answers
            .get_or_insert_with(|| AnswerRecorder::new(path))
            .record(&table)
            .map_err(not_recorded)
    }

    /// Writes that the rules are not known to be loaded, and since when some are missing.
    pub(super) fn record_failure(&self, missing_since: Option<Duration>) -> Result<(), Failure> {
        let evidence = LoadedRules {
            missing_since_ms: missing_since.map(|since| since.as_millis() as u64),
            ..self.evidence_of(&RuleSet::default(), None)
        };
        self.write_evidence(&evidence)
    }

    /// Loads only the `required` rules, and returns those that it has removed.
    pub(crate) fn prune(
        &mut self,
        required: &RuleSet,
        answers: AnswerRules,
        freed: &[IpAddr],
    ) -> Result<Vec<Rule>, Failure> {
        let (former, _) = self.with_former(required)?;
        let mut removed: Vec<_> = former.iter().filter(|it| !required.covers(it)).collect();

        // A box's rule is for all of a server's connections; a router's may leave some in force.
        if self.owner.inline.is_some() {
            kernel::reset_connections(&removed)?;
        }

        self.add_answers(&answers);
        let former = std::mem::replace(&mut self.owner.answers, answers);
        self.owner.answers.retain_addresses(&former, freed);
        removed.extend(former.missing_in(&self.owner.answers).iter());

        // The table also forgets the ports of sessions, so only where that is needed.
        let must_forget = !removed.is_empty() || !freed.is_empty();
        if must_forget && !former.is_empty() {
            kernel::run(&router::delete_table(&self.owner.id))?;
        }

        self.load(required)?;
        self.record().and(self.save(required))?;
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
        let former = self.loaded.as_ref().map(|(_, listing)| listing);
        let listing = kernel::load(&self.owner, rules, former)?;
        self.has_backstop = listing.has_backstop();
        self.loaded = Some((rules.clone(), listing));

        if self.owner.inline.is_none() && self.has_table() && !self.has_backstop {
            tracing::warn!(
                "a flush of nftables would let plain text pass; run modprobe xfrm_user, and let \
                 no other program mark packets between devices and their servers"
            );
        }
        Ok(())
    }

    /// Writes each file, also if the other one fails.
    fn save(&self, rules: &RuleSet) -> Result<(), Failure> {
        let retained = write(&self.retained_path(), &json(rules)?);
        let boot_script = self.boot_script.as_ref();
        let saved = boot_script.map_or(Ok(()), |path| write(path, &self.owner.script(rules)));
        retained.and(saved).and(self.save_answers())
    }

    fn save_answers(&self) -> Result<(), Failure> {
        let path = self.answers_path();
        if self.owner.answers.is_empty() && !path.exists() {
            return Ok(());
        }
        write(&path, &json(&self.owner.answers)?)
    }

    /// Writes that the kernel has the rules now.
    fn record(&self) -> Result<(), Failure> {
        let Some(rules) = self.rules() else {
            return Ok(());
        };
        self.write_evidence(&self.evidence_of(rules, self.bridge_fault()?))
    }

    fn lacks_bridge(&self) -> bool {
        let loaded = self.loaded.as_ref();
        loaded.is_some_and(|(_, listing)| listing.lacks_bridge())
    }

    fn bridge_fault(&self) -> Result<Option<BridgeFault>, Failure> {
        let Some(inline) = &self.owner.inline else {
            return Ok(None);
        };
        if self.lacks_bridge() {
            return Ok(Some(BridgeFault::Incomplete));
        }

        let are_swapped = cables::are_swapped(inline, &self.ward_hosts).map_err(|error| {
            let port = &inline.device_port;
            Failure::io(format!("cannot read which hosts are at {port}"), &error)
        })?;
        Ok(are_swapped.then_some(BridgeFault::Swapped))
    }

    fn evidence_of(&self, rules: &RuleSet, fault: Option<BridgeFault>) -> LoadedRules {
        let bridge = self.owner.inline.clone().map(|interfaces| LoadedBridge {
            interfaces,
            fault,
            dropped: self.delivery.dropped_at_box(),
            backstop: self.rules().filter(|_| self.has_backstop).cloned(),
        });

        let needs_policies = bridge.is_none() && self.has_table();
        let covered = self.rules().filter(|_| self.has_backstop);
        let policies = needs_policies.then(|| covered.cloned().unwrap_or_default());

        // Rounded down, so that the file changes less often than it is renewed.
        let now_s = sys::clock::boottime().as_secs();
        LoadedRules {
            boot_id: sys::clock::boot_id(),
            checked_ms: Some((now_s - now_s % RECORD_INTERVAL.as_secs()) * 1_000),
            loaded_s: None,
            missing_since_ms: None,
            intercepted: rules.only(Transport::Tcp),
            intercepted_udp: rules.only(Transport::Udp),
            bridge,
            policies,
            dropped: self.delivery.dropped_at_router(),
            program: self.is_following.then(ProgramReport::own),
        }
    }

    fn write_evidence(&self, evidence: &LoadedRules) -> Result<(), Failure> {
        let text = json(evidence)?;
        self.evidence.write(text.as_bytes()).map_err(not_recorded)
    }

    pub(super) fn retained_path(&self) -> PathBuf {
        self.state_dir.join("firewall-retained.json")
    }

    pub(super) fn answers_path(&self) -> PathBuf {
        self.state_dir.join("firewall-retained-answers.json")
    }
}

/// The rules for the settings `file`, and for the cluster's routes within its bounds.
pub(crate) fn required_rules(file: &Config, closed: bool) -> Result<RuleSet, Failure> {
    // Without bounds there are none, and whoever may read the settings may print the rules.
    if file.cluster.bounds.is_none() {
        return Ok(rules_of(file, closed));
    }
    let mut saved = SavedRoutes::load(&file.state_dir).map_err(|error| {
        let path = SavedRoutes::path(&file.state_dir);
        Failure::io(
            format!("cannot read the cluster's routes in {}", path.display()),
            &error,
        )
    })?;
    let requested = rules_of(&saved.merged_with(file).0, closed);
    // A former version stays in force where the gateway's host refuses a change.
    saved.requested = saved.in_force.clone();
    let in_force = rules_of(&saved.merged_with(file).0, closed);
    Ok(requested.iter().chain(in_force.iter()).collect())
}

/// A core's rules for answers. [`required_rules`] reports it if the routes cannot be read.
pub(crate) fn required_answers(file: &Config) -> AnswerRules {
    let mut answers = AnswerRules::default();
    if matches!(file.role, RoleConfig::Edge(_)) {
        return answers;
    }

    let mut saved = SavedRoutes::load(&file.state_dir).unwrap_or_default();
    for entries in [saved.requested.clone(), saved.in_force.clone()] {
        saved.requested = entries;
        answers.add(&AnswerRules::of(
            &saved.merged_with(file).0,
            &saved.requested,
        ));
    }
    answers
}

/// False while a core has a service whose host name it has not used, and so no policies for it.
pub(super) fn knows_all_servers(file: &Config) -> bool {
    matches!(file.role, RoleConfig::Edge(_)) || {
        let saved = SavedRoutes::load(&file.state_dir).unwrap_or_default();
        AnswerRules::knows_all_servers(&saved.merged_with(file).0)
    }
}

fn write(path: &Path, text: &str) -> Result<(), Failure> {
    write_if_changed(path, text.as_bytes(), READABLE).map_err(not_recorded)
}

fn not_recorded(error: io::Error) -> Failure {
    Failure::io("the state of the firewall rules is not recorded", &error)
}

const RECORD_INTERVAL: Duration = Duration::from_secs(2);
const _: () = assert!(4 * RECORD_INTERVAL.as_secs() < FIREWALL_CHECK_AGE_MAX.as_secs());
