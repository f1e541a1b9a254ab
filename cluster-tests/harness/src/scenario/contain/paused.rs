//! Gateways that are paused in the middle of their work, until an order is complete without them:
//! when they wake up, they complete the write they were in, and no other.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use rustix::process::Signal;

use super::setup::{Device, POLL_TIME, Setup};
use crate::process::wait;
use crate::site::DATA_THREADS;

/// What became of one device's order.
pub struct Paused {
    pub paused: Vec<String>,
    /// Whom the order was pending for.
    pub pending: BTreeSet<String>,
    /// From the order to the answer that it is complete.
    pub complete: Duration,
    /// Bytes that both ends wrote during the pause: what could have been forwarded after it.
    pub written: u64,
    /// Bytes that arrived at each end of each flow after the gateways resumed.
    pub late_bytes: Vec<u64>,
    /// Writes that the gateways can have been in: one for each of their data threads.
    pub writes_max: usize,
}

impl Paused {
    /// How many ends received bytes after the gateways resumed.
    pub fn late_ends(&self) -> usize {
        self.late_bytes.iter().filter(|bytes| **bytes > 0).count()
    }
}

/// Pauses one gateway of the first pair and both of the second.
pub(super) fn run(setup: &mut Setup) -> Vec<Paused> {
    setup.stream_short();
    let all = [FIRST, SECOND].concat();
    setup.site.signal(&all, Signal::STOP);
    let sent: Vec<u64> = setup.short.iter().map(Device::bytes_sent).collect();
    let mut orders: Vec<Order> = (0..setup.short.len()).map(|at| order(setup, at)).collect();
    setup.until_complete(&mut orders, Order::poll);
    // What was forwarded before the pause has arrived long ago, and both ends have sent more since.
    let before: Vec<_> = setup.short.iter().map(Device::arrived).collect();
    let written = setup.short.iter().zip(sent);
    let written: Vec<u64> = written
        .map(|(device, sent)| device.bytes_sent() - sent)
        .collect();
    let woken = sys::clock::monotonic();
    setup.site.signal(&all, Signal::CONT);
    for device in &setup.short {
        device.wait_ended();
    }
    setup.wait_others_streaming(None, woken);
    let names = [FIRST, SECOND];
    let report = |order: Order| Paused {
        paused: names[order.device]
            .iter()
            .map(ToString::to_string)
            .collect(),
        pending: order.pending,
        complete: order.complete.expect("it is complete") - order.ordered,
        written: written[order.device],
        late_bytes: setup.short[order.device].received_since(&before[order.device]),
        writes_max: names[order.device].len() * DATA_THREADS,
    };
    let seen = orders.into_iter().map(report).collect();
    for device in &setup.short {
        setup.release(&device.id);
    }
    seen
}

/// An order that may be pending.
struct Order {
    device: usize,
    ordered: Instant,
    pending: BTreeSet<String>,
    complete: Option<Instant>,
}

fn order(setup: &Setup, device: usize) -> Order {
    let ordered = sys::clock::monotonic();
    let id = &setup.short[device].id;
    let mut first = Some(setup.isolate(id));
    // The first answer does not wait for a slow gateway.
    let pending = wait::until("the core that runs has acknowledged the order", || {
        let report = first
            .take()
            .unwrap_or_else(|| setup.progress(id, POLL_TIME));
        let pending = report.pending.into_iter().map(|gateway| gateway.gateway_id);
        Some(pending.collect::<BTreeSet<_>>()).filter(|pending| !pending.contains("core-1"))
    });
    Order {
        device,
        ordered,
        pending,
        complete: None,
    }
}

impl Order {
    /// Asks once more; whether it is complete.
    fn poll(&mut self, setup: &Setup) -> bool {
        if self.complete.is_none() {
            let report = setup.progress(&setup.short[self.device].id, POLL_TIME);
            self.complete = report.is_complete().then(sys::clock::monotonic);
        }
        self.complete.is_some()
    }
}

/// The core of this pair runs, and cuts its half.
const FIRST: &[&str] = &["edge-1"];
/// Both gateways of the second pair are paused.
const SECOND: &[&str] = &["edge-2", "core-2"];
