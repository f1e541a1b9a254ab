//! Keys that a copy of their folder does not give away: under a passphrase, or in a token.
//!
//! Such a key is opened by the program, which has the terminal and loads PKCS#11 modules. That
//! happens once in a process, whatever the result: a person is asked once, and a token gets a wrong
//! PIN once.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use common::error::Error;
use common::reason::Reason;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PublicKeyData};
use rustls::sign::{Signer, SigningKey};
use rustls::{SignatureAlgorithm, SignatureScheme};
use rustls_pki_types::SubjectPublicKeyInfoDer;
use zeroize::Zeroizing;

use super::pem;

/// What `key.pem` contains.
pub enum KeyFile {
    /// The key in PKCS#8.
    Plain(Zeroizing<Vec<u8>>),
    /// The same, as [`envelope::passphrase::seal`] returns it.
    Encrypted(Vec<u8>),
    /// The URI of a key in a PKCS#11 token (RFC 7512).
    Token(String),
}

impl KeyFile {
    pub(super) fn parse(bytes: &[u8]) -> Option<Self> {
        if let Some(key) = pem::parse_key(bytes) {
            let key = Zeroizing::new(key);
            return Some(Self::Plain(key.secret_der().to_vec().into()));
        }
        let text = std::str::from_utf8(bytes).ok()?.trim();
        if text.starts_with("pkcs11:") {
            return Some(Self::Token(text.to_owned()));
        }
        pem::parse_block(ENCRYPTED, text).map(Self::Encrypted)
    }
}

/// The label of an encrypted key in PEM.
pub(super) const ENCRYPTED: &str = "ENCRYPTED PRIVATE KEY";

/// A P-256 key that is ready to sign.
#[derive(Clone)]
pub struct ProtectedKey {
    point: Vec<u8>,
    sign: Arc<Sign>,
}

type Sign = dyn Fn(&[u8]) -> Result<Vec<u8>, Error> + Send + Sync;

impl ProtectedKey {
    /// The key with this uncompressed public point. `sign` makes a signature of ECDSA with SHA-256
    /// in ASN.1, or says why it cannot.
    pub fn new(
        point: Vec<u8>,
        sign: impl Fn(&[u8]) -> Result<Vec<u8>, Error> + Send + Sync + 'static,
    ) -> Self {
        let sign = Arc::new(sign);
        Self { point, sign }
    }

    /// A key that was decrypted.
    ///
    /// # Errors
    ///
    /// [`Reason::Storage`] when it is no key of P-256.
    pub fn from_pkcs8(der: &[u8]) -> Result<Self, Error> {
        let key = KeyPair::try_from(der).ok();
        let key = key.filter(|key| key.is_compatible(&PKCS_ECDSA_P256_SHA256));
        let key = Zeroizing::new(key.ok_or_else(|| {
            let message = "the private key cannot be used; get a new identity by joining";
            Error::new(Reason::Storage, message)
        })?);
        Ok(Self::new(key.public_key_raw().to_vec(), move |message| {
            let signature = rcgen::SigningKey::sign(&*key, message);
            signature.map_err(|error| Error::new(Reason::Unauthenticated, error.to_string()))
        }))
    }
}

/// Opens the protected key of a folder.
type KeyOpener = dyn Fn(&Path, &KeyFile) -> Result<ProtectedKey, Error> + Send + Sync;

/// Lets this process use protected keys. `opener` gets the folder and its key file. Only the first
/// call counts.
pub fn set_key_opener(
    opener: impl Fn(&Path, &KeyFile) -> Result<ProtectedKey, Error> + Send + Sync + 'static,
) {
    drop(OPENER.set(Box::new(opener)));
}

pub(super) fn open(dir: &Path, file: &KeyFile) -> Result<ProtectedKey, Error> {
    let mut opened = OPENED.lock().unwrap_or_else(PoisonError::into_inner);
    let first = opened.entry(canonical(dir)).or_insert_with(|| {
        let opener = OPENER.get().ok_or_else(|| {
            let message = format!(
                "the key in {} is under a passphrase or in a token, and this program cannot open \
                 it; give the program an identity of its own",
                dir.display()
            );
            Error::new(Reason::Storage, message)
        })?;
        opener(dir, file)
    });
    match first {
        Ok(key) => Ok(key.clone()),
        Err(error) => Err(Error::new(error.reason(), error.message())),
    }
}

/// Makes `key` the result of opening the key of this folder.
pub(super) fn set_opened(dir: &Path, key: ProtectedKey) {
    let mut opened = OPENED.lock().unwrap_or_else(PoisonError::into_inner);
    opened.insert(canonical(dir), Ok(key));
}

/// Whether this folder has had a protected key. If its file is lost, no plain key replaces it.
pub(super) fn was_opened(dir: &Path) -> bool {
    let opened = OPENED.lock().unwrap_or_else(PoisonError::into_inner);
    opened.contains_key(&canonical(dir))
}

fn canonical(dir: &Path) -> PathBuf {
    dir.canonicalize().unwrap_or_else(|_| dir.to_owned())
}

impl fmt::Debug for ProtectedKey {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("ProtectedKey").finish_non_exhaustive()
    }
}

impl SigningKey for ProtectedKey {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        let signer: Box<dyn Signer> = Box::new(self.clone());
        offered.contains(&self.scheme()).then_some(signer)
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        Some(self.subject_public_key_info().into())
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for ProtectedKey {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rustls::Error> {
        (self.sign)(message).map_err(|why| {
            // Typed, so that a client can tell it from a failure of the network.
            let error = Error::new(Reason::Unauthenticated, why.message());
            rustls::Error::Other(rustls::OtherError(Arc::new(error)))
        })
    }

    fn scheme(&self) -> SignatureScheme {
        SignatureScheme::ECDSA_NISTP256_SHA256
    }
}

impl PublicKeyData for ProtectedKey {
    fn der_bytes(&self) -> &[u8] {
        &self.point
    }

    fn algorithm(&self) -> &'static rcgen::SignatureAlgorithm {
        &PKCS_ECDSA_P256_SHA256
    }
}

impl rcgen::SigningKey for ProtectedKey {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        (self.sign)(message).map_err(|_| rcgen::Error::RemoteKeyError)
    }
}

static OPENER: OnceLock<Box<KeyOpener>> = OnceLock::new();
static OPENED: Mutex<BTreeMap<PathBuf, Result<ProtectedKey, Error>>> = Mutex::new(BTreeMap::new());
