//! Join tokens, the identities that are made of them, and certificates.

use common::time::is_future;
use serde::{Deserialize, Serialize};

use super::gateways::revoked_record;
use super::incarnations::{self, are_counted, begin_next};
use super::{bindings, groups, operator_keys, renewals, roles, sessions};
use crate::context::ApplyContext;
use crate::limits::{ADDRESS_BYTES_MAX, IDENTITY_KEYS_MAX, PUBLIC_KEY_BYTES_MAX};
use crate::names::is_id;
use crate::{
    Addresses, Binding, Consumption, DeviceState, FORMAT_ACCOUNTS, FORMAT_ROUTES, FORMAT_TIME,
    GatewayRole, HeldKey, IdentityKey, IdentityRecord, IdentityState, IncarnationRecord, Index,
    NodeId, NodeRecord, Outcome, Record, RecordId, Refusal, Role, SpkiHash, TokenRecord,
};

/// A joiner with the hash of its token's secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsumeJoinToken {
    pub secret_sha256: [u8; 32],
    /// What the joiner takes the token to be for. Nothing in a token's text proves it: the record
    /// does.
    pub role: Role,
    /// The joiner's public key; only it may repeat the join.
    pub spki_sha256: SpkiHash,
    /// When the certificate about to be issued ends.
    pub not_after_ms: u64,
    /// Present if the joiner is a node.
    pub node: Option<NodeJoin>,
}

/// What a joining node reports about itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeJoin {
    pub addresses: Addresses,
    /// SubjectPublicKeyInfo, DER.
    #[serde(with = "serde_bytes")]
    pub public_key: Vec<u8>,
}

/// A joiner with its token, and what it joins as.
pub struct TokenClaim<'a> {
    pub secret_sha256: &'a [u8; 32],
    pub role: Role,
    pub spki_sha256: &'a SpkiHash,
}

impl TokenClaim<'_> {
    /// The token, if this joiner may use it at this time of the state's clock. Apply checks that;
    /// the leader checks it before, so that unauthenticated clients write nothing to the log.
    ///
    /// # Errors
    /// One refusal, whatever is wrong with the token; another if it is bound to another key.
    pub fn usable_token<'a>(
        &self,
        index: &'a Index,
        now_ms: u64,
    ) -> Result<&'a TokenRecord, Refusal> {
        let token = index.token(&token_id(self.secret_sha256));
        let token = token.ok_or(Refusal::TokenInvalid)?;
        let ours = token
            .consumed
            .as_ref()
            .is_none_or(|by| by.spki_sha256 == *self.spki_sha256);
        let usable = token.secret_sha256 == *self.secret_sha256
            && token.expires_ms > now_ms
            && token.role == self.role
            && ours;
        if !usable {
            return Err(Refusal::TokenInvalid);
        }

        let binding = index.token_binding(token_id(self.secret_sha256));
        if binding.is_some_and(|binding| !binding.admits(self.spki_sha256)) {
            return Err(Refusal::TokenForOtherKey);
        }
        Ok(token)
    }
}

impl Index {
    /// The id that the token with this secret gives.
    pub fn invited_id(&self, secret_sha256: &[u8; 32]) -> Option<&str> {
        Some(&self.token(&token_id(secret_sha256))?.id)
    }

    /// The only role that a gateway gets by the token with this secret, if the token names one.
    pub fn invited_gateway_role(&self, secret_sha256: &[u8; 32]) -> Option<GatewayRole> {
        let token_id = token_id(secret_sha256);
        if self.token_group(&token_id).is_some() {
            return Some(GatewayRole::Edge);
        }
        self.token_binding(token_id)?.gateway_role()
    }
}

impl ConsumeJoinToken {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let holder = TokenClaim {
            secret_sha256: &self.secret_sha256,
            role: self.role,
            spki_sha256: &self.spki_sha256,
        };
        let token = holder.usable_token(context.index, context.now_ms)?;
        if (token.role == Role::Node) != self.node.is_some() {
            return Err(Refusal::TokenInvalid);
        }
        if let Some(former) = &token.consumed {
            return joined(token.role, former.id.clone());
        }
        let mut token = token.clone();
        let id = match &self.node {
            Some(node) => Self::admit_node(context, node, token.replaces)?,
            None => token.id.clone(),
        };
        self.put_identity(context, token.role, &id)?;
        self.bind(context, &token)?;
        if token.role == Role::Operator {
            sessions::withdraw(context, &id);
        }
        if token.role == Role::Gateway {
            groups::join(context, &id, &token_id(&self.secret_sha256))?;
        }
        if token.role == Role::Operator {
            operator_keys::join(context, &id, token_id(&self.secret_sha256));
        }
        if let Some(given) = context.index.token_roles(&token_id(&self.secret_sha256)) {
            roles::set(context, &id, given)?;
        }
        if token.role == Role::Operator
            && let Some(makers) = context.index.token_makers(&token_id(&self.secret_sha256))
        {
            // With a new invitation, the inviters are replaced.
            let inviters = Record::Inviters(makers.clone());
            context
                .writes
                .put(RecordId::Inviters(token.role, id.clone()), inviters);
        }
        token.consumed = Some(Consumption {
            spki_sha256: self.spki_sha256,
            id: id.clone(),
        });
        let role = token.role;
        context.writes.put(
            RecordId::Token(token_id(&self.secret_sha256)),
            Record::Token(Box::new(token)),
        );
        joined(role, id)
    }

    fn bind(&self, context: &mut ApplyContext<'_>, token: &TokenRecord) -> Result<(), Refusal> {
        let index = context.index;
        let own = token_id(&self.secret_sha256);

        // Whoever has another token for this id could replace the key that it was bound to.
        if matches!(index.token_binding(own), Some(Binding::Key(_))) {
            let tokens = index.tokens_for(token.role, &token.id);
            for other in tokens.filter(|other| *other != own) {
                remove_token(context, other);
            }
        }
        bindings::join(context, own, token)
    }

    /// Gives the node an id that was never given and records how it is known.
    fn admit_node(
        context: &mut ApplyContext<'_>,
        node: &NodeJoin,
        replaces: Option<NodeId>,
    ) -> Result<String, Refusal> {
        let Addresses { api, peer, join } = &node.addresses;
        let too_long = [api, peer, join]
            .iter()
            .any(|a| a.len() > ADDRESS_BYTES_MAX);
        if too_long || node.public_key.len() > PUBLIC_KEY_BYTES_MAX {
            return Err(Refusal::TooLarge);
        }
        let node_id = NodeId(context.counters.next_node_id);
        context.counters.next_node_id += 1;
        context.writes.put(
            RecordId::Node(node_id),
            Record::Node(Box::new(NodeRecord {
                node_id,
                addresses: node.addresses.clone(),
                public_key: node.public_key.clone(),
                replaces,
            })),
        );
        Ok(node_id.to_string())
    }

    /// Whether this token was made to enrol a revoked id again. Other tokens were made before the
    /// revocation.
    fn is_readmission(&self, context: &ApplyContext<'_>, role: Role, id: &str) -> bool {
        let readmission = context.index.incarnation(role, id).readmission;
        readmission == Some(token_id(&self.secret_sha256))
    }

    /// Stores the identity with only this key: an identity that joins again has lost its former
    /// keys.
    fn put_identity(
        &self,
        context: &mut ApplyContext<'_>,
        role: Role,
        id: &str,
    ) -> Result<(), Refusal> {
        context.index.check_host_key(role, id, &self.spki_sha256)?;

        if let Some(known) = context.index.identity(role, id) {
            let is_revoked = known.state == IdentityState::Revoked;
            if is_revoked && !self.is_readmission(context, role, id) {
                return Err(Refusal::IdentityRevoked);
            }
            context.counters.identity_epoch += 1;
            if role == Role::Gateway {
                if !is_revoked {
                    // The holder of the former key may still use its last lease.
                    revoked_record(context, id);
                }
                begin_next(context, role, id, is_revoked);
            } else if is_revoked {
                begin_next(context, role, id, true);
            }
        }
        let identity = IdentityRecord {
            role,
            id: id.to_owned(),
            state: IdentityState::Active,
            keys: vec![IdentityKey {
                spki_sha256: self.spki_sha256,
                not_after_ms: self.not_after_ms,
            }],
        };
        renewals::record(context, &identity, self.spki_sha256);
        context.writes.put(
            RecordId::Identity(role, id.to_owned()),
            Record::Identity(identity),
        );
        Ok(())
    }
}

fn joined(role: Role, id: String) -> Result<Outcome, Refusal> {
    let node_id = match role {
        Role::Node => id.parse().ok().map(NodeId),
        Role::Gateway | Role::Device | Role::App | Role::Operator => None,
    };
    Ok(Outcome::Joined { role, id, node_id })
}

/// A token, without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateJoinToken {
    pub secret_sha256: [u8; 32],
    pub role: Role,
    /// Which one; empty for a node.
    pub id: String,
    /// For a node: the member in whose place it joins.
    pub replaces: Option<NodeId>,
    /// When it ends, milliseconds since 1970-01-01 UTC.
    pub expires_ms: u64,
}

impl CreateJoinToken {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if self.role == Role::Gateway {
            groups::check(context.index, &self.id, None)?;
        }
        // Its join would also admit the revoked person's logins again.
        if self.role == Role::Operator
            && context.index.is_revoked_operator(&self.id)
            && context.index.is_listed(&self.id)
        {
            return Err(Refusal::RevokedListed);
        }
        self.store(context)
    }

    /// Stores the token, whatever its group is.
    pub(super) fn store(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let id_allowed = match self.role {
            Role::Node => self.id.is_empty(),
            Role::Gateway | Role::Operator => is_id(&self.id),
            Role::App => is_id(&self.id) || context.index.is_host_id(self.role, &self.id),
            // A device's key pair is made by its edge gateway, which asks over its own identity.
            Role::Device => false,
        };
        if !id_allowed {
            return Err(Refusal::NameInvalid);
        }
        if let Some(former) = self.replaces
            && (self.role != Role::Node || context.index.node(former).is_none())
        {
            return Err(Refusal::NodeNotFound);
        }
        let token_id = token_id(&self.secret_sha256);
        if context.index.token(&token_id).is_some() {
            return Err(Refusal::IdExists);
        }
        let identity = context.index.identity(self.role, &self.id);
        if identity.is_some_and(|known| known.state == IdentityState::Revoked) {
            self.readmit(context, token_id)?;
        }
        self.store_makers(context, token_id);
        // Each new token sweeps away some that have ended, so that they never accumulate.
        for ended in context
            .index
            .expired_tokens(context.now_ms)
            .take(TOKEN_SWEEP_MAX)
        {
            remove_token(context, ended);
        }
        context.writes.put(
            RecordId::Token(token_id),
            Record::Token(Box::new(TokenRecord {
                secret_sha256: self.secret_sha256,
                role: self.role,
                id: self.id.clone(),
                replaces: self.replaces,
                expires_ms: self.expires_ms,
                consumed: None,
            })),
        );
        Ok(Outcome::TokenCreated)
    }

    /// Lets only this token enrol a revoked id again. Earlier tokens are deleted:
    /// they would become valid again with the id.
    fn readmit(&self, context: &mut ApplyContext<'_>, token_id: [u8; 16]) -> Result<(), Refusal> {
        if self.role == Role::Node || !incarnations::are_counted(context) {
            return Err(Refusal::IdentityRevoked);
        }
        for former in context.index.tokens_for(self.role, &self.id) {
            remove_token(context, former);
        }
        let known = context.index.incarnation(self.role, &self.id);
        let readmitting = IncarnationRecord {
            readmission: Some(token_id),
            ..known
        };
        let id = RecordId::Incarnation(self.role, self.id.clone());
        context.writes.put(id, Record::Incarnation(readmitting));
        Ok(())
    }

    /// Records who invites: an operator cannot approve requests of their inviter, and the tokens
    /// of a revoked operator are deleted.
    fn store_makers(&self, context: &mut ApplyContext<'_>, token_id: [u8; 16]) {
        let maker = context.caller.map(|caller| caller.id.clone());
        if self.role == Role::Operator || context.index.format_version() >= FORMAT_ROUTES {
            let makers = maker.into_iter().chain(context.approver.clone()).collect();
            let id = RecordId::TokenMakers(token_id);
            context.writes.put(id, Record::TokenMakers(makers));
        }
    }
}

/// Deletes the tokens of an id that has not joined, and returns whether it was invited. Nodes of an
/// older format refuse such a revocation.
pub(super) fn withdraw_invitations(context: &mut ApplyContext<'_>, role: Role, id: &str) -> bool {
    let index = context.index;
    let is_invited = index.invited(context.now_ms).any(|it| it == (role, id));
    if !is_invited || index.format_version() < FORMAT_ACCOUNTS {
        return false;
    }

    for token in index.tokens_for(role, id) {
        remove_token(context, token);
    }
    true
}

/// Removes a token with what belongs to it.
pub(super) fn remove_token(context: &mut ApplyContext<'_>, token_id: [u8; 16]) {
    context.writes.remove(RecordId::Token(token_id));
    context.writes.remove(RecordId::TokenMakers(token_id));
    groups::remove_token_group(context, token_id);
    operator_keys::remove_token_end(context, token_id);
    bindings::remove_token_binding(context, token_id);
    // Members of an older format cannot read this id, also in a removal.
    if context.index.token_roles(&token_id).is_some() {
        context.writes.remove(RecordId::TokenRoles(token_id));
    }
}

/// Ended tokens removed by one new one.
const TOKEN_SWEEP_MAX: usize = 8;

/// The first 16 bytes of the hash find the token; all 32 are compared.
pub(super) fn token_id(secret_sha256: &[u8; 32]) -> [u8; 16] {
    let mut id = [0; 16];
    id.copy_from_slice(&secret_sha256[..16]);
    id
}

/// A certificate about to be issued: a renewal, or a device's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordCertificate {
    pub role: Role,
    pub id: String,
    pub spki_sha256: SpkiHash,
    /// When it ends, milliseconds since 1970-01-01 UTC.
    pub not_after_ms: u64,
}

impl RecordCertificate {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let mut identity = self.identity(context)?;
        self.check_host(context)?;
        let held = self.held(context)?;
        // Expired certificates are not accepted anyway.
        identity
            .keys
            .retain(|key| key.not_after_ms > context.now_ms);
        let known = identity
            .keys
            .iter_mut()
            .find(|key| key.spki_sha256 == self.spki_sha256);
        match known {
            // A clock that was ahead has dated the former certificate.
            Some(key)
                if context.index.format_version() >= FORMAT_TIME
                    && is_future(key.not_after_ms, self.not_after_ms) =>
            {
                key.not_after_ms = self.not_after_ms
            }
            Some(key) => key.not_after_ms = key.not_after_ms.max(self.not_after_ms),
            None => identity.keys.push(IdentityKey {
                spki_sha256: self.spki_sha256,
                not_after_ms: self.not_after_ms,
            }),
        }
        if identity.keys.len() > IDENTITY_KEYS_MAX {
            identity.keys.remove(0);
            context.counters.identity_epoch += 1;
        }
        if self.role == Role::Operator {
            operator_keys::record_use(context, &self.id);
        }
        if let Some(held) = held {
            let held = self.add_certificate(context, held, &identity);
            let id = RecordId::HeldKeys(self.id.clone());
            context.writes.put(id, Record::HeldKeys(held));
        }
        renewals::record(context, &identity, self.spki_sha256);
        context.writes.put(
            RecordId::Identity(self.role, self.id.clone()),
            Record::Identity(identity),
        );
        Ok(Outcome::CertificateRecorded)
    }

    /// A host of an application adds keys only to its own record, so that its revocation ends all.
    fn check_host(&self, context: &ApplyContext<'_>) -> Result<(), Refusal> {
        let index = context.index;
        if let Some(caller) = context.caller
            && index.has_named_hosts(caller.role, &caller.id)
            && index.holder_id(caller.role, &caller.id, &caller.spki_sha256) != self.id
        {
            return Err(Refusal::Conflict);
        }

        index.check_host_key(self.role, &self.id, &self.spki_sha256)
    }

    /// For a device: the gateway whose key this is, which asks for the certificate, or did when the
    /// device's own key asks for the next one.
    fn held(&self, context: &ApplyContext<'_>) -> Result<Option<HeldKey>, Refusal> {
        let Some(caller) = context.caller.filter(|_| are_counted(context)) else {
            return Ok(None);
        };
        let index = context.index;
        let id = &self.id;
        let known = index.holder(id, &self.spki_sha256);
        let held = match (self.role, caller.role) {
            (Role::Device, Role::Gateway) => {
                let device = index.device(id).ok_or(Refusal::DeviceNotFound)?;
                if !index.may_connect(&caller.id, &device.gateway) {
                    // It was moved since this was decided.
                    return Err(Refusal::Conflict);
                }
                if known.is_some_and(|known| index.has_ended(known)) {
                    return Err(Refusal::KeyHeldByFormer);
                }
                Some((
                    caller.id.clone(),
                    index.incarnation(Role::Gateway, &caller.id).current,
                ))
            }
            (Role::Device, Role::Device) => {
                // Without one the key may be a revoked gateway's: 0.1.0 did not store whose it is.
                let holder = index.holder(id, &caller.spki_sha256);
                let holder = holder.ok_or(Refusal::KeyHeldByFormer)?;
                Some((holder.gateway_id.clone(), holder.incarnation))
            }
            (_, _) => None,
        };
        Ok(held.map(|(gateway_id, incarnation)| HeldKey {
            spki_sha256: self.spki_sha256,
            gateway_id,
            incarnation,
        }))
    }

    /// The keys that are known of a device, with this one: those that it can use, and some of those
    /// that it could use before.
    fn add_certificate(
        &self,
        context: &ApplyContext<'_>,
        newest: HeldKey,
        identity: &IdentityRecord,
    ) -> Vec<HeldKey> {
        let is_used = |held: &HeldKey| {
            let mut keys = identity.keys.iter();
            keys.any(|key| key.spki_sha256 == held.spki_sha256)
        };
        let known = context.index.held_keys(&self.id).iter();
        let others = known.filter(|held| held.spki_sha256 != newest.spki_sha256);
        let (used, mut former): (Vec<_>, Vec<_>) = others.cloned().partition(is_used);
        let too_many = former.len().saturating_sub(IDENTITY_KEYS_MAX);
        former.drain(..too_many);
        former.into_iter().chain(used).chain([newest]).collect()
    }

    /// The identity as it is; a device's begins with its first certificate.
    fn identity(&self, context: &ApplyContext<'_>) -> Result<IdentityRecord, Refusal> {
        if self.role == Role::Device {
            let device = context.index.device(&self.id);
            let device = device.ok_or(Refusal::DeviceNotFound)?;
            if device.state == DeviceState::Revoked {
                return Err(Refusal::DeviceRevoked);
            }
        }
        match context.index.identity(self.role, &self.id) {
            Some(known) if known.state == IdentityState::Revoked => Err(Refusal::IdentityRevoked),
            Some(known) => Ok(known.clone()),
            None if self.role == Role::Device => Ok(IdentityRecord {
                role: Role::Device,
                id: self.id.clone(),
                state: IdentityState::Active,
                keys: Vec::new(),
            }),
            None => Err(Refusal::IdentityNotFound),
        }
    }
}
