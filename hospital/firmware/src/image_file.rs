//! The file of an image. Every reading after the first proves that it has the same bytes.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use common::error::Error;
use common::reason::Reason;
use ring::digest::{Algorithm, Context, SHA256};

#[derive(Debug)]
pub struct ImageFile {
    path: PathBuf,
    digest: Vec<u8>,
    pub size_bytes: u64,
}

impl ImageFile {
    /// Hashes a file in constant memory.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for an empty file, and for what is no regular file.
    pub fn open(path: &Path) -> Result<Self, Error> {
        let metadata = path.metadata().map_err(|error| unreadable(path, &error))?;
        if !metadata.is_file() || metadata.len() == 0 {
            let message = format!("{} is empty, or no regular file", path.display());
            return Err(Error::invalid(message));
        }
        let (digest, size_bytes) = hash(path, u64::MAX, |_| Ok(()))?;
        Ok(Self {
            path: path.to_owned(),
            digest,
            size_bytes,
        })
    }

    /// In lower-case hex.
    #[must_use]
    pub fn sha256(&self) -> String {
        hex::encode(&self.digest)
    }

    /// Without its folder.
    pub(super) fn name(&self) -> String {
        let name = self.path.file_name().unwrap_or_default();
        name.to_string_lossy().into_owned()
    }

    /// In lower-case hex.
    pub(super) fn digest(&self, algorithm: &'static Algorithm) -> Result<String, Error> {
        if *algorithm == SHA256 {
            return Ok(self.sha256());
        }

        let mut context = Context::new(algorithm);
        self.read(|chunk| {
            context.update(chunk);
            Ok(())
        })?;
        Ok(hex::encode(context.finish()))
    }

    /// Passes its bytes to `consume`, whose result may be used only after this has succeeded.
    ///
    /// # Errors
    ///
    /// `VERIFY_FAILED` if the file has changed since it was opened; what `consume` returns.
    pub fn read(&self, consume: impl FnMut(&[u8]) -> Result<(), Error>) -> Result<(), Error> {
        let (digest, _) = hash(&self.path, self.size_bytes + 1, consume)?;
        if digest != self.digest {
            let path = self.path.display();
            let message = format!("{path} has changed while it was read; do not install it");
            return Err(Error::new(Reason::VerifyFailed, message));
        }
        Ok(())
    }
}

/// The SHA-256 and the number of the bytes read.
fn hash(
    path: &Path,
    bytes_max: u64,
    mut consume: impl FnMut(&[u8]) -> Result<(), Error>,
) -> Result<(Vec<u8>, u64), Error> {
    let file = File::open(path).map_err(|error| unreadable(path, &error))?;
    let mut file = file.take(bytes_max);
    let mut buffer = vec![0; CHUNK_BYTES];
    let mut context = Context::new(&SHA256);
    let mut size_bytes = 0;
    loop {
        match file.read(&mut buffer) {
            Ok(0) => return Ok((context.finish().as_ref().to_vec(), size_bytes)),
            Ok(count) => {
                context.update(&buffer[..count]);
                consume(&buffer[..count])?;
                size_bytes += count as u64;
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(unreadable(path, &error)),
        }
    }
}

fn unreadable(path: &Path, error: &io::Error) -> Error {
    let message = format!("cannot read {}: {error}", path.display());
    Error::new(Reason::Storage, message)
}

const CHUNK_BYTES: usize = 256 << 10;
