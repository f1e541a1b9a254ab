//! Serves the admin socket, on the control runtime. Read-only requests are answered here; those
//! that change the gateway go to its own task as an [`AdminCommand`], one after the other.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use common::error::Error;
use common::generation::Generation;
use common::reason::Reason;
use serde::Serialize;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use sys::task::AbortOnDrop;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::timeout;

use super::cluster_routes::{Outcome, RouteEvent};
use super::control_plane::{LocalOrderFollower, SharedStatus};
use super::draining::CHECK_INTERVAL;
use crate::admin::{self, AdminResponse, MemoryState, PlainTextOrder, Request, SOCKET, Status};
use crate::admission::{DeviceTable, OrderId};
use crate::config::{ConfigDiff, LoadedConfig, RoleConfig};
use crate::drain::Drain;
use crate::edge::HealthChecker;
use crate::flow::registry;
use crate::limits::{
    ACCEPT_PAUSE, ADMIN_CONNECTIONS_MAX, ADMIN_REQUEST_BYTES_MAX, ADMIN_REQUEST_TIMEOUT,
    PREDECESSOR_TIMEOUT,
};
use crate::memory;
use crate::process::health::Health;

pub(super) enum AdminCommand {
    Reload(AdminReply<ConfigDiff>),
    /// Accept nothing more; the reply is how many flows are left in the end.
    Drain(Duration, AdminReply<usize>),
    /// Start the program again as a successor; flows may continue for this time.
    Upgrade(Duration, AdminReply<u32>),
    /// Hand the listeners over to the process at the other end.
    SendListeners(UnixStream),
    /// That process is prepared: let it accept.
    HandOff(UnixStream),
    /// Apply the routes and services of the cluster.
    Routes(RouteEvent),
}

impl From<RouteEvent> for AdminCommand {
    fn from(event: RouteEvent) -> Self {
        Self::Routes(event)
    }
}

pub(super) type AdminReply<T> = oneshot::Sender<Result<T, Error>>;

#[derive(Clone)]
pub(super) struct AdminState {
    pub(super) file: Arc<ArcSwap<LoadedConfig>>,
    pub(super) health: Health,
    pub(super) device_table: DeviceTable,
    pub(super) local_orders: Arc<LocalOrderFollower>,
    pub(super) cores: HealthChecker,
    pub(super) routes: watch::Receiver<Arc<Outcome>>,
    pub(super) reporting: SharedStatus,
    pub(super) since: Instant,
    pub(super) drain: Drain,
    pub(super) orders: mpsc::Sender<AdminCommand>,
}

/// Serves until the task is dropped. The socket takes the place of one that was there.
pub(super) fn serve(state_dir: &Path, admin_state: AdminState) -> io::Result<AbortOnDrop<()>> {
    let listener = bind(state_dir)?;
    let permits = Arc::new(Semaphore::new(ADMIN_CONNECTIONS_MAX));
    Ok(AbortOnDrop(sys::task::spawn("admin", async move {
        // The places are never closed.
        while let Ok(permit) = Arc::clone(&permits).acquire_owned().await {
            let stream = match listener.accept().await {
                Ok((stream, _)) => stream,
                Err(error) => {
                    static FAILED: Repeats<()> = Repeats::new(1, REPEATED_LINE_PERIOD);
                    if let Some(Line { left_out }) = FAILED.next(()) {
                        tracing::warn!(%error, left_out,
                            "connection on the admin socket not accepted");
                    }
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };
            let admin_state = admin_state.clone();
            // Owned by the runtime; ends with its answer, or with the gateway.
            sys::task::spawn("admin request", async move {
                if let Err(error) = admin_state.serve(stream).await {
                    tracing::warn!(%error, "request on the admin socket not answered");
                }
                drop(permit);
            });
        }
    })))
}

fn bind(state_dir: &Path) -> io::Result<UnixListener> {
    sys::file::create_dirs(state_dir, 0o700)?;
    sys::unix_socket::bind_private(&state_dir.join(SOCKET))
}

impl AdminState {
    async fn serve(self, mut stream: UnixStream) -> io::Result<()> {
        // A user who connected before the mode was set, or since it was changed.
        let peer = stream.peer_cred()?.uid();
        if ![0, rustix::process::geteuid().as_raw()].contains(&peer) {
            let problem = format!("user {peer} may not use this socket");
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, problem));
        }
        let request = timeout(ADMIN_REQUEST_TIMEOUT, read_request(&mut stream)).await??;
        let mut unanswered = None;
        let answer = match request {
            Request::Status => done(self.status()),
            Request::Flows => {
                let all = tokio::task::spawn_blocking(|| done(registry::all()));
                all.await.map_err(io::Error::other)?
            }
            Request::Settings => done(self.file.load().raw().to_string()),
            Request::Obeys { device, epoch } => {
                done(self.obeys(Generation::FIRST, &device, epoch).await)
            }
            Request::EnforcesIn {
                generation,
                device,
                epoch,
            } => done(
                self.obeys(Generation::new(generation), &device, epoch)
                    .await,
            ),
            Request::ApplyLocalOrders => match self.local_orders.apply_now().await {
                Ok(applied) => done(applied),
                Err(error) => refused(&error),
            },
            Request::Reload { file } => match self.is_own(&file) {
                Ok(()) => self.run_command(AdminCommand::Reload).await,
                Err(error) => refused(&error),
            },
            Request::Drain { within_s } => {
                let within = Duration::from_secs(within_s);
                self.run_command(|reply| AdminCommand::Drain(within, reply))
                    .await
            }
            Request::Upgrade { within_s } => {
                // This process ends behind its answer.
                unanswered = Some(self.drain.track());
                let within = Duration::from_secs(within_s);
                self.run_command(|reply| AdminCommand::Upgrade(within, reply))
                    .await
            }
            Request::TakeOver => {
                let order = AdminCommand::SendListeners(stream);
                return self.orders.send(order).await.map_err(|_| {
                    io::Error::other("another process has taken over already, or this one ends")
                });
            }
        };
        stream.write_all(&answer?).await?;
        drop(unanswered);
        Ok(())
    }

    fn status(&self) -> Status {
        let file = self.file.load();
        let now = self.health.check();
        let until = self.device_table.lease().until().unwrap_or_default();
        let role = match &file.meant.role {
            RoleConfig::Edge(_) => "edge",
            RoleConfig::Core(_) => "core",
        };
        Status {
            id: file.meant.id.to_string(),
            role: role.to_owned(),
            version: common::version::VERSION.to_owned(),
            program_replaced: sys::program::is_replaced(),
            rules_process: self.health.rules_program(),
            process: std::process::id(),
            state: now.state.to_string(),
            file: file.path().to_owned(),
            running_s: self.since.elapsed().as_secs(),
            flows: registry::count(),
            plain_flows: registry::plain_count(),
            plain_text_orders: self.plain_text_orders(&file.meant.role),
            lease_s: until.saturating_sub(sys::clock::boottime()).as_secs(),
            cores: self.cores.states(),
            memory: self.memory(),
            devices: now.devices,
            faults: now.faults,
            readiness: Some(now.readiness),
            time_left: now.time_left,
            group: self.device_table.group(),
            floating: self.health.floating_addresses(),
            disks: self.health.disks(),
            devices_without_payloads: self.health.devices_without_payloads().to_vec(),
            local_orders: self.local_orders.in_force(),
            local_orders_error: self.local_orders.error(),
            cluster_routes: self.routes.borrow().state(&self.health),
            reporting: self.reporting.load().as_ref().map(|it| it.status()),
        }
    }

    /// A gateway also gets the orders for devices of other edges.
    fn plain_text_orders(&self, role: &RoleConfig) -> Vec<PlainTextOrder> {
        if matches!(role, RoleConfig::Core(_)) {
            return Vec::new();
        }

        let routed = self.health.routed_devices();
        let mut orders = self.device_table.plain_text_orders();
        orders.retain(|order| routed.iter().any(|id| id.as_str() == order.device));
        orders
    }

    fn memory(&self) -> MemoryState {
        let greediest = self.device_table.largest_memory_user();
        MemoryState {
            bytes: memory::taken(),
            max_bytes: memory::limit(),
            device: greediest.as_ref().map(|(device, _)| device.to_string()),
            device_bytes: greediest.map_or(0, |(_, bytes)| bytes),
        }
    }

    /// Waits a moment for an order to be enforced: this process receives it from the KMS by itself.
    async fn obeys(&self, generation: Generation, device: &str, epoch: u64) -> bool {
        let Ok(device) = device.parse() else {
            return false;
        };
        let order = OrderId {
            device,
            generation,
            epoch,
        };
        let obeyed = async {
            while !self.device_table.is_enforced(&order) {
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
        };
        timeout(PREDECESSOR_TIMEOUT, obeyed).await.is_ok()
    }

    /// Another file would be in force until the next start only.
    fn is_own(&self, requested: &Path) -> Result<(), Error> {
        let file = self.file.load();
        let [canonical, own] = [requested, file.path()].map(std::fs::canonicalize);
        if canonical.ok() == own.ok() {
            return Ok(());
        }
        let message = format!(
            "this gateway uses {}: change that file, and reload it; `ward gateway diff` compares \
                another one with it",
            file.path().display()
        );
        Err(Error::new(Reason::InvalidArgument, message))
    }

    async fn run_command<T: Serialize>(
        &self,
        order: impl FnOnce(AdminReply<T>) -> AdminCommand,
    ) -> io::Result<Vec<u8>> {
        let (reply, answer) = oneshot::channel();
        // When the command is not accepted, there is no reply.
        drop(self.orders.send(order(reply)).await);
        match answer.await {
            Ok(Ok(value)) => done(value),
            Ok(Err(error)) => refused(&error),
            Err(_) => {
                let message = "this process is ending: repeat the command for its successor, or \
                    start a gateway";
                refused(&Error::new(Reason::Unavailable, message))
            }
        }
    }
}

/// Reads one line: nothing comes behind it before it is answered.
async fn read_request(stream: &mut UnixStream) -> io::Result<Request> {
    let mut line = Vec::new();
    while !line.ends_with(b"\n") {
        if line.len() > ADMIN_REQUEST_BYTES_MAX {
            return Err(io::Error::other("a request is too long"));
        }
        if stream.read_buf(&mut line).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    admin::read(&line)
}

fn done(value: impl Serialize) -> io::Result<Vec<u8>> {
    admin::line(&AdminResponse::Done(value))
}

/// As the user of the command sees it, and the log.
pub(super) fn refused(error: &Error) -> io::Result<Vec<u8>> {
    admin::line(&AdminResponse::<()>::Refused {
        reason: error.reason().to_string(),
        sentence: sys::terminal::chain(error),
    })
}

#[cfg(test)]
mod tests {
    use sys::unix_socket::SocketPath;

    use super::*;

    // Mutation: the folder's descriptor is closed before the socket is bound by it.
    #[tokio::test]
    async fn the_socket_works_in_a_folder_with_a_long_path() {
        let dir = tempfile::tempdir().unwrap();
        for bytes in [1, 40, 60, 80, 100, 200] {
            let folder = dir.path().join("x".repeat(bytes));
            let listener = bind(&folder).unwrap();
            let socket = folder.join(SOCKET);
            let connected = UnixStream::connect(SocketPath::of(&socket).unwrap().path()).await;
            assert!(
                connected.is_ok() && listener.accept().await.is_ok(),
                "{bytes}"
            );
        }
    }
}
