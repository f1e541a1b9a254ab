//! DeleteSecret, DeleteSecretVersions, UndeleteSecret and EraseSecret.
//!
//! All need the action DeleteSecret, so that the policies which clusters have stored apply to them.

use std::collections::BTreeSet;

use common::reason::Reason;
use common::secret::HiddenCause;
use ward_proto::admin::v1::{
    DeleteSecretRequest, DeleteSecretResponse, DeleteSecretVersionsRequest,
    DeleteSecretVersionsResponse, EraseSecretRequest, EraseSecretResponse, UndeleteSecretRequest,
    UndeleteSecretResponse,
};

use super::write::{Change, change_command, check};
use crate::api::error::ApiError;
use crate::api::propose::WriteIntent;
use crate::api::request::RequestContext;
use crate::policy::Action;
use crate::state::commands::{Command, DeleteSecret, SecretChange};
use crate::state::{FORMAT_UNDELETE, Index, Role};

pub(crate) async fn delete(
    call: &RequestContext,
    request: DeleteSecretRequest,
) -> Result<DeleteSecretResponse, ApiError> {
    check(&request.name, "")?;
    let intent = WriteIntent::new(call, "DeleteSecret", &request, request.write.as_ref())?;
    let replica = &call.node.replica;
    // Before the write, since the format may rise after it.
    let undoable = replica.format_version() >= FORMAT_UNDELETE;

    let command = DeleteSecret {
        name: request.name,
        version: request.version,
    };
    let decide = || {
        replica.read(|index| command.target(index).map(|_| ()))?;
        Ok(Command::DeleteSecret(command.clone()))
    };

    let change = Change::new(call, "DeleteSecret", &command.name, command.version);
    let made = change.write(&intent, Action::DeleteSecret, decide).await?;
    Ok(DeleteSecretResponse {
        applied: made.applied,
        undoable,
    })
}

pub(crate) async fn delete_versions(
    call: &RequestContext,
    request: DeleteSecretVersionsRequest,
) -> Result<DeleteSecretVersionsResponse, ApiError> {
    let verb = "DeleteSecretVersions";
    let name = &request.name;
    check(name, "")?;
    let intent = WriteIntent::new(call, verb, &request, request.write.as_ref())?;

    let command = |index: &Index| {
        let current = index.secret(name)?.current_version();
        let versions = named_or(&request.versions, || [current].into());
        let change = if request.destroy {
            SecretChange::Destroy(versions)
        } else {
            SecretChange::Delete(versions)
        };
        change_command(index, name, change)
    };
    let decide = || call.node.replica.read(command);

    let change = Change::new(call, verb, name, None);
    let made = change.write(&intent, Action::DeleteSecret, decide).await?;
    Ok(DeleteSecretVersionsResponse {
        secret: made.secret,
        applied: made.applied,
    })
}

pub(crate) async fn undelete(
    call: &RequestContext,
    request: UndeleteSecretRequest,
) -> Result<UndeleteSecretResponse, ApiError> {
    let name = &request.name;
    check(name, "")?;
    let intent = WriteIntent::new(call, "UndeleteSecret", &request, request.write.as_ref())?;

    let command = |index: &Index| {
        let versions = named_or(&request.versions, || last_deletion(index, name));
        let change = if call.caller.role == Role::Operator {
            SecretChange::UndeleteAsOperator(versions)
        } else {
            SecretChange::UndeleteAsApplication(versions)
        };
        change_command(index, name, change)
    };
    let decide = || call.node.replica.read(command);

    let change = Change::new(call, "UndeleteSecret", name, None);
    let made = change.write(&intent, Action::DeleteSecret, decide).await?;
    Ok(UndeleteSecretResponse {
        secret: made.secret,
        applied: made.applied,
    })
}

pub(crate) async fn erase(
    call: &RequestContext,
    request: EraseSecretRequest,
) -> Result<EraseSecretResponse, ApiError> {
    let name = &request.name;
    check(name, "")?;
    let intent = WriteIntent::new(call, "EraseSecret", &request, request.write.as_ref())?;

    let command = |index: &Index| {
        if call.caller.role != Role::Operator {
            let message = "only an operator erases at once, with `ward secret erase`; otherwise \
                           a deleted version is erased after seven days";
            return Err(ApiError::new(Reason::Denied, message));
        }
        let hidden = index.hidden_versions(name).map(|it| it.stored.version);
        let versions = named_or(&request.versions, || hidden.collect());
        change_command(index, name, SecretChange::Erase(versions))
    };
    let decide = || call.node.replica.read(command);

    let change = Change::new(call, "EraseSecret", name, None);
    let made = change.write(&intent, Action::DeleteSecret, decide).await?;
    Ok(EraseSecretResponse {
        secret: made.secret,
        applied: made.applied,
    })
}

fn named_or(named: &[u32], default: impl FnOnce() -> BTreeSet<u32>) -> BTreeSet<u32> {
    if named.is_empty() {
        return default();
    }
    named.iter().copied().collect()
}

/// The versions that the last deletion has hidden, or else those that were displaced last.
fn last_deletion(index: &Index, name: &str) -> BTreeSet<u32> {
    let last = index
        .hidden_versions(name)
        .max_by_key(|it| (it.cause != HiddenCause::Displaced, it.revision));

    index
        .hidden_versions(name)
        .filter(|it| last.is_some_and(|last| last.revision == it.revision))
        .map(|it| it.stored.version)
        .collect()
}
