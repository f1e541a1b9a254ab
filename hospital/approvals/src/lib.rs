//! Requests that need a second operator, as people read them in the tool and in the console.
//!
//! The sentences only introduce a request. What an approver signs are its fields, and whoever asks
//! for the signature shows those too. The sentences quote what people typed: escape them.

mod route_effects;
mod sentence;

use common::document::DocumentKind;
use common::error::Error;
use common::login::{CANNOT_APPROVE, CANNOT_COMPLETE, OUTDATED};
use kms_client::Client;
use kms_client::model::{Approval, ApprovalId, ApprovalRequest};

pub use self::sentence::sentence;

/// A request, and what it would do that its fields do not show.
///
/// # Errors
///
/// `APPROVAL_NOT_FOUND`; `DENIED`.
pub async fn describe(
    client: &Client,
    id: &ApprovalId,
) -> Result<(ApprovalRequest, Vec<String>), Error> {
    let (shown, mut effects) = client.describe_approval_with_effects(id).await?;
    let name = shown.approval.request_name();
    let policy_id = shown.policy_id();
    effects.extend(policy_id.and_then(|id| sentence::on_hardening(name, &id)));
    let values = shown.values().unwrap_or_default();
    if values.iter().any(|(path, _)| path == "write.allow_lockout") {
        effects.push(LOCKOUT_ALLOWED.to_owned());
    }
    if values
        .iter()
        .any(|(path, _)| path.starts_with("write.include_"))
    {
        effects.push(CUT_OFF_INCLUDED.to_owned());
    }
    if let Some(changes) = shown.route_changes() {
        effects.extend(changes.services.iter().map(sentence::of_service));
        effects.extend(route_effects::read(client, &changes).await);
    }
    // The cluster does not interpret documents.
    if let Some((name, body)) = shown.document(DocumentKind::Firmware) {
        let approved = firmware::Approved::load(client).await?;
        effects.extend(firmware::Change::effects_of_request(
            &approved, &name, &body,
        ));
    }
    if let Some((name, body)) = shown.document(DocumentKind::Share) {
        effects.extend(cases::share::Request::effects(&name, &body));
    }
    Ok((shown, effects))
}

const LOCKOUT_ALLOWED: &str = "its requester accepts a lockout: afterwards a process may not \
                               start, or only a restore may give access to the cluster";

const CUT_OFF_INCLUDED: &str = "its requester accepts that it cuts off life support: the devices \
                                that it includes";

/// Among a request's effects, the sentence that says that nobody can complete it any more.
#[must_use]
pub fn outdated(effects: &[String]) -> Option<&String> {
    starting_with(effects, OUTDATED)
}

/// Among a request's effects, the sentence that says why its reader cannot approve it.
#[must_use]
pub fn obstacle_to_approval(effects: &[String]) -> Option<&String> {
    starting_with(effects, CANNOT_APPROVE)
}

/// Among a request's effects, the sentence that says why its author cannot complete it here.
#[must_use]
pub fn obstacle_to_completion(effects: &[String]) -> Option<&String> {
    starting_with(effects, CANNOT_COMPLETE)
}

fn starting_with<'a>(effects: &'a [String], beginning: &str) -> Option<&'a String> {
    effects.iter().find(|it| it.starts_with(beginning))
}

/// The requests that wait or are approved, each with its [`sentence()`].
///
/// # Errors
///
/// As [`Client::list_approvals`].
pub async fn list(client: &Client) -> Result<Vec<(Approval, String)>, Error> {
    let mut all = Vec::new();
    for approval in client.list_approvals().await? {
        let mut text = sentence::title(approval.request_name(), &approval.resource);
        // Each description is audited. One that fails leaves the title, which is true as well.
        if sentence::needs_request(&approval)
            && let Ok(request) = client.describe_approval(&approval.id).await
        {
            text = sentence(&request);
        }
        all.push((approval, text));
    }
    Ok(all)
}
