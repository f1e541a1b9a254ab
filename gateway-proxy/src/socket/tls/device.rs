//! The edge as the server of devices that speak TLS by themselves: reads the first message, makes
//! the handshake for TLS 1.2 and 1.3, and leaves older TLS alone.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustix::net::RecvFlags;
use rustls::client::verify_server_name;
use rustls::server::{
    Acceptor, ClientHello, NoServerSessionStorage, ParsedCertificate, ResolvesServerCert,
    WebPkiClientVerifier,
};
use rustls::sign::CertifiedKey;
use rustls::{RootCertStore, ServerConfig};
use rustls_pki_types::ServerName;
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::client_hello::{FirstRecord, OfferedVersion, parse};
use super::files::{CertificateSource, FilesError, Reloading, authorities, certified, facts};
use super::stream::TlsStream;
use crate::config::TlsProfile;
use crate::limits::{HANDSHAKE_TIMEOUT, HELLO_BYTES_MAX, PLAINTEXT_DETECTION_TIMEOUT};
use crate::socket::tls::session::TlsSession;
use crate::{reporting, telemetry};

/// A segment's certificates, ready to be shown.
pub type DeviceTlsAcceptor = Reloading<Arc<TlsProfile>>;

#[derive(Debug)]
pub enum DetectedTls {
    Tls(Box<TlsStream>),
    /// TLS that the gateway does not end. Nothing of it was read.
    Weak(OfferedVersion),
    /// No TLS. Nothing of it was read.
    Plain,
    /// No TLS in time. Nothing was read of what there is, and the runtime has reported that
    /// already.
    Silent,
}

#[derive(Debug, thiserror::Error)]
pub enum DeviceTlsError {
    #[error(
        "it speaks no TLS: configure TLS on the device, or write `also_plain = true` for its \
        TLS profile"
    )]
    Plain,
    #[error("it offers no newer TLS than {}, which its TLS profile refuses", .0.as_str())]
    Weak(OfferedVersion),
    #[error("the certificates of its TLS profile are not usable: an earlier line says why")]
    NoCertificate,
    /// It did not send in time what it speaks, or did not finish the handshake.
    #[error("it took longer than {HANDSHAKE_TIMEOUT:?}")]
    Late,
    /// It ended the connection before its first byte, as a load balancer's port check does.
    #[error("it ended the connection before its first byte")]
    PortCheck,
    #[error("the handshake failed")]
    Failed(#[from] io::Error),
}

/// Detects a device's protocol, and performs the handshake where it is TLS that can be terminated
/// here.
pub async fn detect(
    tcp: &TcpStream,
    segment: &Arc<DeviceTlsAcceptor>,
) -> Result<DetectedTls, DeviceTlsError> {
    match timeout(HANDSHAKE_TIMEOUT, listen(tcp, segment)).await {
        Ok(spoken) => spoken,
        Err(_) => Err(DeviceTlsError::Late),
    }
}

async fn listen(
    tcp: &TcpStream,
    segment: &Arc<DeviceTlsAcceptor>,
) -> Result<DetectedTls, DeviceTlsError> {
    let settings = segment.source();
    let weak = |offer| {
        if settings.refuses_weak() {
            Err(DeviceTlsError::Weak(offer))
        } else {
            Ok(DetectedTls::Weak(offer))
        }
    };
    // Whoever speaks TLS speaks first, and at once. A device in clear may wait for its server.
    let limit = if settings.also_plain {
        PLAINTEXT_DETECTION_TIMEOUT
    } else {
        Duration::MAX
    };
    let (beginning, hello) = begin(tcp, limit).await?;
    match beginning {
        FirstRecord::Hello(offer) if offer.is_weak() => weak(offer),
        FirstRecord::Hello(offer) => {
            let config = segment
                .current()
                .await
                .ok_or(DeviceTlsError::NoCertificate)?;
            if offer == OfferedVersion::Tls12 && !can_end(&config, &hello) {
                return weak(OfferedVersion::Tls12Weak);
            }
            let presented = reporting::is_enabled().then(|| presented(&config, &hello));
            drop(hello);
            let session = TlsSession::core(config).map_err(io::Error::other)?;
            let mut stream = TlsStream::shake_hands(tcp, session).await?;
            stream.presented = presented.flatten();
            Ok(DetectedTls::Tls(Box::new(stream)))
        }
        FirstRecord::Other if settings.also_plain => Ok(DetectedTls::Plain),
        FirstRecord::Unfinished if settings.also_plain => Ok(DetectedTls::Silent),
        FirstRecord::Other | FirstRecord::Unfinished => Err(DeviceTlsError::Plain),
    }
}

/// Whether the gateway can answer this hello of TLS 1.2: it may offer recommended ciphers only for
/// certificates of another kind, as Windows 7 and 8.1 do, or only curves that the gateway does not
/// have.
fn can_end(config: &ServerConfig, mut hello: &[u8]) -> bool {
    let mut acceptor = Acceptor::default();
    while let Ok(1..) = acceptor.read_tls(&mut hello) {}
    match acceptor.accept() {
        Ok(Some(accepted)) => {
            let own = config.cert_resolver.resolve(accepted.client_hello());
            own.is_some_and(|own| suits(&own, &accepted.client_hello()))
        }
        Err((rustls::Error::PeerIncompatible(_), _)) => false,
        // The handshake says what is wrong.
        Ok(None) | Err(_) => true,
    }
}

/// The certificate that this hello gets: a session does not say which it has sent.
fn presented(config: &ServerConfig, mut hello: &[u8]) -> Option<Arc<CertifiedKey>> {
    let mut acceptor = Acceptor::default();
    while let Ok(1..) = acceptor.read_tls(&mut hello) {}
    let accepted = acceptor.accept().ok()??;
    config.cert_resolver.resolve(accepted.client_hello())
}

/// Whether there is a certificate and a key exchange for this client.
fn suits(own: &CertifiedKey, hello: &ClientHello<'_>) -> bool {
    let provider = net::crypto_provider::provider();
    let kind = own.key.algorithm();
    let has_suite = provider.cipher_suites.iter().any(|suite| {
        hello.cipher_suites().contains(&suite.suite()) && suite.usable_for_signature_algorithm(kind)
    });
    let has_group = hello.named_groups().is_none_or(|offered| {
        let mut groups = provider.kx_groups.iter();
        groups.any(|group| offered.contains(&group.name()))
    });
    let can_sign = own.key.choose_scheme(hello.signature_schemes()).is_some();
    has_suite && has_group && can_sign
}

/// Reads the first bytes, leaves them in the socket and returns them. Unfinished is the beginning
/// of a client that sends nothing more for so long.
async fn begin(tcp: &TcpStream, limit: Duration) -> Result<(FirstRecord, Vec<u8>), DeviceTlsError> {
    use io::ErrorKind::{ConnectionReset, UnexpectedEof};
    let mut buffer = vec![0; HELLO_BYTES_MAX];
    let mut seen = 0;
    loop {
        let Ok(more) = timeout(limit, more(tcp, &mut buffer, seen)).await else {
            return Ok((FirstRecord::Unfinished, Vec::new()));
        };
        seen = more.map_err(|error| {
            if seen == 0 && matches!(error.kind(), UnexpectedEof | ConnectionReset) {
                DeviceTlsError::PortCheck
            } else {
                DeviceTlsError::Failed(error)
            }
        })?;
        match parse(&buffer[..seen]) {
            FirstRecord::Unfinished => {}
            found @ (FirstRecord::Hello(_) | FirstRecord::Other) => {
                buffer.truncate(seen);
                return Ok((found, buffer));
            }
        }
    }
}

/// Waits until more than `seen` bytes are there. The kernel reports new ones once, so that the
/// check and the wait for the next are one step.
async fn more(tcp: &TcpStream, buffer: &mut [u8], seen: usize) -> io::Result<usize> {
    loop {
        let ready = tcp.ready(Interest::READABLE).await?;
        let peeked = tcp.try_io(Interest::READABLE, || {
            let (_, count) = rustix::net::recv(tcp, &mut *buffer, RecvFlags::PEEK)?;
            if count > seen {
                Ok(count)
            } else {
                Err(io::ErrorKind::WouldBlock.into())
            }
        });
        match peeked {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                if ready.is_read_closed() {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
            }
            peeked => return peeked,
        }
    }
}

impl CertificateSource for Arc<TlsProfile> {
    type Made = ServerConfig;

    fn files(&self) -> Vec<&Path> {
        let certificates = self.certificates.iter();
        let certificates = certificates.flat_map(|files| [&*files.chain, &*files.key]);
        certificates.chain(self.client_ca.as_deref()).collect()
    }

    fn own_chains(&self) -> Vec<&Path> {
        self.certificates.iter().map(|own| &*own.chain).collect()
    }

    fn make(&self) -> Result<ServerConfig, FilesError> {
        let own = self.certificates.iter().map(certified);
        let own = own.map(|own| own.map(Arc::new));
        let own = Certificates(own.collect::<Result<_, _>>()?);
        let provider = net::crypto_provider::provider();
        let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()?;
        let builder = match &self.client_ca {
            None => builder.with_no_client_auth(),
            Some(path) => {
                let roots: Arc<RootCertStore> = Arc::new(authorities(path)?);
                let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider);
                let verifier = verifier.build().map_err(|error| {
                    FilesError::Settings(rustls::Error::General(error.to_string()))
                })?;
                builder.with_client_cert_verifier(verifier)
            }
        };
        let mut config = builder.with_cert_resolver(Arc::new(own));
        // Old devices may name their weakest suite first.
        config.ignore_client_order = true;
        // A resumed session skips the check of a certificate. And a device that only writes would
        // reset its connection, since it never reads the tickets.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        let facts = self.certificates.iter().map(|own| facts(&own.chain));
        let facts = facts.collect::<Result<Vec<_>, _>>()?;
        if let Some(first_ms) = facts.iter().map(|facts| facts.not_after_ms).min() {
            telemetry::segment_certificate_expires(&self.name, first_ms);
        }
        Ok(config)
    }
}

/// A segment's certificates, the one for everybody else first.
#[derive(Debug)]
struct Certificates(Vec<Arc<CertifiedKey>>);

impl ResolvesServerCert for Certificates {
    /// The first that the device can verify, and that has the name it requests where one has.
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let name = hello.server_name();
        let name = name.and_then(|name| ServerName::try_from(name).ok());
        let fit = |own: &&Arc<CertifiedKey>| {
            let has_name = name.as_ref().is_some_and(|name| is_for(own, name));
            (suits(own, &hello), has_name)
        };
        // Of several that fit alike, `max_by_key` takes the last.
        self.0.iter().rev().max_by_key(fit).cloned()
    }
}

fn is_for(own: &CertifiedKey, name: &ServerName<'_>) -> bool {
    let parsed = own.end_entity_cert().map(ParsedCertificate::try_from);
    matches!(parsed, Ok(Ok(parsed)) if verify_server_name(&parsed, name).is_ok())
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[tokio::test]
    async fn only_an_end_before_the_first_byte_is_a_port_check() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        for sent in [&b""[..], b"\x16\x03"] {
            let mut peer = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
            peer.write_all(sent).unwrap();
            drop(peer);
            let (tcp, _) = listener.accept().await.unwrap();
            let begun = begin(&tcp, Duration::MAX).await;
            let is_port_check = matches!(begun, Err(DeviceTlsError::PortCheck));
            assert_eq!(is_port_check, sent.is_empty());
        }
    }
}
