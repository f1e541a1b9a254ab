//! The data threads: one current-thread runtime each, all accepting from the same listeners.
//! A flow lives and dies on one of them; only a server's connection towards a device is handed
//! over, to the thread that has the tunnel, before anything of it is read.
//!
//! What they accept for can be replaced. That goes in two steps: first everything that may fail,
//! and then each thread goes over between two of its turns.

use std::io;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::thread::JoinHandle;

use futures::future::join_all;
use sys::task::AbortOnDrop;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};

use super::control_plane::DataPlane;
use super::spawn_owned;
use super::watchdog::Watchdog;
use crate::core;
use crate::drain::Drain;
use crate::edge::{EdgeWorker, RouteContext};
use crate::limits::WORKER_UPDATE_TIMEOUT;
use crate::socket::BoundListener;
use crate::socket::listener::Listener;

pub(super) struct Workers {
    stop: watch::Sender<bool>,
    threads: Vec<Worker>,
}

struct Worker {
    runtime: Handle,
    updates: mpsc::Sender<WorkerUpdate>,
    thread: JoinHandle<()>,
}

/// What a thread accepts for from now on.
struct WorkerUpdate {
    role: DataPlane,
    listeners: Vec<Listener>,
    taken: oneshot::Sender<()>,
}

/// What all threads are about to accept for. Nothing of it can fail any more.
pub(super) struct PreparedUpdate {
    role: DataPlane,
    listeners: Vec<Vec<Listener>>,
}

impl Workers {
    /// Starts as many threads; nothing is accepted yet.
    pub(super) fn start(
        count: NonZeroUsize,
        drain: &Drain,
        watchdog: &Watchdog,
    ) -> io::Result<Self> {
        let (stop, stopped) = watch::channel(false);
        let mut threads = Vec::with_capacity(count.get());
        for number in 0..count.get() {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()?;
            let handle = runtime.handle().clone();
            let (updates, updates_received) = mpsc::channel(1);
            let (drain, mut stopped) = (drain.clone(), stopped.clone());
            let watchdog = watchdog.clone();
            let thread = std::thread::Builder::new().name(format!("data-{number}"));
            let thread = thread.spawn(move || {
                runtime.block_on(async {
                    tokio::select! {
                        () = serve(updates_received, drain) => {}
                        () = watchdog.count(number) => {}
                        _ = stopped.wait_for(|&stopped| stopped) => {}
                    }
                });
                // Dropping the runtime drops the flows that are left, which resets their local
                // connections.
            })?;
            threads.push(Worker {
                runtime: handle,
                updates,
                thread,
            });
        }
        Ok(Self { stop, threads })
    }

    /// Gives each thread descriptors of its own for the listeners, which are in the role's order.
    ///
    /// # Errors
    /// There are no more descriptors. Nothing has changed.
    pub(super) fn prepare(
        &self,
        role: DataPlane,
        listeners: &[(SocketAddr, BoundListener)],
    ) -> io::Result<PreparedUpdate> {
        let of_thread = |thread: &Worker| {
            // They belong to that thread's runtime from now on.
            let _inside = thread.runtime.enter();
            let each = listeners.iter();
            each.map(|(_, listening)| Listener::new(listening.try_clone()?))
                .collect()
        };
        let listeners = self.threads.iter().map(of_thread);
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
        for thread in self.threads {
            if thread.thread.join().is_err() {
                tracing::error!("a data thread panicked");
            }
        }
    }
}

/// One thread: accepts for a post until the next one comes.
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
    listeners: Vec<Listener>,
    worker: &mut Option<EdgeWorker>,
    drain: &Drain,
) -> Vec<AbortOnDrop<()>> {
    match role {
        DataPlane::Edge {
            shared,
            edge_routes,
        } => {
            let routes = edge_routes.routes.chunk_by(RouteContext::shares_listener);
            let routes = routes.map(<[_]>::to_vec).zip(listeners).collect();
            let worker = worker.get_or_insert_with(|| EdgeWorker::new(shared, drain.clone()));
            let accepting = worker.apply_routes(routes, edge_routes.reverse);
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
            let reverse = reverse.into_iter().zip(listeners).map(|(route, listener)| {
                let accepting = core::listen(shared.clone(), route, listener, drain.clone());
                spawn_owned("listener", accepting)
            });
            tunnels.into_iter().chain(reverse).collect()
        }
    }
}
