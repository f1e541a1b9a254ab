//! One certificate for both ends of the peers' mutual TLS, on disk and for rustls.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};

use cluster_harness::peers::authority::{Authority, CertificateExpiry};

#[derive(Clone)]
pub struct Pki {
    dir: PathBuf,
}

impl Pki {
    /// Makes an authority, and a certificate for 127.0.0.1.
    ///
    /// # Errors
    /// When they cannot be written.
    pub fn create(dir: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(dir)?;
        let authority = Authority::new("bench authority");
        let issued = authority.issue("127.0.0.1", CertificateExpiry::Later);
        let pki = Self { dir: dir.into() };
        std::fs::write(pki.ca(), &authority.pem)?;
        std::fs::write(pki.certificate(), issued.chain)?;
        std::fs::write(pki.key(), issued.key)?;
        Ok(pki)
    }

    pub fn ca(&self) -> PathBuf {
        self.dir.join("ca.pem")
    }

    /// The certificate of either end.
    pub fn certificate(&self) -> PathBuf {
        self.dir.join("cert.pem")
    }

    pub fn key(&self) -> PathBuf {
        self.dir.join("key.pem")
    }

    pub fn client(&self) -> Arc<ClientConfig> {
        let (chain, key) = self.own();
        let config = ClientConfig::builder_with_provider(net::tls::provider())
            .with_safe_default_protocol_versions()
            .expect("ring has TLS 1.3")
            .with_root_certificates(self.roots())
            .with_client_auth_cert(chain, key);
        let mut config = config.expect("a key and its certificate");
        config.alpn_protocols = vec![b"h2".to_vec()];
        Arc::new(config)
    }

    /// For a gRPC server that demands a certificate.
    pub fn server(&self) -> Arc<ServerConfig> {
        let (chain, key) = self.own();
        let clients =
            WebPkiClientVerifier::builder_with_provider(self.roots(), net::tls::provider()).build();
        let config = ServerConfig::builder_with_provider(net::tls::provider())
            .with_safe_default_protocol_versions()
            .expect("ring has TLS 1.3")
            .with_client_cert_verifier(clients.expect("an authority"))
            .with_single_cert(chain, key);
        let mut config = config.expect("a key and its certificate");
        config.alpn_protocols = vec![b"h2".to_vec()];
        Arc::new(config)
    }

    fn own(&self) -> (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>) {
        let certificate = CertificateDer::from_pem_file(self.certificate());
        let key = PrivateKeyDer::from_pem_file(self.key());
        (
            vec![certificate.expect("a certificate")],
            key.expect("a key"),
        )
    }

    fn roots(&self) -> Arc<RootCertStore> {
        let mut roots = RootCertStore::empty();
        let ca = CertificateDer::from_pem_file(self.ca()).expect("a certificate");
        roots.add(ca).expect("an authority");
        Arc::new(roots)
    }
}
