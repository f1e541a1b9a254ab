//! Why a file of certificates or a key is no usable PEM, and how to convert it. Every reader of
//! such a file uses these sentences. None quotes the file, which may have a key.

use std::fmt;

/// A format that is often given in place of PEM. Its text follows the file's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PemProblem {
    Pkcs12,
    DerCertificate,
    DerKey,
    DerPkcs7,
    PemPkcs7,
    EncryptedKey,
    /// A block begins on the last line of another, as when files without a last line feed are
    /// joined.
    Joined,
}

impl PemProblem {
    /// Recognises the format of a file; `None` for usable PEM, and for what is unknown.
    #[must_use]
    pub fn of(bytes: &[u8]) -> Option<Self> {
        Self::of_der(bytes).or_else(|| Self::of_text(bytes))
    }

    /// Only the formats that are not text.
    #[must_use]
    pub fn of_der(bytes: &[u8]) -> Option<Self> {
        let (SEQUENCE, fields, _) = element(bytes)? else {
            return None;
        };

        match element(fields)? {
            (INTEGER, [3], _) => Some(Self::Pkcs12),
            (INTEGER, [0 | 1], _) => Some(Self::DerKey),
            (OBJECT_IDENTIFIER, ..) => Some(Self::DerPkcs7),
            // An encrypted key has its algorithm, and then its ciphertext.
            (SEQUENCE, _, [OCTET_STRING, ..]) => Some(Self::DerKey),
            (SEQUENCE, _, [SEQUENCE, ..]) => Some(Self::DerCertificate),
            _ => None,
        }
    }

    fn of_text(bytes: &[u8]) -> Option<Self> {
        let has =
            |text: &[u8], part: &str| text.windows(part.len()).any(|it| it == part.as_bytes());
        let mut lines = bytes.split(|byte| matches!(byte, b'\r' | b'\n'));

        if lines.any(|line| has(line, "-----END") && has(line, "-----BEGIN")) {
            Some(Self::Joined)
        } else if has(bytes, "-----BEGIN PKCS7") {
            Some(Self::PemPkcs7)
        } else if has(bytes, "-----BEGIN ENCRYPTED") || has(bytes, "Proc-Type: 4,ENCRYPTED") {
            Some(Self::EncryptedKey)
        } else {
            None
        }
    }
}

impl fmt::Display for PemProblem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Pkcs12 => {
                "is PKCS#12 (.pfx, .p12): extract its certificates with `openssl pkcs12 -in FILE \
                 -nokeys -out cert.pem`, and its key with `openssl pkcs12 -in FILE -nocerts -nodes \
                 -out key.pem`"
            }
            Self::DerCertificate => {
                "is a certificate in DER: convert it with `openssl x509 -inform der -in FILE -out \
                 cert.pem`"
            }
            Self::DerKey => {
                "is a private key in DER: convert it with `openssl pkey -inform der -in FILE -out \
                 key.pem`"
            }
            Self::DerPkcs7 => {
                "is PKCS#7 (.p7b) in DER: convert it with `openssl pkcs7 -inform der -in FILE \
                 -print_certs -out cert.pem`"
            }
            Self::PemPkcs7 => {
                "is PKCS#7 (.p7b): convert it with `openssl pkcs7 -in FILE -print_certs -out \
                 cert.pem`"
            }
            Self::EncryptedKey => {
                "has an encrypted private key: decrypt it with `openssl pkey -in FILE -out key.pem`"
            }
            Self::Joined => {
                "has PEM blocks that are joined without a line break: begin each `-----BEGIN` on a \
                 new line"
            }
        })
    }
}

/// The tag of the first element of BER, its content, and what follows it.
fn element(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (&[tag, first], rest) = bytes.split_first_chunk()?;
    let (length, rest) = match first {
        ..0x80 => (usize::from(first), rest),
        // An indefinite length, as Windows and Java write it.
        0x80 => (rest.len(), rest),
        0x81..=0x84 => {
            let (digits, rest) = rest.split_at_checked(usize::from(first - 0x80))?;
            let length = digits.iter().fold(0, |sum, it| sum << 8 | usize::from(*it));
            (length, rest)
        }
        _ => return None,
    };

    let (content, behind) = rest.split_at_checked(length)?;
    Some((tag, content, behind))
}

const INTEGER: u8 = 0x02;
const OCTET_STRING: u8 = 0x04;
const OBJECT_IDENTIFIER: u8 = 0x06;
const SEQUENCE: u8 = 0x30;

#[cfg(test)]
mod tests {
    use super::PemProblem::*;
    use super::*;

    #[test]
    fn a_format_is_recognised_by_its_beginning() {
        let cases: [(&[u8], _); 10] = [
            (b"\x30\x82\x00\x03\x02\x01\x03", Some(Pkcs12)),
            (b"\x30\x80\x02\x01\x03\x30\x80", Some(Pkcs12)),
            (b"\x30\x03\x02\x01\x00", Some(DerKey)),
            (b"\x30\x04\x30\x00\x04\x00", Some(DerKey)),
            (b"\x30\x04\x30\x00\x30\x00", Some(DerCertificate)),
            (b"\x30\x03\x06\x01\x2a", Some(DerPkcs7)),
            (b"-----END A----------BEGIN B-----", Some(Joined)),
            (b"-----END A-----\r-----BEGIN B-----", None),
            (b"\x30\x84\xff\xff\xff\xff\x02", None),
            (b"0 is text", None),
        ];
        for (bytes, expected) in cases {
            assert_eq!(PemProblem::of(bytes), expected, "{bytes:?}");
        }
    }
}
