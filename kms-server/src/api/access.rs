//! The verbs of AccessService: decisions for the collector and the console.

use common::reason::Reason;
use futures::future::join_all;
use net::identity::CertificateInfo;
use rustls_pki_types::CertificateDer;
use ward_proto::v1::{
    ListOwnPrivilegesRequest, ListOwnPrivilegesResponse, ListRefusedIdentitiesRequest,
    ListRefusedIdentitiesResponse, RecordViewRequest, RecordViewResponse, ReviewAccessRequest,
    ReviewAccessResponse,
};

use crate::api::caller::Caller;
use crate::api::convert::{self, check_id};
use crate::api::error::ApiError;
use crate::api::refusals;
use crate::api::request::{RequestContext, principal, record_text};
use crate::policy::{Action, RequestAttributes, Resource};
use crate::state::Index;

/// Serves ReviewAccess. A refusal and a permitted import are audited. Permitted reports and queries
/// are not: they recur every few seconds.
pub(crate) async fn review(
    call: &RequestContext,
    request: ReviewAccessRequest,
) -> Result<ReviewAccessResponse, ApiError> {
    authorize_reviewer(call).await?;
    let action = Action::named(&request.action).filter(|it| REVIEWED.contains(it));
    let action = action.ok_or_else(|| {
        ApiError::invalid("the action is ReportEvents, ReadObservations or ImportObservations")
    })?;
    let peer = RequestContext::on_behalf(&call.node, peer(call, &request.certificate)?, None);
    let decided = match refusals::check_recorded(&peer, action.name()).await {
        Ok(()) if peer.caller.expired => return Err(ApiError::new(Reason::Denied, EXPIRED)),
        Ok(()) => authorize(&peer, action),
        // Not the refusal of an identity, which the caller would take for its own.
        Err(_) => Err(ApiError::new(Reason::Denied, NOT_ACCEPTED)),
    };
    if decided.is_err() || action == Action::ImportObservations {
        let mut record = call.record(Action::ReviewAccess.name(), &peer.audit_name());
        let change = request.change.as_str();
        let (summary, details) = change.split_once('\n').unwrap_or((change, ""));
        record.order = Some(format!("{} {summary}", action.name()).trim_end().to_owned());
        if decided.is_ok() && !details.is_empty() {
            record_text(&call.node, &record, details).await?;
        }
        call.finish(record, decided).await?;
    }
    let applied = convert::applied(call.node.replica.applied_index());
    Ok(ReviewAccessResponse { applied })
}

/// Serves ListRefusedIdentities. The collector polls it, so only a refusal is audited.
pub(crate) async fn refused_identities(
    call: &RequestContext,
    _request: ListRefusedIdentitiesRequest,
) -> Result<ListRefusedIdentitiesResponse, ApiError> {
    authorize_reviewer(call).await?;
    let node = &call.node;
    let members = node.replica.status().members;
    let mut queries = Vec::new();
    for other in members.iter().filter(|it| it.node_id != node.id) {
        let request = ward_proto::peer::v1::GetNodeStatusRequest::default();
        let status = node.peers.status(other.node_id, &other.member, request);
        queries.push(tokio::time::timeout(node.peers.status_timeout, status));
    }
    let answers = join_all(queries).await.into_iter().flatten().flatten();
    let mut identities = node.refused_calls.identities(sys::clock::monotonic());
    identities.extend(answers.flat_map(|answer| answer.refused_identities));
    let applied = convert::applied(node.replica.applied_index());
    Ok(ListRefusedIdentitiesResponse {
        identities,
        applied,
    })
}

async fn authorize_reviewer(call: &RequestContext) -> Result<(), ApiError> {
    call.barrier().await?;
    if let Err(denied) = authorize(call, Action::ReviewAccess) {
        let record = call.record(Action::ReviewAccess.name(), "cluster");
        call.finish(record, Err::<(), _>(denied)).await?;
    }
    Ok(())
}

/// The certificate's signature is not checked: the cluster must know its key under its identity.
fn peer(call: &RequestContext, certificate: &[u8]) -> Result<Caller, ApiError> {
    let facts = CertificateInfo::read(&CertificateDer::from(certificate)).ok();
    let facts = facts.filter(|it| it.id.trust_domain() == call.caller.id.trust_domain());
    let facts = facts.ok_or_else(|| ApiError::invalid("this is no certificate of this cluster"))?;
    Ok(Caller {
        expired: facts.is_expired(call.node.replica.agreed_ms()),
        role: facts.id.role().into(),
        id: facts.id,
        spki_sha256: facts.spki_sha256,
    })
}

/// Serves RecordView. A console that only reads makes no login at the cluster, so this is where it
/// learns that a person is revoked.
pub(crate) async fn record_view(
    call: &RequestContext,
    request: RecordViewRequest,
) -> Result<RecordViewResponse, ApiError> {
    let subject = request.subject;
    let device_id = request.device_id;
    let is_valid = |text: &str| text.len() <= SUBJECT_BYTES_MAX && !text.contains(char::is_control);
    if subject.is_empty() || !is_valid(&subject) || !is_valid(&request.account) {
        return Err(ApiError::invalid(
            "a subject has 1 to 255 bytes, an account at most 255, and neither has control characters",
        ));
    }
    let resource = if device_id.is_empty() {
        "cluster"
    } else {
        check_id(&device_id).map(|()| device_id.as_str())?
    };
    let mut record = call.record(Action::ReadObservations.name(), resource);
    record.subject = Some(subject.clone());
    record.account = Some(request.account).filter(|account| !account.is_empty());

    let directory_id = Some(request.directory_id.as_str()).filter(|id| !id.is_empty());
    let is_revoked = |index: &Index| index.is_revoked_account(&subject, directory_id);
    let permitted = call.audited(record, |_barrier, record| {
        let action = Action::ReadObservations;
        drop(call.authorize_recorded(
            record,
            action,
            Resource::Cluster,
            RequestAttributes::None,
        )?);

        if call.node.replica.read(is_revoked) {
            return Err(ApiError::new(
                Reason::Denied,
                "your access to Ward was revoked",
            ));
        }
        Ok(())
    });
    let ((), _durable) = permitted.await?;

    let applied = convert::applied(call.node.replica.applied_index());
    Ok(RecordViewResponse { applied })
}

pub(crate) async fn own_privileges(
    call: &RequestContext,
    _request: ListOwnPrivilegesRequest,
) -> Result<ListOwnPrivilegesResponse, ApiError> {
    call.barrier().await?;
    authorize(call, Action::GetClusterStatus)?;
    let principal = principal(&call.node, &call.caller);
    Ok(ListOwnPrivilegesResponse {
        policies: call
            .node
            .policies
            .with_current(|set| set.privileges(&principal)),
        applied: convert::applied(call.node.replica.applied_index()),
    })
}

fn authorize(call: &RequestContext, action: Action) -> Result<(), ApiError> {
    call.authorize_on_cluster(action).map(drop)
}

const REVIEWED: [Action; 3] = [
    Action::ReportEvents,
    Action::ReadObservations,
    Action::ImportObservations,
];

const EXPIRED: &str = "the certificate has expired; renew it";

const NOT_ACCEPTED: &str = "the cluster does not accept this identity: it is unknown, was revoked \
    or has a new key";

/// OpenID Connect Core, section 2.
const SUBJECT_BYTES_MAX: usize = 255;
