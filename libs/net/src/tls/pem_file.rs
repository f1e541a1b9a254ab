//! Reads the hospital's certificates and keys from PEM files.

use std::path::Path;

use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use zeroize::Zeroizing;

use common::error::Error;
use common::pem_problem::PemProblem;
use common::reason::Reason;

use super::bundle;

/// Reads all certificates of a file.
///
/// # Errors
///
/// `INVALID_ARGUMENT` if the file cannot be read, has none, or has a malformed one.
pub fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let text = read(path)?;
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    let found = found.ok().filter(|all| !all.is_empty());
    let found = found.ok_or_else(|| missing(path, "certificate", &text))?;

    // The parser skips such a block. It is no error, since the others may be all that is needed.
    if PemProblem::of(&text) == Some(PemProblem::Joined) {
        let problem = PemProblem::Joined;
        sys::terminal::warn_once(format!(
            "{} is read only in part, since it {problem}",
            path.display()
        ));
    }
    Ok(found)
}

/// Reads what a CA has issued, in the file's order: PEM, DER or PKCS#7.
///
/// # Errors
///
/// As [`certificates`], and if one begins on the last line of another.
pub fn chain(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    bundle::certificates(&read_bytes(path)?).map_err(|error| {
        let message = format!("{} {error}", path.display());
        Error::new(Reason::InvalidArgument, message)
    })
}

/// Reads a private key, and warns if others may read it.
///
/// # Errors
///
/// `INVALID_ARGUMENT` if the file cannot be read or has no unencrypted key.
pub fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, Error> {
    let text = read(path)?;
    let key = PrivateKeyDer::from_pem_slice(&text);
    let key = key.map_err(|_| missing(path, "unencrypted private key", &text))?;
    sys::private_file::warn_if_public(path);
    Ok(key)
}

fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, Error> {
    Ok(sys::text::without_byte_order_marks(&read_bytes(path)?).into())
}

fn read_bytes(path: &Path) -> Result<Zeroizing<Vec<u8>>, Error> {
    sys::text::read_bytes(path)
        .map(Zeroizing::new)
        .map_err(|error| {
            let message = format!("cannot read {}: {error}", path.display());
            Error::new(Reason::InvalidArgument, message)
        })
}

/// Without the parser's error, which quotes the file.
fn missing(path: &Path, what: &str, content: &[u8]) -> Error {
    let mut message = format!("{} has no {what} in PEM format", path.display());
    if let Some(problem) = PemProblem::of(content) {
        message += &format!("; it {problem}");
    }
    Error::new(Reason::InvalidArgument, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_from_windows_are_read_whole_also_when_joined() {
        let block =
            |kind| format!("\u{feff}-----BEGIN {kind}-----\r\nBwcH\r\n-----END {kind}-----\r\n");
        let text = ["CERTIFICATE", "CERTIFICATE", "PRIVATE KEY"]
            .map(block)
            .concat();
        let file = tempfile::NamedTempFile::new().unwrap();
        for bytes in [
            text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            text.into_bytes(),
        ] {
            std::fs::write(&file, bytes).unwrap();
            assert_eq!(certificates(file.path()).unwrap().len(), 2);
            assert_eq!(private_key(file.path()).unwrap().secret_der(), [7; 3]);
        }
    }

    #[test]
    fn another_format_is_named_with_its_conversion() {
        let made = rcgen::generate_simple_self_signed(["ca.test".to_owned()]).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        let refusal = |bytes: &[u8]| {
            std::fs::write(&file, bytes).unwrap();
            private_key(file.path()).unwrap_err().message().to_owned()
        };

        let joined = made.cert.pem().trim_end().to_owned() + &made.signing_key.serialize_pem();
        assert!(refusal(joined.as_bytes()).contains("without a line break"));
        assert!(refusal(&made.signing_key.serialize_der()).contains("`openssl pkey -inform der"));

        std::fs::write(&file, made.cert.der()).unwrap();
        let error = certificates(file.path()).unwrap_err();
        assert!(error.message().contains("`openssl x509 -inform der"));
    }

    #[test]
    fn a_chain_needs_line_breaks_between_its_certificates() {
        let block = "-----BEGIN CERTIFICATE-----\nBwcH\n-----END CERTIFICATE-----";
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, block.repeat(2)).unwrap();
        let error = chain(file.path()).unwrap_err();
        assert!(error.message().contains("without a line break"));
        std::fs::write(&file, format!("{block}\n{block}\n")).unwrap();
        assert_eq!(chain(file.path()).unwrap().len(), 2);
    }
}
