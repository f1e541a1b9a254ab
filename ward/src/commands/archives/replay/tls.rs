//! TLS to the receiver of a replay, which is no process of Ward: its authority is the hospital's.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use collector::ServerVerifier;
use net::tls::pem_file::{certificates, private_key};
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, Error};
use rustls_pki_types::ServerName;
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
        let named = arguments.ca.as_deref().map(certificates).transpose()?;
        let system = || rustls_native_certs::load_native_certs().certs;
        let verifier = ServerVerifier::new(named, system).ok_or_else(|| {
            let sentence = "there is no usable authority: name the receiver's with --ca";
            Failure::new(Reason::INVALID_ARGUMENT, sentence)
        })?;
        let builder = ClientConfig::builder_with_provider(net::crypto_provider::provider())
            .with_safe_default_protocol_versions()
            .expect("the provider has cipher suites for the default versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let config = match arguments.cert.as_ref().zip(arguments.key.as_ref()) {
            None => builder.with_no_client_auth(),
            Some((chain, key)) => {
                let secret = private_key(key)?;
                let own = net::tls::certified_key(certificates(chain)?, secret);
                let own = own.map_err(|error| invalid("--key with --cert", error))?;
                builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own)))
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

fn invalid(what: impl std::fmt::Display, why: impl std::fmt::Display) -> Failure {
    Failure::new(
        Reason::INVALID_ARGUMENT,
        format!("cannot use {what}: {why}"),
    )
}
