//! Checks what the hospital's CA has issued for an authority's key: that other programs can verify
//! Ward's unchanged certificates with it. Ward's own processes never trust it.

use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::ParsedExtension;
use x509_parser::prelude::FromDer;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ChainError {
    #[error(
        "a chain is the certificate that was issued for `ward ca csr` and then its issuers: 2 to \
         8 certificates, of at most 32 KiB together"
    )]
    Size,
    #[error("certificate {0} is malformed; export it again as PEM")]
    Malformed(usize),
    #[error(
        "the first certificate is not for the key of an authority in use; put the one that was \
         issued for `ward ca csr` first"
    )]
    Key,
    #[error("the subject was changed; have it issued again with exactly `{0}`, as a UTF8String")]
    Subject(String),
    #[error(
        "Ward's certificates name their issuer by another key identifier; have it issued again \
         with the subjectKeyIdentifier {0}"
    )]
    KeyIdentifier(String),
    #[error("certificate {0} may not sign certificates; it needs CA:TRUE and keyCertSign")]
    NoAuthority(usize),
    #[error("certificate {0} has expired; get a new one")]
    Expired(usize),
    #[error("the path length of certificate {0} allows no further CA; use another issuer")]
    PathLength(usize),
    #[error(
        "certificate {0} is not signed by the next one, or with an algorithm that Ward lacks; \
         put each issuer after what it has issued"
    )]
    Signature(usize),
}

/// Returns the one of `authorities` that the chain is for. Errors count certificates from 1.
pub(crate) fn check<'a>(
    chain: &[Vec<u8>],
    authorities: &'a [Vec<u8>],
    now_ms: u64,
) -> Result<&'a [u8], ChainError> {
    let bytes: usize = chain.iter().map(Vec::len).sum();
    if !(2..=CERTIFICATES_MAX).contains(&chain.len()) || bytes > BYTES_MAX {
        return Err(ChainError::Size);
    }
    let mut parsed = Vec::new();
    for (number, der) in (1..).zip(chain) {
        parsed.push(parse(der).ok_or(ChainError::Malformed(number))?);
    }
    let issued = &parsed[0];
    let mut own = authorities
        .iter()
        .filter_map(|der| Some((der, parse(der)?)));
    let found = own.find(|(_, own)| own.public_key().raw == issued.public_key().raw);
    let (authority, own) = found.ok_or(ChainError::Key)?;
    if issued.subject().as_raw() != own.subject().as_raw() {
        return Err(ChainError::Subject(own.subject().to_string()));
    }
    if let (Some(own), Some(issued)) = (key_identifier(&own), key_identifier(issued))
        && own != issued
    {
        return Err(ChainError::KeyIdentifier(own));
    }
    for (below, certificate) in parsed.iter().enumerate() {
        check_issuer(certificate, below, now_ms)?;
    }
    for (number, pair) in (1..).zip(parsed.windows(2)) {
        let is_named = pair[0].issuer().as_raw() == pair[1].subject().as_raw();
        if !is_named
            || pair[0]
                .verify_signature(Some(pair[1].public_key()))
                .is_err()
        {
            return Err(ChainError::Signature(number));
        }
    }
    Ok(authority.as_slice())
}

/// The end of a certificate in milliseconds since 1970-01-01 UTC; 0 if it is malformed.
pub(crate) fn not_after_ms(der: &[u8]) -> u64 {
    parse(der).as_ref().map_or(0, end_ms)
}

/// Whether the key of `authority` has signed the certificate. Both are DER.
pub(crate) fn is_issued_by(certificate: &[u8], authority: &[u8]) -> bool {
    let both = parse(certificate).zip(parse(authority));
    both.is_some_and(|(it, by)| it.verify_signature(Some(by.public_key())).is_ok())
}

/// Checks a certificate that has so many CAs below it.
fn check_issuer(
    certificate: &X509Certificate<'_>,
    below: usize,
    now_ms: u64,
) -> Result<(), ChainError> {
    let number = below + 1;
    let usage = certificate.key_usage();
    let may_sign = usage.is_ok_and(|usage| usage.is_none_or(|it| it.value.key_cert_sign()));
    if !certificate.is_ca() || !may_sign {
        return Err(ChainError::NoAuthority(number));
    }
    if end_ms(certificate) < now_ms {
        return Err(ChainError::Expired(number));
    }
    let constraints = certificate.basic_constraints().ok().flatten();
    let below_max = constraints.and_then(|it| it.value.path_len_constraint);
    if below_max.is_some_and(|max| u64::from(max) < below as u64) {
        return Err(ChainError::PathLength(number));
    }
    Ok(())
}

/// In hex.
fn key_identifier(certificate: &X509Certificate<'_>) -> Option<String> {
    certificate.iter_extensions().find_map(|extension| {
        let ParsedExtension::SubjectKeyIdentifier(id) = extension.parsed_extension() else {
            return None;
        };
        Some(hex::encode(id.0))
    })
}

fn end_ms(certificate: &X509Certificate<'_>) -> u64 {
    let seconds = u64::try_from(certificate.validity().not_after.timestamp());
    seconds.unwrap_or(0).saturating_mul(1_000)
}

fn parse(der: &[u8]) -> Option<X509Certificate<'_>> {
    let (rest, certificate) = X509Certificate::from_der(der).ok()?;
    rest.is_empty().then_some(certificate)
}

const CERTIFICATES_MAX: usize = 8;
/// Less than a request that waits for an approval may have.
const BYTES_MAX: usize = 32 * 1024;
