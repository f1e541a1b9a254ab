//! The bytes of a local connection that speaks TLS: encrypted as they are written, decrypted as
//! they are read. A local connection has one next to its socket ([`crate::socket::LocalStream`]).
//!
//! | on the wire | for the flow |
//! |---|---|
//! | close_notify | the end of the peer's stream, as FIN is in clear |
//! | FIN without close_notify | a reset: nobody knows what is missing |
//! | a fatal alert, a record that does not open | a reset |

use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use rustix::net::Shutdown;
use rustls::ProtocolVersion;
use rustls::sign::CertifiedKey;
use sys::buffer::Buffer;
use tokio::net::TcpStream;

use crate::buffers;
use crate::limits::{SEAL_BYTES_MAX, TUNNEL_READ_BYTES};
use crate::socket::tls::session::{Progress, TlsError, TlsSession};
use crate::socket::{self, ReadMode};

/// See the module. Nothing is held in it while nothing moves.
pub struct TlsStream {
    session: TlsSession,
    /// Part of a record, waiting for its rest.
    unread: Vec<u8>,
    /// Opened and not yet taken.
    plain: Buffer,
    /// Sealed and not yet sent.
    out: Buffer,
    /// How many of the flow's bytes are in `out`. They count as written when all of it is sent.
    sealed: usize,
    /// The peer has sent close_notify.
    peer_ended: bool,
    /// We have.
    ended: bool,
    /// Bytes went to the peer after it had ended its stream: it was to take them.
    answered: bool,
    /// What this edge has presented to a device; known only where it is reported.
    pub(super) presented: Option<Arc<CertifiedKey>>,
}

impl TlsStream {
    /// Makes the handshake, as the end that the session is.
    ///
    /// # Errors
    /// The connection or the session failed; the peer was informed of the reason where that is
    /// possible.
    pub(super) async fn shake_hands(tcp: &TcpStream, session: TlsSession) -> io::Result<Self> {
        let mut stream = Self {
            session,
            unread: Vec::new(),
            plain: Buffer::default(),
            out: Buffer::default(),
            sealed: 0,
            peer_ended: false,
            ended: false,
            answered: false,
            presented: None,
        };
        // The connecting end speaks first: given nothing, its session writes the hello.
        stream.open(&mut [])?;
        poll_fn(|context| stream.poll_handshake(tcp, context)).await?;
        Ok(stream)
    }

    fn poll_handshake(
        &mut self,
        tcp: &TcpStream,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            ready!(self.poll_flush(tcp, context))?;
            // A server could send before the client has answered, and perhaps refused it.
            if !self.session.is_handshaking() {
                return Poll::Ready(Ok(()));
            }
            ready!(self.poll_read(tcp, context, ReadMode::WhenReady))?;
        }
    }

    pub fn version(&self) -> &'static str {
        if self.session.version() == Some(ProtocolVersion::TLSv1_3) {
            "1.3"
        } else {
            "1.2"
        }
    }

    /// The certificate that the peer has presented, in DER.
    pub(crate) fn peer_certificate(&self) -> Option<&[u8]> {
        self.session.peer_certificate()
    }

    /// The one that this edge has presented.
    pub(crate) fn own_certificate(&self) -> Option<&[u8]> {
        Some(self.presented.as_ref()?.cert.first()?)
    }

    /// Bytes that are held, opened or sealed.
    pub fn held(&self) -> usize {
        self.unread.len() + self.plain.len() + self.out.len()
    }

    /// Those of them that are decrypted and not read yet.
    pub fn opened(&self) -> usize {
        self.plain.len()
    }

    /// Whether the peer still lacks something that was sealed.
    pub fn has_unsent(&self) -> bool {
        !self.out.is_empty()
    }

    /// Whether both ends have sent close_notify, or only ours is missing: the peer may close, or
    /// reset, the connection before that arrives.
    pub fn is_over(&self) -> bool {
        self.peer_ended && self.ended && !self.answered
    }

    /// Waits until there is plaintext and says how much; zero is the end of the peer's stream.
    ///
    /// # Errors
    /// The connection or the session failed, or the stream was truncated.
    pub fn poll_unread(
        &mut self,
        tcp: &TcpStream,
        context: &mut Context<'_>,
        mode: ReadMode,
    ) -> Poll<io::Result<usize>> {
        while self.plain.is_empty() && !self.peer_ended {
            ready!(self.poll_read(tcp, context, mode))?;
        }
        Poll::Ready(Ok(self.plain.len()))
    }

    /// Reads what is there. Zero is the end of the peer's stream.
    ///
    /// # Errors
    /// As [`poll_unread`](Self::poll_unread).
    pub fn poll_receive_vectored(
        &mut self,
        tcp: &TcpStream,
        context: &mut Context<'_>,
        buffers: &mut [io::IoSliceMut<'_>],
        mode: ReadMode,
    ) -> Poll<io::Result<usize>> {
        let there = ready!(self.poll_unread(tcp, context, mode))?;
        for buffer in buffers {
            let count = buffer.len().min(self.plain.len());
            buffer[..count].copy_from_slice(&self.plain.filled()[..count]);
            self.plain.consume(count);
        }
        let taken = there - self.plain.len();
        self.plain.release_if_empty();
        Poll::Ready(Ok(taken))
    }

    /// Writes bytes, or as many of them as go at once. Until it is ready, call it again with the
    /// same ones in front: they may be sealed already.
    pub fn poll_send(
        &mut self,
        tcp: &TcpStream,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.sealed == 0 {
            let count = bytes.len().min(SEAL_BYTES_MAX);
            self.session
                .seal(&bytes[..count], &mut self.unread, &mut self.out)
                .map_err(failed)?;
            self.sealed = count;
            self.answered |= self.peer_ended;
        }
        ready!(self.poll_flush(tcp, context))?;
        let written = self.sealed.min(bytes.len());
        self.sealed -= written;
        Poll::Ready(Ok(written))
    }

    /// Ends our stream: close_notify, then FIN.
    ///
    /// # Errors
    /// The connection or the session failed, and the peer was still to take something.
    pub fn poll_end(&mut self, tcp: &TcpStream, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let shut = || rustix::net::shutdown(tcp, Shutdown::Write).map_err(io::Error::from);
        let ended = ready!(self.poll_close(tcp, context)).and_then(|()| shut());
        Poll::Ready(match ended {
            // A peer that has finished and left does not need it.
            Err(_) if self.is_over() => Ok(()),
            ended => ended,
        })
    }

    fn poll_close(&mut self, tcp: &TcpStream, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !std::mem::replace(&mut self.ended, true) {
            self.session
                .close(&mut self.unread, &mut self.out)
                .map_err(failed)?;
        }
        self.poll_flush(tcp, context)
    }

    fn poll_flush(&mut self, tcp: &TcpStream, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.out.is_empty() {
            let sent = ready!(socket::poll_send(tcp, context, self.out.filled()))?;
            self.out.consume(sent);
        }
        self.out.release_if_empty();
        Poll::Ready(Ok(()))
    }

    /// Reads records once and opens them.
    fn poll_read(
        &mut self,
        tcp: &TcpStream,
        context: &mut Context<'_>,
        mode: ReadMode,
    ) -> Poll<io::Result<()>> {
        let opened: Poll<io::Result<()>> = buffers::with_sealed(|buffer| {
            let held = self.unread.len();
            let Some(capacity) = buffers::after_unread(buffer, held, TUNNEL_READ_BYTES) else {
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, OVERSIZED)));
            };
            let count = ready!(socket::poll_receive(tcp, context, capacity, mode))?;
            if count == 0 {
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::UnexpectedEof, TRUNCATED)));
            }
            buffer[..held].copy_from_slice(&self.unread);
            Poll::Ready(self.open(&mut buffer[..held + count]))
        });
        if let Poll::Ready(Err(_)) = &opened {
            // The alert that says why, where the kernel takes it; the reset comes behind it.
            let _sent: Poll<_> = self.poll_flush(tcp, context);
        }
        opened
    }

    fn open(&mut self, sealed: &mut [u8]) -> io::Result<()> {
        let Self {
            session,
            plain,
            out,
            unread,
            ..
        } = self;
        let received = session.receive(sealed, out, |bytes| {
            plain.push(bytes);
            Ok::<(), TlsError>(())
        });
        let received = received.map_err(failed)?;
        self.peer_ended |= received.progress == Progress::Closed;
        let left = &sealed[received.used..];
        if left.is_empty() || self.peer_ended {
            *unread = Vec::new();
        } else {
            unread.clear();
            unread.extend_from_slice(left);
        }
        Ok(())
    }
}

impl std::fmt::Debug for TlsStream {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("TlsStream")
            .field("version", &self.version())
            .finish_non_exhaustive()
    }
}

/// With its causes: they say what the peer did not like, and nothing that was carried.
fn failed(error: TlsError) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        common::error::with_causes(&error),
    )
}

const OVERSIZED: &str = "the peer's record is too large";
const TRUNCATED: &str = "the connection ended without close_notify";

#[cfg(test)]
mod tests {
    use super::*;

    /// `ward device diagnose` reads these words in the detail of a refusal.
    #[test]
    fn an_alert_is_reported_as_released() {
        let alert = rustls::Error::AlertReceived(rustls::AlertDescription::UnknownCA);
        let text = failed(alert.into()).to_string();
        assert!(text.ends_with("received fatal alert: UnknownCA"), "{text}");
    }
}
