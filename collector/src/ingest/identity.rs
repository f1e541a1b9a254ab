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
    /// Raises the alarm `changed-identity` if a device now identifies itself differently without a
    /// harmless explanation. Another machine may have been plugged in instead of it.
    ///
    /// Only the pending events from the position `first_event` on are examined, and only the first
    /// suspicious change raises an alarm. `has_new_fingerprint` says that the device's fingerprint,
    /// which is computed from the facts that show its make, has changed too.
    pub(super) fn check_identity(
        &mut self,
        device_id: &str,
        device: &mut Device,
        first_event: usize,
        has_new_fingerprint: bool,
    ) {
        // Hardware addresses always count. Other facts count only as parts of a changed
        // fingerprint.
        let is_identifying = |name: &str| {
            let is_hardware_address = [fact::MAC, fact::HL7_EUI64].contains(&name);
            is_hardware_address || (has_new_fingerprint && fingerprint::includes(name))
        };
        let suspicious_change = self.changes.events[first_event..]
            .iter()
            .filter(|event| event.is(EventKind::FactChanged) && is_identifying(&event.subject))
            .find(|change| !self.is_explained(device, change));
        let Some(change) = suspicious_change else {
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

        // The flag tells the caller that a fresher copy of the inventory might explain the change.
        let is_new_alarm = self.raise(device_id, device, alarm);
        self.tally.has_changed_identity |= is_new_alarm;
    }

    /// Returns `true` if the change of a fact that identifies a device, such as its MAC address,
    /// has one of three harmless explanations, so that no alarm is due.
    fn is_explained(&self, device: &Device, change: &Event) -> bool {
        let fact_with_value = |value: &str| {
            device
                .facts
                .iter()
                .find(|fact| fact.name == change.subject && fact.value == value)
        };

        // The device has had the new value before, as when it switches between cable and Wi-Fi.
        let new_fact = fact_with_value(&change.after);
        let was_seen_before = new_fact.is_some_and(|fact| fact.first_seen_ms < change.time_ms);
        if was_seen_before {
            return true;
        }

        // The old value was last seen before this device was enrolled, so it is a predecessor's.
        let old_fact = fact_with_value(&change.before);
        let old_last_seen_ms = old_fact.map_or(change.time_ms, |fact| fact.last_seen_ms);
        if old_last_seen_ms < self.history_start_ms(&change.device_id) {
            return true;
        }

        // A planned absence, such as a repair, overlaps the time between the old and the new value.
        self.declared(&change.device_id)
            .into_iter()
            .flat_map(|(declarations, device)| declarations.absences(device))
            .map(|absence| &absence.period_ms)
            .any(|period| period.start <= change.time_ms && old_last_seen_ms < period.end)
    }
}
