//! Encrypts and decrypts a seal's secret with an AES key that never leaves a PKCS#11 token.
//!
//! A module is foreign code that may hang. Each call runs on a thread of its own, one at a time in
//! the process, and the caller waits for a limited time. Each call initialises the module and
//! finalises it again: many modules find a token that has returned only then.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::Duration;

use cryptoki::context::{CInitializeArgs, CInitializeFlags, Pkcs11};
use cryptoki::error::{Error as ModuleError, RvError};
use cryptoki::mechanism::Mechanism;
use cryptoki::mechanism::aead::GcmParams;
use cryptoki::object::{Attribute, KeyType, ObjectClass, ObjectHandle};
use cryptoki::session::{Session, UserType};
use cryptoki::types::RawAuthPin;
use envelope::secret::SecretKey;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

/// How a node reaches its token. No secret is in it.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TokenSettings {
    /// The vendor's shared library.
    pub module: PathBuf,
    /// The token's label.
    pub token: String,
    /// A file with the user's PIN, which only its owner may read.
    pub pin_file: PathBuf,
}

/// Why a token did not encrypt or decrypt.
#[derive(Debug, thiserror::Error)]
pub enum TokenError {
    /// The library is missing, or is no PKCS#11 module.
    #[error("cannot load the PKCS#11 module {} ({why}): install it, or correct `module`", .path.display())]
    Module {
        /// The library.
        path: PathBuf,
        /// What the loader reports.
        why: String,
    },
    /// No token has this label.
    #[error("the token `{0}` is not present: connect it, or correct `token`")]
    Away(String),
    /// The PIN file cannot be read.
    #[error("cannot read the PIN file {}", .path.display())]
    PinFile {
        /// The file.
        path: PathBuf,
        /// What the file system reports.
        source: io::Error,
    },
    /// Others may read the PIN file.
    #[error("others may read the PIN file {}: chmod 600 it, and change the PIN", .0.display())]
    PinFileMode(PathBuf),
    /// The token has refused the PIN.
    #[error("the token refuses the PIN in {}: correct it; it is not tried again until the file changes", .0.display())]
    WrongPin(PathBuf),
    /// The token accepts no PIN.
    #[error(
        "the PIN of the token `{0}` is locked or has expired: its security officer sets a new one"
    )]
    PinLocked(String),
    /// The token has no AES key with this label.
    #[error(
        "the token has no AES key `{0}`: restore it from the token's backup, or use another seal"
    )]
    NoKey(String),
    /// The key with this label did not make the ciphertext.
    #[error(
        "the token's key `{0}` does not decrypt this seal: use the token that it was made with"
    )]
    WrongKey(String),
    /// The token opens no further session.
    #[error("the token `{0}` has too many sessions: close those of other programs")]
    Sessions(String),
    /// The module has not returned from this call or from an earlier one.
    #[error("the token `{0}` does not answer in time: check the device and the connection to it")]
    Timeout(String),
    /// Any other error of the module.
    #[error("the token `{token}` failed ({why}): check the device and its log")]
    Failed {
        /// The token's label.
        token: String,
        /// The function and its return value.
        why: String,
    },
}

impl TokenSettings {
    /// Encrypts `secret` with AES-GCM under the token's key `key_label`. Where there is no such
    /// key, generates one that is sensitive and cannot be extracted.
    ///
    /// # Errors
    /// The token cannot be used; after five seconds at the latest.
    pub fn encrypt(&self, key_label: &str, secret: &SecretKey) -> Result<Vec<u8>, TokenError> {
        let (label, secret) = (key_label.to_owned(), Zeroizing::new(*secret.expose()));
        self.call(Access::Write, move |settings, session| {
            let encrypted = encrypt(session, &label, secret.as_slice());
            encrypted.map_err(|error| settings.describe(&error))
        })
    }

    /// Decrypts what [`encrypt`](Self::encrypt) returned.
    ///
    /// # Errors
    /// The token cannot be used or lacks the key; after five seconds at the latest.
    pub fn decrypt(&self, key_label: &str, ciphertext: &[u8]) -> Result<SecretKey, TokenError> {
        let (label, ciphertext) = (key_label.to_owned(), ciphertext.to_vec());
        self.call(Access::Read, move |settings, session| {
            let keys = find_keys(session, &label).map_err(|error| settings.describe(&error))?;
            if keys.is_empty() {
                return Err(TokenError::NoKey(label));
            }
            // Labels are not unique: two hosts may have generated a key at the same time.
            for key in keys {
                let secret = decrypt(session, key, &ciphertext);
                if let Some(secret) = secret.map_err(|error| settings.describe(&error))? {
                    return Ok(secret);
                }
            }
            Err(TokenError::WrongKey(label))
        })
    }

    /// Runs `work` in a session, on another thread.
    fn call<T: Send + 'static>(
        &self,
        access: Access,
        work: impl FnOnce(&Self, &Session) -> Result<T, TokenError> + Send + 'static,
    ) -> Result<T, TokenError> {
        let begun = sys::clock::monotonic();
        let timeout = || TokenError::Timeout(self.token.clone());
        let permit = Permit::acquire().ok_or_else(timeout)?;
        let (sender, answer) = mpsc::sync_channel(1);
        let settings = self.clone();
        let run = move || {
            let result = settings.with_session(access, work);
            drop(permit);
            // The caller may have stopped waiting.
            drop(sender.send(result));
        };
        let thread = std::thread::Builder::new().name("pkcs11".to_owned());
        thread.spawn(run).map_err(|error| self.failed(&error))?;
        let left = TIMEOUT.saturating_sub(begun.elapsed());
        answer.recv_timeout(left).map_err(|_| timeout())?
    }

    fn with_session<T>(
        &self,
        access: Access,
        work: impl FnOnce(&Self, &Session) -> Result<T, TokenError>,
    ) -> Result<T, TokenError> {
        let module = load(&self.module)?;
        let (pin, version) = read_pin(&self.pin_file)?;
        let account = (self.token.clone(), self.pin_file.clone());
        if lock(&REFUSED_PINS).get(&account) == Some(&version) {
            return Err(TokenError::WrongPin(self.pin_file.clone()));
        }
        match module.initialize(CInitializeArgs::new(CInitializeFlags::OS_LOCKING_OK)) {
            Ok(()) | Err(ModuleError::Pkcs11(RvError::CryptokiAlreadyInitialized, _)) => {}
            Err(error) => return Err(self.describe(&error)),
        }
        // Dropping the session closes it, which also logs out.
        let session = self.log_in(&module, access, &pin);
        let result = session.and_then(|session| work(self, &session));
        // A failure changes nothing for the result, and the next call initialises again.
        drop(module.finalize());
        if matches!(result, Err(TokenError::WrongPin(_))) {
            lock(&REFUSED_PINS).insert(account, version);
        }
        result
    }

    fn log_in(
        &self,
        module: &Pkcs11,
        access: Access,
        pin: &RawAuthPin,
    ) -> Result<Session, TokenError> {
        let described = |error| self.describe(&error);
        let has_label = |slot: &_| {
            let token = module.get_token_info(*slot);
            token.is_ok_and(|token| token.label() == self.token)
        };
        let slots = module.get_slots_with_token().map_err(described)?;
        let slot = slots.into_iter().find(has_label);
        let slot = slot.ok_or_else(|| TokenError::Away(self.token.clone()))?;
        let session = match access {
            Access::Read => module.open_ro_session(slot),
            Access::Write => module.open_rw_session(slot),
        };
        let session = session.map_err(described)?;
        match session.login_with_raw(UserType::User, pin) {
            Ok(()) | Err(ModuleError::Pkcs11(RvError::UserAlreadyLoggedIn, _)) => Ok(session),
            Err(error) => Err(described(error)),
        }
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "PKCS#11 has a hundred codes"
    )]
    fn describe(&self, error: &ModuleError) -> TokenError {
        let ModuleError::Pkcs11(code, function) = error else {
            return self.failed(error);
        };
        let token = self.token.clone();
        match code {
            RvError::PinIncorrect | RvError::PinInvalid | RvError::PinLenRange => {
                TokenError::WrongPin(self.pin_file.clone())
            }
            RvError::PinLocked | RvError::PinExpired => TokenError::PinLocked(token),
            RvError::SessionCount => TokenError::Sessions(token),
            RvError::DeviceRemoved
            | RvError::TokenNotPresent
            | RvError::TokenNotRecognized
            | RvError::SlotIdInvalid => TokenError::Away(token),
            code => self.failed(&format_args!("{function:?}: {code:?}")),
        }
    }

    fn failed(&self, why: &dyn std::fmt::Display) -> TokenError {
        TokenError::Failed {
            token: self.token.clone(),
            why: why.to_string(),
        }
    }
}

/// Whether a session may generate a key.
#[derive(Clone, Copy)]
enum Access {
    Read,
    Write,
}

/// The right to call a module; the process has one.
struct Permit(());

impl Permit {
    fn acquire() -> Option<Self> {
        let waited = RELEASED.wait_timeout_while(lock(&IS_BUSY), TIMEOUT, |is_busy| *is_busy);
        let (mut is_busy, _) = waited.unwrap_or_else(PoisonError::into_inner);
        (!std::mem::replace(&mut *is_busy, true)).then(|| Self(()))
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        *lock(&IS_BUSY) = false;
        RELEASED.notify_all();
    }
}

/// Returns the nonce, the ciphertext and the tag.
fn encrypt(session: &Session, label: &str, secret: &[u8]) -> Result<Vec<u8>, ModuleError> {
    let key = match find_keys(session, label)?.first() {
        Some(key) => *key,
        None => generate_key(session, label)?,
    };
    let mut nonce = [0; NONCE_BYTES];
    session.generate_random_slice(&mut nonce)?;
    // Some tokens choose the nonce themselves and write it into this buffer.
    let parameters = GcmParams::new(&mut nonce, CONTEXT, TAG_BITS.into())?;
    let encrypted = session.encrypt(&Mechanism::AesGcm(parameters), key, secret)?;
    Ok([nonce.as_slice(), &encrypted].concat())
}

/// Returns none where this key did not make the ciphertext.
fn decrypt(
    session: &Session,
    key: ObjectHandle,
    ciphertext: &[u8],
) -> Result<Option<SecretKey>, ModuleError> {
    let Some((&(mut nonce), encrypted)) = ciphertext.split_first_chunk::<NONCE_BYTES>() else {
        return Ok(None);
    };
    let parameters = GcmParams::new(&mut nonce, CONTEXT, TAG_BITS.into())?;
    match session.decrypt(&Mechanism::AesGcm(parameters), key, encrypted) {
        Ok(secret) => Ok(SecretKey::from_slice(&Zeroizing::new(secret)).ok()),
        // SoftHSM reports a wrong tag as a general error.
        Err(ModuleError::Pkcs11(
            RvError::EncryptedDataInvalid | RvError::EncryptedDataLenRange | RvError::GeneralError,
            _,
        )) => Ok(None),
        Err(error) => Err(error),
    }
}

fn find_keys(session: &Session, label: &str) -> Result<Vec<ObjectHandle>, ModuleError> {
    session.find_objects(&[
        Attribute::Class(ObjectClass::SECRET_KEY),
        Attribute::KeyType(KeyType::AES),
        Attribute::Label(label.into()),
    ])
}

fn generate_key(session: &Session, label: &str) -> Result<ObjectHandle, ModuleError> {
    let template = [
        Attribute::Label(label.into()),
        Attribute::ValueLen(KEY_BYTES.into()),
        Attribute::Token(true),
        Attribute::Private(true),
        Attribute::Sensitive(true),
        Attribute::Extractable(false),
        Attribute::Encrypt(true),
        Attribute::Decrypt(true),
        Attribute::Wrap(false),
        Attribute::Unwrap(false),
    ];
    session.generate_key(&Mechanism::AesKeyGen, &template)
}

/// Loads a module once. It is never unloaded: it may have threads of its own.
fn load(path: &Path) -> Result<Pkcs11, TokenError> {
    let mut modules = lock(&MODULES);
    if let Some(module) = modules.get(path) {
        return Ok(module.clone());
    }
    let module = Pkcs11::new(path).map_err(|error| TokenError::Module {
        path: path.to_owned(),
        why: error.to_string(),
    })?;
    modules.insert(path.to_owned(), module.clone());
    Ok(module)
}

/// Reads the PIN without the end of its line.
fn read_pin(path: &Path) -> Result<(RawAuthPin, FileVersion), TokenError> {
    let failed = |source| TokenError::PinFile {
        path: path.to_owned(),
        source,
    };
    let file = File::open(path).map_err(failed)?;
    let metadata = file.metadata().map_err(failed)?;
    if metadata.mode() & 0o077 != 0 {
        return Err(TokenError::PinFileMode(path.to_owned()));
    }
    let mut text = Zeroizing::new(Vec::with_capacity(2 * PIN_BYTES_MAX));
    let read = file.take(PIN_BYTES_MAX as u64).read_to_end(&mut text);
    read.map_err(failed)?;
    let mut lines = text.split(|byte| matches!(byte, b'\r' | b'\n'));
    let pin = lines.next().unwrap_or_default();
    if pin.is_empty() {
        return Err(failed(io::Error::other("its first line is empty")));
    }
    let modified = (metadata.mtime(), metadata.mtime_nsec());
    let version = (metadata.ino(), metadata.len(), modified);
    Ok((RawAuthPin::new(Box::new(pin.to_vec())), version))
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A file's inode, length and time of modification.
type FileVersion = (u64, u64, (i64, i64));

// A module's state belongs to the process, so these do, too.
static IS_BUSY: Mutex<bool> = Mutex::new(false);
static RELEASED: Condvar = Condvar::new();
static MODULES: Mutex<BTreeMap<PathBuf, Pkcs11>> = Mutex::new(BTreeMap::new());
/// By token and PIN file. A token locks itself after a few wrong PINs.
static REFUSED_PINS: Mutex<BTreeMap<(String, PathBuf), FileVersion>> = Mutex::new(BTreeMap::new());

/// How long a call takes at most, including the wait for earlier calls.
const TIMEOUT: Duration = Duration::from_secs(5);
const PIN_BYTES_MAX: usize = 1_024;
const KEY_BYTES: std::ffi::c_ulong = 32;
const NONCE_BYTES: usize = 12;
const TAG_BITS: std::ffi::c_ulong = 128;
/// The associated data.
const CONTEXT: &[u8] = b"ward/seal/pkcs11/v1";
