//! For how long gateways that cannot reach the KMS serve a device (ADR 0108).

use std::time::Duration;

/// The longest allowance that is a limit, in seconds.
pub const MAX_S: u32 = 86_400;

/// Stands for no limit, in seconds. Programs before 0.5.0 read it as 136 years.
pub const NO_LIMIT_S: u32 = u32::MAX;

/// The offline allowance of a device that is served without a limit.
pub const NO_LIMIT: Duration = Duration::from_secs(NO_LIMIT_S as u64);

/// An allowance as people read and type it: `1h`, or `none`.
#[must_use]
pub fn written(allowance: Duration) -> String {
    if allowance >= NO_LIMIT {
        return "none".to_owned();
    }
    crate::duration::written(allowance, "hm")
}
