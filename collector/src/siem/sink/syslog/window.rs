//! Bounds the records that are sent and not confirmed: a failure repeats all of them.

use std::time::Duration;

use crate::siem::limits::{BATCH_RECORDS, WINDOW_GROWTH, WINDOW_RECORDS_PER_SECOND};

/// It has its full size until records must be repeated. Then it has one batch, and grows as in
/// TCP's slow start. All numbers count records.
pub(super) struct Window {
    size: usize,
    size_max: usize,
    unconfirmed: usize,
    /// Those of them that were sent before it last grew. Their confirmation does not enlarge it.
    of_last_round: usize,
}

impl Window {
    pub(super) fn new(confirm: Duration) -> Self {
        let size = WINDOW_RECORDS_PER_SECOND * confirm.as_secs().max(1) as usize;
        Self {
            size,
            size_max: size,
            unconfirmed: 0,
            of_last_round: 0,
        }
    }

    pub(super) fn free(&self) -> usize {
        self.size.saturating_sub(self.unconfirmed)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.unconfirmed == 0
    }

    pub(super) fn add(&mut self, sent: usize) {
        self.unconfirmed += sent;
    }

    pub(super) fn confirm(&mut self, confirmed: usize) {
        self.unconfirmed -= confirmed;
        if confirmed > self.of_last_round {
            self.size = (self.size * WINDOW_GROWTH).min(self.size_max);
            self.of_last_round = self.unconfirmed;
        } else {
            self.of_last_round -= confirmed;
        }
    }

    pub(super) fn restart(&mut self, is_repeating: bool) {
        (self.unconfirmed, self.of_last_round) = (0, 0);
        if is_repeating {
            self.size = BATCH_RECORDS;
        }
    }

    pub(super) fn maximize(&mut self) {
        self.size = self.size_max;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_shrinks_only_for_repetitions_and_grows_once_a_round() {
        let mut window = Window::new(Duration::from_secs(5));
        window.restart(false);
        assert_eq!(window.free(), 327_680);
        window.restart(true);
        for size in [256, 4_096, 65_536, 327_680, 327_680] {
            assert_eq!(window.free(), size);
            window.add(size);
            window.confirm(0);
            assert_eq!(window.free(), 0);
            window.confirm(10);
            window.confirm(size - 10);
        }
    }
}
