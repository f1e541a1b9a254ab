//! What is to be done on which device, the worst first.

use std::collections::HashMap;

use collector_api::finding::{ADVISORY, FindingState};
use collector_api::v1;
use common::error::Error;
use inventory::{Declared, Field, Fields};
use kms_client::Client;
use ring::digest::{SHA256, digest};
use serde::Serialize;

use super::document::PatchState;
use crate::client::Findings;
use inventory::software_version::normal_version;

/// The devices that advisories affect, also where the risk is accepted.
#[derive(Debug, Default)]
pub struct WorkList {
    /// In the order of the findings.
    pub items: Vec<WorkItem>,
    /// What people declared of all devices, by id.
    pub devices: HashMap<String, Fields>,
    /// Why it may be incomplete; sentences for people.
    pub warnings: Vec<String>,
}

/// One advisory on one device. Its texts come from advisories and people: escape them.
#[derive(Debug, Clone, Default, Serialize)]
pub struct WorkItem {
    /// `KEV`, or the finding's severity.
    pub worst: String,
    /// Such as `F-31`.
    pub finding: String,
    pub advisory: String,
    pub title: String,
    pub url: String,
    pub what_to_do: String,
    pub device: String,
    /// Its number in the maintenance system.
    pub asset_number: String,
    pub serial: String,
    pub location: String,
    pub contact: String,
    /// Such as `life-support`.
    pub criticality: String,
    pub vendor: String,
    pub model: String,
    /// For people; with the version that the device states, if that is another.
    pub version: String,
    /// The day on which the acceptance of the risk ends, or empty.
    pub accepted_until: String,
    #[serde(flatten)]
    pub status: Status,
    /// Who recorded that; empty if it is the advisory's.
    pub author: String,
    #[serde(skip)]
    pub enrolled_ms: u64,
}

/// The columns that people answer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Status {
    /// The name of a [`PatchState`]. It is text, so that one of a newer version is still shown.
    pub state: String,
    /// `YYYY-MM-DD`, or empty.
    pub due: String,
    /// Its number in the maintenance system.
    pub work_order: String,
    pub note: String,
}

impl WorkList {
    /// Reads findings and devices, after every earlier write.
    pub async fn load(client: &Client) -> Result<Self, Error> {
        let request = v1::ListFindingsRequest {
            rules: vec![ADVISORY.to_owned()],
            states: vec![
                FindingState::Open.to_string(),
                FindingState::Accepted.to_string(),
            ],
            with_occurrences: true,
            refresh: true,
            ..v1::ListFindingsRequest::default()
        };
        let collector = Findings::connect(client).await?.collector;
        let list = Box::pin(collector.list_findings(request));
        let (list, declared) = futures::try_join!(list, Box::pin(Declared::load(client)))?;
        let devices = declared.devices.iter();
        let devices: HashMap<_, _> = devices
            .map(|it| (it.id.clone(), declared.fields(it)))
            .collect();
        let mut items = Vec::new();
        for finding in &list.findings {
            let all = finding.occurrences.iter();
            items.extend(all.map(|on| WorkItem::new(finding, on, devices.get(&on.device_id))));
        }
        Ok(Self {
            items,
            devices,
            warnings: list
                .warnings
                .into_iter()
                .chain(declared.notices.iter().map(ToString::to_string))
                .collect(),
        })
    }

    /// The items as CSV, each on one line. No cell is a formula.
    #[must_use]
    pub fn csv(&self) -> String {
        let header = WorkItem::default().cells().map(|it| it.0.to_owned());
        let rows = self.items.iter();
        let rows = rows.map(|item| item.cells().map(|it| one_line(&it.1)).to_vec());
        spreadsheet::write::table([header.to_vec()].into_iter().chain(rows))
    }
}

impl WorkItem {
    fn new(finding: &v1::Finding, on: &v1::Occurrence, fields: Option<&Fields>) -> Self {
        let field = |field| fields.map_or("", |it| it.get(field)).to_owned();
        let advisory = finding.advisory.as_ref();
        let patch = on.patch.clone();
        let patch = patch.unwrap_or_default();
        let acceptance = on
            .decision
            .as_ref()
            .filter(|_| on.is(FindingState::Accepted));
        let until = acceptance.and_then(|it| common::time::rfc3339(it.until_ms));
        Self {
            worst: finding.worst.clone(),
            finding: finding.id(),
            advisory: finding.decision_subject().to_owned(),
            title: advisory.map(|it| it.title.clone()).unwrap_or_default(),
            url: advisory.map(|it| it.url.clone()).unwrap_or_default(),
            what_to_do: finding.remedy_on(on).to_owned(),
            device: on.device_id.clone(),
            asset_number: field(Field::AssetNumber),
            serial: field(Field::Serial),
            location: field(Field::Location),
            contact: field(Field::Contact),
            criticality: on.criticality.clone(),
            vendor: on.vendor.clone(),
            model: on.model.clone(),
            version: on.version.clone(),
            accepted_until: until.unwrap_or_default().chars().take(10).collect(),
            status: Status {
                state: patch.state,
                due: patch.due,
                work_order: patch.work_order,
                note: patch.note,
            },
            author: patch.author,
            enrolled_ms: on.enrolled_ms,
        }
    }

    /// Identifies the advisory, the device and its version. The version's own cell cannot: a
    /// spreadsheet turns `1.10` into `1.1`.
    pub(super) fn subject_hash(&self) -> String {
        let version = normal_version(&self.version);
        let enrolled = self.enrolled_ms.to_string();
        hash(&[&self.advisory, &self.device, &enrolled, &version])
    }

    fn cells(&self) -> [(&'static str, String); 22] {
        let reference = format!("w{}-s{}", self.subject_hash(), self.status.hash());
        [
            ("worst", &*self.worst),
            ("device", &self.device),
            ("asset_number", &self.asset_number),
            ("serial", &self.serial),
            ("location", &self.location),
            ("contact", &self.contact),
            ("criticality", &self.criticality),
            ("vendor", &self.vendor),
            ("model", &self.model),
            ("version", &self.version),
            ("finding", &self.finding),
            ("advisory", &self.advisory),
            ("title", &self.title),
            ("what_to_do", &self.what_to_do),
            ("url", &self.url),
            ("accepted_until", &self.accepted_until),
            ("state", &self.status.state),
            ("due", &self.status.due),
            ("work_order", &self.status.work_order),
            ("note", &self.status.note),
            ("new_version", ""),
            ("reference", &reference),
        ]
        .map(|(name, value)| (name, value.to_owned()))
    }
}

impl Status {
    #[must_use]
    pub fn is(&self, state: PatchState) -> bool {
        self.state == state.as_str()
    }

    /// The same for two that differ only in what a spreadsheet changes: blanks and leading zeros.
    pub(super) fn hash(&self) -> String {
        let work_order = one_line(&self.work_order);
        let work_order = work_order.trim_start_matches('0');
        hash(&[&self.state, &self.due, work_order, &one_line(&self.note)])
    }
}

fn one_line(text: &str) -> String {
    let is_blank = |letter: char| letter.is_whitespace() || letter.is_control();
    let parts = text.split(is_blank).filter(|it| !it.is_empty());
    parts.collect::<Vec<_>>().join(" ")
}

/// It detects changes, not forgeries: whoever imports may record any state.
fn hash(parts: &[&str]) -> String {
    hex::encode(&digest(&SHA256, parts.join("\0").as_bytes()).as_ref()[..4])
}
