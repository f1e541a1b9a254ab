//! Verbs for signatures and message authentication codes.

use bytes::Bytes;
use ward_proto::v1::{
    GenerateMacRequest, GenerateMacResponse, SignRequest, SignResponse, VerifyMacRequest,
    VerifyMacResponse, VerifyRequest, VerifyResponse,
};

use super::{PendingResponse, check_version_is_named, use_key_version};
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::key_lookup::AuthorizedKey;
use crate::api::request::RequestContext;
use crate::audit::AuditRecord;
use crate::crypto::UnauditedSecret;
use crate::policy::{Action, RequestAttributes};
use crate::state::KeyUsage;

pub(crate) async fn sign(
    call: &RequestContext,
    request: SignRequest,
) -> Result<PendingResponse<SignResponse>, ApiError> {
    let mut record = call.record(Action::Sign.name(), "");
    let made = make(call, &request, &mut record).await;
    let ((signature, used), durable) = call.finish(record, made).await?;
    let response = SignResponse {
        signature: signature.release(&durable).into(),
        key_type: convert::key_type(used.key.key_type).into(),
        key_id: Bytes::copy_from_slice(used.key.key_id.as_bytes()),
        key_version: used.key.version.0,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

async fn make(
    call: &RequestContext,
    request: &SignRequest,
    record: &mut AuditRecord,
) -> Result<(UnauditedSecret<Vec<u8>>, AuthorizedKey), ApiError> {
    let barrier = call.barrier().await?;
    let reference = (request.key.as_ref(), request.key_version);
    let action = Action::Sign;
    let used = use_key_version(
        call,
        &barrier,
        action,
        reference,
        RequestAttributes::None,
        record,
    )?;
    let usable = used.key.usable_for_encryption(KeyUsage::SignVerify)?;
    let crypto = &call.node.crypto;
    let made = crypto.sign(&used.authorized, &usable, &request.message)?;
    Ok((made, used))
}

pub(crate) async fn verify(
    call: &RequestContext,
    request: VerifyRequest,
) -> Result<PendingResponse<VerifyResponse>, ApiError> {
    check_version_is_named(request.key_version)?;
    let mut record = call.record(Action::Verify.name(), "");
    let verified = check(call, &request, &mut record).await;
    let (used, _durable) = call.finish(record, verified).await?;
    let response = VerifyResponse {
        key_id: Bytes::copy_from_slice(used.key.key_id.as_bytes()),
        key_version: used.key.version.0,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

async fn check(
    call: &RequestContext,
    request: &VerifyRequest,
    record: &mut AuditRecord,
) -> Result<AuthorizedKey, ApiError> {
    let barrier = call.barrier().await?;
    let reference = (request.key.as_ref(), request.key_version);
    let action = Action::Verify;
    let used = use_key_version(
        call,
        &barrier,
        action,
        reference,
        RequestAttributes::None,
        record,
    )?;
    let usable = used.key.usable(KeyUsage::SignVerify)?;
    let crypto = &call.node.crypto;
    crypto.verify(
        &used.authorized,
        &usable,
        &request.message,
        &request.signature,
    )?;
    Ok(used)
}

pub(crate) async fn generate_mac(
    call: &RequestContext,
    request: GenerateMacRequest,
) -> Result<PendingResponse<GenerateMacResponse>, ApiError> {
    let mut record = call.record(Action::GenerateMac.name(), "");
    let made = compute_mac(call, &request, &mut record).await;
    let ((mac, used), durable) = call.finish(record, made).await?;
    let response = GenerateMacResponse {
        mac: mac.release(&durable).into(),
        key_id: Bytes::copy_from_slice(used.key.key_id.as_bytes()),
        key_version: used.key.version.0,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

async fn compute_mac(
    call: &RequestContext,
    request: &GenerateMacRequest,
    record: &mut AuditRecord,
) -> Result<(UnauditedSecret<Vec<u8>>, AuthorizedKey), ApiError> {
    let barrier = call.barrier().await?;
    let reference = (request.key.as_ref(), request.key_version);
    let action = Action::GenerateMac;
    let used = use_key_version(
        call,
        &barrier,
        action,
        reference,
        RequestAttributes::None,
        record,
    )?;
    let usable = used.key.usable_for_encryption(KeyUsage::Mac)?;
    let crypto = &call.node.crypto;
    let made = crypto.generate_mac(&used.authorized, &usable, &request.message)?;
    Ok((made, used))
}

pub(crate) async fn verify_mac(
    call: &RequestContext,
    request: VerifyMacRequest,
) -> Result<PendingResponse<VerifyMacResponse>, ApiError> {
    check_version_is_named(request.key_version)?;
    let mut record = call.record(Action::VerifyMac.name(), "");
    let verified = check_mac(call, &request, &mut record).await;
    let (used, _durable) = call.finish(record, verified).await?;
    let response = VerifyMacResponse {
        key_id: Bytes::copy_from_slice(used.key.key_id.as_bytes()),
        key_version: used.key.version.0,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

async fn check_mac(
    call: &RequestContext,
    request: &VerifyMacRequest,
    record: &mut AuditRecord,
) -> Result<AuthorizedKey, ApiError> {
    let barrier = call.barrier().await?;
    let reference = (request.key.as_ref(), request.key_version);
    let action = Action::VerifyMac;
    let used = use_key_version(
        call,
        &barrier,
        action,
        reference,
        RequestAttributes::None,
        record,
    )?;
    let usable = used.key.usable(KeyUsage::Mac)?;
    let crypto = &call.node.crypto;
    crypto.verify_mac(&used.authorized, &usable, &request.message, &request.mac)?;
    Ok(used)
}
