//! The file seal: a 32-byte secret in a file that only the node's user can read. This is the
//! weakest seal: whoever copies the file and a node's disk has the keys.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use envelope::secret::SecretKey;

use super::{SealError, SealSecret};

/// A seal whose secret is a file. The secret is read for each use and dropped after it.
#[derive(Clone, Debug)]
pub struct FileSeal {
    path: PathBuf,
}

impl FileSeal {
    /// Makes a new secret at `path`, mode 0600.
    ///
    /// # Errors
    /// [`SealError::Exists`] where a file is: overwriting a secret loses a cluster.
    pub fn create(path: &Path) -> Result<Self, SealError> {
        let seal = Self {
            path: path.to_owned(),
        };
        let exists = path.try_exists().map_err(|source| seal.failed(source))?;
        if exists {
            return Err(SealError::Exists {
                path: path.to_owned(),
            });
        }
        sys::file::write_atomic(path, SecretKey::generate().expose(), MODE)
            .map_err(|source| seal.failed(source))?;
        Ok(seal)
    }

    /// Uses the secret at `path`, after checking that it is one and that nobody else may read it.
    ///
    /// # Errors
    /// The file is missing, readable by others, or no secret.
    pub fn open(path: &Path) -> Result<Self, SealError> {
        let seal = Self {
            path: path.to_owned(),
        };
        seal.read()?;
        Ok(seal)
    }

    /// As [`open`](Self::open), for a new cluster: a secret from an operator must be random. An
    /// existing cluster may continue to use digits.
    ///
    /// # Errors
    /// As [`open`](Self::open), and for hexadecimal digits.
    pub fn open_new(path: &Path) -> Result<Self, SealError> {
        let seal = Self::open(path)?;
        if seal.has_digits()? {
            Err(SealError::Digits { path: seal.path })
        } else {
            Ok(seal)
        }
    }

    /// Whether the secret is digits that were written out, and no random bytes.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub fn has_digits(&self) -> Result<bool, SealError> {
        Ok(self.read()?.expose().iter().all(u8::is_ascii_hexdigit))
    }

    /// Reads the secret.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub fn secret(&self) -> Result<SealSecret, SealError> {
        self.read().map(SealSecret::of_file)
    }

    /// Mode and length are those of the open file, not of a name that may move.
    fn read(&self) -> Result<SecretKey, SealError> {
        let failed = |source| self.failed(source);
        let mut file = File::open(&self.path).map_err(failed)?;
        let metadata = file.metadata().map_err(failed)?;
        let mode = metadata.mode() & 0o7777;
        if mode & 0o077 != 0 {
            return Err(SealError::Mode {
                path: self.path.clone(),
                mode,
            });
        }
        let bytes = metadata.len();
        if !metadata.is_file() || bytes != SecretKey::BYTES as u64 {
            return Err(SealError::Length {
                path: self.path.clone(),
                bytes,
            });
        }
        let mut secret = zeroize::Zeroizing::new([0; SecretKey::BYTES]);
        file.read_exact(secret.as_mut_slice()).map_err(failed)?;
        SecretKey::from_slice(secret.as_slice()).map_err(|_| SealError::Length {
            path: self.path.clone(),
            bytes,
        })
    }

    fn failed(&self, source: io::Error) -> SealError {
        SealError::File {
            path: self.path.clone(),
            source,
        }
    }
}

const MODE: u32 = 0o600;

#[cfg(test)]
mod tests {
    use std::fs::Permissions;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_secret_is_private_whole_and_never_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("root");
        FileSeal::create(&path).unwrap();
        let mode = std::fs::metadata(&path).unwrap().permissions().mode();
        assert_eq!(mode & 0o7777, 0o600);
        assert!(matches!(
            FileSeal::create(&path),
            Err(SealError::Exists { .. })
        ));

        std::fs::set_permissions(&path, Permissions::from_mode(0o640)).unwrap();
        assert!(matches!(
            FileSeal::open(&path),
            Err(SealError::Mode { mode: 0o640, .. })
        ));

        std::fs::set_permissions(&path, Permissions::from_mode(0o600)).unwrap();
        std::fs::write(&path, [7; 31]).unwrap();
        assert!(matches!(
            FileSeal::open(&path),
            Err(SealError::Length { bytes: 31, .. })
        ));

        std::fs::remove_file(&path).unwrap();
        assert!(matches!(FileSeal::open(&path), Err(SealError::File { .. })));
    }
}
