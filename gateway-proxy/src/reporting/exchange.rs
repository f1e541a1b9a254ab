//! Follows the requests and answers of one direction of a flow, on the byte path. An accepted
//! message costs two counters; only a new kind of message and a rejection enter the queue.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use protocols::exchange::{ExchangeEvent, ExchangeReader};

use super::limits::MESSAGE_KINDS_MAX;
use super::observation::{FlowCounters, Observation};
use super::queue::CURRENT;

/// See the module.
pub(super) struct ExchangeTap {
    reader: ExchangeReader,
    /// The hashes of the kinds that were reported.
    kinds: Vec<u64>,
}

impl ExchangeTap {
    pub(super) fn new(reader: ExchangeReader) -> Self {
        Self {
            reader,
            kinds: Vec::new(),
        }
    }

    /// Reads bytes that were forwarded. Returns whether it takes more: a bug in a parser costs the
    /// answers of one flow, and not the flow.
    pub(super) fn read(&mut self, flow: &Arc<FlowCounters>, bytes: &[u8]) -> bool {
        let mut awaited = flow.awaited();
        let mut was_answered = [false; 2];
        let mut found = |event: ExchangeEvent<'_>| {
            let purpose = match event {
                ExchangeEvent::Kind(kind) => return report_kind(&mut self.kinds, flow, kind),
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
        is_intact
    }
}

fn report_kind(reported: &mut Vec<u64>, flow: &Arc<FlowCounters>, kind: &str) {
    let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(kind);
    let is_new = reported.len() < MESSAGE_KINDS_MAX && !reported.contains(&hash);
    if is_new && push(Observation::Kind(Arc::clone(flow), kind.into())) {
        reported.push(hash);
    }
}

/// To the reporter that runs now: a flow outlives one whose settings were changed.
fn push(observation: Observation) -> bool {
    CURRENT
        .load()
        .as_ref()
        .is_some_and(|queue| queue.push(observation))
}
