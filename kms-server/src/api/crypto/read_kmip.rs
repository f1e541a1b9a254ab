//! ReadKmipObject and FollowKmip: the verbs that return secrets to a KMIP listener (ADR 0124).

use bytes::Bytes;
use common::kmip::ObjectId;
use common::reason::Reason;
use envelope::secret::SecretBytes;
use ward_proto::admin::v1::{FollowKmipRequest, FollowKmipResponse};
use ward_proto::v1::{self, ReadKmipObjectRequest, ReadKmipObjectResponse};

use super::PendingResponse;
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::kmip_client::{NamedClient, authorize_listener, check_absence, object_message};
use crate::api::kmip_listeners::{REFUSALS_REPORTED_MAX, chain_sha256};
use crate::api::request::RequestContext;
use crate::audit::AuditRecord;
use crate::crypto::UnauditedSecret;
use crate::policy::Authorized;
use crate::state::{KmipKeyOwner, RecordPath, Refusal, Sealed};

/// No quota and no date applies: a client that is refused its key cannot read its disks.
pub(crate) async fn read(
    call: &RequestContext,
    request: ReadKmipObjectRequest,
) -> Result<PendingResponse<ReadKmipObjectResponse>, ApiError> {
    let client = NamedClient::new(call, request.client.as_ref())?;
    let action = if request.with_value {
        "ReadKmipObject"
    } else {
        "DescribeKmipObject"
    };

    let read = call.audited(call.record(action, "kmip"), |_barrier, record| {
        let id = request.id.parse().ok();
        let admitted = client.admit(record, id)?;
        let id = id.ok_or(Refusal::KmipObjectNotFound)?;
        let (object, sealed) = find(call, &admitted.scope, id)?;

        let path = RecordPath::kmip_value(&admitted.scope, id);
        let crypto = &call.node.crypto;
        let open = || crypto.open_secret(&admitted.authorized, &path, &sealed);
        let value = request.with_value.then(open).transpose()?;
        Ok((object, value, admitted.authorized))
    });
    let ((object, value, authorized), durable) = read.await?;
    client.check_again()?;

    let value = value.map(|value| Bytes::copy_from_slice(value.release(&durable).expose()));
    let response = ReadKmipObjectResponse {
        records_use: call.now_ms().abs_diff(object.last_use_ms) >= USE_PRECISION_MS,
        object: Some(object),
        value: value.unwrap_or_default(),
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [authorized]))
}

fn find(
    call: &RequestContext,
    scope: &str,
    id: ObjectId,
) -> Result<(v1::KmipObject, Sealed), ApiError> {
    let now_ms = call.now_ms();
    let found = call.node.replica.read(|index| {
        let object = index.kmip_object(scope, id)?;
        let message = object_message(index, scope, (id, object), now_ms);
        Some((message, index.kmip_value(scope, id).cloned()))
    });

    let Some((object, sealed)) = found else {
        check_absence(&call.node)?;
        return Err(Refusal::KmipObjectNotFound.into());
    };
    if !object.destroyed_by.is_empty() {
        check_absence(&call.node)?;
        let message = format!(
            "the object is destroyed; an operator brings it back with `ward kmip undelete {id} \
             --scope {scope}`"
        );
        return Err(ApiError::new(Reason::ObjectNotFound, message));
    }
    if object.unsaved {
        let message = "no backup has the object yet; try again";
        return Err(ApiError::new(Reason::Unavailable, message));
    }

    let sealed = sealed.ok_or_else(|| ApiError::internal("a KMIP object has no value"))?;
    Ok((object, sealed))
}

/// Only a private key that is sent has an audit record, since listeners call this all the time.
pub(crate) async fn follow(
    call: &RequestContext,
    mut request: FollowKmipRequest,
) -> Result<PendingResponse<FollowKmipResponse>, ApiError> {
    call.barrier().await?;
    let mut record = call.record("ReadKmipCertificate", "kmip");
    let authorized = authorize_listener(call, &mut record, "")?;

    request.refusals.truncate(REFUSALS_REPORTED_MAX);
    record_report(call, &request).await;

    let mut response = FollowKmipResponse {
        applied: convert::applied(call.node.replica.applied_index()),
        ..FollowKmipResponse::default()
    };
    if let Some(changed) = changed_certificate(call, &authorized, &request.chain_sha256)? {
        let (changed, durable) = call.finish(record, Ok(changed)).await?;
        response.chain = changed.chain.into_iter().map(Bytes::from).collect();
        response.private_key = Bytes::copy_from_slice(changed.key.release(&durable).expose());
    }
    Ok(PendingResponse::new(response, [authorized]))
}

async fn record_report(call: &RequestContext, request: &FollowKmipRequest) {
    let node = &call.node;
    let caller = &call.caller;
    let id = node.replica.read(|index| {
        let holder = index.holder_id(caller.role, caller.id.id(), &caller.spki_sha256);
        holder.to_owned()
    });

    let template: AuditRecord = call.record("AdmitKmipClient", "kmip");
    for record in node.kmip.record(id, request, &template) {
        if let Err(error) = node.audit.record(record).await {
            tracing::warn!(%error, "a refused KMIP client has no audit record");
        }
    }
}

struct ChangedCertificate {
    chain: Vec<Vec<u8>>,
    key: UnauditedSecret<SecretBytes>,
}

fn changed_certificate(
    call: &RequestContext,
    authorized: &Authorized,
    known_sha256: &[u8],
) -> Result<Option<ChangedCertificate>, ApiError> {
    let owner = KmipKeyOwner::Listeners;
    let stored = call.node.replica.read(|index| {
        let chain = &index.kmip_certificate()?.chain;
        let sealed = index.kmip_private_key(owner)?;
        (chain_sha256(chain) != known_sha256).then(|| (chain.clone(), sealed.clone()))
    });
    let Some((chain, sealed)) = stored else {
        return Ok(None);
    };

    let path = RecordPath::kmip_private_key(owner);
    let key = call.node.crypto.open_secret(authorized, &path, &sealed)?;
    Ok(Some(ChangedCertificate { chain, key }))
}

const USE_PRECISION_MS: u64 = 60_000;
