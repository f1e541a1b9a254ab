//! The cluster's routes and services at this gateway: what is requested, what is in force, and why
//! the rest is not (ADR 0052). The gateway's own task owns them, and applies them as a reload.
//!
//! ```text
//!   KMS ──▶ follow ──▶ receive ──▶ plan ──▶ (the gateway applies it) ──▶ commit ──▶ report ──▶ KMS
//!                     gateway.toml ─┘                                      └─▶ routes.json
//! ```

mod follow;
mod handover;
mod host;
mod lookups;
mod outdated;
mod report;
mod server_names;
mod settings;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use common::generation::Generation;
use common::ids::DeviceId;
use kms_client::model::GatewaySettings;
use routes::{EntryError, EntryName, ReverseRoute, RouteProgress, RouteUpdate};
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::sync::watch;

pub(super) use self::follow::{RouteEvent, follow_loop, retry_loop};
use self::handover::Handovers;
use self::host::{HostChecks, UsableTls};
use self::lookups::{FoundAddresses, Lookups};
use self::report::WORKS_UNSAVED;
pub(super) use self::report::{Outcome, report_loop};
use self::server_names::ServerNames;
pub(super) use self::settings::settings_loop;
use super::health::Health;
use super::listeners::NewListeners;
use crate::admission::DeviceTable;
use crate::config::merge::{Entries, Merged, merge};
use crate::config::{Bounds, Config, CoresState, OwnAddress, Refusal, SavedRoutes};
use crate::firewall::{RequiredRules, spares};
use crate::socket::InheritedListeners;
use crate::{state_file, telemetry, undone};

/// A gateway whose devices, servers and KMS are on its own machine, as under `ward up`. These are
/// flags and no settings: a settings file that is copied to another host cannot lift the ban.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct OneMachine {
    /// Let routes and services of the cluster use loopback addresses, and without `[bounds]` every
    /// address and port, as under `ward up`.
    #[arg(long)]
    pub one_machine: bool,
    /// With --one-machine: ports of other processes of Ward, which routes and services may not use.
    #[arg(
        long,
        value_name = "PORTS",
        value_delimiter = ',',
        requires = "one_machine"
    )]
    pub reserved_ports: Vec<u16>,
}

pub(super) struct ClusterRoutes {
    machine: OneMachine,
    /// Of the table that is requested; `None` until the KMS has sent one to this process.
    revision: Option<(Generation, u64)>,
    current: SavedRoutes,
    /// What a restart would find.
    on_disk: SavedRoutes,
    /// Why the file could not be read at the start.
    load_problem: Option<String>,
    /// Those that the entries in force were checked against.
    bounds: Option<Arc<Bounds>>,
    refusals: BTreeMap<EntryName, Refusal>,
    /// A table was received since the last plan.
    has_new_table: bool,
    usable_tls: UsableTls,
    lookups: Lookups,
    server_names: ServerNames,
    /// The devices whose server has an address at which this box cannot listen.
    unguarded: HashSet<DeviceId>,
    handovers: Handovers,
    /// The entries whose outdated flows are ended once the requested table is applied.
    end_flows: BTreeSet<EntryName>,
    required_rules: Arc<RequiredRules>,
    /// When they last changed, on `CLOCK_BOOTTIME`.
    required_since: Duration,
    /// What the file says that the entries in force were added to.
    settings: Arc<GatewaySettings>,
    outcome: watch::Sender<Arc<Outcome>>,
}

/// What would be in force. Its new listeners are bound already.
pub(super) struct RoutePlan {
    merged: Merged,
    settings: GatewaySettings,
    bounds: Option<Arc<Bounds>>,
    usable_tls: UsableTls,
    listeners: InheritedListeners,
}

impl ClusterRoutes {
    /// Begins with what was saved. Nothing of it is in force before the first plan.
    pub(super) fn load(state_dir: &Path, machine: OneMachine) -> Self {
        let mut load_problem = None;
        let saved = SavedRoutes::load(state_dir).unwrap_or_else(|error| {
            let path = SavedRoutes::path(state_dir);
            tracing::warn!(%error, path = %path.display(),
                "saved routes of the cluster not readable; waiting for the KMS");
            load_problem = Some(state_file::unreadable(&path, &error));
            SavedRoutes::default()
        });
        Self {
            machine,
            revision: None,
            current: saved.clone(),
            on_disk: saved,
            load_problem,
            bounds: None,
            refusals: BTreeMap::new(),
            has_new_table: false,
            usable_tls: UsableTls::default(),
            lookups: Lookups::default(),
            server_names: ServerNames::default(),
            unguarded: HashSet::new(),
            handovers: Handovers::default(),
            end_flows: BTreeSet::new(),
            required_rules: Arc::default(),
            required_since: Duration::ZERO,
            settings: Arc::default(),
            outcome: watch::Sender::default(),
        }
    }

    pub(super) fn outcome(&self) -> watch::Receiver<Arc<Outcome>> {
        self.outcome.subscribe()
    }

    /// Takes a table of the KMS, whatever its revision: that of a restored cluster may be lower.
    pub(super) fn receive(
        &mut self,
        generation: Generation,
        update: RouteUpdate,
        reverse_routes: Vec<ReverseRoute>,
        file: &Config,
    ) {
        if let Some(table) = &update.table {
            self.revision = Some((generation, table.revision));
            self.handovers.set_reverse_routes(reverse_routes);
        }
        self.end_flows.extend(update.end_flows);
        let in_force = &self.current.in_force;
        self.handovers
            .receive(update.table, update.changing, file, in_force);
        let former = self.current.generation.replace(generation.number());
        if former.is_some_and(|former| former < generation.number()) {
            let differences = undone::of_routes(&self.current.requested, self.handovers.table());
            undone::record(&file.state_dir, generation, &differences);
        }
        self.update_requested(file);
    }

    /// Requests the removal of replaced routes whose time is over.
    pub(super) fn expire_replaced(&mut self, file: &Config) {
        if self.handovers.has_deadline() {
            self.update_requested(file);
        }
    }

    /// Requests listeners at the new addresses of a box's servers.
    pub(super) fn follow_server_names(&mut self, file: &Config) {
        self.server_names.list_file_servers(&mut self.current, file);
        self.has_new_table |= self.server_names.update(&mut self.current.requested);
    }

    fn update_requested(&mut self, file: &Config) {
        let mut requested = self
            .handovers
            .requested(file, &self.current, sys::clock::boottime());
        server_names::inherit_addresses(&mut requested, &self.current.requested);
        self.has_new_table |= requested != self.current.requested;
        self.current.requested = requested;
    }

    /// Whether a plan might differ from what is in force.
    pub(super) fn needs_plan(&self, file: &Config) -> bool {
        self.has_new_table || !self.refusals.is_empty() || self.bounds_of(file) != self.bounds
    }

    /// Finds out what of the requested entries can be in force beside the `file`.
    pub(super) async fn plan(&mut self, file: &Config, listeners: NewListeners) -> RoutePlan {
        self.server_names.list_file_servers(&mut self.current, file);

        let SavedRoutes {
            requested,
            in_force,
            ..
        } = &self.current;
        let bounds = self.bounds_of(file);
        let services = requested.services.iter().filter(|_| bounds.is_some());
        let changed = services.filter(|service| !in_force.services.contains(service));
        let found = self.lookups.find(changed, &in_force.services).await;
        let mut host = HostChecks::new(file, listeners, &self.usable_tls, found);
        let merged = merge(file, bounds.as_ref(), [requested, in_force], &mut host);
        let (listeners, usable_tls) = host.finish();
        RoutePlan {
            merged,
            settings: settings::of(file, self.machine.one_machine),
            bounds,
            usable_tls,
            listeners,
        }
    }

    /// The entries in force that another settings file would end, other than by its bounds.
    pub(super) fn conflicts_with(&self, file: &Config, listeners: NewListeners) -> Vec<EntryError> {
        let in_force = &self.current.in_force;
        let mut host = HostChecks::new(file, listeners, &self.usable_tls, FoundAddresses::new());
        let bounds = self.bounds_of(file);
        let mut refusals = merge(file, bounds.as_ref(), [in_force; 2], &mut host).refusals;
        refusals.retain(|_, refusal| !refusal.is_out_of_bounds);
        errors(&refusals)
    }

    /// Whether the gateway has to apply this plan, where its file has not changed.
    pub(super) fn is_changed_by(&self, plan: &RoutePlan) -> bool {
        plan.merged.in_force != self.current.in_force || plan.bounds != self.bounds
    }

    pub(super) fn commit(&mut self, plan: RoutePlan) {
        log_changes(&self.current.in_force, &plan.merged.in_force);
        let required = RequiredRules::with_requested(plan.config(), &self.current.requested);
        if *self.required_rules != required {
            self.required_rules = Arc::new(required);
            self.required_since = sys::clock::boottime();
        }
        for name in plan.merged.in_force.differing_from(&self.current.in_force) {
            if let EntryName::Service(service) = name {
                spares::forget(&service);
            }
        }
        self.current.in_force = plan.merged.in_force;
        self.unguarded = plan.merged.unguarded;
        self.settings = Arc::new(plan.settings);
        self.bounds = plan.bounds;
        self.usable_tls = plan.usable_tls;
        self.set_refusals(plan.merged.refusals);
    }

    /// Records that a plan could not be applied: all stays as it was.
    pub(super) fn abandon(&mut self, plan: RoutePlan, why: &str) {
        let mut refusals = plan.merged.refusals;
        let planned = &plan.merged.in_force;
        let in_force = &self.current.in_force;
        let added = planned.differing_from(in_force);
        for name in added.into_iter().chain(in_force.differing_from(planned)) {
            refusals.insert(
                name,
                Refusal::new(format!("the gateway has changed nothing: {why}")),
            );
        }
        self.set_refusals(refusals);
    }

    /// Saves what has changed, and then has it reported. Only one process of a gateway may.
    pub(super) fn save_and_report(
        &mut self,
        state_dir: &Path,
        devices: &DeviceTable,
        health: &Health,
    ) {
        let mut refusals = self.refusals.clone();
        if let Err(why) = self.save(state_dir) {
            for name in self.current.in_force.differing_from(&self.on_disk.in_force) {
                refusals.entry(name).or_insert_with(|| why.clone());
            }
        }
        let progress = self.progress(devices);
        let kind = self
            .required_rules
            .is_box()
            .then(|| routes::INLINE.to_owned());
        let bounds = self.bounds.as_ref();
        let bounds = bounds.map(|bounds| [kind.as_slice(), bounds.written()].concat());
        let outcome = Outcome {
            revision: self.revision,
            bounds: bounds.unwrap_or_default(),
            applied: self.current.in_force.names().collect(),
            errors: errors(&refusals),
            progress,
            required_rules: Arc::clone(&self.required_rules),
            required_since: self.required_since,
            settings: Arc::clone(&self.settings),
        };
        self.update_health(health, &outcome);
        let checked = outcome.with_firewall_errors();
        telemetry::cluster_routes(
            checked.applied.len(),
            checked.errors.len() - checked.progress.waiting.len(),
        );
        if **self.outcome.borrow() != outcome {
            self.outcome.send_replace(Arc::new(outcome));
        }
    }

    fn unguarded_devices(&self) -> HashSet<DeviceId> {
        &self.unguarded | &self.server_names.unresolved_devices(&self.current.in_force)
    }

    fn update_health(&self, health: &Health, outcome: &Outcome) {
        health.set_unrouted(outcome.unrouted());
        health.set_unguarded(self.unguarded_devices());

        // Earlier versions saved no generation.
        if self.current.generation.is_some() || !outcome.applied.is_empty() {
            health.set_has_route_table();
        }

        // Without bounds, the file had nothing that could be in force.
        let lacks_table = self.revision.is_none() && self.bounds.is_some();
        health.set_unreadable_routes(self.load_problem.clone().filter(|_| lacks_table));
    }

    /// Ends the flows that were ordered to, and says what is still under way.
    fn progress(&mut self, devices: &DeviceTable) -> RouteProgress {
        // An order is about the table that it came with.
        let to_end = if self.has_new_table {
            BTreeSet::new()
        } else {
            std::mem::take(&mut self.end_flows)
        };
        let entries = [self.handovers.table(), &self.current.in_force];
        let waiting = self.awaiting_cores().into_iter();
        RouteProgress {
            waiting: waiting
                .filter(|it| self.refusals.contains_key(*it))
                .cloned()
                .collect(),
            outdated_flows: outdated::end_and_count(devices, entries, &to_end),
        }
    }

    fn awaiting_cores(&self) -> BTreeSet<&EntryName> {
        let handovers = self.current.requested.handovers.iter();
        let pending = handovers.filter(|it| it.cores == CoresState::Pending);
        pending.map(|it| &it.route).collect()
    }

    fn save(&mut self, state_dir: &Path) -> Result<(), Refusal> {
        static FAILED: Repeats<()> = Repeats::new(1, REPEATED_LINE_PERIOD);
        if self.current == self.on_disk {
            return Ok(());
        }
        if let Err(error) = self.current.save(state_dir) {
            if let Some(Line { left_out }) = FAILED.next(()) {
                tracing::error!(%error, left_out,
                    "routes of the cluster not saved; a start without the KMS uses former ones");
            }
            return Err(Refusal::new(format!(
                "{WORKS_UNSAVED} ({error}), so a start without the KMS loses it; \
                 free space on the gateway's disk, or repair it"
            )));
        }
        self.on_disk = self.current.clone();
        Ok(())
    }

    fn set_refusals(&mut self, refusals: BTreeMap<EntryName, Refusal>) {
        let waiting = self.awaiting_cores();
        let is_new = |(name, refusal): &(&EntryName, &Refusal)| {
            self.refusals.get(*name) != Some(refusal) && !waiting.contains(name)
        };
        for (name, refusal) in refusals.iter().filter(is_new) {
            tracing::warn!(error = ?refusal.message, "cluster: {name} not applied");
        }
        self.refusals = refusals;
        self.has_new_table = false;
    }

    fn bounds_of(&self, file: &Config) -> Option<Arc<Bounds>> {
        let OneMachine {
            one_machine,
            reserved_ports,
        } = &self.machine;
        let bounds = file.cluster.bounds.clone();
        let bounds = bounds.or_else(|| one_machine.then(Bounds::unlimited))?;
        let mut own = file.own_addresses();
        own.extend(reserved_ports.iter().copied().map(OwnAddress::local_port));
        Some(Arc::new(bounds.on_host(own, *one_machine)))
    }
}

impl RoutePlan {
    pub(super) fn config(&self) -> &Config {
        &self.merged.config
    }

    /// The listeners that were bound for it.
    pub(super) fn take_listeners(&mut self) -> InheritedListeners {
        std::mem::take(&mut self.listeners)
    }
}

fn errors(refusals: &BTreeMap<EntryName, Refusal>) -> Vec<EntryError> {
    let error = |(entry, refusal): (&EntryName, &Refusal)| EntryError {
        entry: entry.clone(),
        message: refusal.message.clone(),
    };
    refusals.iter().map(error).collect()
}

/// What ends is logged with its addresses.
fn log_changes(before: &Entries, now: &Entries) {
    for name in now.differing_from(before) {
        tracing::info!("cluster: {name} applied");
    }
    let left: BTreeSet<_> = now.names().collect();
    for route in before.routes.iter().map(|entry| &entry.route) {
        if !left.contains(&route.name()) {
            tracing::info!(listen = %route.listen, from = ?route.from, "cluster: {} removed", route.name());
        }
    }
    for route in &before.reverse_routes {
        let name = route.name();
        if !left.contains(&name) {
            tracing::info!(device_port = %route.target, "cluster: reverse {name} removed");
        }
    }
    for service in &before.services {
        let name = EntryName::Service(service.name.clone());
        if !left.contains(&name) {
            tracing::info!(upstream = ?service.upstream, "cluster: {name} removed");
        }
    }
}
