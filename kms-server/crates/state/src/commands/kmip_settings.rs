//! KMIP's clients, the quotas of its scopes, and the certificate of its listeners.

use common::kmip::{QUOTA_DEFAULT, QUOTA_MAX, check_id};
use serde::{Deserialize, Serialize};

use super::sealed::check_sealed;
use crate::context::ApplyContext;
use crate::{
    Index, KmipCertificate, KmipClient, KmipKeyOwner, KmipScope, Outcome, PinnedKey, Record,
    RecordId, RecordPath, Refusal, SpkiHash,
};

/// Pins a key for a client, also a revoked one. Client and scope are made if they are new.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutKmipClient {
    pub name: String,
    pub scope: String,
    pub spki_sha256: SpkiHash,
}

impl PutKmipClient {
    /// Checks that it can be applied, so that nobody is asked to approve what would fail.
    pub fn check(&self, index: &Index) -> Result<(), Refusal> {
        if check_id(&self.name).and(check_id(&self.scope)).is_err() {
            return Err(Refusal::NameInvalid);
        }
        let holder = index.kmip_client_of(&self.spki_sha256).ok();
        if holder.is_some_and(|(name, _)| name != self.name) {
            return Err(Refusal::KmipKeyTaken);
        }

        let former = index.kmip_client(&self.name);
        if former.is_some_and(|it| it.scope != self.scope && !it.is_revoked()) {
            return Err(Refusal::KmipScopeFixed);
        }
        let is_full = match former {
            Some(client) => client.keys.iter().filter(|it| !it.is_revoked).count() >= KEYS_MAX,
            None => index.kmip_clients().count() >= CLIENTS_MAX,
        };
        if is_full && holder.is_none() {
            return Err(Refusal::KmipClientsFull);
        }

        if index.kmip_scope(&self.scope).is_err() {
            check_quota(index, &self.scope, QUOTA_DEFAULT)?;
        }
        Ok(())
    }

    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        self.check(index)?;
        if index.kmip_client_of(&self.spki_sha256).is_ok() {
            return Ok(Outcome::Stored);
        }

        let mut keys = Vec::new();
        if let Some(former) = index.kmip_client(&self.name) {
            keys.clone_from(&former.keys);
        }
        keys.retain(|key| key.spki_sha256 != self.spki_sha256);
        let oldest_revoked = keys.iter().position(|key| key.is_revoked);
        if let Some(position) = oldest_revoked.filter(|_| keys.len() >= 2 * KEYS_MAX) {
            keys.remove(position);
        }
        keys.push(PinnedKey {
            spki_sha256: self.spki_sha256,
            added_ms: context.now_ms,
            is_revoked: false,
        });
        put_client(context, &self.name, &self.scope, keys);

        if index.kmip_scope(&self.scope).is_err() {
            let scope = KmipScope {
                quota: QUOTA_DEFAULT,
                objects: 0,
                destroyed: 0,
                bytes: 0,
            };
            let id = RecordId::KmipScope(self.scope.clone());
            context.writes.put(id, Record::KmipScope(scope));
        }
        Ok(Outcome::Stored)
    }
}

/// Revokes one key of a client, or all. It deletes no object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeKmipClient {
    pub name: String,
    pub spki_sha256: Option<SpkiHash>,
}

impl RevokeKmipClient {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let former = index.kmip_client(&self.name);
        let former = former.ok_or(Refusal::KmipClientNotFound)?;

        let is_meant = |key: &PinnedKey| self.spki_sha256.is_none_or(|it| it == key.spki_sha256);
        if !former.keys.iter().any(is_meant) {
            return Err(Refusal::KmipClientNotFound);
        }
        let mut keys = former.keys.clone();
        for key in keys.iter_mut().filter(|key| is_meant(key)) {
            key.is_revoked = true;
        }

        // A mistyped scope must not retain its share of all quotas.
        let mut others = index.kmip_clients().filter(|(name, _)| *name != self.name);
        let has_client = keys.iter().any(|key| !key.is_revoked)
            || others.any(|(_, other)| other.scope == former.scope && !other.is_revoked());
        let scope = index.kmip_scope(&former.scope);
        if !has_client && scope.is_ok_and(|scope| scope.objects == 0) {
            context
                .writes
                .remove(RecordId::KmipScope(former.scope.clone()));
        }

        put_client(context, &self.name, &former.scope, keys);
        Ok(Outcome::Stored)
    }
}

/// Sets how many objects a scope may have. Those that it has remain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetKmipQuota {
    pub scope: String,
    pub quota: u32,
}

impl SetKmipQuota {
    /// The scope after this command.
    pub fn updated(&self, index: &Index) -> Result<KmipScope, Refusal> {
        let former = index.kmip_scope(&self.scope)?;
        check_quota(index, &self.scope, self.quota)?;
        Ok(KmipScope {
            quota: self.quota,
            ..*former
        })
    }

    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let scope = self.updated(context.index)?;
        let id = RecordId::KmipScope(self.scope.clone());
        context.writes.put(id, Record::KmipScope(scope));
        Ok(Outcome::Stored)
    }
}

/// Replaces the certificate of the listeners.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetKmipCertificate {
    pub certificate: KmipCertificate,
    /// The private keys that change, each sealed for its next revision.
    pub sealed_keys: Vec<(KmipKeyOwner, Vec<u8>)>,
}

impl SetKmipCertificate {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        if self.certificate.revision != certificate_revision(index) + 1 {
            return Err(Refusal::Conflict);
        }

        for (owner, record) in &self.sealed_keys {
            let path = RecordPath::kmip_private_key(*owner);
            let former = index.kmip_private_key(*owner);
            let sealed = check_sealed(context.cluster_id, &path, former, record)?;
            let id = RecordId::KmipPrivateKey(*owner);
            context.writes.put(id, Record::SecretValue(sealed));
        }

        let record = Record::KmipCertificate(Box::new(self.certificate.clone()));
        context.writes.put(RecordId::KmipCertificate, record);
        Ok(Outcome::Stored)
    }
}

pub(super) fn certificate_revision(index: &Index) -> u64 {
    index.kmip_certificate().map_or(0, |it| it.revision)
}

pub(super) fn client_revision(index: &Index, name: &str) -> u64 {
    index.kmip_client(name).map_or(0, |it| it.revision)
}

fn put_client(context: &mut ApplyContext<'_>, name: &str, scope: &str, keys: Vec<PinnedKey>) {
    let client = KmipClient {
        scope: scope.to_owned(),
        keys,
        revision: client_revision(context.index, name) + 1,
    };
    let id = RecordId::KmipClient(name.to_owned());
    context.writes.put(id, Record::KmipClient(Box::new(client)));
}

/// All quotas together are limited, so that no scope can take what another was promised.
fn check_quota(index: &Index, scope: &str, quota: u32) -> Result<(), Refusal> {
    let others = index.kmip_scopes().filter(|(name, _)| *name != scope);
    let promised: u32 = others.map(|(_, it)| it.quota.max(it.objects)).sum();

    if (1..=QUOTA_MAX).contains(&quota) && promised + quota <= ALL_QUOTAS_MAX {
        return Ok(());
    }
    Err(Refusal::KmipQuotaInvalid)
}

const CLIENTS_MAX: usize = 4_096;
/// The keys of one client that are not revoked.
const KEYS_MAX: usize = 8;
const ALL_QUOTAS_MAX: u32 = 500_000;
