//! Raises an alarm: an event, and an entry in the device's list. It changes nothing else.

use collector_api::event::EventKind;
use collector_api::v1::{Alarm, Event};
use inventory::{Declared, history_start_ms};
use kms_client::model;

use super::Ingest;
use crate::limits::LEARNING_MS;
use crate::model::Device;

impl<'a> Ingest<'a> {
    /// Returns whether the alarm is new.
    pub(super) fn raise(&mut self, device_id: &str, device: &mut Device, alarm: Alarm) -> bool {
        let raised = alarms::list::add(&mut device.alarms, alarm, self.ordered_ms(device_id));
        let is_new = !raised.is_empty();
        for alarm in raised {
            let event = self.event(EventKind::Alarm, device_id, format!("{}.", alarm.sentence));
            self.changes.push_event(Event {
                time_ms: alarm.time_ms,
                subject: alarm.rule.clone(),
                alarm: Some(alarm),
                ..event
            });
        }
        is_new
    }

    /// The cause of the alarm at `position` has recurred, though it is no longer new to the device.
    /// That is another alarm only after an order, or an update would raise one every day.
    pub(super) fn repeat(
        &mut self,
        device_id: &str,
        device: &mut Device,
        position: usize,
        time_ms: u64,
    ) {
        let former = &mut device.alarms[position];
        former.repeated_ms = former.repeated_ms.max(time_ms);

        if (former.time_ms..time_ms).contains(&self.ordered_ms(device_id)) {
            let alarm = Alarm {
                time_ms,
                repeated_ms: 0,
                ..former.clone()
            };
            self.raise(device_id, device, alarm);
        }
    }

    /// When the device was last contained or released, or 0.
    pub(super) fn ordered_ms(&self, device_id: &str) -> u64 {
        let enrolled = self.scope.view.devices.get(device_id);
        enrolled.map_or(0, |device| device.ordered_ms)
    }

    /// What was last read of the cluster, and the device in it.
    pub(super) fn declared(&self, device_id: &str) -> Option<(&'a Declared, &'a model::Device)> {
        let declared = &self.declarations?.declared;
        let devices = &declared.devices;
        let index = devices.binary_search_by(|it| it.id.as_str().cmp(device_id));
        Some((declared, &devices[index.ok()?]))
    }

    /// What was observed before this time is of a former device with this id.
    pub(super) fn history_start_ms(&self, device_id: &str) -> u64 {
        let declared = self.declared(device_id);
        declared.map_or(0, |(_, device)| history_start_ms(device, self.now_ms))
    }

    /// Whether a device was enrolled again so lately that nothing is usual for it yet.
    pub(super) fn is_replacement(&self, device_id: &str, time_ms: u64) -> bool {
        time_ms < self.history_start_ms(device_id) + LEARNING_MS
    }
}
