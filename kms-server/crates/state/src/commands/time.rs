//! Sets the state's time back, and with it everything that ends or is due (ADR 0065).

use serde::{Deserialize, Serialize};

use super::{
    approvals, authorities, identities, imports, kmip_deletion, policies, secret_expiry, sessions,
};
use crate::context::ApplyContext;
use crate::{
    ApprovalRecord, DESTRUCTION_WAIT_MAX_S, DESTRUCTION_WAIT_MIN_S, ImportRecord, Outcome, Record,
    RecordId, Refusal, TokenRecord, Writes,
};

/// Sets the state's time back from that of its entry. Nothing revives, and nothing lasts longer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetTimeBack {
    /// The time by most voters' clocks.
    pub to_ms: u64,
    /// The epoch at which it was decided, so that a repetition moves nothing twice.
    pub policy_epoch: u64,
    /// Whether the entry's time includes all time that has elapsed. Otherwise the state's time has
    /// stood still for an unknown while.
    pub measured: bool,
}

impl SetTimeBack {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if self.policy_epoch != context.counters.policy_epoch || self.to_ms >= context.now_ms {
            return Err(Refusal::Conflict);
        }
        self.move_policies(context);
        self.move_tokens(context);
        self.move_approvals(context);
        self.move_imports(context);
        self.move_destructions(context);
        self.move_rotations(context);
        self.move_last_uses(context);
        sessions::set_time_back(context, self.to_ms);
        authorities::set_time_back(context, self.to_ms);
        self.move_hidden_versions(context);
        if let Some(latest_ms) = context.index.latest_date_ms().filter(|ms| *ms > self.to_ms) {
            context
                .writes
                .put(RecordId::LatestDate, Record::LatestDate(latest_ms));
        }
        context.counters.time_ms = self.to_ms;
        context.counters.policy_epoch += 1;
        Ok(Outcome::Stored)
    }

    /// The end with the same remaining time as at `from_ms`; none if nothing remains.
    fn moved(&self, ends_ms: u64, from_ms: u64) -> Option<u64> {
        (ends_ms > from_ms).then(|| self.to_ms + (ends_ms - from_ms))
    }

    /// The same for what is easily requested again: it ends if its remaining time is unknown.
    fn moved_if_measured(&self, ends_ms: u64, from_ms: u64) -> Option<u64> {
        self.moved(ends_ms, from_ms).filter(|_| self.measured)
    }

    fn move_policies(&self, context: &mut ApplyContext<'_>) {
        let from_ms = if self.measured {
            context.now_ms
        } else {
            context.now_ms.saturating_add(context.now_ms - self.to_ms)
        };
        let index = context.index;
        let writes = &mut context.writes;
        for (ends_ms, id) in index.ended_policies(u64::MAX) {
            let Some((moved_ms, policy)) = self.moved(ends_ms, from_ms).zip(index.policy(id))
            else {
                policies::remove(index, writes, id);
                continue;
            };
            writes.remove(RecordId::PolicyEnding(ends_ms, id.to_owned()));
            policies::put_end(writes, id, moved_ms);
            // Written again, so that gateways receive it with its new end.
            writes.put(
                RecordId::Policy(id.to_owned()),
                Record::Policy(policy.clone()),
            );
        }
    }

    fn move_tokens(&self, context: &mut ApplyContext<'_>) {
        for (id, token) in context.index.tokens() {
            let Some(expires_ms) = self.moved_if_measured(token.expires_ms, context.now_ms) else {
                identities::remove_token(context, id);
                continue;
            };
            let moved = Box::new(TokenRecord {
                expires_ms,
                ..token.clone()
            });
            context
                .writes
                .put(RecordId::Token(id), Record::Token(moved));
        }
    }

    fn move_approvals(&self, context: &mut ApplyContext<'_>) {
        let index = context.index;
        let writes = &mut context.writes;
        for (ends_ms, id) in index.expired_approvals(u64::MAX) {
            approvals::remove(writes, ends_ms, id);
            let moved_ms = self.moved_if_measured(ends_ms, context.now_ms);
            if let Some((expires_ms, approval)) = moved_ms.zip(index.approval(&id)) {
                let moved = Box::new(ApprovalRecord {
                    expires_ms,
                    ..approval.clone()
                });
                writes.put(RecordId::Approval(id), Record::Approval(moved));
                writes.put(
                    RecordId::ApprovalExpiry(expires_ms, id),
                    Record::ApprovalExpiry,
                );
            }
        }
    }

    fn move_imports(&self, context: &mut ApplyContext<'_>) {
        let index = context.index;
        let writes = &mut context.writes;
        for (ends_ms, id) in index.expired_imports(u64::MAX) {
            imports::remove(writes, ends_ms, id);
            let moved_ms = self.moved_if_measured(ends_ms, context.now_ms);
            if let Some((expires_ms, import)) = moved_ms.zip(index.import(&id)) {
                let moved = Box::new(ImportRecord {
                    expires_ms,
                    ..import.clone()
                });
                writes.put(RecordId::Import(id), Record::Import(moved));
                writes.put(RecordId::ImportExpiry(expires_ms, id), Record::ImportExpiry);
            }
        }
    }

    /// Moves only those beyond the longest waiting period. The others may have been scheduled
    /// before the clocks were ahead, and must not become due earlier.
    fn move_destructions(&self, context: &mut ApplyContext<'_>) {
        let [min_ms, max_ms] =
            [DESTRUCTION_WAIT_MIN_S, DESTRUCTION_WAIT_MAX_S].map(|it| u64::from(it) * 1_000);
        let mut writes = Writes::default();
        let waiting = context
            .index
            .destructions()
            .filter(|it| it.deletion.is_none());
        for stored in waiting.filter(|it| it.due_ms.saturating_sub(self.to_ms) > max_ms) {
            let key_id = stored.key_id;
            let version = stored.version;
            let remaining_ms = stored.due_ms.saturating_sub(context.now_ms);
            let mut moved = Box::new(stored.clone());
            moved.due_ms = self.to_ms + remaining_ms.clamp(min_ms, max_ms);
            let due = |due_ms| RecordId::DestructionDue(due_ms, key_id, version);
            writes.remove(due(stored.due_ms));
            writes.put(due(moved.due_ms), Record::DestructionDue);
            writes.put(
                RecordId::Destruction(key_id, version),
                Record::Destruction(moved),
            );
            context.writes.append_new(std::mem::take(&mut writes));
        }
    }

    /// Versions of secrets that were hidden in the future wait their whole period from now.
    fn move_hidden_versions(&self, context: &mut ApplyContext<'_>) {
        let writes = secret_expiry::restart_periods(context.index, self.to_ms, |hidden| {
            hidden.hidden_ms > self.to_ms
        });
        context.writes.append_new(writes);

        let is_future = |since_ms| since_ms > self.to_ms;
        let writes = kmip_deletion::restart_waits(context.index, self.to_ms, is_future);
        context.writes.append_new(writes);
    }

    /// Restarts each period that would begin in the future.
    fn move_rotations(&self, context: &mut ApplyContext<'_>) {
        let mut writes = Writes::default();
        for (key_id, stored) in context.index.key_rotations() {
            let moved = stored.again(self.to_ms);
            if moved.due_ms >= stored.due_ms {
                continue;
            }
            writes.put(RecordId::KeyRotation(key_id), Record::KeyRotation(moved));
            let due = |due_ms| RecordId::RotationDue(due_ms, key_id);
            // A disabled key has none.
            if context.index.get(&due(stored.due_ms)).is_some() {
                writes.remove(due(stored.due_ms));
                writes.put(due(moved.due_ms), Record::RotationDue);
            }
            context.writes.append_new(std::mem::take(&mut writes));
        }
    }

    /// Dates uses in the future to the present. Otherwise they would hide all later ones.
    fn move_last_uses(&self, context: &mut ApplyContext<'_>) {
        let index = context.index;
        let writes = &mut context.writes;
        for (id, used_ms) in index.last_uses() {
            if used_ms > self.to_ms {
                writes.put_new(id.clone(), Record::LastUse(self.to_ms));
            }
        }
    }
}

/// The date of a new document or enrolment. Readers order these by their dates, so it is not before
/// an earlier one, even after the time was set back.
pub(super) fn ordered_date_ms(context: &mut ApplyContext<'_>) -> u64 {
    let Some(Record::LatestDate(latest_ms)) = context.index.get(&RecordId::LatestDate) else {
        return context.now_ms;
    };
    if *latest_ms < context.now_ms {
        context.writes.remove(RecordId::LatestDate);
        return context.now_ms;
    }
    let next_ms = latest_ms.saturating_add(1);
    context
        .writes
        .put(RecordId::LatestDate, Record::LatestDate(next_ms));
    next_ms
}
