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
    found.ok_or_else(|| missing(path, "certificate", &text))
}

/// Reads what a CA has issued, in the file's order: PEM, DER or PKCS#7.
///
/// # Errors
///
/// As [`certificates`].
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
    let text = Zeroizing::new(sys::text::without_byte_order_marks(&read_bytes(path)?));
    Ok(with_separate_blocks(&text))
}

/// Adds a line break where a block begins on the last line of another, as when files without a last
/// line feed are joined. The parser would skip that block.
fn with_separate_blocks(text: &[u8]) -> Zeroizing<Vec<u8>> {
    // It never grows, which would leave a copy of a key behind.
    let mut separate = Zeroizing::new(Vec::with_capacity(2 * text.len()));
    let mut line_has_end = false;

    for (at, byte) in text.iter().enumerate() {
        let rest = &text[at..];
        if matches!(byte, b'\r' | b'\n') {
            line_has_end = false;
        } else if rest.starts_with(b"-----END") {
            line_has_end = true;
        } else if line_has_end && rest.starts_with(b"-----BEGIN") {
            separate.push(b'\n');
            line_has_end = false;
        }
        separate.push(*byte);
    }
    separate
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

        assert!(refusal(&made.signing_key.serialize_der()).contains("`openssl pkey -inform der"));

        std::fs::write(&file, made.cert.der()).unwrap();
        let error = certificates(file.path()).unwrap_err();
        assert!(error.message().contains("`openssl x509 -inform der"));
    }

    #[test]
    fn blocks_that_are_joined_without_a_line_break_are_all_read() {
        let block = |kind| format!("-----BEGIN {kind}-----\nBwcH\n-----END {kind}-----");
        let blocks = ["CERTIFICATE", "CERTIFICATE", "PRIVATE KEY", "CERTIFICATE"].map(block);
        let file = tempfile::NamedTempFile::new().unwrap();

        for between in ["", " ", "\u{feff}", "\n"] {
            std::fs::write(&file, blocks.join(between)).unwrap();
            assert_eq!(certificates(file.path()).unwrap().len(), 3, "{between:?}");
            assert_eq!(chain(file.path()).unwrap().len(), 3, "{between:?}");
            assert_eq!(private_key(file.path()).unwrap().secret_der(), [7; 3]);
        }
    }

    #[test]
    fn a_block_that_is_commented_out_stays_so() {
        let text = b"-----END A-----\n# -----BEGIN B-----\n";
        assert_eq!(*with_separate_blocks(text), text);
    }
}
