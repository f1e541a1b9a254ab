//! Brings nodes, gateways and devices into a cluster that runs.
//!
//! Each step stores its join token before it uses it, and looks for a stored one first: a start
//! that was killed half-way continues where it stopped, with the same keys and the same node ids.

use std::collections::BTreeSet;

use common::error_detail::ErrorDetail;
use common::reason::Reason as KmsReason;
use kms_client::model::{DeviceState, Inventory, NewDevice};
use kms_client::{Client, JoinToken, join};
use kms_server::ca::is_issued_by;
use net::identity::{IdentityDir, NodeId, Role};
use zeroize::Zeroizing;

use super::plan::Plan;
use super::renewal;
use super::startup::StartupStatus;
use super::{operator, settings};
use crate::error::{Failure, Reason};
use crate::host::join_node::join_node;
use crate::layout::{Layout, ProcessName, make_private};
use crate::output::print_note;
use crate::ports::local;

/// What a node is to its cluster, as a start finds it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MembershipState {
    Member,
    /// It has yet to join, perhaps again.
    Newcomer,
    /// It was removed, and its directory is still there.
    Removed,
}

/// Whether `node-{number}` is a member, by its own directory: a start may have been killed between
/// the join and the record of it.
pub(crate) fn membership_state(plan: &Plan, number: u64) -> Result<MembershipState, Failure> {
    match kms_server::node::given(&plan.layout().home(ProcessName::Node(number))) {
        Ok(Some(given)) => {
            plan.set_node_id(number, given.node_id)?;
            Ok(if given.removed {
                MembershipState::Removed
            } else {
                MembershipState::Member
            })
        }
        Ok(None) => Ok(MembershipState::Newcomer),
        // It was a member. Its own process reports the error, and the others may do without it.
        Err(_) => Ok(MembershipState::Member),
    }
}

/// Joins `node-{number}`. A node whose directory was lost gets a new id; its
/// former self is removed by the cluster, once this one votes.
pub(crate) async fn node(plan: &Plan, status: &StartupStatus, number: u64) -> Result<(), Failure> {
    let name = ProcessName::Node(number);
    plan.prepare(name)?;
    let layout = plan.layout();
    let config =
        kms_server::Config::load(&layout.config(name)).map_err(kms_server::NodeError::from)?;
    let endpoint = join_address(plan, status)?;
    let token = token(plan, name).await?;
    let joined = join_node(config, &endpoint, &token)
        .await
        .map_err(|error| join_failed(layout, name, error.into()))?;
    plan.set_node_id(number, joined.node_id)?;
    forget_token(layout, name)
}

/// The member that `node-{number}` was, if it still counts as one: its directory is gone and with
/// it its key, and whatever runs there was started by this very program, which holds the lock.
async fn former(plan: &Plan, client: &Client, number: u64) -> Result<Option<NodeId>, Failure> {
    let cluster = plan.cluster();
    // An id planned for it that another node was given since is not its own.
    let own = cluster.node(number).map(|node| node.id);
    let Some(own) = own.filter(|id| cluster.number_of(*id) == Some(number)) else {
        return Ok(None);
    };
    let members = client.cluster_status().await?.nodes;
    let mut ids = members.iter().map(|member| member.id);
    Ok(ids.find(|member| member.0 == own))
}

/// Checks that the cluster accepts a gateway or the collector, and renews its certificate when that
/// is due.
pub(crate) async fn check_identity(plan: &Plan, name: ProcessName) -> Result<(), Failure> {
    let own = Client::open(plan.layout().identity(name))?;

    // A running process renews its certificate; after days of downtime that would be too late.
    if own.is_renewal_due()
        && let Err(error) = renewal::renew(&own).await
    {
        // The start would wait for an expiry to pass, but this certificate is never renewed.
        let is_expired = error.reason() == KmsReason::CertificateExpired;
        if is_expired && is_foreign(plan, own.identity().certificate()) {
            let sentence = "its certificate is of a retired authority, or of another cluster";
            return Err(Failure::new(Reason::CERTIFICATE_FOREIGN, sentence));
        }
        return Err(error.into());
    }

    match own.cluster_status().await {
        // A policy refuses only identities that the cluster has accepted.
        Err(error) if is_refused_by_policy(&error) => Ok(()),
        requested => requested.map(drop).map_err(Failure::from),
    }
}

/// Whether none of the authorities in the nodes' folders has issued this certificate.
fn is_foreign(plan: &Plan, certificate: &[u8]) -> bool {
    let cluster = plan.cluster();
    let mut authorities = Vec::new();
    for name in cluster.node_names() {
        if let Ok(node) = IdentityDir::new(plan.layout().home(name).join("tls")).load() {
            authorities.extend_from_slice(node.ca());
        }
    }

    !authorities.is_empty() && !authorities.iter().any(|it| is_issued_by(certificate, it))
}

/// Names a process that the cluster refuses. It joins again only if a person wants that, since it
/// may have been revoked on purpose.
pub(crate) fn print_refused(plan: &Plan, name: ProcessName, failure: &Failure) {
    print_note(format_args!("Skipped: the {name} is refused: {failure}"));

    let has_ended = failure.detail() == Some(ErrorDetail::IdentityEnded);
    if *failure.reason() == Reason::DENIED && !has_ended {
        print_note("  Let the policies permit its renewal. Then stop, and repeat this command.");
        return;
    }

    // The rest of the folder says which stores it has used, and may have archived messages.
    print_note(format_args!(
        "  To enrol it again, stop, delete only cert.pem and key.pem in {}, and repeat this \
         command. That needs an administrator: the first operator, or --operator DIR.",
        plan.layout().identity(name).display()
    ));
}

/// Gives a process that is no node its identity, unless it has one.
pub(crate) async fn enroll(
    plan: &Plan,
    status: &StartupStatus,
    name: ProcessName,
) -> Result<(), Failure> {
    let layout = plan.layout();
    let identity = IdentityDir::new(layout.identity(name));
    make_private(identity.path())?;
    if !identity.has_certificate() {
        let csr = identity.create_csr()?;
        let token = JoinToken::decode(&token(plan, name).await?)
            .map_err(|error| Failure::with_reason("TOKEN_INVALID", &error))?;
        let joined = join::join(&join_address(plan, status)?, &token, &csr, None).await;
        let joined = joined.map_err(|error| join_failed(layout, name, error.into()))?;
        identity.store_certificate(&joined.certificate, &joined.ca)?;
        forget_token(layout, name)?;
    }
    settings::write_endpoints(layout, &plan.cluster())
}

fn is_refused_by_policy(error: &common::error::Error) -> bool {
    let has_ended = error.detail() == Some(ErrorDetail::IdentityEnded);
    let is_denied = error.reason() == KmsReason::Denied && !has_ended;
    is_denied || error.reason() == KmsReason::ApprovalRequired
}

/// Enrols those devices of the routes that the edge does not find enrolled.
pub(crate) async fn devices(plan: &Plan, edge: &Client) -> Result<(), Failure> {
    let listeners = plan.listeners().iter();
    let mut missing: BTreeSet<_> = listeners.map(|it| it.route.device.to_string()).collect();
    if missing.is_empty() {
        return Ok(());
    }

    let known = match edge.list_devices().await {
        Ok(known) => Some(known),
        Err(error) if plan.has_saved_routes() && !error.reason().may_pass() => return Ok(()),
        Err(error) if is_refused_by_policy(&error) => None,
        Err(error) => return Err(error.into()),
    };
    for device in known.iter().flatten() {
        // A device that was retired since is not enrolled again unless its route is given again.
        if device.state == DeviceState::Active || plan.has_saved_routes() {
            missing.remove(&device.id);
        }
    }
    if missing.is_empty() {
        return Ok(());
    }

    let refusal = match enroll_devices(plan, &mut missing).await {
        Err(failure) if operator::is_refused(&failure) => failure,
        outcome => return outcome,
    };
    let ids = Vec::from_iter(missing.iter().cloned()).join(", ");
    operator::print_skipped(format_args!("enrolling {ids}"), &refusal);

    // Without the list they may be enrolled, and must not lose their routes.
    if known.is_some() {
        plan.omit_routes_of(missing);
    }
    Ok(())
}

/// Removes each device from `missing` once it is enrolled.
async fn enroll_devices(plan: &Plan, missing: &mut BTreeSet<String>) -> Result<(), Failure> {
    let client = operator::client(plan).await?;
    while let Some(id) = missing.first().cloned() {
        let device = NewDevice {
            id,
            inventory: Inventory::default(),
            gateway: Some(ProcessName::Edge.to_string()),
            offline_allowance: None,
        };
        match client.enroll_device(&device).await {
            Err(error) if error.reason() == KmsReason::DeviceExists => {}
            enrolled => drop(enrolled?),
        }
        missing.pop_first();
    }

    if let Some(warning) = client.take_backup_warning() {
        print_note(format!("warning: {warning}"));
    }
    Ok(())
}

/// The token of a join, new or from a start that was stopped before it was used up.
async fn token(plan: &Plan, name: ProcessName) -> Result<Zeroizing<String>, Failure> {
    let path = plan.layout().join_token(name);
    match std::fs::read_to_string(&path) {
        Ok(text) => return Ok(Zeroizing::new(text)),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
        Err(error) => {
            return Err(Failure::io(
                format!("cannot read {}", path.display()),
                &error,
            ));
        }
    }
    let (role, id) = match name {
        ProcessName::Node(_) => (Role::Node, None),
        ProcessName::Edge | ProcessName::Core => (Role::Gateway, Some(name.to_string())),
        ProcessName::Collector | ProcessName::Kmip => (Role::App, Some(name.to_string())),
    };

    let client = operator::client(plan).await?;
    let former = match name {
        ProcessName::Node(number) => former(plan, &client, number).await?,
        ProcessName::Edge | ProcessName::Core | ProcessName::Collector | ProcessName::Kmip => None,
    };
    let created = match former {
        Some(former) => client.create_replacement_token(former, TOKEN_TTL).await?,
        None => {
            client
                .create_join_token(role, id.as_deref(), TOKEN_TTL)
                .await?
        }
    };
    let text = created
        .token
        .encode()
        .map_err(|error| Failure::with_reason("INTERNAL", &error))?;
    sys::file::write_atomic(&path, text.as_bytes(), 0o600)
        .map_err(|error| Failure::io("the join token", &error))?;
    Ok(text)
}

/// A stored token that has expired, or has ended with its maker, would fail at every start.
fn join_failed(layout: &Layout, name: ProcessName, failure: Failure) -> Failure {
    let is_void = [Reason::TOKEN_INVALID, Reason::CERTIFICATE_FOREIGN].contains(failure.reason());
    if is_void && forget_token(layout, name).is_ok() {
        return failure.of(name).and("start again, which makes a new token");
    }
    failure.of(name)
}

fn forget_token(layout: &Layout, name: ProcessName) -> Result<(), Failure> {
    std::fs::remove_file(layout.join_token(name))
        .map_err(|error| Failure::io("cannot remove the used join token", &error))
}

/// The join listener of any member that serves.
fn join_address(plan: &Plan, status: &StartupStatus) -> Result<String, Failure> {
    let cluster = plan.cluster();
    let names: Vec<_> = cluster.node_names().collect();
    let away = status.missing(&names);
    let serving = names.iter().zip(&cluster.nodes);
    let mut serving = serving.filter(|(name, _)| !away.contains(name));
    let Some((_, node)) = serving.next() else {
        return Err(Failure::new(Reason::UNAVAILABLE, "no node serves yet"));
    };
    Ok(local(node.join).to_string())
}

/// A start that was killed can be resumed within this time.
const TOKEN_TTL: std::time::Duration = std::time::Duration::from_secs(24 * 60 * 60);
