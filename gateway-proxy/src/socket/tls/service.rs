//! The core as the client of a service that speaks TLS. Who answers is verified each time: by an
//! authority and a name, or by the one certificate that is pinned.

use std::io;
use std::path::Path;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::sign::SingleCertAndKey;
use rustls::version::{TLS12, TLS13};
use tokio::net::TcpStream;

use super::files::{CertificateSource, FilesError, Reloading, authorities, certified};
use super::pinned::Pinned;
use super::stream::TlsStream;
use crate::config::{ServerTls, TrustAnchor};
use crate::socket::tls::session::TlsSession;

/// How a service is verified, ready to connect with.
pub type ServiceTlsConnector = Reloading<ServerTls>;

/// Makes the handshake with a service.
///
/// # Errors
/// It is not the one it must be, or speaks no TLS that is allowed.
pub async fn connect(tcp: &TcpStream, service: &Arc<ServiceTlsConnector>) -> io::Result<TlsStream> {
    let config = service.current().await;
    let config = config.ok_or_else(|| io::Error::other(NO_FILES))?;
    let name = service.source().name.clone();
    let session = TlsSession::connecting(config, name).map_err(io::Error::other)?;
    TlsStream::shake_hands(tcp, session).await
}

impl CertificateSource for ServerTls {
    type Made = ClientConfig;

    fn files(&self) -> Vec<&Path> {
        let trusted = match &self.trust {
            TrustAnchor::Authorities(path) | TrustAnchor::Certificate(path) => path,
        };
        let own = self.certificate.iter();
        let own = own.flat_map(|files| [&*files.chain, &*files.key]);
        own.chain([&**trusted]).collect()
    }

    fn own_chains(&self) -> Vec<&Path> {
        self.certificate.iter().map(|own| &*own.chain).collect()
    }

    fn make(&self) -> Result<ClientConfig, FilesError> {
        let provider = net::crypto_provider::provider();
        let algorithms = provider.signature_verification_algorithms;
        let versions = if self.only_tls13 {
            vec![&TLS13]
        } else {
            vec![&TLS13, &TLS12]
        };
        let builder = ClientConfig::builder_with_provider(provider);
        let builder = builder.with_protocol_versions(&versions)?;
        let builder = match &self.trust {
            TrustAnchor::Authorities(path) => builder.with_root_certificates(authorities(path)?),
            TrustAnchor::Certificate(path) => {
                let pinned = Pinned::read(path, algorithms)?;
                let builder = builder.dangerous();
                builder.with_custom_certificate_verifier(Arc::new(pinned))
            }
        };
        let mut config = match &self.certificate {
            None => builder.with_no_client_auth(),
            Some(files) => {
                let own = SingleCertAndKey::from(certified(files)?);
                builder.with_client_cert_resolver(Arc::new(own))
            }
        };
        config.alpn_protocols = self.alpn.iter().map(|name| name.to_vec()).collect();
        // A resumed session skips the check of the server's certificate.
        config.resumption = Resumption::disabled();
        Ok(config)
    }
}

const NO_FILES: &str = "its certificate files are not usable: an earlier line says why";
