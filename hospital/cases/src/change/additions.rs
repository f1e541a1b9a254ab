//! Finds the devices that come into a case: those that were named, and those of its findings.

use std::collections::BTreeSet;

use collector_api::finding::FindingState;
use collector_api::v1::Finding;
use common::error::Error;
use common::reason::Reason;
use common::text::first_of;
use findings::Findings;
use kms_client::Client;
use kms_client::documents::{CaseEntry, CaseFinding};

use crate::case::Case;
use crate::entry::Action;
use crate::input::known;
use crate::limits::{DEVICES_MAX, FINDINGS_MAX};

#[derive(Default)]
pub(super) struct Additions {
    findings: Vec<CaseFinding>,
    devices: BTreeSet<String>,
    pub(super) warnings: Vec<String>,
}

impl Additions {
    /// Calls the collector only for findings.
    pub(super) async fn load(
        client: &Client,
        findings: &[u64],
        devices: &[String],
    ) -> Result<Self, Error> {
        check_counts(findings.len(), devices.len())?;
        let all = client.list_devices().await?;
        let ids: Vec<_> = all.iter().map(|device| device.id.as_str()).collect();
        let enrolled: BTreeSet<_> = ids.iter().copied().collect();
        let mut additions = Self::default();
        for device in devices {
            if !enrolled.contains(device.as_str()) {
                known("enrolled device", device, &ids)?;
            }
            additions.devices.insert(device.clone());
        }
        if findings.is_empty() {
            return Ok(additions);
        }
        let collector = Findings::connect(client).await.map_err(with_advice)?;
        for number in BTreeSet::from_iter(findings) {
            let finding = Box::pin(collector.get(*number))
                .await
                .map_err(with_advice)?;
            additions.add(&finding, &enrolled);
        }
        Ok(additions)
    }

    fn add(&mut self, finding: &Finding, enrolled: &BTreeSet<&str>) {
        let mut occurrences = Vec::from_iter(&finding.occurrences);
        if occurrences.iter().any(|it| !it.is(FindingState::Resolved)) {
            occurrences.retain(|it| !it.is(FindingState::Resolved));
        }
        let mut hosts = Vec::new();
        for id in occurrences.iter().map(|it| it.device_id.as_str()) {
            if enrolled.contains(id) {
                self.devices.insert(id.to_owned());
            } else {
                hosts.push(id.trim_start_matches('?'));
            }
        }
        if !hosts.is_empty() {
            self.warnings.push(format!(
                "Not enrolled, and so not in the case: {} of {}. Ward cannot contain such hosts; \
                 block them in the network.",
                first_of(&hosts, 20),
                finding.id()
            ));
        }
        let times = occurrences.iter().map(|it| it.since_ms);
        self.findings.push(CaseFinding {
            number: finding.number,
            rule: finding.rule.clone(),
            subject: finding.subject.clone(),
            title: finding.title.chars().take(TITLE_CHARS_MAX).collect(),
            since_ms: times.filter(|time_ms| *time_ms != 0).min().unwrap_or(0),
        });
    }

    /// An entry with what the case lacks, which may be nothing.
    pub(super) fn entry(&self, case: &Case) -> Result<CaseEntry, Error> {
        let mut body = Action::Added.body("", "");
        let findings = self.findings.iter().filter(|it| !case.has_finding(it));
        body.findings = findings.cloned().collect();
        let devices = self.devices.iter();
        let devices = devices.filter(|id| !case.devices.contains_key(*id));
        body.devices = devices.cloned().collect();
        check_counts(
            case.findings.len() + body.findings.len(),
            case.devices.len() + body.devices.len(),
        )?;
        Ok(body)
    }
}

fn check_counts(findings: usize, devices: usize) -> Result<(), Error> {
    if findings <= FINDINGS_MAX && devices <= DEVICES_MAX {
        return Ok(());
    }
    Err(Error::invalid(format!(
        "a case has at most {FINDINGS_MAX} findings and {DEVICES_MAX} devices; open another"
    )))
}

fn with_advice(error: Error) -> Error {
    if error.reason() == Reason::InvalidArgument {
        return error;
    }
    let message = format!(
        "the finding cannot be read ({}); name its devices with --device, which needs no \
         collector; `ward device contain` needs no case",
        error.message()
    );
    error.reworded(message)
}

const TITLE_CHARS_MAX: usize = 200;

#[cfg(test)]
mod tests {
    use collector_api::v1::Occurrence;

    use super::*;

    fn additions_of(states: &[(&str, &str, u64)]) -> Additions {
        let mut finding = Finding::default();
        for (id, state, since_ms) in states.iter().copied() {
            finding.occurrences.push(Occurrence {
                device_id: id.to_owned(),
                state: state.to_owned(),
                since_ms,
                ..Occurrence::default()
            });
        }
        let mut additions = Additions::default();
        additions.add(&finding, &BTreeSet::from(["a", "b", "c"]));
        additions
    }

    #[test]
    fn a_finding_adds_its_enrolled_devices_that_are_not_resolved() {
        let added = additions_of(&[
            ("a", "open", 7),
            ("b", "accepted", 5),
            ("c", "resolved", 1),
            ("?192.0.2.4", "open", 9),
        ]);
        assert_eq!(Vec::from_iter(added.devices), ["a", "b"]);
        assert_eq!(added.findings[0].since_ms, 5);
        assert!(added.warnings[0].contains(": 192.0.2.4 of"));
        let added = additions_of(&[("c", "resolved", 1)]);
        assert_eq!(Vec::from_iter(added.devices), ["c"]);
        assert!(added.warnings.is_empty());
    }
}
