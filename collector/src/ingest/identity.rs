//! The alarm `changed-identity`.

use collector_api::alarm::AlarmRule;
use collector_api::event::EventKind;
use collector_api::fact;
use collector_api::v1::{Alarm, Event};
use findings::Severity;

use super::Ingest;
use crate::fingerprint;
use crate::model::Device;

impl Ingest<'_> {
    /// Checks the changes of facts that the events from `first_event` on report.
    pub(super) fn check_identity(
        &mut self,
        device_id: &str,
        device: &mut Device,
        first_event: usize,
        has_new_fingerprint: bool,
    ) {
        let identifies = |name: &str| {
            [fact::MAC, fact::HL7_EUI64].contains(&name)
                || (has_new_fingerprint && fingerprint::includes(name))
        };
        let events = self.changes.events[first_event..].iter();
        let changes = events.filter(|it| it.is(EventKind::FactChanged) && identifies(&it.subject));
        let mut changes = changes.filter(|it| !self.is_explained(device, it));
        let Some(change) = changes.next() else {
            return;
        };
        let name = &change.subject;
        let before = &change.before;
        let after = &change.after;
        let alarm = Alarm {
            rule: AlarmRule::ChangedIdentity.to_string(),
            severity: Severity::Medium.as_str().to_owned(),
            time_ms: change.time_ms,
            service: String::new(),
            sentence: format!("the {name} of {device_id} has changed from {before} to {after}"),
            subject: after.clone(),
            repeated_ms: 0,
        };
        let is_new = self.raise(device_id, device, alarm);
        self.tally.has_changed_identity |= is_new;
    }

    /// Whether the device has had the new value before, or has not stated the former one since it
    /// was enrolled or since a planned absence.
    fn is_explained(&self, device: &Device, change: &Event) -> bool {
        let stated = |value: &str| {
            let mut facts = device.facts.iter();
            facts.find(|it| it.name == change.subject && it.value == value)
        };
        let is_known = stated(&change.after).is_some_and(|it| it.first_seen_ms < change.time_ms);
        let former_ms = stated(&change.before).map_or(change.time_ms, |it| it.last_seen_ms);
        let declared = self.declared(&change.device_id).into_iter();
        let absences = declared.flat_map(|(declared, device)| declared.absences(device));
        let mut periods = absences.map(|absence| &absence.period_ms);
        is_known
            || former_ms < self.history_start_ms(&change.device_id)
            || periods.any(|period| period.start <= change.time_ms && former_ms < period.end)
    }
}
