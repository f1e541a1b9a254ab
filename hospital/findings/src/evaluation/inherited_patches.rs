//! The work on a patch follows device, version and CVE from one advisory to a later one.

use std::collections::HashMap;

use collector_api::finding::ADVISORY;
use collector_api::v1::{FindingAdvisory, Occurrence, PatchStatus};

use super::register::Register;
use crate::in_force::is_cve;
use crate::patch::{PatchState, Patches};

pub(super) struct InheritedPatches<'a> {
    patches: &'a Patches,
    /// The advisories of stored findings, by their CVE numbers.
    by_cve: HashMap<&'a str, Vec<&'a FindingAdvisory>>,
}

impl<'a> InheritedPatches<'a> {
    pub(super) fn new(register: &'a Register, patches: &'a Patches) -> Self {
        let findings = register.entries.values().map(|entry| &entry.finding);
        let findings = findings.filter(|finding| finding.rule == ADVISORY);

        let mut by_cve = HashMap::<_, Vec<_>>::new();
        for advisory in findings.filter_map(|finding| finding.advisory.as_ref()) {
            for vulnerability in advisory.vulnerabilities.iter().filter(|it| is_cve(&it.id)) {
                by_cve.entry(&*vulnerability.id).or_default().push(advisory);
            }
        }
        Self { patches, by_cve }
    }

    /// What people last recorded of this device and version under another advisory. A plan follows
    /// any shared CVE. A state such as `mitigated` follows only if it was about all of them.
    pub(super) fn status(&self, on: &Occurrence) -> Option<&'a PatchStatus> {
        if self.patches.is_empty() {
            return None;
        }

        let ids = &on.vulnerability_ids;
        let mut sources = HashMap::new();
        for id in ids.iter().filter(|id| is_cve(id)) {
            // The id of a record is its CVE number, also if its finding was lost with a store.
            sources.insert(id.as_str(), ids.len() == 1);
            for advisory in self.by_cve.get(id.as_str()).into_iter().flatten() {
                let has = |id: &String| advisory.vulnerabilities.iter().any(|it| it.id == *id);
                let source = sources.entry(advisory.subject());
                source.or_insert_with(|| ids.iter().all(has));
            }
        }

        let recorded = sources.into_iter().filter_map(|(subject, has_all)| {
            let status = self.patches.status(subject, on)?;
            let is_plan = PatchState::of(status) == PatchState::Planned;
            // That no fix is known is what a later advisory corrects.
            let is_outdated = PatchState::of(status) == PatchState::None;
            (is_plan || (has_all && !is_outdated)).then_some((subject, status))
        });
        let latest = recorded.max_by_key(|(subject, status)| (status.written_ms, *subject));
        latest.map(|(_, status)| status)
    }
}
