//! Reads of the certificate authorities, and of who has not followed their rotation.

use crate::{
    AuthoritiesRecord, AuthorityStage, IdentityRecord, IdentityState, Index, NextAuthority, NodeId,
    Record, RecordId, Renewal, Role, SpkiHash,
};

/// An identity that has not renewed its certificate since the last step of a rotation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingIdentity {
    pub role: Role,
    pub id: String,
    /// When that certificate ends, milliseconds since 1970-01-01 UTC.
    pub not_after_ms: u64,
    /// Whether its authority is retired, so that it cannot renew.
    pub must_enroll: bool,
}

impl Index {
    /// The rotations so far; no steps where there was none.
    pub fn authorities(&self) -> AuthoritiesRecord {
        self.stored_authorities().cloned().unwrap_or_default()
    }

    pub fn authority_steps(&self) -> u64 {
        self.stored_authorities().map_or(0, |it| it.steps)
    }

    pub fn authority_stage(&self) -> AuthorityStage {
        let stored = self.stored_authorities();
        stored.map_or(AuthorityStage::Single, AuthoritiesRecord::stage)
    }

    pub fn next_authority(&self) -> Option<&NextAuthority> {
        let Record::NextAuthority(found) = self.get(&RecordId::NextAuthority)? else {
            return None;
        };
        Some(found)
    }

    /// The certificates that every process shall trust, DER. The first signs for clients.
    pub fn trusted_authorities(&self) -> Vec<Vec<u8>> {
        let own = self.cluster().map(|it| it.ca_certificates.clone());
        let mut trusted = own.unwrap_or_default();
        trusted.extend(self.next_authority().map(|it| it.certificate.clone()));
        if self.authority_stage() == AuthorityStage::Activated {
            trusted.reverse();
        }
        trusted
    }

    /// The trusted certificates and then the retired ones: for what was signed in the past.
    pub fn all_authorities(&self) -> Vec<Vec<u8>> {
        [self.trusted_authorities(), self.authorities().retired].concat()
    }

    /// Whether this key has had a certificate since the last step.
    pub fn has_renewed(&self, role: Role, id: &str, key: &SpkiHash) -> bool {
        self.renewed_after(role, id, key) >= self.authority_steps()
    }

    /// The accepted identities that have not renewed since the last step, by role and id.
    pub fn pending_identities(&self, now_ms: u64) -> Vec<PendingIdentity> {
        let Some(authorities) = self.stored_authorities() else {
            return Vec::new();
        };
        let identities = ROLES.into_iter().flat_map(|role| self.identities(role));
        let accepted = identities.filter(|it| it.state == IdentityState::Active);
        let pending = accepted.filter_map(|identity| {
            let (steps, not_after_ms) = self.deciding_certificate(identity, now_ms)?;
            (steps < authorities.steps).then(|| PendingIdentity {
                role: identity.role,
                id: identity.id.clone(),
                not_after_ms,
                // Nodes know each other by their keys, and can always renew.
                must_enroll: identity.role != Role::Node && authorities.is_retired_at(steps),
            })
        });
        pending.collect()
    }

    /// The members that have not renewed since the last `prepare`, and so lack its authority.
    pub fn unprepared_nodes(&self) -> Vec<NodeId> {
        let prepared = self.authorities().prepared_steps();
        let lacks = |id: &NodeId| {
            let renewals = self.renewals(Role::Node, &id.to_string());
            prepared > 0 && renewals.iter().all(|it| it.steps < prepared)
        };
        self.nodes().map(|it| it.node_id).filter(lacks).collect()
    }

    pub(crate) fn renewals(&self, role: Role, id: &str) -> &[Renewal] {
        match self.get(&RecordId::Renewals(role, id.to_owned())) {
            Some(Record::Renewals(found)) => found,
            Some(_) | None => &[],
        }
    }

    /// The steps and the end of the oldest certificate that is valid, or else of the newest one.
    /// A device's expired certificate does not count: its gateway gets the next one.
    fn deciding_certificate(&self, identity: &IdentityRecord, now_ms: u64) -> Option<(u64, u64)> {
        let role = identity.role;
        let id = identity.id.as_str();
        let keys = identity.keys.iter();
        let keys = keys.filter(|key| self.accepts(role, id, &key.spki_sha256) == Some(true));
        let (valid, expired): (Vec<_>, Vec<_>) = keys
            .map(|key| {
                (
                    self.renewed_after(role, id, &key.spki_sha256),
                    key.not_after_ms,
                )
            })
            .partition(|(_, not_after_ms)| *not_after_ms > now_ms);
        let newest = expired.into_iter().max().filter(|_| role != Role::Device);
        valid.into_iter().min().or(newest)
    }

    fn renewed_after(&self, role: Role, id: &str, key: &SpkiHash) -> u64 {
        let mut renewals = self.renewals(role, id).iter();
        let found = renewals.find(|renewal| renewal.spki_sha256 == *key);
        found.map_or(0, |renewal| renewal.steps)
    }

    fn stored_authorities(&self) -> Option<&AuthoritiesRecord> {
        let Record::Authorities(found) = self.get(&RecordId::Authorities)? else {
            return None;
        };
        Some(found)
    }
}

const ROLES: [Role; 5] = [
    Role::Node,
    Role::Gateway,
    Role::Device,
    Role::App,
    Role::Operator,
];
