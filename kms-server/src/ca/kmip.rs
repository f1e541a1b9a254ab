//! The authority that issues the certificate of KMIP listeners, and nothing else (ADR 0124).
//!
//! Appliances are given its certificate once, and may start with any time. So both certificates
//! have been valid for long, and outlast the appliances.

use common::time::DAY_MS;
use envelope::secret::SecretBytes;
use rcgen::{
    BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyUsagePurpose,
    SerialNumber,
};

use super::authority::{hold, key_identifier, name, serial};
use super::signer::{self, Signer};
use super::{CaError, ServerNames};

pub(crate) struct KmipAuthority {
    /// In DER.
    pub(crate) certificate: Vec<u8>,
    pub(crate) key: SecretBytes,
}

impl KmipAuthority {
    pub(crate) fn create(now_ms: u64) -> Result<Self, CaError> {
        let key = signer::generate()?;
        let signer = Signer::new(&key)?;

        // Some clients find an issuer by its name alone, and may know several clusters.
        let suffix = hex::encode(&serial()?[12..]);
        let mut parameters = parameters(&format!("Ward KMIP authority {suffix}"), &signer, now_ms)?;
        parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];

        let certificate = parameters.self_signed(&signer);
        let certificate = certificate.map_err(|_| CaError::System)?.der().to_vec();
        Ok(Self { certificate, key })
    }

    /// Returns a certificate in DER, and its new private key.
    pub(crate) fn issue(
        &self,
        names: &ServerNames,
        now_ms: u64,
    ) -> Result<(Vec<u8>, SecretBytes), CaError> {
        let key = signer::generate()?;
        let subject = Signer::new(&key)?;

        let mut parameters = parameters("Ward KMIP", &subject, now_ms)?;
        parameters.subject_alt_names = names.alternative_names().collect();
        parameters.is_ca = IsCa::ExplicitNoCa;
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        parameters.use_authority_key_identifier_extension = true;

        let own = self.certificate.as_slice().into();
        let issuer = Issuer::from_ca_cert_der(&own, Signer::new(&self.key)?);
        let issuer = issuer.map_err(|_| CaError::Damaged)?;
        let certificate = parameters.signed_by(&subject, &issuer);
        let certificate = certificate.map_err(|_| CaError::System)?.der().to_vec();
        Ok((certificate, key))
    }
}

fn parameters(title: &str, key: &Signer<'_>, now_ms: u64) -> Result<CertificateParams, CaError> {
    let mut parameters = CertificateParams::default();
    hold(&mut parameters, DAY_MS, now_ms.saturating_add(LIFETIME_MS));
    parameters.serial_number = Some(SerialNumber::from_slice(&serial()?));
    parameters.distinguished_name = name(title);
    parameters.key_identifier_method = key_identifier(key);
    Ok(parameters)
}

const LIFETIME_MS: u64 = 20 * 365 * DAY_MS;
