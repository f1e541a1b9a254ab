//! What Ward knows about whether something works: good, bad or unknown (ADR 0071).
//!
//! Commands, pages and metrics derive their good news from a [`Status`]. It has no default, and
//! [`Status::observed`] is the only function that makes a good one.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::time::rounded;

/// Whether something works, and how that is known.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "snake_case")]
#[must_use]
pub enum Status {
    /// It was seen to work, recently enough.
    Good(Evidence),
    /// It was seen to fail.
    Bad {
        cause: String,
        /// What to do about it.
        remedy: String,
    },
    Unknown {
        /// The evidence that is missing.
        missing: String,
    },
}

/// An observation that was recent enough. Only [`Status::observed`] makes one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    #[serde(rename = "evidence")]
    seen: String,
    age_ms: u64,
}

impl Status {
    /// Good if `seen`, a clause such as "the server accepted a message", happened at most `age_max`
    /// ago. Unknown if it is older, or if `age` is `None` because it never happened.
    pub fn observed(seen: impl Into<String>, age: Option<Duration>, age_max: Duration) -> Self {
        let seen = seen.into();
        match age {
            Some(age) if age <= age_max => Self::Good(Evidence {
                seen,
                age_ms: age.as_millis().try_into().unwrap_or(u64::MAX),
            }),
            Some(age) => Self::unknown(format!("{seen} {} ago, and not since", rounded(age))),
            None => Self::unknown(format!("nothing shows that {seen}")),
        }
    }

    /// Good, for what the caller has itself just seen, such as the answer to its request.
    pub fn observed_now(seen: impl Into<String>) -> Self {
        Self::observed(seen, Some(Duration::ZERO), Duration::ZERO)
    }

    /// The result of checking `count` things just now: bad with a `fault`, which includes its
    /// remedy, and unknown, as `missing` says, if there was nothing to check.
    pub fn checked(count: u64, fault: Option<String>, missing: impl Into<String>) -> Self {
        match fault {
            Some(fault) => Self::bad(fault, ""),
            None if count == 0 => Self::unknown(missing),
            None => Self::observed_now(format!("{count} passed the check")),
        }
    }

    pub fn bad(cause: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self::Bad {
            cause: cause.into(),
            remedy: remedy.into(),
        }
    }

    /// Neither success nor failure was seen.
    pub fn unknown(missing: impl Into<String>) -> Self {
        Self::Unknown {
            missing: missing.into(),
        }
    }

    /// The status of a whole: its first bad part, else its first unknown part, else its oldest
    /// evidence. `None` without parts, which is no good news.
    pub fn worst(parts: impl IntoIterator<Item = Self>) -> Option<Self> {
        parts.into_iter().min_by_key(|part| match part {
            Self::Bad { .. } => (0, 0),
            Self::Unknown { .. } => (1, 0),
            Self::Good(evidence) => (2, u64::MAX - evidence.age_ms),
        })
    }

    /// Whether there is recent evidence that it works.
    #[must_use]
    pub fn is_good(&self) -> bool {
        matches!(self, Self::Good(_))
    }

    /// Whether it was seen to fail.
    #[must_use]
    pub fn is_bad(&self) -> bool {
        matches!(self, Self::Bad { .. })
    }
}

impl Evidence {
    #[must_use]
    pub fn seen(&self) -> &str {
        &self.seen
    }

    /// How old the observation was when the status was made.
    #[must_use]
    pub fn age(&self) -> Duration {
        Duration::from_millis(self.age_ms)
    }
}

impl fmt::Display for Status {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Good(evidence) if evidence.age_ms == 0 => out.write_str(&evidence.seen),
            Self::Good(evidence) => {
                write!(out, "{} {} ago", evidence.seen, rounded(evidence.age()))
            }
            Self::Bad { cause, remedy } if remedy.is_empty() => out.write_str(cause),
            Self::Bad { cause, remedy } => write!(out, "{cause}; {remedy}"),
            Self::Unknown { missing } => out.write_str(missing),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::{HOUR_MS, age_of};

    const NOW_MS: u64 = 1_800_000_000_000;

    fn answered_at(time_ms: u64) -> Status {
        let age = age_of(time_ms, NOW_MS);
        Status::observed("it answered", age, Duration::from_secs(60))
    }

    #[test]
    fn only_a_recent_observation_is_good() {
        assert!(answered_at(NOW_MS - 60_000).is_good());
        let old = Status::unknown("it answered 61 s ago, and not since");
        assert_eq!(answered_at(NOW_MS - 61_000), old);
        let never = Status::unknown("nothing shows that it answered");
        assert_eq!(answered_at(0), never);
        assert_eq!(answered_at(NOW_MS + HOUR_MS), never);
    }

    #[test]
    fn a_check_of_nothing_is_not_good() {
        assert!(Status::checked(1, None, "empty").is_good());
        assert_eq!(Status::checked(0, None, "empty"), Status::unknown("empty"));
        assert!(Status::checked(1, Some("torn".into()), "empty").is_bad());
    }

    #[test]
    fn a_whole_is_as_good_as_its_worst_part() {
        let parts = [
            answered_at(NOW_MS),
            answered_at(NOW_MS - 5_000),
            Status::unknown("no report"),
            Status::bad("it is off", "start it"),
        ];
        assert_eq!(Status::worst([]), None);
        for (last, part) in parts.iter().enumerate() {
            assert_eq!(Status::worst(parts[..=last].to_vec()).as_ref(), Some(part));
        }
    }
}
