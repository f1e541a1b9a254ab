//! The authority with its private key: made once, opened from the state for each certificate.

use std::time::Duration;

use envelope::secret::SecretBytes;
use envelope::signature::{self, Algorithm};
use net::identity::{Incarnation, Role, SpiffeId};
use rcgen::{
    BasicConstraints, CertificateParams, CustomExtension, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod, KeyUsagePurpose, PublicKeyData, SanType,
    SerialNumber,
};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use ring::rand::{SecureRandom, SystemRandom};
use rustls_pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::oid_registry::OID_X509_EXT_SUBJECT_KEY_IDENTIFIER;
use x509_parser::prelude::FromDer;

use super::signer::{self, Signer};
use super::{CaError, CertificateRequest, ServerNames, Statement, lifetime};
use crate::seal::KeyRing;
use crate::state::{ClusterRecord, RecordPath};

/// The certificate authority. It has the private key: open it for one request, then drop it.
pub struct Authority {
    certificate: CertificateDer<'static>,
    key: SecretBytes,
    trust_domain: String,
}

/// What a certificate has beside the identity.
#[derive(Clone, Debug, Default)]
pub struct Marks {
    /// Of a node: the names and addresses by which it is reached.
    pub names: ServerNames,
    /// Of a gateway or device: its incarnation, and that of the gateway whose key a device's is.
    pub lineage: Vec<Incarnation>,
}

/// A certificate that was issued, with what the state records of it.
#[derive(Clone, Debug)]
pub struct Issued {
    pub der: CertificateDer<'static>,
    /// Random, 16 bytes.
    pub serial: [u8; 16],
    /// Its first moment, in milliseconds since 1970-01-01 UTC.
    pub not_before_ms: u64,
    /// Its last moment, in milliseconds since 1970-01-01 UTC.
    pub not_after_ms: u64,
    /// SHA-256 of its SubjectPublicKeyInfo.
    pub spki_sha256: [u8; 32],
}

impl Authority {
    /// Makes the authority of a new cluster.
    ///
    /// # Errors
    /// The trust domain is no name, or the system has no random bytes.
    pub fn create(trust_domain: &str, now_ms: u64) -> Result<Self, CaError> {
        Self::create_named("Ward authority", trust_domain, now_ms)
    }

    /// Makes the `number`th authority of a cluster. Its name differs from its predecessors', for
    /// verifiers that find an issuer by name alone.
    pub(crate) fn create_next(
        trust_domain: &str,
        number: usize,
        now_ms: u64,
    ) -> Result<Self, CaError> {
        Self::create_named(&format!("Ward authority {number}"), trust_domain, now_ms)
    }

    fn create_named(title: &str, trust_domain: &str, now_ms: u64) -> Result<Self, CaError> {
        // Every character of a valid trust domain is also valid in the authority's name.
        SpiffeId::new(trust_domain, Role::Node, "1").map_err(|_| CaError::TrustDomainName)?;
        let key = signer::generate()?;
        let mut parameters = CertificateParams::default();
        let from_ms = now_ms.saturating_sub(lifetime::BACKDATE_MS);
        hold(
            &mut parameters,
            from_ms,
            now_ms.saturating_add(lifetime::AUTHORITY_MS),
        );
        parameters.serial_number = Some(SerialNumber::from_slice(&serial()?));
        parameters.distinguished_name = name(&format!("{title} of {trust_domain}"));
        parameters.subject_alt_names = vec![uri(&format!("spiffe://{trust_domain}"))?];
        // It certifies identities, never another authority.
        parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        parameters.key_identifier_method = key_identifier(&Signer::new(&key)?);
        let certificate = parameters
            .self_signed(&Signer::new(&key)?)
            .map_err(|_| CaError::System)?;
        Ok(Self {
            certificate: certificate.into(),
            key,
            trust_domain: trust_domain.to_owned(),
        })
    }

    /// Loads the authority from its certificate and its opened key record.
    ///
    /// # Errors
    /// [`CaError::Damaged`] when the two do not belong together.
    pub fn open(certificate: &[u8], key: SecretBytes) -> Result<Self, CaError> {
        let (_, parsed) = X509Certificate::from_der(certificate).map_err(|_| CaError::Damaged)?;
        let trust_domain = trust_domain_of(&parsed).ok_or(CaError::Damaged)?;
        if parsed.public_key().raw != Signer::new(&key)?.subject_public_key_info() {
            return Err(CaError::Damaged);
        }
        Ok(Self {
            certificate: CertificateDer::from(certificate.to_vec()),
            key,
            trust_domain,
        })
    }

    #[must_use]
    pub fn certificate(&self) -> &CertificateDer<'static> {
        &self.certificate
    }

    /// The first part of every identity that it certifies.
    #[must_use]
    pub fn trust_domain(&self) -> &str {
        &self.trust_domain
    }

    /// Signs a statement of the cluster: `purpose`, a zero byte, and `text`. No certificate begins
    /// like a purpose, so such a signature is never one of a certificate.
    ///
    /// # Errors
    /// A fault of the state or the machine.
    pub fn sign(&self, purpose: Statement, text: &[u8]) -> Result<Vec<u8>, CaError> {
        let signed = signature::sign(Algorithm::EcdsaP256, &self.key, &purpose.message(text));
        signed.map_err(|_| CaError::Damaged)
    }

    /// A signing request in PEM for its key and subject, with which another CA can certify it.
    pub(crate) fn request_pem(&self) -> Result<String, CaError> {
        let (_, own) =
            X509Certificate::from_der(&self.certificate).map_err(|_| CaError::Damaged)?;
        let common_name = own.subject().iter_common_name().next();
        let common_name = common_name.and_then(|it| it.as_str().ok());
        let mut parameters = CertificateParams::default();
        parameters.distinguished_name = name(common_name.ok_or(CaError::Damaged)?);
        parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        // Issued certificates name their issuer by it, and other CAs might compute another one.
        let id = own.get_extension_unique(&OID_X509_EXT_SUBJECT_KEY_IDENTIFIER);
        let id = id.ok().flatten().ok_or(CaError::Damaged)?.value.to_vec();
        parameters.custom_extensions = vec![CustomExtension::from_oid_content(&KEY_IDENTIFIER, id)];
        let request = parameters.serialize_request(&Signer::new(&self.key)?);
        request.and_then(|it| it.pem()).map_err(|_| CaError::System)
    }

    /// Opens the authority that signs for the nodes and backups of a cluster.
    ///
    /// # Errors
    /// [`CaError::Damaged`] when its record does not open, or is another certificate's.
    pub fn of_cluster(cluster: &ClusterRecord, ring: &KeyRing) -> Result<Self, CaError> {
        let key = ring.open(&RecordPath::ca_key(), &cluster.ca_key);
        let certificate = cluster.ca_certificates.first().ok_or(CaError::Damaged)?;
        Self::open(certificate, key.map_err(|_| CaError::Damaged)?)
    }

    /// The private key as PKCS#8, to be sealed at [`crate::state::RecordPath::ca_key`].
    #[must_use]
    pub fn key(&self) -> &SecretBytes {
        &self.key
    }

    /// The last moment of a certificate that is issued at `now_ms`: known before, so that the
    /// state can record it before the certificate is handed out.
    #[must_use]
    pub fn not_after_ms(role: Role, now_ms: u64) -> u64 {
        whole_seconds(now_ms.saturating_add(lifetime::of(role)))
    }

    /// Issues a certificate for `id`, good for both ends of TLS.
    ///
    /// # Security
    /// The caller's identity was decided before, by a policy or a consumed join token.
    ///
    /// # Errors
    /// An identity of another trust domain, or a fault of the state or the machine.
    pub fn issue(
        &self,
        request: &CertificateRequest,
        id: &SpiffeId,
        now_ms: u64,
    ) -> Result<Issued, CaError> {
        self.issue_marked(request, id, &Marks::default(), now_ms)
    }

    /// As [`Self::issue`], with more details in the certificate.
    ///
    /// # Errors
    /// As [`Self::issue`].
    pub fn issue_marked(
        &self,
        request: &CertificateRequest,
        id: &SpiffeId,
        marks: &Marks,
        now_ms: u64,
    ) -> Result<Issued, CaError> {
        let not_after_ms = Self::not_after_ms(id.role(), now_ms);
        self.issue_until(request, id, marks, now_ms, not_after_ms)
    }

    /// As [`Self::issue_marked`], with another end than the role's: that of a session.
    ///
    /// # Errors
    /// As [`Self::issue`].
    pub fn issue_until(
        &self,
        request: &CertificateRequest,
        id: &SpiffeId,
        marks: &Marks,
        now_ms: u64,
        not_after_ms: u64,
    ) -> Result<Issued, CaError> {
        if id.trust_domain() != self.trust_domain {
            return Err(CaError::TrustDomain);
        }
        let serial = serial()?;
        let not_before_ms = whole_seconds(now_ms.saturating_sub(lifetime::BACKDATE_MS));
        let mut parameters = CertificateParams::default();
        hold(&mut parameters, not_before_ms, not_after_ms);
        parameters.serial_number = Some(SerialNumber::from_slice(&serial));
        parameters.distinguished_name = name(id.id());
        if !marks.lineage.is_empty() {
            let lineage: Vec<_> = marks.lineage.iter().map(ToString::to_string).collect();
            let description = DnType::CustomDnType(DESCRIPTION.to_vec());
            let subject = &mut parameters.distinguished_name;
            subject.push(description, lineage.join(" "));
        }
        parameters.subject_alt_names = vec![uri(&id.to_string())?];
        parameters
            .subject_alt_names
            .extend(marks.names.alternative_names());
        parameters.is_ca = IsCa::ExplicitNoCa;
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        parameters.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ClientAuth,
            ExtendedKeyUsagePurpose::ServerAuth,
        ];
        parameters.use_authority_key_identifier_extension = true;
        let issuer = Issuer::from_ca_cert_der(&self.certificate, Signer::new(&self.key)?)
            .map_err(|_| CaError::Damaged)?;
        let certificate = parameters
            .signed_by(&request.key, &issuer)
            .map_err(|_| CaError::System)?;
        Ok(Issued {
            der: certificate.into(),
            serial,
            not_before_ms,
            not_after_ms,
            spki_sha256: request.spki_sha256(),
        })
    }
}

fn trust_domain_of(certificate: &X509Certificate<'_>) -> Option<String> {
    let names = certificate.subject_alternative_name().ok()??;
    let [GeneralName::URI(uri)] = names.value.general_names.as_slice() else {
        return None;
    };
    uri.strip_prefix("spiffe://").map(str::to_owned)
}

/// The first method of RFC 5280, section 4.2.1.2, so that a CA that ignores the identifier in a
/// request computes the same. It only helps to find an issuer, and protects nothing.
pub(super) fn key_identifier(key: &impl PublicKeyData) -> KeyIdMethod {
    let hash = digest(&SHA1_FOR_LEGACY_USE_ONLY, key.der_bytes());
    KeyIdMethod::PreSpecified(hash.as_ref().to_vec())
}

/// 126 random bits: positive, never zero, always 16 bytes long (RFC 5280 section 4.1.2.2).
pub(super) fn serial() -> Result<[u8; 16], CaError> {
    let mut serial = [0; 16];
    SystemRandom::new()
        .fill(&mut serial)
        .map_err(|_| CaError::System)?;
    serial[0] = (serial[0] & 0x7f) | 0x40;
    Ok(serial)
}

pub(super) fn name(common_name: &str) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, common_name);
    name
}

fn uri(text: &str) -> Result<SanType, CaError> {
    text.try_into()
        .map(SanType::URI)
        .map_err(|_| CaError::TrustDomainName)
}

/// Certificates count whole seconds.
fn whole_seconds(ms: u64) -> u64 {
    ms.min(LAST_MS) / 1_000 * 1_000
}

pub(super) fn hold(parameters: &mut CertificateParams, from_ms: u64, to_ms: u64) {
    let date = |ms| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_millis(whole_seconds(ms));
    parameters.not_before = date(from_ms);
    parameters.not_after = date(to_ms);
}

/// The attribute `description` of X.520, which may be long.
const DESCRIPTION: [u64; 4] = [2, 5, 4, 13];

/// The extension `subjectKeyIdentifier`.
const KEY_IDENTIFIER: [u64; 4] = [2, 5, 29, 14];

/// The first moment of the year 9000: a clock beyond it is broken, and dates end at 9999.
const LAST_MS: u64 = 221_845_392_000_000;
