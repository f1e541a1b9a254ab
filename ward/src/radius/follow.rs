//! `ward vlan follow`: keeps FreeRADIUS's entries current, and has switches end sessions.
//!
//! Its tasks share one thread, and none holds the state while it waits: the cluster, FreeRADIUS,
//! the collector and each switch can be silent without delaying the others.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::{Duration, Instant};

use collector_api::CollectorClient;
use collector_api::v1::{RadiusHost, ReportRadiusRequest, SwitchSession};
use futures::future::{join_all, pending};
use futures::{StreamExt, stream};
use kms_client::Client;
use kms_client::model::ContainLevel;
use segments::vlan::{Mac, Quarantine};
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use super::cluster::{Demands, Reading, read_cluster};
use super::entries::{Answer, Answers, EntriesFile};
use super::orders::Orders;
use super::server::Server;
use super::settings::{Folder, Settings, Switch};
use super::state::State;
use super::switch::{SwitchAnswer, disconnect};
use crate::error::Failure;
use crate::following::Reporter;

/// Fails only at its start. FreeRADIUS goes on with the last entries when this ends.
pub(crate) async fn follow(
    client: &Client,
    folder: &Folder,
    data_dir: &Path,
) -> Result<(), Failure> {
    let settings = Settings::load(folder)?;
    let lock = sys::file::Lock::acquire(&folder.entries_file().with_file_name("lock"));
    let _lock = lock.map_err(|error| Failure::io("cannot be the only follower", &error))?;
    let _log = common::version::start_log("vlans", sys::log::FILTER, &[]);

    let state_file = data_dir.join("radius.json");
    let follower = Follower {
        settings: &settings,
        shared: RefCell::new(Shared {
            state: State::load(&state_file)?,
            ..Shared::default()
        }),
        state_file,
        has_requests: Notify::new(),
        has_news: Notify::new(),
        has_exchanged: Notify::new(),
    };
    let check_folder = data_dir.join("radius-check");
    let server = Server::new(&settings.freeradius, folder, check_folder);

    let (sender, readings) = watch::channel(Reading::default());
    let switches = join_all(settings.switches.iter().map(|it| follower.serve_switch(it)));
    let never = tokio::select! {
        never = Box::pin(read_cluster(client, &sender)) => never,
        never = Box::pin(follower.serve_freeradius(server, readings)) => never,
        never = Box::pin(async { switches.await; pending().await }) => never,
        never = Box::pin(follower.send_reports(client)) => never,
        never = Box::pin(client.renewal_loop()) => never,
    };
    match never {}
}

struct Follower<'a> {
    settings: &'a Settings,
    state_file: PathBuf,
    shared: RefCell<Shared>,
    /// Wakes the tasks of the switches.
    has_requests: Notify,
    /// Wakes the task of the collector.
    has_news: Notify,
    /// Says that the collector has answered a report that a decision waits for.
    has_exchanged: Notify,
}

#[derive(Default)]
struct Shared {
    state: State,
    /// When the state first differed from its file.
    changed_at: Option<Instant>,
    quarantines: Vec<Quarantine>,
    /// Without its orders.
    report: RadiusHost,
    /// The addresses whose sessions the collector lacks.
    unreported: BTreeSet<Mac>,
    /// Whether the collector has just said which ports the other hosts have seen shared.
    knows_other_hosts: bool,
    /// Whether its own accounting cannot be read now.
    lacks_accounting: bool,
    /// Whether ports or that knowledge have changed since the last decision.
    has_new_ports: bool,
    /// A decision waits for the next answer of the collector.
    needs_exchange: bool,
}

/// The file that FreeRADIUS is to have.
struct Target {
    demands: Rc<Demands>,
    file: EntriesFile,
    decided_at: Instant,
    /// When FreeRADIUS was last seen to have it.
    loaded_at: Option<Instant>,
}

impl Follower<'_> {
    async fn serve_freeradius(
        &self,
        mut server: Server<'_>,
        mut readings: watch::Receiver<Reading>,
    ) -> Infallible {
        let mut target: Option<Target> = None;

        loop {
            let Reading { demands, error } = readings.borrow_and_update().clone();
            if let Some(demands) = &demands
                && target
                    .as_ref()
                    .is_none_or(|it| !Rc::ptr_eq(&it.demands, demands))
            {
                self.exchange_ports(demands).await;
            }
            let accounting = server.check_accounting().await;
            let accounting = accounting.and_then(|()| self.read_accounting());
            self.shared
                .borrow_mut()
                .set_lacks_accounting(accounting.is_err());

            let mut loaded = Ok(());
            if let Some(demands) = demands {
                let target = self.update_target(&mut target, demands);
                loaded = Box::pin(self.load(&mut server, target)).await;
            }

            let failures = [loaded, accounting, self.store_if_older(STORE_INTERVAL)];
            let failure = failures.into_iter().find_map(Result::err);
            self.set_error(failure.map(|it| it.sentence().to_owned()).or(error));

            self.shared
                .borrow_mut()
                .state
                .orders
                .retry(sys::clock::monotonic());
            self.has_requests.notify_waiters();
            self.has_news.notify_one();
            drop(timeout(TICK, readings.changed()).await);
        }
    }

    /// Before a quarantine begins, learns what other hosts have just seen. It waits only briefly.
    async fn exchange_ports(&self, demands: &Demands) {
        let site = &demands.site;
        let mut devices = site.declared.devices.iter();
        let has_orders =
            devices.any(|it| it.containment.level >= ContainLevel::Isolate && !it.is_retired());
        if site.documents.settings.value.hosts.len() < 2 || !has_orders {
            return;
        }

        let exchanged = self.has_exchanged.notified();
        self.shared.borrow_mut().needs_exchange = true;
        self.has_news.notify_one();

        if timeout(EXCHANGE_WAIT, exchanged).await.is_err() {
            self.shared.borrow_mut().knows_other_hosts = false;
        }
    }

    fn read_accounting(&self) -> Result<(), Failure> {
        let folder = &self.settings.freeradius.accounting;
        let shared = &mut *self.shared.borrow_mut();

        let changed = shared.state.accounting.read(folder);
        let changed =
            changed.map_err(|it| Failure::io(format!("cannot read {}", folder.display()), &it))?;
        for (mac, session) in changed {
            shared.state.orders.note_session(&mac, &session);
            shared.unreported.insert(mac);
            shared.has_new_ports = true;
            shared.note_change();
        }
        Ok(())
    }

    /// Decides again if the cluster has changed, or the ports have while a device is isolated.
    fn update_target<'t>(
        &self,
        target: &'t mut Option<Target>,
        demands: Rc<Demands>,
    ) -> &'t mut Target {
        let mut shared = self.shared.borrow_mut();
        let is_outdated = shared.has_new_ports && !shared.quarantines.is_empty();

        let mut former = target.take();
        let is_current = |known: &Target| {
            let is_recent = known.decided_at.elapsed() < DECISION_INTERVAL;
            Rc::ptr_eq(&known.demands, &demands) && (is_recent || !is_outdated)
        };
        if let Some(current) = former.take_if(|it| is_current(it)) {
            return target.insert(current);
        }

        let file = EntriesFile::new(&shared.decide(&demands), self.settings.admit);
        let loaded_at = former
            .filter(|it| it.file == file)
            .and_then(|it| it.loaded_at);
        target.insert(Target {
            demands,
            file,
            decided_at: sys::clock::monotonic(),
            loaded_at,
        })
    }

    /// Takes the next step towards FreeRADIUS answering by the target.
    async fn load(&self, server: &mut Server<'_>, target: &mut Target) -> Result<(), Failure> {
        if target
            .loaded_at
            .is_none_or(|at| at.elapsed() >= CHECK_INTERVAL)
        {
            // A quarantine is remembered before it begins, or its release could be forgotten.
            if target.loaded_at.take().is_none() {
                self.store_if_older(Duration::ZERO)?;
            }
            if !server.load(&target.file).await? {
                return Ok(());
            }
            target.loaded_at = Some(sys::clock::monotonic());
        }

        let macs = self
            .shared
            .borrow()
            .state
            .orders
            .unanswered(sys::clock::monotonic());
        let server = &*server;
        let queries = stream::iter(&macs).map(async |mac| (mac, server.decision(mac).await));
        let mut decisions = queries.buffer_unordered(QUERIES_MAX);

        while let Some((mac, decision)) = decisions.next().await {
            let mut shared = self.shared.borrow_mut();
            shared
                .state
                .orders
                .note_decision(mac, decision?, sys::clock::monotonic());
            shared.note_change();
        }

        self.shared
            .borrow_mut()
            .report
            .digest
            .clone_from(&target.demands.digest);
        Ok(())
    }

    fn store_if_older(&self, age: Duration) -> Result<(), Failure> {
        let mut shared = self.shared.borrow_mut();
        if shared.changed_at.is_none_or(|at| at.elapsed() < age) {
            return Ok(());
        }

        let stored = shared.state.store(&self.state_file);
        stored.map_err(|error| Failure::io("its state is not stored", &error))?;
        shared.changed_at = None;

        let folder = &self.settings.freeradius.accounting;
        let deleted = shared.state.accounting.delete_read_files(folder);
        deleted.or_else(|error| {
            tracing::warn!(
                "old accounting in {} is not deleted: {error}",
                folder.display()
            );
            Ok(())
        })
    }

    fn set_error(&self, error: Option<String>) {
        let error = error.unwrap_or_default();
        let report = &mut self.shared.borrow_mut().report;

        if error != report.error && error.is_empty() {
            tracing::info!("the fault has ended");
        } else if error != report.error {
            tracing::error!("FreeRADIUS's answers may be out of date: {error}");
        }
        report.error = error;
    }

    async fn serve_switch(&self, switch: &Switch) -> Infallible {
        let name = &switch.name;

        loop {
            let requests = self
                .shared
                .borrow_mut()
                .state
                .orders
                .requests(name, REQUESTS_MAX);
            if requests.is_empty() {
                self.has_requests.notified().await;
            }

            let sent = requests.iter().map(async |request| {
                let session_id = self
                    .shared
                    .borrow()
                    .state
                    .accounting
                    .session_id(switch, &request.mac);
                let answer = disconnect(switch, &request.mac, session_id.as_deref()).await;
                if answer != SwitchAnswer::NoSession {
                    let mac = request.mac.as_str();
                    tracing::info!(switch = name, mac, ?answer, "sent a Disconnect-Request");
                }

                let mut shared = self.shared.borrow_mut();
                shared.state.orders.note_answer(request, name, answer);
                shared.note_change();
            });
            join_all(sent).await;
        }
    }

    async fn send_reports(&self, client: &Client) -> Infallible {
        let mut reporter = Reporter::new(client);
        let mut needs_all = true;
        let mut last: Option<(RadiusHost, Instant)> = None;

        loop {
            self.has_news.notified().await;

            let host = self.shared.borrow().host_report(&self.settings.switches);
            let is_awaited = std::mem::take(&mut self.shared.borrow_mut().needs_exchange);
            let is_known = last
                .as_ref()
                .is_some_and(|(known, at)| *known == host && at.elapsed() < REPORT_INTERVAL);
            if is_known && !needs_all && !is_awaited && self.shared.borrow().unreported.is_empty() {
                continue;
            }
            last = Some((host.clone(), sys::clock::monotonic()));

            let request = self.shared.borrow_mut().request(host, needs_all);
            let report = async |collector: &CollectorClient| collector.report_radius(request).await;
            let answer = reporter.send("this host's state", report).await;
            let has_failed = answer.is_none();
            needs_all = answer.as_ref().is_none_or(|it| it.needs_all_sessions);

            let shared_ports = answer.map(|answer| answer.shared_ports);
            self.shared.borrow_mut().note_ports(shared_ports);
            if is_awaited {
                self.has_exchanged.notify_waiters();
            }
            if has_failed {
                sleep(REPORT_INTERVAL).await;
            }
        }
    }
}

impl Shared {
    fn note_change(&mut self) {
        self.changed_at.get_or_insert_with(sys::clock::monotonic);
    }

    fn set_lacks_accounting(&mut self, is_lacking: bool) {
        self.has_new_ports |= self.lacks_accounting != is_lacking;
        self.lacks_accounting = is_lacking;
    }

    /// `None` if the collector has not answered.
    fn note_ports(&mut self, shared_ports: Option<Vec<SwitchSession>>) {
        self.has_new_ports |= self.knows_other_hosts != shared_ports.is_some();
        self.knows_other_hosts = shared_ports.is_some();

        for session in shared_ports.into_iter().flatten() {
            if let Some(mac) = self.state.accounting.adopt_port(session) {
                self.unreported.insert(mac);
                self.has_new_ports = true;
                self.note_change();
            }
        }
    }

    /// What FreeRADIUS is to answer.
    fn decide(&mut self, demands: &Demands) -> Answers {
        let Demands {
            site, assignments, ..
        } = demands;
        self.has_new_ports = false;
        let state = &mut self.state;
        let former = (
            state.entries.clone(),
            state.orders.clone(),
            state.ended_orders.clone(),
        );
        self.report.retained = Vec::from_iter(state.entries.update(site, assignments));

        self.quarantines = site.quarantines(assignments, &state.accounting.sessions);
        state
            .ended_orders
            .update(&site.declared.devices, &mut self.quarantines);

        let has_other_hosts = site.documents.settings.value.hosts.len() > 1;
        if self.lacks_accounting {
            postpone(&mut self.quarantines, &state.orders, |_| {
                Some(NO_ACCOUNTING)
            });
        } else if has_other_hosts && !self.knows_other_hosts {
            // Another host may have the accounting of a device.
            postpone(&mut self.quarantines, &state.orders, |mac| {
                let session = state.accounting.sessions.0.get(mac);
                session
                    .is_none_or(|it| it.has_ended)
                    .then_some(UNKNOWN_PORT)
            });
        }

        let devices = site.declared.devices.iter();
        let epochs = BTreeMap::from_iter(devices.map(|it| (it.id.as_str(), it.containment.epoch)));
        let vlan = site.documents.settings.value.quarantine_vlan;
        state.orders.update(&self.quarantines, vlan, &epochs);

        let mut answers = Answers::new();
        for (mac, entry) in state.entries.entries() {
            answers.insert(
                mac.clone(),
                Answer {
                    vlan: entry.vlan,
                    device: entry.device.clone(),
                    is_quarantine: false,
                },
            );
        }
        for (mac, order) in state.orders.quarantined() {
            answers.insert(
                mac.clone(),
                Answer {
                    vlan: order.vlan,
                    device: order.device_id.clone(),
                    is_quarantine: true,
                },
            );
        }

        if former.0 != state.entries || former.1 != state.orders || former.2 != state.ended_orders {
            self.note_change();
        }
        answers
    }

    fn host_report(&self, switches: &[Switch]) -> RadiusHost {
        RadiusHost {
            orders: self.state.orders.reports(&self.quarantines, switches),
            switches: u32::try_from(switches.len()).unwrap_or(u32::MAX),
            ..self.report.clone()
        }
    }

    fn request(&mut self, host: RadiusHost, has_all_sessions: bool) -> ReportRadiusRequest {
        let unreported = std::mem::take(&mut self.unreported);
        let all = &self.state.accounting.sessions.0;

        let sessions = if has_all_sessions {
            all.values().cloned().collect()
        } else {
            unreported
                .iter()
                .filter_map(|mac| all.get(mac))
                .cloned()
                .collect()
        };
        ReportRadiusRequest {
            host: Some(host),
            sessions,
            has_all_sessions,
            now_ms: sys::clock::wall_ms(),
        }
    }
}

/// Leaves out each quarantine that has not begun, and for whose address there is a `reason`.
fn postpone(
    quarantines: &mut [Quarantine],
    orders: &Orders,
    reason: impl Fn(&Mac) -> Option<&'static str>,
) {
    let in_force = BTreeSet::from_iter(orders.quarantined().map(|(mac, _)| mac));

    for quarantine in quarantines.iter_mut().filter(|it| it.left_out.is_empty()) {
        let mac = quarantine
            .mac
            .as_ref()
            .filter(|mac| !in_force.contains(mac));

        if let Some(reason) = mac.and_then(&reason) {
            reason.clone_into(&mut quarantine.left_out);
        }
    }
}

const NO_ACCOUNTING: &str = "a RADIUS host cannot read its accounting, which may show life support \
                             on its port; see `ward vlan list`";
const UNKNOWN_PORT: &str = "a RADIUS host lacks its accounting, and waits for the collector to say \
                            whether life support shares its port";

/// How often accounting is read.
const TICK: Duration = Duration::from_millis(300);
/// For how long a decision waits for the collector.
const EXCHANGE_WAIT: Duration = Duration::from_secs(1);
/// The shortest time between two decisions that only accounting has caused.
const DECISION_INTERVAL: Duration = Duration::from_secs(1);
/// How often FreeRADIUS is queried while nothing changes.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
const REPORT_INTERVAL: Duration = Duration::from_secs(4);
/// What was not stored is read or requested again after a restart.
const STORE_INTERVAL: Duration = Duration::from_secs(5);
/// At one time, to FreeRADIUS and to each switch.
const QUERIES_MAX: usize = 64;
const REQUESTS_MAX: usize = 8;
