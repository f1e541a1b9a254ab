//! CreateConsoleLink, UseConsoleLink and RevokeConsoleLinks (ADR 0120).

use bytes::Bytes;
use common::login::{LINK_LIFETIME_MAX, LINK_VALIDITY, link_hash};
use common::reason::Reason;
use net::identity::SpiffeId;
use ward_proto::admin::v1::{
    CreateConsoleLinkRequest, CreateConsoleLinkResponse, RevokeConsoleLinksRequest,
    RevokeConsoleLinksResponse, UseConsoleLinkRequest, UseConsoleLinkResponse,
};

use crate::api::convert::{self, check_id};
use crate::api::error::ApiError;
use crate::api::identities::manage::role_names;
use crate::api::identities::{authority, join};
use crate::api::request::{RequestContext, finish_revocation};
use crate::audit::AuditRecord;
use crate::ca::{CertificateRequest, Marks};
use crate::policy::Action;
use crate::state::commands::{Command, CreateConsoleLink, RevokeConsoleLinks, UseConsoleLink};
use crate::state::{Index, Role};

/// Serves CreateConsoleLink. No policy decides it, since the session can do less than the caller.
pub(crate) async fn create(
    call: &RequestContext,
    request: CreateConsoleLinkRequest,
) -> Result<CreateConsoleLinkResponse, ApiError> {
    let operator = own_operator(call)?;
    let secret_sha256 = <[u8; 32]>::try_from(&*request.secret_sha256)
        .map_err(|_| ApiError::invalid("the hash of a link's secret has 32 bytes"))?;
    let lifetime_ms = request.lifetime_ms;
    if !(1_000..=LINK_LIFETIME_MAX.as_millis()).contains(&u128::from(lifetime_ms)) {
        return Err(ApiError::invalid(
            "a session from a link lasts at least a second and at most 12 hours",
        ));
    }

    call.barrier().await?;
    let agreed_ms = call.node.replica.agreed_ms();
    let expires_ms = agreed_ms.saturating_add(LINK_VALIDITY.as_secs() * 1_000);
    let mut record = call.record("CreateConsoleLink", &format!("operator/{operator}"));
    record.order = Some(format!(
        "{} lifetime={}s",
        note(&secret_sha256),
        lifetime_ms / 1_000
    ));

    let command = Command::CreateConsoleLink(CreateConsoleLink {
        operator,
        spki_sha256: call.caller.spki_sha256,
        secret_sha256,
        expires_ms,
        lifetime_ms,
    });
    let made = call.node.propose(command).await;
    let (made, _durable) = call.finish(record, made).await?;
    Ok(CreateConsoleLinkResponse {
        expires_ms,
        applied: convert::applied(made.index),
    })
}

/// Serves UseConsoleLink, for a console that calls under its own identity.
pub(crate) async fn open_session(
    call: &RequestContext,
    request: UseConsoleLinkRequest,
) -> Result<UseConsoleLinkResponse, ApiError> {
    let mut record = call.record("UseConsoleLink", "cluster");
    let made = admit(call, &request, &mut record).await;
    let (response, _durable) = call.finish(record, made).await?;
    Ok(response)
}

async fn admit(
    call: &RequestContext,
    request: &UseConsoleLinkRequest,
    record: &mut AuditRecord,
) -> Result<UseConsoleLinkResponse, ApiError> {
    let node = &call.node;
    call.barrier().await?;
    drop(call.authorize_on_cluster(Action::ReadObservations)?);

    let signing_request = CertificateRequest::verify(&request.csr_der)?;
    let agreed_ms = node.replica.agreed_ms();
    let command = UseConsoleLink {
        secret_sha256: link_hash(&request.secret),
        spki_sha256: signing_request.spki_sha256(),
        agreed_ms,
    };
    if let Some(operator) = node.replica.read(|index| maker(index, &command)) {
        record.resource = format!("operator/{operator}");
        record.order = Some(note(&command.secret_sha256));
    }

    let decide = || {
        let decided = node.replica.read(|index| command.decide(index));
        decided.map_err(|_| ApiError::new(Reason::TokenInvalid, LINK_INVALID))
    };
    decide()?;
    let opened = authority::open(node, Role::Operator.into())?;
    let applied = node.propose(Command::UseConsoleLink(command.clone())).await;
    // Also after a refusal, which then has this message.
    let (operator, session) = decide()?;
    let applied = applied?;

    let id = SpiffeId::new(
        call.caller.id.trust_domain(),
        Role::Operator.into(),
        &operator,
    )
    .map_err(|_| ApiError::internal("a link has a malformed id"))?;
    let marks = Marks::default();
    let issuer = &opened.authority;
    let issued = issuer.issue_until(&signing_request, &id, &marks, agreed_ms, session.ends_ms)?;

    Ok(UseConsoleLinkResponse {
        certificate_der: Bytes::copy_from_slice(&issued.der),
        ca_der: opened
            .certificates_der
            .into_iter()
            .map(Bytes::from)
            .collect(),
        endpoints: join::endpoints(node),
        operator_roles: role_names(node.replica.read(|index| index.operator_roles(&operator))),
        applied: convert::applied(applied.index),
    })
}

fn maker(index: &Index, command: &UseConsoleLink) -> Option<String> {
    let (operator, _) = index.console_link(&command.secret_sha256)?;
    Some(operator.to_owned())
}

/// Serves RevokeConsoleLinks. No policy decides it for the caller's own links.
pub(crate) async fn revoke(
    call: &RequestContext,
    request: RevokeConsoleLinksRequest,
) -> Result<RevokeConsoleLinksResponse, ApiError> {
    let own = own_operator(call);
    let operator = if request.operator.is_empty() {
        own.clone()?
    } else {
        check_id(&request.operator)?;
        request.operator
    };

    let record = call.record("RevokeConsoleLinks", &format!("operator/{operator}"));
    let made = async {
        call.barrier().await?;
        if own.ok().as_ref() != Some(&operator) {
            drop(call.authorize_on_cluster(Action::RevokeIdentity)?);
        }

        let replica = &call.node.replica;
        let now_ms = replica.agreed_ms();
        let (sessions, links) = replica.read(|index| count_live(index, &operator, now_ms));
        let command = Command::RevokeConsoleLinks(RevokeConsoleLinks { operator });
        let applied = call.node.propose(command).await?;
        Ok(RevokeConsoleLinksResponse {
            sessions,
            links,
            applied: convert::applied(applied.index),
        })
    };
    finish_revocation(&call.node, record, made.await).await
}

/// The open sessions, and the links that can still be used.
fn count_live(index: &Index, operator: &str, now_ms: u64) -> (u32, u32) {
    let mut sessions = 0;
    let mut unused = 0;

    let links = index.console_links(operator).unwrap_or_default().iter();
    for link in links.filter(|link| link.is_live(now_ms)) {
        match link.session {
            Some(_) => sessions += 1,
            None => unused += 1,
        }
    }
    (sessions, unused)
}

/// The caller's id. A session that could make links would never end.
fn own_operator(call: &RequestContext) -> Result<String, ApiError> {
    let caller = &call.caller;
    let id = caller.id.id();
    let is_session = |index: &Index| index.session(id, &caller.spki_sha256).is_some();

    if caller.role != Role::Operator || call.node.replica.read(is_session) {
        let message = "only an operator with a key from `ward enroll` has links for a console";
        return Err(ApiError::new(Reason::Denied, message));
    }
    Ok(id.to_owned())
}

/// Joins the audit records of one link.
fn note(secret_sha256: &[u8; 32]) -> String {
    format!("link={}", hex::encode(&secret_sha256[..4]))
}

const LINK_INVALID: &str = "this link is wrong, revoked, used already, or older than 10 minutes. \
                            Make a new one with `ward console link`. If somebody else may have \
                            used it, run `ward console revoke` first";
