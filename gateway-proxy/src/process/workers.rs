//! The data threads: one current-thread runtime each. Those for messages all accept from the same
//! listeners; those for bulk only run the flows that move to them (ADR 0100).
//!
//! What they accept for can be replaced. That goes in two steps: first everything that may fail,
//! and then each thread goes over between two of its turns.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::sync::{Arc, RwLock};
use std::thread::JoinHandle;

use futures::future::join_all;
use sys::task::AbortOnDrop;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};

use super::control_plane::DataPlane;
use super::spawn_owned;
use super::watchdog::Watchdog;
use crate::buffers;
use crate::core;
use crate::drain::Drain;
use crate::edge::{EdgeWorker, RouteContext};
use crate::limits::WORKER_UPDATE_TIMEOUT;
use crate::socket::listener::Listener;
use crate::socket::udp::PortReader;
use crate::socket::{BoundListener, Ports};
use crate::threads::{self, DataThread, ThreadKind};

pub(super) struct Workers {
    stop: watch::Sender<bool>,
    /// Those that accept.
    threads: Vec<Worker>,
    /// Of both kinds.
    handles: Vec<JoinHandle<()>>,
}

struct Worker {
    runtime: Handle,
    updates: mpsc::Sender<WorkerUpdate>,
}

/// What the threads share.
#[derive(Clone)]
struct ThreadContext {
    /// Set once, when all have started.
    all: watch::Receiver<Vec<Arc<DataThread>>>,
    stopped: watch::Receiver<bool>,
    watchdog: Watchdog,
    /// Each holds it for reading while it runs tasks. Unlike a barrier, a panic releases it.
    running: Arc<RwLock<()>>,
}

/// What a thread accepts for from now on.
struct WorkerUpdate {
    role: DataPlane,
    listeners: ThreadListeners,
    taken: oneshot::Sender<()>,
}

/// What all threads are about to accept for. Nothing of it can fail any more.
pub(super) struct PreparedUpdate {
    role: DataPlane,
    listeners: Vec<ThreadListeners>,
}

struct ThreadListeners {
    /// In the role's order.
    tcp: Vec<Listener>,
    /// Each port is read by one of the threads.
    udp: HashMap<SocketAddr, PortReader>,
}

impl Workers {
    /// How many threads [`start`](Self::start) starts.
    pub(super) fn total(count: NonZeroUsize) -> NonZeroUsize {
        count.saturating_add(count.get())
    }

    /// Starts as many threads of each kind; nothing is accepted yet.
    pub(super) fn start(
        count: NonZeroUsize,
        drain: &Drain,
        watchdog: &Watchdog,
    ) -> io::Result<Self> {
        let (stop, stopped) = watch::channel(false);
        let (started, all) = watch::channel(Vec::new());
        let context = ThreadContext {
            all,
            stopped,
            watchdog: watchdog.clone(),
            running: Arc::default(),
        };

        let mut threads = Vec::new();
        let mut handles = Vec::new();
        let mut all = Vec::new();
        for number in 0..count.get() {
            let (updates, updates_received) = mpsc::channel(1);
            let drain = drain.clone();
            let work = async move || serve(updates_received, drain).await;
            let (runtime, handle) = context.spawn(format!("data-{number}"), all.len(), work)?;
            all.push(DataThread::new(ThreadKind::Messages, runtime.clone()));
            handles.push(handle);
            threads.push(Worker { runtime, updates });

            let name = format!("bulk-{number}");
            let (runtime, handle) = context.spawn(name, all.len(), serve_bulk)?;
            all.push(DataThread::new(ThreadKind::Bulk, runtime));
            handles.push(handle);
        }
        started.send_replace(all);

        Ok(Self {
            stop,
            threads,
            handles,
        })
    }

    /// Gives each thread descriptors of its own for the listeners, which are in the role's order.
    ///
    /// # Errors
    /// There are no more descriptors. Nothing has changed.
    pub(super) fn prepare(
        &self,
        role: DataPlane,
        listeners: &[(SocketAddr, BoundListener)],
        ports: &Ports,
    ) -> io::Result<PreparedUpdate> {
        let of_thread = |(number, thread): (usize, &Worker)| -> io::Result<ThreadListeners> {
            // They belong to that thread's runtime from now on.
            let _inside = thread.runtime.enter();
            let each = listeners.iter();
            let tcp = each.map(|(_, listening)| Listener::new(listening.try_clone()?));
            let own = ports.values().skip(number).step_by(self.threads.len());
            let udp = own.map(|port| PortReader::new(port).map(|it| (port.address(), it)));
            Ok(ThreadListeners {
                tcp: tcp.collect::<io::Result<_>>()?,
                udp: udp.collect::<io::Result<_>>()?,
            })
        };
        let listeners = self.threads.iter().enumerate().map(of_thread);
        Ok(PreparedUpdate {
            listeners: listeners.collect::<io::Result<_>>()?,
            role,
        })
    }

    /// Has every thread apply the update. When this returns, nothing is accepted for the former
    /// routes any more; flows that were accepted continue.
    pub(super) async fn apply(&self, next: PreparedUpdate) {
        let PreparedUpdate { role, listeners } = next;
        let turns = self.threads.iter().zip(listeners);
        let turns = turns.map(async |(thread, listeners)| {
            let (taken, answer) = oneshot::channel();
            let update = WorkerUpdate {
                role: role.clone(),
                listeners,
                taken,
            };
            thread.updates.send(update).await.is_ok() && answer.await.is_ok()
        });
        match tokio::time::timeout(WORKER_UPDATE_TIMEOUT, join_all(turns)).await {
            Ok(turned) if turned.iter().all(|&turned| turned) => {}
            Ok(_) | Err(_) => tracing::error!(
                "a data thread did not apply the new configuration \
                in time"
            ),
        }
    }

    /// Ends the threads and whatever still runs on them.
    pub(super) fn stop(self) {
        self.stop.send_replace(true);
        for handle in self.handles {
            if handle.join().is_err() {
                tracing::error!("a data thread panicked");
            }
        }
    }
}

impl ThreadContext {
    /// Starts the thread that has this index among all.
    fn spawn(
        &self,
        name: String,
        index: usize,
        work: impl AsyncFnOnce() + Send + 'static,
    ) -> io::Result<(Handle, JoinHandle<()>)> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let handle = runtime.handle().clone();
        let mut context = self.clone();
        let running = Arc::clone(&self.running);

        let thread = std::thread::Builder::new().name(name).spawn(move || {
            let own_share = running.read();
            runtime.block_on(context.run(index, work()));
            drop(own_share);

            // Waits for the other threads: their flows may still poll timers of this runtime.
            drop(running.write());
            // This drops the flows that are left, which resets their local connections.
            drop(runtime);
        })?;
        Ok((handle, thread))
    }

    async fn run(&mut self, index: usize, work: impl Future<Output = ()>) {
        if self.all.changed().await.is_err() {
            // Another thread could not be started.
            return;
        }
        threads::register(self.all.borrow().clone(), index);

        tokio::select! {
            () = work => {}
            () = self.watchdog.count(index) => {}
            () = buffers::wipe_loop(index == 0) => {}
            _ = self.stopped.wait_for(|&stopped| stopped) => {}
        }
    }
}

/// A thread for bulk: it has no work but the flows that move to it.
async fn serve_bulk() {
    if let Err(error) = sys::scheduling::set_batch() {
        tracing::debug!(%error, "a thread for large transfers has the default scheduling policy");
    }
    std::future::pending().await
}

/// A thread for messages: accepts for one configuration until the next one comes.
async fn serve(mut updates: mpsc::Receiver<WorkerUpdate>, drain: Drain) {
    let mut worker = None;
    let mut accepting: Vec<AbortOnDrop<()>> = Vec::new();
    while let Some(update) = updates.recv().await {
        let next = accept_for(update.role, update.listeners, &mut worker, &drain);
        for mut former in std::mem::replace(&mut accepting, next) {
            // It is blocked where it waits for a connection: none is lost with it.
            former.0.abort();
            if let Err(error) = (&mut former.0).await
                && error.is_panic()
            {
                tracing::error!("a task that accepts connections panicked");
            }
        }
        // The caller may have stopped waiting.
        update.taken.send(()).unwrap_or_default();
    }
    // Nothing is accepted any more; the flows continue to their end.
    std::future::pending().await
}

fn accept_for(
    role: DataPlane,
    listeners: ThreadListeners,
    worker: &mut Option<EdgeWorker>,
    drain: &Drain,
) -> Vec<AbortOnDrop<()>> {
    let ThreadListeners {
        tcp: listeners,
        mut udp,
    } = listeners;
    match role {
        DataPlane::Edge {
            shared,
            edge_routes,
        } => {
            let by_listener = || edge_routes.routes.chunk_by(RouteContext::shares_listener);
            let ports = by_listener().filter_map(|routes| {
                let reader = udp.remove(&routes[0].udp_port()?)?;
                Some((routes.to_vec(), reader))
            });
            let ports = ports.collect();
            let routes = by_listener().filter(|routes| routes[0].udp_port().is_none());
            let routes = routes.map(<[_]>::to_vec).zip(listeners).collect();
            let worker = worker.get_or_insert_with(|| EdgeWorker::new(shared, drain.clone()));
            let accepting = worker.apply_routes(routes, ports, edge_routes.reverse);
            accepting
                .into_iter()
                .map(|it| spawn_owned("listener", it))
                .collect()
        }
        DataPlane::Core { shared, reverse } => {
            let mut listeners = listeners.into_iter();
            let tunnels = listeners.next();
            let tunnels = tunnels.map(|listener| {
                let accepting = core::serve(shared.clone(), listener, drain.clone());
                spawn_owned("listener", accepting)
            });
            let (ports, reverse): (Vec<_>, Vec<_>) =
                reverse.into_iter().partition(|it| it.protocol.is_udp());
            let ports = ports.into_iter().filter_map(|route| {
                let reader = udp.remove(&route.listen)?;
                let reading = core::listen_udp(shared.clone(), route, reader, drain.clone());
                Some(spawn_owned("listener", reading))
            });
            let reverse = reverse.into_iter().zip(listeners).map(|(route, listener)| {
                let accepting = core::listen(shared.clone(), route, listener, drain.clone());
                spawn_owned("listener", accepting)
            });
            tunnels.into_iter().chain(reverse).chain(ports).collect()
        }
    }
}
