//! TLS to the receiver of a replay, which is no process of Ward: its authority is the hospital's.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use net::external::Trust;
use net::tls::pem_file::{certificates, private_key};
use rustls::Error;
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
        let trust = named.map_or_else(Trust::system, Trust::authorities_or_servers);
        if trust.is_empty() {
            let sentence = "there is no usable authority: name the receiver's with --ca";
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }
        let own = match arguments.cert.as_ref().zip(arguments.key.as_ref()) {
            None => None,
            Some((chain, key)) => {
                let secret = private_key(key)?;
                let own = net::tls::certified_key(certificates(chain)?, secret);
                Some(own.map_err(|error| invalid("--key with --cert", error))?)
            }
        };
        let connector = Arc::new(trust.client_config(own)).into();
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
