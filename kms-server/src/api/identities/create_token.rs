//! CreateJoinToken: makes a token with which a program joins. The cluster stores only its hash.

use common::app_host;
use common::reason::Reason;
use envelope::secret::SecretKey;
use envelope::token::JoinToken;
use net::identity::{Role, SpiffeId, spki_sha256};
use rustls_pki_types::CertificateDer;
use ward_proto::admin::v1::{CreateJoinTokenRequest, CreateJoinTokenResponse};
use zeroize::Zeroizing;

use super::invitation::Invitation;
use super::manage::parse_roles;
use super::{authority, binding, revoked};
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, propose_recorded};
use crate::api::request::RequestContext;
use crate::api::{app_hosts, convert, special_case};
use crate::audit::AuditRecord;
use crate::policy::{Action, Authorized, RequestAttributes, Resource, SpecialCase};
use crate::state::commands::{
    Command, CreateJoinToken, InviteBound, InviteGateway, InviteMember, InviteOperator,
    InviteOperatorUntil,
};
use crate::state::{Binding, FORMAT_BINDINGS, Index, NodeId, OperatorRoles, is_id};

/// Serves CreateJoinToken.
///
/// A repetition makes another token: nobody knows the secret of the first one any more, and it
/// expires.
pub(crate) async fn create(
    call: &RequestContext,
    mut request: CreateJoinTokenRequest,
) -> Result<CreateJoinTokenResponse, ApiError> {
    let action = Action::CreateJoinToken;
    let role: Role = request
        .role
        .parse()
        .map_err(|_| ApiError::invalid("a token is for role node, gateway, app or operator"))?;
    check_id(call, role, &request.id)?;
    check_options(role, &request)?;

    // Gateways can be invited during an upgrade, by the same request that older nodes would store.
    if call.node.replica.format_version() < FORMAT_BINDINGS {
        request.gateway_role.clear();
    }
    let bound = binding::parse(role.into(), &request)?;

    let replaces = (request.replaces != 0).then_some(NodeId(request.replaces));
    let roles = parse_roles(&request.operator_roles)?;
    let (mut token, ttl_ms) = new_token(call, role, &request)?;
    let resource = match replaces {
        Some(former) => format!("{role}/ in place of node/{former}"),
        None => format!("{role}/{}", request.id),
    };
    let mut record = call.record(action.name(), &resource);
    let made = propose_recorded(
        call,
        &WriteIntent::repeatable_request(&binding::for_approver(request.clone())),
        OnConflict::Retry,
        &mut record,
        |_barrier, record| {
            let authorized = authorize(call, role, &request, record)?;
            // For each decision: the time may have been set back since the last one.
            token.expires_ms = call.now_ms().saturating_add(ttl_ms);
            let token = CreateJoinToken {
                secret_sha256: secret_hash(&token.secret),
                role: role.into(),
                id: app_host::stored_id(&request.id).to_owned(),
                replaces,
                expires_ms: token.expires_ms,
            };
            Ok((authorized, invitation(call, token, roles, bound, &request)))
        },
    )
    .await;
    let (made, _durable) = call.finish(record, made).await?;
    if role == Role::Operator {
        // The revocation may have been interrupted, or made by an older version.
        revoked::delete_grants(call, &request.id).await?;
    }
    let text: Zeroizing<String> = token
        .encode()
        .map_err(|_| ApiError::internal("a join token cannot be written"))?;
    let applied = convert::applied(made.index);
    Ok(CreateJoinTokenResponse {
        token: text.as_str().to_owned(),
        expires_ms: token.expires_ms,
        applied,
        group: request.group.clone(),
        key_ends_ms: request.key_ends_ms,
        bound: bound.is_some(),
    })
}

/// Checks that the caller may give what the token gives, and writes that into `record`.
fn authorize(
    call: &RequestContext,
    role: Role,
    request: &CreateJoinTokenRequest,
    record: &mut AuditRecord,
) -> Result<Authorized, ApiError> {
    let facts = RequestAttributes::Invite {
        role: role.as_str(),
    };
    let authorized = match omission(call, role, request)? {
        Some((case, advice)) => {
            let special = RequestAttributes::Special(case);
            special_case::authorize(call, Action::CreateJoinToken, [special, facts], advice)
        }
        None => call.authorize(Action::CreateJoinToken, Resource::Cluster, facts),
    };
    let invitation = Invitation::of(&call.node, role.into(), request)?;
    record.order = invitation.note();
    let authorized = authorized?;
    invitation.check_end(call)?;
    invitation.check_binding(&call.node)?;
    if role == Role::Node {
        check_members_prepared(call, NodeId(request.replaces))?;
    }
    invitation.check_approved(call)?;
    if request.replaces != 0 {
        // The cluster will remove the replaced member without another request.
        drop(call.authorize_on_cluster(Action::RemoveNode)?);
    }
    Ok(authorized)
}

/// What an invitation leaves out that a policy may demand, and the advice if one does.
fn omission(
    call: &RequestContext,
    role: Role,
    request: &CreateJoinTokenRequest,
) -> Result<Option<(SpecialCase, &'static str)>, ApiError> {
    if role != Role::Operator {
        return Ok(None);
    }

    let named = parse_roles(&request.operator_roles)?;
    let present = || call.node.replica.read(|it| it.operator_roles(&request.id));
    let approves = !named.unwrap_or_else(present).approving().is_empty();
    let lacks_fingerprint = approves && request.key_commitment.is_empty();

    Ok(match (named.is_none(), lacks_fingerprint) {
        (true, true) => Some((
            SpecialCase::WithoutRolesAndFingerprint,
            "a policy requires the roles of an invited operator, or an approver's fingerprint; \
             name them with --as and --fingerprint",
        )),
        (true, false) => Some((
            SpecialCase::WithoutRoles,
            "a policy requires the roles of an invited operator; name them with --as",
        )),
        (false, true) => Some((
            SpecialCase::WithoutFingerprint,
            "a policy requires the fingerprint of whoever may approve; let them run `ward identity \
             prepare`, and add --fingerprint",
        )),
        (false, false) => None,
    })
}

/// A member that knows neither the new node nor the newest authority would refuse it as a leader.
fn check_members_prepared(call: &RequestContext, replaces: NodeId) -> Result<(), ApiError> {
    let members = call.node.replica.read(Index::unprepared_nodes);
    let Some(member) = members.first().filter(|_| !members.contains(&replaces)) else {
        return Ok(());
    };
    let message = format!(
        "node/{member} has not renewed since `ward ca prepare`, and would refuse a new node; \
         start it, remove it, or invite its replacement"
    );
    Err(ApiError::new(Reason::Conflict, message))
}

fn invitation(
    call: &RequestContext,
    token: CreateJoinToken,
    roles: Option<OperatorRoles>,
    bound: Option<Binding>,
    request: &CreateJoinTokenRequest,
) -> Command {
    let group = request.group.clone();
    let ends_ms = (request.key_ends_ms != 0).then_some(request.key_ends_ms);
    let replica = &call.node.replica;
    let of_operator = |token| InviteOperator {
        token,
        roles: roles.unwrap_or_else(|| replica.read(|it| it.operator_roles(&request.id))),
    };

    match (bound, ends_ms) {
        (Some(Binding::Key(key_commitment)), _) => Command::InviteBound(InviteBound {
            invitation: of_operator(token),
            ends_ms,
            key_commitment,
        }),
        (Some(Binding::Gateway(role)), _) => Command::InviteGateway(InviteGateway { token, role }),
        (None, Some(ends_ms)) => Command::InviteOperatorUntil(InviteOperatorUntil {
            invitation: of_operator(token),
            ends_ms,
        }),
        (None, None) if roles.is_some() => Command::InviteOperator(of_operator(token)),
        (None, None) if group.is_empty() => Command::CreateJoinToken(token),
        (None, None) => Command::InviteMember(InviteMember { token, group }),
    }
}

fn check_options(role: Role, request: &CreateJoinTokenRequest) -> Result<(), ApiError> {
    if request.replaces != 0 && role != Role::Node {
        return Err(ApiError::invalid("only a node can replace a node"));
    }
    if !request.operator_roles.is_empty() && role != Role::Operator {
        return Err(ApiError::invalid("only operators have roles"));
    }
    if request.key_ends_ms != 0 && role != Role::Operator {
        return Err(ApiError::invalid("only keys of operators have an end"));
    }
    if !request.group.is_empty() && (role != Role::Gateway || !is_id(&request.group)) {
        let message = "only edge gateways have a group, and its name has 1 to 64 of a-z 0-9 - . _";
        return Err(ApiError::invalid(message));
    }
    Ok(())
}

fn check_id(call: &RequestContext, role: Role, id: &str) -> Result<(), ApiError> {
    if role == Role::Node {
        return if id.is_empty() {
            Ok(())
        } else {
            Err(ApiError::invalid(
                "the cluster gives nodes their ids; leave the id empty",
            ))
        };
    }
    let id = app_hosts::without_host(&call.node, role.into(), id)?;
    let domain = call.caller.id.trust_domain();
    SpiffeId::new(domain, role, id)
        .map(drop)
        .map_err(|error| ApiError::invalid(error.message()))
}

/// A token that has no end yet, and its lifetime in milliseconds.
fn new_token(
    call: &RequestContext,
    role: Role,
    request: &CreateJoinTokenRequest,
) -> Result<(JoinToken, u64), ApiError> {
    let number = role
        .code()
        .ok_or_else(|| ApiError::invalid("devices do not join: enrol them"))?;
    let ttl_ms = match request.ttl_ms {
        0 => TTL_DEFAULT_MS,
        ttl_ms if ttl_ms <= TTL_MAX_MS => ttl_ms,
        _ => {
            return Err(ApiError::invalid(
                "a join token is valid for at most 24 hours",
            ));
        }
    };
    // The authority that signs for nodes.
    let pinned = call.node.replica.read(|index| {
        let cluster = index.cluster();
        cluster.and_then(|cluster| cluster.ca_certificates.first().cloned())
    });
    let pinned = CertificateDer::from(pinned.ok_or_else(authority::not_begun)?);
    let ca_spki_sha256 = spki_sha256(&pinned)
        .map_err(|_| ApiError::internal("the authority's certificate is malformed"))?;
    let token = JoinToken {
        cluster_id: call.node.cluster_id,
        role: number,
        // As in the certificate. Released programs read no name of a host.
        id: app_host::application(&request.id).to_owned(),
        secret: SecretKey::generate(),
        ca_spki_sha256,
        expires_ms: 0,
    };
    Ok((token, ttl_ms))
}

/// The hash of a token's secret, which the cluster stores.
pub(super) fn secret_hash(secret: &SecretKey) -> [u8; 32] {
    let mut hash = [0; 32];
    hash.copy_from_slice(ring::digest::digest(&ring::digest::SHA256, secret.expose()).as_ref());
    hash
}

const TTL_DEFAULT_MS: u64 = 10 * 60 * 1_000;
const TTL_MAX_MS: u64 = 24 * 60 * 60 * 1_000;
