//! The TLS client for a server that is no process of Ward: a SIEM, a feed, a login provider, or the
//! receiver of a replay. It speaks TLS 1.2 and 1.3.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use crate::crypto_provider::provider;
use crate::tls::PinnedCertificate;

/// Which servers a client accepts. Certificates that cannot be parsed are left out.
#[derive(Debug)]
pub struct Trust {
    roots: RootCertStore,
    named: Vec<PinnedCertificate>,
}

impl Trust {
    /// The servers of this host's authorities. It reads files, so it blocks.
    #[must_use]
    pub fn system() -> Self {
        Self::authorities(rustls_native_certs::load_native_certs().certs)
    }

    #[must_use]
    pub fn authorities(certificates: Vec<CertificateDer<'static>>) -> Self {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates);
        let named = Vec::new();
        Self { roots, named }
    }

    /// As [`Self::authorities`], and also a server that shows one of these certificates itself,
    /// whoever has issued it (RFC 5425, 5.1). Its alternative names are checked if it has any.
    #[must_use]
    pub fn authorities_or_servers(certificates: Vec<CertificateDer<'static>>) -> Self {
        let named = certificates.iter().filter_map(PinnedCertificate::read);
        Self {
            named: named.collect(),
            ..Self::authorities(certificates)
        }
    }

    /// Whether no certificate is usable, so that no server is accepted.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.roots.is_empty()
    }

    /// The configuration of a client that shows the certificate `own`, if it has one.
    #[must_use]
    pub fn client_config(self, own: Option<CertifiedKey>) -> ClientConfig {
        let builder = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("the provider has cipher suites for the default versions");
        let webpki = WebPkiServerVerifier::builder_with_provider(self.roots.into(), provider());
        let builder = match webpki.build() {
            Ok(webpki) => {
                let named = self.named;
                let verifier = Arc::new(ServerVerifier { webpki, named });
                builder
                    .dangerous()
                    .with_custom_certificate_verifier(verifier)
            }
            // There is no authority. A client that also speaks plain HTTP still needs a
            // configuration.
            Err(_) => builder.with_root_certificates(RootCertStore::empty()),
        };
        match own {
            Some(own) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own))),
            None => builder.with_no_client_auth(),
        }
    }
}

/// The usual verification, which also accepts the named certificates.
#[derive(Debug)]
struct ServerVerifier {
    webpki: Arc<WebPkiServerVerifier>,
    named: Vec<PinnedCertificate>,
}

impl ServerVerifier {
    fn pinned(&self, server: &CertificateDer<'_>) -> Option<&PinnedCertificate> {
        self.named.iter().find(|it| it.der == *server)
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        server: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(pinned) = self.pinned(server) else {
            return self
                .webpki
                .verify_server_cert(server, issuers, name, ocsp, now);
        };
        pinned.check_dates(now)?;
        if pinned.has_names {
            verify_server_name(&ParsedCertificate::try_from(server)?, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        server: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match self.pinned(server) {
            Some(pinned) => pinned.verify_tls12(message, signature),
            None => self
                .webpki
                .verify_tls12_signature(message, server, signature),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        server: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match self.pinned(server) {
            Some(pinned) => pinned.verify_tls13(message, signature),
            None => self
                .webpki
                .verify_tls13_signature(message, server, signature),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.webpki.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::process::Command;

    use rustls::ServerConfig;
    use rustls::pki_types::PrivateKeyDer;
    use rustls::pki_types::pem::PemObject;
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;
    use crate::tls::certified_key;

    #[tokio::test]
    #[ignore = "ci: needs another program"]
    async fn a_named_certificate_needs_its_key_and_its_dates_but_no_alternative_name() {
        let dir = tempfile::tempdir().unwrap();
        let request = "req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=siem";
        for line in [
            format!("{request} -keyout v1.key -out v1.csr"),
            "x509 -req -in v1.csr -signkey v1.key -out v1.pem".to_owned(),
            format!("{request} -x509 -keyout v3.key -out v3.pem"),
            format!("{request} -x509 -keyout b.key -out b.pem -addext subjectAltName=DNS:b"),
        ] {
            let mut openssl = Command::new("openssl");
            if openssl
                .current_dir(&dir)
                .args(line.split(' '))
                .output()
                .is_err()
            {
                return testkit::skip("openssl");
            }
        }
        assert!(read(dir.path(), "v1", "v3").is_err());
        let [v1, v3, named] = ["v1", "v3", "b"].map(|it| read(dir.path(), it, it).unwrap());
        let copied = CertifiedKey::new(v1.cert.clone(), Arc::clone(&v3.key));
        for (trusted, shown, expected) in [
            (&v1, &v1, true),
            (&v3, &v3, true),
            (&v1, &v3, false),
            (&v1, &copied, false),
            (&named, &named, false),
        ] {
            let trust = Trust::authorities_or_servers(trusted.cert.clone());
            assert_eq!(handshakes(trust, shown).await, [expected; 2]);
        }
        for trust in [
            Trust::authorities(v3.cert.clone()),
            Trust::authorities_or_servers(Vec::new()),
        ] {
            assert_eq!(handshakes(trust, &v3).await, [false; 2]);
        }
        let Trust { roots, named } = Trust::authorities_or_servers(v1.cert.clone());
        let webpki = WebPkiServerVerifier::builder_with_provider(roots.into(), provider());
        let webpki = webpki.build().unwrap();
        let verifier = ServerVerifier { webpki, named };
        for seconds in [0, 1 << 40] {
            let now = UnixTime::since_unix_epoch(std::time::Duration::from_secs(seconds));
            assert!(
                verifier
                    .verify_server_cert(&v1.cert[0], &[], &name(), &[], now)
                    .is_err()
            );
        }
    }

    fn name() -> ServerName<'static> {
        "siem".try_into().unwrap()
    }

    fn read(dir: &Path, chain: &str, key: &str) -> Result<CertifiedKey, Error> {
        let der = CertificateDer::from_pem_file(dir.join(format!("{chain}.pem")));
        let key = PrivateKeyDer::from_pem_file(dir.join(format!("{key}.key")));
        certified_key(vec![der.unwrap()], key.unwrap())
    }

    /// Whether it succeeds, with each version of TLS.
    async fn handshakes(trust: Trust, shown: &CertifiedKey) -> Vec<bool> {
        let client = TlsConnector::from(Arc::new(trust.client_config(None)));
        let mut results = Vec::new();
        for version in rustls::ALL_VERSIONS {
            let server = ServerConfig::builder_with_provider(provider())
                .with_protocol_versions(&[version])
                .unwrap()
                .with_no_client_auth()
                .with_cert_resolver(Arc::new(SingleCertAndKey::from(shown.clone())));
            let (near, far) = tokio::io::duplex(1 << 16);
            let connect = client.connect(name(), near);
            let accept = TlsAcceptor::from(Arc::new(server)).accept(far);
            results.push(tokio::join!(connect, accept).0.is_ok());
        }
        results
    }
}
