//! The observer's thread: turns observations into events, and logs them.

use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use collector_api::v1::{self, record::Event};

use super::conversation::Active;
use super::devices::Devices;
use super::events::Events;
use super::firewall_gaps::FirewallGaps;
use super::flows::Flows;
use super::limits::{
    DRAIN_OBSERVATIONS_MAX, HOUR, RESEND_INTERVAL, SCAN_INTERVAL, SWEEP_INTERVAL,
    TALLY_INTERVAL_MAX, TICK_INTERVAL, UNUSED_TIME,
};
use super::neighbours::Neighbours;
use super::observation::{Incident, Observation, QUEUE_FULL};
use super::queue::QueueReceiver;
use super::shared::Shared;
use super::tallies::Tallies;

pub(super) struct ObserverOptions {
    /// While the collector answers.
    pub(super) counters_interval: Duration,
    /// An edge logs counters; a core's would be the same bytes again.
    pub(super) is_edge: bool,
    pub(super) state_dir: PathBuf,
    /// It starts with the process, not by a reload.
    pub(super) is_process_start: bool,
    /// Announces all open flows again.
    pub(super) announce_flows: fn(),
}

struct Observer<'a> {
    shared: &'a Shared,
    options: ObserverOptions,
    flows: Flows,
    devices: Devices,
    tallies: Tallies,
    neighbours: Neighbours,
    firewall_gaps: FirewallGaps,
    ticked_at: Instant,
    swept_at: Instant,
    scanned_at: Instant,
    counted_at: Instant,
    /// Between counters now: it doubles while the collector does not answer.
    counters_interval: Duration,
    /// The hour of the traffic that is not logged yet.
    hour_ms: u64,
    /// Everything is repeated after a loss, but not before this: the repetition may be lost, too.
    repeat_at: Instant,
    /// The collector's loss after which everything was last repeated, and when the next may be.
    resent: (u64, Instant),
    /// When the open flows are announced again, because the queue may have dropped one of them.
    announce_at: Option<Instant>,
}

pub(super) fn run(shared: &Shared, queue: &QueueReceiver, options: ObserverOptions) {
    queue.attach();
    let mut events = Events::new();
    let after_crash = shared.spool().open();
    if options.is_process_start {
        let started = v1::GatewayStarted {
            version: common::version::VERSION.to_owned(),
            after_crash,
        };
        events.push(None, events.now, Event::Started(started));
    }
    let mut observer = Observer::new(shared, options, &events);
    loop {
        let is_last = shared.is_stopping.load(Ordering::Acquire);
        events.read_clocks();
        let observations = std::iter::from_fn(|| queue.next());
        let limit = if is_last {
            usize::MAX
        } else {
            DRAIN_OBSERVATIONS_MAX
        };
        let taken = observations
            .take(limit)
            .map(|it| observer.take(it, &mut events));
        let is_empty = taken.count() < limit;
        events.read_clocks();
        let next_tick = observer.ticked_at + TICK_INTERVAL;
        if is_last || events.now >= next_tick {
            events.dropped += queue.take_dropped();
            observer.tick(is_last, &mut events);
        } else if is_empty {
            std::thread::park_timeout(next_tick - events.now);
        }
        if is_last {
            return shared.spool().close();
        }
    }
}

impl<'a> Observer<'a> {
    fn new(shared: &'a Shared, options: ObserverOptions, events: &Events) -> Self {
        let now = events.now;
        Self {
            shared,
            counters_interval: options.counters_interval,
            firewall_gaps: FirewallGaps::new(options.state_dir.clone()),
            options,
            flows: Flows::default(),
            devices: Devices::default(),
            tallies: Tallies::default(),
            neighbours: Neighbours::default(),
            ticked_at: now.checked_sub(TICK_INTERVAL).unwrap_or(now),
            swept_at: now,
            scanned_at: now,
            counted_at: now,
            hour_ms: hour_of(events.now_ms),
            announce_at: None,
            repeat_at: now,
            resent: (0, now),
        }
    }

    fn take(&mut self, observation: Observation, events: &mut Events) {
        match observation {
            Observation::Flow(flow) => {
                if let Some(ip) = flow.peer.ip().filter(|_| flow.peer.is_device()) {
                    let address = (&flow.conversation.device, ip);
                    self.devices
                        .set_address(address, &mut self.neighbours, events);
                }
                self.flows.open(*flow, events);
            }
            Observation::Sample(flow, direction, bytes) => {
                self.flows.read(flow.number, direction, &bytes, events);
            }
            Observation::Kind(flow, kind) => self.flows.add_kind(flow.number, &kind, events.now),
            Observation::Rejection(flow, purpose, rejection) => {
                self.flows.add_rejection(flow.number, purpose, rejection)
            }
            Observation::Incident(incident, at, amount) => {
                events.dropped += u64::from(!self.tallies.add(*incident, at, amount));
            }
            Observation::Certificate(used, der) => {
                self.devices.set_certificate(*used, &der, events)
            }
        }
    }

    /// Does what is due, and logs the events.
    fn tick(&mut self, is_last: bool, events: &mut Events) {
        let now = events.now;
        self.ticked_at = now;
        self.flows.log_news(events);
        let active = self.count(is_last, events);
        let interval_max = TALLY_INTERVAL_MAX.max(self.counters_interval);
        let is_forced = self.take_loss(now);
        if is_forced || now >= self.scanned_at + SCAN_INTERVAL {
            self.scanned_at = now;
            let begin = events.records.len();
            self.flows.scan(is_forced, &mut self.devices, events);
            self.devices.scan(is_forced, events);
            // Of two values, the collector takes the later record's for the current one.
            events.records[begin..].sort_by_key(|record| record.time_ms);
            self.tallies.scan(interval_max, now);
            self.shared
                .active()
                .retain(|_, state| now < state.at + UNUSED_TIME);
        }
        if let dropped @ 1.. = std::mem::take(&mut events.dropped) {
            self.tallies.add(Incident::Lost(QUEUE_FULL), now, dropped);
            self.announce_at.get_or_insert(now + ANNOUNCEMENT_DELAY);
        }
        if self.announce_at.take_if(|at| now >= *at).is_some() {
            (self.options.announce_flows)();
        }
        self.tallies
            .log((interval_max, is_last), &mut self.neighbours, events);
        let records = std::mem::take(&mut events.records);
        let has_news = !records.is_empty();
        self.shared.spool().append(records, is_last);
        // After the records, since the collector ignores the activity of an unknown conversation.
        self.shared.active().extend(active);
        if has_news {
            self.shared.appended.notify_one();
        }

        self.firewall_gaps.log(|records| {
            self.shared.spool().append(records, is_last);
            self.shared.appended.notify_one();
        });
    }

    /// Whether everything is to be logged again, because this gateway or the collector has lost
    /// records. It waits for an empty log, so that the repetition displaces nothing.
    fn take_loss(&mut self, now: Instant) -> bool {
        if now >= self.repeat_at && self.shared.spool().take_has_lost() {
            self.repeat_at = now + HOUR;
            return true;
        }
        let lost_ms = self.shared.store_lost_ms.load(Ordering::Relaxed);
        let (resent_ms, allowed_at) = self.resent;
        let is_due =
            lost_ms != resent_ms && now >= allowed_at && self.shared.spool().backlog() == 0;
        if is_due {
            self.resent = (lost_ms, now + RESEND_INTERVAL);
        }
        is_due
    }

    /// Reads the counters of flows, and logs them when it is time. Returns what was active.
    fn count(&mut self, is_last: bool, events: &mut Events) -> Active {
        let now = events.now;
        let mut active = Active::new();
        let is_failing = self.shared.state.is_failing();
        if !is_failing {
            self.counters_interval = self.options.counters_interval;
        }
        let hour_ms = std::mem::replace(&mut self.hour_ms, hour_of(events.now_ms));
        let is_late = now >= self.counted_at + self.counters_interval;
        let is_due = is_last || is_late || hour_ms != self.hour_ms;
        if is_due || now >= self.swept_at + SWEEP_INTERVAL {
            let last_sweep = std::mem::replace(&mut self.swept_at, now);
            self.flows
                .sweep(last_sweep, &mut active, &mut self.tallies, events);
        }
        if is_due && self.options.is_edge {
            self.flows.log_counters(hour_ms, events);
        }
        if is_due {
            self.counted_at = now;
        }
        if is_late && is_failing {
            self.counters_interval = (2 * self.counters_interval).min(HOUR);
        }
        active
    }
}

fn hour_of(time_ms: u64) -> u64 {
    time_ms - time_ms % HOUR.as_millis() as u64
}

/// Long enough for a storm of connections to pass.
const ANNOUNCEMENT_DELAY: Duration = Duration::from_secs(60);
