//! ReadSecret: the only verb that returns the value of a secret (ADR 0059).

use std::sync::Arc;

use bytes::Bytes;
use common::reason::Reason;
use common::secret::{check_name, check_reason};
use envelope::secret::SecretBytes;
use ward_proto::v1::{ReadSecretRequest, ReadSecretResponse};

use super::{PendingResponse, charge_quota};
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::lost;
use crate::api::request::{RequestContext, principal};
use crate::api::secrets::is_registered_collector;
use crate::audit::AuditRecord;
use crate::crypto::UnauditedSecret;
use crate::policy::{Action, Authorized, DenialReason, Denied, RequestAttributes, Resource};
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
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [opened.authorized]))
}

/// A value that waits for its audit record.
struct Opened {
    value: UnauditedSecret<SecretBytes>,
    version: u32,
    version_in_use: u32,
    authorized: Authorized,
}

async fn open(
    call: &RequestContext,
    request: &ReadSecretRequest,
    record: &mut AuditRecord,
) -> Result<Opened, ApiError> {
    call.barrier().await?;
    let (name, action) = (request.name.as_str(), Action::ReadSecret);
    if is_registered_collector(&call.node, &principal(&call.node, &call.caller))? {
        return Err(denial(DenialReason::Collector));
    }
    let reason = Some(request.reason.trim());
    let facts = RequestAttributes::Secret { name, reason };
    let authorized = call.authorize_recorded(record, action, Resource::Cluster, facts);
    let authorized = authorized.map_err(|denied| with_remedy(call, denied))?;
    charge_quota(call, action, facts)?;
    let found = call.node.replica.read(|index| {
        let secret = index.secret(name)?;
        let version = match request.version {
            0 => secret.versions.last().map_or(0, |it| it.version),
            version => version,
        };
        let sealed = index.secret_value(name, version)?.clone();
        Ok::<_, Refusal>((version, secret.version_in_use, sealed))
    });
    let (version, version_in_use, sealed) = found.map_err(|refusal| {
        lost::secret_version(&call.node, request.version).unwrap_or_else(|| refusal.into())
    })?;
    let path = RecordPath::secret(name, version);
    Ok(Opened {
        value: call.node.crypto.open_secret(&authorized, &path, &sealed)?,
        version,
        version_in_use,
        authorized,
    })
}

/// Adds how the action is granted, where only a grant is missing.
fn with_remedy(call: &RequestContext, denied: ApiError) -> ApiError {
    if denied != denial(DenialReason::NoPolicy) {
        return denied;
    }
    let (role, id) = (call.caller.role.as_str(), call.caller.id.id());
    let message = format!(
        "ReadSecret is not allowed: no role has it, and no policy that names it permits this \
         reading. An administrator grants it: `ward secret grant {role}:{id} NAME --for 1h`"
    );
    ApiError::new(Reason::Denied, message)
}

fn denial(because: DenialReason) -> ApiError {
    ApiError::from(Denied {
        action: Action::ReadSecret,
        policies: Arc::new([]),
        because,
    })
}
