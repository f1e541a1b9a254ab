//! Reports devices that state the same EUI-64 or AE title. They are never merged.

use std::collections::{HashMap, HashSet};

use collector_api::event::EventKind;
use collector_api::fact;
use collector_api::v1::{Event, ObservedFact};

use super::Ingest;
use crate::limits::DUPLICATES_SHOWN_MAX;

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

    /// The devices that currently state each claimed value, by id.
    fn holders(&self, claims: &[Claim]) -> HashMap<(&'static str, String), Vec<String>> {
        let claimed: HashSet<&str> = claims.iter().map(|it| it.value.as_str()).collect();
        let changed = &self.changes.devices;
        let stored = self.observations.devices.iter();
        let all = stored
            .filter(|(id, _)| !changed.contains_key(*id))
            .chain(changed);
        let mut holders = HashMap::<_, Vec<String>>::new();
        for (id, device) in all.filter(|(id, _)| self.scope.view.is_in_service(id)) {
            for (name, _) in UNIQUE {
                if let Some(value) = device.fact(name).filter(|it| claimed.contains(it)) {
                    holders
                        .entry((name, value.to_owned()))
                        .or_default()
                        .push(id.clone());
                }
            }
        }
        holders.values_mut().for_each(|ids| ids.sort_unstable());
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
