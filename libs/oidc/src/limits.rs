//! Limits and timeouts of the requests to a provider.

use std::time::Duration;

/// One request to the provider.
pub(crate) const PROVIDER_CALL_MAX: Duration = Duration::from_secs(15);

/// One response of the provider.
pub(crate) const PROVIDER_BYTES_MAX: usize = 1 << 20;

/// How far the provider's clock may differ from this host's.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_secs(120);
