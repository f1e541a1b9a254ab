//! Reports devices that state the same EUI-64 or AE title. They are never merged.

use std::collections::{HashMap, HashSet};

use collector_api::event::EventKind;
use collector_api::fact;
use collector_api::v1::{Event, ObservedFact};

use super::Ingest;
use crate::limits::DUPLICATES_SHOWN_MAX;
use crate::model::UniqueFacts;

/// A device states a value that no other should have.
pub(super) struct Claim {
    name: &'static str,
    value: String,
    /// What is reported if another has it; without its message.
    event: Event,
}

impl Ingest<'_> {
    /// Notes a new value of a fact, to be compared at the end of the report.
    pub(super) fn claim(&mut self, device_id: &str, stated: &ObservedFact) {
        if let Some((name, kind)) = UNIQUE.into_iter().find(|(name, _)| *name == stated.name) {
            self.claims.push(Claim {
                name,
                value: stated.value.clone(),
                event: self.event(kind, device_id, String::new()),
            });
        }
    }

    /// Compares the claims of the report with all devices that are in service.
    pub(super) fn report_duplicates(&mut self) {
        let claims = std::mem::take(&mut self.claims);
        if claims.is_empty() {
            return;
        }
        let holders = self.holders(&claims);
        let mut reported = HashSet::new();
        for claim in &claims {
            let Some(holders) = holders.get(&(claim.name, claim.value.clone())) else {
                continue;
            };
            let claimant = &claim.event.device_id;
            let concerned = match holders.len() {
                _ if holders.binary_search(claimant).is_err() => continue,
                1 => continue,
                // The first holder gets one event, and none for each further holder.
                2 => holders.as_slice(),
                _ => std::slice::from_ref(claimant),
            };
            for device_id in concerned {
                if reported.insert((claim.name, device_id)) {
                    self.push(
                        claim.event_of(device_id, holders),
                        [claim.name, "", &claim.value],
                    );
                }
            }
        }
    }

    /// The devices in service that state each claimed value, by id.
    fn holders(&self, claims: &[Claim]) -> HashMap<(&'static str, String), Vec<String>> {
        let changed = &self.changes.devices;
        let of_changed = UniqueFacts::of(changed);
        let mut holders = HashMap::new();
        for Claim { name, value, .. } in claims {
            holders.entry((*name, value.clone())).or_insert_with(|| {
                let stored = self.observations.unique_facts.holders(name, value);
                let all = stored
                    .filter(|id| !changed.contains_key(*id))
                    .chain(of_changed.holders(name, value));
                let in_service = all.filter(|id| self.scope.view.is_in_service(id));
                let mut ids: Vec<_> = in_service.map(str::to_owned).collect();
                ids.sort_unstable();
                ids
            });
        }
        holders
    }
}

impl Claim {
    fn event_of(&self, device_id: &str, holders: &[String]) -> Event {
        let others = holders
            .iter()
            .map(String::as_str)
            .filter(|it| *it != device_id);
        let mut others = others
            .take(DUPLICATES_SHOWN_MAX)
            .collect::<Vec<_>>()
            .join(", ");
        if let more @ 1.. = (holders.len() - 1).saturating_sub(DUPLICATES_SHOWN_MAX) {
            others += &format!(" and {more} more");
        }
        let what = match self.name {
            fact::HL7_EUI64 => "hardware number (EUI-64)",
            _ => "AE title",
        };
        Event {
            device_id: device_id.to_owned(),
            message: format!(
                "{device_id} states the same {what} as {others}: {}.",
                self.value
            ),
            ..self.event.clone()
        }
    }
}

const UNIQUE: [(&str, EventKind); 2] = [
    (fact::HL7_EUI64, EventKind::DuplicateHardware),
    (fact::DICOM_AE_TITLE, EventKind::DuplicateAeTitle),
];
