//! The root key: the one secret that everything else in the cluster is sealed below.

use envelope::hierarchy::seal_private_key;
use envelope::hpke;
use envelope::id::ClusterId;
use envelope::secret::{SecretBytes, SecretKey};
use kms_server_state::{RecordPath, RootWrap, SealRecord, Sealed};
use subtle::ConstantTimeEq;

use super::sealing::{self, RecordError};
use super::{SealError, SealSecret};

pub struct RootKey {
    cluster: ClusterId,
    key: SecretKey,
}

impl RootKey {
    #[must_use]
    pub fn generate(cluster: ClusterId) -> Self {
        let key = SecretKey::generate();
        Self { cluster, key }
    }

    /// Takes bytes that may be the root key; only opening the key ring shows that they are.
    ///
    /// # Errors
    /// For anything but 32 bytes.
    pub fn from_slice(cluster: ClusterId, bytes: &[u8]) -> Result<Self, RecordError> {
        let key = SecretKey::from_slice(bytes).map_err(RecordError::Format)?;
        Ok(Self { cluster, key })
    }

    /// Opens the wrap of the seal that `secret` belongs to.
    ///
    /// # Errors
    /// None of `seals` is that seal, or its wrap is another cluster's or was changed.
    pub fn unwrap(
        cluster: ClusterId,
        seals: &[SealRecord],
        secret: &SealSecret,
    ) -> Result<Self, SealError> {
        let name = secret.name();
        let seal = seals.iter().find(|seal| seal.name == name);
        let seal = seal.ok_or(SealError::NoneFits {
            tried: 1,
            wraps: seals.len(),
        })?;
        let opened = match &seal.wrap {
            RootWrap::UnderSecret(record) => {
                let path = RecordPath::root_wrap(&name);
                sealing::open(secret.key(), cluster, &path, &Sealed::first(record)).ok()
            }
            RootWrap::ToPublicKey { root, .. } => {
                hpke::open(&seal_private_key(secret.key()), &info(cluster, &name), root).ok()
            }
        };
        let root = opened.and_then(|bytes| Self::from_slice(cluster, bytes.expose()).ok());
        root.ok_or(SealError::NotOurs { seal: name })
    }

    /// Wraps it for a seal, so that later roots can be wrapped without that seal's secret.
    pub fn wrap(&self, secret: &SealSecret) -> Result<RootWrap, RecordError> {
        let public_key = hpke::public_key(&seal_private_key(secret.key()));
        self.wrap_to(&secret.name(), &public_key)
    }

    /// Wraps it for a seal that wraps `former`.
    pub(super) fn wrap_as(&self, former: &Self, seal: &SealRecord) -> Result<RootWrap, SealError> {
        let RootWrap::ToPublicKey { public_key, .. } = &seal.wrap else {
            let seal = seal.name.clone();
            return Err(SealError::SecretNeeded { seal });
        };
        let public_key = former.open(&RecordPath::seal_key(&seal.name), public_key)?;
        let public_key = public_key.expose().try_into();
        let public_key = public_key.map_err(|_| RecordError::Changed)?;
        Ok(self.wrap_to(&seal.name, public_key)?)
    }

    /// Seals it under a seal's secret, for the first command of a cluster.
    pub(super) fn wrap_under(
        &self,
        secret: &SealSecret,
        now_ms: u64,
    ) -> Result<Vec<u8>, RecordError> {
        let path = RecordPath::root_wrap(&secret.name());
        let header = path.header(self.cluster, 1, now_ms);
        sealing::seal(secret.key(), &header, self.key.expose())
    }

    /// Seals the root that follows this one, for members that are unsealed.
    pub fn seal_next(&self, next: &Self) -> Result<Vec<u8>, RecordError> {
        self.seal(&RecordPath::root_wrap(NEXT), next.key.expose())
    }

    pub fn open_next(&self, record: &[u8]) -> Result<Self, RecordError> {
        let opened = self.open(&RecordPath::root_wrap(NEXT), record)?;
        Self::from_slice(self.cluster, opened.expose())
    }

    /// Seals a record that has one revision only, directly under the root.
    pub fn seal(&self, path: &RecordPath, plaintext: &[u8]) -> Result<Vec<u8>, RecordError> {
        sealing::seal(&self.key, &path.header(self.cluster, 1, 0), plaintext)
    }

    pub fn open(&self, path: &RecordPath, record: &[u8]) -> Result<SecretBytes, RecordError> {
        sealing::open(&self.key, self.cluster, path, &Sealed::first(record))
    }

    pub fn is_same(&self, other: &Self) -> bool {
        self.key.expose().ct_eq(other.key.expose()).into()
    }

    pub fn cluster(&self) -> ClusterId {
        self.cluster
    }

    /// The secret: for the key ring's record, and for members after shares were combined.
    pub fn secret(&self) -> &SecretKey {
        &self.key
    }

    fn wrap_to(&self, seal: &str, public_key: &[u8; 32]) -> Result<RootWrap, RecordError> {
        let root = hpke::seal(public_key, &info(self.cluster, seal), self.key.expose());
        Ok(RootWrap::ToPublicKey {
            root: root.map_err(RecordError::Format)?,
            public_key: self.seal(&RecordPath::seal_key(seal), public_key)?,
        })
    }
}

fn info(cluster: ClusterId, seal: &str) -> Vec<u8> {
    [b"ward/root/v1\0", &cluster.as_bytes()[..], seal.as_bytes()].concat()
}

/// No seal has this name: theirs have a colon.
const NEXT: &str = "next";
