//! Reads all that the guard must know of the hospital.

use collector_api::finding::{ADVISORY, QUESTION};
use collector_api::v1::{Finding, ListFindingsRequest, Occurrence};
use common::app_host;
use common::error::Error;
use common::reason::Reason;
use findings::Findings;
use findings::evaluation::Rule;
use inventory::{Declared, Notice, Snapshot};
use kms_client::Client;
use segments::load_segments;

/// The hospital at one time.
#[derive(Default)]
pub struct Site {
    pub(super) declared: Declared,
    pub(super) snapshot: Snapshot,
    /// Of advisories and their questions, with their devices.
    pub(super) findings: Vec<Finding>,
    /// The devices of the findings of the rule `indicator`.
    pub(super) contacts: Vec<Occurrence>,
    /// Of operators and other identities, and the addresses of nodes, gateways and segments.
    pub(super) names: Vec<String>,
    pub(super) cluster_id: String,
}

impl Site {
    /// # Errors
    ///
    /// `UNAVAILABLE` if a part cannot be read, because the guard would then miss its names.
    pub async fn load(client: &Client) -> Result<Self, Error> {
        let (declared, observed) = Snapshot::load_halves(client).await?;
        let snapshot = Snapshot::join(&declared, &observed);
        let is_failure = |notice: &&Notice| !notice.is_no_collector();
        if let Some(notice) = snapshot.notices.iter().find(is_failure) {
            let message = format!("this needs the whole inventory; repeat it later ({notice})");
            return Err(Error::new(Reason::Unavailable, message));
        }
        let mut findings = Vec::new();
        let mut contacts = Vec::new();
        if declared.collector.is_some() {
            let request = ListFindingsRequest {
                rules: vec![ADVISORY.to_owned(), QUESTION.to_owned()],
                with_occurrences: true,
                refresh: true,
                ..ListFindingsRequest::default()
            };
            let collector = Findings::connect(client).await?.collector;
            let of_indicators = ListFindingsRequest {
                rules: vec![Rule::Indicator.as_str().to_owned()],
                refresh: false,
                ..request.clone()
            };
            findings = collector.list_findings(request).await?.findings;
            match collector.list_findings(of_indicators).await {
                Ok(list) => {
                    contacts.extend(list.findings.into_iter().flat_map(|it| it.occurrences));
                }
                // An older collector lacks the rule.
                Err(error) if error.reason() == Reason::InvalidArgument => {}
                Err(error) => return Err(error),
            }
        }
        let status = client.cluster_status().await?;
        let mut names = vec![client.id().id().to_owned()];
        names.extend(status.nodes.into_iter().map(|node| node.api_address));
        names.extend(status.gateways.into_iter().filter_map(|it| it.address));
        for segment in load_segments(client).await?.into_values() {
            names.extend(segment.value.networks);
            names.extend(segment.value.gateways);
        }
        match client.list_identities().await {
            Ok(identities) => {
                for identity in &identities {
                    names.push(app_host::application(&identity.id).to_owned());
                    names.extend(app_host::host(&identity.id).map(str::to_owned));
                }
            }
            // The guard still has the operators who wrote a class, a device's fields or an answer.
            Err(error) if error.reason() == Reason::Denied => {}
            Err(error) => return Err(error),
        }
        Ok(Self {
            declared,
            snapshot,
            findings,
            contacts,
            names,
            cluster_id: status.cluster_id.to_string(),
        })
    }
}
