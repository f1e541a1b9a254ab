//! Verbs for signatures and message authentication codes.

use bytes::Bytes;
use ward_proto::v1::{
    GenerateMacRequest, GenerateMacResponse, KeyRef, SignRequest, SignResponse, VerifyMacRequest,
    VerifyMacResponse, VerifyRequest, VerifyResponse,
};

use super::{PendingResponse, use_key_version};
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::key_lookup::AuthorizedKey;
use crate::api::request::RequestContext;
use crate::audit::DurableRecord;
use crate::policy::{Action, RequestAttributes};
use crate::state::KeyUsage;

pub(crate) async fn sign(
    call: &RequestContext,
    request: SignRequest,
) -> Result<PendingResponse<SignResponse>, ApiError> {
    let key = (request.key.as_ref(), request.key_version);
    let signed = use_version(call, Action::Sign, key, |used| {
        let usable = used.key.usable_for_encryption(KeyUsage::SignVerify)?;
        let crypto = &call.node.crypto;
        Ok(crypto.sign(&used.authorized, &usable, &request.message)?)
    });
    let ((signature, used), durable) = signed.await?;
    let response = SignResponse {
        signature: signature.release(&durable).into(),
        key_type: convert::key_type(used.key.key_type).into(),
        key_id: Bytes::copy_from_slice(used.key.key_id.as_bytes()),
        key_version: used.key.version.0,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

pub(crate) async fn verify(
    call: &RequestContext,
    request: VerifyRequest,
) -> Result<PendingResponse<VerifyResponse>, ApiError> {
    check_version_is_named(request.key_version)?;
    let key = (request.key.as_ref(), request.key_version);
    let verified = use_version(call, Action::Verify, key, |used| {
        let usable = used.key.usable(KeyUsage::SignVerify)?;
        let crypto = &call.node.crypto;
        Ok(crypto.verify(
            &used.authorized,
            &usable,
            &request.message,
            &request.signature,
        )?)
    });
    let (((), used), _durable) = verified.await?;
    let response = VerifyResponse {
        key_id: Bytes::copy_from_slice(used.key.key_id.as_bytes()),
        key_version: used.key.version.0,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

pub(crate) async fn generate_mac(
    call: &RequestContext,
    request: GenerateMacRequest,
) -> Result<PendingResponse<GenerateMacResponse>, ApiError> {
    let key = (request.key.as_ref(), request.key_version);
    let made = use_version(call, Action::GenerateMac, key, |used| {
        let usable = used.key.usable_for_encryption(KeyUsage::Mac)?;
        let crypto = &call.node.crypto;
        Ok(crypto.generate_mac(&used.authorized, &usable, &request.message)?)
    });
    let ((mac, used), durable) = made.await?;
    let response = GenerateMacResponse {
        mac: mac.release(&durable).into(),
        key_id: Bytes::copy_from_slice(used.key.key_id.as_bytes()),
        key_version: used.key.version.0,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

pub(crate) async fn verify_mac(
    call: &RequestContext,
    request: VerifyMacRequest,
) -> Result<PendingResponse<VerifyMacResponse>, ApiError> {
    check_version_is_named(request.key_version)?;
    let key = (request.key.as_ref(), request.key_version);
    let verified = use_version(call, Action::VerifyMac, key, |used| {
        let usable = used.key.usable(KeyUsage::Mac)?;
        let crypto = &call.node.crypto;
        Ok(crypto.verify_mac(&used.authorized, &usable, &request.message, &request.mac)?)
    });
    let (((), used), _durable) = verified.await?;
    let response = VerifyMacResponse {
        key_id: Bytes::copy_from_slice(used.key.key_id.as_bytes()),
        key_version: used.key.version.0,
        applied: convert::applied(call.node.replica.applied_index()),
    };
    Ok(PendingResponse::new(response, [used]))
}

/// Runs `operation` with one version of a key, if the caller may use it, and makes the audit record
/// durable. Version 0 is the primary.
fn use_version<T>(
    call: &RequestContext,
    action: Action,
    key: (Option<&KeyRef>, u32),
    operation: impl FnOnce(&AuthorizedKey) -> Result<T, ApiError>,
) -> impl Future<Output = Result<((T, AuthorizedKey), DurableRecord), ApiError>> {
    let record = call.record(action.name(), "");
    call.audited(record, move |barrier, record| {
        let used = use_key_version(call, barrier, action, key, RequestAttributes::None, record)?;
        Ok((operation(&used)?, used))
    })
}

/// A signature or MAC is verified with the version that made it, never with whichever fits.
///
/// # Errors
/// INVALID_ARGUMENT when the request names no version.
fn check_version_is_named(version: u32) -> Result<(), ApiError> {
    match version {
        0 => Err(ApiError::invalid(
            "name the version that made it: it came with the answer",
        )),
        _ => Ok(()),
    }
}
