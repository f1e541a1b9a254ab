//! The closed segments that a job has yet to handle. Series take turns, so that messages do not
//! wait behind a backlog of images.

use std::collections::VecDeque;
use std::io;

use envelope::segment::Series;

use crate::writer::{OpenSegments, SegmentFolder};

/// A queue of segments for each series.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// In the order of their turns. No queue is empty.
    queues: VecDeque<(Series, VecDeque<u64>)>,
}

impl Backlog {
    pub(super) fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }

    pub(super) fn has_series(&self, series: Series) -> bool {
        self.position(series).is_some()
    }

    /// Adds a segment behind the others of its series.
    pub(super) fn push_back(&mut self, sequence: u64) {
        let series = Series::of(sequence);
        match self.position(series) {
            Some(position) => self.queues[position].1.push_back(sequence),
            None => self.queues.push_back((series, VecDeque::from([sequence]))),
        }
    }

    /// The first segment of the series whose turn it is.
    pub(super) fn front(&self) -> Option<u64> {
        let (_, queue) = self.queues.front()?;
        queue.front().copied()
    }

    /// Removes that segment. Its series still has the turn, so that segments which need no work
    /// are passed quickly.
    pub(super) fn pop_front(&mut self) -> Option<u64> {
        let (_, queue) = self.queues.front_mut()?;
        let sequence = queue.pop_front();
        if queue.is_empty() {
            self.queues.pop_front();
        }
        sequence
    }

    /// Puts a series behind the others, if it has the turn.
    pub(super) fn end_turn(&mut self, series: Series) {
        if self.position(series) == Some(0) {
            self.queues.rotate_left(1);
        }
    }

    fn position(&self, series: Series) -> Option<usize> {
        self.queues.iter().position(|(other, _)| *other == series)
    }
}

/// The segments that were closed when `open` was copied, sorted by number. One that is closed
/// during the listing is left for a later copy, so that no job takes it as new twice.
pub(super) fn list_closed(segments: &SegmentFolder, open: &OpenSegments) -> io::Result<Vec<u64>> {
    let mut closed = segments.all()?;
    closed.retain(|sequence| open.is_closed(*sequence));
    Ok(closed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_series_has_the_turn_until_it_is_ended_or_empty() {
        let images = Series::new(Some(7), true);
        let image = images.first();
        let mut backlog = Backlog::default();
        for sequence in [image, image + 1, 1, image + 2, 2] {
            backlog.push_back(sequence);
        }
        assert_eq!(backlog.pop_front(), Some(image));

        // The second call must not take the turn from the messages.
        backlog.end_turn(images);
        backlog.end_turn(images);

        let rest: Vec<_> = std::iter::from_fn(|| backlog.pop_front()).collect();
        assert_eq!(rest, [1, 2, image + 1, image + 2]);
        assert!(backlog.is_empty());
    }
}
