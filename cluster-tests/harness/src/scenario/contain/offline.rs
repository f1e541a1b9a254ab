//! Gateways that are cut off from the KMS, and from nothing else: an order stays pending while both
//! ends may forward, and they stop at the deadline.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use kms_client::model::ContainmentReport;

use super::setup::{ALLOWANCE_S, POLL_TIME, Setup};
use crate::process::wait;

/// What became of one device's order.
pub struct Offline {
    pub cut_off: Vec<String>,
    /// Whom the order was pending for, as it was answered last before it was complete.
    pub pending: BTreeSet<String>,
    pub allowance: Duration,
    /// From the order to the deadline in `pending`; `None` when the order was complete in the first
    /// answer.
    pub deadline: Option<Duration>,
    /// From the cut, and from the order right behind it, to the last byte at either end.
    pub last_byte: (Duration, Duration),
    /// From the order to the answer that it is complete.
    pub complete: Duration,
    /// Whether bytes arrived after the order had been answered as pending.
    pub received_after_order: bool,
    /// Whether it was complete before the deadline.
    pub complete_early: bool,
    /// Whether a byte arrived after the deadline.
    pub byte_after_deadline: bool,
    /// Bytes that arrived after the answer that it is complete.
    pub late_bytes: u64,
}

/// An order that may be pending.
struct Order {
    device: usize,
    cut: Instant,
    ordered: Instant,
    pending: BTreeSet<String>,
    /// The deadline is between these two: an answer has the remaining time, not the time at which
    /// it was measured.
    after: Instant,
    before: Option<Instant>,
    /// When it was answered first.
    answered: Instant,
    complete: Option<Instant>,
    arrived: Vec<[u64; 2]>,
}

/// Cuts one gateway of the first pair off, then both of the second as well, with an order after
/// each.
pub(super) fn run(setup: &mut Setup) -> Vec<Offline> {
    setup.stream_short();
    let mut first = cut_and_order(setup, &FIRST, 0);
    let is_core_late = first.pending.contains("core-1");
    wait::until("the order waits for the gateway that is cut off", || {
        let done = first.poll(setup) || first.pending.iter().eq(FIRST.iter());
        done.then_some(())
    });
    if is_core_late {
        // Its flows must be silent from its acknowledgement on.
        first.answered = sys::clock::monotonic();
    }
    let second = cut_and_order(setup, &ALL, 1);
    let mut orders = [first, second];
    setup.until_complete(&mut orders, Order::poll);
    for order in &orders {
        setup.short[order.device].wait_ended();
    }
    setup.wait_others_streaming(None, sys::clock::monotonic());
    setup.site.reopen();
    let [first, second] = orders;
    let seen = vec![
        first.into_report(setup, &FIRST),
        second.into_report(setup, &ALL),
    ];
    for device in &mut setup.short {
        device.flows.clear();
    }
    for device in &setup.short {
        setup.release(&device.id);
    }
    seen
}

fn cut_and_order(setup: &Setup, cut_off: &[&str], device: usize) -> Order {
    setup.site.cut_off(cut_off);
    let cut = sys::clock::monotonic();
    let ordered = sys::clock::monotonic();
    let report = setup.isolate(&setup.short[device].id);
    let mut order = Order {
        device,
        cut,
        ordered,
        pending: BTreeSet::new(),
        after: ordered,
        before: None,
        answered: ordered,
        complete: None,
        arrived: Vec::new(),
    };
    order.apply_report(setup, ordered, &report);
    order.answered = sys::clock::monotonic();
    order
}

impl Order {
    /// Asks once more; whether it is complete.
    fn poll(&mut self, setup: &Setup) -> bool {
        if self.complete.is_none() {
            let requested = sys::clock::monotonic();
            let report = setup.progress(&setup.short[self.device].id, POLL_TIME);
            self.apply_report(setup, requested, &report);
        }
        self.complete.is_some()
    }

    fn apply_report(&mut self, setup: &Setup, requested: Instant, report: &ContainmentReport) {
        let answered = sys::clock::monotonic();
        if report.is_complete() {
            self.complete = Some(answered);
            self.arrived = setup.short[self.device].arrived();
        }
        if !report.is_complete() {
            let pending = report.pending.iter();
            self.pending = pending.map(|gateway| gateway.gateway_id.clone()).collect();
        }
        for gateway in &report.pending {
            self.after = self.after.max(requested + gateway.remaining);
            // The remaining time was rounded down.
            let before = answered + gateway.remaining + Duration::from_millis(1);
            self.before = Some(self.before.map_or(before, |known| known.min(before)));
        }
    }

    fn into_report(self, setup: &Setup, cut_off: &[&str]) -> Offline {
        let device = &setup.short[self.device];
        let complete = self.complete.expect("it is complete");
        Offline {
            cut_off: cut_off.iter().map(ToString::to_string).collect(),
            pending: self.pending,
            allowance: Duration::from_secs(ALLOWANCE_S.into()),
            deadline: self.before.map(|before| before - self.ordered),
            last_byte: (
                device
                    .last_received_at()
                    .saturating_duration_since(self.cut),
                device
                    .last_received_at()
                    .saturating_duration_since(self.ordered),
            ),
            complete: complete - self.ordered,
            received_after_order: device.last_received_at() > self.answered,
            complete_early: complete < self.after,
            byte_after_deadline: self
                .before
                .is_some_and(|before| device.last_received_at() > before),
            late_bytes: device.received_since(&self.arrived).iter().sum(),
        }
    }
}

/// The core of this pair receives the order, and cuts what its edge still forwards.
const FIRST: [&str; 1] = ["edge-1"];
/// Of the second pair, neither receives it.
const ALL: [&str; 3] = ["edge-1", "edge-2", "core-2"];
