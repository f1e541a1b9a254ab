//! The flows that are forwarded now, and the log records of each: at its first byte, periodically
//! while it lasts, and when it ends. Every flow is registered here; the admin socket lists them.
//!
//! The registry belongs to the process, as its metrics do. It is split into shards, so that listing
//! all of it never blocks a data thread.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use archive::tap::{Direction, FlowInfo, FlowTaps, PollReadable, Tap};
use common::ids::GatewayId;
use sys::buffer::Buffer;
use sys::log::Line;

use crate::admission::DenyReason;
use crate::admission::refusal::RejectReason;
use crate::flow::access_log::{
    FlowState, empty_flow_line, flow_line, log_flow_ended, log_flow_opened,
};
use crate::flow::{FlowEnd, FlowResult};
use crate::limits::{FLOW_RECORD_FIRST, FLOW_RECORD_INTERVAL_MAX};
use crate::reporting::{self, ConversationKey, FlowCounters, LocalPeer, ObservedFlow, Sampler};
use crate::tunnel::frame::Open;

/// The log records of one flow. It is listed from its first [`open`](Self::open) to its end.
pub(crate) struct FlowRecord(Arc<RegistryEntry>);

struct RegistryEntry {
    info: FlowInfo,
    peer: LocalPeer,
    local_tls: Option<&'static str>,
    source: Option<SocketAddr>,
    /// Of an edge. Another one when the last did not take the flow.
    core: Mutex<Option<GatewayId>>,
    plain: AtomicBool,
    since: Instant,
    counters: Arc<FlowCounters>,
    /// When it is logged again, in seconds from its opening. 0 before that.
    due_s: AtomicU64,
    /// Its first line was written.
    is_logged: AtomicBool,
}

impl FlowRecord {
    /// Of a flow that is about to be opened, and the peer and the TLS of its local connection.
    pub(crate) fn new(
        info: &FlowInfo,
        open: &Open,
        peer: LocalPeer,
        local_tls: Option<&'static str>,
    ) -> Self {
        Self(Arc::new(RegistryEntry {
            info: info.clone(),
            peer,
            local_tls,
            source: open.source,
            core: Mutex::default(),
            plain: AtomicBool::new(false),
            since: sys::clock::monotonic(),
            counters: Arc::new(FlowCounters {
                number: NUMBERS.fetch_add(1, Ordering::Relaxed),
                ..FlowCounters::default()
            }),
            due_s: AtomicU64::new(0),
            is_logged: AtomicBool::new(false),
        }))
    }

    pub(crate) fn info(&self) -> &FlowInfo {
        &self.0.info
    }

    pub(crate) fn bytes_to_service(&self) -> u64 {
        let [to_service, _] = self.0.counters.bytes();
        to_service
    }

    /// The flow is open, and these follow its bytes; at an edge through this core. Again for each
    /// tunnel that is tried.
    pub(crate) fn open(&self, taps: FlowTaps, core: Option<&GatewayId>) -> FlowTaps {
        let live = &self.0;
        *live.core() = core.cloned();
        if live
            .due_s
            .swap(FLOW_RECORD_FIRST.as_secs(), Ordering::Relaxed)
            == 0
        {
            let number = live.counters.number;
            part(number).insert(number, Arc::clone(live));
        }
        let [to_service, to_device] = reporting::flow_opened(|| live.observed());
        let counting = |tap, direction, sampler| {
            Box::new(CountingTap {
                tap,
                counters: Arc::clone(&live.counters),
                direction,
                sampler,
                unlogged: Some(Arc::clone(live)),
            })
        };
        FlowTaps {
            to_service: counting(taps.to_service, Direction::ToService, to_service),
            to_device: counting(taps.to_device, Direction::ToDevice, to_device),
        }
    }

    /// The flow goes in plain text, past every core, and these follow its bytes.
    pub(crate) fn open_plaintext(&self, taps: FlowTaps) -> FlowTaps {
        self.0.plain.store(true, Ordering::Relaxed);
        let mut taps = self.open(taps, None);
        taps.to_service.accepted();
        taps
    }

    pub(crate) fn end(self, report: &FlowResult) {
        self.0.unlist();
        if let Some(denied) = cut_by(&report.ending, &self.0.peer) {
            reporting::flow_cut(&self.0.info.device, RejectReason::from(denied).reported());
        }
        let info = &self.0.info;
        let state = self.0.state();
        if matches!(report.ending, FlowEnd::Finished) || state.to_service.min(state.to_device) > 0 {
            crate::flow::loops::record_answer(&info.device, &info.service);
        }
        let line = if self.0.is_logged.swap(true, Ordering::Relaxed) {
            flow_line(info)
        } else {
            empty_flow_line(info, &state, &report.ending)
        };
        if let Some(Line { left_out }) = line {
            log_flow_ended(info, &state, Some(report), left_out);
        }
    }
}

/// A flow that was open and has no result: the gateway ended before it, or had no other tunnel for
/// it.
impl Drop for FlowRecord {
    fn drop(&mut self) {
        if self.0.unlist() {
            log_flow_ended(&self.0.info, &self.0.state(), None, None);
        }
    }
}

impl RegistryEntry {
    fn core(&self) -> MutexGuard<'_, Option<GatewayId>> {
        self.core.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes its first line, once. That waits for a byte, since a port check has none.
    fn log_opened(&self) {
        if !self.is_logged.swap(true, Ordering::Relaxed) {
            log_flow_opened(&self.info, &self.state());
        }
    }

    /// Whether it was listed until now.
    fn unlist(&self) -> bool {
        let number = self.counters.number;
        part(number).remove(&number).is_some()
    }

    fn observed(&self) -> ObservedFlow {
        ObservedFlow {
            conversation: ConversationKey {
                device: self.info.device.clone(),
                service: self.info.service.clone(),
                protocol: self.info.protocol,
                is_reverse: self.peer.is_reverse(),
            },
            peer: self.peer.clone(),
            tls: self.local_tls,
            is_plaintext: self.plain.load(Ordering::Relaxed),
            since: self.since,
            counters: Arc::clone(&self.counters),
            bytes_before: None,
        }
    }

    fn state(&self) -> FlowState {
        let [to_service, to_device] = self.counters.bytes();
        FlowState {
            flow: self.info.flow.to_string(),
            device: self.info.device.to_string(),
            service: self.info.service.to_string(),
            protocol: self.info.protocol.to_string(),
            core: self.core().as_ref().map(ToString::to_string),
            plain: self.plain.load(Ordering::Relaxed),
            local_tls: self.local_tls.map(str::to_owned),
            source: self.source,
            lasted_s: self.since.elapsed().as_secs(),
            to_service,
            to_device,
        }
    }

    /// Whether it has lasted so long that it is logged again.
    fn is_due(&self, lasted: Duration) -> bool {
        let due_s = self.due_s.load(Ordering::Relaxed);
        let is_due = lasted.as_secs() >= due_s;
        if is_due {
            self.due_s.store(next_record(due_s), Ordering::Relaxed);
        }
        is_due
    }
}

/// Why a flow was cut. Either gateway may be first, so an edge counts those of its core, too.
fn cut_by(ending: &FlowEnd, peer: &LocalPeer) -> Option<DenyReason> {
    if let FlowEnd::Aborted(reason) = ending {
        let mut all = [
            DenyReason::Contained,
            DenyReason::Denied,
            DenyReason::NoLease,
        ]
        .into_iter();
        return all.find(|denied| peer.is_device() && denied.as_str() == reason);
    }
    let FlowEnd::Revoked(denied) = ending else {
        return None;
    };
    // The device is not refused after that.
    (*denied != DenyReason::RouteChanged).then_some(*denied)
}

/// When a flow is logged again after `due_s`.
fn next_record(due_s: u64) -> u64 {
    due_s + due_s.min(FLOW_RECORD_INTERVAL_MAX.as_secs())
}

/// Every flow that is forwarded, the oldest first.
pub(crate) fn all() -> Vec<FlowState> {
    let mut flows: Vec<_> = each().map(|live| live.state()).collect();
    flows.sort_by_key(|flow| std::cmp::Reverse(flow.lasted_s));
    flows
}

pub(crate) fn count() -> usize {
    (0..PARTS_COUNT as u64)
        .map(|number| part(number).len())
        .sum()
}

pub(crate) fn plain_count() -> usize {
    each()
        .filter(|live| live.plain.load(Ordering::Relaxed))
        .count()
}

pub(crate) fn plain_flows() -> Vec<FlowState> {
    let plain = each().filter(|live| live.plain.load(Ordering::Relaxed));
    plain.map(|live| live.state()).collect()
}

/// Logs the long-lived flows that are due, and those that stay open without a byte.
pub(crate) fn log_long_lived() {
    for live in each().filter(|live| live.since.elapsed().as_secs() > 0) {
        live.log_opened();
    }
    for live in each().filter(|live| live.is_due(live.since.elapsed())) {
        crate::flow::access_log::log_flow_lasts(&live.info, &live.state());
    }
}

/// Announces the flows that are older than the reporter to it.
pub(crate) fn report_all() {
    for live in each() {
        reporting::flow_opened(|| ObservedFlow {
            bytes_before: Some(live.counters.bytes()),
            ..live.observed()
        });
    }
}

/// Counts what a tap is given.
struct CountingTap {
    tap: Box<dyn Tap>,
    counters: Arc<FlowCounters>,
    direction: Direction,
    /// For as long as the reporter, if there is one, can use the bytes.
    sampler: Option<Sampler>,
    /// Until the first bytes.
    unlogged: Option<Arc<RegistryEntry>>,
}

impl CountingTap {
    fn count(&mut self, bytes: &[u8]) {
        if let Some(live) = self.unlogged.take() {
            live.log_opened();
        }
        let counter = self.counters.of(self.direction);
        // Only this tap writes it, so it needs no atomic addition.
        let total = counter.load(Ordering::Relaxed) + bytes.len() as u64;
        counter.store(total, Ordering::Relaxed);

        self.sampler
            .take_if(|sampler| !sampler.read(&self.counters, self.direction, bytes));
    }
}

impl Tap for CountingTap {
    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.tap.poll_ready(context)
    }

    fn poll_reply(
        &mut self,
        context: &mut Context<'_>,
        come_in: PollReadable<'_>,
    ) -> Poll<std::io::Result<usize>> {
        self.tap.poll_reply(context, come_in)
    }

    fn record(&mut self, bytes: &[u8]) {
        self.count(bytes);
        self.tap.record(bytes);
    }

    fn record_buffer(&mut self, buffer: &mut Buffer) {
        self.count(buffer.filled());
        self.tap.record_buffer(buffer);
    }

    fn accepted(&mut self) {
        self.counters.is_accepted.store(true, Ordering::Relaxed);
    }

    fn finished(&mut self) {
        self.tap.finished();
    }

    fn aborted(&mut self) {
        self.tap.aborted();
    }
}

/// One shard of the registry. Bounded by the limits of flows: a flow is admitted before it is
/// listed.
type Shard = Mutex<BTreeMap<u64, Arc<RegistryEntry>>>;

static PARTS: [Shard; PARTS_COUNT] = [const { Mutex::new(BTreeMap::new()) }; PARTS_COUNT];

/// Counts records: two gateways of one process, in a test, have the same flows.
static NUMBERS: AtomicU64 = AtomicU64::new(0);

const PARTS_COUNT: usize = 64;

fn part(number: u64) -> MutexGuard<'static, BTreeMap<u64, Arc<RegistryEntry>>> {
    let part = &PARTS[number as usize % PARTS_COUNT];
    part.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A part after the other, each locked for a moment.
fn each() -> impl Iterator<Item = Arc<RegistryEntry>> {
    let parts = 0..PARTS_COUNT as u64;
    parts.flat_map(|number| part(number).values().cloned().collect::<Vec<_>>())
}

/// The one line of a flow that ended before it was opened.
pub(crate) fn log_flow(info: &FlowInfo, open: &Open, report: &FlowResult) {
    // Only the peer of an open flow is reported.
    FlowRecord::new(info, open, LocalPeer::ConnectingServer(None), None).end(report);
}

#[cfg(test)]
mod tests {
    use archive::tap::{NullTap, TapFactory};
    use common::ids::FlowId;

    use super::*;
    use crate::tunnel::frame::{FlowNumber, ResumeKey};

    fn record(device: &str) -> FlowRecord {
        let info = FlowInfo {
            flow: FlowId::random(),
            device: device.parse().unwrap(),
            protocol: "tcp".parse().unwrap(),
            service: "lab".parse().unwrap(),
            incarnations: None,
        };
        let open = Open {
            flow: info.flow,
            service: info.service.clone(),
            protocol: info.protocol,
            source: None,
            destination: None,
            key: ResumeKey::random(),
            replay_kib: 0,
            has_other_cores: false,
        };
        FlowRecord::new(&info, &open, LocalPeer::ListeningDevice(None), Some("1.3"))
    }

    fn listed(device: &str) -> Vec<FlowState> {
        let flows = all().into_iter();
        flows.filter(|flow| flow.device == device).collect()
    }

    #[test]
    fn a_flow_is_listed_with_its_bytes_while_it_is_carried() {
        let record = record("listed-1");
        assert!(listed("listed-1").is_empty(), "it is not open yet");
        let taps = || NullTap.flow_opened(&record.0.info);
        let [first, second] = ["core-1", "core-2"].map(|core| core.parse().unwrap());
        record.open(taps(), Some(&first)).to_service.record(&[0; 3]);
        // Another tunnel is tried, to another core.
        let mut taps = record.open(taps(), Some(&second));
        taps.to_service.record(&[0; 4]);
        taps.to_device.record(&[0; 5]);
        let flows = listed("listed-1");
        assert_eq!(flows.len(), 1);
        assert_eq!((flows[0].to_service, flows[0].to_device), (7, 5));
        assert_eq!(flows[0].local_tls.as_deref(), Some("1.3"));
        assert_eq!(flows[0].core.as_deref(), Some("core-2"));
        record.end(&FlowResult::not_opened(
            FlowNumber::CONNECTION,
            FlowEnd::Finished,
        ));
        assert!(listed("listed-1").is_empty());
    }

    #[test]
    fn a_long_flow_is_logged_at_growing_intervals_up_to_an_hour() {
        let record = record("lasting-1");
        record.open(NullTap.flow_opened(&record.0.info), None);
        let seconds = (0..5 * 3_600).step_by(5);
        let reported = seconds.filter(|&it| record.0.is_due(Duration::from_secs(it)));
        let minutes: Vec<_> = reported.map(|seconds| seconds / 60).collect();
        assert_eq!(minutes, [1, 2, 4, 8, 16, 32, 64, 124, 184, 244]);
    }
}
