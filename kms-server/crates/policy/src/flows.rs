//! Which policies decide the flows of devices. Gateways receive only these, and decide by
//! themselves; no operation of the API needs the decision (ADR 0038).

use cedar_policy::{
    ActionConstraint, Effect, EntityUid, Policy, PrincipalConstraint, ResourceConstraint,
};
use routes::flow_policy::{CONNECT, CONNECT_PLAIN, permits_plaintext};

use super::PolicyError;

/// The device that a policy names as its principal.
pub(super) fn only_device(text: &str) -> Option<String> {
    match text.parse::<Policy>().ok()?.principal_constraint() {
        PrincipalConstraint::Eq(uid)
        | PrincipalConstraint::In(uid)
        | PrincipalConstraint::IsIn(_, uid) => {
            is_device(uid.type_name()).then(|| uid.id().unescaped().to_owned())
        }
        PrincipalConstraint::Any | PrincipalConstraint::Is(_) => None,
    }
}

/// The texts of those that name one of the actions. A policy for every action was written for
/// requests to this cluster: it must not disconnect a patient's device.
pub(super) fn of<'a>(policies: impl Iterator<Item = &'a Policy>) -> Vec<String> {
    let of_flows = policies.filter(|policy| policy.entity_literals().iter().any(is_connect));
    of_flows.map(ToString::to_string).collect()
}

/// Whether a text that cannot be read may be such a policy.
pub(super) fn may_be_about(text: &str) -> bool {
    text.contains(CONNECT)
}

/// Refuses a policy about devices or services that seems to decide their flows and does not.
pub(super) fn check_aim(name: &str, policy: &Policy) -> Result<(), PolicyError> {
    let aims_at_devices = match policy.principal_constraint() {
        PrincipalConstraint::Any => false,
        PrincipalConstraint::In(uid) | PrincipalConstraint::Eq(uid) => is_device(uid.type_name()),
        PrincipalConstraint::Is(kind) | PrincipalConstraint::IsIn(kind, _) => is_device(&kind),
    };
    let means_all = policy.action_constraint() == ActionConstraint::Any;
    let aims_at_flows = aims_at_devices || names_service(policy);
    if aims_at_flows && means_all && !policy.entity_literals().iter().any(is_connect) {
        return Err(PolicyError::Aimless {
            name: name.to_owned(),
            id: policy.id().to_string(),
        });
    }
    let is_plain = |uid: &EntityUid| is_action(uid, CONNECT_PLAIN);
    let permits = policy.effect() == Effect::Permit;
    if permits && policy.entity_literals().iter().any(is_plain) && ordered_plain(policy).is_none() {
        return Err(PolicyError::PlainAmongOthers {
            name: name.to_owned(),
            id: policy.id().to_string(),
        });
    }
    Ok(())
}

/// The device whose flows a policy lets go in plain text, if it is an order for that.
pub(super) fn ordered_plain(policy: &Policy) -> Option<EntityUid> {
    match policy.principal_constraint() {
        PrincipalConstraint::Eq(uid) if is_device(uid.type_name()) => {
            permits_plaintext(policy).then_some(uid)
        }
        PrincipalConstraint::Eq(_)
        | PrincipalConstraint::Any
        | PrincipalConstraint::In(_)
        | PrincipalConstraint::Is(_)
        | PrincipalConstraint::IsIn(_, _) => None,
    }
}

/// Only flows have a service as their resource.
fn names_service(policy: &Policy) -> bool {
    let is_service = |kind: &cedar_policy::EntityTypeName| kind.basename() == "Service";

    let is_for_all_services = match policy.resource_constraint() {
        ResourceConstraint::Is(kind) | ResourceConstraint::IsIn(kind, _) => is_service(&kind),
        ResourceConstraint::Any | ResourceConstraint::Eq(_) | ResourceConstraint::In(_) => false,
    };
    let literals = policy.entity_literals();
    is_for_all_services || literals.iter().any(|uid| is_service(uid.type_name()))
}

fn is_device(kind: &cedar_policy::EntityTypeName) -> bool {
    kind.basename() == "Device"
}

fn is_connect(uid: &EntityUid) -> bool {
    is_action(uid, CONNECT) || is_action(uid, CONNECT_PLAIN)
}

fn is_action(uid: &EntityUid, name: &str) -> bool {
    uid.type_name().basename() == "Action" && uid.id().unescaped() == name
}
