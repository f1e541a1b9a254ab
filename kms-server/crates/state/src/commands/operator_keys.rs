//! Ends of operators' keys, and what holders declare about them (ADR 0082).
//!
//! An end that has passed deletes nothing, and a use never brings an end nearer. So a key that a
//! wrong clock has ended works again when the clock is right.

use common::key_protection::KeyProtection;
use serde::{Deserialize, Serialize};

use crate::context::ApplyContext;
use crate::{IdentityState, Index, NEVER, OperatorKey, Outcome, Record, RecordId, Refusal, Role};

/// Changes the limits that it has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetOperatorEnd {
    /// None for the cluster, which has only `unused_ms`.
    pub id: Option<String>,
    pub ends_ms: Option<u64>,
    pub unused_ms: Option<u64>,
}

impl SetOperatorEnd {
    /// Whether no key can be used for longer than before.
    pub fn only_shortens(&self, index: &Index) -> bool {
        let key = self.id.as_deref().map(|id| index.operator_key(id));
        let key = key.unwrap_or(&OperatorKey::UNLIMITED);
        let is_earlier = |ends_ms: u64| ends_ms != NEVER && ends_ms <= key.ends_ms;
        self.ends_ms.is_none_or(is_earlier)
            && self.unused_ms.is_none_or(|ms| ms < limit_ms(index, key))
    }

    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        match (&self.id, self.unused_ms) {
            (Some(id), _) => self.set_own(context, id)?,
            (None, Some(unused_ms)) => set_for_cluster(context, unused_ms),
            (None, None) => return Err(Refusal::IdentityUnknown),
        }
        // What was found to shorten the former limits may extend these, and is decided again.
        context.counters.policy_epoch += 1;
        Ok(Outcome::Stored)
    }

    fn set_own(&self, context: &mut ApplyContext<'_>, id: &str) -> Result<(), Refusal> {
        let index = context.index;
        let operator = index.identity(Role::Operator, id);
        operator.ok_or(Refusal::IdentityUnknown)?;
        if index.is_revoked_operator(id) {
            return Err(Refusal::IdentityRevoked);
        }
        let mut key = index.operator_key(id).clone();
        if let Some(ends_ms) = self.ends_ms {
            key.ends_ms = ends_ms;
            // An earlier invitation must not bring a later end back, nor lose a nearer one.
            for token in index.tokens_for(Role::Operator, id) {
                if index.token_key_end_ms(token).is_some_and(|it| it > ends_ms) {
                    let end = Record::TokenKeyEnd(ends_ms);
                    context.writes.put(RecordId::TokenKeyEnd(token), end);
                }
            }
        }
        if let Some(unused_ms) = self.unused_ms {
            key.unused_ends_ms = unused_end_under(context, &key, unused_ms);
            key.own_unused_ms = Some(unused_ms);
        }
        store(context, id, key);
        Ok(())
    }
}

fn set_for_cluster(context: &mut ApplyContext<'_>, unused_ms: u64) {
    let index = context.index;
    // Who only logs in has no key, and may be forgotten.
    let operators = index.identities(Role::Operator);
    for operator in operators.filter(|it| !it.keys.is_empty()) {
        let mut key = index.operator_key(&operator.id).clone();
        // An expired key is given back only by name.
        if key.own_unused_ms.is_none() && key.unused_ends_ms > context.now_ms {
            key.unused_ends_ms = unused_end_under(context, &key, unused_ms);
            store(context, &operator.id, key);
        }
    }
    let limit = Record::UnusedLimit(unused_ms);
    context.writes.put(RecordId::UnusedLimit, limit);
}

/// A new limit counts from now, so no key expires at once. A shorter one postpones nothing.
fn unused_end_under(context: &ApplyContext<'_>, key: &OperatorKey, unused_ms: u64) -> u64 {
    let from_now_ms = context.now_ms.saturating_add(unused_ms);
    if unused_ms < limit_ms(context.index, key) {
        from_now_ms.min(key.unused_ends_ms)
    } else {
        from_now_ms
    }
}

fn limit_ms(index: &Index, key: &OperatorKey) -> u64 {
    key.own_unused_ms.unwrap_or_else(|| index.unused_limit_ms())
}

/// Records what the caller says about the key that it has proved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeclareKeyProtection(pub KeyProtection);

impl DeclareKeyProtection {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let id = context.operator()?;
        let mut key = context.index.operator_key(id).clone();
        key.protection = context.caller.map(|caller| (caller.spki_sha256, self.0));
        store(context, id, key);
        Ok(Outcome::Stored)
    }
}

/// For an operator who joins. Only a revoked id loses its limits: it may be another person's now.
pub(super) fn join(context: &mut ApplyContext<'_>, id: &str, token_id: [u8; 16]) {
    let index = context.index;
    let former = index.identity(Role::Operator, id);
    let mut key = if former.is_some_and(|it| it.state == IdentityState::Active) {
        index.operator_key(id).clone()
    } else {
        OperatorKey::UNLIMITED
    };
    key.ends_ms = index.token_key_end_ms(token_id).unwrap_or(key.ends_ms);
    key.unused_ends_ms = context.now_ms.saturating_add(limit_ms(index, &key));
    store(context, id, key);
}

/// For a renewal. Certificates last a day, so every key in use is renewed.
pub(super) fn record_use(context: &mut ApplyContext<'_>, id: &str) {
    let mut key = context.index.operator_key(id).clone();
    let from_now_ms = context.now_ms.saturating_add(limit_ms(context.index, &key));
    if from_now_ms > key.unused_ends_ms || key.unused_ends_ms == NEVER {
        key.unused_ends_ms = from_now_ms;
    }
    store(context, id, key);
}

pub(super) fn remove_token_end(context: &mut ApplyContext<'_>, token_id: [u8; 16]) {
    // Members of an older format cannot read this id, also in a removal.
    if context.index.token_key_end_ms(token_id).is_some() {
        context.writes.remove(RecordId::TokenKeyEnd(token_id));
    }
}

/// Writes only a change, and so nothing in a state of an older format, which has no limits.
fn store(context: &mut ApplyContext<'_>, id: &str, key: OperatorKey) {
    if *context.index.operator_key(id) != key {
        let id = RecordId::OperatorKey(id.to_owned());
        context.writes.put(id, Record::OperatorKey(Box::new(key)));
    }
}
