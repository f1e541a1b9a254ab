//! A gateway that runs, and its own task: it takes one order after the other, until it is to end.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use common::error::Error;
use common::reason::Reason;
use sys::file::Lock;
use sys::task::AbortOnDrop;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::process::{Child, Command};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::timeout;

use super::admin_server::{self, AdminCommand, AdminReply, AdminState};
use super::bound_config::BoundConfig;
use super::cluster_routes::ClusterRoutes;
use super::control_plane::{self, ControlPlane};
use super::listeners::Listeners;
use super::watchdog::Watchdog;
use super::workers::Workers;
use super::{NextAction, fd_passing, internal, lock, log_notify_error, spawn_owned};
use crate::admin::{SOCKET, draining_socket};
use crate::config::{ConfigErrors, LoadedConfig};
use crate::drain::Drain;
use crate::flow::registry;
use crate::limits::{
    ADMIN_COMMANDS_MAX, FLOW_RECORD_SWEEP, HANDOFF_DRAIN_MIN, SWITCH_TIMEOUT, TAKE_OVER_TIMEOUT,
    UPGRADE_DRAIN_MAX, UPGRADE_DRAIN_TIMEOUT,
};
use crate::process::health::Progress;
use crate::process::pages;
use crate::socket::BoundListener;
use crate::{memory, telemetry};

pub(super) struct GatewayProcess {
    /// By what it runs: replaced by a reload.
    pub(super) file: Arc<ArcSwap<LoadedConfig>>,
    pub(super) state: Progress,
    pub(super) bound: Listeners,
    pub(super) routes: ClusterRoutes,
    pub(super) gateway: ControlPlane,
    pub(super) threads: Workers,
    pub(super) upgrade: HotRestart,
    drain: Drain,
    /// What only one process of a gateway has: the state folder, health and metrics.
    exclusive: Option<ExclusiveResources>,
    admin: Option<AbortOnDrop<()>>,
    orders: mpsc::Receiver<AdminCommand>,
    desk: AdminState,
    /// Notifies the service manager that the gateway is alive.
    watchdog_task: Option<AbortOnDrop<()>>,
    _records: AbortOnDrop<()>,
}

struct ExclusiveResources {
    _lock: Option<Lock>,
    _ops: Option<AbortOnDrop<()>>,
}

impl GatewayProcess {
    /// Does everything but to accept: what can fail fails here, and what takes time takes it here.
    pub(super) async fn prepare(start: BoundConfig, supervised: bool) -> Result<Self, Error> {
        let BoundConfig {
            file,
            routes,
            config,
            bound,
        } = start;
        memory::limit_to(config.memory_max);
        if config.require_hybrid_key_exchange {
            net::tls::KeyExchange::HybridRequired.set_for_process();
        }
        let mut gateway = control_plane::prepare(&config).await?;
        let drain = Drain::default();
        let watchdog = Watchdog::new(sys::notify::watchdog(), Workers::total(config.threads));
        let threads = Workers::start(config.threads, &drain, &watchdog)
            .map_err(|error| internal("a data thread cannot be started", error))?;
        let watchdog_task = sys::task::spawn("watchdog", async move {
            watchdog
                .notify_loop(|| log_notify_error(sys::notify::alive()))
                .await;
        });
        gateway.start()?;
        let (sender, orders) = mpsc::channel(ADMIN_COMMANDS_MAX);
        let file = Arc::new(ArcSwap::from_pointee(file));
        let state = gateway.health().progress().clone();
        let desk = AdminState {
            file: Arc::clone(&file),
            health: gateway.health().clone(),
            device_table: gateway.device_table(),
            local_orders: gateway.follow_local_orders(&config.state_dir),
            cores: gateway.cores(),
            routes: routes.outcome(),
            reporting: gateway.reporting_status(),
            since: sys::clock::monotonic(),
            drain: drain.clone(),
            orders: sender.clone(),
        };
        Ok(Self {
            file,
            state,
            bound,
            routes,
            gateway,
            threads,
            upgrade: HotRestart::new(supervised, sender),
            drain,
            exclusive: None,
            admin: None,
            orders,
            desk,
            watchdog_task: Some(AbortOnDrop(watchdog_task)),
            _records: spawn_owned("flow records", log_flows_loop()),
        })
    }

    /// Accepts, as the one process of this gateway that does.
    pub(super) async fn begin(&mut self, lock: Option<Lock>) -> Result<(), Error> {
        let listener = self.bound.ops.as_ref().map(BoundListener::try_clone);
        let serve = |listener| pages::serve(listener, self.gateway.health().clone());
        let ops = listener
            .map(|listener| listener.and_then(serve))
            .transpose();
        let ops = ops.map_err(|error| internal("the metrics port cannot be served", error))?;
        self.exclusive = Some(ExclusiveResources {
            _lock: lock,
            _ops: ops,
        });
        let state_dir = self.state_dir();
        self.gateway.acknowledge_orders(&state_dir);
        self.gateway.begin_local_orders(&self.desk.local_orders);
        self.accept().await?;
        self.routes
            .save_and_report(&state_dir, &self.desk.device_table, &self.desk.health);
        self.gateway
            .follow_routes(&state_dir, self.desk.orders.clone(), self.routes.outcome());
        if !self.upgrade.supervised {
            self.gateway.copy_settings(Arc::clone(&self.file));
        }
        match admin_server::serve(&state_dir, self.desk.clone()) {
            Ok(admin) => self.admin = Some(admin),
            // No reason to keep devices waiting.
            Err(error) => tracing::error!(%error,
                "the admin socket cannot be made; `ward gateway status` and related commands do \
                 not work"),
        }
        Ok(())
    }

    /// Lets the data threads accept for the routes of now.
    pub(super) async fn accept(&self) -> Result<(), Error> {
        let role = self.gateway.role.clone();
        let next = self
            .threads
            .prepare(role, &self.bound.data, &self.bound.ports);
        let next = next.map_err(|error| internal("the listeners cannot be shared", error))?;
        self.threads.apply(next).await;
        Ok(())
    }

    /// Stops the data threads from accepting, for as long as it takes: new connections wait.
    pub(super) async fn pause_accepting(&self) {
        // Without listeners there is nothing that can fail.
        if let Ok(next) =
            self.threads
                .prepare(self.gateway.role.without_routes(), &[], &Default::default())
        {
            self.threads.apply(next).await;
        }
    }

    /// Gives up what only one process has.
    pub(super) fn release_exclusive(&mut self) {
        self.gateway.release_exclusive();
        self.exclusive = None;
    }

    /// Takes orders until it is to stop, then drains.
    pub(super) async fn run(mut self, stop: impl Future<Output = Stopped>) -> Result<(), Error> {
        let mut stop = pin!(stop);
        let mut prepared = pin!(self.gateway.started());
        let mut is_prepared = false;
        let mut hangup = signal(SignalKind::hangup())
            .map_err(|error| internal("SIGHUP cannot be handled", error))?;
        let within = loop {
            let order = tokio::select! {
                stopped = &mut stop => {
                    stopped.map_err(|error| internal("the stop signal cannot be handled", error))?;
                    break self.stopping();
                }
                () = &mut prepared, if !is_prepared => {
                    is_prepared = true;
                    self.ready();
                    continue;
                }
                // What came of it is in the log.
                _ = hangup.recv() => AdminCommand::Reload(tokio::sync::oneshot::channel().0),
                Some(order) = self.orders.recv() => order,
            };
            // A signal to stop is handled meanwhile, too.
            tokio::select! {
                then = self.execute(order) => match then {
                    NextAction::Serve => {}
                    NextAction::Outlive(within) => {
                        self.drain_after_handoff(within, &mut stop).await;
                        break Duration::ZERO;
                    }
                    NextAction::End(within) => break within,
                },
                stopped = &mut stop => {
                    stopped.map_err(|error| internal("the stop signal cannot be handled", error))?;
                    break self.stopping();
                }
            }
        };
        self.end(within).await
    }

    async fn execute(&mut self, order: AdminCommand) -> NextAction {
        match order {
            // The receiver may have been dropped.
            AdminCommand::Reload(reply) => drop(reply.send(self.reload().await)),
            AdminCommand::Drain(within, reply) => {
                tracing::info!("draining; the process stays until it is stopped");
                self.stop_accepting();
                let drain = self.drain.clone();
                // Owned by the runtime; ends within that time.
                sys::task::spawn("drain", async move {
                    drop(reply.send(Ok(drain.finished(within).await)));
                });
            }
            AdminCommand::Upgrade(within, reply) => self.start_successor(within, reply).await,
            AdminCommand::Routes(event) => self.update_routes(event).await,
            AdminCommand::SendListeners(stream) => self.send_listeners(stream),
            AdminCommand::HandOff(stream) => return self.hand_off(stream).await,
        }
        NextAction::Serve
    }

    fn ready(&self) {
        if !self.state.is_stopping() {
            self.state.ready();
            log_notify_error(sys::notify::ready());
            tracing::info!("ready");
        }
    }

    /// Reports that it is stopping on request. Returns how long flows may continue.
    fn stopping(&self) -> Duration {
        log_notify_error(sys::notify::stopping());
        tracing::info!("draining");
        self.drain_timeout()
    }

    fn stop_accepting(&mut self) {
        self.state.stopping();
        self.drain.start();
        self.bound.close();
    }

    /// Accepts no more commands. The senders of those that are not executed yet get an error.
    fn refuse_orders(&mut self) {
        self.orders.close();
        while self.orders.try_recv().is_ok() {}
    }

    /// Lets flows continue next to the process that has taken over.
    async fn drain_after_handoff(&mut self, within: Duration, stop: impl Future<Output = Stopped>) {
        self.stop_accepting();
        // A port that this process still had could not be bound by the next but one.
        self.bound.ops = None;
        self.refuse_orders();
        // The successor notifies the service manager, which expects nothing more of this process.
        self.watchdog_task = None;
        tracing::info!(
            flows = registry::count(),
            within_s = within.as_secs(),
            "successor accepts connections; draining this process"
        );
        let ended = async {
            // Edges that have not noticed yet that nothing more is accepted here are still served.
            tokio::time::sleep(HANDOFF_DRAIN_MIN).await;
            self.drain.finished(within).await
        };
        tokio::select! {
            _ = ended => {}
            // As long as this process runs, the service manager starts no other.
            () = self.upgrade.abandoned.notified() => tracing::error!(
                "the successor has ended; ending this process, too, so that the gateway is \
                    started again"
            ),
            // The deadline of a stop counts from now on.
            _ = stop => drop(self.drain.finished(self.drain_timeout()).await),
        }
    }

    /// Ends, once its flows have, or `within` has elapsed.
    async fn end(mut self, within: Duration) -> Result<(), Error> {
        // First, since from here on no process accepts until this one has closed its archive.
        self.gateway.prepare_close().await;
        self.stop_accepting();
        self.refuse_orders();
        let left = self.drain.finished(within).await;
        if left > 0 {
            tracing::warn!(
                flows = left,
                "flows were still open at the end of the drain; resetting them"
            );
        }
        let own_socket = crate::admin::draining_socket(&self.state_dir());
        self.threads.stop();
        self.gateway.close().await;
        // There is one only after an upgrade.
        std::fs::remove_file(own_socket).unwrap_or_default();
        drop(self.exclusive);
        // Last: a process may wait for the end of this one.
        self.upgrade.end();
        Ok(())
    }

    pub(super) fn state_dir(&self) -> PathBuf {
        self.file.load().meant.state_dir.clone()
    }

    pub(super) fn drain_timeout(&self) -> Duration {
        self.file.load().meant.drain
    }
}

/// What comes of waiting for the end.
type Stopped = std::io::Result<()>;

async fn log_flows_loop() {
    loop {
        tokio::time::sleep(FLOW_RECORD_SWEEP).await;
        registry::log_long_lived();
        telemetry::memory();
    }
}

/// What the new process says once everything that takes time is done.
pub(super) const PREPARED: u8 = b'p';
/// What the old one says once it accepts nothing more, and acknowledges nothing.
pub(super) const YOURS: u8 = b'y';
/// What the new one says once it accepts.
pub(super) const SERVING: u8 = b's';

/// What is known of a process that is to take over.
pub(super) struct HotRestart {
    supervised: bool,
    /// Where its program is: the file may be another by the time that it is started.
    program: Option<PathBuf>,
    /// How long flows may continue.
    within: Duration,
    orders: mpsc::Sender<AdminCommand>,
    /// Hands over the listeners, and waits for the process.
    successor: Option<AbortOnDrop<()>>,
    /// It has taken over, or does as soon as this process has ended.
    over: watch::Sender<bool>,
    /// It had, and has ended without a successor of its own.
    pub(super) abandoned: Arc<Notify>,
    /// It waits for the end of this process, which closes this connection.
    waiting: Option<UnixStream>,
}

impl HotRestart {
    pub(super) fn new(supervised: bool, orders: mpsc::Sender<AdminCommand>) -> Self {
        Self {
            supervised,
            program: sys::program::path().map(Path::to_path_buf),
            within: UPGRADE_DRAIN_TIMEOUT,
            orders,
            successor: None,
            over: watch::Sender::new(false),
            abandoned: Arc::default(),
            waiting: None,
        }
    }

    /// Whether a process has the listeners and may take over at any moment.
    pub(super) fn is_in_progress(&self) -> bool {
        let successor = self.successor.as_ref();
        successor.is_some_and(|successor| !successor.0.is_finished())
    }

    /// Lets a successor start that waits for the end of this process. Until now this process has
    /// sent the watchdog's notifications: the successor sends none while it waits.
    pub(super) fn end(self) {
        if let Some(successor) = self.waiting {
            succeeded_by(&successor);
        }
    }
}

impl GatewayProcess {
    /// Starts this program again; the new process then requests the listeners by itself.
    pub(super) async fn start_successor(&mut self, within: Duration, reply: AdminReply<u32>) {
        let mut child = match self.may_upgrade().await.and_then(|program| start(&program)) {
            Ok(child) => child,
            Err(error) => return drop(reply.send(Err(error))),
        };
        self.upgrade.within = within.min(UPGRADE_DRAIN_MAX);
        tracing::info!(
            pid = child.id(),
            "upgrade started: a new process of the program runs"
        );
        let over = self.upgrade.over.subscribe();
        let state_dir = self.state_dir();
        let abandoned = Arc::clone(&self.upgrade.abandoned);
        // Owned by the runtime; ends with the new process, or with this one.
        sys::task::spawn("upgrade", async move {
            let taken = takes_over(&mut child, over).await;
            let is_over = taken.is_ok();
            drop(reply.send(taken));
            // The service manager does not notice its end: it is this process's child.
            if is_over && child.wait().await.is_ok() && !lock::is_running(&state_dir) {
                abandoned.notify_one();
            }
        });
    }

    async fn may_upgrade(&self) -> Result<PathBuf, Error> {
        let refusal = if self.upgrade.supervised {
            "its supervisor would start another process: stop `ward up`, and start it with the \
                new program"
        } else if std::process::id() == 1 {
            "a container ends with its first process: start another container"
        } else if self.state.is_stopping() {
            "the gateway is draining: start it again"
        } else if self.upgrade.is_in_progress() {
            "an upgrade is under way already"
        } else {
            self.check_file().await?;
            let program = self.upgrade.program.clone();
            return program.ok_or_else(|| Error::new(Reason::Internal, "its program is not known"));
        };
        Err(Error::new(Reason::InvalidArgument, refusal))
    }

    /// The new process reads the file again. What this one has acknowledged is saved for the
    /// devices of its own settings, so they must be the same.
    async fn check_file(&self) -> Result<(), Error> {
        let now = self.file.load_full();
        let changes = tokio::task::spawn_blocking(move || {
            let next = LoadedConfig::load(now.path())?;
            Ok::<_, ConfigErrors>(now.changes(&next))
        });
        let refusal = match changes.await {
            Ok(Ok(changes)) if changes.is_empty() => return Ok(()),
            Ok(Ok(_)) => {
                "the settings file has changed: reload it first, or restart the gateway".to_owned()
            }
            Ok(Err(problems)) => problems.to_string(),
            Err(error) => error.to_string(),
        };
        Err(Error::new(Reason::InvalidArgument, refusal))
    }

    /// Gives the process at the other end the listeners, and waits until it is prepared. This one
    /// accepts as before meanwhile.
    pub(super) fn send_listeners(&mut self, mut stream: UnixStream) {
        if self.state.is_stopping() || self.upgrade.is_in_progress() {
            return tracing::warn!("take-over refused: another process is taking over already");
        }
        let listeners = match self.bound.hand_over() {
            Ok(listeners) => listeners,
            Err(error) => return tracing::error!("{error}"),
        };
        let orders = self.upgrade.orders.clone();
        let wait = async move {
            let prepared = async {
                fd_passing::send(&stream, &listeners).await?;
                drop(listeners);
                stream.read_u8().await
            };
            match timeout(TAKE_OVER_TIMEOUT, prepared).await {
                Ok(Ok(PREPARED)) => drop(orders.send(AdminCommand::HandOff(stream)).await),
                Ok(_) | Err(_) => {
                    tracing::warn!("the new process did not get ready in time; this one continues");
                }
            }
        };
        self.upgrade.successor = Some(spawn_owned("successor", wait));
    }

    /// Lets the new process accept. Where that does not come about, this one does again.
    pub(super) async fn hand_off(&mut self, mut stream: UnixStream) -> NextAction {
        if self.gateway.archives() {
            tracing::info!("successor takes over once the archive is closed");
            // An archive has one writer: the new process begins when this one has ended.
            self.upgrade.waiting = Some(stream);
            self.upgrade.over.send_replace(true);
            // At least as long as it takes to answer the command.
            return NextAction::End(self.drain_timeout().max(HANDOFF_DRAIN_MIN));
        }
        self.pause_accepting().await;
        self.release_exclusive();
        let state_dir = self.state_dir();
        let renamed = draining_socket(&state_dir);
        let taken = async {
            // By that name it is found for as long as it runs.
            std::fs::rename(state_dir.join(SOCKET), &renamed)?;
            stream.write_u8(YOURS).await?;
            stream.read_u8().await
        };
        let taken = timeout(SWITCH_TIMEOUT, taken).await;
        if !matches!(taken, Ok(Ok(SERVING)))
            // A process that has the lock accepts, even if its message was lost.
            && let Ok(lock) = lock::take(&state_dir)
        {
            tracing::error!("the new process did not accept connections; this one continues");
            std::fs::remove_file(renamed).unwrap_or_default();
            return self.resume_accepting(lock).await;
        }
        succeeded_by(&stream);
        self.upgrade.over.send_replace(true);
        NextAction::Outlive(self.upgrade.within)
    }

    async fn resume_accepting(&mut self, lock: Option<Lock>) -> NextAction {
        self.gateway.renew_device_certificates();
        match self.begin(lock).await {
            Ok(()) => NextAction::Serve,
            Err(error) => {
                tracing::error!("this process cannot accept connections again and ends: {error}");
                NextAction::End(self.drain_timeout())
            }
        }
    }
}

/// Notifies the service manager that the process at the other end is the gateway from now on.
fn succeeded_by(successor: &UnixStream) {
    if let Some(pid) = successor.peer_cred().ok().and_then(|peer| peer.pid()) {
        // The new process has the watchdog's whole time for its first notification.
        log_notify_error(sys::notify::alive());
        log_notify_error(sys::notify::main_process(pid));
    }
}

/// Waits until this process has taken over, and answers its id.
async fn takes_over(child: &mut Child, mut over: watch::Receiver<bool>) -> Result<u32, Error> {
    let pid = child.id().unwrap_or(0);
    tokio::select! {
        Ok(_) = over.wait_for(|&over| over) => Ok(pid),
        ended = child.wait() => {
            let how = ended.map_or_else(|error| error.to_string(), |how| how.to_string());
            let message = format!(
                "the new process did not take over ({how}), and this one continues; the log has \
                    its last message"
            );
            Err(Error::new(Reason::Unavailable, message))
        }
    }
}

/// Starts the program as this process was started, to take over from it.
fn start(program: &Path) -> Result<Child, Error> {
    let take_over = OsString::from(TAKE_OVER);
    let arguments = std::env::args_os().skip(1);
    let arguments = arguments.filter(|argument| *argument != take_over);
    let started = Command::new(program)
        .args(arguments)
        .arg(&take_over)
        .stdin(Stdio::null())
        // It names this process; without it, the watchdog accepts every process.
        .env_remove("WATCHDOG_PID")
        .spawn();
    started.map_err(|error| {
        let message = format!("{} cannot be started: {error}", program.display());
        Error::new(Reason::Internal, message).with_source(error)
    })
}

/// The argument by which a gateway takes over, of both programs.
const TAKE_OVER: &str = "--take-over";
