//! Forwards from the local connection into the tunnel: read, frame, encrypt, send. Part of
//! [`super::Flow`].

use std::io::{self, IoSliceMut};
use std::task::{Context, Poll};

use archive::tap::Tap;

use super::replay::ReplayBuffer;
use super::{CopyState, Flow, FlowEnd};
use crate::buffers;
use crate::limits::{
    FRAME_HEADER_BYTES, POLL_STEPS_MAX, READ_SIZES, RECORD_PLAINTEXT_BYTES, TURN_BYTES,
};
use crate::memory::MemoryReservation;
use crate::socket::{LocalStream, ReadMode};
use crate::tunnel::TunnelError;
use crate::tunnel::frame::{self, ControlFrame, FlowNumber};

pub(super) struct SendHalf {
    tap: Box<dyn Tap>,
    read_size: ReadSize,
    /// What was sent, and what of it the peer may have to be sent again.
    pub(super) replay: ReplayBuffer,
    /// The memory of that, and of what waits for the tunnel.
    memory: MemoryReservation,
    /// The local connection is not read for lack of room in the archive, or until that has
    /// committed what the local connection's peer answers.
    is_held: bool,
    ended: bool,
}

/// How much is read at once: more while reads are filled, less when they are not.
#[derive(Clone, Copy, Debug, Default)]
struct ReadSize(usize);

impl SendHalf {
    pub(super) fn new(tap: Box<dyn Tap>, replay: ReplayBuffer, memory: MemoryReservation) -> Self {
        Self {
            tap,
            read_size: ReadSize::default(),
            replay,
            memory,
            is_held: false,
            ended: false,
        }
    }

    pub(super) fn sent(&self) -> u64 {
        self.replay.sent()
    }

    /// Whether the local connection's FIN was read and passed on.
    pub(super) fn ended(&self) -> bool {
        self.ended
    }

    /// Whether it is the archive that the local connection's bytes wait for.
    pub(super) fn is_held(&self) -> bool {
        self.is_held
    }

    /// Edge: the core has accepted the flow.
    pub(super) fn accepted(&mut self) {
        self.tap.accepted();
    }

    pub(super) fn aborted(&mut self) {
        if !self.ended {
            self.tap.aborted();
        }
    }
}

impl Flow<'_> {
    /// Forwards bytes from the local connection (the device's at an edge gateway, the server's at a
    /// core) into the tunnel, without blocking.
    ///
    /// Returns `Waits` if nothing more can be done now. Returns `Again` after a limited amount of
    /// work, so that a large transfer does not delay the other flows of its thread; the caller must
    /// then poll again. An `Err` says why the flow cannot continue on this tunnel.
    pub(super) fn poll_outbound(
        &mut self,
        context: &mut Context<'_>,
        mode: ReadMode,
    ) -> Result<CopyState, FlowEnd> {
        self.outbound.is_held = false;
        let sent_before = self.outbound.sent();

        for _ in 0..POLL_STEPS_MAX {
            // Nothing is read while earlier bytes wait to be sent, so TCP slows the sender down.
            let is_tunnel_full = !self.tunnel.is_flushed() && self.flush(context)?.is_pending();
            if is_tunnel_full {
                return Ok(CopyState::Waits);
            }

            // Either the local stream has ended, or the core has yet to accept a flow whose bytes
            // must stay unread in case it has to be offered elsewhere.
            if self.outbound.ended || self.holds_back() {
                return Ok(CopyState::Waits);
            }

            // With the fail mode `stop`, traffic waits while the archive cannot store its copy.
            let waits_for_archive = self.outbound.tap.poll_ready(context).is_pending();
            if waits_for_archive {
                self.outbound.is_held = true;
                return Ok(CopyState::Waits);
            }

            match self.read_local(context, mode) {
                Poll::Pending => return Ok(CopyState::Waits),
                Poll::Ready(Err(ending)) => return Err(ending),
                Poll::Ready(Ok(())) => {}
            }

            let has_used_its_turn = self.outbound.sent() - sent_before >= TURN_BYTES;
            if has_used_its_turn {
                break;
            }
        }
        Ok(CopyState::Again)
    }

    /// Edge: whether nothing may be read from the device before the core has answered.
    pub(super) fn holds_back(&self) -> bool {
        self.options.holds_back && self.unanswered.is_some()
    }

    /// Sends what is encrypted; in the first poll that may be only the OPEN, since the device's
    /// first bytes may be read into the same write.
    pub(super) fn flush(&mut self, context: &mut Context<'_>) -> Result<Poll<()>, FlowEnd> {
        while !self.tunnel.is_flushed() {
            self.may_write()?;
            match self.tunnel.poll_send(context) {
                Poll::Pending => return Ok(Poll::Pending),
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(error)) => return Err(FlowEnd::TunnelLost(error)),
            }
        }
        Ok(Poll::Ready(()))
    }

    /// Reads once from the local connection (the device's or the server's), sends the bytes into
    /// the tunnel, and copies them to the archive's tap. The end of the stream is sent as a FIN
    /// frame.
    ///
    /// `Ready(Ok)` means that the bytes were read and are sent or queued. `Pending` means that
    /// nothing was read: no data has arrived, there is no space to buffer it, or the archive delays
    /// it. `ReadMode::Now` is for draining a connection that was reset.
    fn read_local(
        &mut self,
        context: &mut Context<'_>,
        mode: ReadMode,
    ) -> Poll<Result<(), FlowEnd>> {
        let memory_available = match mode {
            ReadMode::WhenReady => self.may_hold(),
            // Draining must not wait for memory. Each read is sent before the next one is made.
            ReadMode::Now => self.may_hold().max(READ_SIZES[0]),
        };

        // Sent bytes stay in the replay buffer until the other gateway has delivered them, so that
        // they can be sent again on another tunnel.
        let capacity = self.outbound.replay.capacity().min(memory_available);
        if capacity == 0 {
            // The peer's next ACK wakes the flow, and so does the timer for memory.
            return Poll::Pending;
        }

        // The archive may delay a server's reply until the message that it answers is on disk.
        let local = &mut self.local;
        let mut has_unread = true;
        let mut poll_unread = |context: &mut Context<'_>| {
            let unread = local.poll_unread(context, mode);
            has_unread = unread.is_ready();
            unread
        };
        let limit = match self.outbound.tap.poll_reply(context, &mut poll_unread) {
            Poll::Ready(Ok(limit)) => limit.min(capacity),
            Poll::Ready(Err(error)) => return Poll::Ready(Err(self.unreadable(error))),
            Poll::Pending => {
                self.outbound.is_held = has_unread;
                return Poll::Pending;
            }
        };

        buffers::with_plain(|buffer| {
            let read = &mut buffer[..self.outbound.read_size.bytes()];
            let count = match poll_receive_blocks(&mut self.local, context, read, limit, mode) {
                Poll::Pending => return Poll::Pending,
                Poll::Ready(Err(error)) => return Poll::Ready(Err(self.unreadable(error))),
                // This is no clean end: the kernel reports a reset once, and a write has got it.
                Poll::Ready(Ok(0)) if self.local_reset => {
                    let error = io::ErrorKind::ConnectionReset.into();
                    return Poll::Ready(Err(FlowEnd::LocalLost(error)));
                }
                Poll::Ready(Ok(count)) => count,
            };

            if count <= SHORT_READ_MAX {
                self.note_short_read(&buffer[FRAME_HEADER_BYTES..][..count]);
            }

            let queued = if count == 0 {
                self.queue_fin()
            } else {
                // The data must reach the replay buffer even if TCP's urgent mark cannot be sent.
                let marked = self.mark_urgent();
                self.queue_data(buffer, count, capacity).and(marked)
            };

            // One read, one write, so that nothing waits for a timer; what the tunnel does not take
            // now is sent when it can be.
            let sent = match queued {
                Ok(()) => self.flush(context),
                Err(error) => Err(FlowEnd::TunnelLost(error)),
            };
            if let Err(ending @ FlowEnd::Revoked(_)) = sent {
                return Poll::Ready(Err(ending));
            }

            // The bytes are archived even if the tunnel is lost, since the next tunnel will send
            // them. They are left out only above, where the device may no longer communicate.
            each_block(buffer, count, |block, length| {
                self.outbound
                    .tap
                    .record(&block[FRAME_HEADER_BYTES..][..length]);
            });
            if count == 0 {
                self.outbound.tap.finished();
            }
            Poll::Ready(sent.map(drop))
        })
    }

    /// How much may be read that has to be buffered, or to wait for the tunnel. The replay buffer
    /// is dropped first: without memory a flow is plain TCP.
    fn may_hold(&mut self) -> usize {
        self.hold_outbound();
        let mut capacity = self.outbound.memory.available();
        if capacity < 2 * self.outbound.read_size.bytes() {
            self.outbound.replay.disable();
            self.hold_outbound();
            capacity = self.outbound.memory.available();
        }
        // What is ready in the local connection has its memory, and only reading it gives that
        // back.
        let ready = self.local.ready();
        if capacity >= READ_SIZES[0] || ready > 0 {
            return capacity.max(ready);
        }
        self.is_short = true;
        0
    }

    /// Counts the memory of this direction.
    #[inline]
    pub(super) fn hold_outbound(&mut self) {
        let held = self.outbound.replay.held() + self.tunnel.unsent();
        self.outbound.memory.resize(held);
    }

    /// Why nothing more can be read of the local connection.
    fn unreadable(&self, error: io::Error) -> FlowEnd {
        match self.local.refused() {
            Some(refused) => FlowEnd::Refused(refused.clone()),
            None => FlowEnd::LocalLost(error),
        }
    }

    /// Notifies the peer that the byte that was read is urgent, if it is and the peer supports
    /// that.
    fn mark_urgent(&mut self) -> Result<(), TunnelError> {
        if !self.local.is_urgent() || !self.tunnel.knows_urgent() {
            return Ok(());
        }
        let offset = self.outbound.sent();
        self.tunnel
            .queue(self.number, &ControlFrame::Urgent { offset })
    }

    /// Encrypts what was read, and with it the report of what was delivered: one record for a small
    /// message and the receipt of its answer.
    fn queue_data(
        &mut self,
        buffer: &mut [u8],
        count: usize,
        capacity: usize,
    ) -> Result<(), TunnelError> {
        let number: FlowNumber = self.number;
        let replay = &mut self.outbound.replay;
        // How much there was to read shows only where all of it could be.
        if count < capacity {
            self.outbound.read_size.follow(count);
        }
        let mut framed = 0;
        each_block_mut(buffer, count, |block, length| {
            let header = frame::data_header(number, length);
            block[..FRAME_HEADER_BYTES].copy_from_slice(&header);
            replay.push(&block[FRAME_HEADER_BYTES..][..length]);
            framed += FRAME_HEADER_BYTES + length;
        });
        if let Some(offset) = self.inbound.take_receipt() {
            let receipt = frame::delivered(number, offset);
            buffer[framed..][..receipt.len()].copy_from_slice(&receipt);
            framed += receipt.len();
        }
        self.tunnel.queue_plain(&buffer[..framed])
    }

    pub(super) fn queue_fin(&mut self) -> Result<(), TunnelError> {
        self.outbound.ended = true;
        self.tunnel.queue(
            self.number,
            &ControlFrame::Fin {
                offset: self.outbound.sent(),
            },
        )
    }
}

impl ReadSize {
    fn bytes(self) -> usize {
        READ_SIZES[self.0]
    }

    fn follow(&mut self, count: usize) {
        let headers = self.bytes().div_ceil(RECORD_PLAINTEXT_BYTES) * FRAME_HEADER_BYTES;
        if count + headers == self.bytes() {
            self.0 = (self.0 + 1).min(READ_SIZES.len() - 1);
        } else if self.0 > 0 && count < READ_SIZES[self.0 - 1] {
            self.0 -= 1;
        }
    }
}

/// Reads at most `most` bytes, into blocks of one record each, leaving room for a frame header in
/// front of each:
///
/// ```text
///   | header | payload … 16 376 | header | payload … |
/// ```
fn poll_receive_blocks(
    local: &mut LocalStream<'_>,
    context: &mut Context<'_>,
    buffer: &mut [u8],
    most: usize,
    mode: ReadMode,
) -> Poll<io::Result<usize>> {
    // Most polls are for a message, or find nothing: they need no list of blocks.
    if buffer.len() <= RECORD_PLAINTEXT_BYTES && most > 0 {
        let payload = &mut buffer[FRAME_HEADER_BYTES..];
        let capacity = most.min(payload.len());
        let only = IoSliceMut::new(&mut payload[..capacity]);
        return local.poll_receive_vectored(context, &mut [only], mode);
    }

    let mut left = most;
    let mut slices: [IoSliceMut<'_>; BLOCKS_MAX] =
        std::array::from_fn(|_| IoSliceMut::new(&mut []));
    let mut used = 0;
    for (slot, block) in slices
        .iter_mut()
        .zip(buffer.chunks_mut(RECORD_PLAINTEXT_BYTES))
    {
        let capacity = left.min(block.len() - FRAME_HEADER_BYTES);
        if capacity == 0 {
            break;
        }
        *slot = IoSliceMut::new(&mut block[FRAME_HEADER_BYTES..][..capacity]);
        (used, left) = (used + 1, left - capacity);
    }
    local.poll_receive_vectored(context, &mut slices[..used], mode)
}

/// Calls `work` for each block that `count` received bytes occupy, with their number in it.
fn each_block(buffer: &[u8], count: usize, mut work: impl FnMut(&[u8], usize)) {
    let mut left = count;
    for block in buffer.chunks(RECORD_PLAINTEXT_BYTES) {
        let length = left.min(block.len() - FRAME_HEADER_BYTES);
        if length == 0 {
            return;
        }
        work(block, length);
        left -= length;
    }
}

/// As [`each_block`], to write the headers.
fn each_block_mut(buffer: &mut [u8], count: usize, mut work: impl FnMut(&mut [u8], usize)) {
    let mut left = count;
    for block in buffer.chunks_mut(RECORD_PLAINTEXT_BYTES) {
        let length = left.min(block.len() - FRAME_HEADER_BYTES);
        if length == 0 {
            return;
        }
        work(block, length);
        left -= length;
    }
}

/// No message is as short, and the first block has all of it.
const SHORT_READ_MAX: usize = 16;

const BLOCKS_MAX: usize = READ_SIZES[READ_SIZES.len() - 1] / RECORD_PLAINTEXT_BYTES;

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;
    use crate::socket::LocalConnection;

    // Mutation: bytes that came in while an answer was held back are read with it.
    #[tokio::test]
    async fn no_more_is_read_than_the_limit() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (peer, accepted) = tokio::join!(TcpStream::connect(address), listener.accept());
        let mut peer = peer.unwrap();
        let mut local = LocalConnection::accepted(accepted.unwrap().0);
        let mut local = local.stream();
        let sent: Vec<u8> = (0..80).flat_map(|_| 0..=249).collect();
        peer.write_all(&sent).await.unwrap();
        while unread(&mut local).await < sent.len() {
            tokio::task::yield_now().await;
        }
        let mut read = Vec::new();
        for (size, most) in [(0, 5), (2, 5), (2, 17_000), (2, usize::MAX)] {
            let mut buffer = vec![0; READ_SIZES[size]];
            let count = std::future::poll_fn(|context| {
                poll_receive_blocks(&mut local, context, &mut buffer, most, ReadMode::WhenReady)
            });
            let count = count.await.unwrap();
            assert_eq!(count, most.min(sent.len() - read.len()));
            each_block(&buffer, count, |block, length| {
                read.extend_from_slice(&block[FRAME_HEADER_BYTES..][..length]);
            });
        }
        assert_eq!(read, sent);
        peer.shutdown().await.unwrap();
        assert_eq!(unread(&mut local).await, 0, "the end of the stream");
    }

    async fn unread(local: &mut LocalStream<'_>) -> usize {
        let unread =
            std::future::poll_fn(|context| local.poll_unread(context, ReadMode::WhenReady));
        unread.await.unwrap()
    }

    #[test]
    fn the_read_size_follows_the_flow() {
        let mut read_size = ReadSize::default();
        let mut sizes = Vec::new();
        for _ in 0..5 {
            sizes.push(read_size.bytes());
            let headers = read_size.bytes().div_ceil(RECORD_PLAINTEXT_BYTES) * FRAME_HEADER_BYTES;
            read_size.follow(read_size.bytes() - headers);
        }
        assert_eq!(sizes, [4096, 16_384, 65_536, 262_144, 262_144]);
        read_size.follow(100_000);
        assert_eq!(read_size.bytes(), 262_144, "still worth it");
        read_size.follow(100);
        read_size.follow(100);
        read_size.follow(100);
        read_size.follow(100);
        assert_eq!(read_size.bytes(), 4096);
    }
}
