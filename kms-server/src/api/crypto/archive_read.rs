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

/// Checks that the policies let the client read the archived messages of the device that owns the
/// key `used`. A key that belongs to no device always passes.
///
/// `read` is the purpose and reason that the client has stated; with `None`, policies see both as
/// empty. No proof is returned: the last check of `used`, before the response leaves, notices any
/// change of the policies.
///
/// # Errors
/// DENIED. If stating a reason would have been enough, the message says so.
pub(super) fn authorize(
    call: &RequestContext,
    used: &AuthorizedKey,
    read: Option<&ArchiveRead>,
) -> Result<(), ApiError> {
    let resource = used.key.resource();
    let is_device_key = matches!(
        resource,
        Resource::Key {
            device: Some(_),
            ..
        }
    );
    if !is_device_key {
        return Ok(());
    }

    let purpose = read.map(|read| read.purpose);
    let reason = read.map_or("", |read| read.reason.as_str());
    let check_policies = |action, reason| {
        let attributes = RequestAttributes::Read {
            purpose: purpose.map_or("", Purpose::as_str),
            reason,
            plaintext: read.is_some_and(|read| read.plaintext),
        };
        call.authorize(action, resource, attributes).map(drop)
    };

    // ReadArchive is checked only once a policy of the hospital names it: older policies that
    // forbid all but a few actions would deny it by accident. A replay, which sends archived
    // messages to a server again, always needs its own permission.
    let has_read_policy = call.node.policies.decides_archive_reads();
    let is_replay = purpose == Some(Purpose::Replay);
    let required_actions = [
        has_read_policy.then_some(Action::ReadArchive),
        is_replay.then_some(Action::ReplayArchive),
    ];

    for action in required_actions.into_iter().flatten() {
        let Err(denied) = check_policies(action, reason) else {
            continue;
        };

        // The trial with a made-up reason only chooses the message. It permits nothing.
        let lacks_only_reason = reason.is_empty() && check_policies(action, "any").is_ok();
        if lacks_only_reason {
            return Err(ApiError {
                denied_by: denied.denied_by,
                ..ApiError::new(Reason::Denied, NEEDS_REASON)
            });
        }
        return Err(denied);
    }
    Ok(())
}

const NEEDS_REASON: &str =
    "a policy requires a reason for reading this archive; give one with --reason";

/// A host name, a colon and a port.
const DESTINATION_BYTES_MAX: usize = 262;
