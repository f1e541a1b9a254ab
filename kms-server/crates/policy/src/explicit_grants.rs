//! The rules that no policy can change, for what only an explicit grant permits: reading a secret,
//! serving KMIP, and an application's changes of keys and secrets (ADR 0059).

use std::sync::Arc;

use cedar_policy::{ActionConstraint, EntityUid, Policy, PrincipalConstraint};

use super::cache::CachedDecision;
use super::{Action, DenialReason, Principal, PrincipalKind, Request, RequestAttributes, Resource};

/// Whether only an explicit grant permits this. No collector can have such a grant.
#[must_use]
pub fn needs_explicit_grant(principal: &Principal, action: Action) -> bool {
    READS_OF_VALUES.contains(&action)
        || (principal.kind == PrincipalKind::App && APPLICATION_CHANGES.contains(&action))
}

/// Decides a request for which a general permission is not enough: reading a secret, or an
/// application's change of keys or secrets. `evaluate` returns the ordinary decision of the
/// policies in `set`. In a decision, `denied: None` means that the request is permitted.
///
/// # Security
/// A `permit` counts only if it names such actions explicitly. For example, `permit(principal,
/// action, resource)` lets nobody read a secret, because it may have been written before Ward
/// stored secrets. Every `forbid` counts.
pub(super) fn decide(
    set: &cedar_policy::PolicySet,
    request: &Request<'_>,
    evaluate: impl Fn(&Request<'_>) -> CachedDecision,
) -> CachedDecision {
    // The collector parses untrusted data, so no policy can give it these rights. It is recognized
    // as an application with the permission ReviewAccess, which every collector needs.
    let review = Request {
        action: Action::ReviewAccess,
        resource: Resource::Cluster,
        facts: RequestAttributes::None,
        ..*request
    };
    let is_application = request.principal.kind == PrincipalKind::App;
    let may_be_collector = is_application && evaluate(&review).denied.is_none();
    if may_be_collector {
        return CachedDecision {
            policies: Arc::new([]),
            denied: Some(DenialReason::Collector),
        };
    }

    // A second operator cannot approve these requests. If a policy demands such an approval, the
    // request stays denied, with a reason that explains this.
    let evaluate_with_approval = |approved| {
        let mut request = *request;
        request.circumstances.approved = approved;
        evaluate(&request)
    };
    let mut decision = evaluate_with_approval(false);
    let is_forbidden = decision.denied == Some(DenialReason::Forbidden);
    if is_forbidden && evaluate_with_approval(true).denied.is_none() {
        decision.denied = Some(DenialReason::Unapprovable);
    }
    if decision.denied.is_some() {
        return decision;
    }

    // At least one of the permitting policies must be explicit. Their ids are compared as printed,
    // because a decision has them with the escapes of the policy language, Cedar.
    let is_explicit = |id: &&String| {
        set.policies()
            .any(|policy| policy.id().to_string() == **id && grants(policy, request.action))
    };
    let explicit_permits = decision.policies.iter().filter(is_explicit);
    let policies: Arc<[String]> = explicit_permits.cloned().collect();
    CachedDecision {
        denied: policies.is_empty().then_some(DenialReason::NoPolicy),
        policies,
    }
}

/// Whether the head of a permit that applies to a request is explicit enough for its action.
fn grants(policy: &Policy, action: Action) -> bool {
    if READS_OF_VALUES.contains(&action) {
        named_actions(policy).contains(&Some(action))
    } else {
        is_about_application_changes(policy)
    }
}

/// Whether the head names applications, and no other actions than their changes. Releases refused
/// exactly such heads, as they could never apply; with one further action they were accepted.
pub(super) fn is_about_application_changes(policy: &Policy) -> bool {
    let names_application = match policy.principal_constraint() {
        PrincipalConstraint::Any => false,
        PrincipalConstraint::Eq(uid) | PrincipalConstraint::In(uid) => {
            uid.type_name().basename() == "App"
        }
        PrincipalConstraint::Is(kind) | PrincipalConstraint::IsIn(kind, _) => {
            kind.basename() == "App"
        }
    };
    let actions = named_actions(policy);
    let is_change = |it: &Option<Action>| it.is_some_and(|it| APPLICATION_CHANGES.contains(&it));
    names_application && !actions.is_empty() && actions.iter().all(is_change)
}

/// The actions in the head. Those of flows have no [`Action`].
fn named_actions(policy: &Policy) -> Vec<Option<Action>> {
    let named = |uid: &EntityUid| Action::named(uid.id().unescaped());
    match policy.action_constraint() {
        ActionConstraint::Any => Vec::new(),
        ActionConstraint::Eq(uid) => vec![named(&uid)],
        ActionConstraint::In(uids) => uids.iter().map(named).collect(),
    }
}

/// The format of the state from which applications can have [`APPLICATION_CHANGES`].
pub(super) const FORMAT_APPLICATION_CHANGES: u32 = 12;

const READS_OF_VALUES: [Action; 2] = [Action::ReadSecret, Action::ServeKmip];

const APPLICATION_CHANGES: [Action; 6] = [
    Action::CreateKey,
    Action::RotateKey,
    Action::SetKeyMinimum,
    Action::SetKeyRotation,
    Action::PutSecret,
    Action::DeleteSecret,
];
