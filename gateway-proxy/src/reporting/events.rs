//! The events of one tick, before they have numbers, and the time of that tick.

use std::time::Instant;

use collector_api::limits::TEXT_BYTES_MAX;
use collector_api::v1::{self, record::Event};
use common::ids::DeviceId;

/// See the module. The observer counts in monotonic time, so that a wall clock that is wrong or is
/// set changes only the dates in records.
pub(super) struct Events {
    pub(super) now: Instant,
    pub(super) now_ms: u64,
    pub(super) records: Vec<v1::Record>,
    /// Observations for which a table was full.
    pub(super) dropped: u64,
}

impl Events {
    pub(super) fn new() -> Self {
        Self {
            now: sys::clock::monotonic(),
            now_ms: sys::clock::wall_ms(),
            records: Vec::new(),
            dropped: 0,
        }
    }

    pub(super) fn read_clocks(&mut self) {
        (self.now, self.now_ms) = (sys::clock::monotonic(), sys::clock::wall_ms());
    }

    /// A moment by the wall clock; it may be a little later than the tick.
    pub(super) fn wall_ms(&self, at: Instant) -> u64 {
        let ms = |from: Instant, to: Instant| to.saturating_duration_since(from).as_millis() as u64;
        (self.now_ms + ms(self.now, at)).saturating_sub(ms(at, self.now))
    }

    pub(super) fn push(&mut self, device: Option<&DeviceId>, at: Instant, event: Event) {
        self.records.push(v1::Record {
            time_ms: self.wall_ms(at),
            device_id: device.map(ToString::to_string).unwrap_or_default(),
            event: Some(event),
            ..v1::Record::default()
        });
    }
}

/// A fact by its name in [`collector_api::fact`].
pub(super) fn fact(name: &str, value: impl Into<String>) -> v1::Fact {
    v1::Fact {
        name: name.to_owned(),
        value: value.into(),
    }
}

/// Text as records may have it: bounded, and without control characters.
pub(super) fn bounded_text(text: &str) -> String {
    let text = &text[..text.floor_char_boundary(TEXT_BYTES_MAX)];
    text.replace(char::is_control, " ")
}
