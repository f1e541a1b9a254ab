//! The authorities that an identity's cluster has and had, for old audit logs and backups.
//!
//! `ca.pem` has only those that connections may trust. All are saved next to it whenever a node
//! lists them, so that they are known while no node runs.

use net::identity::{IdentityDir, certificates_pem, spki_sha256};
use net::tls::pem_file;
use rustls_pki_types::CertificateDer;

use crate::error::Failure;

/// SHA-256 of the public keys in `ca.pem`, and of the saved ones if they are of the same cluster.
pub(crate) fn load(dir: &IdentityDir) -> Result<Vec<[u8; 32]>, Failure> {
    let mut all = pem_file::certificates(&dir.path().join("ca.pem"))?;
    let saved = pem_file::certificates(&dir.path().join(FILE)).unwrap_or_default();
    if saved.iter().any(|certificate| all.contains(certificate)) {
        all.extend(saved);
    }
    Ok(hashes(&all))
}

/// Saves what a node has listed, unless the cluster never had another authority.
pub(crate) fn save(dir: &IdentityDir, all: &[CertificateDer<'_>]) {
    let path = dir.path().join(FILE);
    let text = certificates_pem(all);
    if all.len() > 1
        && let Err(error) = sys::file::write_atomic(&path, text.as_bytes(), 0o644)
    {
        // A folder may be read-only.
        tracing::debug!(%error, "cannot write {FILE}");
    }
}

pub(crate) fn hashes(all: &[CertificateDer<'_>]) -> Vec<[u8; 32]> {
    all.iter().filter_map(|der| spki_sha256(der).ok()).collect()
}

const FILE: &str = "authorities.pem";
