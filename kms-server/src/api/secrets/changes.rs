//! PutSecret, AddSecretVersion, GenerateSecret, UpdateSecret and DeleteSecret.

use bytes::Bytes;
use common::reason::Reason;
use common::secret::{PasswordRules, VERSIONS_MAX, check_name, check_owner, check_value};
use ward_proto::admin::v1::{
    AddSecretVersionRequest, AddSecretVersionResponse, DeleteSecretRequest, DeleteSecretResponse,
    GenerateSecretRequest, GenerateSecretResponse, PutSecretRequest, PutSecretResponse,
    UpdateSecretRequest, UpdateSecretResponse,
};
use ward_proto::v1::Secret;

use super::list::secret_message;
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, propose};
use crate::api::request::RequestContext;
use crate::audit::AuditRecord;
use crate::crypto::generate_password;
use crate::policy::{Action, RequestAttributes, Resource};
use crate::raft::Applied;
use crate::state::commands::{Command, DeleteSecret, PutSecret, UpdateSecret};
use crate::state::{Index, Outcome, RecordPath, Refusal, Role, SecretRecord};

pub(crate) async fn put(
    call: &RequestContext,
    mut request: PutSecretRequest,
) -> Result<PutSecretResponse, ApiError> {
    // The request is hashed, and may be shown to an approver: from here on it has no value.
    let value = std::mem::take(&mut request.value);
    check(&request.name, &request.owner)?;
    request.value_fingerprint = fingerprint(call, &request.name, &value)?;

    let intent = WriteIntent::new(call, "PutSecret", &request, request.write.as_ref())?;
    let name = &request.name;
    let change = Change::new(call, "PutSecret", name, None);
    let decide = || {
        new_version(
            call,
            name,
            &request.owner,
            &stored(call, name),
            &value,
            None,
        )
    };
    let made = change.write(&intent, Action::PutSecret, decide).await?;
    Ok(PutSecretResponse {
        version: written_version(&made)?,
        secret: described(call, name),
        applied: convert::applied(made.index),
    })
}

/// The command names the revision that was compared here, so a concurrent write makes it fail, and
/// the request is decided again.
pub(crate) async fn add_version(
    call: &RequestContext,
    mut request: AddSecretVersionRequest,
) -> Result<AddSecretVersionResponse, ApiError> {
    // As in `put`: from here on the request has no value.
    let value = std::mem::take(&mut request.value);
    check(&request.name, "")?;
    request.value_fingerprint = fingerprint(call, &request.name, &value)?;

    let intent = WriteIntent::new(call, "AddSecretVersion", &request, request.write.as_ref())?;
    let name = &request.name;
    let decide = || {
        let former = stored(call, name);
        let newest = former.versions.last().map_or(0, |it| it.version);
        if request.expected_version.is_some_and(|it| it != newest) {
            let message = "the secret's newest version is not the expected one; nothing was stored";
            return Err(ApiError::new(Reason::Conflict, message));
        }
        check_no_version_deleted(&former)?;
        new_version(call, name, "", &former, &value, None)
    };
    let change = Change::new(call, "AddSecretVersion", name, None);
    let made = change.write(&intent, Action::PutSecret, decide).await?;
    Ok(AddSecretVersionResponse {
        version: written_version(&made)?,
        secret: described(call, name),
        applied: convert::applied(made.index),
    })
}

pub(crate) async fn generate(
    call: &RequestContext,
    request: GenerateSecretRequest,
) -> Result<GenerateSecretResponse, ApiError> {
    let name = &request.name;
    check(name, &request.owner)?;
    let rules = request.rules.clone().map(PasswordRules::try_from);
    let rules = rules.transpose().map_err(invalid)?;
    let intent = WriteIntent::new(call, "GenerateSecret", &request, request.write.as_ref())?;
    let decide = || {
        let former = stored(call, name);
        if !former.exists() && !request.create {
            return Err(Refusal::SecretNotFound.into());
        }
        let rules = rules.as_ref().or(former.rules.as_ref());
        let rules = rules.cloned().unwrap_or_default();
        let value = generate_password(&rules)?;
        new_version(
            call,
            name,
            &request.owner,
            &former,
            value.expose(),
            Some(rules),
        )
    };
    let change = Change::new(call, "GenerateSecret", name, None);
    let made = change.write(&intent, Action::PutSecret, decide).await?;
    Ok(GenerateSecretResponse {
        version: written_version(&made)?,
        secret: described(call, name),
        applied: convert::applied(made.index),
    })
}

pub(crate) async fn update(
    call: &RequestContext,
    request: UpdateSecretRequest,
) -> Result<UpdateSecretResponse, ApiError> {
    check(&request.name, &request.owner)?;
    let intent = WriteIntent::new(call, "UpdateSecret", &request, request.write.as_ref())?;
    let command = UpdateSecret {
        name: request.name,
        version_in_use: request.version_in_use,
        owner: request.owner,
    };
    let decide = || {
        call.node.replica.read(|index| command.updated(index))?;
        Ok(Command::UpdateSecret(command.clone()))
    };
    let version = Some(command.version_in_use).filter(|version| *version != 0);
    let change = Change::new(call, "UpdateSecret", &command.name, version);
    let made = change.write(&intent, Action::PutSecret, decide).await?;
    Ok(UpdateSecretResponse {
        secret: described(call, &command.name),
        applied: convert::applied(made.index),
    })
}

pub(crate) async fn delete(
    call: &RequestContext,
    request: DeleteSecretRequest,
) -> Result<DeleteSecretResponse, ApiError> {
    check(&request.name, "")?;
    let intent = WriteIntent::new(call, "DeleteSecret", &request, request.write.as_ref())?;
    let command = DeleteSecret {
        name: request.name,
        version: request.version,
    };
    let decide = || {
        let replica = &call.node.replica;
        replica.read(|index| command.target(index).map(|_| ()))?;
        Ok(Command::DeleteSecret(command.clone()))
    };
    let change = Change::new(call, "DeleteSecret", &command.name, command.version);
    let made = change.write(&intent, Action::DeleteSecret, decide).await?;
    let applied = convert::applied(made.index);
    Ok(DeleteSecretResponse { applied })
}

/// A change of one secret, with its audit record.
struct Change<'a> {
    call: &'a RequestContext,
    name: &'a str,
    record: AuditRecord,
}

impl<'a> Change<'a> {
    fn new(call: &'a RequestContext, verb: &str, name: &'a str, version: Option<u32>) -> Self {
        let mut record = call.record(verb, &format!("secret/{name}"));
        record.order = version.map(|version| format!("version={version}"));
        Self { call, name, record }
    }

    /// Proposes the command of `decide`, which runs only for a caller who is permitted `action`.
    async fn write(
        self,
        intent: &WriteIntent,
        action: Action,
        decide: impl Fn() -> Result<Command, ApiError> + Sync,
    ) -> Result<Applied, ApiError> {
        let call = self.call;
        let name = self.name;
        let mut record = self.record;
        let made = propose(call, intent, OnConflict::Retry, &mut record, |_barrier| {
            let facts = RequestAttributes::Secret { name, reason: None };
            Ok((call.authorize(action, Resource::Cluster, facts)?, decide()?))
        });
        let made = made.await;
        if let Ok(Outcome::SecretWritten { version }) = made.as_ref().map(|it| &it.outcome) {
            let approval = record.order.take().map(|note| format!(" {note}"));
            record.order = Some(format!("version={version}{}", approval.unwrap_or_default()));
        }
        let (made, _durable) = call.finish(record, made).await?;
        Ok(made)
    }
}

/// The command that adds `value` to `former`; `rules` are those that generated it.
fn new_version(
    call: &RequestContext,
    name: &str,
    owner: &str,
    former: &SecretRecord,
    value: &[u8],
    rules: Option<PasswordRules>,
) -> Result<Command, ApiError> {
    let mut author = call.caller.id.id().to_owned();
    let is_application = call.caller.role == Role::App;
    if is_application {
        author.insert_str(0, APPLICATION_AUTHOR);
        if call.node.replica.read(Index::is_secret_reserve_reached) {
            return Err(ApiError::invalid(
                "the cluster's secrets have 192 MiB, and the rest is reserved for operators; \
                 nothing was stored. Delete some first",
            ));
        }
    }
    // A database needs the keys of its old data.
    let mut versions = former.versions.iter();
    if is_application || versions.any(|it| it.author.starts_with(APPLICATION_AUTHOR)) {
        check_no_version_deleted(former)?;
    }
    let next = call
        .node
        .replica
        .read(|index| index.next_secret_version(former));
    let path = RecordPath::secret(name, next.ok_or(Refusal::TooLarge)?);
    let now_ms = sys::clock::wall_ms();
    Ok(Command::PutSecret(Box::new(PutSecret {
        name: name.to_owned(),
        expected_revision: former.revision,
        sealed: call.node.crypto.seal_record(&path, 1, now_ms, value)?,
        rules,
        owner: owner.to_owned(),
        author,
    })))
}

/// Refuses a further version that would delete an earlier one.
fn check_no_version_deleted(former: &SecretRecord) -> Result<(), ApiError> {
    if former.versions.len() < VERSIONS_MAX {
        return Ok(());
    }
    Err(ApiError::invalid(
        "the secret has 16 versions, and an application may need each of them; nothing was stored. \
         Delete a version that is no longer needed",
    ))
}

/// Checks a value, and returns what replaces it in its request.
fn fingerprint(call: &RequestContext, name: &str, value: &[u8]) -> Result<Bytes, ApiError> {
    check_value(value).map_err(invalid)?;
    let caller = call.caller.id.to_string();
    let fingerprint = call.node.crypto.secret_fingerprint(&caller, name, value)?;
    Ok(Bytes::copy_from_slice(&fingerprint))
}

/// The record of a secret; one without versions if there is none.
fn stored(call: &RequestContext, name: &str) -> SecretRecord {
    let replica = &call.node.replica;
    replica.read(|index| index.secret_record(name).cloned().unwrap_or_default())
}

fn described(call: &RequestContext, name: &str) -> Option<Secret> {
    Some(secret_message(name, &stored(call, name)))
}

fn written_version(made: &Applied) -> Result<u32, ApiError> {
    let Outcome::SecretWritten { version } = made.outcome else {
        return Err(ApiError::internal(
            "a secret was written with another outcome",
        ));
    };
    Ok(version)
}

fn check(name: &str, owner: &str) -> Result<(), ApiError> {
    check_name(name).and(check_owner(owner)).map_err(invalid)
}

fn invalid(error: common::error::Error) -> ApiError {
    ApiError::invalid(error.message())
}

/// How an author begins that is an application. No operator's id has a colon.
const APPLICATION_AUTHOR: &str = "app:";
