//! The tap of a device that archives no payloads: it counts bytes, and never slows its flow.

use std::sync::Arc;

use envelope::id::FlowId;

use super::queue::{OmittedBytes, QueueSender};
use crate::tap::{Direction, Tap};

pub(super) struct OmittingTap {
    queue: Arc<QueueSender>,
    omitted: Arc<OmittedBytes>,
    offset: u64,
    ended: bool,
}

impl OmittingTap {
    pub(super) fn new(queue: Arc<QueueSender>, flow: FlowId, direction: Direction) -> Self {
        Self {
            queue,
            omitted: Arc::new(OmittedBytes::new(flow, direction)),
            offset: 0,
            ended: false,
        }
    }

    fn end(&mut self, finished: bool) {
        if !std::mem::replace(&mut self.ended, true) {
            let omitted = &self.omitted;
            self.queue
                .ended(omitted.flow, omitted.direction, self.offset, finished);
        }
    }
}

impl Tap for OmittingTap {
    fn record(&mut self, bytes: &[u8]) {
        self.offset += bytes.len() as u64;
        self.queue.omit(&self.omitted, self.offset);
    }

    fn missed(&mut self, bytes: u64) {
        // The server never got them, which no setting excuses. They become an ordinary gap.
        self.offset += bytes;
    }

    fn finished(&mut self) {
        self.end(true);
    }

    fn aborted(&mut self) {
        self.end(false);
    }
}

impl Drop for OmittingTap {
    fn drop(&mut self) {
        self.end(false);
    }
}
