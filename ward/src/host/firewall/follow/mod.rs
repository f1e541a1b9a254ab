//! `firewall-rules --follow`: loads a gateway's rules, and again whenever the kernel lacks some.
//!
//! | Job | When | Starts processes |
//! |---|---|---|
//! | check the rules | after a notification or a changed file, and every few minutes | yes |
//! | check a box's uplink | after a notification, until it is settled | yes |
//! | read counters, renew the evidence | every second | no |
//!
//! A load causes notifications like any other change. The check that follows finds what it expects
//! and loads nothing, so there is no need to know who has made a change.

mod gaps;
mod schedule;
mod scope;
mod sources;
mod unobserved;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use common::backoff::Backoff;
use gateway_proxy::config::{Config, SavedRoutes};
use gateway_proxy::firewall::{GapLog, WatchedFile, rules_of};
use gateway_proxy::local_orders::LocalOrdersFile;
use gateway_proxy::port::PortFiles;
use sys::clock::boottime;

use self::gaps::Gaps;
use self::schedule::Job;
use self::scope::Scope;
use self::sources::NewSources;
use super::backstop::misdirected;
use super::kernel::{not_loaded, run};
use super::loader::{Loader, knows_all_servers, required_answers, required_rules};
use super::netlink::notifications::{Change, Notification, Part};
use super::netlink::subscription::Subscription;
use super::port_table::PortTable;
use super::resets::Resets;
use super::uplink::UplinkMonitor;
use crate::error::{Failure, Reason};
use crate::host::gateway_file::load;

pub(crate) struct FollowOptions {
    /// The path of gateway.toml.
    pub(crate) config: PathBuf,
    pub(crate) closed: bool,
    pub(crate) boot_script: Option<PathBuf>,
}

struct Follower {
    options: FollowOptions,
    settings: Config,
    /// What the rules are made of.
    inputs: Vec<WatchedFile>,
    /// What it saves, and a prune rewrites.
    outputs: Vec<WatchedFile>,
    has_changed_files: bool,
    sources: NewSources,
    /// Whether a core's policies, if it has them, cover every service.
    knows_all_servers: bool,
    notifications: Arc<Subscription>,
    /// At the start, and after an overflow.
    has_missed_notifications: bool,
    scope: Scope,

    loader: Loader,
    port: PortTable,
    resets: Resets,
    uplink: UplinkMonitor,
    gaps: Gaps,
    gap_log: GapLog,
    has_unsaved_gaps: bool,

    rules_job: Job,
    uplink_job: Job,
    evidence_job: Job,
    retries: Backoff,
}

/// Fails only if its first load does. A signal may end it at any moment: the rules stay.
pub(crate) fn follow_rules(options: FollowOptions, settings: Config) -> Result<(), Failure> {
    let _log = common::version::start_log("rules", sys::log::FILTER, &[]);
    let mut follower = Follower::new(options, settings)?;
    loop {
        follower.run_due_jobs()?;
        follower.wait();
    }
}

impl Follower {
    fn new(options: FollowOptions, settings: Config) -> Result<Self, Failure> {
        let loader = Loader::following(&settings, options.boot_script.clone());
        let inputs = [
            options.config.clone(),
            SavedRoutes::path(&settings.state_dir),
            PortFiles::new(&settings.state_dir).rules_path(),
            LocalOrdersFile::new(&settings.state_dir).path(),
        ];
        let mut outputs = vec![loader.retained_path(), loader.answers_path()];
        outputs.extend(options.boot_script.clone());

        Ok(Self {
            inputs: inputs.map(WatchedFile::new).into(),
            outputs: outputs.into_iter().map(WatchedFile::new).collect(),
            has_changed_files: true,
            sources: NewSources::new(&settings.state_dir),
            knows_all_servers: false,
            notifications: Subscription::start().map_err(|it| not_loaded(&it.to_string()))?,
            has_missed_notifications: true,
            scope: Scope::default(),
            loader,
            port: PortTable::new(&settings, options.boot_script.as_deref()),
            resets: Resets::default(),
            uplink: UplinkMonitor::default(),
            gaps: Gaps::default(),
            gap_log: GapLog::load_or_new(&settings.state_dir),
            has_unsaved_gaps: false,
            rules_job: Job::default(),
            uplink_job: Job::default(),
            evidence_job: Job::default(),
            retries: Backoff::new(INTERVAL, RETRY_PAUSE_MAX),
            options,
            settings,
        })
    }

    /// Returns when a job is due.
    fn wait(&mut self) {
        loop {
            let jobs = [&self.rules_job, &self.uplink_job, &self.evidence_job];
            let left = jobs.map(|job| job.time_left(boottime())).into_iter().min();
            let Some(left) = left.filter(|left| !left.is_zero()) else {
                return;
            };
            self.notifications.wait(left);
            self.read_notifications();
        }
    }

    fn run_due_jobs(&mut self) -> Result<(), Failure> {
        // First, so that what a prune has done is seen below.
        let _lock = self.loader.lock();
        self.read_notifications();
        for file in self.inputs.iter_mut().chain(&mut self.outputs) {
            self.has_changed_files |= file.has_changed();
        }
        self.has_changed_files |= self.must_load_sources();
        if self.resets.has_stopped() {
            self.rules_job.request(INTERVAL);
        }

        // No evidence is renewed while the rules may differ from it.
        let is_outdated = self.has_changed_files || self.has_missed_notifications;
        let must_check = self.rules_job.is_due() || is_outdated;
        if must_check {
            self.check_rules()?;
        }
        if must_check || self.evidence_job.is_due() {
            self.renew_evidence();
        }
        if self.uplink_job.is_due() {
            self.check_uplink();
        }
        Ok(())
    }

    fn must_load_sources(&mut self) -> bool {
        let loaded = &self.loader.owner().answers;
        self.sources
            .check(loaded, || required_answers(&self.settings));

        let may_be_flushed = self.gaps.lacks_table() || self.has_missed_notifications;
        self.sources.are_due(boottime()) || (may_be_flushed && self.sources.are_waiting())
    }

    fn read_notifications(&mut self) {
        for (at, notification) in self.notifications.take() {
            let (rules, uplink) = match notification {
                Notification::Rules(part, change) if self.scope.loads(&part) => {
                    (self.note_change(part, change, at), false)
                }
                Notification::Interface(it) if self.scope.is_changed(&it) => (Some(URGENT), true),
                Notification::Interface(it) => (None, self.scope.has_interface(it.index)),
                Notification::AddressRemoved(index) if self.scope.has_interface(index) => {
                    (Some(URGENT), true)
                }
                Notification::Connectivity(index) => (None, self.scope.has_interface(index)),
                Notification::Overflow => {
                    self.has_missed_notifications = true;
                    self.gaps.overflowed();
                    (Some(INTERVAL), true)
                }
                Notification::Rules(..) | Notification::AddressRemoved(_) => continue,
            };

            if let Some(pause) = rules {
                self.rules_job.request(pause);
            }
            if uplink {
                self.uplink_job.request(INTERVAL);
            }
        }
    }

    /// Returns after which pause the rules are to be checked.
    fn note_change(&mut self, part: Part, change: Change, at: Duration) -> Option<Duration> {
        match change {
            Change::Removed if self.loader.has_table() => {
                self.loader.excuse_losses();
                if self.scope.needs(&part) {
                    let has_backstop = self.loader.has_backstop() && self.knows_all_servers;
                    self.gaps.removed(part, at, has_backstop);
                }
                return Some(URGENT);
            }
            Change::Added => self.gaps.added(&part, at),
            Change::Removed | Change::Other => {}
        }

        // Each check repeats a load that works only in part, which must not cause the next check.
        self.is_complete().then_some(INTERVAL)
    }

    fn is_complete(&self) -> bool {
        self.loader.is_complete() && !self.port.has_failed()
    }

    fn check_rules(&mut self) -> Result<(), Failure> {
        let began = boottime();
        if std::mem::take(&mut self.has_missed_notifications)
            && let Some(loss) = unobserved::loss(self.loader.owner(), &self.settings.state_dir)
        {
            self.gaps.found(loss);
        }

        let had_backstop = self.loader.has_backstop() && self.knows_all_servers;
        let failures = self.load_what_is_missing()?;
        self.gaps
            .listed(began, self.loader.take_outdated(), had_backstop);

        // Under the lock, these changes were its own.
        for file in &mut self.outputs {
            file.has_changed();
        }

        let pause = if failures.is_empty() && self.is_complete() {
            self.retries.reset();
            SAFETY_INTERVAL
        } else {
            self.retries.next_pause()
        };
        self.rules_job.ran(boottime(), pause);
        self.rules_job.log(failures);

        self.read_notifications();
        if std::mem::take(&mut self.has_changed_files) {
            self.gaps.forget_former_versions();
            self.uplink_job.request(INTERVAL);
        }

        // A box on which tc has never worked has all its rules without a backstop.
        let has_lost_backstop = self.gaps.has_lost_backstop() && !self.loader.has_backstop();
        if self.loader.is_confirmed() && !self.port.has_failed() && !has_lost_backstop {
            self.gaps.checked(began, boottime());

            // What was removed during this check is settled by the next.
            if self.gaps.missing_since().is_some() {
                self.rules_job.request(URGENT);
            }
        }
        Ok(())
    }

    /// Returns the failures after which it continues.
    fn load_what_is_missing(&mut self) -> Result<Vec<Failure>, Failure> {
        let mut failures = Vec::new();
        // As in the gateway, the former settings stay while the file has an error.
        match load(&self.options.config) {
            Ok(loaded) => self.settings = loaded.meant,
            Err(failure) => failures.push(failure),
        }
        if self.has_changed_files || !self.sources.are_waiting() {
            self.knows_all_servers = knows_all_servers(&self.settings);
            self.loader.add_answers(&required_answers(&self.settings));
            self.sources.loaded(boottime());
        }
        self.loader.set_inline(self.settings.inline.clone());
        self.scope = Scope::read(self.loader.owner());

        // The port first, since the other rules add it to the bridge.
        if self.gaps.missing_since().is_some() && !self.has_changed_files {
            self.restore();
        }
        if let Err(failure) = self.port.ensure(&self.settings) {
            if !self.loader.has_loaded() && self.port.has_failed() {
                return Err(failure);
            }
            failures.push(failure);
        }
        // At once, since the acknowledgement of an order waits for it.
        failures.extend(self.port.refresh().err());

        if let Some(inline) = &self.settings.inline {
            failures.extend(self.resets.ensure(inline, self.port.is_isolated()).err());
        }
        self.load_routes(&mut failures)?;
        failures.extend(self.complete_backstop().err());
        if let (Some(inline), Some(loaded)) = (&self.settings.inline, self.loader.rules()) {
            failures.extend(self.resets.probe(inline, loaded).err());
        }
        Ok(failures)
    }

    /// Ends a gap and records it, before the slower checks. Those report what fails here.
    fn restore(&mut self) {
        drop(self.port.restore().and_then(|()| self.loader.restore()));
        self.read_notifications();
        drop(self.record_gaps());
    }

    fn load_routes(&mut self, failures: &mut Vec<Failure>) -> Result<(), Failure> {
        // Before the routes are read, since they may arrive in between.
        if !self.loader.has_loaded() && self.awaits_cluster() {
            failures.push(Failure::new(Reason::NOT_APPLIED, AWAITS_CLUSTER));
            return Ok(());
        }

        let closed = self.options.closed;
        let rules = required_rules(&self.settings, closed).unwrap_or_else(|failure| {
            failures.push(failure);
            rules_of(&self.settings, closed)
        });

        let added = self.loader.add(&rules);
        if !self.loader.has_loaded() {
            return added;
        }
        failures.extend(added.err());
        Ok(())
    }

    /// Whether a box lacks the cluster's routes or the rules of its port. If it replaces another
    /// one, its device may have routes or be isolated already, and would pass.
    fn awaits_cluster(&self) -> bool {
        let Config {
            cluster,
            inline,
            state_dir,
            ..
        } = &self.settings;
        let lacks_routes = cluster.bounds.is_some() && !SavedRoutes::path(state_dir).exists();
        inline.is_some() && (lacks_routes || !self.port.is_loaded())
    }

    fn renew_evidence(&mut self) {
        self.evidence_job.ran(boottime(), INTERVAL);

        // First, so that a successor finds a gap either there or by the former evidence.
        let mut results = vec![self.record_gaps(), self.port.refresh()];
        let may_be_missing = self.gaps.lacks_table() || self.has_missed_notifications;
        if self.loader.has_loaded() && !self.loader.is_confirmed() {
            results.push(self.loader.record_failure(self.gaps.missing_since()));
        } else if !may_be_missing {
            results.push(self.loader.refresh());
        }

        self.evidence_job
            .log(results.into_iter().filter_map(Result::err));
    }

    fn record_gaps(&mut self) -> Result<(), Failure> {
        for gap in self.gaps.ended.drain(..) {
            tracing::warn!(
                duration_ms = gap.duration_ms,
                upper_bound = gap.is_upper_bound,
                missing = gap.missing_names().join(", "),
                failed_closed = gap.failed_closed,
                "firewall rules were missing; find what has removed them"
            );
            self.gap_log.push(gap);
            self.has_unsaved_gaps = true;
        }

        if self.has_unsaved_gaps {
            let saved = self.gap_log.save(&self.settings.state_dir);
            saved.map_err(|it| Failure::io("a period without rules is not reported yet", &it))?;
            self.has_unsaved_gaps = false;
        }
        Ok(())
    }

    /// Without a backstop tc does not work, which has its own fault.
    fn complete_backstop(&self) -> Result<(), Failure> {
        let inline = self.settings.inline.as_ref();
        let Some(inline) = inline.filter(|_| self.loader.has_backstop()) else {
            return Ok(());
        };
        run(&misdirected::script(&self.settings, inline)?)
    }

    fn check_uplink(&mut self) {
        let began = boottime();
        let checked = self
            .uplink
            .check(&self.settings)
            .and(self.complete_backstop());

        let is_settled = checked.is_ok() && self.uplink.is_settled();
        let pause = if is_settled {
            SAFETY_INTERVAL
        } else {
            INTERVAL
        };
        self.uplink_job.ran(began, pause);
        self.uplink_job.log(checked.err());
    }
}

const AWAITS_CLUSTER: &str = "the device's port stays off until the gateway has got its routes and \
    the port's rules from the KMS; if this lasts, check the gateway, and that the two cables are \
    not swapped";

/// The pause between two checks while rules may be missing. It lets a prune take the lock.
const URGENT: Duration = Duration::from_millis(50);
const INTERVAL: Duration = Duration::from_secs(1);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(15);
/// For changes that nothing announces.
const SAFETY_INTERVAL: Duration = Duration::from_secs(300);
