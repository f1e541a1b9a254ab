//! Chooses the results of scanners that become findings. A collector may have several times more
//! of them than it can list, and even making all their detections would fill its memory.

use std::collections::{BTreeMap, HashMap};

use super::register::{Entry, Register};
use crate::limits::{OCCURRENCES_RESERVED, OCCURRENCES_SEVERE};
use crate::severity::{Rating, Severity};

pub(super) struct Capacity<'a> {
    /// The findings of scanners' checks, by subject.
    stored: HashMap<&'a str, &'a Entry>,
    free: usize,
    /// How many new occurrences of each rating are still admitted.
    shares: BTreeMap<Rating, usize>,
    pub(super) dropped: usize,
}

impl<'a> Capacity<'a> {
    pub(super) fn new(register: &'a Register, free: usize) -> Self {
        let entries = register.entries.values();
        let entries = entries.filter(|entry| entry.finding.scanner().is_some());
        Self {
            stored: entries.map(|it| (&*it.finding.subject, it)).collect(),
            free,
            shares: BTreeMap::new(),
            dropped: 0,
        }
    }

    /// Divides what is free among all results, which are given with their devices; the worst first.
    pub(super) fn plan<'r>(&mut self, results: impl Iterator<Item = (&'r str, &'r str, Rating)>) {
        for (subject, device_id, rating) in results {
            if !self.is_stored(subject, device_id) {
                *self.shares.entry(rating).or_default() += 1;
            }
        }

        for (rating, share) in self.shares.iter_mut().rev() {
            let is_severe = *rating > Rating::Of(Severity::Medium);
            let reserved = OCCURRENCES_RESERVED + if is_severe { 0 } else { OCCURRENCES_SEVERE };
            *share = self.free.saturating_sub(reserved).min(*share);
            self.free -= *share;
        }
    }

    pub(super) fn admits(&mut self, subject: &str, device_id: &str, rating: Rating) -> bool {
        if self.is_stored(subject, device_id) {
            return true;
        }

        let share = self.shares.entry(rating).or_default();
        let fits = *share > 0;
        if fits {
            *share -= 1;
        } else {
            self.dropped += 1;
        }
        fits
    }

    fn is_stored(&self, subject: &str, device_id: &str) -> bool {
        let entry = self.stored.get(subject);
        entry.is_some_and(|entry| entry.occurrences.contains_key(device_id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_results_are_admitted_first_and_a_reserve_stays_for_other_rules() {
        let [low, high] = [Severity::Low, Severity::High].map(Rating::Of);
        let ratings = [low, high, high, Rating::Exploited];
        let register = Register::default();

        for (free, expected) in [
            (OCCURRENCES_RESERVED, [false; 4]),
            (OCCURRENCES_RESERVED + 2, [false, true, false, true]),
            (OCCURRENCES_RESERVED + 4, [false, true, true, true]),
            (OCCURRENCES_RESERVED + OCCURRENCES_SEVERE + 4, [true; 4]),
        ] {
            let mut capacity = Capacity::new(&register, free);
            capacity.plan(ratings.into_iter().map(|it| ("nessus:1", "ct-1", it)));
            assert_eq!(
                ratings.map(|it| capacity.admits("nessus:1", "ct-1", it)),
                expected
            );
            assert_eq!(capacity.dropped, expected.iter().filter(|it| !**it).count());
        }
    }
}
