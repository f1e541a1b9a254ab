//! The collector of the stack: its identity, its registration and its start.
//!
//! Nothing here stops the stack. Gateways log what they observe until the collector answers.

use std::sync::Arc;
use std::time::Duration;

use collector::DestinationConfig;
use common::backoff::Backoff;
use kms_client::Client;
use kms_client::model::CollectorEndpoint;
use net::identity::{IdentityDir, Role};
use sys::task::AbortOnDrop;
use tokio::time::{sleep, timeout};

use super::join;
use super::plan::Plan;
use super::running::Stack;
use super::startup::StartupStatus;
use crate::error::{Failure, Reason};
use crate::layout::ProcessName;
use crate::output::print_note;
use crate::ports::local;

/// Starts the collector, and waits a moment for it. What is not done by then continues in the
/// background.
pub(crate) async fn start(stack: &mut Stack, client: &Client) {
    let plan = Arc::clone(stack.plan());
    let status = stack.status().clone();
    let Some(ports) = plan.collector() else {
        return;
    };
    let enrolled = timeout(ENROLL_TIMEOUT, repeat(|| enroll(&plan, &status, client))).await;
    let late = |_| {
        Err(Failure::new(
            Reason::DEADLINE,
            "the cluster is too slow; start again",
        ))
    };
    if let Err(failure) = enrolled.unwrap_or_else(late) {
        return print_note(format_args!("The collector is not started: {failure}"));
    }
    let endpoint = CollectorEndpoint {
        id: NAME.to_string(),
        address: local(ports.api).to_string(),
    };
    let settings = collector::Config::load(&plan.layout().config(NAME));
    let audit = settings.is_ok_and(|it| it.siem.iter().any(DestinationConfig::has_audit));
    let client = client.clone();
    let mut registration = AbortOnDrop(sys::task::spawn("registration", async move {
        if let Err(failure) = repeat(|| register(&client, &endpoint, audit)).await {
            print_note(format_args!("The collector is not registered: {failure}"));
        }
    }));
    // First, so that its first requests are not denied.
    drop(timeout(WAIT_MAX, &mut registration.0).await);
    stack.set_registration(registration);
    stack.start(NAME);
    drop(timeout(WAIT_MAX, status.settled(NAME)).await);
}

/// Gives it an identity unless it has one. It renews its certificate itself.
async fn enroll(plan: &Plan, status: &StartupStatus, client: &Client) -> Result<(), Failure> {
    let layout = plan.layout();
    if IdentityDir::new(layout.identity(NAME)).has_certificate() {
        return join::enroll(plan, status, client, NAME).await;
    }
    // A token for the id of the user's own application would replace that.
    let id = NAME.to_string();
    let identities = client.list_identities().await?;
    if identities
        .iter()
        .any(|it| it.role == Role::App && it.id == id && !it.revoked)
        && !layout.join_token(NAME).exists()
        && client
            .collector_endpoint()
            .await?
            .is_none_or(|it| it.id != id)
    {
        let sentence = format!(
            "another application has the id `{id}`: revoke it with `ward identity revoke \
             app:{id}`, and start again"
        );
        return Err(Failure::new(Reason::CONFLICT, sentence));
    }
    join::enroll(plan, status, client, NAME).await
}

async fn register(
    client: &Client,
    endpoint: &CollectorEndpoint,
    audit: bool,
) -> Result<(), Failure> {
    collector::register(client, endpoint.clone(), audit).await?;
    Ok(())
}

/// Also while the cluster of an older release has yet to raise its format.
async fn repeat<F: Future<Output = Result<(), Failure>>>(
    step: impl Fn() -> F,
) -> Result<(), Failure> {
    let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));
    loop {
        match step().await {
            Err(failure) if failure.may_pass() || *failure.reason() == Reason::VERSION_NEWER => {
                tracing::debug!(%failure, "repeating");
                sleep(backoff.next_pause()).await;
            }
            settled => return settled,
        }
    }
}

const NAME: ProcessName = ProcessName::Collector;
/// Only at the first start.
const ENROLL_TIMEOUT: Duration = Duration::from_secs(15);
const WAIT_MAX: Duration = Duration::from_secs(3);
