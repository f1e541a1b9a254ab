//! Checks what the hospital's CA has issued for an authority's key: that other programs can verify
//! Ward's unchanged certificates with it. Ward's own processes never trust it.
//!
//! `path` puts the certificates in order, `issuer` checks what each may issue, and `constraints`
//! for which names. The rules are those of RFC 5280, section 6, as OpenSSL applies them for TLS.

mod algorithm;
mod certificate;
mod constraints;
mod error;
mod issuer;
mod path;
#[cfg(test)]
mod tests;

use x509_parser::certificate::X509Certificate;

use self::certificate::{end_ms, is_root, is_same_name, key_identifier, parse, preference, shown};
pub(crate) use self::constraints::CertifiedNames;
pub(crate) use self::error::ChainError;
use crate::state::ImportedChain;

/// A chain with which Ward's certificates verify.
pub(crate) struct CheckedChain {
    /// Each issuer follows what it has issued. Other certificates are left out.
    pub(crate) chain: ImportedChain,
    /// The earliest end in it.
    pub(crate) end_ms: u64,
    /// Whether an issuer's name has other bytes in its own certificate than in what it has issued.
    pub(crate) has_reencoded_name: bool,
    /// The issuer of the last certificate, unless that is a root.
    pub(crate) missing_issuer: Option<String>,
}

/// Finds and checks the chain for one of `authorities` among certificates in any order.
pub(crate) fn check(
    certificates: &[Vec<u8>],
    authorities: &[Vec<u8>],
    names: &CertifiedNames,
    now_ms: u64,
) -> Result<CheckedChain, ChainError> {
    let mut pool = parse_all(certificates)?;
    pool.sort_by_key(|it| preference(it, now_ms));

    let authorities: Vec<_> = authorities.iter().filter_map(|der| parse(der)).collect();
    let (own, issued) = find_issued(&pool, &authorities)?;
    check_unchanged(own, issued)?;

    let path = path::build(issued, &pool)?;
    for (below, certificate) in path.iter().enumerate() {
        issuer::check(certificate, below, now_ms)
            .and_then(|()| constraints::check(certificate, &path[..below], names))
            .map_err(|defect| defect.of(certificate))?;
    }

    let named = std::iter::once(own.subject()).chain(path.iter().map(|it| it.issuer()));
    let mut links = named.zip(&path);
    let last = path.last().filter(|last| !is_root(last));
    Ok(CheckedChain {
        chain: ImportedChain {
            authority: own.as_raw().to_vec(),
            certificates: path.iter().map(|it| it.as_raw().to_vec()).collect(),
        },
        end_ms: path.iter().map(|it| end_ms(it)).min().unwrap_or(0),
        has_reencoded_name: links.any(|(name, issuer)| name.as_raw() != issuer.subject().as_raw()),
        missing_issuer: last.map(|last| shown(last.issuer())),
    })
}

/// The end of a certificate in milliseconds since 1970-01-01 UTC; 0 if it is malformed.
pub(crate) fn not_after_ms(der: &[u8]) -> u64 {
    parse(der).as_ref().map_or(0, end_ms)
}

/// Whether the key of `authority` has signed the certificate. Both are DER.
pub fn is_issued_by(certificate: &[u8], authority: &[u8]) -> bool {
    let both = parse(certificate).zip(parse(authority));
    both.is_some_and(|(it, by)| it.verify_signature(Some(by.public_key())).is_ok())
}

fn parse_all(certificates: &[Vec<u8>]) -> Result<Vec<X509Certificate<'_>>, ChainError> {
    let bytes: usize = certificates.iter().map(Vec::len).sum();
    if certificates.len() > CERTIFICATES_MAX || bytes > BYTES_MAX {
        return Err(ChainError::Size);
    }

    let numbered = (1..).zip(certificates);
    numbered
        .map(|(number, der)| parse(der).ok_or(ChainError::Malformed(number)))
        .collect()
}

/// An authority's own certificate, and the first that another CA has issued for its key.
fn find_issued<'a>(
    pool: &'a [X509Certificate<'a>],
    authorities: &'a [X509Certificate<'a>],
) -> Result<(&'a X509Certificate<'a>, &'a X509Certificate<'a>), ChainError> {
    let mut found = authorities.iter().filter_map(|own| {
        let mut others = pool.iter().filter(|it| it.as_raw() != own.as_raw());
        let issued = others.find(|it| it.public_key().raw == own.public_key().raw)?;
        Some((own, issued))
    });

    let first = found.next().ok_or(ChainError::Key)?;
    if found.next().is_some() {
        return Err(ChainError::TwoAuthorities);
    }
    Ok(first)
}

/// Ward's certificates name their issuer by its subject and its key identifier.
fn check_unchanged(
    own: &X509Certificate<'_>,
    issued: &X509Certificate<'_>,
) -> Result<(), ChainError> {
    if !is_same_name(issued.subject(), own.subject()) {
        return Err(ChainError::Subject(shown(own.subject())));
    }

    if let (Some(own), Some(issued)) = (key_identifier(own), key_identifier(issued))
        && own != issued
    {
        return Err(ChainError::KeyIdentifier(hex::encode(own)));
    }
    Ok(())
}

const CERTIFICATES_MAX: usize = 16;
/// Less than a request that waits for an approval may have.
const BYTES_MAX: usize = 32 * 1024;
