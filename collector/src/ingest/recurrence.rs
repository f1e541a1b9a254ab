//! Notices that a kind of message or an identity which has raised an alarm is used again.

use collector_api::alarm::AlarmRule;
use collector_api::v1::{Activity, ConversationId, Fact};

use super::clock::Clock;
use super::{Ingest, validate};
use crate::limits::LEARNING_MS;
use crate::model::Device;

impl Ingest<'_> {
    /// Compares the kinds of an active conversation with the alarms of its device.
    pub(super) fn check_used_kinds(&mut self, activity: &Activity, clock: Clock) {
        let Some(id) = &activity.conversation else {
            return;
        };

        for used in &activity.kinds {
            if let Some(time_ms) = clock.before_now(used.age_ms)
                && let Some(position) = self.repeated_alarm(id, &used.kind, time_ms)
                && self
                    .scope
                    .relation(&id.device_id, &id.service, time_ms)
                    .is_some()
            {
                let (key, mut device) = self.changes.take_device(self.observations, &id.device_id);
                self.repeat(&key, &mut device, position, time_ms);
                self.changes.put_device(key, device);
            }
        }
    }

    /// Compares a fact, before it is stored, with the alarms of the device. Events would not show
    /// every return to a value: two values that alternate are not reported as changes.
    pub(super) fn check_former_identity(
        &mut self,
        device_id: &str,
        device: &mut Device,
        fact: &Fact,
    ) {
        if !follows_other_value(device, fact) {
            return;
        }

        let position = device.alarms.iter().position(|alarm| {
            alarm.is(AlarmRule::ChangedIdentity)
                && alarm.subject == fact.value
                && alarm.time_ms >= self.history_start_ms(device_id)
        });
        if let Some(position) = position {
            self.repeat(device_id, device, position, self.time.ms);
        }
    }

    /// The position of the latest alarm about a kind, unless it has the use at `time_ms` already.
    fn repeated_alarm(&self, id: &ConversationId, kind: &str, time_ms: u64) -> Option<usize> {
        let changed = self.changes.devices.get(&id.device_id);
        let device = changed.or_else(|| self.observations.devices.get(&id.device_id))?;
        if device.alarms.is_empty() {
            return None;
        }

        // The alarm about a usual kind came from a route's rules, which may allow it by now.
        let kind = validate::label(kind);
        let first_used_ms = device.conversations[device.find(id)?].kind_first_seen_ms(&kind)?;
        if first_used_ms < device.first_seen_ms + LEARNING_MS {
            return None;
        }

        let position = device.alarms.iter().position(|alarm| {
            alarm.is(AlarmRule::UnexpectedMessage)
                && alarm.service == id.service
                && alarm.subject == kind
        })?;
        let alarm = &device.alarms[position];
        let is_of_device = alarm.time_ms >= self.history_start_ms(&id.device_id);
        let is_later = time_ms > alarm.latest_ms() + AGE_TOLERANCE_MS;
        (is_of_device && is_later).then_some(position)
    }
}

/// Whether the device has stated another value of the fact since it last stated this one.
fn follows_other_value(device: &Device, fact: &Fact) -> bool {
    let mut values = device.facts.iter().filter(|it| it.name == fact.name);
    let Some(current) = values.next() else {
        return false;
    };

    current.value != fact.value || values.any(|other| other.last_seen_ms > current.last_seen_ms)
}

/// Each report has the age of the same message again, and the time that follows from it varies.
const AGE_TOLERANCE_MS: u64 = 100;
