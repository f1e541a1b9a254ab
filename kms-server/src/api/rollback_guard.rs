//! Refuses the writes that do lasting harm in a cluster that lacks later changes (ADR 0117). Every
//! write of a caller passes it, and so does each rotation by period.

use common::error_detail::ErrorDetail;
use common::reason::Reason;

use crate::api::backup_schedule::fault;
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::backup::Rollback;
use crate::state::commands::{Command, DeletionStep, SecretChange};
use crate::state::{Index, Outcome, Proposal, RecordId, apply};

/// Checks a command that was decided, before anybody is asked to approve it.
///
/// # Errors
/// CONFLICT after a rollback. UNAVAILABLE for an erasure while one cannot be ruled out.
pub(crate) fn check(node: &NodeContext, command: &Command) -> Result<(), ApiError> {
    let Some(rollback) = node.backups.rollback() else {
        return Ok(());
    };
    if is_erasure(command) {
        return Err(erasure_refused(node, rollback));
    }

    // A missing target alone must not prevent a rotation, which may answer a theft.
    if rollback == Rollback::Possible {
        return Ok(());
    }

    let proposal = Proposal::internal(node.replica.now_ms(), command.clone());
    if !node.replica.read(|it| may_reuse_number(it, &proposal)) {
        return Ok(());
    }

    let meanwhile = if matches!(command, Command::ReenrollDevice(_)) {
        "To connect the device now, add it under another id"
    } else if matches!(command, Command::PutSecret(_)) {
        "Until then, leave the password as it is, or store the new value outside Ward"
    } else {
        "Until then, you can disable a stolen key, and add one with another name"
    };
    let message = format!("no new version is made, since {rollback}. {meanwhile}");
    Err(ApiError::new(Reason::Conflict, message))
}

fn is_erasure(command: &Command) -> bool {
    matches!(command, Command::ChangeSecret(it) if matches!(it.change, SecretChange::Erase(_)))
        || matches!(command, Command::ChangeKmipDeletion(it) if it.step == DeletionStep::Erase)
}

fn erasure_refused(node: &NodeContext, rollback: Rollback) -> ApiError {
    let message = format!("no secret is erased, since {rollback}");
    match rollback {
        Rollback::Found => ApiError::new(Reason::Conflict, message),
        Rollback::Possible if fault(node).is_some() => {
            ApiError::new(Reason::Unavailable, message).with_detail(ErrorDetail::BackupsFailing)
        }
        // The first search is under way, and the client repeats the request.
        Rollback::Possible => ApiError::new(Reason::Unavailable, message),
    }
}

/// Whether a proposal makes a version that lost changes may have made with another content. It is
/// applied on trial, so that no list of commands must be complete.
fn may_reuse_number(index: &Index, proposal: &Proposal) -> bool {
    let effect = apply(index, 0, proposal);
    let Ok(outcome) = effect.answer else {
        return false;
    };

    // Also a first version: a secret is identified by its name, while a new key has a random id.
    if matches!(outcome, Outcome::SecretWritten { .. }) {
        return true;
    }

    let is_further_version = |id: &RecordId| {
        let RecordId::KeyVersion(key_id, _) = id else {
            return false;
        };
        index.key(key_id).is_some() && index.get(id).is_none()
    };
    let writes = effect.writes.into_vec();
    writes.iter().any(|(id, _)| is_further_version(id))
}
