//! A certificate authority in memory, and a real S3 server, for tests of this crate and of those
//! that build on it.

use std::sync::Arc;
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DnType,
    ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256,
    SanType,
};
use rustls_pki_types::{CertificateDer, CertificateSigningRequestDer, PrivateKeyDer};

use crate::identity::{Identity, Role, SpiffeId};

#[derive(Clone)]
pub struct Authority {
    trust_domain: String,
    certificate: CertificateDer<'static>,
    issuer: Arc<Issuer<'static, KeyPair>>,
}

/// From when to when a certificate is valid, relative to now.
#[derive(Debug, Clone, Copy)]
pub struct Validity {
    pub began_before: Duration,
    pub lasts: Duration,
}

impl Validity {
    /// Began a minute ago and lasts for a day.
    pub const DAY: Self = Self {
        began_before: Duration::from_secs(60),
        lasts: Duration::from_secs(86_400),
    };
    /// Began an hour ago and ended half an hour ago.
    pub const OVER: Self = Self {
        began_before: Duration::from_secs(3600),
        lasts: Duration::from_secs(1800),
    };
}

impl Authority {
    #[must_use]
    pub fn new(trust_domain: &str) -> Self {
        let key = new_key();
        let mut params = CertificateParams::default();
        params
            .distinguished_name
            .push(DnType::CommonName, "Ward test authority");
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        set_validity(
            &mut params,
            Validity {
                began_before: Duration::from_secs(86_400),
                lasts: Duration::from_secs(10 * 86_400),
            },
        );
        let certificate = params
            .self_signed(&key)
            .expect("a fresh key signs")
            .der()
            .clone();
        let issuer = Arc::new(Issuer::new(params, key));
        Self {
            trust_domain: trust_domain.into(),
            certificate,
            issuer,
        }
    }

    #[must_use]
    pub fn trust_domain(&self) -> &str {
        &self.trust_domain
    }

    #[must_use]
    pub fn certificate(&self) -> CertificateDer<'static> {
        self.certificate.clone()
    }

    /// Issues an identity with a new key, good for a day.
    #[must_use]
    pub fn identity(&self, role: Role, id: &str) -> Identity {
        self.identity_for(role, id, Validity::DAY)
    }

    /// Issues an identity with a new key and this validity.
    #[must_use]
    pub fn identity_for(&self, role: Role, id: &str, validity: Validity) -> Identity {
        let key = new_key();
        let spiffe = SpiffeId::new(&self.trust_domain, role, id).expect("tests name valid ids");
        let certificate = leaf(&spiffe, validity)
            .signed_by(&key, &self.issuer)
            .expect("the authority signs");
        let key = PrivateKeyDer::try_from(key.serialize_der()).expect("rcgen writes PKCS#8");
        let ca = vec![self.certificate()];
        Identity::new(key, certificate.der().clone(), ca).expect("certificate and key match")
    }

    /// Issues a certificate for a signing request's key, good for a day.
    #[must_use]
    pub fn issue_for_csr(&self, csr: &[u8], spiffe: &SpiffeId) -> CertificateDer<'static> {
        let csr = CertificateSigningRequestDer::from(csr);
        let request = CertificateSigningRequestParams::from_der(&csr).expect("a genuine request");
        let certificate = leaf(spiffe, Validity::DAY)
            .signed_by(&request.public_key, &self.issuer)
            .expect("the authority signs");
        certificate.der().clone()
    }
}

fn new_key() -> KeyPair {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).expect("ring makes keys")
}

fn leaf(spiffe: &SpiffeId, validity: Validity) -> CertificateParams {
    let mut params = CertificateParams::default();
    let uri = spiffe.to_string().try_into().expect("SPIFFE ids are ASCII");
    params.subject_alt_names = vec![SanType::URI(uri)];
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    set_validity(&mut params, validity);
    params
}

fn set_validity(params: &mut CertificateParams, validity: Validity) {
    let now = Duration::from_millis(sys::clock::wall_ms());
    let began = now.saturating_sub(validity.began_before);
    params.not_before = std::time::UNIX_EPOCH
        .checked_add(began)
        .expect("in range")
        .into();
    let ended = began + validity.lasts;
    params.not_after = std::time::UNIX_EPOCH
        .checked_add(ended)
        .expect("in range")
        .into();
}
