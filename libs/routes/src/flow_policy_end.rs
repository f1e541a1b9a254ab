//! The end of a policy about flows, which nodes add to its text as a condition. So gateways of
//! every version enforce it, also while they are cut off from the cluster (ADR 0065).

use common::time::{parse_rfc3339, timestamp};
use jiff::Timestamp;

/// The text of one policy, so that it applies only before `ends_ms`.
#[must_use]
pub fn add(policy: &str, ends_ms: u64) -> String {
    let ends = timestamp(ends_ms).unwrap_or(Timestamp::MAX);
    let policy = policy.trim_end().trim_end_matches(';');
    format!("{policy}{BEFORE}{ends:.3}{AFTER}")
}

/// The end that [`add`] has added, if any.
#[must_use]
pub fn read(policy: &str) -> Option<u64> {
    let (_, ends) = policy.strip_suffix(AFTER)?.rsplit_once(BEFORE)?;
    parse_rfc3339(ends)
}

const BEFORE: &str = "\n// Its end:\nwhen { context.now < datetime(\"";
const AFTER: &str = "\") };";
