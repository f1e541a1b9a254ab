//! Key material from outside the cluster: a key pair for one import, and what was sealed to it.

use envelope::id::{KeyId, KeyVersion};
use envelope::secret::{SecretBytes, SecretKey};
use envelope::{FormatError, hpke, import, signature};

use super::material::KeyMaterial;
use super::{CryptoEngine, CryptoError, NewVersion};
use crate::state::{ImportId, ImportRecord, KeyType, RecordPath, sealed_type};

/// The key pair of one import, ready for a command.
pub struct NewImport {
    /// The sealed record of the private half.
    pub sealed: Vec<u8>,
    /// The public half.
    pub public_key: [u8; hpke::PUBLIC_KEY_BYTES],
}

/// Material that was opened and is sealed again, ready for a command.
pub struct ImportedVersion {
    /// The first version of the key.
    pub version: NewVersion,
    /// Identifies the material among all imports.
    pub fingerprint: [u8; 32],
}

impl CryptoEngine {
    /// Makes the key pair of an import.
    ///
    /// # Errors
    /// [`CryptoError::Sealed`].
    pub fn new_import(&self, id: &ImportId, created_ms: u64) -> Result<NewImport, CryptoError> {
        let private = SecretKey::generate();
        Ok(NewImport {
            sealed: self.seal_record(&RecordPath::import(id), 1, created_ms, private.expose())?,
            public_key: hpke::public_key(&private),
        })
    }

    /// Opens what was sealed for an import and seals it as the first version of its key. The
    /// material is in clear in here, and nowhere else.
    ///
    /// # Errors
    /// [`CryptoError::OpenFailed`] for what was sealed for something else;
    /// [`CryptoError::Format`] for what is no material of the type.
    pub fn import(
        &self,
        import: &ImportRecord,
        wrapped: &[u8],
        key_id: KeyId,
        created_ms: u64,
    ) -> Result<ImportedVersion, CryptoError> {
        let ring = self.ring()?;
        let name = &import.name;
        let key_type = import.key_type;
        let private = self.open_record(&RecordPath::import(&import.import_id), &import.sealed)?;
        let private = SecretKey::from_slice(private.expose()).map_err(CryptoError::Format)?;
        let sealed_as = sealed_type(key_type);
        let info = import::info(&ring.cluster(), &import.import_id, sealed_as, name);
        let opened = hpke::open(&private, &info, wrapped)?;
        let material = parse(key_type, opened).map_err(CryptoError::Format)?;
        let path = RecordPath::key_version(key_type, key_id, KeyVersion(1), name);
        Ok(ImportedVersion {
            fingerprint: ring.fingerprint(key_type, material.plaintext()),
            version: NewVersion {
                sealed: self.seal_record(&path, 1, created_ms, material.plaintext())?,
                public_key: material.public_key().map_err(CryptoError::Format)?,
            },
        })
    }
}

/// Reads material in the formats of other programs.
fn parse(key_type: KeyType, opened: SecretBytes) -> Result<KeyMaterial, FormatError> {
    let plaintext = match key_type.algorithm() {
        Some(algorithm) => signature::import(algorithm, opened.expose())?,
        None => opened,
    };
    KeyMaterial::parse(key_type, plaintext)
}
