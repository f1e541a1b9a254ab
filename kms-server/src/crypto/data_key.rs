//! Data keys: made here, wrapped under a key version in blobs of purpose 1, used elsewhere.
//!
//! A data key's context says which one it is (`ward:dk`), what for (`ward:kind`) and whose
//! (`ward:device`). The crypto engine writes these pairs and checks them before it opens one again.

use std::str::FromStr;

use envelope::blob::{self, Purpose};
use envelope::context::{EncryptionContext, reserved};
use envelope::id::DataKeyId;
use envelope::secret::SecretKey;

use super::encryption::refuse_reserved;
use super::{CryptoEngine, CryptoError, DATA_KEYS_MAX, KeyHandle, UnauditedSecret};
use crate::policy::{Action, Authorized};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataKeyKind {
    Object,
    Stream,
}

impl DataKeyKind {
    /// The value of `ward:kind`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Object => "object",
            Self::Stream => "stream",
        }
    }

    /// Reads the value of `ward:kind`; empty means `object`, as on the wire.
    ///
    /// # Errors
    /// [`CryptoError::Kind`].
    pub fn parse(name: &str) -> Result<Self, CryptoError> {
        match name {
            "" | "object" => Ok(Self::Object),
            "stream" => Ok(Self::Stream),
            _ => Err(CryptoError::Kind),
        }
    }
}

pub struct DataKey {
    /// Its id, also in the context.
    pub id: DataKeyId,
    pub plaintext: SecretKey,
    pub wrapped: Vec<u8>,
    /// The whole context it is wrapped under.
    pub context: EncryptionContext,
}

/// A new data key whose plaintext was already wiped.
pub struct WrappedDataKey {
    /// Its id, also in the context.
    pub id: DataKeyId,
    pub wrapped: Vec<u8>,
    /// The whole context it is wrapped under.
    pub context: EncryptionContext,
}

pub struct UnwrappedDataKey {
    /// Its id, as its context says.
    pub id: DataKeyId,
    pub plaintext: SecretKey,
}

impl CryptoEngine {
    /// Makes `count` data keys; all or none.
    ///
    /// # Errors
    /// [`CryptoError::Count`], [`CryptoError::ReservedContext`] or [`CryptoError::Format`] for bad
    /// input; a fault of the node otherwise.
    pub fn generate_data_keys(
        &self,
        authorized: &Authorized,
        key: &KeyHandle<'_>,
        kind: DataKeyKind,
        context: &EncryptionContext,
        count: u32,
    ) -> Result<UnauditedSecret<Vec<DataKey>>, CryptoError> {
        key.check(authorized, Action::GenerateDataKey)?;
        self.make_data_keys(key, kind, context, count)
            .map(UnauditedSecret::new)
    }

    /// Makes `count` data keys and returns only their wrapped form; all or none.
    ///
    /// # Errors
    /// As [`generate_data_keys`](Self::generate_data_keys).
    pub fn generate_wrapped_data_keys(
        &self,
        authorized: &Authorized,
        key: &KeyHandle<'_>,
        kind: DataKeyKind,
        context: &EncryptionContext,
        count: u32,
    ) -> Result<Vec<WrappedDataKey>, CryptoError> {
        key.check(authorized, Action::GenerateDataKeyWithoutPlaintext)?;
        let keys = self.make_data_keys(key, kind, context, count)?;
        Ok(keys
            .into_iter()
            .map(
                |DataKey {
                     id,
                     wrapped,
                     context,
                     ..
                 }| WrappedDataKey {
                    id,
                    wrapped,
                    context,
                },
            )
            .collect())
    }

    /// Opens a wrapped data key; `context` is the whole one it was wrapped under.
    ///
    /// # Errors
    /// [`CryptoError::OpenFailed`], whatever about the request is wrong.
    pub fn unwrap_data_key(
        &self,
        authorized: &Authorized,
        key: &KeyHandle<'_>,
        context: &EncryptionContext,
        wrapped: &[u8],
    ) -> Result<UnauditedSecret<UnwrappedDataKey>, CryptoError> {
        key.check(authorized, Action::UnwrapDataKey)?;
        let id = data_key_id(context, key.device)?;
        let plaintext = self.open(key, Purpose::WrappedDataKey, context, wrapped)?;
        let plaintext =
            SecretKey::from_slice(plaintext.expose()).map_err(|_| CryptoError::OpenFailed)?;
        Ok(UnauditedSecret::new(UnwrappedDataKey { id, plaintext }))
    }

    fn make_data_keys(
        &self,
        key: &KeyHandle<'_>,
        kind: DataKeyKind,
        context: &EncryptionContext,
        count: u32,
    ) -> Result<Vec<DataKey>, CryptoError> {
        if !(1..=DATA_KEYS_MAX).contains(&count) {
            return Err(CryptoError::Count { requested: count });
        }
        refuse_reserved(context)?;
        let mut context = context.clone();
        context.insert_reserved(reserved::KIND, kind.name())?;
        if let Some(device) = key.device {
            context.insert_reserved(reserved::DEVICE, device)?;
        }
        let material = self.material(key)?;
        let secret = material.cipher()?;
        (0..count)
            .map(|_| wrap_new(secret, key, context.clone()))
            .collect()
    }
}

fn wrap_new(
    secret: &SecretKey,
    key: &KeyHandle<'_>,
    mut context: EncryptionContext,
) -> Result<DataKey, CryptoError> {
    let id = DataKeyId::random();
    context.insert_reserved(reserved::DATA_KEY, id.to_string())?;
    let plaintext = SecretKey::generate();
    let purpose = Purpose::WrappedDataKey;
    let wrapped = blob::seal(
        secret,
        key.key_id,
        key.version,
        purpose,
        &context,
        plaintext.expose(),
    )?;
    Ok(DataKey {
        id,
        plaintext,
        wrapped,
        context,
    })
}

/// The data key that `context` names, if it is a data key's context and of this device's key.
pub(super) fn data_key_id(
    context: &EncryptionContext,
    device: Option<&str>,
) -> Result<DataKeyId, CryptoError> {
    let id = context
        .get(reserved::DATA_KEY)
        .ok_or(CryptoError::OpenFailed)?;
    let kind = context.get(reserved::KIND).ok_or(CryptoError::OpenFailed)?;
    if kind.is_empty()
        || DataKeyKind::parse(kind).is_err()
        || context.get(reserved::DEVICE) != device
    {
        return Err(CryptoError::OpenFailed);
    }
    DataKeyId::from_str(id).map_err(|_| CryptoError::OpenFailed)
}
