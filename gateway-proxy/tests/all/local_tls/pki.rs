//! A hospital's own PKI, its certificates in files as an administrator has them, and peers that
//! speak TLS with them.

use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use gateway_proxy::config::file::LegacyTls;
use gateway_proxy::config::{CertificateFiles, ServerTls, TlsProfile, TrustAnchor};
use gateway_proxy::socket::tls::files::{certificates, certified};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls::server::WebPkiClientVerifier;
use rustls::sign::SingleCertAndKey;
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection, StreamOwned,
    SupportedProtocolVersion,
};

/// A device that speaks TLS.
pub(super) type Device = StreamOwned<ClientConnection, TcpStream>;

/// A server that speaks TLS.
pub(super) type Server = StreamOwned<ServerConnection, TcpStream>;

pub(super) const VERSIONS: [&SupportedProtocolVersion; 2] =
    [&rustls::version::TLS12, &rustls::version::TLS13];

/// See the module. Its files are deleted with it.
pub(super) struct Hospital {
    dir: tempfile::TempDir,
    issuer: Issuer<'static, KeyPair>,
}

impl Hospital {
    pub(super) fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let name = &mut params.distinguished_name;
        name.push(DnType::CommonName, "hospital's authority");
        let authority = params.self_signed(&key).unwrap();
        std::fs::write(dir.path().join("ca.pem"), authority.pem()).unwrap();
        Self {
            dir,
            issuer: Issuer::new(params, key),
        }
    }

    pub(super) fn ca(&self) -> PathBuf {
        self.dir.path().join("ca.pem")
    }

    pub(super) fn path(&self) -> &Path {
        self.dir.path()
    }

    /// A certificate for this name, valid for an hour; it replaces one of the same name.
    pub(super) fn issue(&self, name: &str) -> CertificateFiles {
        self.issue_until(name, now() + Duration::from_secs(3600))
    }

    pub(super) fn issue_until(&self, name: &str, until: SystemTime) -> CertificateFiles {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        // OpenSSL takes a certificate for its own issuer when both have one name.
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_before = (until - Duration::from_secs(7200)).into();
        params.not_after = until.into();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        let file = |kind: &str, text: String| {
            let path = self.dir.path().join(format!("{name}.{kind}"));
            std::fs::write(&path, text).unwrap();
            path
        };
        CertificateFiles {
            chain: file("pem", certificate.pem()),
            key: file("key", key.serialize_pem()),
        }
    }

    /// The edge shows a certificate for each of these names.
    pub(super) fn segment(&self, names: &[&str]) -> TlsProfile {
        TlsProfile {
            name: "imaging".into(),
            certificates: names.iter().map(|name| self.issue(name)).collect(),
            client_ca: None,
            also_plain: false,
            weak: LegacyTls::Forward,
        }
    }

    /// The core trusts this authority for a server of this name.
    pub(super) fn trust(&self, name: &str) -> ServerTls {
        ServerTls {
            trust: TrustAnchor::Authorities(self.ca()),
            name: name.to_owned().try_into().unwrap(),
            certificate: None,
            only_tls13: false,
            alpn: None,
        }
    }

    fn roots(&self) -> RootCertStore {
        let mut roots = RootCertStore::empty();
        for certificate in certificates(&self.ca()).unwrap() {
            roots.add(certificate).unwrap();
        }
        roots
    }

    /// A device that trusts this authority and expects a server of this name.
    pub(super) fn device(
        &self,
        tcp: TcpStream,
        name: &str,
        versions: &[&'static SupportedProtocolVersion],
        own: Option<&CertificateFiles>,
    ) -> Device {
        let builder = ClientConfig::builder_with_provider(net::crypto_provider::provider())
            .with_protocol_versions(versions)
            .unwrap()
            .with_root_certificates(self.roots());
        let config = match own {
            None => builder.with_no_client_auth(),
            Some(own) => {
                let own = SingleCertAndKey::from(certified(own).unwrap());
                builder.with_client_cert_resolver(Arc::new(own))
            }
        };
        let name = name.to_owned().try_into().unwrap();
        let session = ClientConnection::new(Arc::new(config), name).unwrap();
        StreamOwned::new(session, tcp)
    }

    /// A server with this certificate, which may require one of this authority.
    pub(super) fn server(
        &self,
        tcp: TcpStream,
        own: &CertificateFiles,
        versions: &[&'static SupportedProtocolVersion],
        verifies_clients: bool,
    ) -> Server {
        let provider = net::crypto_provider::provider();
        let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(versions)
            .unwrap();
        let builder = if verifies_clients {
            let roots = Arc::new(self.roots());
            let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider);
            builder.with_client_cert_verifier(verifier.build().unwrap())
        } else {
            builder.with_no_client_auth()
        };
        let own = SingleCertAndKey::from(certified(own).unwrap());
        let config = builder.with_cert_resolver(Arc::new(own));
        let session = ServerConnection::new(Arc::new(config)).unwrap();
        StreamOwned::new(session, tcp)
    }
}

pub(super) fn now() -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_millis(sys::clock::wall_ms())
}
