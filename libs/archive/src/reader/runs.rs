//! The runs of one segment: which run a record belongs to, and the object that it is.

use std::collections::HashSet;

use common::time::rfc3339_or_unknown;
use envelope::segment::{Item, RunHeader, RunRecord};

use super::object::{EntryPosition, ObjectInfo, RecordOrigin, describe_shared, route_of};

/// A run, as far as it is known without its key.
#[derive(Debug)]
pub(super) struct RunInfo {
    pub(super) header: RunHeader,
    /// What all its records have in common. The id and the position are those of the run.
    pub(super) shared: ObjectInfo,
}

impl RunInfo {
    /// `None` when the run is not one of an archive.
    pub(super) fn parse(header: RunHeader, position: EntryPosition) -> Option<Self> {
        let shared = describe_shared(header.id, header.data_key_id, &header.context, position)?;
        Some(Self { header, shared })
    }

    /// The object that the record at `position` is.
    pub(super) fn describe(
        &self,
        record: &RunRecord<'_>,
        position: EntryPosition,
        times: &mut TimeFormatter,
    ) -> ObjectInfo {
        ObjectInfo {
            object_id: self.header.object_id(record.number),
            flow: record.fields.flow,
            offset: record.fields.offset,
            bytes: record.plaintext_bytes as u64,
            time: times.format(record.fields.at_ms),
            complete: record.fields.complete,
            position,
            record: Some(RecordOrigin {
                run_offset: self.shared.position.offset,
                at_ms: record.fields.at_ms,
            }),
            ..self.shared.clone()
        }
    }

    /// Whether `record` is of this run, and is what `info` says. A list may come from an index,
    /// which nothing authenticates.
    pub(super) fn confirms(&self, record: &RunRecord<'_>, info: &ObjectInfo) -> bool {
        let is_same_run = record.slot == self.header.slot
            && info.device == self.shared.device
            && info.protocol == self.shared.protocol
            && info.direction == self.shared.direction
            && info.data_key_id == self.shared.data_key_id
            && info.label == self.shared.label;
        let is_same_record = info.object_id == self.header.object_id(record.number)
            && info.flow == record.fields.flow
            && info.offset == record.fields.offset
            && info.bytes == record.plaintext_bytes as u64
            && info.time_ms() == record.fields.at_ms
            && info.complete == record.fields.complete;

        is_same_run && is_same_record
    }
}

/// A value for each run, by its slot. A walk yields a record only after its run, so a caller that
/// sets the slot at every run never sees the value of an earlier segment.
#[derive(Debug)]
pub(super) struct SlotMap<T>(Vec<Option<T>>);

impl<T> SlotMap<T> {
    pub(super) fn set(&mut self, slot: u16, value: Option<T>) {
        let at = usize::from(slot);
        if self.0.len() <= at {
            self.0.resize_with(at + 1, || None);
        }
        self.0[at] = value;
    }

    pub(super) fn get(&self, slot: u16) -> Option<&T> {
        self.0.get(usize::from(slot))?.as_ref()
    }

    pub(super) fn get_mut(&mut self, slot: u16) -> Option<&mut T> {
        self.0.get_mut(usize::from(slot))?.as_mut()
    }
}

impl<T> Default for SlotMap<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

/// Checks that a segment defines each slot once, before its records, and that their numbers rise.
/// Otherwise a record could have two keys, or be replayed twice.
#[derive(Debug, Default)]
pub(super) struct RunOrder {
    last_numbers: SlotMap<u32>,
    orphaned_slots: HashSet<u16>,
}

/// Why an entry with a valid checksum is not used.
#[derive(Clone, Copy, Debug)]
pub(super) enum RunFault {
    /// It is repeated, out of order, or not one of an archive.
    Invalid,
    /// It is a record that no run precedes.
    Orphan { is_first_of_slot: bool },
}

impl RunOrder {
    /// Takes the next entry of the segment.
    pub(super) fn check(&mut self, item: &Item<'_>) -> Result<(), RunFault> {
        match item {
            Item::Entry(_) => {}
            Item::Run(run) => {
                if self.last_numbers.get(run.slot).is_some() || route_of(&run.context).is_none() {
                    return Err(RunFault::Invalid);
                }
                self.last_numbers.set(run.slot, Some(0));
            }
            Item::Record(record) => {
                let Some(last) = self.last_numbers.get_mut(record.slot) else {
                    let is_first_of_slot = self.orphaned_slots.insert(record.slot);
                    return Err(RunFault::Orphan { is_first_of_slot });
                };
                if record.number <= *last {
                    return Err(RunFault::Invalid);
                }
                *last = record.number;
            }
        }
        Ok(())
    }
}

/// Writes times as RFC 3339. Most records share their second with the one before, so its text is
/// cached.
#[derive(Debug, Default)]
pub(super) struct TimeFormatter {
    second: Option<u64>,
    text: String,
}

impl TimeFormatter {
    fn format(&mut self, at_ms: u64) -> String {
        let second = at_ms / 1_000;
        if self.second != Some(second) {
            self.second = Some(second);
            self.text = rfc3339_or_unknown(second * 1_000);
        }
        let Some(prefix) = self.text.strip_suffix("000Z") else {
            return self.text.clone();
        };

        let mut text = String::with_capacity(self.text.len());
        text.push_str(prefix);
        for unit in [100, 10, 1] {
            text.push(char::from(b'0' + (at_ms / unit % 10) as u8));
        }
        text.push('Z');
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cached_time_has_the_text_of_any_other() {
        let mut times = TimeFormatter::default();
        for at_ms in [0, 7, 999, 1_000, 1_767_225_600_120, 45, (1 << 48) - 1] {
            assert_eq!(times.format(at_ms), rfc3339_or_unknown(at_ms));
        }
    }
}
