//! In which incarnation an identity is, and which certificates of former ones are refused.

use crate::records::incarnations::{HeldKey, IncarnationRecord};
use crate::{IdentityState, Index, Record, RecordId, Role, SessionState, SpkiHash};

impl Index {
    /// In which incarnation an identity is, and which ones have ended.
    pub fn incarnation(&self, role: Role, id: &str) -> IncarnationRecord {
        match self.get(&RecordId::Incarnation(role, id.to_owned())) {
            Some(Record::Incarnation(found)) => found.clone(),
            Some(_) | None => IncarnationRecord::default(),
        }
    }

    /// Up to which incarnation certificates of this identity are refused; 0 for none. What is
    /// revoked has ended with the one that it had.
    pub fn ended_incarnation(&self, role: Role, id: &str) -> u32 {
        let known = self.incarnation(role, id);
        let identity = self.identity(role, id);
        if identity.is_some_and(|identity| identity.state == IdentityState::Revoked) {
            known.current
        } else {
            known.ended
        }
    }

    /// All identities of gateways and devices of which an incarnation has ended, with the last one.
    pub fn ended_incarnations(&self) -> impl Iterator<Item = (Role, &str, u32)> {
        let identities = [Role::Gateway, Role::Device].map(|role| self.identities(role));
        identities
            .into_iter()
            .flatten()
            .filter_map(move |identity| {
                let ended = self.ended_incarnation(identity.role, &identity.id);
                (ended > 0).then_some((identity.role, identity.id.as_str(), ended))
            })
            .chain(self.ended_unknown_gateways())
    }

    /// The same of the gateways that joined and were revoked after the backup that was restored.
    pub fn ended_unknown_gateways(&self) -> impl Iterator<Item = (Role, &str, u32)> {
        let first = RecordId::Incarnation(Role::Gateway, String::new());
        let gateways = self.records.range(first..).map_while(|entry| match entry {
            (RecordId::Incarnation(Role::Gateway, id), Record::Incarnation(known)) => {
                Some((Role::Gateway, id.as_str(), known.ended))
            }
            _ => None,
        });
        gateways.filter(|(role, id, _)| self.identity(*role, id).is_none())
    }

    /// The accepted gateways that have joined again, and whose former certificates are not refused
    /// yet; each with the last of those incarnations.
    pub fn replaced_gateways(&self) -> impl Iterator<Item = (&str, u32)> {
        let gateways = self.identities(Role::Gateway);
        gateways.filter_map(|gateway| {
            let id = gateway.id.as_str();
            let replaced = self
                .incarnation(Role::Gateway, id)
                .current
                .saturating_sub(1);
            (replaced > self.ended_incarnation(Role::Gateway, id)).then_some((id, replaced))
        })
    }

    /// The keys that gateways have, or had, for a device, newest last. Keys whose certificates were
    /// issued before this was recorded are missing.
    pub fn held_keys(&self, device_id: &str) -> &[HeldKey] {
        match self.get(&RecordId::HeldKeys(device_id.to_owned())) {
            Some(Record::HeldKeys(found)) => found,
            Some(_) | None => &[],
        }
    }

    /// The gateway whose key a device's certificate is for.
    pub fn holder(&self, device_id: &str, spki_sha256: &SpkiHash) -> Option<&HeldKey> {
        let mut keys = self.held_keys(device_id).iter();
        keys.rfind(|held| held.spki_sha256 == *spki_sha256)
    }

    /// Whether this identity is accepted with this public key; none if the identity is not known. A
    /// device is not accepted once the gateway that has the key was revoked.
    pub fn accepts(&self, role: Role, id: &str, spki_sha256: &SpkiHash) -> Option<bool> {
        let Some(identity) = self.identity(role, self.holder_id(role, id, spki_sha256)) else {
            // An application need not have a default host.
            return self.has_named_hosts(role, id).then_some(false);
        };
        if role == Role::Operator
            && let Some(session) = self.session(id, spki_sha256)
        {
            let is_active = identity.state == IdentityState::Active;
            return Some(is_active && session.state == SessionState::Active);
        }
        let holder = (role == Role::Device).then(|| self.holder(id, spki_sha256));
        let is_held_by_former = holder.flatten().is_some_and(|held| self.has_ended(held));
        Some(identity.accepts(spki_sha256) && !is_held_by_former)
    }

    /// For an identity that is not [accepted](Self::accepts): whether gateways refuse its
    /// certificates too. They do not if the id only joined again.
    pub fn is_revoked(&self, role: Role, id: &str, spki_sha256: &SpkiHash) -> bool {
        let id = self.holder_id(role, id, spki_sha256);
        let holder = (role == Role::Device).then(|| self.holder(id, spki_sha256));
        let is_held_by_former = holder.flatten().is_some_and(|held| self.has_ended(held));
        // Which incarnation had a key is not stored. It is assumed to be the previous one.
        let ended = self.ended_incarnation(role, id);
        let former = self.incarnation(role, id).current.saturating_sub(1);
        is_held_by_former || (ended > 0 && ended >= former)
    }

    /// Whether the gateway that has a key was revoked, in the incarnation that got it.
    pub fn has_ended(&self, held: &HeldKey) -> bool {
        held.incarnation <= self.ended_incarnation(Role::Gateway, &held.gateway_id)
    }
}
