//! The tunnels that edges offer for flows towards their devices. A tunnel stays with the thread it
//! was accepted on; what is handed over is the server's connection, once.

use std::collections::HashMap;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use arc_swap::ArcSwap;
use archive::tap::FlowInfo;
use common::ids::{DeviceId, ServiceName};
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;
use tokio_util::task::task_tracker::TaskTrackerToken;

use crate::admission::AdmittedFlow;
use crate::admission::refusal::RejectReason;
use crate::config::ReverseListener;
use crate::delivery::RouteTracker;
use crate::drain::Drain;
use crate::flow::FlowEnd;
use crate::flow::serve::ConnectError;
use crate::limits::{OFFER_REFILL_TIME, OFFERS_PER_ROUTE_MAX};
use crate::socket::LocalConnection;
use crate::tunnel::frame::Open;

/// Every reverse route of a core, shared by its data threads. All are replaced at once.
#[derive(Debug)]
pub(super) struct ReverseTunnels(ArcSwap<HashMap<(DeviceId, ServiceName), ReverseEntry>>);

#[derive(Clone, Debug)]
struct ReverseEntry {
    waiting: Arc<TunnelQueue>,
    tracker: Arc<RouteTracker>,
}

/// The tunnels that wait for a connection to one device's server.
#[derive(Debug, Default)]
struct TunnelQueue {
    /// The tunnel that was last active comes last: it is the least likely to be dead. Offers whose
    /// tunnel has ended are closed.
    offers: Mutex<Vec<Offer>>,
    /// The edges with a tunnel on offer or just used. Locked after `offers`.
    edges: Mutex<HashMap<EdgeKey, EdgeRecord>>,
    offered: AtomicU64,
    /// Its listener was removed. Changed under the lock of `offers`.
    is_over: AtomicBool,
    more: Notify,
}

#[derive(Clone, Copy, Debug, Default)]
struct EdgeRecord {
    /// Edges that have never failed are used first, then the one that failed longest ago. So flows
    /// stay with an edge that works.
    failed_at: Option<Instant>,
    /// Until then it is waited for, although all its tunnels are in use.
    expected_until: Option<Instant>,
}

#[derive(Debug)]
struct Offer {
    number: u64,
    key: EdgeKey,
    tunnel: oneshot::Sender<Box<ServerFlow>>,
}

/// Tells apart the edges that offer tunnels for one device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct EdgeKey {
    /// Of the key that the tunnel was made with. Each edge of a group has its own for a device.
    pub(super) spki_sha256: [u8; 32],
    /// Where the tunnel comes from. A clone has the original's keys, but perhaps not its devices.
    pub(super) address: Option<IpAddr>,
}

/// A tunnel's own end of its offer.
pub(super) struct TunnelOffer {
    waiting: Arc<TunnelQueue>,
    number: u64,
    /// The connection it is given.
    pub(super) request: oneshot::Receiver<Box<ServerFlow>>,
}

/// A server's connection that wants a tunnel.
#[derive(Debug)]
pub(super) struct ServerFlow {
    pub(super) local: LocalConnection,
    pub(super) open: Open,
    pub(super) info: FlowInfo,
    pub(super) began: std::time::Instant,
    /// Until then it may be assigned to a tunnel, to another one if the first was dead.
    pub(super) until: Instant,
    /// The edges that have refused it, and the last reason.
    pub(super) refused_by: Vec<EdgeKey>,
    pub(super) refusal: Option<RejectReason>,
    /// How long the next edge may take to answer while there is another one.
    pub(super) failover_timeout: Duration,
    /// Dropped after the connection.
    pub(super) admitted: AdmittedFlow,
    pub(super) task: TaskTrackerToken,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OfferError {
    /// No listener is there for that device and service.
    NoListener,
    Enough,
}

impl ReverseTunnels {
    pub(super) fn new(listeners: &[Arc<ReverseListener>]) -> Self {
        let offers = Self(ArcSwap::default());
        offers.replace(listeners);
        offers
    }

    /// Takes the tunnels for these listeners from now on. Those on offer for others are given up.
    pub(super) fn replace(&self, listeners: &[Arc<ReverseListener>]) {
        let former = self.0.load_full();
        let entry = |listener: &Arc<ReverseListener>| {
            let key = (listener.device.clone(), listener.service.clone());
            let known = former.get(&key);
            let waiting = known.map(|it| Arc::clone(&it.waiting)).unwrap_or_default();

            let tracker = known.map(|it| Arc::clone(&it.tracker));
            let tracker = tracker.filter(|it| it.protocol() == listener.protocol);
            let new = || RouteTracker::new(&key.0, &key.1, listener.protocol, Vec::new());
            let tracker = tracker.unwrap_or_else(new);
            (key, ReverseEntry { waiting, tracker })
        };
        let now: HashMap<_, _> = listeners.iter().map(entry).collect();
        let now = Arc::new(now);
        self.0.store(Arc::clone(&now));
        for (key, entry) in former.iter() {
            if !now.contains_key(key) {
                entry.waiting.end();
            }
        }
    }

    /// Takes a tunnel's offer.
    pub(super) fn offer(
        &self,
        device: &DeviceId,
        service: &ServiceName,
        key: EdgeKey,
    ) -> Result<TunnelOffer, OfferError> {
        let waiting = self.find(device, service).ok_or(OfferError::NoListener)?;
        let (tunnel, request) = oneshot::channel();
        let number = waiting.offered.fetch_add(1, Ordering::Relaxed);
        let mut offers = waiting.lock();
        if waiting.is_over.load(Ordering::Relaxed) {
            return Err(OfferError::NoListener);
        }
        offers.retain(|offer| !offer.tunnel.is_closed());
        if offers.len() >= OFFERS_PER_ROUTE_MAX {
            return Err(OfferError::Enough);
        }
        offers.push(Offer {
            number,
            key,
            tunnel,
        });
        drop(offers);
        // All of them: the first may be waiting for another edge.
        waiting.more.notify_waiters();
        Ok(TunnelOffer {
            waiting,
            number,
            request,
        })
    }

    /// Assigns the connection to a tunnel; waits for one until its deadline, or until the flow
    /// ends.
    ///
    /// # Errors
    /// The connection, when it was given to none, and why.
    pub(super) async fn take(
        &self,
        mut request: Box<ServerFlow>,
        drain: &Drain,
    ) -> Result<(), (Box<ServerFlow>, ConnectError)> {
        let Some(waiting) = self.find(&request.info.device, &request.info.service) else {
            return Err((
                request,
                ConnectError::Rejected(RejectReason::ServiceUnknown),
            ));
        };
        while Instant::now() < request.until {
            // Before the check, so that a tunnel offered right after it is noticed.
            let mut more = pin!(waiting.more.notified());
            more.as_mut().enable();
            while let Some(offer) = waiting.pop(&request.refused_by, Instant::now()) {
                match offer.tunnel.send(request) {
                    Ok(()) => return Ok(()),
                    // That tunnel has ended meanwhile.
                    Err(back) => request = back,
                }
            }
            if request.refusal.is_some() && !waiting.has_edge_except(&request.refused_by) {
                break;
            }

            let why = tokio::select! {
                denied = request.admitted.guard.stopped() => {
                    ConnectError::Abandoned(FlowEnd::Revoked(denied))
                }
                error = request.local.reset_by_peer() => {
                    ConnectError::Abandoned(FlowEnd::LocalLost(error))
                }
                // Nothing is offered any more.
                () = drain.started() => break,
                () = more => continue,
                // An expected edge may have failed.
                () = tokio::time::sleep(OFFER_REFILL_TIME / 4) => continue,
                () = tokio::time::sleep_until(request.until) => break,
            };
            return Err((request, why));
        }
        let reason = request.refusal.unwrap_or(RejectReason::EdgeUnreachable);
        Err((request, ConnectError::Rejected(reason)))
    }

    /// Lets the tunnels of the edge with this key be used last, until another edge fails.
    pub(super) fn demote(&self, device: &DeviceId, service: &ServiceName, key: EdgeKey) {
        if let Some(waiting) = self.find(device, service) {
            let now = Instant::now();
            let mut edges = waiting.current_edges(&mut waiting.lock(), now);
            edges.entry(key).or_default().failed_at = Some(now);
        }
    }

    /// Whether the connection could still go to another edge than the one with this key.
    pub(super) fn has_other_edge(&self, request: &ServerFlow, key: EdgeKey) -> bool {
        let excluded = [request.refused_by.as_slice(), &[key]].concat();
        let waiting = self.find(&request.info.device, &request.info.service);

        Instant::now() < request.until && waiting.is_some_and(|it| it.has_edge_except(&excluded))
    }

    pub(super) fn tracker(
        &self,
        device: &DeviceId,
        service: &ServiceName,
    ) -> Option<Arc<RouteTracker>> {
        let key = (device.clone(), service.clone());
        Some(Arc::clone(&self.0.load().get(&key)?.tracker))
    }

    /// An edge checks each tunnel that it offers every few seconds, so an offer counts as a probe.
    pub(super) fn refresh_trackers(&self) -> Vec<Arc<RouteTracker>> {
        let now = sys::clock::monotonic();
        let refresh = |entry: &ReverseEntry| {
            let is_offered = entry.waiting.has_edge_except(&[]);
            let outage = (!is_offered).then_some(RejectReason::EdgeUnreachable);

            entry.tracker.set_outage(0, outage, now);
            if is_offered {
                entry.tracker.tunnel_offered(now);
            }
            Arc::clone(&entry.tracker)
        };
        self.0.load().values().map(refresh).collect()
    }

    fn find(&self, device: &DeviceId, service: &ServiceName) -> Option<Arc<TunnelQueue>> {
        let key = (device.clone(), service.clone());
        Some(Arc::clone(&self.0.load().get(&key)?.waiting))
    }
}

impl TunnelOffer {
    /// Its edge has sent something.
    pub(super) fn mark_active(&self) {
        let mut offers = self.waiting.lock();
        let mine = offers.iter().position(|offer| offer.number == self.number);
        // It is not there when it was given a connection just now.
        if let Some(mine) = mine {
            let offer = offers.remove(mine);
            offers.push(offer);
        }
    }
}

impl ServerFlow {
    /// Whether its flow may be opened. To be called right before that.
    pub(super) fn check(&self) -> Result<(), FlowEnd> {
        self.admitted.guard.check().map_err(FlowEnd::Revoked)?;
        self.local.check().map_err(FlowEnd::LocalLost)
    }
}

impl TunnelQueue {
    /// Drops all offers; the task of each tunnel notices.
    fn end(&self) {
        let mut offers = self.lock();
        self.is_over.store(true, Ordering::Relaxed);
        offers.clear();
    }

    /// Takes the most recently active tunnel of the best edge that is not `excluded`.
    fn pop(&self, excluded: &[EdgeKey], now: Instant) -> Option<Offer> {
        let mut offers = self.lock();
        let mut edges = self.current_edges(&mut offers, now);

        let rank = |key: &EdgeKey| {
            let edge = edges.get(key).filter(|_| !excluded.contains(key))?;
            Some(edge.failed_at)
        };
        let best = edges.keys().filter_map(rank).min()?;
        let position = offers
            .iter()
            .rposition(|offer| rank(&offer.key) == Some(best))?;

        let offer = offers.remove(position);
        edges.entry(offer.key).or_default().expected_until = Some(now + OFFER_REFILL_TIME);
        Some(offer)
    }

    fn has_edge_except(&self, excluded: &[EdgeKey]) -> bool {
        let edges = self.current_edges(&mut self.lock(), Instant::now());
        edges.keys().any(|key| !excluded.contains(key))
    }

    /// Removes closed offers, and the edges that have no other and are not expected.
    fn current_edges(
        &self,
        offers: &mut Vec<Offer>,
        now: Instant,
    ) -> MutexGuard<'_, HashMap<EdgeKey, EdgeRecord>> {
        offers.retain(|offer| !offer.tunnel.is_closed());

        let mut edges = self.edges.lock().unwrap_or_else(PoisonError::into_inner);
        edges.retain(|key, edge| {
            Some(now) < edge.expected_until || offers.iter().any(|offer| offer.key == *key)
        });
        for offer in offers {
            edges.entry(offer.key).or_default();
        }
        edges
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Offer>> {
        self.offers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: EdgeKey = EdgeKey {
        spki_sha256: [1; 32],
        address: None,
    };
    const OTHER: EdgeKey = EdgeKey {
        spki_sha256: [2; 32],
        address: None,
    };

    fn offers() -> ReverseTunnels {
        let listener = ReverseListener {
            device: "ct-1".parse().unwrap(),
            protocol: "dicom".parse().unwrap(),
            listen: "127.0.0.1:0".parse().unwrap(),
            from: Default::default(),
            service: "back".parse().unwrap(),
            replay_kib: 0,
            user_timeout: None,
            max_delay_ms: 0,
        };
        ReverseTunnels::new(&[Arc::new(listener)])
    }

    #[test]
    fn the_most_recently_active_tunnel_is_used_first() {
        let offers = offers();
        let [device, service] = ["ct-1", "back"];
        let device = device.parse().unwrap();
        let service = service.parse().unwrap();
        let offered: Vec<_> = (0..3)
            .map(|_| offers.offer(&device, &service, KEY).unwrap())
            .collect();
        offered[0].mark_active();
        let waiting = Arc::clone(&offered[0].waiting);
        let taken: Vec<_> = std::iter::from_fn(|| waiting.pop(&[], Instant::now())).collect();
        let numbers: Vec<_> = taken.iter().map(|offer| offer.number).collect();
        assert_eq!(numbers, [0, 2, 1]);
        // A used offer is not put back.
        offered[1].mark_active();
        assert!(waiting.pop(&[], Instant::now()).is_none());
    }

    #[test]
    fn the_tunnels_of_an_edge_that_does_not_answer_are_used_last() {
        let offers = offers();
        let device = "ct-1".parse().unwrap();
        let service = "back".parse().unwrap();
        let offer = |key| offers.offer(&device, &service, key).unwrap();
        let first = offer(KEY);
        assert!(
            !first.waiting.has_edge_except(&[KEY]),
            "it is the only edge"
        );
        let _others = [OTHER, KEY].map(offer);
        assert!(first.waiting.has_edge_except(&[KEY]));

        offers.demote(&device, &service, KEY);
        // A PING shows that it reaches the core, not that it reaches the device.
        first.mark_active();
        let next = |excluded: &[EdgeKey], now| Some(first.waiting.pop(excluded, now)?.number);
        let now = Instant::now();
        assert_eq!(next(&[], now), Some(1));
        assert_eq!(next(&[], now), None, "the other is about to offer more");
        assert_eq!(next(&[OTHER], now), Some(0), "the other has refused");

        let later = now + OFFER_REFILL_TIME;
        assert_eq!(next(&[KEY], later), None);
        assert_eq!(next(&[], later), Some(2));
    }

    #[test]
    fn a_refused_offer_has_a_reason() {
        let offers = offers();
        let device = "ct-1".parse().unwrap();
        let service = "back".parse().unwrap();
        let typo = offers.offer(&device, &"bakc".parse().unwrap(), KEY).err();
        assert_eq!(typo, Some(OfferError::NoListener));
        let mut held: Vec<_> = std::iter::from_fn(|| offers.offer(&device, &service, KEY).ok())
            .take(OFFERS_PER_ROUTE_MAX + 1)
            .collect();
        assert_eq!(held.len(), OFFERS_PER_ROUTE_MAX);
        let enough = offers.offer(&device, &service, KEY).err();
        assert_eq!(enough, Some(OfferError::Enough));
        held.pop();
        assert!(offers.offer(&device, &service, KEY).is_ok());
    }

    #[test]
    fn an_offer_lasts_as_long_as_its_listener() {
        let offers = offers();
        let device = "ct-1".parse().unwrap();
        let service = "back".parse().unwrap();
        let mut offered = offers.offer(&device, &service, KEY).unwrap();
        let mut listener = ReverseListener {
            device: device.clone(),
            protocol: "tcp".parse().unwrap(),
            listen: "127.0.0.1:1".parse().unwrap(),
            from: Default::default(),
            service: service.clone(),
            replay_kib: 0,
            user_timeout: None,
            max_delay_ms: 0,
        };
        offers.replace(&[Arc::new(listener.clone())]);
        let empty = oneshot::error::TryRecvError::Empty;
        assert_eq!(offered.request.try_recv().err(), Some(empty));
        listener.service = "other".parse().unwrap();
        offers.replace(&[Arc::new(listener)]);
        let denied = oneshot::error::TryRecvError::Closed;
        assert_eq!(offered.request.try_recv().err(), Some(denied));
        let again = offers.offer(&device, &service, KEY).err();
        assert_eq!(again, Some(OfferError::NoListener));
    }
}
