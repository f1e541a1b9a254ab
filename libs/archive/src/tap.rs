//! The seam between the byte path and the archive: pumps hand over what they have forwarded.
//! The archive implements it; the flow code calls it and knows nothing else of the archive.

use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};

use common::ids::{DeviceId, FlowId, ServiceName};
use protocols::protocol::Protocol;
use sys::buffer::Buffer;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Direction {
    ToService,
    ToDevice,
}

/// What the archive knows of a flow before its first byte.
#[derive(Clone, Debug)]
pub struct FlowInfo {
    /// The flow's id, the same at the edge, at the core and in the archive.
    pub flow: FlowId,
    /// The device, as proven by its certificate.
    pub device: DeviceId,
    /// The protocol the service is configured for.
    pub protocol: Protocol,
    pub service: ServiceName,
    /// Which of those that had their ids one after the other the device and its gateways are, where
    /// one of them is not the first.
    pub incarnations: Option<Arc<str>>,
}

/// The two handles of one flow, one for each pump.
pub struct FlowTaps {
    pub to_service: Box<dyn Tap>,
    pub to_device: Box<dyn Tap>,
}

/// Makes taps, which copy flows. There is one for the whole run of the core gateway, shared by
/// every data thread.
pub trait TapFactory: Send + Sync + 'static {
    /// A flow was opened: its upstream connection is established, and no byte was forwarded yet.
    /// Must not block; a full archive records a gap instead.
    fn flow_opened(&self, flow: &FlowInfo) -> FlowTaps;

    /// A flow has ended. `complete` is true when both directions ended with a FIN. Called once,
    /// after the last call to either tap.
    fn flow_closed(&self, flow: FlowId, complete: bool);
}

/// Waits until there is something to read, and returns how many bytes.
pub type PollReadable<'a> = &'a mut dyn FnMut(&mut Context<'_>) -> Poll<io::Result<usize>>;

/// One direction of one flow, owned by its pump. A tap that is dropped without
/// [`finished`](Self::finished) was aborted.
pub trait Tap: Send {
    /// Whether the pump may read more, and forward what it has read. A tap whose fail mode is to
    /// block returns `Pending` while its queue is full, which stops the flow by TCP's own flow
    /// control; every other tap is always ready.
    fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<()> {
        Poll::Ready(())
    }

    /// How many of the received bytes the pump may read; called right before each read. A tap that
    /// delays answers calls `come_in`, which waits for some and returns how many, or 0 at the end
    /// of the stream; other taps ignore it.
    ///
    /// # Errors
    /// What `come_in` answers.
    fn poll_reply(
        &mut self,
        _context: &mut Context<'_>,
        _come_in: PollReadable<'_>,
    ) -> Poll<io::Result<usize>> {
        Poll::Ready(Ok(usize::MAX))
    }

    /// Copies bytes that were already forwarded. Never waits: without capacity, the tap records a
    /// gap. In a flow of UDP, each call has one datagram.
    fn record(&mut self, bytes: &[u8]);

    /// As [`record`](Self::record) for all bytes of a buffer, which is empty afterwards. The tap
    /// may take its memory instead of copying.
    fn record_buffer(&mut self, buffer: &mut Buffer) {
        self.record(buffer.filled());
        buffer.consume(buffer.len());
    }

    /// The other gateway has accepted the flow. Only the tap towards the service is informed.
    fn accepted(&mut self) {}

    /// So many bytes were taken from the sender and will never be forwarded: a gap.
    fn missed(&mut self, _bytes: u64) {}

    /// This direction ended with a FIN, after everything was forwarded.
    fn finished(&mut self);

    /// This direction ended with a reset, or can no longer be trusted to be whole.
    fn aborted(&mut self);
}

/// The sink of an edge, and of a core whose archive is off.
#[derive(Clone, Copy, Debug, Default)]
pub struct NullTap;

impl TapFactory for NullTap {
    fn flow_opened(&self, _flow: &FlowInfo) -> FlowTaps {
        FlowTaps {
            to_service: Box::new(Self),
            to_device: Box::new(Self),
        }
    }

    fn flow_closed(&self, _flow: FlowId, _complete: bool) {}
}

impl Tap for NullTap {
    fn record(&mut self, _bytes: &[u8]) {}
    fn finished(&mut self) {}
    fn aborted(&mut self) {}
}
