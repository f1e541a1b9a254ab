//! The seals that a node opens without a person, as `node.toml` names them.

use std::path::PathBuf;
use std::time::Duration;

use envelope::secret::SecretKey;
use kms_server_state::SealKind;

use super::{FileSeal, SealError, SealSecret, TokenSettings};

/// A node's automatic seals. All calls block.
#[derive(Clone, Debug, Default)]
pub struct SealSettings {
    /// The file seal. The same path with `.new` appended is its successor during a rotation.
    pub file: Option<PathBuf>,
    /// The token of PKCS#11 seals.
    pub pkcs11: Option<TokenSettings>,
}

impl SealSettings {
    /// The same seals, with another limit on the wait for the token.
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        let pkcs11 = self.pkcs11.clone();
        Self {
            file: self.file.clone(),
            pkcs11: pkcs11.map(|token| TokenSettings { timeout, ..token }),
        }
    }

    /// As [`Self::first_secret`], for a caller that asks only once and serves nobody meanwhile.
    pub fn wait_for_secret(&self, seals: &[(String, SealKind)]) -> Result<SealSecret, SealError> {
        self.with_timeout(Duration::from_secs(120))
            .first_secret(seals)
    }

    /// Reads the secret of the first of `seals`, by name and kind, that can be opened here. Files
    /// come first, since a token may be slow.
    ///
    /// # Errors
    /// The last reason why a seal could not be used.
    pub fn first_secret(&self, seals: &[(String, SealKind)]) -> Result<SealSecret, SealError> {
        let mut failure = SealError::NotConfigured;
        let (files, others) = seals
            .iter()
            .partition::<Vec<_>, _>(|it| it.1 == SealKind::File);
        for (name, kind) in files.into_iter().chain(others) {
            match self.secret(name, kind) {
                Ok(secret) => return Ok(secret),
                Err(SealError::NotConfigured) => {}
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Reads the secret of one seal.
    ///
    /// # Errors
    /// Its file or token is missing, or has another secret.
    pub fn secret(&self, name: &str, kind: &SealKind) -> Result<SealSecret, SealError> {
        let secret = match kind {
            SealKind::File => match self.next_file().filter(|next| next.name() == name) {
                Some(next) => next,
                None => self.current_file()?,
            },
            SealKind::Pkcs11 {
                key_label,
                ciphertext,
            } => SealSecret::of_token(self.token()?.decrypt(key_label, ciphertext)?),
            SealKind::Shares { .. } => return Err(SealError::NotConfigured),
        };
        if secret.name() == name {
            Ok(secret)
        } else {
            Err(SealError::NoneFits { tried: 1, wraps: 1 })
        }
    }

    /// The secrets in the file and in its successor, as far as they can be read.
    pub fn file_secrets(&self) -> Vec<SealSecret> {
        self.current_file()
            .ok()
            .into_iter()
            .chain(self.next_file())
            .collect()
    }

    /// The secret of a new file seal: the successor if there is one, else the file itself.
    pub fn new_file_secret(&self) -> Result<SealSecret, SealError> {
        let next = self.next_path().filter(|next| next.exists());
        let path = next.or_else(|| self.file.clone());
        FileSeal::open_new(&path.ok_or(SealError::NotConfigured)?)?.secret()
    }

    /// Makes the secret of a new PKCS#11 seal, and lets the token encrypt it.
    pub fn new_token_secret(&self, key_label: &str) -> Result<(SealSecret, SealKind), SealError> {
        let key = SecretKey::generate();
        let kind = SealKind::Pkcs11 {
            key_label: key_label.to_owned(),
            ciphertext: self.token()?.encrypt(key_label, &key)?,
        };
        Ok((SealSecret::of_token(key), kind))
    }

    fn current_file(&self) -> Result<SealSecret, SealError> {
        FileSeal::open(self.file.as_ref().ok_or(SealError::NotConfigured)?)?.secret()
    }

    fn next_file(&self) -> Option<SealSecret> {
        FileSeal::open(&self.next_path()?).ok()?.secret().ok()
    }

    fn next_path(&self) -> Option<PathBuf> {
        self.file
            .as_ref()
            .map(|path| path.with_added_extension("new"))
    }

    fn token(&self) -> Result<&TokenSettings, SealError> {
        self.pkcs11.as_ref().ok_or(SealError::NotConfigured)
    }
}
