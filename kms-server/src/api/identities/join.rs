//! Join: exchanges a join token for an identity. Its callers have no certificate. The token is the
//! proof, and the command that consumes it binds it to the joiner's key.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use common::app_host;
use common::reason::Reason;
use envelope::token::JoinToken;
use net::identity::{Role, SpiffeId};
use tonic::{Request, Response, Status};
use ward_proto::v1::join_service_server::JoinService;
use ward_proto::v1::{Endpoint, JoinRequest, JoinResponse};

use super::{authority, create_token, marks};
use crate::api::context::{Api, NodeContext};
use crate::api::error::ApiError;
use crate::api::forward;
use crate::api::forwarded_write::{
    Certificate, ForwardedResult, ForwardedWrite, JoinAttempt, JoinResult,
};
use crate::api::guarded_write::GuardedWrite;
use crate::api::path_guard::Included;
use crate::api::request::{finish, source};
use crate::audit::AuditRecord;
use crate::ca::{Authority, CertificateRequest};
use crate::config::HostPort;
use crate::listener::accept::PeerInfo;
use crate::policy::Action;
use crate::raft::Applied;
use crate::state::commands::{Command, ConsumeJoinToken, NodeJoin, TokenClaim};
use crate::state::{Addresses, Outcome, Proposal, Refusal};

#[tonic::async_trait]
impl JoinService for Api {
    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinResponse>, Status> {
        let peer = request.extensions().get::<PeerInfo>();
        let address = peer.map(|peer| peer.address);
        let response = join(&self.node, request.into_inner(), address).await?;
        Ok(Response::new(response))
    }
}

async fn join(
    node: &Arc<NodeContext>,
    request: JoinRequest,
    peer: Option<SocketAddr>,
) -> Result<JoinResponse, ApiError> {
    check_gateway_role(node, &request)?;
    let host = invited_host(node, &request.token).unwrap_or_default();

    let attempt = JoinAttempt {
        token: request.token,
        csr_der: request.csr_der.to_vec(),
        addresses: Addresses {
            api: request.api_address,
            peer: request.peer_address,
            join: request.join_address,
        },
        peer,
    };
    let joined = match forward::to_leader(node, ForwardedWrite::Join(attempt)).await? {
        (ForwardedResult::Joined(joined), _) => joined,
        (
            ForwardedResult::Announced
            | ForwardedResult::Certificate(_)
            | ForwardedResult::Acknowledged
            | ForwardedResult::LoggedIn(_)
            | ForwardedResult::Reported,
            _,
        ) => {
            return Err(ApiError::internal(
                "the leader returned the result of another verb",
            ));
        }
    };
    Ok(JoinResponse {
        certificate_der: joined.certificate.der.into(),
        ca_der: joined
            .certificate
            .ca_der
            .into_iter()
            .map(Bytes::from)
            .collect(),
        cluster_id: Bytes::copy_from_slice(node.cluster_id.as_bytes()),
        trust_domain: node.identity.load().id().trust_domain().to_owned(),
        node_id: joined.node_id.map_or(0, |id| id.0),
        endpoints: endpoints(node),
        host,
    })
}

/// The name is only shown, so this read needs no barrier.
fn invited_host(node: &NodeContext, token: &str) -> Option<String> {
    let token = JoinToken::decode(token).ok()?;
    let secret_sha256 = create_token::secret_hash(&token.secret);

    node.replica
        .read(|index| app_host::host(index.invited_id(&secret_sha256)?).map(str::to_owned))
}

/// Saves a token from being used up by a gateway whose announcement would be refused. The state
/// enforces the role at that announcement, so this read needs no barrier.
fn check_gateway_role(node: &NodeContext, request: &JoinRequest) -> Result<(), ApiError> {
    let Ok(token) = JoinToken::decode(&request.token) else {
        return Ok(());
    };
    let secret_sha256 = create_token::secret_hash(&token.secret);
    let invited = node
        .replica
        .read(|index| index.invited_gateway_role(&secret_sha256));

    let claimed = request.gateway_role.as_str();
    let Some(other) = invited.filter(|it| !claimed.is_empty() && it.as_str() != claimed) else {
        return Ok(());
    };
    let message = format!(
        "the token is only for the role {0}: enrol with --role {0}, or ask for another invitation",
        other.as_str()
    );
    Err(ApiError::new(Reason::TokenInvalid, message))
}

/// Consumes the token and issues the certificate, on the leader.
///
/// # Errors
/// TOKEN_INVALID for every fault of the token, INVALID_ARGUMENT for others.
pub(crate) async fn on_leader(
    node: &NodeContext,
    attempt: &JoinAttempt,
) -> Result<(JoinResult, u64), ApiError> {
    let mut record = AuditRecord::new(sys::clock::wall_ms(), "anonymous", "Join", "cluster");
    record.peer = source(attempt.peer);
    record.applied_index = node.replica.applied_index();
    let made = admit(node, attempt, &mut record).await;
    let (made, _durable) = finish(node, record, made).await?;
    Ok(made)
}

async fn admit(
    node: &NodeContext,
    attempt: &JoinAttempt,
    record: &mut AuditRecord,
) -> Result<(JoinResult, u64), ApiError> {
    let token = JoinToken::decode(&attempt.token).map_err(|_| token_invalid())?;
    let role = Role::from_code(token.role).ok_or_else(token_invalid)?;
    if token.cluster_id != node.cluster_id {
        let message =
            "the join token is for another cluster; ask this one's operator for a new one";
        return Err(ApiError::new(Reason::TokenInvalid, message));
    }
    let request = CertificateRequest::verify(&attempt.csr_der)?;
    let secret_sha256 = create_token::secret_hash(&token.secret);
    let spki_sha256 = request.spki_sha256();
    let holder = TokenClaim {
        secret_sha256: &secret_sha256,
        role: role.into(),
        spki_sha256: &spki_sha256,
    };
    // Checked before a proposal, so that guessed tokens add nothing to the log.
    node.replica.read_barrier().await?;
    let now_ms = node.replica.now_ms();
    let agreed_ms = node.replica.agreed_ms();
    let replaces = node.replica.read(|index| {
        let token = holder.usable_token(index, now_ms)?;
        // For a repeated join, this was checked the first time.
        Ok::<_, Refusal>(token.replaces.filter(|_| token.consumed.is_none()))
    })?;
    if replaces.is_some_and(|former| node.replica.is_responding(former)) {
        let message = "the member that this token replaces still answers; stop it first, or join \
                       with a token that replaces none";
        return Err(ApiError::new(Reason::Conflict, message));
    }
    let command = ConsumeJoinToken {
        secret_sha256,
        role: role.into(),
        spki_sha256,
        not_after_ms: Authority::not_after_ms(role, agreed_ms),
        node: (role == Role::Node)
            .then(|| node_join(attempt, &request))
            .transpose()?,
    };
    let applied = consume(node, command, now_ms).await?;
    let Outcome::Joined { role, id, node_id } = applied.outcome else {
        return Err(ApiError::internal(
            "a join had the outcome of another command",
        ));
    };
    // The certificate has the id in the state, never one that the joiner or the text of its token
    // name.
    let domain = node.identity.load().id().trust_domain().to_owned();
    record.order = incarnation(node, role.into(), &id);
    let host = app_host::host(&id);
    let id = SpiffeId::new(&domain, role.into(), app_host::application(&id))
        .map_err(|_| ApiError::internal("a token has a malformed id"))?;
    record.resource = app_host::with_host(id.to_string(), host);
    let certificate = certify(node, attempt, &request, &id, agreed_ms)?;
    Ok((
        JoinResult {
            certificate,
            node_id,
        },
        applied.index,
    ))
}

/// The invitation is judged again, since people may have left after it was made.
async fn consume(
    node: &NodeContext,
    command: ConsumeJoinToken,
    now_ms: u64,
) -> Result<Applied, ApiError> {
    let write = GuardedWrite {
        proposal: Proposal::internal(now_ms, Command::ConsumeJoinToken(command)),
        action: Action::CreateJoinToken,
        allows_lockout: false,
        included: Included::default(),
    };
    Ok(Box::pin(write.propose(node)).await??)
}

/// The incarnation for the audit record, unless the joiner is the first with its id.
fn incarnation(node: &NodeContext, role: Role, id: &str) -> Option<String> {
    let known = node
        .replica
        .read(|index| index.incarnation(role.into(), id));
    (known.current > 1).then(|| format!("incarnation={}", known.current))
}

/// Issues the certificate of a program that has joined.
fn certify(
    node: &NodeContext,
    attempt: &JoinAttempt,
    request: &CertificateRequest,
    id: &SpiffeId,
    now_ms: u64,
) -> Result<Certificate, ApiError> {
    let opened = authority::open(node, id.role())?;
    // At a repeated join, the identity may have another key by now, or be revoked.
    let marks = marks::of_joined(node, id, &request.spki_sha256(), &attempt.addresses.api);
    let marks = marks.ok_or_else(token_invalid)?;
    let issued = opened.authority.issue_marked(request, id, &marks, now_ms)?;
    Ok(Certificate {
        der: issued.der.to_vec(),
        ca_der: opened.certificates_der,
        not_after_ms: issued.not_after_ms,
    })
}

fn node_join(attempt: &JoinAttempt, request: &CertificateRequest) -> Result<NodeJoin, ApiError> {
    let Addresses { api, peer, join } = &attempt.addresses;
    for address in [api, peer, join] {
        address.parse::<HostPort>().map_err(|_| {
            ApiError::invalid(
                "a joining node names its api, peer and join address, each as host:port",
            )
        })?;
    }
    Ok(NodeJoin {
        addresses: attempt.addresses.clone(),
        public_key: request.public_key_der().to_vec(),
    })
}

/// The addresses of the members, as far as this node knows them.
pub(crate) fn endpoints(node: &NodeContext) -> Vec<Endpoint> {
    let members = node.replica.status().members;
    let endpoint = |status: crate::raft::MemberStatus| Endpoint {
        node_id: status.node_id.0,
        api_address: status.member.addresses.api,
        peer_address: status.member.addresses.peer,
        join_address: status.member.addresses.join,
        public_key_der: status.member.public_key.into(),
    };
    members.into_iter().map(endpoint).collect()
}

fn token_invalid() -> ApiError {
    let message = "the join token is unknown, expired or used; ask an operator for a new one";
    ApiError::new(Reason::TokenInvalid, message)
}
