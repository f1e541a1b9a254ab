//! A detached signature of an image, or of a list of digests that has the image's.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use common::error::Error;
use common::reason::Reason;
use ring::digest::{Algorithm, SHA256, SHA384, SHA512, digest};
use serde_json::Value;

use crate::chain::signers_below;
use crate::checksums::{Checksums, encodings};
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
            vec![bare(&SHA256), bare(&SHA384), bare(&SHA512)]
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
    pub(super) fn needs_file(&self, sha256: &str) -> bool {
        if let Some(list) = self.list() {
            return list.needs_file(sha256);
        }
        let has_sha256 = |signer: &Signer| signer.attributes.is_some() && *signer.hash == SHA256;
        !self.signers.iter().all(has_sha256)
    }

    /// The list that is signed in the image's place.
    pub(super) fn list(&self) -> Option<Checksums> {
        (!self.checksums.is_empty()).then(|| Checksums::parse(&self.checksums))
    }

    /// The positions of the keys that have signed the file with this SHA-256, or certified its
    /// signer.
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
        if let Some(list) = self.list() {
            list.check(sha256, file)?;
        }

        let needs_content = self.signers.iter().any(|it| it.attributes.is_none());
        let contents = if needs_content {
            self.contents(file)?
        } else {
            Vec::new()
        };
        if contents.iter().any(|it| cms::is_signed_attributes(it)) {
            let message = "this file is a part of a CMS signature, and no image";
            return Err(Error::new(Reason::VerifyFailed, message));
        }
        let mut signed: Vec<(&Signer, &[u8])> = Vec::new();
        for signer in &self.signers {
            match &signer.attributes {
                None => signed.extend(contents.iter().map(|it| (signer, it.as_slice()))),
                Some(attributes) => {
                    let actual = self.content_digests(sha256, file, signer.hash)?;
                    if actual.contains(&hex::encode(&attributes.content_digest)) {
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

        let has_signed = |key: &PublicKey| {
            let mut all = signed.iter();
            all.any(|(signer, message)| key.verifies(signer.hash, message, &signer.value))
        };
        let certificates = cms::certificates(&self.bytes);
        let is_verified = |position: &usize| {
            let key = keys[*position];
            has_signed(key) || signers_below(key, &certificates).iter().any(has_signed)
        };
        Ok((0..keys.len()).filter(is_verified).collect())
    }

    /// The error if [`Self::verify`] finds no key, with the causes that Ward cannot distinguish.
    pub(super) fn unverified(&self) -> Error {
        let mut message = "no trusted key verifies this signature: the signer needs `ward \
            firmware trust` (its CA is enough only for CMS that includes the certificates below \
            it, if they permit code signing), or the signature uses ECDSA with SHA-512"
            .to_owned();
        // Attributes name the hash, and their digest has matched.
        if self.signers.iter().any(|it| it.attributes.is_none()) {
            message += &format!(
                ", or a hash such as SHA-1, or `openssl cms -sign` lacked -binary, or {} is \
                 changed",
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

    /// Each form in which it may be signed: `ring` verifies no digest that was made elsewhere.
    fn contents(&self, file: Option<&ImageFile>) -> Result<Vec<Vec<u8>>, Error> {
        if !self.checksums.is_empty() {
            return Ok(encodings(&self.checksums));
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
        Ok(vec![content])
    }

    /// Of the same forms, in lower-case hex.
    fn content_digests(
        &self,
        sha256: &str,
        file: Option<&ImageFile>,
        hash: &'static Algorithm,
    ) -> Result<Vec<String>, Error> {
        if !self.checksums.is_empty() {
            let lists = encodings(&self.checksums).into_iter();
            return Ok(lists.map(|list| hex::encode(digest(hash, &list))).collect());
        }
        if *hash == SHA256 {
            return Ok(vec![sha256.to_owned()]);
        }
        Ok(vec![file.ok_or_else(no_file)?.digest(hash)?])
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

const IN_MEMORY_BYTES_MAX: u64 = 1 << 30;
