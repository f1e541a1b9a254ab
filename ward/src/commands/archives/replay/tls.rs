//! TLS to the receiver of a replay, which is no process of Ward: its authority is the hospital's.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::ReplayArguments;
use crate::error::{Failure, Reason};

/// Whom to trust, and as whom to connect.
pub(super) struct TlsClient {
    connector: TlsConnector,
    name: ServerName<'static>,
}

impl TlsClient {
    pub(super) fn new(arguments: &ReplayArguments) -> Result<Self, Failure> {
        let name = arguments.server_name.as_deref();
        let name = ServerName::try_from(name.unwrap_or(arguments.to.host()).to_owned());
        let name = name.map_err(|error| invalid("--server-name", error))?;
        let verifier = Arc::new(Verifier::new(arguments.ca.as_deref())?);
        let builder = ClientConfig::builder_with_provider(common::crypto_provider::provider())
            .with_safe_default_protocol_versions()
            .expect("the provider has cipher suites for the default versions")
            .dangerous()
            .with_custom_certificate_verifier(verifier);
        let config = match arguments.cert.as_ref().zip(arguments.key.as_ref()) {
            None => builder.with_no_client_auth(),
            Some((chain, key)) => {
                let secret = PrivateKeyDer::from_pem_file(key);
                let secret = secret.map_err(|error| invalid(key.display(), error))?;
                let config = builder.with_client_auth_cert(certificates(chain)?, secret);
                config.map_err(|error| invalid("--key with --cert", error))?
            }
        };
        let connector = Arc::new(config).into();
        Ok(Self { connector, name })
    }

    pub(super) async fn handshake(
        &self,
        tcp: TcpStream,
        timeout: Duration,
    ) -> Result<TlsStream<TcpStream>, Failure> {
        let handshake = self.connector.connect(self.name.clone(), tcp);
        let stream = tokio::time::timeout(timeout, handshake).await;
        stream.map_err(io::Error::from).flatten().map_err(|error| {
            let (reason, remedy) = match error.get_ref().and_then(|it| it.downcast_ref()) {
                Some(Error::InvalidCertificate(_)) => (
                    Reason::CERTIFICATE_FOREIGN,
                    "name its authority with --ca, and the name in its certificate with \
                     --server-name",
                ),
                Some(Error::AlertReceived(_)) => (Reason::UNAVAILABLE, "it may need --cert"),
                Some(_) | None => (Reason::UNAVAILABLE, "one without TLS needs --plaintext"),
            };
            Failure::new(
                reason,
                format!("no TLS with the receiver: {error}; {remedy}"),
            )
        })
    }
}

/// The usual verification, which also accepts a self-signed certificate that is itself trusted:
/// OpenSSL marks those as authorities, and webpki lets no authority be a server.
#[derive(Debug)]
struct Verifier {
    webpki: Arc<WebPkiServerVerifier>,
    /// Those of `--ca`.
    named: Vec<CertificateDer<'static>>,
}

impl Verifier {
    fn new(ca: Option<&Path>) -> Result<Self, Failure> {
        let named = ca.map(certificates).transpose()?;
        let system = || rustls_native_certs::load_native_certs().certs;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(named.clone().unwrap_or_else(system));
        let provider = common::crypto_provider::provider();
        let webpki = WebPkiServerVerifier::builder_with_provider(roots.into(), provider).build();
        let sentence = "there is no usable authority: name the receiver's with --ca";
        Ok(Self {
            webpki: webpki.map_err(|_| Failure::new(Reason::INVALID_ARGUMENT, sentence))?,
            named: named.unwrap_or_default(),
        })
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        server: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self
            .webpki
            .verify_server_cert(server, issuers, name, ocsp, now)
        {
            // Its dates were checked before that, and have errors of their own.
            Err(Error::InvalidCertificate(CertificateError::Other(_)))
                if self.named.contains(server) =>
            {
                verify_server_name(&ParsedCertificate::try_from(server)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        server: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.webpki
            .verify_tls12_signature(message, server, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        server: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.webpki
            .verify_tls13_signature(message, server, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.webpki.supported_verify_schemes()
    }
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, Failure> {
    let read = CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    match read.map_err(|error| invalid(path.display(), error))? {
        found if found.is_empty() => Err(invalid(path.display(), "it has no certificate in PEM")),
        found => Ok(found),
    }
}

fn invalid(what: impl std::fmt::Display, why: impl std::fmt::Display) -> Failure {
    Failure::new(
        Reason::INVALID_ARGUMENT,
        format!("cannot use {what}: {why}"),
    )
}
