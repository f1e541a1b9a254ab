//! What a request would do that its fields do not show, for the operator who approves it.

use prost::Message;
use ward_proto::admin::v1::{
    CreateJoinTokenRequest, SetLoginProviderRequest, SetOperatorEndRequest, SetOperatorRolesRequest,
};

use crate::api::context::NodeContext;
use crate::api::identities::invitation::Invitation;
use crate::api::identities::manage::role_names;
use crate::api::identities::operator_keys;
use crate::api::logins::provider;

/// The effects of an encoded request in the present state, a sentence each.
pub(super) fn of(node: &NodeContext, message: &str, request: &[u8]) -> Vec<String> {
    let effects = match message {
        "CreateJoinTokenRequest" => of_invitation(node, request),
        "SetOperatorRolesRequest" => of_roles(node, request),
        "SetLoginProviderRequest" => of_provider(node, request),
        "SetOperatorEndRequest" => of_end(node, request),
        _ => None,
    };
    effects.unwrap_or_default()
}

fn of_invitation(node: &NodeContext, request: &[u8]) -> Option<Vec<String>> {
    let request = CreateJoinTokenRequest::decode(request).ok()?;
    let role: net::identity::Role = request.role.parse().ok()?;
    Some(Invitation::of(node, role.into(), &request).ok()?.effects())
}

fn of_roles(node: &NodeContext, request: &[u8]) -> Option<Vec<String>> {
    let id = SetOperatorRolesRequest::decode(request).ok()?.id;
    let roles = role_names(node.replica.read(|index| index.operator_roles(&id))).join(", ");
    Some(vec![format!(
        "replaces the present roles of operator:{id}: {roles}"
    )])
}

fn of_provider(node: &NodeContext, request: &[u8]) -> Option<Vec<String>> {
    let settings = SetLoginProviderRequest::decode(request).ok()?.provider?;
    Some(provider::effects(node, &settings))
}

fn of_end(node: &NodeContext, request: &[u8]) -> Option<Vec<String>> {
    let request = SetOperatorEndRequest::decode(request).ok()?;
    let effect = node
        .replica
        .read(|index| operator_keys::effect(index, &request));
    Some(vec![effect?])
}
