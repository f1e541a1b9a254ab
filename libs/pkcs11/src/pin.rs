//! The PIN file. A token locks itself after a few wrong PINs, so each version of the file is
//! refused by the token once at most, also across restarts.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::sync::{Mutex, PoisonError};

use cryptoki::types::RawAuthPin;
use zeroize::Zeroizing;

use super::error::TokenError;
use super::settings::{TokenSettings, TypedPin};

/// A PIN that the token has not refused.
pub(super) struct Pin {
    pub(super) secret: RawAuthPin,
    /// The token's label, and the file's inode and times. It says nothing about the PIN.
    pub(super) version: String,
}

impl Pin {
    /// Reads the first line of the file, unless a PIN was typed.
    pub(super) fn read(settings: &TokenSettings) -> Result<Self, TokenError> {
        if let Some(TypedPin(pin)) = &settings.typed_pin {
            let secret = RawAuthPin::new(Box::new(pin.to_vec()));
            let version = settings.token.clone();
            return Ok(Self { secret, version });
        }
        let path = &settings.pin_file;
        let failed = |source| TokenError::PinFile {
            path: path.clone(),
            source,
        };
        let file = File::open(path).map_err(failed)?;
        let metadata = file.metadata().map_err(failed)?;
        if metadata.mode() & 0o077 != 0 {
            return Err(TokenError::PinFileMode(path.clone()));
        }
        let inode = metadata.ino();
        let seconds = metadata.mtime();
        let nanoseconds = metadata.mtime_nsec();
        let version = format!("{} {inode} {seconds}.{nanoseconds:09}\n", settings.token);
        if is_refused(settings, &version) {
            return Err(TokenError::WrongPin(path.clone()));
        }
        let mut bytes = Zeroizing::new(Vec::with_capacity(2 * PIN_BYTES_MAX));
        file.take(PIN_BYTES_MAX as u64)
            .read_to_end(&mut bytes)
            .map_err(failed)?;
        let text = Zeroizing::new(sys::text::without_byte_order_marks(&bytes));
        let mut lines = text.split(|byte| matches!(byte, b'\r' | b'\n'));
        let pin = lines.next().unwrap_or_default();
        if pin.is_empty() {
            return Err(failed(io::Error::other("its first line is empty")));
        }
        let secret = RawAuthPin::new(Box::new(pin.to_vec()));
        Ok(Self { secret, version })
    }

    pub(super) fn record_refusal(&self, settings: &TokenSettings) {
        REFUSED
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone_from(&self.version);
        if let Some(dir) = &settings.data_dir
            && let Err(error) =
                sys::file::write_atomic(&dir.join(REFUSED_FILE), self.version.as_bytes(), 0o644)
        {
            tracing::warn!(%error, "a restart will try the refused PIN again");
        }
    }
}

fn is_refused(settings: &TokenSettings, version: &str) -> bool {
    let path = settings.data_dir.as_ref().map(|dir| dir.join(REFUSED_FILE));
    let stored = path.and_then(|path| std::fs::read_to_string(path).ok());
    stored.as_deref() == Some(version)
        || *REFUSED.lock().unwrap_or_else(PoisonError::into_inner) == version
}

/// Also in memory, since the disk may be full.
pub(super) static REFUSED: Mutex<String> = Mutex::new(String::new());
const REFUSED_FILE: &str = "refused-pin";
const PIN_BYTES_MAX: usize = 1_024;
