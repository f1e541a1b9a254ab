//! From nothing, or from what an earlier run left, to a stack that serves.

use std::cell::RefCell;
use std::future::Future;
use std::pin::pin;
use std::time::Duration;

use gateway_proxy::admission::SavedStateFile;
use kms_client::Client;
use kms_client::model::{NodeRole, NodeStatus};
use net::identity::IdentityDir;
use tokio::time::{sleep, timeout};

use super::join::MembershipState;
use super::plan::Plan;
use super::running::Stack;
use super::startup::{Phase, StartupStatus};
use super::{collector, create_cluster, join, operator};
use crate::error::{Failure, Reason};
use crate::layout::ProcessName;
use crate::output::print_note;

/// Brings everything up. When this returns, every edge listener is bound and its policy loaded,
/// unless a gateway lacks an identity that the cluster accepts.
pub(crate) async fn start(stack: &mut Stack) -> Result<(), Failure> {
    let plan = stack.plan().clone();
    let status = stack.status().clone();
    create_cluster::create(&plan).await?;

    let with_state = gateways_with_state(&plan);
    let nodes_found = start_members(stack, &with_state).await?;

    // The supervisors continue to restart the nodes, and devices are served meanwhile.
    let needed_nodes = with_state.is_empty().then(|| plan.cluster().nodes.len());

    let last = LastFailure::default();
    let come_up = async {
        if !with_state.is_empty() {
            let members = &nodes_found.members;
            Box::pin(serve_while_kms_is_late(stack, members, &with_state)).await;
        }
        timeout(START_TIMEOUT, come_up(stack, nodes_found, &last)).await
    };
    tokio::select! {
        why = status.fatal_error(needed_nodes) => Err(why),
        come_up = come_up => come_up.unwrap_or_else(|_| Err(start_timeout(&last, &status))),
    }
}

/// The gateways that have run before, and so can serve without the KMS.
fn gateways_with_state(plan: &Plan) -> Vec<ProcessName> {
    let layout = plan.layout();
    let has_run = |&name: &ProcessName| {
        IdentityDir::new(layout.identity(name)).has_certificate()
            && SavedStateFile::new(&layout.home(name)).load().had_lease
    };

    let gateways = [ProcessName::Core, ProcessName::Edge];
    gateways.into_iter().filter(has_run).collect()
}

/// These gateways do not wait long for the KMS, which may be sealed or broken. They then serve
/// until it answers, however long that takes.
async fn serve_while_kms_is_late(
    stack: &mut Stack,
    members: &[ProcessName],
    gateways: &[ProcessName],
) {
    let plan = stack.plan().clone();
    let status = stack.status().clone();

    let mut answers = pin!(async {
        status.any_ready(members).await;
        // A refusal is an answer too. The steps that follow report it.
        drop(retry(&LastFailure::default(), || probe_as_edge(&plan, &status)).await);
    });

    tokio::select! {
        () = &mut answers => return,
        why = status.lost_majority(plan.cluster().nodes.len()) => {
            serve_without_nodes(stack, gateways, &why);
        }
        () = sleep(LATE_CLUSTER) => {
            print_note(
                "The KMS does not serve yet, so the gateways start on their last known state. \
                 `ward cluster status` says what it waits for.",
            );
            gateways.iter().for_each(|&name| stack.start(name));
        }
    }
    answers.await;
}

fn serve_without_nodes(stack: &mut Stack, gateways: &[ProcessName], why: &Failure) {
    print_note(why);
    print_note(
        "The nodes cannot start, so the gateways start on their last known state. The nodes are \
         tried again until that is repaired.",
    );
    gateways.iter().for_each(|&name| stack.start(name));
}

/// Makes a request that a sealed cluster does not answer.
async fn probe_as_edge(plan: &Plan, status: &StartupStatus) -> Result<(), Failure> {
    join::enroll(plan, status, ProcessName::Edge).await?;
    join::check_identity(plan, ProcessName::Edge).await?;

    let edge = Client::open(plan.layout().identity(ProcessName::Edge))?;
    edge.list_devices().await?;
    Ok(())
}

async fn come_up(stack: &mut Stack, nodes: FoundNodes, last: &LastFailure) -> Result<(), Failure> {
    let plan = stack.plan().clone();
    let status = stack.status().clone();
    let nodes = join_newcomers(stack, nodes, last).await?;
    let gateways = accepted_gateways(&plan, &status, last).await?;

    let mut edge = None;
    if gateways.contains(&ProcessName::Edge) {
        let client = Client::open(plan.layout().identity(ProcessName::Edge))?;
        retry(last, || join::devices(&plan, &client)).await?;
        edge = Some(client);
    }

    for &name in &gateways {
        stack.start(name);
    }
    collector::start(stack).await;

    // One gateway alone may never become ready.
    let Some(edge) = edge.filter(|_| gateways.contains(&ProcessName::Core)) else {
        return Ok(());
    };
    status.ready(&gateways).await;

    // Devices do not wait for a late or broken node.
    let all_vote = async {
        status.ready(&nodes).await;
        all_vote(&edge).await;
    };
    if timeout(LATE_NODE, all_vote).await.is_err() {
        for late in status.missing(&nodes) {
            print_note(format_args!(
                "{late} is not ready yet; the others serve. See {}",
                plan.layout().log(late).display()
            ));
        }
    }
    Ok(())
}

struct FoundNodes {
    members: Vec<ProcessName>,
    /// The numbers of those that have not joined.
    newcomers: Vec<u64>,
}

/// Starts the nodes that are members. Until there is one, the gateways `with_state` serve alone.
async fn start_members(
    stack: &mut Stack,
    with_state: &[ProcessName],
) -> Result<FoundNodes, Failure> {
    let plan = stack.plan().clone();

    if !has_member(&plan)? && !with_state.is_empty() {
        serve_without_nodes(stack, with_state, &no_member(&plan));
        while !has_member(&plan)? {
            sleep(MEMBER_CHECK_INTERVAL).await;
        }
    }

    let found = find_nodes(&plan, stack.status())?;
    for &name in &found.members {
        stack.start(name);
    }
    Ok(found)
}

fn has_member(plan: &Plan) -> Result<bool, Failure> {
    for (number, _) in (1..).zip(plan.cluster().node_names()) {
        if join::membership_state(plan, number)? == MembershipState::Member {
            return Ok(true);
        }
    }
    Ok(false)
}

fn find_nodes(plan: &Plan, status: &StartupStatus) -> Result<FoundNodes, Failure> {
    let mut members = Vec::new();
    let mut newcomers = Vec::new();
    for (number, name) in (1..).zip(plan.cluster().node_names()) {
        match join::membership_state(plan, number)? {
            MembershipState::Member => members.push(name),
            MembershipState::Newcomer => newcomers.push(number),
            MembershipState::Removed => {
                status.put(name, Phase::Removed);
                print_note(format_args!(
                    "{name} was removed from the cluster and is not started; to have it join \
                     again, stop, delete {} and start again",
                    plan.layout().home(name).display()
                ));
            }
        }
    }

    if members.is_empty() {
        return Err(no_member(plan));
    }
    Ok(FoundNodes { members, newcomers })
}

/// Lets the other nodes join, and returns all that were started.
async fn join_newcomers(
    stack: &mut Stack,
    nodes: FoundNodes,
    last: &LastFailure,
) -> Result<Vec<ProcessName>, Failure> {
    let plan = stack.plan().clone();
    let status = stack.status().clone();
    let FoundNodes {
        mut members,
        newcomers,
    } = nodes;
    status.any_ready(&members).await;

    let has_majority = members.len() > newcomers.len();
    for number in newcomers {
        let name = ProcessName::Node(number);
        match retry(last, || join::node(&plan, &status, number)).await {
            Ok(()) => {
                stack.start(name);
                members.push(name);
            }
            // A lost disk costs one node, not the keys and devices of all.
            Err(failure) if has_majority || operator::is_refused(&failure) => {
                operator::print_skipped(format_args!("{name} cannot join"), &failure);
            }
            Err(failure) => return Err(failure),
        }
    }
    Ok(members)
}

/// Enrols the gateways that have no identity, and returns those that the cluster accepts.
async fn accepted_gateways(
    plan: &Plan,
    status: &StartupStatus,
    last: &LastFailure,
) -> Result<Vec<ProcessName>, Failure> {
    let mut accepted = Vec::new();

    for name in [ProcessName::Core, ProcessName::Edge] {
        match retry(last, || join::enroll(plan, status, name)).await {
            Ok(()) => {}
            Err(failure) if operator::is_refused(&failure) => {
                operator::print_skipped(format_args!("the {name} is not enrolled"), &failure);
                continue;
            }
            Err(failure) => return Err(failure),
        }

        match retry(last, || join::check_identity(plan, name)).await {
            Ok(()) => accepted.push(name),
            Err(failure) if operator::is_refused(&failure) => {
                join::print_refused(plan, name, &failure);
            }
            Err(failure) => return Err(failure),
        }
    }
    Ok(accepted)
}

/// Waits until every member votes: before that, losing one may be losing the quorum.
async fn all_vote(client: &Client) {
    let learning = |node: &NodeStatus| node.role == NodeRole::Learner;
    loop {
        match client.cluster_status().await {
            Ok(status) if !status.nodes.iter().any(learning) => return,
            // A policy may hide the status from gateways.
            Err(error) if !error.reason().may_pass() => return,
            Ok(_) | Err(_) => sleep(INTERVAL).await,
        }
    }
}

/// What the last step that was repeated failed with: what a start that comes too late waited for.
type LastFailure = RefCell<Option<Failure>>;

/// Repeats a step for as long as only the others are not there yet, or have not renewed their
/// certificates yet: after a year off that takes an election. The caller limits the time.
async fn retry<F: Future<Output = Result<(), Failure>>>(
    last: &LastFailure,
    step: impl Fn() -> F,
) -> Result<(), Failure> {
    loop {
        match step().await {
            Err(failure) if failure.may_pass() || is_expired(&failure) => {
                tracing::debug!(%failure, "repeating");
                last.replace(Some(failure));
                sleep(INTERVAL).await;
            }
            settled => {
                last.replace(None);
                return settled;
            }
        }
    }
}

fn is_expired(failure: &Failure) -> bool {
    *failure.reason() == Reason::CERTIFICATE_EXPIRED
}

fn start_timeout(last: &LastFailure, status: &StartupStatus) -> Failure {
    let waited_for = match (last.take(), status.last_error()) {
        (Some(step), _) => format!("the last try failed with {step}; "),
        (None, Some(process)) => format!("{process}; "),
        (None, None) => String::new(),
    };
    let sentence = format!(
        "the stack did not come up within {} s: {waited_for}see the files in the folder `log`",
        START_TIMEOUT.as_secs()
    );
    Failure::new(Reason::DEADLINE, sentence)
}

fn no_member(plan: &Plan) -> Failure {
    let layout = plan.layout();
    let sentence = format!(
        "{} was founded, and no node's directory ({} and its siblings) holds an identity any more: \
         put back a copy of a node's directory, or give another --data-dir for a new cluster",
        layout.root().display(),
        layout.home(ProcessName::Node(1)).display()
    );
    Failure::new(Reason::NO_CLUSTER, sentence)
}

/// A cold machine, a long log to replay.
const START_TIMEOUT: Duration = Duration::from_secs(120);
const LATE_CLUSTER: Duration = Duration::from_secs(15);
const LATE_NODE: Duration = Duration::from_secs(10);
const MEMBER_CHECK_INTERVAL: Duration = Duration::from_secs(2);
const INTERVAL: Duration = Duration::from_millis(50);
