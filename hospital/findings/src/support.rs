//! Selects devices by their findings about the end of support.
//!
//! Only the collector has the dates of all feeds, so its findings are asked and not the inventory.

use std::collections::HashMap;

use advisories::Catalog;
use collector_api::finding::FindingState;
use collector_api::v1::Finding;
use serde::{Deserialize, Serialize};

use crate::evaluation::Rule;

/// What is found about the support of a device's system or model, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SupportState {
    Ended,
    /// It ends within a year.
    Ending,
    Unclear,
}

/// The worst state of each device that has such a finding, open or accepted. The findings must have
/// their occurrences.
#[must_use]
pub fn by_device(findings: &[Finding]) -> HashMap<String, SupportState> {
    let mut states = HashMap::new();
    for finding in findings {
        let Some(&(_, state)) = RULES.iter().find(|it| it.0.as_str() == finding.rule) else {
            continue;
        };

        let all = finding.occurrences.iter();
        for on in all.filter(|it| !it.is(FindingState::Resolved)) {
            let worst = states.entry(on.device_id.clone()).or_insert(state);
            *worst = state.min(*worst);
        }
    }
    states
}

/// Whether the dates that Ward ships have a release that this text may mean.
#[must_use]
pub fn is_known_system(text: &str) -> bool {
    let catalog = Catalog::default();
    let releases = catalog.systems().candidates(text);
    releases.is_some_and(|releases| !releases.is_empty())
}

const RULES: [(Rule, SupportState); 3] = [
    (Rule::EndOfSupport, SupportState::Ended),
    (Rule::SupportEnding, SupportState::Ending),
    (Rule::UnclearSystem, SupportState::Unclear),
];
