//! The file with the agent's token. The token outlasts restarts, since programs such as MariaDB
//! have it in their settings.

use std::fs::File;
use std::io::{ErrorKind, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use envelope::secret::SecretKey;
use zeroize::Zeroizing;

use crate::error::{Failure, Reason};

/// The token of the file, or a new one if there is no file; with it, whether it is new.
pub(super) fn read_or_generate(path: &Path) -> Result<(Zeroizing<String>, bool), Failure> {
    let unreadable = |error| Failure::io(format!("cannot read {}", path.display()), &error);
    let refused = |why| {
        Failure::new(
            Reason::INVALID_ARGUMENT,
            format!("{} {why}", path.display()),
        )
    };
    let file = match File::open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let random = Zeroizing::new(hex::encode(SecretKey::generate().expose()));
            return Ok((Zeroizing::new(format!("ward.{}", *random)), true));
        }
        file => file.map_err(unreadable)?,
    };
    let metadata = file.metadata().map_err(unreadable)?;
    if !metadata.is_file() {
        return Err(refused("is not a file: name the file for the token"));
    }
    let mut bytes = Zeroizing::new(Vec::with_capacity(2 * TOKEN_BYTES_MAX));
    let mut limited = file.take(2 * TOKEN_BYTES_MAX as u64);
    limited.read_to_end(&mut bytes).map_err(unreadable)?;
    let token = bytes.trim_ascii();
    let has_length = (TOKEN_BYTES_MIN..=TOKEN_BYTES_MAX).contains(&token.len());
    if !has_length || !token.iter().all(u8::is_ascii_graphic) {
        return Err(refused(
            "is no token of 24 to 512 characters without blanks: name a file that does not exist, \
             and the agent creates it",
        ));
    }
    // Whoever owns the file has chosen the token.
    let is_own = [0, rustix::process::geteuid().as_raw()].contains(&metadata.uid());
    if metadata.mode() & 0o077 != 0 || !is_own {
        return Err(refused(
            "is open to other users, who may know the token: delete it, and the agent makes a new \
             one with mode 600",
        ));
    }
    Ok((String::from_utf8_lossy(token).into_owned().into(), false))
}

pub(super) fn write(path: &Path, token: &str) -> Result<(), Failure> {
    let written = sys::file::write_atomic_as_caller(path, token.as_bytes(), 0o600);
    written.map_err(|error| Failure::io("cannot store the token", &error))
}

const TOKEN_BYTES_MIN: usize = 24;
const TOKEN_BYTES_MAX: usize = 512;
