//! Seals and the key ring: list, add, prove, remove, rotate; sealing by hand. All are operator
//! verbs.

use common::error::Error;
use ward_proto::admin::v1 as admin;
use zeroize::Zeroizing;

use super::Client;
use crate::model::{
    KeyRingStatus, NewSeal, PendingSeal, ProvedSeal, Seals, key_ring_from_wire, nodes_from_wire,
    seal_from_wire,
};

impl Client {
    /// Lists the seals, which nodes can open each, and the progress of a rotation.
    ///
    /// # Errors
    ///
    /// Only those of every verb: no node answered before the deadline.
    pub async fn list_seals(&self) -> Result<Seals, Error> {
        let response = self.call(admin::ListSealsRequest {}).await?;
        let seals = response.seals.into_iter().map(Some).map(seal_from_wire);
        Ok(Seals {
            seals: seals.collect::<Result<_, _>>()?,
            key_ring: key_ring_from_wire(response.key_ring)?,
            unreachable: nodes_from_wire(response.unreachable),
        })
    }

    /// Prepares a seal, which wraps nothing until [`Self::prove_seal`] succeeds. One seal is
    /// pending at a time: a later call replaces it.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for invalid numbers of shares, and when the leader's settings have no
    /// seal of this kind.
    pub async fn add_seal(&self, seal: NewSeal) -> Result<PendingSeal, Error> {
        self.prepare_seal(seal, false).await
    }

    /// As [`Self::add_seal`]. Its proof removes the other seals of its kind, and rotates the root
    /// key and the term key.
    ///
    /// # Errors
    ///
    /// As [`Self::add_seal`].
    pub async fn replace_seal(&self, seal: NewSeal) -> Result<PendingSeal, Error> {
        self.prepare_seal(seal, true).await
    }

    /// Proves a seal by using it. Pending shares need all of their texts, other shares their
    /// threshold, and the other kinds none.
    ///
    /// # Errors
    ///
    /// When there is no such seal, or it does not open.
    pub async fn prove_seal(
        &self,
        name: &str,
        shares: &[Zeroizing<String>],
    ) -> Result<ProvedSeal, Error> {
        let request = admin::ProveSealRequest {
            name: name.to_owned(),
            shares: shares.iter().map(|it| it.as_str().to_owned()).collect(),
        };
        let response = self.call(request).await?;
        Ok(ProvedSeal {
            seal: seal_from_wire(response.seal)?,
            removed: response.removed,
        })
    }

    /// Removes a seal, and rotates the root key and the term key. Backups that were made before
    /// still open with it.
    ///
    /// # Errors
    ///
    /// When there is no such seal, or it is the last one; without `force` also when a member would
    /// then need a person to start.
    pub async fn remove_seal(&self, name: &str, force: bool) -> Result<KeyRingStatus, Error> {
        let request = admin::RemoveSealRequest {
            name: name.to_owned(),
            force,
            write: None,
        };
        key_ring_from_wire(self.call(request).await?.key_ring)
    }

    /// Starts a new term. Records are rewrapped in the background; [`Self::list_seals`] has the
    /// progress.
    ///
    /// # Errors
    ///
    /// Only those of every verb: no node answered before the deadline.
    pub async fn rotate_term(&self) -> Result<KeyRingStatus, Error> {
        self.rotate_key_ring(false).await
    }

    /// As [`Self::rotate_term`], under a new root key. The seals stay.
    ///
    /// # Errors
    ///
    /// As [`Self::rotate_term`].
    pub async fn rotate_root(&self) -> Result<KeyRingStatus, Error> {
        self.rotate_key_ring(true).await
    }

    /// Stops all use of keys on all nodes, also across restarts, until [`Self::unseal_cluster`].
    ///
    /// # Errors
    ///
    /// Only those of every verb: no node answered before the deadline.
    pub async fn seal_cluster(&self) -> Result<(), Error> {
        let request = admin::SealClusterRequest { write: None };
        self.call(request).await.map(drop)
    }

    /// Undoes [`Self::seal_cluster`].
    ///
    /// # Errors
    ///
    /// Only those of every verb: no node answered before the deadline.
    pub async fn unseal_cluster(&self) -> Result<(), Error> {
        let request = admin::UnsealClusterRequest { write: None };
        self.call(request).await.map(drop)
    }

    async fn prepare_seal(&self, seal: NewSeal, replace: bool) -> Result<PendingSeal, Error> {
        let mut request = admin::AddSealRequest {
            replace,
            ..Default::default()
        };
        match seal {
            NewSeal::File => request.set_kind(admin::SealKind::File),
            NewSeal::Shares { threshold, count } => {
                request.set_kind(admin::SealKind::Shares);
                (request.threshold, request.count) = (threshold, count);
            }
            NewSeal::Pkcs11 { key_label } => {
                request.set_kind(admin::SealKind::Pkcs11);
                request.key_label = key_label;
            }
        }
        let response = self.call(request).await?;
        Ok(PendingSeal {
            shares: response.shares.into_iter().map(Zeroizing::new).collect(),
            seal: seal_from_wire(response.seal)?,
        })
    }

    async fn rotate_key_ring(&self, root: bool) -> Result<KeyRingStatus, Error> {
        let request = admin::RotateKeyRingRequest { root, write: None };
        key_ring_from_wire(self.call(request).await?.key_ring)
    }
}
