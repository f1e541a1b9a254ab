//! Follows the requests and answers of one direction of a flow, on the byte path. An accepted
//! message costs two counters; only rejections, and each kind once a second, enter the queue.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use protocols::exchange::{ExchangeEvent, ExchangeReader};

use super::limits::{HELD_BYTES_MAX, MESSAGE_KINDS_MAX, SWEEP_INTERVAL};
use super::observation::{FlowCounters, Observation};
use super::queue::CURRENT;

/// So much of a header is not counted, so that long ones cannot stop the reading of other flows.
const USUAL_HEADER_BYTES: usize = 2048;

/// The sum of [`ExchangeTap::excess_bytes`].
static EXCESS_BYTES: AtomicUsize = AtomicUsize::new(0);

pub(super) struct ExchangeTap {
    reader: ExchangeReader,
    kinds: ReportedKinds,
    /// What the reader holds beyond a usual header.
    excess_bytes: usize,
}

/// The kinds that were reported lately. A flow may last for months, and the collector must learn
/// that an unexpected kind recurs in it.
#[derive(Default)]
struct ReportedKinds {
    hashes: Vec<u64>,
    /// The last one that came again. Most flows repeat one kind, which then needs no hash.
    repeated: Option<String>,
    expires_at: Option<Instant>,
}

impl ExchangeTap {
    pub(super) fn new(reader: ExchangeReader) -> Self {
        Self {
            reader,
            kinds: ReportedKinds::default(),
            excess_bytes: 0,
        }
    }

    /// Reads bytes that were forwarded. Returns whether it takes more: a bug in a parser costs the
    /// answers of one flow, and not the flow.
    pub(super) fn read(&mut self, flow: &Arc<FlowCounters>, bytes: &[u8]) -> bool {
        let mut awaited = flow.awaited();
        let mut was_answered = [false; 2];
        let mut found = |event: ExchangeEvent<'_>| {
            let purpose = match event {
                ExchangeEvent::Kind(kind) => return self.kinds.report(flow, kind),
                ExchangeEvent::Accepted(purpose) => {
                    flow.acceptances[purpose as usize].fetch_add(1, Ordering::Relaxed);
                    purpose
                }
                ExchangeEvent::Rejected(purpose, rejection) => {
                    metrics::counter!("ward_messages_rejected_total").increment(1);
                    push(Observation::Rejection(Arc::clone(flow), purpose, rejection));
                    purpose
                }
                ExchangeEvent::Answered(purpose) => purpose,
            };
            was_answered[purpose as usize] = true;
        };
        let read = || self.reader.read(bytes, &mut awaited, &mut found);
        let is_intact = catch_unwind(AssertUnwindSafe(read)).is_ok();
        flow.awaited.store(awaited as u8, Ordering::Relaxed);
        // Last, so that a sweep which counts an answer no longer finds its request waiting.
        for (answers, was_answered) in flow.answers.iter().zip(was_answered) {
            if was_answered {
                answers.fetch_add(1, Ordering::Release);
            }
        }
        is_intact && self.reserve()
    }

    /// Whether there is memory for what the reader holds.
    fn reserve(&mut self) -> bool {
        let excess = self.reader.held_bytes().saturating_sub(USUAL_HEADER_BYTES);
        let before = std::mem::replace(&mut self.excess_bytes, excess);
        if excess < before {
            EXCESS_BYTES.fetch_sub(before - excess, Ordering::Relaxed);
        }
        excess <= before
            || EXCESS_BYTES.fetch_add(excess - before, Ordering::Relaxed) < HELD_BYTES_MAX
    }
}

impl Drop for ExchangeTap {
    fn drop(&mut self) {
        if self.excess_bytes > 0 {
            EXCESS_BYTES.fetch_sub(self.excess_bytes, Ordering::Relaxed);
        }
    }
}

impl ReportedKinds {
    fn report(&mut self, flow: &Arc<FlowCounters>, kind: &str) {
        let now = sys::clock::monotonic();
        if self.expires_at.is_none_or(|end| end <= now) {
            self.hashes.clear();
            self.repeated = None;
            self.expires_at = Some(now + SWEEP_INTERVAL);
        }

        if self.repeated.as_deref() == Some(kind) || self.hashes.len() >= MESSAGE_KINDS_MAX {
            return;
        }

        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(kind);
        if self.hashes.contains(&hash) {
            kind.clone_into(self.repeated.get_or_insert_default());
        } else if push(Observation::Kind(Arc::clone(flow), kind.into())) {
            self.hashes.push(hash);
        }
    }
}

/// To the reporter that runs now: a flow outlives one whose settings were changed.
fn push(observation: Observation) -> bool {
    CURRENT
        .load()
        .as_ref()
        .is_some_and(|queue| queue.push(observation))
}

#[cfg(test)]
mod tests {
    use protocols::exchange::Role;
    use protocols::protocol::Protocol;

    use super::*;

    /// A flow that stops within a header, unless its answers are no longer read.
    fn stalled(header_bytes: usize) -> Option<ExchangeTap> {
        let mut tap = ExchangeTap::new(ExchangeReader::new(Protocol::Hl7, Role::Client)?);
        let header = format!("\x0bMSH|{}", "x".repeat(header_bytes));
        tap.read(&Arc::default(), header.as_bytes()).then_some(tap)
    }

    #[test]
    fn long_incomplete_headers_share_a_limit_that_spares_usual_ones() {
        let held: Vec<_> = (0..6000).map_while(|_| stalled(16_000)).collect();
        assert!((4000..5000).contains(&held.len()), "{}", held.len());
        assert!(stalled(200).is_some());
        drop(held);
        assert!(stalled(16_000).is_some());
    }
}
