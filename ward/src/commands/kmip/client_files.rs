//! The files of `ward kmip client add --out`, for a client that makes no certificate itself.

use std::path::{Path, PathBuf};

use kms_client::Client;
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, KeyPair, KeyUsagePurpose};
use zeroize::Zeroizing;

use super::certificate::trusted;
use crate::error::{Failure, Reason};
use crate::layout::make_private;
use crate::output::print_note;

/// Writes them, and returns the path of the certificate. A key that is there stays: the command is
/// repeated after an approval, and the client may be using it.
pub(super) async fn prepare(client: &Client, name: &str, dir: &Path) -> Result<PathBuf, Failure> {
    let authority = trusted(client).await?;
    make_private(dir)?;
    let write = |file: &str, text: &str| {
        let path = dir.join(file);
        sys::file::write_atomic_as_caller(&path, text.as_bytes(), 0o600)
            .map_err(|error| Failure::io(format!("cannot write {}", path.display()), &error))
    };

    let certificate = dir.join(CERTIFICATE);
    match [CERTIFICATE, KEY].map(|file| dir.join(file).exists()) {
        [true, true] => {}
        [false, false] => {
            let made = generate(name).map_err(|error| Failure::with_reason("INTERNAL", &error))?;
            write(KEY, &made.key)?;
            write(CERTIFICATE, &made.certificate)?;
        }
        [true, false] | [false, true] => {
            let sentence = format!(
                "{} has only one of {CERTIFICATE} and {KEY}; name another folder",
                dir.display()
            );
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }
    }
    write(AUTHORITY, &authority)?;
    Ok(certificate)
}

pub(super) fn print_use(dir: &Path) {
    print_note(format_args!(
        "Give the client {CERTIFICATE} and {KEY} from {}, and let it trust {AUTHORITY}.",
        dir.display()
    ));
}

/// In PEM.
struct Generated {
    certificate: String,
    key: Zeroizing<String>,
}

/// It signs itself and has no practical end, since Ward reads only its key.
fn generate(name: &str) -> Result<Generated, rcgen::Error> {
    let key = KeyPair::generate()?;
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];

    Ok(Generated {
        certificate: parameters.self_signed(&key)?.pem(),
        key: Zeroizing::new(key.serialize_pem()),
    })
}

const CERTIFICATE: &str = "client.pem";
const KEY: &str = "client.key";
const AUTHORITY: &str = "ca.pem";
