//! Finds the signers below a vendor's CA among the certificates of a signature (RFC 5280,
//! section 6). Dates are not compared: an image is installed long after its certificate has ended.

use ring::digest::{SHA256, SHA384, SHA512};
use x509_parser::extensions::{ParsedExtension, X509Extension};
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::key::PublicKey;

/// The keys that `trusted` has certified for signing code, also through intermediate CAs.
pub(super) fn signers_below(trusted: &PublicKey, certificates: &[Vec<u8>]) -> Vec<PublicKey> {
    if !trusted.is_authority {
        return Vec::new();
    }

    let mut remaining = Vec::new();
    for der in certificates.iter().take(CERTIFICATES_MAX) {
        if let Ok((_, certificate)) = X509Certificate::from_der(der)
            && is_for_code(&certificate)
        {
            remaining.push(certificate);
        }
    }

    // Each issuer has the number of further CAs that a path below it may have.
    let mut issuers = vec![(trusted.clone(), u32::MAX)];
    let mut signers = Vec::new();
    while let Some((issuer, depth_max)) = issuers.pop() {
        for certificate in remaining.extract_if(.., |it| has_issued(&issuer, it)) {
            let Ok(key) = PublicKey::from_spki(certificate.public_key().raw) else {
                continue;
            };
            if let Some(depth) = depth_below(&certificate, depth_max) {
                issuers.push((key.clone(), depth));
            }
            if may_sign(&certificate) {
                signers.push(key);
            }
        }
    }
    signers
}

fn has_issued(issuer: &PublicKey, certificate: &X509Certificate<'_>) -> bool {
    let signed: &[u8] = certificate.tbs_certificate.as_ref();
    let value: &[u8] = &certificate.signature_value.data;
    let mut hashes = [&SHA256, &SHA384, &SHA512].into_iter();
    hashes.any(|hash| issuer.verifies(hash, signed, value))
}

/// The same CA may also certify the vendor's servers, its staff's mail and each of its devices.
fn is_for_code(certificate: &X509Certificate<'_>) -> bool {
    let Ok(purposes) = certificate.extended_key_usage() else {
        return false;
    };
    let mut critical = certificate.iter_extensions().filter(|it| it.critical);
    purposes.is_none_or(|it| it.value.code_signing || it.value.any) && critical.all(is_understood)
}

fn is_understood(extension: &X509Extension<'_>) -> bool {
    matches!(
        extension.parsed_extension(),
        ParsedExtension::BasicConstraints(_)
            | ParsedExtension::KeyUsage(_)
            | ParsedExtension::ExtendedKeyUsage(_)
            | ParsedExtension::SubjectAlternativeName(_)
    )
}

fn may_sign(certificate: &X509Certificate<'_>) -> bool {
    let usage = certificate.key_usage();
    usage.is_ok_and(|usage| usage.is_none_or(|it| it.value.digital_signature()))
}

/// How many further CAs a path below it may have; `None` if it may not issue certificates.
fn depth_below(certificate: &X509Certificate<'_>, issuer_depth_max: u32) -> Option<u32> {
    let constraints = certificate.basic_constraints().ok()??.value;
    let usage = certificate.key_usage().ok()?;
    if !constraints.ca || usage.is_some_and(|it| !it.value.key_cert_sign()) {
        return None;
    }

    let own_depth_max = constraints.path_len_constraint.unwrap_or(u32::MAX);
    Some(issuer_depth_max.checked_sub(1)?.min(own_depth_max))
}

/// Each may be verified with the key of each other one.
const CERTIFICATES_MAX: usize = 16;
