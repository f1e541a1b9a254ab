//! What surrounds every command: clock, idempotency, precondition, the command itself, removal of
//! expired records. The state machine calls it once for each committed entry, in order.

use envelope::id::ClusterId;

use super::commands::{Command, approvals, groups, imports, policies};
use super::{Idempotency, Outcome, Proposal, Refusal, Writes};
use crate::context::ApplyContext;
use crate::limits::IDEMPOTENCY_SWEEP_MAX;
use crate::{
    Counters, FORMAT_BACKUPS, FORMAT_FIRST, IDEMPOTENCY_RETENTION_MS, IdempotencyRecord, Index,
    Record, RecordId,
};

/// What an entry did: its answer, and the records it changes.
#[derive(Debug)]
pub struct ApplyEffect {
    /// The answer, perhaps of an earlier entry that this one repeats.
    pub answer: Result<Outcome, Refusal>,
    /// The log index of the first entry with this answer.
    pub answered_at: u64,
    /// To be written whatever the answer is: the clock also moves with refusals.
    pub writes: Writes,
}

/// Computes the effect of one committed entry of the Raft log on the state `index`: the answer for
/// the client, and the records to write. The state itself is not changed here.
///
/// Every node must compute the same effect, so this function uses no clock, randomness or I/O. An
/// invalid command gets a refusal as its answer. Even then the cluster's time advances, and some
/// expired records are removed.
pub fn apply(index: &Index, log_index: u64, proposal: &Proposal) -> ApplyEffect {
    // A leader's clock may be behind its predecessor's; only `SetTimeBack` lowers the time.
    let mut counters = index.counters();
    counters.time_ms = counters.time_ms.max(proposal.time_ms);
    let now_ms = counters.time_ms;

    // A client that has missed the answer repeats its request with the same idempotency key. It
    // gets the stored answer, and the command does not run twice. Another request with that key is
    // refused.
    if let Some(stored) = first_answer(index, now_ms, proposal.idempotency.as_ref()) {
        let answered_at = stored.as_ref().map_or(log_index, |first| first.index);
        let answer = stored.map(|first| first.outcome.clone());
        return finish(index, counters, Writes::default(), answer, answered_at);
    }

    match attempt(index, &counters, proposal) {
        // A refused command leaves none of its writes, and no stored answer: it may be tried again.
        Err(refusal) => finish(index, counters, Writes::default(), Err(refusal), log_index),
        Ok((outcome, context)) => {
            let mut writes = context.writes;
            if let Some(idempotency) = &proposal.idempotency {
                store_answer(&mut writes, idempotency, log_index, now_ms, &outcome);
            }
            finish(index, context.counters, writes, Ok(outcome), log_index)
        }
    }
}

/// The stored answer that this entry repeats, if any.
fn first_answer<'a>(
    index: &'a Index,
    now_ms: u64,
    idempotency: Option<&Idempotency>,
) -> Option<Result<&'a IdempotencyRecord, Refusal>> {
    let request = idempotency?;
    let stored = index.idempotency(&request.id)?;
    if stored.expires_ms <= now_ms {
        return None;
    }
    if stored.request_sha256 != request.request_sha256 {
        return Some(Err(Refusal::IdempotencyReused));
    }
    Some(Ok(stored))
}

fn attempt<'a>(
    index: &'a Index,
    counters: &Counters,
    proposal: &'a Proposal,
) -> Result<(Outcome, ApplyContext<'a>), Refusal> {
    let cluster_id = cluster_of(index, &proposal.command)?;
    check_format(index, &proposal.command)?;
    if proposal
        .guard
        .as_ref()
        .is_some_and(|guard| !guard.holds(index))
    {
        return Err(Refusal::StaleGuard);
    }
    let mut context = ApplyContext {
        index,
        cluster_id,
        now_ms: counters.time_ms,
        leader_time_ms: proposal.time_ms,
        caller: proposal.guard.as_ref(),
        approver: None,
        counters: counters.clone(),
        writes: Writes::default(),
    };
    let outcome = proposal.command.apply(&mut context)?;
    groups::raise_revisions(&mut context);
    check_terms(index, &context.writes)?;
    let is_change = proposal.command.needs_backup() && !context.writes.is_empty();
    if is_change && index.format_version() >= FORMAT_BACKUPS {
        let changes = Record::Changes(index.changes() + 1);
        context.writes.put_new(RecordId::Changes, changes);
    }
    Ok((outcome, context))
}

/// Checks that each secret which `writes` adds or changes is encrypted ("sealed") under the
/// cluster's current storage key. The generations of that key are called terms.
///
/// For example, the leader encrypts a new key under term 4, and a rotation to term 5 begins before
/// the write is applied. The rotation could miss the new record, which would then become unreadable
/// when term 4 is erased.
///
/// # Errors
/// `StaleGuard`, after which the leader encrypts the secret again and repeats the write.
fn check_terms(index: &Index, writes: &Writes) -> Result<(), Refusal> {
    for (id, record) in writes.records() {
        let Some(sealed) = record.sealed() else {
            continue;
        };

        // A ciphertext that is stored already may have an older term: the rotation will find it.
        let is_unchanged = index.get(id).and_then(Record::sealed) == Some(sealed);
        if is_unchanged {
            continue;
        }

        let active_term = index.active_term();
        let has_other_term = active_term.is_some_and(|term| sealed.term() != Some(term));
        if has_other_term {
            return Err(Refusal::StaleGuard);
        }
    }
    Ok(())
}

/// Genesis comes first and only once; all other commands are for the cluster that it began.
fn cluster_of(index: &Index, command: &Command) -> Result<ClusterId, Refusal> {
    let begins = if let Command::Genesis(genesis) = command {
        Some(genesis.cluster_id)
    } else {
        None
    };
    match (index.cluster(), begins) {
        (Some(_), Some(_)) => Err(Refusal::AlreadyBegun),
        (None, None) => Err(Refusal::NotBegun),
        (Some(cluster), None) => Ok(cluster.cluster_id),
        (None, Some(cluster_id)) => Ok(cluster_id),
    }
}

/// Refuses commands that members with the state's format version may not know. Checked before a
/// command is written to the log, where such members could not read it, and again when it is
/// applied.
pub fn check_format(index: &Index, command: &Command) -> Result<(), Refusal> {
    check_needed(index, command.format())
}

fn check_needed(index: &Index, needed: u32) -> Result<(), Refusal> {
    match index.cluster() {
        // A log that the release raised to its format begins with a lower one, and is replayed.
        Some(cluster) if needed > cluster.format_version.max(FORMAT_FIRST) => {
            Err(Refusal::FormatNewer)
        }
        Some(_) | None => Ok(()),
    }
}

fn store_answer(
    writes: &mut Writes,
    idempotency: &Idempotency,
    log_index: u64,
    now_ms: u64,
    outcome: &Outcome,
) {
    let expires_ms = now_ms.saturating_add(IDEMPOTENCY_RETENTION_MS);
    writes.put(
        RecordId::Idempotency(idempotency.id),
        Record::Idempotency(IdempotencyRecord {
            request_sha256: idempotency.request_sha256,
            index: log_index,
            outcome: outcome.clone(),
            expires_ms,
        }),
    );
    writes.put(
        RecordId::IdempotencyExpiry(expires_ms, idempotency.id),
        Record::IdempotencyExpiry,
    );
}

/// Adds what every entry writes: the counters, and the removal of a few expired answers.
fn finish(
    index: &Index,
    mut counters: Counters,
    mut writes: Writes,
    answer: Result<Outcome, Refusal>,
    answered_at: u64,
) -> ApplyEffect {
    for (at, id) in index
        .expired_answers(counters.time_ms)
        .take(IDEMPOTENCY_SWEEP_MAX)
    {
        writes.remove(RecordId::IdempotencyExpiry(at, id));
        // The same id may have been given a new answer, by this very entry or an earlier one.
        let rewritten = writes.touches(&RecordId::Idempotency(id));
        let same = index
            .idempotency(&id)
            .is_some_and(|stored| stored.expires_ms == at);
        if same && !rewritten {
            writes.remove(RecordId::Idempotency(id));
        }
    }
    imports::sweep(index, counters.time_ms, &mut writes);
    approvals::sweep(index, counters.time_ms, &mut writes);
    policies::sweep(index, &mut counters, &mut writes);
    writes.put(RecordId::Counters, Record::Counters(counters));
    ApplyEffect {
        answer,
        answered_at,
        writes,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::FORMAT_VERSION;
    use crate::commands::testing::begin;

    #[test]
    fn a_command_of_a_newer_format_is_refused() {
        let mut index = Index::default();
        assert_eq!(check_needed(&index, FORMAT_VERSION + 1), Ok(()));
        let begun = apply(&index, 1, &Proposal::internal(1, begin()));
        for (id, record) in begun.writes.into_vec() {
            index.put(id, record);
        }
        assert_eq!(check_needed(&index, FORMAT_VERSION), Ok(()));
        let newer = check_needed(&index, FORMAT_VERSION + 1);
        assert_eq!(newer, Err(Refusal::FormatNewer));
    }

    #[test]
    fn released_commands_apply_in_a_log_that_begins_with_a_lower_format() {
        let mut first = begin();
        let Command::Genesis(genesis) = &mut first else {
            panic!("not the first command");
        };
        genesis.format_version = FORMAT_FIRST - 1;
        let mut index = Index::default();
        let begun = apply(&index, 1, &Proposal::internal(1, first));
        for (id, record) in begun.writes.into_vec() {
            index.put(id, record);
        }
        assert_eq!(check_needed(&index, FORMAT_FIRST), Ok(()));
        assert!(check_needed(&index, FORMAT_FIRST + 1).is_err());
    }
}
