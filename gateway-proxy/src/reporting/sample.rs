//! Announces a flow to the observer, and copies the first bytes of its directions for it. This is
//! all that reporting does on the byte path.

use std::sync::Arc;

use archive::tap::Direction;
use protocols::names::NameReader;
use protocols::protocol::Protocol;

use super::observation::{FlowCounters, Observation, ObservedFlow};
use super::queue::{CURRENT, Queue};

/// Copies the first bytes of one direction.
pub(crate) struct Sampler {
    queue: Arc<Queue>,
    left: usize,
}

/// Reports a flow. Returns the samplers of the directions that are read: towards the service, and
/// towards the device.
pub(crate) fn flow_opened(flow: impl FnOnce() -> ObservedFlow) -> [Option<Sampler>; 2] {
    let current = CURRENT.load();
    let Some(queue) = &*current else {
        return [None, None];
    };
    let flow = flow();
    let (protocol, is_reverse) = (flow.conversation.protocol, flow.conversation.is_reverse);
    // The edge reads the names of both peers. Each gateway reports the TLS of its own connection.
    let is_read = flow.peer.is_device() || protocol == Protocol::Tls;
    let is_read = queue.push(Observation::Flow(Box::new(flow))) && is_read;
    [!is_reverse, is_reverse].map(|is_client| {
        let left = NameReader::sample_bytes(protocol, is_client);
        (is_read && left > 0).then(|| Sampler {
            queue: Arc::clone(queue),
            left,
        })
    })
}

impl Sampler {
    /// Copies bytes that were forwarded. Returns whether it takes more: after a part that was
    /// dropped, the rest could be mistaken for a header.
    pub(crate) fn copy(
        &mut self,
        flow: &Arc<FlowCounters>,
        direction: Direction,
        bytes: &[u8],
    ) -> bool {
        let bytes = &bytes[..bytes.len().min(self.left)];
        self.left -= bytes.len();
        let sample = Observation::Sample(Arc::clone(flow), direction, bytes.to_vec());
        self.queue.push(sample) && self.left > 0
    }
}
