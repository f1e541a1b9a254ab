//! The writes of KMIP listeners: CreateKmipObject, ChangeKmipObjects, DestroyKmipObject and
//! RecordKmipUse.

use bytes::Bytes;
use common::kmip::{Content, ObjectId, VALUE_BYTES_MAX};
use ward_proto::admin::v1::{
    ChangeKmipObjectsRequest, ChangeKmipObjectsResponse, CreateKmipObjectRequest,
    CreateKmipObjectResponse, DestroyKmipObjectRequest, DestroyKmipObjectResponse, KmipChange,
    RecordKmipUseRequest, RecordKmipUseResponse,
};
use ward_proto::v1::{Applied, KmipContent};

use crate::api::backup_guard;
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::kmip_client::{NamedClient, invalid};
use crate::api::propose::{OnConflict, WriteIntent, propose_recorded};
use crate::api::request::RequestContext;
use crate::state::commands::{
    ChangeKmipObjects, Command, ContentChange, CreateKmipObject, DestroyKmipObject, RecordKmipUse,
};
use crate::state::{RecordPath, Refusal};

pub(crate) async fn create(
    call: &RequestContext,
    mut request: CreateKmipObjectRequest,
) -> Result<CreateKmipObjectResponse, ApiError> {
    const VERB: &str = "CreateKmipObject";

    let client = NamedClient::new(call, request.client.as_ref())?;
    let id: ObjectId = request.id.parse().map_err(invalid)?;
    let kind = request.kind().try_into().map_err(invalid)?;
    let content = content_of(request.content.clone())?;
    let value = std::mem::take(&mut request.value);
    if !(1..=VALUE_BYTES_MAX).contains(&value.len()) {
        return Err(Refusal::KmipObjectInvalid.into());
    }

    // The hash of the request is stored, so it must not depend on the value in the clear.
    let caller = call.caller.id.to_string();
    let crypto = &call.node.crypto;
    request.value = Bytes::copy_from_slice(&crypto.secret_fingerprint(&caller, VERB, &value)?);
    let intent = WriteIntent::new(call, VERB, &request, request.write.as_ref())?;

    let target = check_target(call, &client).await;
    let command = |scope: &str| {
        target.clone()?;
        let path = RecordPath::kmip_value(scope, id);
        Ok(Command::CreateKmipObject(Box::new(CreateKmipObject {
            client_key: client.key,
            id,
            kind,
            content: content.clone(),
            sealed: crypto.seal_record(&path, 1, sys::clock::wall_ms(), &value)?,
        })))
    };
    let applied = write(call, &client, (VERB, id), &intent, command).await?;

    backup_guard::require_saved(&call.node).await?;
    Ok(CreateKmipObjectResponse { applied })
}

/// Two objects change together when a name moves to a new key. Without that change, a client would
/// find the former key after a restore.
pub(crate) async fn change(
    call: &RequestContext,
    request: ChangeKmipObjectsRequest,
) -> Result<ChangeKmipObjectsResponse, ApiError> {
    const VERB: &str = "ChangeKmipObjects";

    let client = NamedClient::new(call, request.client.as_ref())?;
    let intent = WriteIntent::new(call, VERB, &request, request.write.as_ref())?;
    let changes = request.changes.into_iter().map(content_change);
    let changes = changes.collect::<Result<Vec<_>, _>>()?;
    let (id, needs_backup) = match changes.as_slice() {
        [only] => (only.id, false),
        [first, _] => (first.id, true),
        _ => return Err(ApiError::invalid("change one object, or two")),
    };

    let target = if needs_backup {
        check_target(call, &client).await
    } else {
        Ok(())
    };
    let command = |_scope: &str| {
        target.clone()?;
        Ok(Command::ChangeKmipObjects(ChangeKmipObjects {
            client_key: client.key,
            changes: changes.clone(),
        }))
    };
    let applied = write(call, &client, (VERB, id), &intent, command).await?;

    if needs_backup {
        backup_guard::require_saved(&call.node).await?;
    } else {
        backup_guard::try_saving(&call.node).await;
    }
    Ok(ChangeKmipObjectsResponse { applied })
}

pub(crate) async fn destroy(
    call: &RequestContext,
    request: DestroyKmipObjectRequest,
) -> Result<DestroyKmipObjectResponse, ApiError> {
    const VERB: &str = "DestroyKmipObject";

    let client = NamedClient::new(call, request.client.as_ref())?;
    let intent = WriteIntent::new(call, VERB, &request, request.write.as_ref())?;
    let client_key = client.key;
    let id = request.id.parse().map_err(invalid)?;

    let command = |_: &str| {
        Ok(Command::DestroyKmipObject(DestroyKmipObject {
            client_key,
            id,
        }))
    };
    let applied = write(call, &client, (VERB, id), &intent, command).await?;
    Ok(DestroyKmipObjectResponse { applied })
}

pub(crate) async fn record_use(
    call: &RequestContext,
    request: RecordKmipUseRequest,
) -> Result<RecordKmipUseResponse, ApiError> {
    let client = NamedClient::new(call, request.client.as_ref())?;
    let intent = WriteIntent::repeatable();
    let client_key = client.key;
    let id = request.id.parse().map_err(invalid)?;

    let command = |_: &str| Ok(Command::RecordKmipUse(RecordKmipUse { client_key, id }));
    let applied = write(call, &client, ("RecordKmipUse", id), &intent, command).await?;
    Ok(RecordKmipUseResponse { applied })
}

/// Proposes the command, which gets the client's scope, and makes the audit record durable.
async fn write(
    call: &RequestContext,
    client: &NamedClient<'_>,
    (verb, id): (&str, ObjectId),
    intent: &WriteIntent,
    command: impl Fn(&str) -> Result<Command, ApiError> + Sync,
) -> Result<Option<Applied>, ApiError> {
    let mut record = call.record(verb, "kmip");

    // A repetition is answered without being decided again, and must be of an accepted client too.
    let admitted = call.barrier().await;
    let made = match admitted.and_then(|_| client.admit(&mut record, Some(id))) {
        Err(refused) => Err(refused),
        Ok(_) => {
            let decide = |_barrier: &_, record: &mut _| {
                let admitted = client.admit(record, Some(id))?;
                Ok((admitted.authorized, command(&admitted.scope)?))
            };
            propose_recorded(call, intent, OnConflict::Refuse, &mut record, decide).await
        }
    };

    let (made, _durable) = call.finish(record, made).await?;
    Ok(convert::applied(made.index))
}

/// Whether a backup can be written now. Only a listener makes the node try that.
async fn check_target(call: &RequestContext, client: &NamedClient<'_>) -> Result<(), ApiError> {
    call.barrier().await?;
    client.admit(&mut call.record("", ""), None)?;
    backup_guard::require_target(&call.node).await
}

fn content_change(change: KmipChange) -> Result<ContentChange, ApiError> {
    Ok(ContentChange {
        id: change.id.parse().map_err(invalid)?,
        expected_revision: change.expected_revision,
        content: content_of(change.content)?,
    })
}

fn content_of(content: Option<KmipContent>) -> Result<Content, ApiError> {
    let content = Content::try_from(content.unwrap_or_default()).map_err(invalid)?;
    if !content.is_valid() {
        return Err(Refusal::KmipObjectInvalid.into());
    }
    Ok(content)
}
