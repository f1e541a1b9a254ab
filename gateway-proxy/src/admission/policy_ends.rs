//! When temporary policies end, on the boot clock. A wall clock that is behind, or is set back,
//! neither lengthens nor revives them.

use std::sync::Arc;
use std::time::Duration;

use routes::flow_policy_end;
use serde::{Deserialize, Serialize};

use super::lease::nanoseconds;

/// The ends of some policies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(transparent)]
pub struct PolicyEnds(Vec<PolicyEnd>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct PolicyEnd {
    /// As the policy says it, in milliseconds since 1970-01-01 UTC.
    ends_ms: u64,
    /// When that time comes on `CLOCK_BOOTTIME`.
    boottime_ns: u64,
}

impl PolicyEnds {
    /// The ends of the policies in `texts`, if it was `now_ms` at `boottime`. One that is before
    /// `now_ms` is left out: the clock that says so may be ahead.
    pub fn of(texts: &[String], now_ms: u64, boottime: Duration) -> Self {
        let ends = texts.iter().filter_map(|text| {
            let ends_ms = flow_policy_end::read(text)?;
            let remaining = Duration::from_millis(ends_ms.checked_sub(now_ms)?);
            Some(PolicyEnd {
                ends_ms,
                boottime_ns: nanoseconds(boottime.saturating_add(remaining)),
            })
        });
        Self(ends.collect())
    }

    /// The ends of the policies in `texts`, each from the first of the `sources` that has it.
    pub(super) fn first_known(texts: &[String], sources: [&Self; 3]) -> Self {
        let known = || sources.into_iter().flat_map(|source| &source.0);
        let ends_ms = texts.iter().filter_map(|text| flow_policy_end::read(text));
        let ends = ends_ms.filter_map(|ms| known().find(|end| end.ends_ms == ms));
        Self(ends.copied().collect())
    }

    /// The latest end that has come; 0 if none has.
    pub(super) fn passed_ms(&self, boottime: Duration) -> u64 {
        let now_ns = nanoseconds(boottime);
        let passed = self.0.iter().filter(|end| end.boottime_ns <= now_ns);
        passed.map(|end| end.ends_ms).max().unwrap_or(0)
    }

    /// The policies in `texts` whose end has not come.
    pub(super) fn without_ended(&self, texts: &[String], boottime: Duration) -> Arc<[String]> {
        let passed_ms = self.passed_ms(boottime);
        let is_in_force =
            |text: &&String| flow_policy_end::read(text).is_none_or(|ms| ms > passed_ms);
        texts.iter().filter(is_in_force).cloned().collect()
    }

    /// The latest times at which they come after a reboot, if the machine ran until `uptime`.
    pub(super) fn after_reboot(&mut self, uptime: Duration) {
        for end in &mut self.0 {
            end.boottime_ns = end.boottime_ns.saturating_sub(nanoseconds(uptime));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PERMIT: &str = "permit (principal, action, resource);";

    #[test]
    fn ends_come_by_the_boot_clock() {
        let texts = [4_000, 7_000, 9_000].map(|ends_ms| flow_policy_end::add(PERMIT, ends_ms));
        let ends = PolicyEnds::of(&texts, 5_000, Duration::from_secs(100));

        let passed = [101, 102, 104].map(|seconds| ends.passed_ms(Duration::from_secs(seconds)));
        assert_eq!(passed, [0, 7_000, 9_000]);
    }

    #[test]
    fn a_new_policy_revives_no_other_after_the_clock_was_set_back() {
        let texts = [7_000, 90_000].map(|ends_ms| flow_policy_end::add(PERMIT, ends_ms));
        let first = PolicyEnds::of(&texts[..1], 5_000, Duration::from_secs(100));

        let later = Duration::from_secs(110);
        let by_wall_clock = PolicyEnds::of(&texts, 1_000, later);
        let both =
            PolicyEnds::first_known(&texts, [&PolicyEnds::default(), &first, &by_wall_clock]);

        assert_eq!(both.passed_ms(later), 7_000);
    }
}
