//! The content of the archive, as far as the retention job needs it: of each closed segment its
//! size and time, of each device its bytes.

use std::collections::{BTreeMap, HashMap};

use common::confirmed_time::ClockReading;
use envelope::id::ObjectId;
use envelope::segment::Summary;

use crate::writer::{ExhaustedCapacity, RetentionRules};

/// The closed segments.
#[derive(Debug, Default)]
pub(super) struct SegmentCatalog {
    segments: BTreeMap<u64, CatalogEntry>,
    /// Sealed bytes of each device in them.
    devices: BTreeMap<String, u64>,
    /// Bytes of all their files.
    bytes: u64,
    /// Objects that have not ended in the newest one, and in which segment each begins.
    open: HashMap<ObjectId, u64>,
    /// From this segment on there is the beginning of an object that was still growing in the
    /// newest one.
    growing_from: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
struct CatalogEntry {
    bytes: u64,
    begun_ms: u64,
    last_ms: u64,
    /// How long it stays after its last entry; `None` for ever.
    retention_ms: Option<u64>,
    /// Whether it may have something of any device.
    unknown: bool,
    /// Whether its payloads are in a store alone.
    evicted: bool,
    /// The last segment in which there is more of its objects.
    until: u64,
}

impl SegmentCatalog {
    /// Adds a segment whose files have so many bytes; an unreadable one stays for ever.
    pub(super) fn add(
        &mut self,
        sequence: u64,
        bytes: u64,
        held: Option<&Summary>,
        rules: &RetentionRules,
    ) {
        let mut entry = CatalogEntry {
            bytes,
            begun_ms: 0,
            last_ms: 0,
            retention_ms: None,
            unknown: true,
            evicted: false,
            until: sequence,
        };
        if let Some(summary) = held {
            entry.begun_ms = summary.begun_ms;
            entry.last_ms = summary.last_ms;
            entry.retention_ms = retention_ms(summary, rules);
            entry.unknown = is_unknown(summary);
            self.extend_dependencies(sequence, summary);
            for share in &summary.devices {
                *self.devices.entry(share.device.clone()).or_default() += share.bytes;
            }
        }
        self.bytes += bytes;
        self.segments.insert(sequence, entry);
    }

    /// Notes which earlier segments have the beginning of what ends in this one, or grows in it.
    fn extend_dependencies(&mut self, sequence: u64, summary: &Summary) {
        let mut before = std::mem::take(&mut self.open);
        self.growing_from = None;
        for open in &summary.open {
            let begins = before.remove(&open.object).unwrap_or(sequence);
            self.open.insert(open.object, begins);
            if open.bytes > 0 {
                let from = self.growing_from.map_or(begins, |from| from.min(begins));
                self.growing_from = Some(from);
            }
        }
        // What was open before and is not any more has ended here.
        let from = before.into_values().chain(self.growing_from).min();
        for (_, entry) in self.segments.range_mut(from.unwrap_or(sequence)..sequence) {
            entry.until = sequence;
        }
    }

    /// The segments whose payloads are here.
    pub(super) fn local(&self) -> Vec<u64> {
        let local = self.segments.iter().filter(|(_, entry)| !entry.evicted);
        local.map(|(sequence, _)| *sequence).collect()
    }

    /// Notes that of a segment `bytes` are left here: its payloads were moved to a store, and take
    /// nothing of any capacity.
    pub(super) fn mark_evicted(&mut self, sequence: u64, bytes: u64, summary: &Summary) {
        let Some(entry) = self.segments.get_mut(&sequence).filter(|it| !it.evicted) else {
            return;
        };
        self.bytes = self.bytes.saturating_sub(entry.bytes) + bytes;
        (entry.bytes, entry.evicted) = (bytes, true);
        self.subtract(summary);
    }

    fn subtract(&mut self, summary: &Summary) {
        for share in &summary.devices {
            if let Some(bytes) = self.devices.get_mut(&share.device) {
                *bytes = bytes.saturating_sub(share.bytes);
            }
        }
    }

    pub(super) fn remove(&mut self, sequence: u64, summary: &Summary) {
        let entry = self.segments.remove(&sequence);
        if let Some(entry) = &entry {
            self.bytes = self.bytes.saturating_sub(entry.bytes);
        }
        // Without its beginning an object cannot be read: it retains nothing else.
        self.open.retain(|_, begins| *begins != sequence);
        if entry.is_none_or(|entry| !entry.evicted) {
            self.subtract(summary);
        }
    }

    /// Whether a segment may have something of any device, because it is damaged.
    pub(super) fn is_unknown(&self, sequence: u64) -> bool {
        self.segments
            .get(&sequence)
            .is_none_or(|entry| entry.unknown)
    }

    pub(super) fn newest(&self) -> Option<u64> {
        self.segments
            .last_key_value()
            .map(|(sequence, _)| *sequence)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Which capacities are used up, with `open_bytes` in the open segment.
    pub(super) fn full(&self, open_bytes: u64, rules: &RetentionRules) -> ExhaustedCapacity {
        let used_up = |device: &&String| self.used_by(device, rules) >= 1.0;
        ExhaustedCapacity {
            all: share(self.bytes + open_bytes, rules.capacity_bytes) >= 1.0,
            devices: self.devices.keys().filter(used_up).cloned().collect(),
        }
    }

    /// How much of its capacity what is fullest has used, the archive or a device.
    pub(super) fn used(&self, open_bytes: u64, rules: &RetentionRules) -> f64 {
        let all = share(self.bytes + open_bytes, rules.capacity_bytes);
        let devices = self
            .devices
            .keys()
            .map(|device| self.used_by(device, rules));
        devices.fold(all, f64::max)
    }

    fn used_by(&self, device: &str, rules: &RetentionRules) -> f64 {
        let bytes = self.devices.get(device).copied().unwrap_or(0);
        share(bytes, rules.of(device).capacity_bytes)
    }

    /// The segments of which everything has expired by confirmed time, oldest first.
    pub(super) fn expired(&self, clock: &ClockReading) -> Vec<u64> {
        self.select(clock.now_ms, |date_ms, retention_ms| {
            date_ms.saturating_add(retention_ms) <= clock.confirmed_ms(date_ms)
        })
    }

    /// How many have expired by the wall clock alone.
    pub(super) fn postponed(&self, clock: &ClockReading) -> usize {
        let is_postponed = |date_ms, retention_ms| clock.is_postponed(date_ms, retention_ms);
        self.select(clock.now_ms, is_postponed).len()
    }

    /// The segments whose date and retention pass a test, oldest first.
    ///
    /// An object expires with its end, so a segment is as old as the last one in which there is
    /// more of its objects. An object that nothing was added to for so long counts as ended,
    /// although its flow is open.
    fn select(&self, now_ms: u64, test: impl Fn(u64, u64) -> bool) -> Vec<u64> {
        let dated: Vec<(u64, Option<u64>)> = self
            .segments
            .keys()
            .copied()
            .zip(self.dated(now_ms))
            .collect();
        let is_over = |sequence: u64, entry: &CatalogEntry| {
            // Of the segments up to there those that are gone had expired: the last one left
            // counts.
            let end = dated.partition_point(|(it, _)| *it <= entry.until);
            let last_ms = dated[..end].last().and_then(|(_, last_ms)| *last_ms);
            let period = last_ms.zip(entry.retention_ms);
            // What grew in the newest one may continue in the open one.
            let is_growing = self.growing_from.is_some_and(|from| from <= sequence);
            !is_growing && period.is_some_and(|(last_ms, retention_ms)| test(last_ms, retention_ms))
        };
        let expired = self
            .segments
            .iter()
            .filter(|(sequence, entry)| is_over(**sequence, entry));
        expired.map(|(sequence, _)| *sequence).collect()
    }

    /// When each segment was written last. Dates of a wrong clock are ignored: a segment that seems
    /// older than the one before, or is dated in the future, is as old as the next one with a right
    /// date; `None` where there is none yet.
    fn dated(&self, now_ms: u64) -> Vec<Option<u64>> {
        let mut before_ms = EARLIEST_MS;
        let mut dates: Vec<Option<(u64, u64)>> = Vec::with_capacity(self.segments.len());
        for entry in self.segments.values() {
            let is_right = entry.begun_ms.saturating_add(SLACK_MS) >= before_ms
                && entry.last_ms.max(entry.begun_ms) <= now_ms;
            dates.push(is_right.then_some((entry.begun_ms, entry.last_ms)));
            if is_right {
                before_ms = before_ms.max(entry.last_ms);
            }
        }
        let mut next_begun = None;
        for date in dates.iter_mut().rev() {
            match date {
                Some((begun, _)) => next_begun = Some(*begun),
                None => *date = next_begun.map(|begun| (begun, begun)),
            }
        }
        let last = |date: Option<(u64, u64)>| date.map(|(_, last)| last);
        dates.into_iter().map(last).collect()
    }
}

/// How much of a capacity is used; nothing where there is none.
fn share(bytes: u64, capacity: Option<u64>) -> f64 {
    capacity.map_or(0.0, |capacity| bytes as f64 / capacity as f64)
}

/// Whether a segment has entries of unknown devices.
fn is_unknown(summary: &Summary) -> bool {
    let mut named = summary.devices.iter().map(|share| share.device.as_str());
    summary.devices.is_empty() || named.any(str::is_empty)
}

/// The retention of a segment: the longest of the devices in it.
fn retention_ms(summary: &Summary, rules: &RetentionRules) -> Option<u64> {
    let of = |device: &str| rules.of(device).period;
    let longest = if is_unknown(summary) {
        let all = rules.devices.keys().map(|device| of(device));
        all.chain([rules.others.period]).collect::<Option<Vec<_>>>()
    } else {
        let devices = summary.devices.iter();
        devices.map(|share| of(&share.device)).collect()
    };
    let longest = longest?.into_iter().max()?;
    u64::try_from(longest.as_millis()).ok()
}

/// 2025-01-01: nothing was archived before there was an archive.
const EARLIEST_MS: u64 = 1_735_689_600_000;

/// Clocks are set back by a little all the time.
const SLACK_MS: u64 = 3_600_000;
