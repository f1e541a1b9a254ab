//! Certificate authorities beside Ward's own: a hospital's, those of other products, and ones that
//! must not be trusted.

use std::sync::Arc;

use rcgen::{
    BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, SanType, date_time_ymd,
};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// Issues certificates for any name.
pub struct Authority {
    /// Its own certificate, PEM.
    pub pem: String,
    issuer: Issuer<'static, KeyPair>,
}

/// A certificate and its key, PEM.
pub struct Issued {
    pub chain: String,
    pub key: String,
}

/// When a certificate expires: the clocks of a site may be ahead of this machine's.
#[derive(Clone, Copy)]
pub enum CertificateExpiry {
    Later,
    Past,
}

impl Authority {
    /// Makes one with a new key, also when the name was used before.
    ///
    /// # Panics
    /// When the name is not ASCII.
    pub fn new(name: &str) -> Self {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, name);
        let certificate = params.self_signed(&key).expect("a certificate");
        Self {
            pem: certificate.pem(),
            issuer: Issuer::new(params, key),
        }
    }

    /// Issues a certificate for a host name, an address or a SPIFFE id.
    ///
    /// # Panics
    /// When the name is not ASCII.
    pub fn issue(&self, name: &str, until: CertificateExpiry) -> Issued {
        let (params, key) = certificate_params(name, until);
        let certificate = params.signed_by(&key, &self.issuer);
        Issued::new(certificate.expect("a certificate"), &key)
    }
}

impl Issued {
    fn new(certificate: rcgen::Certificate, key: &KeyPair) -> Self {
        Self {
            chain: certificate.pem(),
            key: key.serialize_pem(),
        }
    }

    /// For a server that presents it.
    pub(crate) fn server_config(&self) -> Arc<ServerConfig> {
        let certificate = CertificateDer::from_pem_slice(self.chain.as_bytes()).expect("PEM");
        let key = PrivateKeyDer::from_pem_slice(self.key.as_bytes()).expect("PEM");

        let builder = ServerConfig::builder_with_provider(net::tls::provider())
            .with_safe_default_protocol_versions()
            .expect("ring has TLS 1.3")
            .with_no_client_auth();
        let config = builder.with_single_cert(vec![certificate], key);
        Arc::new(config.expect("its own key"))
    }

    /// Makes a self-signed certificate.
    ///
    /// # Panics
    /// When the name is not ASCII.
    pub fn self_signed(name: &str) -> Self {
        let (params, key) = certificate_params(name, CertificateExpiry::Later);
        Self::new(params.self_signed(&key).expect("a certificate"), &key)
    }
}

fn certificate_params(name: &str, until: CertificateExpiry) -> (CertificateParams, KeyPair) {
    let mut params = CertificateParams::default();
    let text = name.try_into().expect("plain letters");
    params.subject_alt_names.push(match name.parse() {
        Ok(address) => SanType::IpAddress(address),
        Err(_) if name.starts_with("spiffe:") => SanType::URI(text),
        Err(_) => SanType::DnsName(text),
    });
    // OpenSSL takes a certificate for its own issuer when both have the same name.
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_before = date_time_ymd(2000, 1, 1);
    params.not_after = match until {
        CertificateExpiry::Later => date_time_ymd(2090, 1, 1),
        CertificateExpiry::Past => date_time_ymd(2001, 1, 1),
    };
    (
        params,
        KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key"),
    )
}
