//! The alarm `unusual-volume`. Traffic counts in the hour in which it happened, so a backlog is
//! judged as if it had arrived in time.

use std::collections::BTreeMap;

use alarms::volume::{Series, WINDOW_DAYS};
use collector_api::alarm::AlarmRule;
use collector_api::v1::Alarm;
use common::error::Error;
use common::time::{DAY_MS, HOUR_MS};
use findings::Severity;
use findings::limits::ALARM_OPEN_MS;

use super::Ingest;
use crate::model::{Device, LaterVolume, Traffic};
use crate::store::Store;

/// The counters of a report, by device and number of the conversation.
pub(super) type Counted = BTreeMap<(String, u64), Vec<Counter>>;

pub(super) struct Counter {
    hour: u64,
    time_ms: u64,
    traffic: Traffic,
    is_time_guessed: bool,
}

impl Ingest<'_> {
    pub(super) fn note_traffic(
        &mut self,
        (device_id, number): (&str, u64),
        hour: u64,
        time_ms: u64,
        traffic: Traffic,
    ) {
        let start_ms = hour * HOUR_MS;
        if self.now_ms < start_ms + ALARM_OPEN_MS + WINDOW_DAYS * DAY_MS {
            let counters = self.counted.entry((device_id.to_owned(), number));
            counters.or_default().push(Counter {
                hour,
                time_ms: time_ms.clamp(start_ms, start_ms + HOUR_MS - 1),
                traffic,
                is_time_guessed: self.time.is_guessed,
            });
        }
    }

    /// Compares the counters of the report with the stored ones, which do not have them yet.
    pub(super) fn check_volumes(&mut self, store: &Store) -> Result<(), Error> {
        let mut counted = std::mem::take(&mut self.counted);
        // Older counters matter only as the history of one that is judged.
        counted.retain(|_, counters| counters.iter().any(|it| self.is_judged(it.hour / 24)));
        let mut has_read_history = false;
        let _reading = store.begin_reading()?;
        for ((device_id, number), counters) in counted {
            let (id, mut device) = self.changes.take_device(self.observations, &device_id);
            let conversations = &device.conversations;
            if let Some(index) = conversations.iter().position(|it| it.number == number) {
                has_read_history |=
                    self.check_volume(store, &id, (&mut device, index), counters)?;
            }
            self.changes.put_device(id, device);
        }
        if has_read_history {
            store.release_cache()?;
        }
        Ok(())
    }

    fn is_judged(&self, day: u64) -> bool {
        self.now_ms < day * DAY_MS + ALARM_OPEN_MS
    }

    /// If the device has an alarm of volume on this day: when that last occurred, or the time of a
    /// later order. The day's sums stay too high, so only later traffic shows that it recurs.
    fn volume_reported_ms(&self, device_id: &str, device: &Device, day: u64) -> Option<u64> {
        let mut alarms = device.alarms.iter();
        let alarm = alarms.find(|it| it.is(AlarmRule::UnusualVolume) && it.day() == day)?;
        Some(alarm.latest_ms().max(self.ordered_ms(device_id)))
    }

    /// Returns whether it has read earlier days.
    fn check_volume(
        &mut self,
        store: &Store,
        device_id: &str,
        (device, index): (&mut Device, usize),
        counters: Vec<Counter>,
    ) -> Result<bool, Error> {
        let mut series = Series::default();
        let mut has_read_history = false;
        for counter in counters {
            let hour = counter.hour;
            let day = counter.hour / 24;
            let time_ms = counter.time_ms;
            let reported_ms = self.volume_reported_ms(device_id, device, day);
            let stored = &mut device.conversations[index];
            store.fill_series(&mut series, stored.number, (hour, day..day + 1))?;
            series.add(hour, counter.traffic.counts());
            let later =
                reported_ms.map(|since_ms| add_later(&mut stored.later_volume, since_ms, &counter));
            stored.volume_limits.take_if(|limits| limits.day != day);
            if counter.is_time_guessed {
                // This day may now have the traffic of many others, so it has no limits.
                stored.volume_limits = Some(Box::new(Series::default().limits(day)));
            }
            if series.is_small(hour) || !self.is_judged(day) {
                continue;
            }
            if stored.volume_limits.is_none() {
                let days = Series::days_before(day);
                store.fill_series(&mut series, stored.number, (hour, days))?;
                has_read_history = true;
            }
            let limits = (stored.volume_limits).get_or_insert_with(|| Box::new(series.limits(day)));
            // The last, because bytes say more than flows.
            let Some(excess) = later.unwrap_or(&series).excesses(hour, limits).pop() else {
                continue;
            };
            let alarm = Alarm {
                rule: AlarmRule::UnusualVolume.to_string(),
                severity: Severity::Low.as_str().to_owned(),
                time_ms,
                service: stored.service.clone(),
                sentence: excess.sentence(device_id, &stored.service),
                subject: excess.measure.as_str().to_owned(),
                repeated_ms: 0,
            };
            if !self.is_replacement(device_id, time_ms) {
                self.raise(device_id, device, alarm);
            }
        }
        Ok(has_read_history)
    }
}

/// Adds a counter if it is after `since_ms`, and returns all traffic after that time.
fn add_later<'a>(
    later: &'a mut Option<Box<LaterVolume>>,
    since_ms: u64,
    counter: &Counter,
) -> &'a Series {
    later.take_if(|former| former.since_ms != since_ms);
    let later = later.get_or_insert_default();
    later.since_ms = since_ms;

    if counter.time_ms > since_ms {
        later.series.add(counter.hour, counter.traffic.counts());
    }
    &later.series
}
