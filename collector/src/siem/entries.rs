//! Records of one stream that were read and not yet sent. Their numbers are consecutive: a record
//! that reports a gap stands for the numbers that are missing.

use std::collections::VecDeque;

use super::record::{Body, Record, Stream};
use crate::store::{Cursor, LinePosition};

/// Holds what one reading returns: a batch of the store, or 1 MiB of an audit log.
pub(super) struct Entries {
    stream: Stream,
    /// Each with the cursor after it.
    records: VecDeque<(Record, Cursor)>,
    cursor: Cursor,
}

impl Entries {
    /// For the records after `cursor`.
    pub(super) fn new(stream: Stream, cursor: Cursor) -> Self {
        Self {
            stream,
            records: VecDeque::new(),
            cursor,
        }
    }

    /// After the last record that was added.
    pub(super) fn cursor(&self) -> Cursor {
        self.cursor
    }

    pub(super) fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// Adds a record, unless its number was added before.
    pub(super) fn push(&mut self, record: Record, line: Option<LinePosition>) {
        if record.number > self.cursor.number {
            self.skip_to(record.number - 1);
            self.append(record, line);
        }
    }

    /// Reports the numbers up to `last` as missing, unless they were added.
    pub(super) fn skip_to(&mut self, last: u64) {
        if last > self.cursor.number {
            let first = self.cursor.number + 1;
            self.append(Record::notice(self.stream, last, Body::Gap { first }), None);
        }
    }

    /// Reports that the stream continues after an earlier number.
    pub(super) fn rewind(&mut self, number: u64) {
        self.append(Record::notice(self.stream, number, Body::Rewound), None);
    }

    /// Removes up to `count` records; returns them with the cursor after them.
    pub(super) fn take(&mut self, count: usize) -> Option<(Vec<Record>, Cursor)> {
        let count = count.min(self.records.len());
        let cursor = self.records.get(count.checked_sub(1)?)?.1;
        let records = self.records.drain(..count).map(|(record, _)| record);
        Some((records.collect(), cursor))
    }

    fn append(&mut self, record: Record, line: Option<LinePosition>) {
        self.cursor = Cursor {
            number: record.number,
            missing: self.cursor.missing.saturating_add(record.missing()),
            line,
            ..self.cursor
        };
        self.records.push_back((record, self.cursor));
    }
}

#[cfg(test)]
mod tests {
    use collector_api::v1::Event;

    use super::*;

    #[test]
    fn every_number_is_sent_once_as_a_record_or_in_a_gap() {
        let mut entries = Entries::new(Stream::Events, Cursor::default());
        for id in [1, 1, 4, 3] {
            let event = Event {
                id,
                ..Event::default()
            };
            entries.push(Record::event(event), None);
        }
        entries.skip_to(6);
        let mut take = |count| {
            let (records, cursor) = entries.take(count)?;
            let records = records.iter().map(|it| (it.number, it.missing()));
            Some((records.collect::<Vec<_>>(), cursor.number, cursor.missing))
        };
        // A cursor is never ahead of the records that were taken.
        assert_eq!(take(2), Some((vec![(1, 0), (3, 2)], 3, 2)));
        assert_eq!(take(9), Some((vec![(4, 0), (6, 2)], 6, 4)));
        assert_eq!(take(9), None);
    }
}
