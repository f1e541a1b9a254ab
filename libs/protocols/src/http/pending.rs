//! Follows the responses to known requests: an answer of the gateway must not be mistaken for the
//! server's answer to another request.

use super::{Exchange, FramerState, FramerStep, Stream, WAITING_MAX};
use crate::path::Method;

#[derive(Default)]
pub(crate) struct PendingResponses {
    stream: Stream,
    exchange: Exchange,
    /// The state is unknown from here on.
    lost: bool,
}

impl PendingResponses {
    pub(crate) fn expect(&mut self, method: Method) {
        self.lost |= self.exchange.waiting.len() == WAITING_MAX;
        if !self.lost {
            self.exchange.waiting.push_back(method);
        }
    }

    pub(crate) fn take(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() && !self.lost {
            let mut notes = FramerState::default();
            let used = match self.stream.step(bytes, &mut self.exchange, &mut notes) {
                FramerStep::On(used) | FramerStep::End(used, _) => used,
                FramerStep::Degrade(_) | FramerStep::Leave => {
                    self.lost = true;
                    return;
                }
            };
            // A response without a request could be that of any request.
            self.lost |= notes.anomalies.framing > 0;
            bytes = &bytes[used..];
        }
    }

    pub(crate) fn are_all_given(&self) -> bool {
        !self.lost && self.exchange.waiting.is_empty() && self.stream.is_between()
    }
}
