//! The certificate that a console signs itself, where the hospital has given it none.

use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use common::error::Error;
use common::reason::Reason;
use net::tls::pem_file;
use rcgen::{CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, KeyPair};
use zeroize::Zeroizing;

/// The file in `folder` with a certificate for `host` and its key. It is replaced only once it has
/// expired, since people compare its fingerprint.
pub(crate) fn provide(folder: &Path, host: &str, now_ms: u64) -> Result<PathBuf, Error> {
    let path = folder.join(format!("self-signed-{}.pem", host.replace(':', "-")));
    if path.exists() && now_ms <= end_ms(&path)? {
        return Ok(path);
    }

    let text = generate(host, now_ms).map_err(|error| {
        let message = format!("cannot make a certificate for {host}: use --tls-cert");
        Error::new(Reason::InvalidArgument, message).with_source(error)
    })?;
    sys::file::write_atomic(&path, text.as_bytes(), 0o600).map_err(|error| {
        let message = format!("cannot write {}: {error}", path.display());
        Error::new(Reason::Storage, message)
    })?;
    Ok(path)
}

fn end_ms(path: &Path) -> Result<u64, Error> {
    let chain = pem_file::certificates(path)?;
    chain.first().map_or(Ok(0), net::identity::not_after_ms)
}

fn generate(host: &str, now_ms: u64) -> Result<Zeroizing<String>, rcgen::Error> {
    let now = UNIX_EPOCH + Duration::from_millis(now_ms);

    let mut parameters = CertificateParams::new([host.to_owned()])?;
    parameters.distinguished_name = DistinguishedName::new();
    parameters
        .distinguished_name
        .push(DnType::CommonName, "Ward console");
    parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    parameters.not_before = (now - BACKDATING).into();
    parameters.not_after = (now - BACKDATING + LIFETIME).into();

    let key = Zeroizing::new(KeyPair::generate()?);
    let key_pem = Zeroizing::new(key.serialize_pem());
    let certificate = parameters.self_signed(&*key)?;
    Ok(Zeroizing::new(certificate.pem() + &key_pem))
}

/// For browsers whose clocks are behind.
const BACKDATING: Duration = Duration::from_hours(24);
/// Apple's systems accept at most 825 days.
const LIFETIME: Duration = Duration::from_hours(824 * 24);

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 1_800_000_000_000;
    const DAY_MS: u64 = 86_400_000;

    #[test]
    fn a_certificate_stays_until_it_has_expired() {
        let folder = tempfile::tempdir().unwrap();
        let read = |host: &str, days: u64| {
            let path = provide(folder.path(), host, NOW_MS + days * DAY_MS).unwrap();
            pem_file::certificates(&path).unwrap()
        };

        let first = read("10.20.0.1", 0);
        assert_ne!(read("ward.hospital.example", 0), first);
        assert_eq!(read("10.20.0.1", 800), first);
        assert_ne!(read("10.20.0.1", 830), first);
    }
}
