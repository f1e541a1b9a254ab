//! What waits for a data key: for each device, the events of all its flows in their order. Owned by
//! the archive's thread.
//!
//! At first the bytes still count in the capture queue, which slows a large transfer until its key
//! has arrived. Once the key is overdue they count here instead, so that they slow no device and
//! take no capacity from those that have keys. Beyond the capacity here, the device that uses most
//! of it loses its oldest bytes. A device that must lose nothing is blocked instead.

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::time::{Duration, Instant};

use common::ids::DeviceId;
use envelope::id::FlowId;

use super::flow::StreamEvent;
use super::limits::{KEY_TIMEOUT, QUEUE_FLOWS_MAX, RECHECK_INTERVAL};

pub(super) struct KeyWait {
    devices: HashMap<DeviceId, Backlog>,
    /// When each device's key is looked for next.
    checks: BTreeSet<(Instant, DeviceId)>,
    /// The bytes of each device that count here.
    sizes: BTreeSet<(usize, DeviceId)>,
    bytes: usize,
    bytes_max: usize,
}

struct Backlog {
    events: VecDeque<(FlowId, StreamEvent)>,
    since: Instant,
    state: State,
    /// 0 unless it is [`State::Buffered`].
    bytes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// The key is not overdue yet.
    Queued,
    Blocked,
    Buffered,
}

impl KeyWait {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self {
            devices: HashMap::new(),
            checks: BTreeSet::new(),
            sizes: BTreeSet::new(),
            bytes: 0,
            bytes_max,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.devices.is_empty()
    }

    pub(super) fn contains(&self, device: &DeviceId) -> bool {
        self.devices.contains_key(device)
    }

    pub(super) fn devices(&self) -> Vec<DeviceId> {
        self.devices.keys().cloned().collect()
    }

    /// How much of the capacity is used.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds a device's newest event.
    pub(super) fn push_back(
        &mut self,
        device: &DeviceId,
        flow: FlowId,
        mut event: StreamEvent,
        now: Instant,
    ) {
        if !self.contains(device) {
            self.checks.insert((now, device.clone()));
        }

        self.charge(device, &mut event);
        let backlog = self.devices.entry(device.clone());
        let backlog = backlog.or_insert_with(|| Backlog::new(now));
        backlog.events.push_back((flow, event));
    }

    /// Takes a device's oldest event. The device waits until it is [removed](Self::remove).
    pub(super) fn pop_front(&mut self, device: &DeviceId) -> Option<(FlowId, StreamEvent)> {
        let (flow, event) = self.devices.get_mut(device)?.events.pop_front()?;

        let cost = self.cost(&event);
        self.resize(device, |bytes| bytes - cost);
        Some((flow, event))
    }

    /// Returns what could not be written of the event that was taken last.
    pub(super) fn push_front(&mut self, device: &DeviceId, flow: FlowId, mut event: StreamEvent) {
        self.charge(device, &mut event);
        if let Some(backlog) = self.devices.get_mut(device) {
            backlog.events.push_front((flow, event));
        }
    }

    /// The device that has to lose its oldest event, while the capacity is exceeded.
    pub(super) fn overflowing(&self) -> Option<DeviceId> {
        let (_, largest) = self.sizes.last()?;
        (self.bytes > self.bytes_max).then(|| largest.clone())
    }

    pub(super) fn next_check(&self) -> Option<Instant> {
        self.checks.first().map(|(at, _)| *at)
    }

    /// A device whose key is to be looked for, and how long it has waited. The caller then
    /// [postpones](Self::postpone) or [removes](Self::remove) it.
    pub(super) fn take_due(&mut self, now: Instant) -> Option<(DeviceId, Duration)> {
        if self.next_check()? > now {
            return None;
        }

        let (_, device) = self.checks.pop_first()?;
        let waited = now.saturating_duration_since(self.devices.get(&device)?.since);
        Some((device, waited))
    }

    /// Sets the next check: soon at first, since most keys arrive at once, and then less often,
    /// since thousands of devices may wait.
    pub(super) fn postpone(&mut self, device: DeviceId, waited: Duration, now: Instant) {
        let mut pause = (waited / CHECK_PAUSE_DIVISOR).clamp(RECHECK_INTERVAL, CHECK_PAUSE_MAX);
        if waited < KEY_TIMEOUT {
            // A slowed device is read again after that time, and must then have left the queue.
            pause = pause.min(KEY_TIMEOUT.saturating_sub(waited));
        }
        self.checks.insert((now + pause, device));
    }

    /// Forgets a device whose events were all taken; returns whether it was blocked.
    pub(super) fn remove(&mut self, device: &DeviceId) -> bool {
        let backlog = self.devices.remove(device);
        backlog.is_some_and(|backlog| backlog.state == State::Blocked)
    }

    /// Marks a device as blocked; returns whether that is new.
    pub(super) fn block(&mut self, device: &DeviceId) -> bool {
        self.mark_overdue(device, State::Blocked).is_some()
    }

    pub(super) fn blocked(&self) -> HashSet<String> {
        let devices = self.devices.iter();
        devices
            .filter(|(_, backlog)| backlog.state == State::Blocked)
            .map(|(device, _)| device.as_str().to_owned())
            .collect()
    }

    /// Counts a device's bytes here from now on, and no longer in the capture queue.
    pub(super) fn buffer(&mut self, device: &DeviceId) {
        let Some(backlog) = self.mark_overdue(device, State::Buffered) else {
            return;
        };

        let since = backlog.since;
        for (flow, event) in std::mem::take(&mut backlog.events) {
            self.push_back(device, flow, event, since);
        }
    }

    /// When the oldest of all pieces was recorded.
    pub(super) fn oldest_ms(&self) -> Option<u64> {
        let first_of = |backlog: &Backlog| {
            let mut events = backlog.events.iter();
            events.find_map(|(_, event)| event.recorded_ms())
        };
        self.devices.values().filter_map(first_of).min()
    }

    /// Returns the backlog unless it was overdue before.
    fn mark_overdue(&mut self, device: &DeviceId, state: State) -> Option<&mut Backlog> {
        let backlog = self.devices.get_mut(device);
        let backlog = backlog.filter(|backlog| backlog.state == State::Queued)?;
        backlog.state = state;
        Some(backlog)
    }

    fn charge(&mut self, device: &DeviceId, event: &mut StreamEvent) {
        let cost = self.cost(event);
        let is_buffered = self.resize(device, |bytes| bytes + cost);

        if let StreamEvent::Piece(piece, _) = event {
            piece.leave_page();
            if is_buffered {
                piece.leave_queue();
            }
        }
    }

    /// Changes a device's bytes if they count here; returns whether they do.
    fn resize(&mut self, device: &DeviceId, change: impl FnOnce(usize) -> usize) -> bool {
        let backlog = self.devices.get_mut(device);
        let Some(backlog) = backlog.filter(|backlog| backlog.state == State::Buffered) else {
            return false;
        };

        self.sizes.remove(&(backlog.bytes, device.clone()));
        self.bytes -= backlog.bytes;

        backlog.bytes = change(backlog.bytes);

        self.bytes += backlog.bytes;
        if backlog.bytes > 0 {
            self.sizes.insert((backlog.bytes, device.clone()));
        }
        true
    }

    fn cost(&self, event: &StreamEvent) -> usize {
        match event {
            StreamEvent::Piece(piece, _) => piece.capacity() + size_of_val(event),
            // A flow has two ends, so closed flows that wait are at most half of those allowed.
            StreamEvent::Ended { .. } => self.bytes_max.div_ceil(QUEUE_FLOWS_MAX),
        }
    }
}

impl Backlog {
    fn new(since: Instant) -> Self {
        Self {
            events: VecDeque::new(),
            since,
            state: State::Queued,
            bytes: 0,
        }
    }
}

/// The pause before the next check is the time waited so far, divided by this.
const CHECK_PAUSE_DIVISOR: u32 = 50;

const CHECK_PAUSE_MAX: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tap::Direction;

    #[test]
    fn a_device_that_connects_for_each_message_leaves_flows_to_others() {
        let mut waiting = KeyWait::new(64 << 20);
        let device = "mon-1".parse().unwrap();
        let flow = FlowId::random();
        let now = sys::clock::monotonic();

        let overflows = |_: &usize| {
            let ended = StreamEvent::Ended {
                direction: Direction::ToService,
                offset: 0,
                finished: true,
            };
            waiting.push_back(&device, flow, ended, now);
            waiting.buffer(&device);
            waiting.overflowing().is_some()
        };
        let ends = (0..=QUEUE_FLOWS_MAX).find(overflows);
        assert!(ends > Some(QUEUE_FLOWS_MAX / 2), "{ends:?}");

        while waiting.pop_front(&device).is_some() {}
        assert_eq!((waiting.bytes(), waiting.overflowing()), (0, None));
    }
}
