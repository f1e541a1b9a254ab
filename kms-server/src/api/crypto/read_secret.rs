//! ReadSecret: the only verb that returns the value of a secret (ADR 0059).

use bytes::Bytes;
use common::reason::Reason;
use common::secret::{check_name, check_reason};
use envelope::secret::SecretBytes;
use ward_proto::v1::{ReadSecretRequest, ReadSecretResponse, SecretMetadataEntry};

use super::{PendingResponse, charge_quota};
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::lost;
use crate::api::request::RequestContext;
use crate::audit::AuditRecord;
use crate::crypto::UnauditedSecret;
use crate::policy::{Action, Authorized, RequestAttributes, Resource};
use crate::state::{Index, RecordPath, Refusal, Sealed};

pub(crate) async fn read(
    call: &RequestContext,
    request: ReadSecretRequest,
) -> Result<PendingResponse<ReadSecretResponse>, ApiError> {
    let checked = check_name(&request.name).and(check_reason(&request.reason));
    checked.map_err(|error| ApiError::invalid(error.message()))?;
    let resource = format!("secret/{}", request.name);
    let mut record = call.record(Action::ReadSecret.name(), &resource);
    let opened = open(call, &request, &mut record).await;
    // The reason is last, so that it cannot be taken for a version.
    let version = opened
        .as_ref()
        .map_or(request.version, |it| it.found.version);
    record.order = Some(format!(
        "version={version} reason={}",
        request.reason.trim()
    ));
    let (opened, durable) = call.finish(record, opened).await?;
    let response = ReadSecretResponse {
        value: Bytes::copy_from_slice(opened.value.release(&durable).expose()),
        version: opened.found.version,
        version_in_use: opened.found.version_in_use,
        written_ms: opened.found.written_ms,
        custom_metadata: opened.found.custom_metadata,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [opened.authorized]))
}

/// A value that waits for its audit record.
struct Opened {
    value: UnauditedSecret<SecretBytes>,
    found: Found,
    authorized: Authorized,
}

struct Found {
    sealed: Sealed,
    version: u32,
    version_in_use: u32,
    written_ms: u64,
    custom_metadata: Vec<SecretMetadataEntry>,
}

async fn open(
    call: &RequestContext,
    request: &ReadSecretRequest,
    record: &mut AuditRecord,
) -> Result<Opened, ApiError> {
    call.barrier().await?;
    let name = request.name.as_str();
    let action = Action::ReadSecret;
    let reason = Some(request.reason.trim());
    let facts = RequestAttributes::Secret { name, reason };
    let authorized = call.authorize_recorded(record, action, Resource::Cluster, facts)?;
    charge_quota(call, action, facts)?;

    let found = call.node.replica.read(|index| find(index, request));
    let found = found.map_err(|refusal| not_found(call, request, refusal))?;

    let path = RecordPath::secret(name, found.version);
    Ok(Opened {
        value: call
            .node
            .crypto
            .open_secret(&authorized, &path, &found.sealed)?,
        found,
        authorized,
    })
}

fn find(index: &Index, request: &ReadSecretRequest) -> Result<Found, Refusal> {
    let name = &request.name;
    let secret = index.secret(name)?;
    let version = requested_version(index, request);
    let stored = secret.versions.iter().find(|it| it.version == version);

    Ok(Found {
        sealed: index.secret_value(name, version)?.clone(),
        version,
        version_in_use: secret.readable_version_in_use(),
        written_ms: stored.map_or(0, |it| it.written_ms),
        custom_metadata: convert::custom_metadata(index.secret_details(name)),
    })
}

fn requested_version(index: &Index, request: &ReadSecretRequest) -> u32 {
    match (request.version, index.secret_record(&request.name)) {
        (0, Some(secret)) if request.current => secret.current_version(),
        (0, Some(secret)) => secret.newest_version(),
        (version, _) => version,
    }
}

/// Says whether the version can be brought back, or was lost in a restore.
fn not_found(call: &RequestContext, request: &ReadSecretRequest, refusal: Refusal) -> ApiError {
    let name = &request.name;
    let hidden = call.node.replica.read(|index| {
        let version = requested_version(index, request);
        index.hidden_version(name, version).map(|_| version)
    });

    if let Some(version) = hidden {
        let message = format!(
            "version {version} of the secret is deleted; `ward secret undelete {name} --version \
             {version}` brings it back"
        );
        return ApiError::new(Reason::ObjectNotFound, message);
    }
    lost::secret_version(&call.node, request.version).unwrap_or_else(|| refusal.into())
}
