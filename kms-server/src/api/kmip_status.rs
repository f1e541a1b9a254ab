//! Whether KMIP clients are served: every host with the grant reports, and has a valid certificate.

use std::time::Duration;

use common::app_host::application;
use common::status::Status;
use common::time::{DAY_MS, date};
use rustls_pki_types::CertificateDer;

use crate::api::context::NodeContext;
use crate::api::kmip_listeners::{ListenerReport, chain_sha256};
use crate::api::policy_refresh;
use crate::api::request::principal_named;
use crate::policy::{Action, Request, RequestAttributes, RequestEnvironment, Resource};
use crate::state::{IdentityState, Role};

pub(crate) struct Listener {
    pub(crate) id: String,
    pub(crate) report: Option<ListenerReport>,
    pub(crate) status: Status,
}

/// `None` if there is no client.
pub(crate) fn status(node: &NodeContext) -> Option<Status> {
    let (has_client, scopes) = node.replica.read(|index| {
        let has_client = index.kmip_clients().any(|(_, it)| !it.is_revoked());
        let scopes = index.kmip_scopes().map(|(name, _)| name.to_owned());
        (has_client, Vec::from_iter(scopes))
    });
    if !has_client {
        return None;
    }
    if !node.leads() {
        return Some(Status::unknown("the listeners report only to a leader"));
    }

    let listeners = listeners(node);
    let is_served = |scope: &&String| listeners.iter().any(|it| may_serve(node, &it.id, scope));
    let unserved = scopes.iter().find(|scope| !is_served(scope)).map(|scope| {
        Status::bad(
            format!("no listener may serve the scope {scope}"),
            "enrol one, and run `ward kmip grant`",
        )
    });

    let faults = certificate_fault(node).into_iter().chain(unserved);
    Status::worst(faults.chain(listeners.into_iter().map(|it| it.status)))
}

/// The hosts of all applications that have the grant.
pub(crate) fn listeners(node: &NodeContext) -> Vec<Listener> {
    // If it fails, the former policies decide who is expected.
    drop(policy_refresh::refresh(node));

    let (mut ids, chain) = node.replica.read(|index| {
        let hosts = index.identities(Role::App);
        let active = hosts.filter(|it| it.state == IdentityState::Active && !it.keys.is_empty());
        let chain = index.kmip_certificate().map(|it| chain_sha256(&it.chain));
        (Vec::from_iter(active.map(|it| it.id.clone())), chain)
    });
    ids.retain(|id| may_serve(node, id, ""));

    let listening_for = node.kmip.listening_for(node.replica.term());
    let listener = |id: String| {
        let report = node.kmip.report_of(&id);
        let status = judge(&id, report.as_ref(), chain.as_deref(), listening_for);
        Listener { id, report, status }
    };
    ids.into_iter().map(listener).collect()
}

fn judge(
    id: &str,
    report: Option<&ListenerReport>,
    chain_sha256: Option<&[u8]>,
    listening_for: Duration,
) -> Status {
    match report.filter(|report| report.at.elapsed() < REPORT_AGE_MAX) {
        Some(report) if chain_sha256 == Some(&report.chain_sha256[..]) => {
            let age = Some(report.at.elapsed());
            Status::observed("reported as serving", age, REPORT_AGE_MAX)
        }
        Some(_) => Status::unknown(format!("the listener {id} lacks the certificate")),
        None if listening_for < REPORT_AGE_MAX => {
            Status::unknown(format!("the listener {id} has not reported to this leader"))
        }
        None => Status::bad(
            format!("the listener {id} does not report"),
            format!("start it, or if its host is gone, run `ward identity revoke app:{id}`"),
        ),
    }
}

fn may_serve(node: &NodeContext, id: &str, scope: &str) -> bool {
    let request = Request {
        principal: &principal_named(node, Role::App, application(id)),
        action: Action::ServeKmip,
        resource: Resource::Cluster,
        facts: RequestAttributes::Kmip { scope },
        circumstances: RequestEnvironment {
            now_ms: node.replica.agreed_ms(),
            approved: false,
        },
    };
    node.policies.authorize(&request).is_ok()
}

fn certificate_fault(node: &NodeContext) -> Option<Status> {
    let remedy = "run `ward kmip certificate issue` or `ward kmip certificate import`";
    let chain = node
        .replica
        .read(|index| Some(index.kmip_certificate()?.chain.clone()));
    let Some(chain) = chain else {
        return Some(Status::bad("the listeners have no certificate", remedy));
    };

    let certificates = chain.into_iter().map(CertificateDer::from);
    let ends = certificates.filter_map(|it| net::identity::not_after_ms(&it).ok());
    let end_ms = ends.min()?;
    (end_ms.saturating_sub(node.replica.agreed_ms()) < NOTICE_MS).then(|| {
        let cause = format!(
            "the listeners' certificate is valid only until {}",
            date(end_ms)
        );
        Status::bad(cause, remedy)
    })
}

/// Listeners report every two seconds.
const REPORT_AGE_MAX: Duration = Duration::from_secs(15);
const NOTICE_MS: u64 = 30 * DAY_MS;
