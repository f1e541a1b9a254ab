//! Revocation, by the times at which calls were begun: once a revocation is answered, no call that
//! begins later succeeds, on any node, until something that allows it again could have happened.

use super::record::{Answer, Call, Op, Subject};

/// A use that succeeded after it was revoked.
#[derive(Debug)]
pub struct UseAfterRevocation {
    pub revocation: Call,
    /// What succeeded all the same.
    pub used: Call,
}

/// Statistics of revocations, and their violations.
#[derive(Default)]
pub struct RevocationStats {
    pub answered: usize,
    /// How many refused a use that began after the answer, before anything could permit it again:
    /// where a violation would have been detected.
    pub enforced: usize,
    /// Which uses succeeded after one.
    pub late: Vec<UseAfterRevocation>,
}

/// Looks at all revocations that were answered.
#[must_use]
pub fn check(calls: &[Call]) -> RevocationStats {
    let mut seen = RevocationStats::default();
    for revocation in calls.iter().filter(|call| call.is_done()) {
        let Some(kind) = Kind::of(revocation) else {
            continue;
        };
        seen.answered += 1;
        let same = calls
            .iter()
            .filter(|call| call.subject == revocation.subject);
        // The earliest that could undo it: after the revocation may have taken effect.
        let undone = same
            .clone()
            .filter(|call| kind.is_undone_by(call.op) && call.settled() > revocation.begun)
            .map(|call| call.begun)
            .min()
            .unwrap_or(u64::MAX);
        let after = same.filter(|call| {
            kind.refuses(call) && call.begun > revocation.ended && call.ended < undone
        });
        let mut is_shown = false;
        for used in after {
            match used.answer {
                Answer::Done(_) => seen.late.push(UseAfterRevocation {
                    revocation: revocation.clone(),
                    used: used.clone(),
                }),
                Answer::Refused(_) => is_shown = true,
                Answer::Unknown(_) => {}
            }
        }
        seen.enforced += usize::from(is_shown);
    }
    seen
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Disable,
    DisableVersion(u32),
    Forbid,
    Revoke,
}

impl Kind {
    fn of(call: &Call) -> Option<Self> {
        match (call.subject, call.op) {
            (Subject::Key(_), Op::Disable) => Some(Self::Disable),
            (Subject::Key(_), Op::DisableVersion(version)) => Some(Self::DisableVersion(version)),
            (Subject::Key(_), Op::Forbid) => Some(Self::Forbid),
            (Subject::Device(_), Op::Revoke) => Some(Self::Revoke),
            (Subject::Key(_) | Subject::Device(_) | Subject::Lease, _) => None,
        }
    }

    fn is_undone_by(self, op: Op) -> bool {
        match self {
            Self::Disable => op == Op::Enable,
            Self::DisableVersion(version) => op == Op::EnableVersion(version),
            Self::Forbid => op == Op::Permit,
            Self::Revoke => false,
        }
    }

    fn refuses(self, call: &Call) -> bool {
        let op = call.op;
        match self {
            Self::Disable => op.is_key_use() || op == Op::Rotate,
            // A call that creates something returns the version that it used only with its result.
            Self::DisableVersion(version) => {
                let made_with = Answer::Done(version.into());
                op.opened_version() == Some(version) || op.is_creating() && call.answer == made_with
            }
            Self::Forbid => op.is_key_use(),
            // Its existing data stays readable for those who may read it.
            Self::Revoke => op.is_creating() || matches!(op, Op::Isolate | Op::Release),
        }
    }
}

#[cfg(test)]
mod tests {
    use common::reason::Reason;

    use super::*;

    fn check(expected: usize, lines: &[(u64, u64, Op, Answer)]) {
        let call = |&(begun, ended, op, answer)| {
            Call::example(Subject::Key(0), op, (begun, ended), answer)
        };
        let calls: Vec<Call> = lines.iter().map(call).collect();
        let seen = super::check(&calls);
        assert_eq!(seen.late.len(), expected, "{:?}", seen.late);
        let refused = |line: &&(u64, u64, Op, Answer)| matches!(line.3, Answer::Refused(_));
        assert_eq!(seen.enforced, lines.iter().filter(refused).count());
    }

    #[test]
    fn a_use_begun_after_the_answer_is_late_unless_it_may_be_allowed_again() {
        let done = Answer::Done(1);
        let disabled = (10, 20, Op::Disable, done);
        check(0, &[disabled, (15, 30, Op::Decrypt(1), done)]);
        check(1, &[disabled, (21, 30, Op::Decrypt(1), done)]);
        check(
            0,
            &[
                disabled,
                (21, 30, Op::Decrypt(1), Answer::Refused(Reason::KeyDisabled)),
            ],
        );
        // Requested before the use was answered: it may have taken effect first.
        check(
            0,
            &[
                disabled,
                (21, 30, Op::Decrypt(1), done),
                (25, 40, Op::Enable, done),
            ],
        );
        check(
            1,
            &[
                disabled,
                (21, 30, Op::Decrypt(1), done),
                (31, 40, Op::Enable, done),
            ],
        );
        // It ended before the key was disabled, and undoes nothing.
        check(
            1,
            &[
                (1, 9, Op::Enable, done),
                disabled,
                (21, 30, Op::Decrypt(1), done),
            ],
        );
        // Nobody knows whether and when it happens.
        let lost = (1, 9, Op::Enable, Answer::Unknown(Reason::Deadline));
        check(0, &[lost, disabled, (21, 30, Op::Decrypt(1), done)]);
        // One version ends without the others, whichever verb uses it.
        let ended = (10, 20, Op::DisableVersion(2), done);
        check(0, &[ended, (21, 30, Op::Verify(1), done)]);
        check(1, &[ended, (21, 30, Op::Verify(2), done)]);
        check(0, &[ended, (21, 30, Op::Mac, done)]);
        check(1, &[ended, (21, 30, Op::Mac, Answer::Done(2))]);
        check(
            1,
            &[
                ended,
                (21, 22, Op::EnableVersion(1), done),
                (31, 40, Op::Decrypt(2), done),
            ],
        );
        // Permission is another matter.
        check(
            1,
            &[
                (1, 9, Op::Forbid, done),
                (11, 12, Op::Enable, done),
                (21, 30, Op::Encrypt, done),
            ],
        );
    }
}
