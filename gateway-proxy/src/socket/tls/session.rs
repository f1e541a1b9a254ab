//! A TLS session: a rustls connection driven directly, without a stream around it. Records are
//! opened where they were read and sealed into the bytes that are sent. A tunnel owns one, whose
//! handshake is in [`crate::tunnel::handshake`]; so does a local connection in TLS
//! ([`crate::socket::tls`]).

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "the states are rustls's own, and more may come"
)]

use std::ops::DerefMut;
use std::sync::Arc;

use net::identity::{CertificateInfo, Lineage};
use net::tls::{ALPN_TUNNEL, ClassicalPeer, Handshakes, peer_facts, peer_lineage, server_name};
use rustls::client::{ClientConnectionData, UnbufferedClientConnection};
use rustls::server::{ServerConnectionData, UnbufferedServerConnection};
use rustls::unbuffered::{
    ConnectionState, EncodeError, EncodeTlsData, EncryptError, UnbufferedConnectionCommon,
    UnbufferedStatus,
};
use rustls::{ClientConfig, CommonState, ProtocolVersion, ServerConfig};
use rustls_pki_types::ServerName;
use sys::buffer::Buffer;

use crate::limits::RECORD_PLAINTEXT_BYTES;

/// What gateways speak inside of TLS, the newest first. Both ends offer all they know, and a
/// gateway that is older lacks the first ones.
pub const TUNNEL_PROTOCOLS: [&[u8]; 3] = [b"ward/1.2", b"ward/1.1", ALPN_TUNNEL];

pub struct TlsSession {
    end: End,
}

enum End {
    // Boxed: the larger of the two would otherwise set the size of every tunnel.
    Edge(Box<UnbufferedClientConnection>),
    Core(Box<UnbufferedServerConnection>),
}

/// The state of a session after it was given bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// It needs more bytes of the peer before it can transfer data.
    Handshaking,
    Established,
    /// The peer has sent close_notify.
    Closed,
}

/// What a session made of the bytes it was given.
#[derive(Debug)]
pub struct Received {
    /// Bytes it is done with. The rest belongs in front of the next ones.
    pub used: usize,
    pub progress: Progress,
}

#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The peer violated the protocol, or has the wrong identity, or refused us.
    #[error("TLS failed")]
    Protocol(#[from] rustls::Error),
    #[error("the peer's certificate is not one of Ward")]
    Identity(#[from] common::error::Error),
    #[error(transparent)]
    KeyExchange(#[from] ClassicalPeer),
    #[error("the peer does not speak ward/1")]
    OtherProtocol,
    #[error("the session's keys are used up")]
    Exhausted,
    /// The session is in a state that its configuration rules out.
    #[error("unexpected TLS state")]
    Unexpected,
}

impl TlsSession {
    /// The connecting end.
    pub fn edge(config: Arc<ClientConfig>) -> Result<Self, TlsError> {
        Self::connecting(config, server_name())
    }

    pub fn connecting(
        config: Arc<ClientConfig>,
        name: ServerName<'static>,
    ) -> Result<Self, TlsError> {
        let connection = UnbufferedClientConnection::new(config, name)?;
        Ok(Self {
            end: End::Edge(Box::new(connection)),
        })
    }

    /// The accepting end.
    pub fn core(config: Arc<ServerConfig>) -> Result<Self, TlsError> {
        let connection = UnbufferedServerConnection::new(config)?;
        Ok(Self {
            end: End::Core(Box::new(connection)),
        })
    }

    /// Takes ciphertext. Each record's plaintext goes to `plain`, in order; what TLS itself has to
    /// say is appended to `out`.
    ///
    /// # Errors
    /// The session has ended; an alert for the peer may be in `out`. An error of `plain` is
    /// returned as it is.
    pub fn receive<E: From<TlsError>>(
        &mut self,
        sealed: &mut [u8],
        out: &mut Buffer,
        plain: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<Received, E> {
        match &mut self.end {
            End::Edge(connection) => receive(&mut **connection, sealed, out, plain),
            End::Core(connection) => receive(&mut **connection, sealed, out, plain),
        }
    }

    /// Seals `plain` into as few records as possible, appended to `out`. `unread` is what
    /// [`receive`](Self::receive) left over.
    ///
    /// # Errors
    /// The session has ended.
    pub fn seal(
        &mut self,
        plain: &[u8],
        unread: &mut [u8],
        out: &mut Buffer,
    ) -> Result<(), TlsError> {
        match &mut self.end {
            End::Edge(connection) => seal(&mut **connection, plain, unread, out),
            End::Core(connection) => seal(&mut **connection, plain, unread, out),
        }
    }

    /// Appends close_notify to `out`.
    ///
    /// # Errors
    /// The session has already ended.
    pub fn close(&mut self, unread: &mut [u8], out: &mut Buffer) -> Result<(), TlsError> {
        match &mut self.end {
            End::Edge(connection) => close(&mut **connection, unread, out),
            End::Core(connection) => close(&mut **connection, unread, out),
        }
    }

    /// Who the peer proved to be, once established.
    ///
    /// # Errors
    /// It proved nothing, or speaks another protocol.
    pub fn peer(&self) -> Result<CertificateInfo, TlsError> {
        let common = self.common();
        if !TUNNEL_PROTOCOLS
            .iter()
            .any(|it| common.alpn_protocol() == Some(it))
        {
            return Err(TlsError::OtherProtocol);
        }
        Ok(peer_facts(common.peer_certificates())?)
    }

    /// The certificate that the peer has presented, in DER.
    pub(super) fn peer_certificate(&self) -> Option<&[u8]> {
        Some(self.common().peer_certificates()?.first()?)
    }

    /// Whether the peer of a tunnel knows the frames that `ward/1.1` has and `ward/1` has not.
    pub fn knows_urgent(&self) -> bool {
        self.knows_outcome() || self.common().alpn_protocol() == Some(TUNNEL_PROTOCOLS[1])
    }

    /// Whether it knows those of `ward/1.2`: PROBE and OUTCOME.
    pub fn knows_outcome(&self) -> bool {
        self.common().alpn_protocol() == Some(TUNNEL_PROTOCOLS[0])
    }

    /// Which incarnations the peer's certificate names.
    ///
    /// # Errors
    /// It has no identity of ours.
    pub fn lineage(&self) -> Result<Lineage, TlsError> {
        Ok(peer_lineage(self.common().peer_certificates())?)
    }

    /// Counts a tunnel's completed handshake by its key exchange.
    pub(crate) fn record_handshake(&self) {
        Handshakes::record(self.common());
    }

    pub fn is_handshaking(&self) -> bool {
        self.common().is_handshaking()
    }

    pub fn version(&self) -> Option<ProtocolVersion> {
        self.common().protocol_version()
    }

    fn common(&self) -> &CommonState {
        match &self.end {
            End::Edge(connection) => connection,
            End::Core(connection) => connection,
        }
    }
}

impl From<EncryptError> for TlsError {
    fn from(error: EncryptError) -> Self {
        match error {
            EncryptError::EncryptExhausted => Self::Exhausted,
            EncryptError::InsufficientSize(_) => Self::Unexpected,
        }
    }
}

/// The one call that rustls has twice, once for each end.
trait Records: DerefMut<Target = UnbufferedConnectionCommon<Self::Data>> {
    type Data;

    fn process<'c, 'i>(&'c mut self, sealed: &'i mut [u8]) -> UnbufferedStatus<'c, 'i, Self::Data>;
}

impl Records for UnbufferedClientConnection {
    type Data = ClientConnectionData;

    fn process<'c, 'i>(&'c mut self, sealed: &'i mut [u8]) -> UnbufferedStatus<'c, 'i, Self::Data> {
        self.process_tls_records(sealed)
    }
}

impl Records for UnbufferedServerConnection {
    type Data = ServerConnectionData;

    fn process<'c, 'i>(&'c mut self, sealed: &'i mut [u8]) -> UnbufferedStatus<'c, 'i, Self::Data> {
        self.process_tls_records(sealed)
    }
}

fn receive<R: Records, E: From<TlsError>>(
    connection: &mut R,
    sealed: &mut [u8],
    out: &mut Buffer,
    mut plain: impl FnMut(&[u8]) -> Result<(), E>,
) -> Result<Received, E> {
    let mut used = 0;
    let progress = loop {
        let status = connection.process(&mut sealed[used..]);
        used += status.discard;
        let state = match status.state {
            Ok(state) => state,
            Err(error) => {
                collect_alert(connection, &mut sealed[used..], out);
                return Err(TlsError::Protocol(error).into());
            }
        };
        match state {
            ConnectionState::ReadTraffic(mut traffic) => {
                while let Some(record) = traffic.next_record() {
                    let record = record.map_err(TlsError::Protocol)?;
                    used += record.discard;
                    plain(record.payload)?;
                }
            }
            ConnectionState::EncodeTlsData(data) => encode(data, out)?,
            // Everything encoded is in `out`, which is sent in order and before any data.
            ConnectionState::TransmitTlsData(data) => data.done(),
            ConnectionState::BlockedHandshake => break Progress::Handshaking,
            ConnectionState::WriteTraffic(_) => break Progress::Established,
            ConnectionState::PeerClosed | ConnectionState::Closed => break Progress::Closed,
            other => return Err(unexpected(&other).into()),
        }
    };
    Ok(Received { used, progress })
}

fn seal<R: Records>(
    connection: &mut R,
    plain: &[u8],
    unread: &mut [u8],
    out: &mut Buffer,
) -> Result<(), TlsError> {
    let records = plain.len().div_ceil(RECORD_PLAINTEXT_BYTES);
    loop {
        match connection.process(unread).state? {
            ConnectionState::WriteTraffic(mut traffic) => {
                let mut capacity = plain.len() + records * RECORD_OVERHEAD_BYTES;
                loop {
                    match traffic.encrypt(plain, out.spare_capacity(capacity)) {
                        // A key update goes first and needs its own room.
                        Err(EncryptError::InsufficientSize(size)) => capacity = size.required_size,
                        other => {
                            out.advance(other?);
                            return Ok(());
                        }
                    }
                }
            }
            ConnectionState::EncodeTlsData(data) => encode(data, out)?,
            ConnectionState::TransmitTlsData(data) => data.done(),
            other => return Err(unexpected(&other)),
        }
    }
}

fn close<R: Records>(
    connection: &mut R,
    unread: &mut [u8],
    out: &mut Buffer,
) -> Result<(), TlsError> {
    match connection.process(unread).state? {
        ConnectionState::WriteTraffic(mut traffic) => {
            let count = traffic.queue_close_notify(out.spare_capacity(ALERT_BYTES_MAX))?;
            out.advance(count);
            Ok(())
        }
        other => Err(unexpected(&other)),
    }
}

/// After an error rustls has an alert for the peer; it is all that can still be sent.
fn collect_alert<R: Records>(connection: &mut R, sealed: &mut [u8], out: &mut Buffer) {
    if let Ok(ConnectionState::EncodeTlsData(data)) = connection.process(sealed).state {
        // The error that caused the alert is the one to report.
        encode(data, out).unwrap_or_default();
    }
}

fn encode<Data>(mut data: EncodeTlsData<'_, Data>, out: &mut Buffer) -> Result<(), TlsError> {
    let mut capacity = RECORD_PLAINTEXT_BYTES;
    loop {
        match data.encode(out.spare_capacity(capacity)) {
            Ok(count) => {
                out.advance(count);
                return Ok(());
            }
            Err(EncodeError::InsufficientSize(size)) => capacity = size.required_size,
            Err(EncodeError::AlreadyEncoded) => return Err(TlsError::Unexpected),
        }
    }
}

/// No early data is ever offered or accepted, and the other states belong to other calls.
fn unexpected<Data>(state: &ConnectionState<'_, '_, Data>) -> TlsError {
    tracing::warn!(?state, "unexpected TLS state");
    TlsError::Unexpected
}

/// Header, content type and tag of a TLS 1.3 record (RFC 8446 §5.2).
const RECORD_OVERHEAD_BYTES: usize = 5 + 1 + 16;

/// An alert in a record of its own.
const ALERT_BYTES_MAX: usize = 64;
