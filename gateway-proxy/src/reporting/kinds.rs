//! The kinds of message of one conversation, and when each last passed.

use std::sync::Arc;
use std::time::Instant;

use collector_api::v1;

use super::limits::MESSAGE_KINDS_MAX;

/// Sorted by name. The names are shared with the copy that waits for the next report.
#[derive(Clone, Default)]
pub(super) struct Kinds(Vec<(Arc<str>, Instant)>);

impl Kinds {
    /// A message of this kind has passed. Returns whether the kind is new.
    pub(super) fn mark_used(&mut self, kind: &str, at: Instant) -> bool {
        match self.0.binary_search_by(|(known, _)| (**known).cmp(kind)) {
            Ok(position) => {
                self.0[position].1 = at;
                false
            }
            Err(position) if self.0.len() < MESSAGE_KINDS_MAX => {
                self.0.insert(position, (kind.into(), at));
                true
            }
            Err(_) => false,
        }
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.0.iter().map(|(kind, _)| kind.to_string()).collect()
    }

    pub(super) fn ages(&self, now: Instant) -> Vec<v1::KindAge> {
        let ages = self.0.iter().map(|(kind, used_at)| v1::KindAge {
            kind: kind.to_string(),
            age_ms: now.saturating_duration_since(*used_at).as_millis() as u64,
        });
        ages.collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_kind_is_new_once_and_has_the_age_of_its_last_message() {
        let start = sys::clock::monotonic();
        let at = |ms| start + Duration::from_millis(ms);
        let mut kinds = Kinds::default();

        assert!(kinds.mark_used("QRY^A19", at(1)));
        assert!(kinds.mark_used("ORU^R01", at(2)));
        assert!(!kinds.mark_used("QRY^A19", at(7)));

        let ages = kinds.ages(at(10));
        assert_eq!(kinds.names(), ["ORU^R01", "QRY^A19"]);
        assert_eq!([ages[0].age_ms, ages[1].age_ms], [8, 3]);
    }
}
