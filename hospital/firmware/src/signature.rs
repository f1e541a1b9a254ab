//! A detached signature of an image, or of a list of digests that has the image's.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use common::error::Error;
use common::reason::Reason;
use ring::digest::{Algorithm, Context, SHA256, SHA384, digest};
use serde_json::Value;

use crate::cms::{self, Signer};
use crate::image_file::ImageFile;
use crate::key::{PublicKey, pem_contents};

pub struct Signature {
    /// Without its PEM, base64 or JSON.
    bytes: Vec<u8>,
    signers: Vec<Signer>,
    /// The `SHA256SUMS` that is signed in the image's place, or empty.
    pub(super) checksums: String,
}

impl Signature {
    /// Reads CMS as DER or PEM, a bare signature as bytes or base64, or a bundle of cosign.
    /// `checksums` is empty if the image itself is signed.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT`, also for CMS with SHA-1 or with its content.
    pub fn parse(file: &[u8], checksums: String) -> Result<Self, Error> {
        if file.starts_with(b"-----BEGIN PGP") {
            return Err(Error::invalid(
                "Ward does not verify OpenPGP; verify it with gpg, and approve the image with \
                 --sha256 and --evidence",
            ));
        }
        if file.starts_with(b"MIME-Version:") {
            return Err(Error::invalid(
                "this is S/MIME, which contains what it signs; Ward needs a detached signature, \
                 as `openssl cms -sign -binary -outform DER` writes it",
            ));
        }
        let bytes = decode_text(file).unwrap_or_else(|| file.to_vec());
        let signers = if cms::is_cms(&bytes) {
            cms::signers(&bytes)?
        } else if (64..=1_024).contains(&bytes.len()) {
            // A bare signature does not name its hash.
            let bare = |hash: &'static Algorithm| Signer {
                hash,
                attributes: None,
                value: bytes.clone(),
            };
            vec![bare(&SHA256), bare(&SHA384)]
        } else {
            return Err(Error::invalid(
                "this is no signature as `openssl cms -sign`, `openssl dgst -sign` or `cosign \
                 sign-blob` write it, or it is truncated",
            ));
        };
        Ok(Self {
            bytes,
            signers,
            checksums,
        })
    }

    /// As a document stores it; [`Self::parse`] reads that too.
    pub(super) fn encode(&self) -> String {
        STANDARD.encode(&self.bytes)
    }

    /// Whether the file's SHA-256 is not enough to verify it.
    pub(super) fn needs_file(&self) -> bool {
        let has_sha256 = |signer: &Signer| signer.attributes.is_some() && *signer.hash == SHA256;
        self.checksums.is_empty() && !self.signers.iter().all(has_sha256)
    }

    /// The positions of the keys that have signed the file with this SHA-256.
    ///
    /// # Errors
    ///
    /// `VERIFY_FAILED` where it is evident that another file was signed.
    pub(super) fn verify(
        &self,
        sha256: &str,
        file: Option<&ImageFile>,
        keys: &[&PublicKey],
    ) -> Result<Vec<usize>, Error> {
        if !self.checksums.is_empty() && !has_digest(&self.checksums, sha256) {
            let message = "no line of the checksums, except perhaps a comment, has the SHA-256 of \
                           this file: the list is of other files or of another hash, or the file \
                           is changed or truncated";
            return Err(Error::new(Reason::VerifyFailed, message));
        }
        let needs_content = self.signers.iter().any(|it| it.attributes.is_none());
        let content = needs_content.then(|| self.content(file)).transpose()?;
        if content.as_deref().is_some_and(cms::is_signed_attributes) {
            let message = "this file is a part of a CMS signature, and no image";
            return Err(Error::new(Reason::VerifyFailed, message));
        }
        let mut signed: Vec<(&Signer, &[u8])> = Vec::new();
        for signer in &self.signers {
            match &signer.attributes {
                None => signed.push((signer, content.as_deref().unwrap_or_default())),
                Some(attributes) => {
                    let actual = self.content_digest(sha256, file, signer.hash)?;
                    if hex::encode(&attributes.content_digest) == actual {
                        signed.push((signer, attributes.der.as_slice()));
                    }
                }
            }
        }
        if signed.is_empty() {
            let signed = self.signed_name();
            let message = format!(
                "the signature is of other bytes: it is of another file (name a signed list with \
                 --checksums), `openssl cms -sign` lacked -binary, or {signed} is changed or \
                 truncated"
            );
            return Err(Error::new(Reason::VerifyFailed, message));
        }
        let has_signed = |position: &usize| {
            let key = keys[*position];
            let mut all = signed.iter();
            all.any(|(signer, message)| key.verifies(signer.hash, message, &signer.value))
        };
        Ok((0..keys.len()).filter(has_signed).collect())
    }

    /// The error if [`Self::verify`] finds no key, with the causes that Ward cannot distinguish.
    pub(super) fn unverified(&self) -> Error {
        let mut message = "no trusted key verifies this signature: the vendor's key needs `ward \
            firmware trust`, or the signature uses RSA-PSS with a salt length other than that of \
            its hash (openssl needs rsa_pss_saltlen:digest)"
            .to_owned();
        // Attributes name the hash, and their digest has matched.
        if self.signers.iter().any(|it| it.attributes.is_none()) {
            message += &format!(
                ", or another hash than SHA-256 or SHA-384, such as SHA-1, or `openssl cms -sign` \
                 lacked -binary, or {} is changed",
                self.signed_name()
            );
        }
        Error::new(Reason::VerifyFailed, message)
    }

    fn signed_name(&self) -> &'static str {
        if self.checksums.is_empty() {
            "the file"
        } else {
            "the list"
        }
    }

    /// All that is signed: `ring` verifies no digest that was made elsewhere.
    fn content(&self, file: Option<&ImageFile>) -> Result<Cow<'_, [u8]>, Error> {
        if !self.checksums.is_empty() {
            return Ok(Cow::Borrowed(self.checksums.as_bytes()));
        }
        let file = file.ok_or_else(no_file)?;
        let mut content = Vec::new();
        if file.size_bytes > IN_MEMORY_BYTES_MAX
            || content.try_reserve_exact(file.size_bytes as usize).is_err()
        {
            return Err(Error::invalid(
                "this kind of signature is verified in memory, for at most 1 GiB; use CMS with \
                 signed attributes, or a signed SHA256SUMS",
            ));
        }
        file.read(|chunk| {
            content.extend_from_slice(chunk);
            Ok(())
        })?;
        Ok(Cow::Owned(content))
    }

    /// In lower-case hex.
    fn content_digest(
        &self,
        sha256: &str,
        file: Option<&ImageFile>,
        hash: &'static Algorithm,
    ) -> Result<String, Error> {
        if !self.checksums.is_empty() {
            return Ok(hex::encode(digest(hash, self.checksums.as_bytes())));
        }
        if *hash == SHA256 {
            return Ok(sha256.to_owned());
        }
        let mut context = Context::new(hash);
        file.ok_or_else(no_file)?.read(|chunk| {
            context.update(chunk);
            Ok(())
        })?;
        Ok(hex::encode(context.finish()))
    }
}

fn no_file() -> Error {
    Error::invalid("this signature cannot be verified without the file")
}

/// The bytes in PEM, in base64, or in either format of cosign's bundles.
fn decode_text(file: &[u8]) -> Option<Vec<u8>> {
    let text = str::from_utf8(file).ok()?;
    if text.contains("-----BEGIN ") && !text.starts_with('{') {
        return pem_contents(file);
    }
    let bundle: Value = serde_json::from_str(text).unwrap_or_default();
    let former = bundle["base64Signature"].as_str();
    let text = former
        .or(bundle["messageSignature"]["signature"].as_str())
        .unwrap_or(text);
    STANDARD
        .decode(text.split_whitespace().collect::<String>())
        .ok()
}

/// Whether it is a whole term of any line but a comment, which may name a withdrawn image.
fn has_digest(checksums: &str, sha256: &str) -> bool {
    let lines = checksums.trim_start_matches('\u{feff}').lines();
    lines
        .filter(|line| !line.trim_start().starts_with('#'))
        .flat_map(|line| line.split(|letter: char| !letter.is_ascii_alphanumeric()))
        .any(|term| !term.is_empty() && term.eq_ignore_ascii_case(sha256))
}

const IN_MEMORY_BYTES_MAX: u64 = 1 << 30;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_counts_as_a_whole_term_outside_comments() {
        for list in [
            "00  a.bin\r\nAB *b.bin\r\n",
            "SHA256 (b.bin) = ab\n",
            "SHA2-256(b.bin)= ab\n",
            "b.bin ab\n",
            "\u{feff}ab  b.bin\n",
            "\r\nAlgorithm : SHA256\r\nHash      : AB\r\nPath      : C:/b.bin\r\n",
        ] {
            assert!(has_digest(list, "ab"), "{list}");
        }
        assert!(!has_digest("\u{feff}# ab\nabc  c.bin\n0ab\n # ab\n", "ab"));
    }
}
