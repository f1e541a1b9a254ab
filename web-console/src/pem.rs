//! Reads the hospital's certificates and keys from PEM files.

use std::path::Path;

use common::error::Error;
use common::reason::Reason;
use rustls_pki_types::pem::{self, PemObject};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

/// All certificates of a file; at least one.
pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let found = CertificateDer::pem_file_iter(path).and_then(Iterator::collect);
    let found = found.and_then(|all: Vec<_>| match all.is_empty() {
        true => Err(pem::Error::NoItemsFound),
        false => Ok(all),
    });
    found.map_err(|error| unreadable(path, "certificate", &error))
}

pub(crate) fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, Error> {
    let key = PrivateKeyDer::from_pem_file(path);
    key.map_err(|error| unreadable(path, "unencrypted private key", &error))
}

fn unreadable(path: &Path, what: &str, error: &pem::Error) -> Error {
    let path = path.display();
    // The other errors quote the file.
    let message = if let pem::Error::Io(error) = error {
        format!("cannot read {path}: {error}")
    } else {
        format!("{path} has no {what} in PEM format")
    };
    Error::new(Reason::InvalidArgument, message)
}
