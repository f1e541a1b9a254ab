//! TLS 1.2 and 1.3 with any client that proves a key. The cluster then decides by that key alone,
//! so issuers and dates do not count.

use std::io;
use std::sync::Arc;

use net::tls::{PinnedCertificate, certified_key, provider};
use rustls::PeerIncompatible::{NoCipherSuitesInCommon, NoKxGroupsInCommon};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{Acceptor, NoServerSessionStorage};
use rustls::sign::SingleCertAndKey;
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, ServerConfig,
    SignatureScheme,
};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use tokio::net::TcpStream;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;

use super::refusals::Peer;

pub(super) fn server_config(chain: Vec<Vec<u8>>, key: &[u8]) -> Result<ServerConfig, Error> {
    let key = PrivateKeyDer::try_from(key.to_vec()).map_err(|it| Error::General(it.to_owned()))?;
    let own = certified_key(chain.into_iter().map(CertificateDer::from).collect(), key)?;

    let mut config = ServerConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(Arc::new(AnyKey))
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(own)));

    // Old clients may name their weakest suite first.
    config.ignore_client_order = true;
    // Each connection proves its key.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}

/// Does the handshake, and writes into `peer` what the client shows, also if it fails.
pub(super) async fn accept(
    tcp: TcpStream,
    config: Arc<ServerConfig>,
    peer: &mut Peer,
) -> io::Result<TlsStream<TcpStream>> {
    let started = LazyConfigAcceptor::new(Acceptor::default(), tcp).await?;
    let hello = started.client_hello();
    let suites = hello
        .cipher_suites()
        .iter()
        .map(|suite| format!("{suite:?}"));
    peer.offered = Vec::from_iter(suites).join(" ");

    let stream = started.into_stream(config).await?;
    let presented = stream.get_ref().1.peer_certificates().unwrap_or_default();
    if let Some(certificate) = presented.first().and_then(PinnedCertificate::read) {
        peer.key_sha256 = Some(certificate.key_sha256());
        peer.subject = certificate.subject;
    }
    Ok(stream)
}

/// Why a handshake has failed, and what to do. `None` if the peer has only connected, as a monitor
/// of the port does.
pub(super) fn cause(error: &io::Error, peer: &Peer) -> Option<String> {
    let Some(error) = error.get_ref().and_then(|it| it.downcast_ref::<Error>()) else {
        let has_begun = !peer.offered.is_empty();
        return has_begun.then(|| format!("it has left the handshake; {DISTRUST}"));
    };

    let cause = if let Error::AlertReceived(alert) = error {
        format!("it has ended the handshake with the alert {alert:?}; {DISTRUST}")
    } else if *error == Error::NoCertificatesPresented {
        "it has shown no certificate; give it one with `ward kmip client add --out`".to_owned()
    } else if let Error::PeerIncompatible(NoCipherSuitesInCommon | NoKxGroupsInCommon) = error {
        format!("it offers no usable cipher suite; {NEEDED}")
    } else if matches!(error, Error::PeerIncompatible(_)) {
        format!("{error}; {NEEDED}")
    } else if matches!(error, Error::InvalidCertificate(_)) {
        "its key is none of RSA from 2 048 bits, P-256, P-384 and Ed25519".to_owned()
    } else {
        format!("it does not speak TLS ({error})")
    };
    Some(cause)
}

#[derive(Debug)]
struct AnyKey;

impl ClientCertVerifier for AnyKey {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        read(certificate).map(|_| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        read(certificate)?.verify_tls12(message, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        read(certificate)?.verify_tls13(message, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider()
            .signature_verification_algorithms
            .supported_schemes()
    }
}

fn read(certificate: &CertificateDer<'_>) -> Result<PinnedCertificate, Error> {
    PinnedCertificate::read(certificate).ok_or(CertificateError::BadEncoding.into())
}

const DISTRUST: &str = "it may not trust the certificate or its names: give it the output of `ward \
    kmip certificate export`";
const NEEDED: &str = "it needs TLS 1.2 or 1.3, ECDHE, and AES-GCM or ChaCha20. If it has those only \
    as ECDHE_RSA, run `ward kmip certificate import` with an RSA key; otherwise update the client";
