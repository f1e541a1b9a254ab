//! From nothing, or from what an earlier run left, to a stack that serves.

use std::cell::RefCell;
use std::future::Future;
use std::time::Duration;

use kms_client::Client;
use kms_client::model::{NodeRole, NodeStatus};
use tokio::time::{sleep, timeout};

use super::join::MembershipState;
use super::plan::Plan;
use super::running::Stack;
use super::startup::{Phase, StartupStatus};
use super::{collector, create_cluster, join};
use crate::error::{Failure, Reason};
use crate::layout::ProcessName;
use crate::output::print_note;

/// Brings everything up. When this returns, every edge listener is bound and its policy loaded.
/// Answers the operator's client.
pub(crate) async fn start(stack: &mut Stack) -> Result<Client, Failure> {
    let plan = stack.plan().clone();
    let status = stack.status().clone();
    let nodes = plan.cluster().nodes.len();
    create_cluster::create(&plan).await?;
    let last = LastFailure::default();
    tokio::select! {
        why = status.fatal_error(nodes) => Err(why),
        come_up = timeout(START_TIMEOUT, come_up(stack, &last)) => {
            come_up.unwrap_or_else(|_| Err(start_timeout(&last, &status)))
        }
    }
}

async fn come_up(stack: &mut Stack, last: &LastFailure) -> Result<Client, Failure> {
    let plan = stack.plan().clone();
    let status = stack.status().clone();
    let mut names: Vec<_> = plan.cluster().node_names().collect();
    let mut members = Vec::new();
    let mut newcomers = Vec::new();
    for (number, &name) in (1..).zip(&names) {
        match join::membership_state(&plan, number)? {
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
    names.retain(|name| !status.is_removed(*name));
    if members.is_empty() {
        return Err(no_member(&plan));
    }
    for &name in &members {
        stack.start(name);
    }
    status.any_ready(&members).await;
    let client = Client::open(plan.layout().operator())?;
    retry(last, || join::renew_if_due(&client)).await?;
    for number in newcomers {
        match retry(last, || join::node(&plan, &status, &client, number)).await {
            Ok(()) => stack.start(ProcessName::Node(number)),
            // A lost disk costs one node, not the keys and devices of all.
            Err(failure) if members.len() > names.len() / 2 => {
                print_note(format_args!("node-{number} cannot join: {failure}"));
            }
            Err(failure) => return Err(failure),
        }
    }
    // Where a newcomer is, and under which id, was written meanwhile.
    let client = Client::open(plan.layout().operator())?;
    for gateway in [ProcessName::Core, ProcessName::Edge] {
        retry(last, || join::gateway(&plan, &status, &client, gateway)).await?;
    }
    // A device that was retired since is not enrolled again unless its route is given again.
    if !plan.has_saved_routes() {
        retry(last, || join::devices(&plan, &client)).await?;
    }
    stack.start(ProcessName::Core);
    stack.start(ProcessName::Edge);
    collector::start(stack, &client).await;
    status.ready(&[ProcessName::Core, ProcessName::Edge]).await;
    // Devices do not wait for a late or broken node.
    let all_vote = async {
        status.ready(&names).await;
        all_vote(&client).await;
    };
    if timeout(LATE_NODE, all_vote).await.is_err() {
        for late in status.missing(&names) {
            print_note(format_args!(
                "{late} is not ready yet; the others serve. See {}",
                plan.layout().log(late).display()
            ));
        }
    }
    Ok(client)
}

/// Waits until every member votes: before that, losing one may be losing the quorum.
async fn all_vote(client: &Client) {
    loop {
        let status = client.cluster_status().await;
        let learning = |node: &NodeStatus| node.role == NodeRole::Learner;
        if status.is_ok_and(|status| !status.nodes.iter().any(learning)) {
            return;
        }
        sleep(INTERVAL).await;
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
const LATE_NODE: Duration = Duration::from_secs(10);
const INTERVAL: Duration = Duration::from_millis(50);
