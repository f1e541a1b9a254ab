//! Durability and idempotency: at the end every acknowledged change is there, and no change
//! happened more often than it was requested.

use std::collections::BTreeMap;

use super::record::{Answer, Call, Op, Subject};

/// The primary version of each key, as a node returned it at the end.
pub type FinalVersions = BTreeMap<usize, u32>;

/// Returns a sentence for each violation.
#[must_use]
pub fn check(calls: &[Call], last: &FinalVersions) -> Vec<String> {
    let mut wrong = Vec::new();
    let mut keys: BTreeMap<usize, KeyVersions> = BTreeMap::new();
    for call in calls {
        if let Subject::Key(key) = call.subject {
            keys.entry(key).or_default().add(call);
        }
    }
    for (key, known) in keys {
        let is = last.get(&key).copied().unwrap_or(0);
        if is < known.version_min() {
            wrong.push(format!(
                "key {key}: version {} was answered, {is} is left",
                known.version_min()
            ));
        }
        if is > known.version_max() {
            wrong.push(format!(
                "key {key}: at most {} versions were asked for, {is} are there",
                known.version_max()
            ));
        }
    }
    wrong
}

/// What the calls imply about the versions of one key.
#[derive(Default)]
struct KeyVersions {
    created: u32,
    rotated: u32,
    requested: u32,
    used: u32,
}

impl KeyVersions {
    fn add(&mut self, call: &Call) {
        if matches!(call.op, Op::Create | Op::Rotate) {
            self.requested += u32::from(!matches!(call.answer, Answer::Refused(_)));
        }
        if call.op == Op::Create {
            self.created |= u32::from(call.is_done());
        }
        if call.op == Op::Rotate {
            self.rotated += u32::from(call.is_done());
        }
        if let Answer::Done(version) = call.answer
            && call.op.is_creating()
        {
            self.used = self.used.max(u32::try_from(version).unwrap_or(u32::MAX));
        }
    }

    fn version_min(&self) -> u32 {
        (self.created + self.rotated).max(self.used)
    }

    fn version_max(&self) -> u32 {
        self.requested
    }
}

#[cfg(test)]
mod tests {
    use common::reason::Reason;

    use super::*;

    #[test]
    fn answered_versions_are_there_and_no_more_than_were_asked_for() {
        let call = |id, op, answer| Call::example(Subject::Key(7), op, (id, id + 1), answer);
        let calls = [
            call(1, Op::Create, Answer::Done(1)),
            call(3, Op::Rotate, Answer::Done(2)),
            call(5, Op::Rotate, Answer::Unknown(Reason::Deadline)),
            call(7, Op::Rotate, Answer::Refused(Reason::KeyDisabled)),
        ];
        let wrong = |primary| check(&calls, &FinalVersions::from([(7, primary)])).len();
        assert_eq!([1, 2, 3, 4].map(wrong), [1, 0, 0, 1]);
        assert_eq!(
            check(&calls, &FinalVersions::new()).len(),
            1,
            "the key is lost"
        );
    }
}
