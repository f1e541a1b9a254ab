//! One connection: the handshake, the cluster's decision on its client, and then its requests.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use common::error::Error;
use common::reason::Reason;
use net::listener::Accepted;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::server::TlsStream;

use super::refusals::Peer;
use super::shared::Shared;
use super::tls;
use crate::batch;
use crate::failure::{Failure, ResultReason};
use crate::limits::{HANDSHAKE_TIMEOUT, IDLE_TIMEOUT, REQUEST_BYTES_MAX, TRANSFER_TIMEOUT};
use crate::message::{Version, refusal_of_message};
use crate::session::Session;
use crate::ttlv::{DecodeError, Field, HEADER_BYTES, Header, Item};

pub(super) async fn serve(shared: Arc<Shared>, accepted: Accepted) {
    let mut peer = Peer {
        address: accepted.address.ip().to_canonical(),
        offered: String::new(),
        key_sha256: None,
        subject: String::new(),
    };
    let Some(stream) = handshake(&shared, accepted.tcp, &mut peer).await else {
        return;
    };
    let Some(key_sha256) = peer.key_sha256 else {
        return;
    };

    let mut connection = Connection {
        shared: &shared,
        stream,
        session: Session {
            cluster: shared.cluster.clone(),
            key_sha256,
            address: peer.address,
        },
        peer,
    };
    let served = match connection.session.calls("Connect").admit().await {
        Ok(()) => {
            drop(accepted.permit);
            connection.serve_admitted().await
        }
        Err(Failure::UnknownClient) => connection.refuse_unknown().await,
        Err(Failure::Outage(error)) => {
            if error.reason() == Reason::Denied {
                connection.report("this listener has no grant for its scope");
            }
            Err(End::Outage(error))
        }
        Err(Failure::Refused(refusal)) => Err(End::Outage(Error::invalid(refusal.message))),
    };
    connection.close(served).await;
}

async fn handshake(
    shared: &Shared,
    tcp: TcpStream,
    peer: &mut Peer,
) -> Option<TlsStream<TcpStream>> {
    let config = shared.tls.borrow().clone()?;
    let accepting = Box::pin(timeout(HANDSHAKE_TIMEOUT, tls::accept(tcp, config, peer)));
    let accepted = shared.stopping.run_until_cancelled(accepting).await?;

    match accepted.unwrap_or_else(|elapsed| Err(elapsed.into())) {
        Ok(stream) => Some(stream),
        Err(error) => {
            let cause = tls::cause(&error, peer)?;
            shared.refusals.add(peer, &cause);
            None
        }
    }
}

struct Connection<'a> {
    shared: &'a Shared,
    stream: TlsStream<TcpStream>,
    session: Session,
    peer: Peer,
}

/// Why a connection ends without a proper close.
enum End {
    /// The client has left, or is too slow.
    Broken,
    Outage(Error),
}

impl From<io::Error> for End {
    fn from(_: io::Error) -> Self {
        Self::Broken
    }
}

impl Connection<'_> {
    async fn serve_admitted(&mut self) -> Result<(), End> {
        let Ok(_permit) = self.shared.admitted.try_acquire(self.session.key_sha256) else {
            self.report("it has too many connections; a client may have 256 to one listener");
            return Ok(());
        };

        while let Some(message) = self.next_request(IDLE_TIMEOUT).await? {
            let answer = batch::answer(&self.session, &message).await;
            let answer = answer.map_err(End::Outage)?;
            self.send(&answer.response.encode()).await?;

            if answer.is_client_unknown {
                self.report(UNKNOWN_KEY);
                break;
            }
        }
        Ok(())
    }

    /// Answers the first request, so that the client's administrator reads the fingerprint.
    async fn refuse_unknown(&mut self) -> Result<(), End> {
        self.report(UNKNOWN_KEY);

        if let Some(message) = self.next_request(HANDSHAKE_TIMEOUT).await? {
            let response = batch::refuse(&message, self.session.refusal_of_key());
            self.send(&response.encode()).await?;
        }
        Ok(())
    }

    /// `None` if the connection is to end. Bytes that are no request get their refusal here: after
    /// them it is unknown where the next one begins.
    async fn next_request(&mut self, idle: Duration) -> Result<Option<Item>, End> {
        let mut header = [0; HEADER_BYTES];
        let read = timeout(idle, self.stream.read_exact(&mut header));
        let Some(Ok(Ok(_))) = self.shared.stopping.run_until_cancelled(read).await else {
            return Ok(None);
        };

        if header.starts_with(b"POST ") || header.starts_with(b"GET ") {
            self.report("it speaks HTTP; Ward serves only TTLV directly over TLS");
            self.send(HTTP_REFUSAL.as_bytes()).await?;
            return Ok(None);
        }

        let problem = match self.read_message(header).await? {
            Ok(message) => return Ok(Some(message)),
            Err(problem) => problem,
        };
        self.report(&format!("its request cannot be read: {problem}"));
        let refusal = ResultReason::InvalidMessage.because(problem.to_string());
        self.send(&refusal_of_message(Version::v1(0), refusal).encode())
            .await?;
        Ok(None)
    }

    async fn read_message(
        &mut self,
        header: [u8; HEADER_BYTES],
    ) -> io::Result<Result<Item, Unreadable>> {
        let Header { tag, length, .. } = Header::read(header);
        if tag != Field::RequestMessage {
            return Ok(Err(Unreadable::OtherProtocol));
        }
        if length > REQUEST_BYTES_MAX {
            return Ok(Err(Unreadable::TooLarge));
        }

        // It grows with what arrives, and not with what is announced.
        let mut bytes = header.to_vec();
        let mut rest = (&mut self.stream).take(length as u64);
        if timeout(TRANSFER_TIMEOUT, rest.read_to_end(&mut bytes)).await?? < length {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(Item::decode(&bytes).map_err(Unreadable::Malformed))
    }

    async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        let sent = async {
            self.stream.write_all(bytes).await?;
            self.stream.flush().await
        };
        timeout(TRANSFER_TIMEOUT, sent).await?
    }

    fn report(&self, cause: &str) {
        self.shared.refusals.add(&self.peer, cause);
    }

    async fn close(mut self, served: Result<(), End>) {
        static OUTAGES: Repeats<()> = Repeats::new(1, REPEATED_LINE_PERIOD);

        match served {
            Ok(()) => drop(timeout(CLOSE_TIMEOUT, self.close_orderly()).await),
            Err(End::Broken) => {}
            Err(End::Outage(error)) => {
                if let Some(Line { left_out }) = OUTAGES.next(()) {
                    let reason = error.reason();
                    tracing::warn!(%reason, left_out, "closed a connection unanswered: {error}");
                }
            }
        }
    }

    /// Bytes that are left unread would reset the connection, and the client could lose its answer.
    async fn close_orderly(&mut self) -> io::Result<u64> {
        self.stream.shutdown().await?;
        tokio::io::copy(&mut self.stream, &mut tokio::io::sink()).await
    }
}

#[derive(Debug, thiserror::Error)]
enum Unreadable {
    #[error("it is no request of KMIP in TTLV")]
    OtherProtocol,
    #[error("a request has at most 256 KiB")]
    TooLarge,
    #[error(transparent)]
    Malformed(DecodeError),
}

const UNKNOWN_KEY: &str = "its key is revoked, or of no client";
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
const HTTP_REFUSAL: &str = "HTTP/1.1 501 Not Implemented\r\nConnection: close\r\n\r\nWard does not \
    support KMIP over HTTPS; send TTLV directly over TLS.\n";
