//! Verifies a server that is no process of Ward: a SIEM, a feed, or the receiver of a replay.

use std::sync::Arc;

use net::tls::PinnedCertificate;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

/// The usual verification, which also accepts a certificate that the user has named itself,
/// whoever has issued it (RFC 5425, 5.1). Its alternative names are checked if it has any.
#[derive(Debug)]
pub struct ServerVerifier {
    webpki: Arc<WebPkiServerVerifier>,
    named: Vec<PinnedCertificate>,
}

impl ServerVerifier {
    /// Trusts the certificates that the user has named, or else those of the system. None if not
    /// one of them is usable.
    #[must_use]
    pub fn new(
        named: Option<Vec<CertificateDer<'static>>>,
        system: impl FnOnce() -> Vec<CertificateDer<'static>>,
    ) -> Option<Self> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(named.clone().unwrap_or_else(system));
        let provider = net::crypto_provider::provider();
        let webpki = WebPkiServerVerifier::builder_with_provider(roots.into(), provider).build();
        Some(Self {
            webpki: webpki.ok()?,
            named: named
                .iter()
                .flatten()
                .filter_map(PinnedCertificate::read)
                .collect(),
        })
    }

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

    use net::crypto_provider::provider;
    use net::tls::certified_key;
    use rustls::pki_types::PrivateKeyDer;
    use rustls::pki_types::pem::PemObject;
    use rustls::sign::{CertifiedKey, SingleCertAndKey};
    use rustls::{ClientConfig, ServerConfig};
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;

    #[tokio::test]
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
            assert_eq!(handshakes(trusted, shown).await, [expected; 2]);
        }
        let verifier = ServerVerifier::new(Some(v1.cert.clone()), Vec::new).unwrap();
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
    async fn handshakes(trusted: &CertifiedKey, shown: &CertifiedKey) -> Vec<bool> {
        let mut results = Vec::new();
        for version in rustls::ALL_VERSIONS {
            let verifier = ServerVerifier::new(Some(trusted.cert.clone()), Vec::new).unwrap();
            let client = ClientConfig::builder_with_provider(provider())
                .with_protocol_versions(&[version])
                .unwrap()
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(verifier))
                .with_no_client_auth();
            let server = ServerConfig::builder_with_provider(provider())
                .with_safe_default_protocol_versions()
                .unwrap()
                .with_no_client_auth()
                .with_cert_resolver(Arc::new(SingleCertAndKey::from(shown.clone())));
            let (near, far) = tokio::io::duplex(1 << 16);
            let connect = TlsConnector::from(Arc::new(client)).connect(name(), near);
            let accept = TlsAcceptor::from(Arc::new(server)).accept(far);
            results.push(tokio::join!(connect, accept).0.is_ok());
        }
        results
    }
}
