//! What the reader of a device's archive declares, and the actions that policies decide by it
//! (ADR 0053).

use common::archive_read::{ArchiveRead, Purpose, READ_ID_BYTES_MAX, REASON_BYTES_MAX};
use common::reason::Reason;
use ward_proto::v1;

use crate::api::error::ApiError;
use crate::api::key_lookup::AuthorizedKey;
use crate::api::request::RequestContext;
use crate::policy::{Action, RequestAttributes, Resource};

/// Checks the fields of a declaration.
///
/// # Errors
/// INVALID_ARGUMENT.
pub(super) fn parse(read: v1::ArchiveRead) -> Result<ArchiveRead, ApiError> {
    let is_id = (1..=READ_ID_BYTES_MAX).contains(&read.id.len())
        && read.id.bytes().all(|byte| byte.is_ascii_alphanumeric());
    if !is_id {
        return Err(ApiError::invalid(
            "the id of a reading has 1 to 32 letters and digits",
        ));
    }
    let purpose = Purpose::parse(&read.purpose);
    let purpose = purpose
        .ok_or_else(|| ApiError::invalid("a purpose is get, show, export, replay or verify"))?;
    if read.reason.len() > REASON_BYTES_MAX || read.destination.len() > DESTINATION_BYTES_MAX {
        let message = "a reason has at most 200 bytes, and a destination is a host and a port";
        return Err(ApiError::invalid(message));
    }
    Ok(ArchiveRead {
        id: read.id,
        purpose,
        // Blanks are no reason.
        reason: read.reason.trim().to_owned(),
        objects: read.objects,
        from_ms: read.from_ms,
        to_ms: read.to_ms,
        destination: read.destination,
        plaintext: read.plaintext,
    })
}

/// Checks that the policies permit this reading, where `used` is the key of a device. Its own
/// permission is checked again before the response leaves, and with it the policies' epoch.
///
/// # Errors
/// DENIED; the message says so where only the reason is missing.
pub(super) fn authorize(
    call: &RequestContext,
    used: &AuthorizedKey,
    read: Option<&ArchiveRead>,
) -> Result<(), ApiError> {
    let resource = used.key.resource();
    if !matches!(
        resource,
        Resource::Key {
            device: Some(_),
            ..
        }
    ) {
        return Ok(());
    }
    let purpose = read.map(|read| read.purpose);
    let decide = |action, reason| {
        let attributes = RequestAttributes::Read {
            purpose: purpose.map_or("", Purpose::as_str),
            reason,
            plaintext: read.is_some_and(|read| read.plaintext),
        };
        call.authorize(action, resource, attributes).map(drop)
    };
    let reason = read.map_or("", |read| read.reason.as_str());
    let actions = [
        call.node
            .policies
            .decides_archive_reads()
            .then_some(Action::ReadArchive),
        (purpose == Some(Purpose::Replay)).then_some(Action::ReplayArchive),
    ];
    for action in actions.into_iter().flatten() {
        decide(action, reason).map_err(|denied| {
            if reason.is_empty() && decide(action, "any").is_ok() {
                ApiError {
                    denied_by: denied.denied_by,
                    ..ApiError::new(Reason::Denied, NEEDS_REASON)
                }
            } else {
                denied
            }
        })?;
    }
    Ok(())
}

const NEEDS_REASON: &str =
    "a policy requires a reason for reading this archive; give one with --reason";

/// A host name, a colon and a port.
const DESTINATION_BYTES_MAX: usize = 262;
