//! Encrypts a secret of 32 bytes in the first way that the token supports.
//!
//! The length of a ciphertext says how it was made:
//!
//! | Bytes | Content |
//! |---|---|
//! | 60, 64 | an IV of 12 or 16 bytes; the secret in AES-GCM; the tag |
//! | 80 | an IV of 16 bytes; the secret and its SHA-256 in AES-CBC, without padding |
//!
//! The hash only finds the right key. What authenticates a secret is that it opens the root key.

use cryptoki::error::{Error as ModuleError, RvError};
use cryptoki::mechanism::Mechanism;
use cryptoki::mechanism::aead::GcmParams;
use cryptoki::object::{Attribute, KeyType, ObjectClass, ObjectHandle};
use cryptoki::session::Session;
use ring::digest::{SHA256, digest};
use zeroize::Zeroizing;

use super::error::TokenError;
use super::settings::TokenSettings;

/// A secret or its ciphertext.
pub(super) type Bytes = Zeroizing<Vec<u8>>;

/// Encrypts under the key `label`, which is generated if it is missing.
pub(super) fn encrypt(
    settings: &TokenSettings,
    session: &Session,
    label: &str,
    secret: &[u8],
) -> Result<Bytes, TokenError> {
    let described = |error| settings.describe(&error);
    let handle = match find_keys(session, label).map_err(described)?.first() {
        Some(handle) => *handle,
        None => generate_key(session, label).map_err(described)?,
    };
    let mut refusal = None;
    for method in METHODS {
        match (Key { session, handle }).encrypt_and_check(method, secret) {
            Ok(Some(ciphertext)) => return Ok(ciphertext.into()),
            Ok(None) => {}
            // Vendors refuse a mechanism or its parameters with many different codes.
            Err(error) => {
                let error = described(error);
                let TokenError::Failed { why, .. } = error else {
                    return Err(error);
                };
                refusal.get_or_insert(why);
            }
        }
    }
    Err(TokenError::NoMechanism {
        token: settings.token.clone(),
        why: refusal.unwrap_or_else(|| "it does not decrypt what it encrypted".to_owned()),
    })
}

pub(super) fn decrypt(
    settings: &TokenSettings,
    session: &Session,
    label: &str,
    ciphertext: &[u8],
) -> Result<Bytes, TokenError> {
    let handles = find_keys(session, label).map_err(|error| settings.describe(&error))?;
    if handles.is_empty() {
        return Err(TokenError::NoKey(label.to_owned()));
    }
    // Labels are not unique: two hosts may have generated a key at the same time.
    for handle in handles {
        let key = Key { session, handle };
        match key.decrypt(ciphertext) {
            Ok(Some(secret)) => return Ok(secret),
            Ok(None) | Err(ModuleError::Pkcs11(RvError::EncryptedDataInvalid, _)) => {}
            // SoftHSM reports a wrong tag with the code that other modules use for a defect.
            Err(ModuleError::Pkcs11(RvError::GeneralError, _)) if key.works() => {}
            Err(error) => return Err(settings.describe(&error)),
        }
    }
    Err(TokenError::WrongKey(label.to_owned()))
}

/// How a token is asked to encrypt. With each form of AES-GCM it may append an IV of its own.
#[derive(Clone, Copy)]
enum Method {
    /// AES-GCM with a random IV.
    GivenIv,
    /// AES-GCM with a buffer of zeros, which the token fills (CloudHSM).
    FilledIv,
    /// AES-GCM without an IV (Luna in FIPS mode).
    NoIv,
    /// For a token without AES-GCM (YubiHSM 2).
    Cbc,
}

struct Key<'a> {
    session: &'a Session,
    handle: ObjectHandle,
}

impl Key<'_> {
    /// Returns a ciphertext only if the token has decrypted it again.
    fn encrypt_and_check(
        &self,
        method: Method,
        secret: &[u8],
    ) -> Result<Option<Vec<u8>>, ModuleError> {
        let mut random = [0; BLOCK_BYTES];
        self.session.generate_random_slice(&mut random)?;
        let ciphertext = match method {
            Method::GivenIv => self.encrypt_gcm(&mut random[..GCM_IV_BYTES], secret)?,
            Method::FilledIv => self.encrypt_gcm(&mut [0; GCM_IV_BYTES], secret)?,
            Method::NoIv => self.encrypt_gcm(&mut [], secret)?,
            Method::Cbc => {
                let plain = Zeroizing::new([secret, digest(&SHA256, secret).as_ref()].concat());
                let mechanism = Mechanism::AesCbc(random);
                [
                    random.to_vec(),
                    self.session.encrypt(&mechanism, self.handle, &plain)?,
                ]
                .concat()
            }
        };
        // A token that takes the zeros as they are would use the same IV for each seal.
        if ciphertext.starts_with(&[0; GCM_IV_BYTES]) {
            return Ok(None);
        }
        let is_same = self
            .decrypt(&ciphertext)?
            .is_some_and(|again| *again == secret);
        Ok(is_same.then_some(ciphertext))
    }

    fn encrypt_gcm(&self, iv: &mut [u8], secret: &[u8]) -> Result<Vec<u8>, ModuleError> {
        let mechanism = Mechanism::AesGcm(GcmParams::new(iv, CONTEXT, TAG_BITS.into())?);
        let output = self.session.encrypt(&mechanism, self.handle, secret)?;
        let (encrypted, appended) = output.split_at(output.len().min(GCM_OUTPUT_BYTES));
        let iv = if appended.is_empty() { &*iv } else { appended };
        Ok([iv, encrypted].concat())
    }

    /// Returns none for a ciphertext of no known form, or with a wrong hash.
    fn decrypt(&self, ciphertext: &[u8]) -> Result<Option<Bytes>, ModuleError> {
        if let Some((iv, encrypted)) = ciphertext.split_last_chunk::<GCM_OUTPUT_BYTES>()
            && matches!(iv.len(), GCM_IV_BYTES | BLOCK_BYTES)
        {
            let mut iv = iv.to_vec();
            let mechanism = Mechanism::AesGcm(GcmParams::new(&mut iv, CONTEXT, TAG_BITS.into())?);
            return Ok(Some(
                self.session
                    .decrypt(&mechanism, self.handle, encrypted)?
                    .into(),
            ));
        }
        let parts = ciphertext.split_first_chunk::<BLOCK_BYTES>();
        let Some((iv, encrypted)) = parts.filter(|(_, rest)| rest.len() == 2 * SECRET_BYTES) else {
            return Ok(None);
        };
        let plain = Bytes::new(self.session.decrypt(
            &Mechanism::AesCbc(*iv),
            self.handle,
            encrypted,
        )?);
        let (secret, hash) = plain.split_at(plain.len() / 2);
        Ok((digest(&SHA256, secret).as_ref() == hash).then(|| secret.to_vec().into()))
    }

    fn works(&self) -> bool {
        let works = |method| {
            matches!(
                self.encrypt_and_check(method, &[0; SECRET_BYTES]),
                Ok(Some(_))
            )
        };
        METHODS.into_iter().any(works)
    }
}

pub(super) fn find_keys(session: &Session, label: &str) -> Result<Vec<ObjectHandle>, ModuleError> {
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

const METHODS: [Method; 4] = [Method::GivenIv, Method::FilledIv, Method::NoIv, Method::Cbc];
const KEY_BYTES: std::ffi::c_ulong = 32;
const SECRET_BYTES: usize = 32;
const BLOCK_BYTES: usize = 16;
const GCM_IV_BYTES: usize = 12;
const GCM_OUTPUT_BYTES: usize = SECRET_BYTES + BLOCK_BYTES;
const TAG_BITS: std::ffi::c_ulong = 128;
/// The associated data.
const CONTEXT: &[u8] = b"ward/seal/pkcs11/v1";
