//! What an invitation is bound to: read from its request, checked, and explained (ADR 0095).

use ward_proto::admin::v1::CreateJoinTokenRequest;

use crate::api::error::ApiError;
use crate::api::route_entries::Entries;
use crate::state::{Binding, FORMAT_BINDINGS, GatewayRole, Index, Refusal, Role};

/// The binding that a request names.
///
/// # Errors
/// INVALID_ARGUMENT if it is malformed, or does not suit the invited role.
pub(super) fn parse(
    role: Role,
    request: &CreateJoinTokenRequest,
) -> Result<Option<Binding>, ApiError> {
    let has_key = !request.key_commitment.is_empty();
    let has_gateway_role = !request.gateway_role.is_empty();
    if has_key && role != Role::Operator {
        return Err(ApiError::invalid(
            "only an operator's invitation is bound to a key",
        ));
    }
    if has_gateway_role && (role != Role::Gateway || !request.group.is_empty()) {
        let message = "only the invitation of a gateway without a group names edge or core";
        return Err(ApiError::invalid(message));
    }

    if has_key {
        let commitment = <[u8; 32]>::try_from(&*request.key_commitment)
            .map_err(|_| ApiError::invalid("the commitment to a key has 32 bytes"))?;
        return Ok(Some(Binding::Key(commitment)));
    }
    match request.gateway_role.as_str() {
        "" => Ok(None),
        "edge" => Ok(Some(Binding::Gateway(GatewayRole::Edge))),
        "core" => Ok(Some(Binding::Gateway(GatewayRole::Core))),
        _ => Err(ApiError::invalid("a gateway is an edge or a core")),
    }
}

/// The request as an approver reads and signs it, with `edge` or `core` as its role. Released tools
/// and consoles show no request that has a field which they do not know.
pub(super) fn for_approver(mut request: CreateJoinTokenRequest) -> CreateJoinTokenRequest {
    if !request.gateway_role.is_empty() {
        request.role = std::mem::take(&mut request.gateway_role);
    }
    request
}

/// Undoes `for_approver`.
pub(crate) fn as_requested(mut request: CreateJoinTokenRequest) -> CreateJoinTokenRequest {
    if matches!(request.role.as_str(), "edge" | "core") {
        let role = Role::Gateway.as_str().to_owned();
        request.gateway_role = std::mem::replace(&mut request.role, role);
    }
    request
}

/// Checks a binding before anybody is asked to approve it.
///
/// # Errors
/// VERSION_NEWER; what apply would refuse; INVALID_ARGUMENT for an edge with the id of a core.
pub(super) fn check(index: &Index, id: &str, binding: Binding) -> Result<(), ApiError> {
    // An older node could become the leader, and accept an approval without the fingerprint.
    if index.format_version() < FORMAT_BINDINGS {
        return Err(Refusal::FormatNewer.into());
    }
    binding.check(index, id)?;

    // Edges know a core by its id, also after that core was revoked.
    if binding == Binding::Gateway(GatewayRole::Edge) && index.gateway(id).is_none() {
        let mut services = Entries::of(index)?.services.into_values();
        if let Some(service) = services.find(|it| it.cores.iter().any(|core| core == id)) {
            return Err(ApiError::invalid(format!(
                "the service {} names {id} as a core; choose another id for the edge",
                service.name
            )));
        }
    }
    Ok(())
}

/// For the approver: who can use the token, and as what.
pub(super) fn effect(
    role: Role,
    id: &str,
    binding: Option<Binding>,
    only_views: bool,
) -> Option<String> {
    match (binding, role) {
        (Some(Binding::Key(_)), _) => Some(format!(
            "only one key can use the token: get its fingerprint from {id}, in person or by a call \
             that you make, and never from the inviter"
        )),
        (Some(Binding::Gateway(only)), _) => {
            Some(format!("gateway:{id} gets only the role {}", only.as_str()))
        }
        (None, Role::Operator) if only_views => Some(format!(
            "the token is bound to no key, so the inviter could use it and read as {id}"
        )),
        (None, Role::Operator) => Some(format!(
            "the token is bound to no key, so the inviter could use it and act as {id}, also in \
             the audit log. With two such identities, one person can both request and approve. To \
             prevent that, reject this request: {id} runs `ward identity prepare`, and the \
             inviter asks again with --fingerprint"
        )),
        (None, Role::Gateway) => Some(format!(
            "the invitation does not say whether gateway:{id} is an edge or a core"
        )),
        (None, Role::Node | Role::App | Role::Device) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_approver_reads_the_role_of_a_gateway_in_a_released_field() {
        for (gateway_role, role) in [("edge", "edge"), ("core", "core"), ("", "gateway")] {
            let request = CreateJoinTokenRequest {
                role: "gateway".to_owned(),
                gateway_role: gateway_role.to_owned(),
                ..CreateJoinTokenRequest::default()
            };

            let shown = for_approver(request.clone());
            assert_eq!(shown.role, role);
            assert_eq!(shown.gateway_role, "");

            let requested = as_requested(shown);
            assert_eq!(requested.role, request.role);
            assert_eq!(requested.gateway_role, request.gateway_role);
        }
    }
}
