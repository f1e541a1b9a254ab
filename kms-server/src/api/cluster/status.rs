//! GetClusterStatus: nodes and gateways, as the serving node sees them. Sealed nodes serve it, too.
//!
//! Each node reports its own status, and the leader also what it observes of the others. So every
//! node that reaches the leader can report the cluster's health.

use std::collections::{BTreeSet, HashMap};

use bytes::Bytes;
use common::status::Status;
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use routes::delivery::DeliveryQuery;
use ward_proto::health::{UnassignedAddresses, gateway_runs};
use ward_proto::peer::v1::{GetNodeStatusRequest, GetNodeStatusResponse, HeardGateway, LeaderView};
use ward_proto::v1::{
    Ailment, EdgeGroup, GatewayHealth, GatewayStatus, GetClusterStatusRequest,
    GetClusterStatusResponse, LeaderContact, ManualSeal, NodeRole, NodeStatus,
};

use super::{
    address_conflicts, archives, assess, certificates, clones, delivery, health, node_status,
    security,
};
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::gateways::local_orders;
use crate::api::request::RequestContext;
use crate::api::{backups, convert, documents, member_scope, register};
use crate::containment::Leases;
use crate::delivery::Received;
use crate::policy::Action;
use crate::raft::MemberStatus;
use crate::state::{Index, Role, SealKind};

/// Serves GetClusterStatus. It has no secrets and must work when nothing else does, so it leaves no
/// audit record.
pub(crate) async fn status(
    call: &RequestContext,
    request: GetClusterStatusRequest,
) -> Result<GetClusterStatusResponse, ApiError> {
    // A sealed node cannot open added policies; the built-in ones let everyone see the cluster.
    let knows_policies = !call.node.crypto.is_sealed();
    if knows_policies {
        call.authorize_on_cluster(Action::GetClusterStatus)
            .map(drop)?;
    }
    if request.addresses_only {
        return Ok(addresses(&call.node));
    }

    let may_list_routes = call.caller.role == Role::Node
        || (knows_policies && call.authorize_on_cluster(Action::ReadRoutes).is_ok());
    let query = request.delivery.map(DeliveryQuery::from);
    let query = query.or_else(|| request.with_security.then(DeliveryQuery::default));
    let query = query.filter(|_| may_list_routes || is_for_operations(call));

    let mut status = gather(&call.node, query.as_ref()).await;
    if let Some(delivery) = status.delivery.as_mut().filter(|_| !may_list_routes) {
        delivery::remove_names(delivery);
    }
    call.node.replica.read(|index| {
        let Some(own) = member_scope::group_of(index, &call.caller) else {
            status.groups = member_scope::groups(index);
            if is_for_operations(call) {
                status.groups.extend(missing_edges(index));
            }
            return;
        };
        let is_other = |id: &str| index.group_of(id).is_some_and(|group| group != own);
        status.gateways.retain(|it| !is_other(&it.gateway_id));
    });
    if !is_for_operations(call) {
        redact(&mut status);
    } else if request.with_security && knows_policies && call.caller.role == Role::Operator {
        status.security = Some(security::review(call, &status).await);
    }
    if let Some(backups) = &mut status.backups {
        backups::unsaved::name_keys(call, backups).await;
    }
    Ok(status)
}

/// The edges without a group that have devices, and are revoked or have never started. Each is
/// reported as a group without gateways, since the list of gateways lacks it.
fn missing_edges(index: &Index) -> impl Iterator<Item = EdgeGroup> {
    let names = index.devices_without_gateway().into_keys();
    names
        .filter(|name| !index.is_group(name))
        .map(|name| EdgeGroup {
            name: name.to_owned(),
            ..EdgeGroup::default()
        })
}

/// Whether the caller gets the whole status. A node gets all of it from its peers anyway, and its
/// identity is the only one on its host once the first operator is revoked.
pub(crate) fn is_for_operations(call: &RequestContext) -> bool {
    matches!(call.caller.role, Role::Operator | Role::Node)
}

/// Removes what names keys, devices, legal holds, seals and files.
fn redact(status: &mut GetClusterStatusResponse) {
    (status.seal_status, status.generation_status) = (None, None);
    status.lacks_automatic_seal = None;
    status.former_archives.clear();
    status.waiting_retentions.clear();
    status.periods_without_device.clear();

    for archive in &mut status.archives {
        archive.name.clear();
        archive.location.clear();
    }

    for node in &mut status.nodes {
        node.postponed.clear();
        node.pending_deletions.clear();
        node.seal_trials.clear();
        node.generation_status = None;
        node.data_folder = None;
        if let Some(fault) = &mut node.audit_log_fault {
            let remedy = "run `ward cluster status` as an operator";
            *fault = Status::bad("its audit log has a fault", remedy).into();
        }
        node.backup_status = None;
        node.kmip_status = None;
    }

    for gateway in &mut status.gateways {
        gateway.local_orders.clear();
    }

    let gateways = status.gateways.iter_mut();
    for condition in gateways.filter_map(|it| it.health.as_mut()?.condition.as_mut()) {
        condition.devices_without_payloads.clear();
    }
}

/// The members' addresses, at a cost that does not grow with the number of gateways.
fn addresses(node: &NodeContext) -> GetClusterStatusResponse {
    let members = node.replica.status().members;
    let status_of = |member: &MemberStatus| {
        if member.node_id != node.id {
            return unreachable(member);
        }
        // Its settings are newer than the membership.
        let own = node_status::own(node);
        NodeStatus {
            node_id: own.node_id,
            api_address: own.api_address,
            join_address: own.join_address,
            role: own.role,
            ..NodeStatus::default()
        }
    };
    GetClusterStatusResponse {
        cluster_id: Bytes::copy_from_slice(node.cluster_id.as_bytes()),
        nodes: members.iter().map(status_of).collect(),
        applied: convert::applied(node.replica.applied_index()),
        served_by: node.id.0,
        leader_contact: Some(leader_contact(node)),
        archive_format: node.replica.read(Index::archive_format),
        default_offline_allowance_s: Some(node.replica.read(Index::default_allowance_s)),
        ..GetClusterStatusResponse::default()
    }
}

fn leader_contact(node: &NodeContext) -> LeaderContact {
    let unreachable = node.replica.unreachable_members();
    LeaderContact {
        leads: unreachable.is_some(),
        unreachable: unreachable.iter().flatten().map(|it| it.0).collect(),
    }
}

/// Queries every member at once, each with a timeout. The status has `delivery` only with a query.
pub(crate) async fn gather(
    node: &NodeContext,
    delivery_query: Option<&DeliveryQuery>,
) -> GetClusterStatusResponse {
    let delivery_query = delivery_query.map(|query| delivery::completed(node, query));
    let delivery_query = delivery_query.as_ref();

    let known = node.replica.status();
    let queries = known.members.iter();
    let mut reports = join_all(queries.map(|member| query(node, member, delivery_query))).await;

    let received = reports.iter_mut().flat_map(|it| it.deliveries.drain(..));
    let received = received.collect();
    let leader = known.leader.map_or(0, |leader| leader.0);

    let mut status = assemble(node, leader, reports);
    if let Some(query) = delivery_query {
        status.delivery = Some(delivery::of(node, &status.gateways, query, received).await);
    }
    status
}

fn assemble(
    node: &NodeContext,
    leader: u64,
    reports: Vec<MemberReport>,
) -> GetClusterStatusResponse {
    let mut view = None;
    let mut backup_failure = String::new();
    let mut nodes = Vec::new();
    let mut gateway_reports = Vec::new();
    for member in reports {
        if member.status.node_id == leader {
            (view, backup_failure) = (member.leader_view, member.status.backup_failure.clone());
        }
        nodes.push(member.status);
        gateway_reports.extend(member.gateways);
    }
    let health = health::compute_health(&mut nodes, leader, view.as_ref());
    let gateways = gateways(node, newest(gateway_reports));
    let mut backups = backups::list::status(node, &gateways);
    if !backup_failure.is_empty() {
        backups.failure = backup_failure;
    }
    let automatic_seals = automatic_seals(node);
    let mut status = GetClusterStatusResponse {
        cluster_id: Bytes::copy_from_slice(node.cluster_id.as_bytes()),
        seal_status: Some(assess::seals(&automatic_seals, &nodes).into()),
        lacks_automatic_seal: Some(automatic_seals.is_empty()),
        generation_status: assess::generation(&nodes).map(Into::into),
        leader,
        nodes,
        backups: Some(backups),
        gateways,
        groups: Vec::new(),
        security: None,
        route_counts: None,
        has_enforced_segments: None,
        path_fault: None,
        delivery: None,
        former_archives: register::read::former_archives(node),
        waiting_retentions: register::read::waiting_retentions(node),
        periods_without_device: register::read::periods_without_device(node),
        archives: archives::of(node),
        leader_contact: None,
        applied: convert::applied(node.replica.applied_index()),
        served_by: node.id.0,
        health: Some(health),
        format_version: node.replica.format_version(),
        archive_format: node.replica.read(Index::archive_format),
        default_offline_allowance_s: Some(node.replica.read(Index::default_allowance_s)),
        generation: node.generation().number(),
        confirmed_time_ms: documents::confirmed_time_ms(node),
        manual_seal: node.replica.read(|index| {
            let seal = index.manual_seal()?;
            let by = seal.by.clone();
            let sealed_ms = seal.sealed_ms;
            Some(ManualSeal { by, sealed_ms })
        }),
    };

    unassigned_addresses(node, &status).add_faults(&mut status.gateways);
    certificates::add_faults(node, &mut status.gateways);
    node.replica.read(|index| {
        let group_of = |id: &str| index.group_of(id).unwrap_or(id).to_owned();
        address_conflicts::add_faults(&mut status.gateways, group_of);
        clones::add_faults(index, &mut status.gateways);
    });
    status
}

/// Why a route that its gateways have applied may still not be in force.
pub(crate) struct Outages {
    /// The gateways that no node knows to run, and those for which a clone may have reported.
    pub(crate) absent: BTreeSet<String>,
    pub(crate) unassigned: UnassignedAddresses,
}

/// Other members are asked only until no outage is left, so that a slow one rarely delays this.
pub(crate) async fn outages(node: &NodeContext) -> Outages {
    let known = node.replica.status();
    let queries = known.members.iter().map(|member| query(node, member, None));
    let mut queries: FuturesUnordered<_> = queries.collect();
    let leader = known.leader.map_or(0, |leader| leader.0);

    let mut reports = node.leases.gateway_health(sys::clock::monotonic());
    let mut status = GetClusterStatusResponse::default();
    let mut view = None;
    loop {
        status.gateways = gateways(node, newest(reports.clone()));
        let found = outages_in(node, &status);
        if found.absent.is_empty() && found.unassigned.is_empty() {
            return found;
        }

        let Some(member) = queries.next().await else {
            break;
        };
        if member.status.node_id == leader {
            view = member.leader_view;
        }
        status.nodes.push(member.status);
        reports.extend(member.gateways);
    }

    // The nodes' health shows whether an absent gateway may have a lease after all.
    status.health = Some(health::compute_health(
        &mut status.nodes,
        leader,
        view.as_ref(),
    ));
    outages_in(node, &status)
}

pub(crate) fn outages_in(node: &NodeContext, status: &GetClusterStatusResponse) -> Outages {
    let is_cloned = |id: &str| {
        node.replica
            .read(|index| index.gateway_runs(id).is_cloned())
    };
    let absent = status.gateways.iter().filter(|gateway| {
        !gateway.health.as_ref().is_some_and(gateway_runs) || is_cloned(&gateway.gateway_id)
    });
    let mut absent: BTreeSet<_> = absent.map(|gateway| gateway.gateway_id.clone()).collect();

    // Until a replacement starts, the report under its id is that of the revoked host.
    node.replica.read(|index| {
        let unannounced = index.unannounced_gateways();
        let replacements = unannounced.filter(|id| index.route_report(id).is_some());
        absent.extend(replacements.map(str::to_owned));
    });

    Outages {
        absent,
        unassigned: unassigned_addresses(node, status),
    }
}

fn unassigned_addresses(
    node: &NodeContext,
    status: &GetClusterStatusResponse,
) -> UnassignedAddresses {
    node.replica.read(|index| {
        UnassignedAddresses::find(status, |id| {
            index.edges_named(index.group_of(id).unwrap_or(id))
        })
    })
}

/// The names of the seals that need no person.
fn automatic_seals(node: &NodeContext) -> Vec<String> {
    let ring = node.replica.read(Index::key_ring);
    let seals = ring.into_iter().flat_map(|ring| ring.seals);
    let automatic = seals.filter(|seal| !matches!(seal.kind, SealKind::Shares { .. }));
    automatic.map(|seal| seal.name).collect()
}

struct MemberReport {
    status: NodeStatus,
    /// What it observes of the others, if it leads.
    leader_view: Option<LeaderView>,
    gateways: Vec<HeardGateway>,
    deliveries: Vec<Received>,
}

/// Queries a member. If it does not respond in time, the report has what this node knows of it.
async fn query(
    node: &NodeContext,
    known: &MemberStatus,
    delivery_query: Option<&DeliveryQuery>,
) -> MemberReport {
    let mut report = if known.node_id == node.id {
        let now = sys::clock::monotonic();
        let deliveries = delivery_query.map(|query| node.deliveries.recent(query, now));
        MemberReport {
            status: node_status::own(node),
            leader_view: node.replica.leader_view(),
            gateways: node.leases.gateway_health(now),
            deliveries: deliveries.unwrap_or_default(),
        }
    } else {
        let request = GetNodeStatusRequest {
            delivery: delivery_query.cloned().map(Into::into),
            service_check: None,
        };
        let response = node.peers.status(known.node_id, &known.member, request);
        match tokio::time::timeout(node.peers.status_timeout, response).await {
            Ok(Ok(GetNodeStatusResponse {
                status: Some(status),
                leader_view,
                gateways,
                deliveries,
                ..
            })) => MemberReport {
                status,
                leader_view,
                gateways,
                deliveries: deliveries.into_iter().map(Into::into).collect(),
            },
            Ok(Ok(_) | Err(_)) | Err(_) => MemberReport {
                status: unreachable(known),
                leader_view: None,
                gateways: Vec::new(),
                deliveries: Vec::new(),
            },
        }
    };
    report.status.voter = known.voter;
    report
}

fn unreachable(known: &MemberStatus) -> NodeStatus {
    NodeStatus {
        node_id: known.node_id.0,
        api_address: known.member.addresses.api.clone(),
        role: NodeRole::Unreachable.into(),
        join_address: known.member.addresses.join.clone(),
        ailments: vec![Ailment::Unreachable.into()],
        ..NodeStatus::default()
    }
}

/// The newest health that each gateway reported to any node.
fn newest(reports: Vec<HeardGateway>) -> HashMap<String, GatewayHealth> {
    let mut newest = HashMap::<_, GatewayHealth>::new();
    for HeardGateway { gateway_id, health } in reports {
        let Some(health) = health else {
            continue;
        };
        let known = newest.get(&gateway_id);
        if known.is_none_or(|known| Leases::supersedes(&health, known)) {
            newest.insert(gateway_id, health);
        }
    }
    newest
}

fn gateways(
    node: &NodeContext,
    mut reported: HashMap<String, GatewayHealth>,
) -> Vec<GatewayStatus> {
    node.replica.read(|index| {
        let status = index.gateways().map(|gateway| GatewayStatus {
            gateway_id: gateway.gateway_id.clone(),
            role: gateway.role.as_str().to_owned(),
            address: gateway.address.clone(),
            pid: gateway.pid,
            announced_ms: gateway.announced_ms,
            health: reported.remove(&gateway.gateway_id),
            local_orders: local_orders::in_force(index, &gateway.gateway_id),
        });
        status.collect()
    })
}
