//! The KMIP listener of the stack: its identity, its grant, the certificate and its start.
//!
//! Nothing here stops the stack, whose devices do not need it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use common::app_host::application;
use kms_client::Client;
use kms_client::kmip::{DescribeKmipRequest, SetKmipCertificateRequest, call};
use net::identity::{IdentityDir, Role};
use net::tls::PinnedCertificate;
use tokio::time::timeout;

use super::collector::repeat;
use super::plan::Plan;
use super::running::Stack;
use super::startup::StartupStatus;
use super::{join, operator};
use crate::error::{Failure, Reason};
use crate::grant::{self, Grant};
use crate::layout::ProcessName;

/// Starts it if it was asked for, and waits until it has asked the cluster for the certificate.
pub(super) async fn start(stack: &mut Stack) {
    let plan = Arc::clone(stack.plan());
    let status = stack.status().clone();
    let Some(address) = plan.kmip() else {
        return;
    };

    let late = || Failure::new(Reason::DEADLINE, "the cluster is too slow; start again");
    let set_up = timeout(SET_UP_TIMEOUT, repeat(|| set_up(&plan, &status, address))).await;
    if let Err(failure) = set_up.unwrap_or_else(|_| Err(late())) {
        operator::print_skipped("checking the setup of KMIP", &failure);
    }

    // An earlier start may have done all that it needs.
    if IdentityDir::new(plan.layout().identity(NAME)).has_certificate() {
        stack.start(NAME);
        drop(timeout(SET_UP_TIMEOUT, status.settled(NAME)).await);
    }
}

async fn set_up(plan: &Plan, status: &StartupStatus, address: SocketAddr) -> Result<(), Failure> {
    let client = operator::client(plan).await?;
    let id = NAME.to_string();
    check_id_is_own(plan, &client, &id).await?;
    join::enroll(plan, status, NAME).await?;

    let described = call(&client, DescribeKmipRequest {}).await?;
    if described.listeners.iter().all(|listener| listener.id != id) {
        let principal = grant::application(&client, &id).await?;
        let (policy_id, text) = Grant::for_kmip(&id, principal, &[]).id_and_text();
        client
            .put_policy_with_warnings(&policy_id, &text, None)
            .await?;
    }

    let own = described.chain.first();
    let own = own.and_then(|own| PinnedCertificate::read(&own[..].into()));
    let is_imported = own.is_some() && !described.issued;
    let mut names = own.map(|it| it.host_names).unwrap_or_default();
    let missing = Vec::from_iter(host_names(address).filter(|name| !names.contains(name)));
    if is_imported || missing.is_empty() {
        return Ok(());
    }

    names.extend(missing);
    let request = SetKmipCertificateRequest {
        names,
        ..SetKmipCertificateRequest::default()
    };
    call(&client, request).await?;
    Ok(())
}

/// A token for the id of the user's own application would replace that.
async fn check_id_is_own(plan: &Plan, client: &Client, id: &str) -> Result<(), Failure> {
    let layout = plan.layout();
    if layout.home(NAME).exists() {
        return Ok(());
    }

    let identities = client.list_identities().await?;
    let mut applications = identities
        .iter()
        .filter(|it| it.role == Role::App && !it.revoked);
    if applications.any(|it| application(&it.id) == id) {
        let sentence = format!(
            "another application has the id `{id}`: revoke it with `ward identity revoke \
             app:{id}`, and start again"
        );
        return Err(Failure::new(Reason::CONFLICT, sentence));
    }
    Ok(())
}

fn host_names(address: SocketAddr) -> impl Iterator<Item = String> {
    let ip = address.ip();
    let own = if ip.is_unspecified() {
        "127.0.0.1".to_owned()
    } else {
        ip.to_string()
    };
    let is_local = ip.is_unspecified() || ip.is_loopback();
    std::iter::once(own).chain(is_local.then(|| "localhost".to_owned()))
}

const NAME: ProcessName = ProcessName::Kmip;
const SET_UP_TIMEOUT: Duration = Duration::from_secs(30);
