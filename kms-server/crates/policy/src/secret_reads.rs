//! The rules for ReadSecret that no policy can change (ADR 0059).

use std::sync::Arc;

use cedar_policy::{ActionConstraint, EntityUid, PolicyId};

use super::cache::CachedDecision;
use super::{Action, DenialReason, PolicySet, PrincipalKind, Request, RequestAttributes};

/// Decides a request for ReadSecret; `evaluate` says what the policies alone decide.
///
/// # Security
/// A `permit` counts only if its head names the action: one for all actions may have been written
/// before there were secrets. Every `forbid` counts.
pub(super) fn decide(
    set: &PolicySet,
    request: &Request<'_>,
    evaluate: impl Fn(&Request<'_>) -> CachedDecision,
) -> CachedDecision {
    let review = Request {
        action: Action::ReviewAccess,
        facts: RequestAttributes::None,
        ..*request
    };
    match request.principal.kind {
        PrincipalKind::Node | PrincipalKind::Gateway(_) | PrincipalKind::Device => {
            return denied(DenialReason::Impossible);
        }
        // No collector works without this action.
        PrincipalKind::App if evaluate(&review).denied.is_none() => {
            return denied(DenialReason::Collector);
        }
        PrincipalKind::App | PrincipalKind::Operator(_) => {}
    }
    let decided = evaluate(request);
    if decided.denied.is_some() {
        return decided;
    }
    let permits = decided.policies.iter().filter(|id| names_action(set, id));
    let policies: Arc<[String]> = permits.cloned().collect();
    CachedDecision {
        denied: policies.is_empty().then_some(DenialReason::NoPolicy),
        policies,
    }
}

/// `id` is as decisions have it, with Cedar's escapes.
fn names_action(set: &PolicySet, id: &str) -> bool {
    let is_read = |uid: &EntityUid| uid.id().unescaped() == Action::ReadSecret.name();
    let is_it = |known: &PolicyId| known.to_string() == id;
    let mut policies = set.added().filter(|policy| is_it(policy.id()));
    policies.any(|policy| match policy.action_constraint() {
        ActionConstraint::Any => false,
        ActionConstraint::Eq(uid) => is_read(&uid),
        ActionConstraint::In(uids) => uids.iter().any(is_read),
    })
}

fn denied(because: DenialReason) -> CachedDecision {
    CachedDecision {
        policies: Arc::new([]),
        denied: Some(because),
    }
}
