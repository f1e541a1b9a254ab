//! How far each stream was sent, confirmed or not, and how many records were sent again.
//!
//! The numbers are stored like cursors, so that a collector that restarts knows what it repeats.

use super::record::{Record, Stream};
use crate::store::{Cursor, Cursors};

/// Notes a batch that was written. Returns the entries of `cursors` that have changed.
pub(super) fn note(cursors: &mut Cursors, stream: Stream, records: &[Record]) -> Cursors {
    let name = format!("{SENT}{stream}");
    let sent = number(cursors, &name);
    let numbers = records.iter().map(Record::number);
    let again = numbers.clone().filter(|it| *it <= sent).count() as u64;
    let changed = [
        (name, numbers.fold(sent, u64::max)),
        (REPEATED.to_owned(), repeated(cursors) + again),
    ];
    let empty = Cursor::default();
    let changed = changed.map(|(name, number)| (name, Cursor { number, ..empty }));
    cursors.extend(changed.clone());
    changed.into()
}

/// How many records had a number that was sent before.
pub(super) fn repeated(cursors: &Cursors) -> u64 {
    number(cursors, REPEATED)
}

/// Whether records were sent that do not count as delivered.
pub(super) fn has_unconfirmed(cursors: &Cursors) -> bool {
    cursors.iter().any(|(name, sent)| {
        let stream = name.strip_prefix(SENT);
        stream.is_some_and(|stream| sent.number > number(cursors, stream))
    })
}

fn number(cursors: &Cursors, name: &str) -> u64 {
    cursors.get(name).map_or(0, |it| it.number)
}

const SENT: &str = "sent/";
const REPEATED: &str = "repeated";
