//! The collector of the stack: its identity, its registration and its start.
//!
//! Nothing here stops the stack. Gateways log what they observe until the collector answers.

use std::sync::Arc;
use std::time::Duration;

use collector::DestinationConfig;
use common::app_host::application;
use common::backoff::Backoff;
use kms_client::Client;
use kms_client::model::{CollectorEndpoint, RouteList, StoredReverseRoute};
use net::identity::{IdentityDir, Role};
use sys::task::AbortOnDrop;
use tokio::time::{sleep, timeout};

use super::plan::Plan;
use super::running::Stack;
use super::startup::StartupStatus;
use super::{join, operator};
use crate::error::{Failure, Reason};
use crate::layout::ProcessName;
use crate::ports::local;

/// Starts the collector, and waits a moment for it. What is not done by then continues in the
/// background.
pub(crate) async fn start(stack: &mut Stack) {
    let plan = Arc::clone(stack.plan());
    let status = stack.status().clone();
    let Some(ports) = plan.collector() else {
        return;
    };
    let enrolled = timeout(ENROLL_TIMEOUT, repeat(|| enroll(&plan, &status))).await;
    let late = |_| {
        Err(Failure::new(
            Reason::DEADLINE,
            "the cluster is too slow; start again",
        ))
    };
    if let Err(failure) = enrolled.unwrap_or_else(late) {
        return operator::print_skipped("the collector is not started", &failure);
    }

    // It would report that it is ready, and serve nobody. Other failures may pass while it runs.
    let checked = timeout(ENROLL_TIMEOUT, Box::pin(join::check_identity(&plan, NAME))).await;
    if let Ok(Err(failure)) = checked
        && operator::is_refused(&failure)
    {
        return join::print_refused(&plan, NAME, &failure);
    }

    let endpoint = CollectorEndpoint {
        id: NAME.to_string(),
        address: local(ports.api).to_string(),
    };
    let settings = collector::Config::load(&plan.layout().config(NAME));
    let audit = settings.is_ok_and(|it| it.siem.iter().any(DestinationConfig::has_audit));
    let mut registration = AbortOnDrop(sys::task::spawn("registration", async move {
        if let Err(failure) = repeat(|| register(&plan, &endpoint, audit)).await {
            operator::print_skipped("the collector's registration is not updated", &failure);
        }
    }));
    // First, so that its first requests are not denied.
    drop(timeout(WAIT_MAX, &mut registration.0).await);
    stack.set_registration(registration);
    stack.start(NAME);
    drop(timeout(WAIT_MAX, status.settled(NAME)).await);
}

/// Gives it an identity unless it has one.
async fn enroll(plan: &Plan, status: &StartupStatus) -> Result<(), Failure> {
    let layout = plan.layout();
    if IdentityDir::new(layout.identity(NAME)).has_certificate() {
        return join::enroll(plan, status, NAME).await;
    }
    // A token for the id of the user's own application would replace that.
    let id = NAME.to_string();
    let client = operator::client(plan).await?;
    let identities = client.list_identities().await?;
    if identities
        .iter()
        .any(|it| it.role == Role::App && application(&it.id) == id && !it.revoked)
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
    join::enroll(plan, status, NAME).await
}

/// Registers it, unless an earlier start has registered the same and its grant still works. The
/// collector may not read policies, so a file records what that start has stored.
async fn register(plan: &Plan, endpoint: &CollectorEndpoint, audit: bool) -> Result<(), Failure> {
    let file = plan.layout().home(NAME).join("registration");
    let policy = collector::registration_policy(&endpoint.id, audit);
    let registration = format!("{}\n{policy}", endpoint.address);

    let is_recorded = sys::text::read(&file).is_ok_and(|stored| stored == registration);
    if is_recorded && list_routes(plan).await.is_some() {
        return Ok(());
    }

    let client = operator::client(plan).await?;
    collector::register(&client, endpoint.clone(), audit).await?;
    if let Err(error) = sys::file::write_atomic(&file, registration.as_bytes(), 0o600) {
        tracing::warn!(%error, "cannot record the registration; the next start repeats it");
    }
    Ok(())
}

/// The cluster's routes, which of the stack's processes only the collector may list.
pub(super) async fn list_routes(plan: &Plan) -> Option<(RouteList, Vec<StoredReverseRoute>)> {
    let client = Client::open(plan.layout().identity(NAME)).ok()?;
    client.list_routes_with_reverse(None).await.ok()
}

/// Also while the cluster of an older release has yet to raise its format.
pub(super) async fn repeat<F: Future<Output = Result<(), Failure>>>(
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
/// For getting an identity, and for checking it.
const ENROLL_TIMEOUT: Duration = Duration::from_secs(15);
const WAIT_MAX: Duration = Duration::from_secs(3);
