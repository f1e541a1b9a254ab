//! Reads findings, observations, routes and policies, under the caller's own identity.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use collector_api::finding::{ADVISORY, FindingState, QUESTION};
use collector_api::scan::SCAN_VULNERABILITY;
use collector_api::v1::{Finding, Occurrence};
use collector_api::{CollectorClient, v1};
use common::decision::DecisionOutcome;
use common::error::Error;
use common::reason::Reason;
use futures::{StreamExt, TryStreamExt, stream};
use inventory::{Declared, Detail, Notice, Row, Snapshot};
use kms_client::Client;
use kms_client::model::{AccessQuery, Policy, Resource};
use net::identity::Role;

use super::subject::{Policies, ServiceDecision, Subject};
use crate::client::Findings;
use crate::limits::POLICY_QUERIES_MAX;

#[derive(Debug)]
pub struct Subjects {
    /// By id.
    pub subjects: Vec<Subject>,
    /// Devices in service that no advisory concerns. A VEX document needs a vulnerability.
    pub without_findings: usize,
    /// Why the documents may be incomplete; sentences for people.
    pub warnings: Arc<[String]>,
}

/// Reads one device, or all.
///
/// # Errors
///
/// `DEVICE_NOT_FOUND`; `UNAVAILABLE` without the collector, whose observations are the evidence.
pub async fn load(client: &Client, device: Option<&str>) -> Result<Subjects, Error> {
    let collector = Findings::connect(client).await?.collector;
    let (declared, rows) = Box::pin(rows(client, &collector, device)).await?;
    let states = [
        FindingState::Open,
        FindingState::Accepted,
        FindingState::NotAffected,
    ];
    let request = v1::ListFindingsRequest {
        device_id: device.unwrap_or_default().to_owned(),
        rules: [ADVISORY, QUESTION, SCAN_VULNERABILITY]
            .map(str::to_owned)
            .to_vec(),
        states: states.map(|it| it.to_string()).to_vec(),
        with_occurrences: true,
        refresh: true,
        ..v1::ListFindingsRequest::default()
    };
    let list = collector.list_findings(request).await?;
    let notices = declared.notices.iter().map(Notice::to_string);
    let warnings: Arc<[String]> = list.warnings.into_iter().chain(notices).collect();
    let mut findings = HashMap::<_, Vec<_>>::new();
    let mut routes = HashMap::<_, Vec<_>>::new();
    for mut finding in list.findings {
        let occurrences = std::mem::take(&mut finding.occurrences);
        let finding = Arc::new(finding);
        for on in occurrences {
            let own = findings.entry(on.device_id.clone()).or_default();
            own.push((Arc::clone(&finding), on));
        }
    }
    for route in declared.routes {
        routes
            .entry(route.0.device.clone())
            .or_default()
            .push(route);
    }
    let rows: Vec<_> = rows.into_iter().filter(Row::is_in_service).collect();
    let in_service = rows.len();
    let subjects = rows.into_iter().filter_map(|row| {
        Some(Subject {
            now_ms: list.now_ms,
            findings: of_advisories(findings.remove(&row.id)?)?,
            routes: routes.remove(&row.id).unwrap_or_default(),
            policies: None,
            warnings: Arc::clone(&warnings),
            row,
        })
    });
    let mut subjects: Vec<_> = subjects.collect();
    match Box::pin(add_policies(client, &mut subjects)).await {
        Err(error) if error.reason() != Reason::Denied => return Err(error),
        Ok(()) | Err(_) => {}
    }
    Ok(Subjects {
        without_findings: in_service - subjects.len(),
        subjects,
        warnings,
    })
}

/// Of scanners' findings, only the CVEs that an advisory has too are left: they contradict an
/// answer "not affected". `None` if no advisory concerns the device.
fn of_advisories(
    mut findings: Vec<(Arc<Finding>, Occurrence)>,
) -> Option<Vec<(Arc<Finding>, Occurrence)>> {
    let advised = findings.iter().filter(|(it, _)| it.advisory.is_some());
    let ids = HashSet::<_>::from_iter(advised.flat_map(|(_, on)| on.vulnerability_ids.clone()));

    findings.retain_mut(|(finding, on)| {
        if finding.advisory.is_none() {
            let shared = finding
                .vulnerabilities_on(on)
                .filter(|it| ids.contains(&it.id));
            on.vulnerability_ids = shared.map(|it| it.id.clone()).collect();
        }
        finding.advisory.is_some() || !on.vulnerability_ids.is_empty()
    });
    (!findings.is_empty()).then_some(findings)
}

/// Fails where a notice would hide traffic that goes past Ward.
async fn rows(
    client: &Client,
    collector: &CollectorClient,
    device: Option<&str>,
) -> Result<(Declared, Vec<Row>), Error> {
    let (declared, rows, notices) = match device {
        Some(id) => {
            let declared = Declared::load_device(client, id).await?;
            let detail = Detail::observe(&declared, Some(collector), id).await?;
            (declared, vec![detail.row], detail.notices)
        }
        None => {
            let (declared, observed) = Snapshot::load_halves(client).await?;
            let snapshot = Snapshot::join(&declared, &observed);
            (declared, snapshot.rows, snapshot.notices)
        }
    };

    // The document lists the other notices as warnings; that of a lost store comes with findings.
    let is_unobserved = |notice: &&Notice| matches!(notice, Notice::CollectorUnread(_));
    match notices.iter().find(is_unobserved) {
        Some(notice) => {
            let message = format!("a VEX document needs the collector's observations ({notice})");
            Err(Error::new(Reason::Unavailable, message))
        }
        None => Ok((declared, rows)),
    }
}

async fn add_policies(client: &Client, subjects: &mut [Subject]) -> Result<(), Error> {
    let mut own = Vec::new();
    for listed in client.list_policies().await? {
        let policy = client.describe_policy(&listed.id).await?;
        own.extend(policy.text.contains("\"Connect\"").then_some(policy));
    }
    let own: Arc<[Policy]> = own.into();
    let each = stream::iter(subjects).map(Ok::<_, Error>);
    each.try_for_each_concurrent(POLICY_QUERIES_MAX, |subject| {
        let own = Arc::clone(&own);
        async move {
            let services = decisions(client, &subject.row).await?;
            subject.policies = Some(Policies { own, services });
            Ok(())
        }
    })
    .await
}

/// For the services of its routes, and for those that a `gateway.toml` lets it use.
async fn decisions(client: &Client, row: &Row) -> Result<Vec<ServiceDecision>, Error> {
    let routed = row.routes.iter().map(|it| (&it.service, &it.protocol));
    let seen = row.peers.iter().filter(|it| it.conversation.is_some());
    let services: BTreeSet<_> = seen
        .map(|it| (&it.name, &it.protocol))
        .chain(routed)
        .collect();
    let mut decisions = Vec::new();
    for (service, protocol) in services {
        let query = |action: &str| AccessQuery {
            role: Role::Device,
            id: row.id.clone(),
            action: action.to_owned(),
            resource: Resource::Service {
                name: service.clone(),
                protocol: protocol.clone(),
            },
            context: Vec::new(),
            count: 1,
            invited: None,
            approved: false,
            at_ms: None,
        };
        let connect = client.explain_decision(&query("Connect"), None).await?;
        let plain = client
            .explain_decision(&query("ConnectPlain"), None)
            .await?;
        decisions.push(ServiceDecision {
            service: service.clone(),
            is_allowed: connect.ruling == DecisionOutcome::Allowed,
            deciding: connect.policies,
            plaintext_orders: if plain.ruling == DecisionOutcome::Allowed {
                plain.policies
            } else {
                Vec::new()
            },
        });
    }
    Ok(decisions)
}
