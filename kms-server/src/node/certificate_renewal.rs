//! Renews the node's own certificate before half of its lifetime has passed, and after each
//! step of a rotation of the authority. Reports what the node has stored, as clients do.
//!
//! Nodes identify each other by their keys, so an expired certificate can be renewed too. Clients
//! and gateways check the dates, and reconnect once they are right.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use common::backoff::Backoff;
use common::time::is_future;
use net::identity::{Identity, IdentityDir};
use rustls_pki_types::CertificateDer;
use ward_proto::v1::{HeldCertificate, ReportStoredCertificateRequest};

use crate::api::caller::Caller;
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::forwarded_write::IssueRequest;
use crate::api::identities::issue::renew;
use crate::api::identities::stored_certificate;
use crate::api::request::RequestContext;
use crate::ca::ServerNames;
use crate::listener::configs::has_retired_issuer;
use crate::node::NodeError;
use crate::state::{Index, Role};

/// Checks once a second until the node drains: after a year without power, or after a clock was
/// corrected, clients wait for the new certificate. Also checks at once after a step of a rotation,
/// since handshakes wait for the renewal after `retire`.
pub(super) async fn renewal_loop(node: &Arc<NodeContext>, directory: &IdentityDir) {
    let mut pause = INTERVAL;
    let mut backoff = Backoff::new(INTERVAL, RETRY_MAX);
    let mut begun_at = sys::clock::monotonic();
    let mut earliest_ms = u64::MAX;
    let mut report_at = begun_at;
    let mut steps = node.replica.read(Index::authority_steps);
    loop {
        tokio::select! {
            () = node.draining.cancelled() => return,
            () = tokio::time::sleep(pause) => {}
            () = next_authority_step(node, steps) => {}
        }
        steps = node.replica.read(Index::authority_steps);
        pause = INTERVAL;
        let now_ms = node.replica.agreed_ms();
        let begins_ms = node.identity.load().facts().not_before_ms;
        earliest_ms = earliest_ms.min(begins_ms);
        if !is_future(earliest_ms, now_ms) {
            begun_at = sys::clock::monotonic();
        } else if begun_at.elapsed() < EARLIER_TIME_WAIT {
            continue;
        }
        // Without a leader nothing can be renewed, and there is nothing to log.
        if node.replica.leader().is_none() {
            continue;
        }
        if !is_due(node) {
            if report_at <= sys::clock::monotonic() {
                report_at = confirm_stored(node, directory).await;
            }
            continue;
        }

        let renewed = renew_own(node, directory).await;
        match &renewed {
            Ok(()) => tracing::info!("the node's certificate was renewed"),
            Err(error) => tracing::warn!(%error, "the node's certificate was not renewed yet"),
        }
        report_at = confirm_stored(node, directory).await;

        if renewed.is_ok() && !is_due(node) {
            backoff.reset();
        } else {
            // Each attempt has an audit record, so they become less frequent. If the leader's clock
            // is behind this node's, a new certificate is due again at once.
            pause = backoff.next_pause();
        }
    }
}

/// Waits until the state has another number of steps than `steps`.
async fn next_authority_step(node: &NodeContext, steps: u64) {
    loop {
        let next_index = node.replica.applied_index() + 1;
        if node.replica.read(Index::authority_steps) != steps {
            return;
        }

        if node
            .replica
            .wait_applied(next_index, RETRY_MAX)
            .await
            .is_err()
        {
            // The caller's pause, which is no longer, ends the wait.
            return std::future::pending().await;
        }
    }
}

fn is_due(node: &NodeContext) -> bool {
    let identity = node.identity.load();
    identity
        .facts()
        .is_due_for_renewal(node.replica.agreed_ms())
        || lacks_names(node, &identity)
        || lacks_authority_step(node, &identity)
        // A crash between the writes of `ca.pem` and `cert.pem` leaves the former certificate.
        || has_retired_issuer(&node.replica, &identity)
}

/// Whether the authorities have changed since the certificate was issued.
fn lacks_authority_step(node: &NodeContext, identity: &Identity) -> bool {
    let id = identity.id().id();
    let key = &identity.facts().spki_sha256;
    node.replica.read(|index| {
        // The state also counts a renewal whose response was lost.
        let own = identity.ca().iter().map(|certificate| certificate.to_vec());
        index.authority_steps() > 0
            && !(index.has_renewed(Role::Node, id, key) && own.eq(index.trusted_authorities()))
    })
}

/// Whether the certificate lacks the name or address of this node, which TLS clients without SPIFFE
/// check: it is older than these names, or the node has moved. Only checked if every member's
/// version adds the names.
fn lacks_names(node: &NodeContext, identity: &Identity) -> bool {
    let format = node.replica.read(|index| index.format_version());
    let names = ServerNames::of_node(identity.id(), &node.addresses.api);
    format >= NAMES_SINCE && names.are_missing_in(identity.certificate())
}

async fn renew_own(node: &Arc<NodeContext>, directory: &IdentityDir) -> Result<(), NodeError> {
    // The key is retained: peers identify this node by it.
    let csr_der = off_runtime(directory, IdentityDir::create_csr).await?;
    let request = IssueRequest {
        csr_der,
        device_id: String::new(),
    };
    let call = own_call(node);
    let (certificate, _) = renew(&call, request).await.map_err(refused)?;
    let der = CertificateDer::from(certificate.der);
    let ca: Vec<_> = certificate
        .ca_der
        .into_iter()
        .map(CertificateDer::from)
        .collect();
    let made = move |directory: &IdentityDir| directory.identity_with(&der, &ca);
    let identity = Arc::new(off_runtime(directory, made).await?);
    // Used before it is stored: a full disk must not cost a good certificate.
    node.identity.store(Arc::clone(&identity));
    off_runtime(directory, move |directory| directory.store(&identity)).await
}

/// Reports what the folder has, and repeats a write that has failed. Returns when to do so again.
async fn confirm_stored(node: &Arc<NodeContext>, directory: &IdentityDir) -> Instant {
    let pause = match Box::pin(report_stored(node, directory)).await {
        Ok(()) => REPORT_INTERVAL,
        Err(error) => {
            // `ward ca status` names this node meanwhile.
            tracing::debug!(%error, "the node's certificate is not confirmed as stored");
            REPORT_RETRY
        }
    };
    sys::clock::monotonic() + pause
}

async fn report_stored(node: &Arc<NodeContext>, directory: &IdentityDir) -> Result<(), NodeError> {
    if !node.replica.read(Index::expects_certificate_reports) {
        return Ok(());
    }

    let identity = node.identity.load_full();
    let stored = off_runtime(directory, |it| Ok(it.stored_certificates())).await?;
    let request = ReportStoredCertificateRequest {
        in_use: Some(held(identity.certificate(), identity.ca())),
        stored: stored.map(|(certificate, ca)| held(&certificate, &ca)),
    };

    let response = stored_certificate::report(&own_call(node), request).await;
    if response.map_err(refused)?.must_store {
        off_runtime(directory, move |it| it.store_again(&identity)).await?;
    }
    Ok(())
}

fn held(certificate: &[u8], ca: &[CertificateDer<'_>]) -> HeldCertificate {
    HeldCertificate {
        certificate_der: Bytes::copy_from_slice(certificate),
        ca_der: ca.iter().map(|der| Bytes::copy_from_slice(der)).collect(),
    }
}

fn own_call(node: &Arc<NodeContext>) -> RequestContext {
    let facts = node.identity.load().facts().clone();
    let caller = Caller {
        expired: facts.is_expired(node.replica.agreed_ms()),
        id: facts.id,
        role: Role::Node,
        spki_sha256: facts.spki_sha256,
    };
    RequestContext::on_behalf(node, caller, None)
}

/// Reads or writes the identity's files, off the runtime.
async fn off_runtime<T: Send + 'static>(
    directory: &IdentityDir,
    work: impl FnOnce(&IdentityDir) -> Result<T, common::error::Error> + Send + 'static,
) -> Result<T, NodeError> {
    let directory = directory.clone();
    let done = tokio::task::spawn_blocking(move || work(&directory)).await;
    let done = done.map_err(|_| {
        let message = "a task of this node ended early; see its log";
        common::error::Error::new(common::reason::Reason::Internal, message)
    })?;
    Ok(done?)
}

fn refused(failure: ApiError) -> NodeError {
    common::error::Error::new(failure.reason, failure.message).into()
}

/// The format of the state from which on every member issues certificates with names.
const NAMES_SINCE: u32 = 6;

const INTERVAL: Duration = Duration::from_secs(1);
const REPORT_INTERVAL: Duration = Duration::from_secs(30);
const REPORT_RETRY: Duration = Duration::from_secs(5);
const RETRY_MAX: Duration = Duration::from_secs(60);
/// How long the clocks must show a time before every certificate of this process. If they are
/// wrong, a new certificate may have expired for all clients.
const EARLIER_TIME_WAIT: Duration = Duration::from_secs(30);
