//! The request that a second operator is asked to approve.

use common::error_detail::ErrorDetail;
use common::reason::Reason;
use common::time::rfc3339;
use envelope::approval::{approval_id, request_sha256};
use net::identity::SpiffeId;
use prost::Message;

use crate::api::caller::Caller;
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::policy::{Action, RequestAttributes, Resource};
use crate::raft::Applied;
use crate::state::commands::{Command, RequestApproval};
use crate::state::{ApprovalId, ApprovalRecord, Outcome, RecordPath, Role};

/// A request for a change. Its idempotency key only identifies repetitions, and is not approved.
pub(crate) trait ApprovableRequest: Message {
    /// The message's name in its package.
    const NAME: &'static str;

    /// The encoded request as it is approved.
    fn without_idempotency_key(&self) -> Vec<u8>;
}

/// What a second operator would be asked to approve.
pub(crate) struct ApprovalDraft {
    message: &'static str,
    request: Vec<u8>,
    request_sha256: [u8; 32],
}

impl ApprovalDraft {
    pub(crate) fn of<M: ApprovableRequest>(request: &M) -> Self {
        let request = request.without_idempotency_key();
        Self {
            message: M::NAME,
            request_sha256: request_sha256(M::NAME, &request),
            request,
        }
    }

    fn id(&self, call: &RequestContext) -> ApprovalId {
        approval_id(call.caller.id.id(), &self.request_sha256)
    }

    /// The approval of this request by this caller, if the record that `command` changes is still
    /// as it was approved. Apply checks it again.
    pub(crate) fn approved(
        &self,
        call: &RequestContext,
        command: &Command,
    ) -> Option<ApprovalRecord> {
        let now_ms = call.now_ms();
        call.node.replica.read(|index| {
            let found = index.approval(&self.id(call))?;
            let approver = found.approver.as_ref();
            let is_valid = approver.is_some_and(|approver| index.is_accepted(approver))
                && found.expires_ms > now_ms
                && found.target_revision == command.target_revision(index);
            is_valid.then(|| found.clone())
        })
    }

    /// The command that stores the request until another operator approves it.
    ///
    /// # Errors
    /// INVALID_ARGUMENT when it is too large to be stored; when it cannot be sealed.
    pub(crate) fn request_command(
        &self,
        call: &RequestContext,
        command: &Command,
        resource: &str,
    ) -> Result<Command, ApiError> {
        if call.caller.role != Role::Operator {
            return Err(ApiError::internal(
                "a caller that is no operator needs an approval",
            ));
        }
        if self.request.len() > REQUEST_BYTES_MAX {
            let message = "a request that needs an approval has at most 40 KiB; make it smaller";
            return Err(ApiError::invalid(message));
        }
        let approval_id = self.id(call);
        let (target_revision, previous) = call.node.replica.read(|index| {
            let previous = index.approval(&approval_id);
            let previous = previous.map_or(0, |previous| previous.sealed.revision);
            (command.target_revision(index), previous)
        });
        let sealed = call.node.crypto.seal_record(
            &RecordPath::approval(&approval_id),
            previous + 1,
            sys::clock::wall_ms(),
            &self.request,
        )?;
        Ok(Command::RequestApproval(Box::new(RequestApproval {
            approval_id,
            message: self.message.to_owned(),
            resource: resource.to_owned(),
            request_sha256: self.request_sha256,
            sealed,
            target_revision,
        })))
    }
}

/// Whether a request has an approver who could not approve it now: the key, the roles or the
/// policies have changed. The last two change the epoch of policies, which apply compares.
pub(crate) fn has_void_approval(call: &RequestContext, request: &ApprovalRecord) -> bool {
    let Some(approver) = &request.approver else {
        return false;
    };
    let domain = call.caller.id.trust_domain();
    let role = Role::Operator;
    let Ok(id) = SpiffeId::new(domain, role.into(), &approver.id) else {
        return true;
    };
    let caller = Caller {
        id,
        role,
        spki_sha256: approver.spki_sha256,
        expired: false,
    };
    let is_accepted = call.node.replica.read(|index| index.is_accepted(approver));
    // A requester who also has a key shows only now that it acts in a session.
    let logins = call.node.replica.read(|index| {
        let requester = index.session(&request.proposer, &call.caller.spki_sha256);
        let approver = index.session(&approver.id, &approver.spki_sha256);
        [requester.is_some(), approver.is_some()]
    });
    let facts = approval_attributes(&call.node, &request.proposer, &approver.id, logins);
    let approver = RequestContext::on_behalf(&call.node, caller, None);
    let permitted = approver.authorize(Action::ApproveRequest, Resource::Cluster, facts);
    !is_accepted || permitted.is_err()
}

/// What policies see of an approval. `logins` is whether requester and approver act with one.
pub(crate) fn approval_attributes(
    node: &NodeContext,
    requester: &str,
    approver: &str,
    logins: [bool; 2],
) -> RequestAttributes<'static> {
    let replica = &node.replica;
    let relation = replica.read(|index| index.approval_relation(requester, approver, logins));
    relation.into()
}

/// Tells the caller how to get the approval that the cluster now waits for.
pub(crate) fn approval_required(call: &RequestContext, requested: &Applied) -> ApiError {
    let Outcome::ApprovalRequested {
        approval_id,
        expires_ms,
    } = &requested.outcome
    else {
        return ApiError::internal("a write returned the result of another verb");
    };
    let id = hex::encode(approval_id);
    let until = rfc3339(*expires_ms).unwrap_or_default();
    let approve =
        format!("run `ward approve {id}` until {until}, then repeat this request as it is");
    let own = call.caller.id.id();
    let (unlisted, is_anybody_listed) = call.node.replica.read(|index| {
        let is_unlisted = !index.is_listed(own) && !index.has_key(own);
        let person = index.person(own).filter(|_| is_unlisted);
        let provider = index.login_provider();
        let is_anybody_listed = provider.is_some_and(|it| !it.listed_by.is_empty());
        (person.map(|it| it.subject.clone()), is_anybody_listed)
    });
    let Some(subject) = unlisted else {
        let message = format!(
            "a policy requires a second operator whom you have not invited, or whose key is \
             confirmed: let one {approve}"
        );
        return ApiError::new(Reason::ApprovalRequired, message)
            .with_detail(ErrorDetail::AwaitsApproval(*approval_id));
    };
    let (who, alternative) = if is_anybody_listed {
        let alternative = format!(". Or let a listed operator {approve}");
        ("only a listed operator", alternative)
    } else {
        ("nobody", String::new())
    };
    let message = format!(
        "a policy requires a second operator, but {who} can approve: your subject {subject:?} is \
         not listed. Let an administrator list it with `ward provider edit --subject SUBJECT=ID`, \
         then log in and ask again{alternative}"
    );
    ApiError::new(Reason::ApprovalRequired, message).with_detail(ErrorDetail::ProposerUnlisted)
}

/// Less than a sealed record may have.
const REQUEST_BYTES_MAX: usize = 40 * 1_024;

/// How the audit record of an approved write names the approval. This is part of the audit format,
/// which `audit_reader` reads, so it never changes.
pub(crate) fn approval_note(approval_id: &ApprovalId, approver: &str) -> String {
    format!("{} by operator/{approver}", resource(approval_id))
}

pub(crate) fn resource(id: &ApprovalId) -> String {
    format!("approval/{}", hex::encode(id))
}

#[cfg(test)]
mod tests {
    use ward_proto::admin::v1 as admin;

    use super::*;

    #[test]
    fn the_idempotency_key_is_not_part_of_the_approved_request() {
        let with = |key: &'static [u8]| admin::DisableKeyRequest {
            key: None,
            write: Some(ward_proto::v1::WriteOptions {
                idempotency_key: key.into(),
                ..ward_proto::v1::WriteOptions::default()
            }),
        };
        let [one, other] = [with(b"1"), with(b"2")].map(|request| ApprovalDraft::of(&request));
        assert_eq!(one.request_sha256, other.request_sha256);
        assert!(one.request.is_empty());
        // The same bytes as another message are another request.
        let enable = ApprovalDraft::of(&admin::EnableKeyRequest::default());
        assert_ne!(enable.request_sha256, one.request_sha256);
    }
}
