//! Whether KMIP clients are served: every host with the grant reports, and has a valid certificate.

use std::time::Duration;

use common::app_host::application;
use common::status::Status;
use common::text::first_of;
use common::time::{DAY_MS, date};
use rustls_pki_types::CertificateDer;

use crate::api::context::NodeContext;
use crate::api::kmip_listeners::{ListenerReport, chain_sha256};
use crate::api::policy_refresh;
use crate::api::request::principal_named;
use crate::policy::{Action, Request, RequestAttributes, RequestEnvironment, Resource};
use crate::state::{IdentityState, Index, Role};

pub(crate) struct Listener {
    pub(crate) id: String,
    pub(crate) report: Option<ListenerReport>,
    /// The present ones that it may serve.
    pub(crate) scopes: Vec<String>,
    pub(crate) status: Status,
}

/// `None` if there is no client.
pub(crate) fn status(node: &NodeContext) -> Option<Status> {
    let has_client = |index: &Index| index.kmip_clients().any(|(_, it)| !it.is_revoked());
    if !node.replica.read(has_client) {
        return None;
    }
    if let Some(sealed) = sealed(node) {
        return Some(sealed);
    }
    if !node.leads() {
        return Some(Status::unknown("the listeners report only to a leader"));
    }

    let listeners = listeners(node);
    let mut unserved = node.replica.read(scope_names);
    unserved.retain(|scope| listeners.iter().all(|it| !it.scopes.contains(scope)));
    let unserved = (!unserved.is_empty()).then(|| {
        let names = first_of(&unserved, SCOPES_SHOWN);
        let remedy = "enrol one, and run `ward kmip grant`";
        Status::bad(format!("no listener may serve {names}"), remedy)
    });

    let faults = certificate_fault(node).into_iter().chain(unserved);
    let of_listeners = listeners.into_iter().map(|it| it.status);
    Status::worst(
        faults
            .chain(of_listeners)
            .chain(node.replica.read(full_scope)),
    )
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
    let all_scopes = node.replica.read(scope_names);
    let listener = |id: String| {
        let report = node.kmip.report_of(&id);
        let mut scopes = all_scopes.clone();
        scopes.retain(|scope| may_serve(node, &id, scope));

        let is_useless = scopes.is_empty() && !all_scopes.is_empty();
        let fault = sealed(node).or_else(|| is_useless.then(|| without_scope(&id)));
        let reported = || judge(&id, report.as_ref(), chain.as_deref(), listening_for);
        let status = fault.unwrap_or_else(reported);
        Listener {
            id,
            report,
            scopes,
            status,
        }
    };
    ids.into_iter().map(listener).collect()
}

fn scope_names(index: &Index) -> Vec<String> {
    Vec::from_iter(index.kmip_scopes().map(|(name, _)| name.to_owned()))
}

/// A sealed leader hears no reports, which is no fault of the listeners.
fn sealed(node: &NodeContext) -> Option<Status> {
    let is_sealed = node.leads() && node.is_sealed();
    is_sealed.then(|| {
        Status::bad(
            "the cluster is sealed, so no client gets a key",
            "unseal it",
        )
    })
}

fn without_scope(id: &str) -> Status {
    Status::bad(
        format!("the listener {id} may serve none of the scopes"),
        "correct the --scope of `ward kmip grant`",
    )
}

fn full_scope(index: &Index) -> Option<Status> {
    let is_nearly = |used: u64, limit: u64| used * 100 >= limit * FULL_PERCENT;
    let (name, _) = index.kmip_scopes().find(|(_, scope)| {
        is_nearly(scope.objects.into(), scope.quota.into())
            || is_nearly(scope.bytes, scope.bytes_max())
    })?;

    Some(Status::bad(
        format!("the scope {name} has used 90 % or more of its quota, which limits new keys"),
        "raise that with `ward kmip quota`",
    ))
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
const FULL_PERCENT: u64 = 90;
const SCOPES_SHOWN: usize = 5;
const NOTICE_MS: u64 = 30 * DAY_MS;
