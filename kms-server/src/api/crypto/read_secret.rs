//! ReadSecret: the only verb that returns the value of a secret (ADR 0059).

use bytes::Bytes;
use common::secret::{check_name, check_reason};
use envelope::secret::SecretBytes;
use ward_proto::v1::{ReadSecretRequest, ReadSecretResponse};

use super::{PendingResponse, charge_quota};
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::lost;
use crate::api::request::RequestContext;
use crate::audit::AuditRecord;
use crate::crypto::UnauditedSecret;
use crate::policy::{Action, Authorized, RequestAttributes, Resource};
use crate::state::{RecordPath, Refusal};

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
    let version = opened.as_ref().map_or(request.version, |it| it.version);
    record.order = Some(format!(
        "version={version} reason={}",
        request.reason.trim()
    ));
    let (opened, durable) = call.finish(record, opened).await?;
    let response = ReadSecretResponse {
        value: Bytes::copy_from_slice(opened.value.release(&durable).expose()),
        version: opened.version,
        version_in_use: opened.version_in_use,
        written_ms: opened.written_ms,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [opened.authorized]))
}

/// A value that waits for its audit record.
struct Opened {
    value: UnauditedSecret<SecretBytes>,
    version: u32,
    version_in_use: u32,
    written_ms: u64,
    authorized: Authorized,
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
    let found = call.node.replica.read(|index| {
        let secret = index.secret(name)?;
        let version = match request.version {
            0 => secret.versions.last().map_or(0, |it| it.version),
            version => version,
        };
        let sealed = index.secret_value(name, version)?.clone();
        let stored = secret.versions.iter().find(|it| it.version == version);
        let written_ms = stored.map_or(0, |it| it.written_ms);
        Ok::<_, Refusal>((version, secret.version_in_use, written_ms, sealed))
    });
    let (version, version_in_use, written_ms, sealed) = found.map_err(|refusal| {
        lost::secret_version(&call.node, request.version).unwrap_or_else(|| refusal.into())
    })?;
    let path = RecordPath::secret(name, version);
    Ok(Opened {
        value: call.node.crypto.open_secret(&authorized, &path, &sealed)?,
        version,
        version_in_use,
        written_ms,
        authorized,
    })
}
