//! ListIdentities, RevokeIdentity and SetOperatorRoles.

use common::app_host;
use common::operator_role::OperatorRole;
use ward_proto::admin::v1::{
    Identity, InvitedIdentity, ListIdentitiesRequest, ListIdentitiesResponse,
    RevokeIdentityRequest, RevokeIdentityResponse, SetOperatorRolesRequest,
    SetOperatorRolesResponse,
};

use super::{operator_keys, revoked};
use crate::api::app_hosts::without_host;
use crate::api::convert::{self, check_id};
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, execute, propose};
use crate::api::request::{RequestContext, finish_revocation};
use crate::api::special_case;
use crate::ca::lifetime_ms;
use crate::policy::{Action, PolicySet, RequestAttributes, SpecialCase};
use crate::state::commands::{Command, RevokeIdentity, SetOperatorRoles};
use crate::state::{FORMAT_BINDINGS, IdentityRecord, IdentityState, Index, OperatorRoles, Role};

pub(crate) async fn list(
    call: &RequestContext,
    _request: ListIdentitiesRequest,
) -> Result<ListIdentitiesResponse, ApiError> {
    let action = Action::ReadIdentities;
    call.authorize_read(call.record(action.name(), "cluster"), action)
        .await?;
    let applied = convert::applied(call.node.replica.applied_index());
    let naming = call.node.policies.with_current(PolicySet::by_identity);
    let now_ms = call.node.replica.agreed_ms();
    let unused_ms = call.node.replica.read(|index| index.unused_limit_ms());
    let identities = call.node.replica.read(|index| {
        let roles = [Role::Operator, Role::App, Role::Gateway].into_iter();
        let all = roles.flat_map(|role| index.identities(role));
        all.map(|identity| {
            let named = app_host::application(&identity.id).to_owned();
            let policies = naming.get(&(identity.role, named)).cloned();
            describe(index, identity, policies.unwrap_or_default(), now_ms)
        })
        .collect()
    });
    let unapproved = call
        .node
        .replica
        .read(|index| index.unapproved_invitations(now_ms));
    Ok(ListIdentitiesResponse {
        identities,
        invited: invited(call),
        applied,
        unused_ms: operator_keys::to_wire(unused_ms),
        binds_invitations: call.node.replica.format_version() >= FORMAT_BINDINGS,
        unapproved_invitations: unapproved.into_iter().collect(),
        unlinked_operators: call.node.replica.read(unlinked_operators),
    })
}

fn unlinked_operators(index: &Index) -> Vec<String> {
    let ids = index.unlinked_ids();
    ids.into_iter().map(str::to_owned).collect()
}

fn invited(call: &RequestContext) -> Vec<InvitedIdentity> {
    let now_ms = call.now_ms();
    call.node.replica.read(|index| {
        let invited = index.invited(now_ms).map(|(role, id)| InvitedIdentity {
            role: role.as_str().to_owned(),
            id: id.to_owned(),
        });
        invited.collect()
    })
}

fn describe(
    index: &Index,
    identity: &IdentityRecord,
    policies: Vec<String>,
    now_ms: u64,
) -> Identity {
    let ends = identity.keys.iter().map(|key| key.not_after_ms);
    let not_after_ms = ends.max().unwrap_or_default();
    let roles = (identity.role == Role::Operator).then(|| index.operator_roles(&identity.id));
    let mut keys = identity.keys.iter().map(|key| &key.spki_sha256);
    let can_connect = keys.any(|key| !index.is_locked_out(identity.role, &identity.id, key));

    Identity {
        role: identity.role.as_str().to_owned(),
        id: identity.id.clone(),
        revoked: identity.state == IdentityState::Revoked,
        operator_roles: roles.map(role_names).unwrap_or_default(),
        issued_ms: not_after_ms.saturating_sub(lifetime_ms(identity.role.into())),
        not_after_ms,
        policies,
        operator_key: operator_keys::describe(index, identity, now_ms),
        locked_out: !identity.keys.is_empty() && !can_connect,
    }
}

pub(crate) async fn revoke(
    call: &RequestContext,
    request: RevokeIdentityRequest,
) -> Result<RevokeIdentityResponse, ApiError> {
    let role = [Role::Operator, Role::App]
        .into_iter()
        .find(|it| it.as_str() == request.role);
    let role = role.ok_or_else(|| {
        ApiError::invalid(
            "this revokes an operator or app; gateways and devices have verbs of their own",
        )
    })?;
    check_id(without_host(&call.node, role, &request.id)?)?;
    let action = Action::RevokeIdentity;
    let id = request.id.clone();
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let intent = intent.also_unaudited();
    let mut record = call.record(action.name(), &format!("{role}/{id}"));
    let command = Command::RevokeIdentity(RevokeIdentity { role, id });
    let made = propose(call, &intent, OnConflict::Refuse, &mut record, |_barrier| {
        let authorized = call.authorize_on_cluster(action)?;
        let roles = call
            .node
            .replica
            .read(|index| all_roles(index, &request.id));
        // Or one stolen identity could remove everybody who might revoke it.
        if role == Role::Operator && !roles.approving().is_empty() {
            call.check_approved_like_invitations()?;
        }
        Ok((authorized, command.clone()))
    });
    let made = made.await;
    let made = finish_revocation(&call.node, record, made).await?;
    if role == Role::Operator
        && call.check_caller().is_ok()
        && let Err(error) = revoked::delete_grants(call, &request.id).await
    {
        tracing::warn!(%error, "grants of a revoked operator stay until its id is invited again");
    }
    Ok(RevokeIdentityResponse {
        applied: convert::applied(made.index),
    })
}

/// The roles of an operator's key, and those of the sessions that its revocation ends.
fn all_roles(index: &Index, id: &str) -> OperatorRoles {
    let people = index.person(id).into_iter().chain(index.revoked_with(id));
    let of_sessions = people.flat_map(|it| it.roles.iter());
    index.operator_roles(id).iter().chain(of_sessions).collect()
}

pub(crate) async fn set_roles(
    call: &RequestContext,
    request: SetOperatorRolesRequest,
) -> Result<SetOperatorRolesResponse, ApiError> {
    check_id(&request.id)?;
    let roles = parse_roles(&request.operator_roles)?;
    let roles = roles.ok_or_else(|| ApiError::invalid("name at least one role"))?;
    let action = Action::SetOperatorRoles;
    let id = request.id.clone();
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let mut record = call.record(action.name(), &format!("operator/{id}"));
    record.order = Some(roles_note(roles));
    let command = Command::SetOperatorRoles(SetOperatorRoles { id, roles });
    let made = execute(call, &intent, OnConflict::Refuse, record, |_barrier| {
        let replica = &call.node.replica;
        let is_unconfirmed = replica.read(|it| promotes_unconfirmed_key(it, &request.id, roles));
        let facts = SpecialCase::WithoutFingerprint.attributes_if(is_unconfirmed);
        let advice = "a policy gives this role only to a key that an approver has confirmed; \
                      invite the operator again, with the role and --fingerprint";

        let facts = [facts, RequestAttributes::None];
        let authorized = special_case::authorize(call, action, facts, advice)?;
        call.check_approved_like_invitations()?;
        Ok((authorized, command.clone()))
    })
    .await?;
    Ok(SetOperatorRolesResponse {
        applied: convert::applied(made.index),
    })
}

/// Whether a key that no approver has confirmed would get a further role that approves.
fn promotes_unconfirmed_key(index: &Index, id: &str, roles: OperatorRoles) -> bool {
    let present = index.operator_roles(id);
    let gains = roles.approving().iter().any(|role| !present.contains(role));
    let is_administrator = present.contains(OperatorRole::Administrator);
    gains && !is_administrator && index.has_key(id) && !index.is_confirmed(id)
}

/// The roles of a request; none where it names none.
///
/// # Errors
/// INVALID_ARGUMENT for an unknown role.
pub(super) fn parse_roles(names: &[String]) -> Result<Option<OperatorRoles>, ApiError> {
    let roles = names.iter().map(|name| name.parse::<OperatorRole>());
    let roles = roles.collect::<Result<_, _>>().map_err(ApiError::invalid)?;
    Ok((!names.is_empty()).then_some(roles))
}

pub(super) fn roles_note(roles: OperatorRoles) -> String {
    format!("roles={}", role_names(roles).join(","))
}

pub(crate) fn role_names(roles: OperatorRoles) -> Vec<String> {
    roles.iter().map(|role| role.to_string()).collect()
}
