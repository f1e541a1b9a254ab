//! Announces a flow to the observer, copies the first bytes of its directions for it, and follows
//! its answers. This is all that reporting does on the byte path.

use std::sync::Arc;

use archive::tap::Direction;
use protocols::exchange::{ExchangeReader, Role};
use protocols::names::NameReader;
use protocols::protocol::Protocol;

use super::exchange::ExchangeTap;
use super::observation::{FlowCounters, Observation, ObservedFlow};
use super::queue::{CURRENT, Queue};

pub(crate) struct Sampler {
    queue: Arc<Queue>,
    /// So many of the next bytes are copied.
    left: usize,
    exchange: Option<ExchangeTap>,
}

/// Reports a flow. Returns the samplers of the directions that are read: towards the service, and
/// towards the device.
pub(crate) fn flow_opened(flow: impl FnOnce() -> ObservedFlow) -> [Option<Sampler>; 2] {
    let current = CURRENT.load();
    let Some(queue) = &*current else {
        return [None, None];
    };
    let flow = flow();
    let protocol = flow.conversation.protocol;
    let is_reverse = flow.conversation.is_reverse;
    // The edge reads the names of both peers. Each gateway reports the TLS of its own connection.
    let is_edge = flow.peer.is_device();
    let is_copied =
        queue.push(Observation::Flow(Box::new(flow))) && (is_edge || protocol == Protocol::Tls);
    let roles = if is_reverse {
        [Role::Either; 2]
    } else {
        [Role::Client, Role::Server]
    };
    [(!is_reverse, roles[0]), (is_reverse, roles[1])].map(|(is_client, role)| {
        let left = if is_copied {
            NameReader::sample_bytes(protocol, is_client)
        } else {
            0
        };
        let reader = is_edge
            .then(|| ExchangeReader::new(protocol, role))
            .flatten();
        (left > 0 || reader.is_some()).then(|| Sampler {
            queue: Arc::clone(queue),
            left,
            exchange: reader.map(ExchangeTap::new),
        })
    })
}

impl Sampler {
    /// Takes bytes that were forwarded. Returns whether it takes more.
    pub(crate) fn read(
        &mut self,
        flow: &Arc<FlowCounters>,
        direction: Direction,
        bytes: &[u8],
    ) -> bool {
        self.exchange
            .take_if(|exchange| !exchange.read(flow, bytes));
        if self.left > 0 {
            let bytes = &bytes[..bytes.len().min(self.left)];
            self.left -= bytes.len();
            let sample = Observation::Sample(Arc::clone(flow), direction, bytes.to_vec());
            // After a part that was dropped, the rest could be mistaken for a header.
            if !self.queue.push(sample) {
                self.left = 0;
            }
        }
        self.left > 0 || self.exchange.is_some()
    }
}
