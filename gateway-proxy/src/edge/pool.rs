//! One device's idle tunnels to one core, on one data thread. A device that connects for every
//! message pays for one handshake; a warm spare hides the first one. Only the edge closes idle
//! tunnels.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use common::ids::DeviceId;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;

use super::core_health::{CoreHealth, HealthRank, Ping, recovery_delay_of};
use super::credentials::{Credentials, DeviceTls};
use super::dial::{DialError, dial};
use crate::config::Core;
use crate::drain::Drain;
use crate::limits::{
    DIALS_PER_DEVICE_MAX, IDLE_TUNNEL_AGE_MAX, IDLE_TUNNELS_PER_DEVICE_MAX, POOL_SWEEP_INTERVAL,
    WARM_SPARE_AGE_MAX,
};
use crate::socket::fd_pressure;
use crate::timeouts::Timeouts;
use crate::tunnel::handshake::HandshakeError;
use crate::tunnel::{Tunnel, TunnelError};

/// How one device reaches one core; shared by its routes and by every data thread.
pub struct CoreConnector {
    credentials: Credentials,
    health: Arc<CoreHealth>,
    /// When the device returns to the core, as a part of the time for that.
    turn: f64,
    /// Idle tunnels on all threads.
    idle: AtomicUsize,
    /// Places for tunnels that are being made, on all threads.
    dials: Semaphore,
    timeouts: Timeouts,
}

pub(super) struct TunnelPool {
    connector: Arc<CoreConnector>,
    state: Mutex<State>,
    warming: AtomicBool,
}

#[derive(Default)]
struct State {
    /// Youngest last: that one is used first, and the others grow old and are closed.
    idle: Vec<Idle>,
    last_flow: Option<Instant>,
    /// The pool is not swept any more: no tunnel is put into it again.
    is_over: bool,
}

struct Idle {
    tunnel: Box<Tunnel>,
    made: TunnelGeneration,
    since: Instant,
    /// Counts down when the tunnel is idle no more.
    slot: IdleSlot,
}

/// Under what a tunnel was made. It is not used again when either has moved on.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct TunnelGeneration {
    /// Of the certificate.
    generation: u64,
    /// How often the core had been found not to answer.
    failures: u64,
}

pub(super) struct PooledTunnel {
    pub(super) tunnel: Box<Tunnel>,
    pub(super) made: TunnelGeneration,
    /// It was idle, so that the core may be gone unnoticed.
    pub(super) reused: bool,
}

struct IdleSlot(Arc<CoreConnector>);

impl CoreConnector {
    /// To the core of this pulse, which is shared by everything that reaches it, with these
    /// certificates.
    pub fn new(
        device: &DeviceId,
        credentials: Credentials,
        health: Arc<CoreHealth>,
        timeouts: Timeouts,
    ) -> Arc<Self> {
        Arc::new(Self {
            credentials,
            health,
            turn: recovery_delay_of(device),
            idle: AtomicUsize::new(0),
            dials: Semaphore::new(DIALS_PER_DEVICE_MAX),
            timeouts,
        })
    }

    pub(super) fn health(&self) -> &Arc<CoreHealth> {
        &self.health
    }

    /// How good the core is for the device's next flow.
    pub(super) fn rank(&self) -> HealthRank {
        self.health.rank(self.turn)
    }

    /// Records whether the core has refused the certificate of this tunnel for its dates.
    pub(super) fn set_expired(&self, made: TunnelGeneration, is_expired: bool) {
        if let Some(tls) = self
            .credentials
            .current()
            .filter(|it| it.generation == made.generation)
        {
            tls.is_expired.store(is_expired, Ordering::Relaxed);
        }
    }

    /// Whether it has done so with the certificate in use.
    pub(super) fn is_expired(&self) -> bool {
        self.credentials.is_expired()
    }

    /// Whether the device can be shown to the core.
    pub(super) fn is_certified(&self) -> bool {
        self.credentials.current().is_some()
    }

    /// Makes a tunnel within this time, after a wait for a permit that may take as long.
    pub(super) async fn dial(&self, timeout: Duration) -> Result<PooledTunnel, DialError> {
        // Before the probe begins: the core is not the cause of this wait.
        let slot = tokio::time::timeout(timeout, self.dials.acquire()).await;
        let _permit = slot.map_err(|_| DialError::Congested)?;
        let tls = self.tls()?;
        let made = self.made(&tls);
        let probe = self.health.begin_probe();
        // Boxed: a flow's task would otherwise reserve the memory of a handshake for as long as the
        // flow lasts.
        match Box::pin(dial(&self.health.core().address, &tls, timeout)).await {
            Ok(mut tunnel) => {
                probe.answered();
                self.health.record_incarnation(&mut tunnel);
                tunnel.untraced_run = Some(Arc::clone(&self.health.untraced_run));
                Ok(PooledTunnel {
                    tunnel,
                    made,
                    reused: false,
                })
            }
            Err(error) => {
                probe.failed(&error);
                if let DialError::Handshake(HandshakeError::Failed(error)) = &error
                    && error.is_expiry()
                {
                    self.set_expired(made, true);
                }
                Err(error)
            }
        }
    }

    fn tls(&self) -> Result<Arc<DeviceTls>, DialError> {
        self.credentials.current().ok_or(DialError::NoCertificate)
    }

    fn made(&self, tls: &DeviceTls) -> TunnelGeneration {
        TunnelGeneration {
            generation: tls.generation,
            failures: self.health.failures(),
        }
    }

    fn count(self: &Arc<Self>) -> Option<IdleSlot> {
        let below = |count| (count < IDLE_TUNNELS_PER_DEVICE_MAX).then_some(count + 1);
        self.idle
            .try_update(Ordering::AcqRel, Ordering::Acquire, below)
            .ok()?;
        Some(IdleSlot(Arc::clone(self)))
    }
}

impl State {
    fn needs_spare(&self) -> bool {
        self.idle.is_empty() && !self.is_over
    }
}

impl Drop for IdleSlot {
    fn drop(&mut self) {
        self.0.idle.fetch_sub(1, Ordering::AcqRel);
    }
}

impl TunnelPool {
    pub(super) fn new(connector: Arc<CoreConnector>) -> Self {
        Self {
            connector,
            state: Mutex::default(),
            warming: AtomicBool::new(false),
        }
    }

    pub(super) fn connector(&self) -> &Arc<CoreConnector> {
        &self.connector
    }

    pub(super) fn timeouts(&self) -> &Timeouts {
        &self.connector.timeouts
    }

    pub(super) fn core(&self) -> &Core {
        self.connector.health.core()
    }

    /// An idle tunnel that is still usable, or a new one that is made within this time.
    pub(super) async fn check_out(
        self: &Arc<Self>,
        timeout: Duration,
    ) -> Result<PooledTunnel, DialError> {
        let tls = self.connector.tls()?;
        let taken = self.take_idle(&tls);
        match taken {
            Some(taken) => Ok(taken),
            None => self.connector.dial(timeout).await,
        }
    }

    /// A new tunnel, whether or not others are idle.
    pub(super) async fn connect_new(&self) -> Result<PooledTunnel, DialError> {
        self.connector.dial(self.timeouts().handshake).await
    }

    /// Whether a tunnel made so may still be used.
    pub(super) fn is_current(&self, made: TunnelGeneration) -> bool {
        let tls = self.connector.credentials.current();
        tls.is_some_and(|tls| self.connector.made(&tls) == made)
    }

    /// The core did not answer on a tunnel of this pool that was idle.
    pub(super) fn lost(&self) {
        self.connector.health.lost();
    }

    /// Asks the core on a tunnel of this pool.
    pub(super) fn ping(&self, tunnel: &mut Tunnel) -> Result<Ping, TunnelError> {
        self.connector.health.ping(tunnel)
    }

    /// The core has answered a PING on a tunnel of this pool.
    pub(super) fn answered(&self, ping: &Ping) {
        self.connector.health.record_answer(ping.since);
    }

    /// The core did not answer a PING on a tunnel of this pool.
    pub(super) fn unanswered(&self, ping: &Ping) {
        self.connector.health.record_timeout(ping);
    }

    /// Keeps a tunnel whose flow has finished; in the place of the oldest when there are too many,
    /// or too few descriptors for others.
    pub(super) fn check_in(&self, tunnel: Box<Tunnel>, made: TunnelGeneration) {
        let slot = if fd_pressure::is_active() {
            self.evict_oldest().or_else(|| self.connector.count())
        } else {
            self.connector.count().or_else(|| self.evict_oldest())
        };
        match slot {
            Some(counted) if tunnel.is_idle() => {
                let idle = Idle {
                    tunnel,
                    made,
                    since: sys::clock::monotonic(),
                    slot: counted,
                };
                self.put(idle, usize::MAX);
            }
            Some(_) | None => tunnel.close(),
        }
    }

    /// Inserts one after so many others, unless the pool is closed.
    fn put(&self, idle: Idle, others: usize) {
        let mut state = self.state();
        if state.is_over {
            drop(state);
            return idle.tunnel.close();
        }
        let at = others.min(state.idle.len());
        state.idle.insert(at, idle);
    }

    fn evict_oldest(&self) -> Option<IdleSlot> {
        let mut state = self.state();
        let oldest = (!state.idle.is_empty()).then(|| state.idle.remove(0))?;
        drop(state);
        oldest.tunnel.close();
        Some(oldest.slot)
    }

    fn take_idle(self: &Arc<Self>, tls: &DeviceTls) -> Option<PooledTunnel> {
        let mut state = self.state();
        state.last_flow = Some(sys::clock::monotonic());
        let taken = loop {
            let Some(idle) = state.idle.pop() else {
                break None;
            };
            if idle.made == self.connector.made(tls) && idle.tunnel.is_idle() {
                let Idle { tunnel, made, .. } = idle;
                break Some(PooledTunnel {
                    tunnel,
                    made,
                    reused: true,
                });
            }
            idle.tunnel.close();
        };
        let needs_spare = state.needs_spare();
        drop(state);
        if needs_spare {
            self.prewarm();
        }
        taken
    }

    /// Makes a spare in the background, one at a time; not while the device has another core, so
    /// that the devices of one that is there again do not all make handshakes with it at once.
    fn prewarm(self: &Arc<Self>) {
        if self.connector.rank() > HealthRank::Healthy || self.warming.swap(true, Ordering::AcqRel)
        {
            return;
        }
        let pool = Arc::clone(self);
        // Owned by the runtime; one for each pool, and each handshake has a timeout.
        sys::task::spawn("warm spare", async move {
            if let Err(error) = pool.make_spare().await {
                tracing::debug!(error = %common::error::with_causes(&error), "no spare tunnel");
            }
            pool.warming.store(false, Ordering::Release);
        });
    }

    /// Waits behind the spares of other devices, and makes one if it is still needed then.
    async fn make_spare(&self) -> Result<(), DialError> {
        let _permit = self.connector.health.spare_dials.acquire().await;
        // Otherwise it would wait for the device's own handshakes with that permit.
        let may_dial = self.connector.dials.available_permits() > 0;
        if may_dial && self.state().needs_spare() && self.connector.rank() <= HealthRank::Healthy {
            let spare = self.connect_new().await?;
            self.check_in(spare.tunnel, spare.made);
        }
        Ok(())
    }

    /// Closes what is dead or old, and keeps a spare tunnel for an active device.
    pub(super) fn start_sweeper(self: &Arc<Self>, drain: Drain) -> JoinHandle<()> {
        let pool = Arc::clone(self);
        sys::task::spawn("pool sweeper", async move {
            let mut tick = tokio::time::interval(POOL_SWEEP_INTERVAL);
            tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
            loop {
                tokio::select! {
                    _ = tick.tick() => pool.sweep(),
                    () = drain.started() => return pool.close(),
                }
            }
        })
    }

    fn sweep(self: &Arc<Self>) {
        let now = sys::clock::monotonic();
        let tls = self.connector.credentials.current();
        let current = tls.map(|tls| self.connector.made(&tls));
        // Each tunnel keeps descriptors here and at the core from others.
        let age_max = if fd_pressure::is_active() {
            Duration::ZERO
        } else {
            IDLE_TUNNEL_AGE_MAX
        };
        let mut state = self.state();
        let since_flow = state.last_flow.map(|last| now.duration_since(last));
        let active = since_flow.is_some_and(|age: Duration| age <= WARM_SPARE_AGE_MAX);
        let mut retained: Vec<Idle> = Vec::with_capacity(state.idle.len());
        // From the youngest: it is the one that stays as the spare.
        for idle in std::mem::take(&mut state.idle).into_iter().rev() {
            let young = now.duration_since(idle.since) <= age_max;
            let is_spare = active && retained.is_empty();
            let usable = Some(idle.made) == current && idle.tunnel.is_idle();
            if usable && (young || is_spare) {
                retained.push(idle);
            } else {
                idle.tunnel.close();
            }
        }
        // The core is probed on the oldest: it waits longest for its next flow.
        let due_for_ping = match retained.last() {
            Some(_) if self.connector.health.take_turn(now) => retained.pop(),
            Some(_) | None => None,
        };
        retained.reverse();
        let needs_spare = active && retained.is_empty() && due_for_ping.is_none();
        state.idle = retained;
        drop(state);
        if let Some(idle) = due_for_ping {
            self.probe(idle);
        }
        if needs_spare {
            self.prewarm();
        }
    }

    /// Probes the core on an idle tunnel, which stays idle.
    fn probe(self: &Arc<Self>, idle: Idle) {
        let pool = Arc::clone(self);
        // Owned by the runtime; ends with the answer, which has a timeout.
        sys::task::spawn("ping", async move {
            let Idle {
                tunnel,
                made,
                since,
                slot,
            } = idle;
            if let Some(tunnel) = pool.connector.health.probe(tunnel).await {
                let idle = Idle {
                    tunnel,
                    made,
                    since,
                    slot,
                };
                // In front: the youngest stays the next one to be used.
                pool.put(idle, 0);
            }
        });
    }

    /// Closes what is idle, permanently: flows that are left close their tunnels when they end.
    pub(super) fn close(&self) {
        let mut state = self.state();
        state.is_over = true;
        let idle = std::mem::take(&mut state.idle);
        drop(state);
        for idle in idle {
            idle.tunnel.close();
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
