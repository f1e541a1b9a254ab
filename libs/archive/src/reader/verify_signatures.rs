//! Checks what the gateway had signed of its closed segments: that each is, to the byte, what it
//! was when it was closed.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::future::Future;
use std::io::{self, Read};

use common::error::Result;
use common::reason::Reason;
use common::signature::{KeyType, PublicKey};
use envelope::id::KeyVersion;
use envelope::segment::{SegmentStatement, Series, SignedStatement, signature_name};
use envelope::signature::{Algorithm, verify};

use super::Archive;
use super::deletions::was_deleted;
use super::location::unreadable;
use super::scan::survey_of;
use super::series::newest_of_each;

/// The source of the public keys. The caller determines which key is expected, never the signature.
pub trait PublicKeySource {
    /// The public key of this version of the key that is expected, or of its primary.
    fn public_key(
        &self,
        version: Option<KeyVersion>,
    ) -> impl Future<Output = Result<PublicKey>> + Send;
}

/// What a check of signatures found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SignatureReport {
    /// Segments that are what was signed.
    pub good: u64,
    /// Closed segments without a signature.
    pub missing: Vec<u64>,
    /// Segments that are not what was signed, or whose signature is damaged or of another key.
    pub wrong: Vec<u64>,
}

/// What a segment is to its signature.
enum Checked {
    Good,
    Missing,
    Wrong,
}

impl SignatureReport {
    /// Whether every closed segment is what was signed.
    #[must_use]
    pub fn are_sound(&self) -> bool {
        self.missing.is_empty() && self.wrong.is_empty()
    }
}

impl Archive {
    /// Reads every closed segment and compares it with what was signed of it. The newest one of
    /// a series needs a signature once the ledger has it.
    ///
    /// # Errors
    ///
    /// `STORAGE` when a file cannot be read; what the KMS answers for a public key, such as
    /// `KEY_NOT_FOUND` where there is no such key.
    pub async fn verify_signatures(&self, keys: &impl PublicKeySource) -> Result<SignatureReport> {
        let mut found = SignatureReport::default();
        let primary = keys.public_key(None).await?;
        let mut known = BTreeMap::from([(primary.key_version, Some(primary))]);
        let segments = self.files.segments()?;
        let newest = newest_of_each(&segments);
        let has_ledger = self.id()?.is_some();
        let unclosed = self.unclosed_segments()?;

        for sequence in segments {
            let is_newest = newest.get(&Series::of(sequence)) == Some(&sequence);
            let may_be_open = is_newest && (!has_ledger || unclosed.contains(&sequence));

            let checked = self.check_signature(sequence, keys, &mut known).await;
            // The gateway may have deleted it since the folder was listed.
            if !matches!(checked, Ok(Checked::Good)) && was_deleted(&self.files, sequence)? {
                continue;
            }
            match checked? {
                Checked::Good => found.good += 1,
                Checked::Missing if may_be_open => {}
                Checked::Missing => found.missing.push(sequence),
                Checked::Wrong => found.wrong.push(sequence),
            }
        }
        Ok(found)
    }

    /// Compares one segment with what was signed of it. `known` are the public keys so far.
    async fn check_signature(
        &self,
        sequence: u64,
        keys: &impl PublicKeySource,
        known: &mut BTreeMap<KeyVersion, Option<PublicKey>>,
    ) -> Result<Checked> {
        let Some(bytes) = self.read_signature(sequence)? else {
            return Ok(Checked::Missing);
        };
        let signed = SignedStatement::decode(&bytes).ok();
        let Some(signed) = signed.filter(|it| it.statement.sequence == sequence) else {
            return Ok(Checked::Wrong);
        };

        let version = signed.key_version;
        if let Entry::Vacant(unknown) = known.entry(version) {
            let key = match keys.public_key(Some(version)).await {
                Ok(key) => Some(key),
                // The key is there, and has no such version: it was another that signed.
                Err(error) if error.reason() == Reason::KeyNotFound => None,
                Err(error) => return Err(error),
            };
            unknown.insert(key);
        }
        let key = known.get(&version).and_then(Option::as_ref);
        let is_good =
            key.is_some_and(|key| is_signed_by(&signed, key)) && self.is_as_signed(&signed)?;
        Ok(if is_good {
            Checked::Good
        } else {
            Checked::Wrong
        })
    }

    /// The file with a segment's signature, if there is one.
    fn read_signature(&self, sequence: u64) -> Result<Option<Vec<u8>>> {
        let name = signature_name(sequence);
        let mut bytes = Vec::new();
        let read = self.files.open(&name).and_then(|file| {
            let mut file = file.whole().take(SIGNATURE_BYTES_MAX);
            file.read_to_end(&mut bytes)
        });
        match read {
            Ok(_) => Ok(Some(bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(unreadable(&self.files.path(&name), error)),
        }
    }

    fn is_as_signed(&self, signed: &SignedStatement) -> Result<bool> {
        let sequence = signed.statement.sequence;
        match survey_of(&self.files, sequence, None) {
            Ok(found) => Ok(found.damaged_at.is_none()
                && SegmentStatement::of(sequence, &found.summary) == signed.statement),
            Err(error) if NOT_SIGNED.contains(&error.kind()) => Ok(false),
            Err(error) => {
                let path = self.files.path(&envelope::segment::segment_name(sequence));
                Err(unreadable(&path, error))
            }
        }
    }
}

/// A segment that is lost, or none any more, is not what was signed.
const NOT_SIGNED: [io::ErrorKind; 2] = [io::ErrorKind::InvalidData, io::ErrorKind::NotFound];

/// No signature's file is longer: docs/reference/formats.md.
const SIGNATURE_BYTES_MAX: u64 = 1_024;

fn is_signed_by(signed: &SignedStatement, key: &PublicKey) -> bool {
    // The signature does not cover these two.
    if signed.key_id != key.key_id || signed.key_version != key.key_version {
        return false;
    }

    let algorithm = match key.key_type {
        KeyType::Ed25519 => Algorithm::Ed25519,
        KeyType::EcdsaP256 => Algorithm::EcdsaP256,
        KeyType::Aes256Gcm | KeyType::HmacSha256 => return false,
    };
    let message = signed.statement.message();
    verify(algorithm, &key.der, &message, &signed.signature).is_ok()
}
