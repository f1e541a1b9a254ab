//! The end of a policy about flows, which nodes add to its text as a condition. So gateways of
//! every version enforce it, also while they are cut off from the cluster (ADR 0065).

use jiff::Timestamp;

/// The text of one policy, so that it applies only before `ends_ms`.
#[must_use]
pub fn add(policy: &str, ends_ms: u64) -> String {
    let ends = i64::try_from(ends_ms).ok();
    let ends = ends.and_then(|ms| Timestamp::from_millisecond(ms).ok());
    let ends = ends.unwrap_or(Timestamp::MAX);
    let policy = policy.trim_end().trim_end_matches(';');
    format!("{policy}{BEFORE}{ends:.3}{AFTER}")
}

/// The end that [`add`] has added, if any.
#[must_use]
pub fn read(policy: &str) -> Option<u64> {
    let (_, ends) = policy.strip_suffix(AFTER)?.rsplit_once(BEFORE)?;
    u64::try_from(ends.parse::<Timestamp>().ok()?.as_millisecond()).ok()
}

const BEFORE: &str = "\n// Its end:\nwhen { context.now < datetime(\"";
const AFTER: &str = "\") };";
