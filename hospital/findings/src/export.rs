//! Findings as CSV, with one row for each device.

use std::collections::HashMap;

use collector_api::v1::{Finding, Occurrence};
use inventory::export::time;
use inventory::{Declared, Field};

use crate::evaluation::worst_on;
use crate::plain;

/// The findings must have their occurrences. No cell is a formula.
#[must_use]
pub fn csv(findings: &[Finding], declared: &Declared) -> String {
    let devices = declared.devices.iter();
    let fields: HashMap<_, _> = devices.map(|it| (&*it.id, declared.fields(it))).collect();

    let header = cells(&Finding::default(), &Occurrence::default(), "");
    let mut rows = vec![header.map(|(name, _)| name.to_owned()).to_vec()];
    for finding in findings {
        for on in &finding.occurrences {
            let own = fields.get(&*on.device_id);
            let asset_number = own.map_or("", |it| it.get(Field::AssetNumber));
            let row = cells(finding, on, asset_number);
            rows.push(row.map(|(_, text)| one_line(&text)).to_vec());
        }
    }
    spreadsheet::write::table(rows.into_iter())
}

fn cells(finding: &Finding, on: &Occurrence, asset_number: &str) -> [(&'static str, String); 21] {
    let assignment = finding.assignment.clone().unwrap_or_default();
    let decision = on.decision.clone().unwrap_or_default();
    let advisory = finding.advisory.as_ref();
    [
        ("finding", finding.id()),
        ("worst", worst_on(finding, on).to_string()),
        ("title", plain::title(finding)),
        ("assignee", assignment.assignee),
        ("due", assignment.due),
        ("device", on.device_id.clone()),
        ("asset_number", asset_number.to_owned()),
        ("vendor", on.vendor.clone()),
        ("model", on.model.clone()),
        ("version", on.version.clone()),
        ("location", on.location.clone()),
        ("criticality", on.criticality.clone()),
        ("state", on.state.clone()),
        ("since", time(on.since_ms)),
        ("rule", finding.rule.clone()),
        (
            "advisory",
            advisory.map(|it| it.id.clone()).unwrap_or_default(),
        ),
        ("vulnerabilities", vulnerability_ids(finding, on)),
        ("why", on.why.clone()),
        ("what_to_do", finding.remedy_on(on).to_owned()),
        ("accepted_until", time(decision.until_ms)),
        ("decision_reason", decision.reason),
    ]
}

fn vulnerability_ids(finding: &Finding, on: &Occurrence) -> String {
    if finding.scanner().is_none() {
        return on.vulnerability_ids.join(" ");
    }
    Vec::from_iter(finding.vulnerabilities_on(on).map(|it| &*it.id)).join(" ")
}

fn one_line(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}
