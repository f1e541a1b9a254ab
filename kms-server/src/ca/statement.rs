//! What the authority signs other than certificates.

use envelope::signature::{self, Algorithm};
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;

/// The purpose of a signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Statement {
    /// The manifest of a backup.
    Backup,
    /// The certificate of a destruction.
    Destruction,
}

impl Statement {
    /// Whether the authority with this certificate, DER, has signed `text` for this purpose.
    #[must_use]
    pub fn is_signed(self, certificate: &[u8], text: &[u8], signed: &[u8]) -> bool {
        X509Certificate::from_der(certificate).is_ok_and(|(_, certificate)| {
            let public_key = certificate.public_key().raw;
            signature::verify(
                Algorithm::EcdsaP256,
                public_key,
                &self.message(text),
                signed,
            )
            .is_ok()
        })
    }

    pub(super) fn message(self, text: &[u8]) -> Vec<u8> {
        let purpose: &[u8] = match self {
            Self::Backup => b"ward/backup/v1\0",
            Self::Destruction => b"ward/destruction/v1\0",
        };
        [purpose, text].concat()
    }
}
