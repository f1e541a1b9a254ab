//! When a device's certificate is renewed although this host's wall clock says that it is young.
//! Small computers have no clock battery.

use std::time::Duration;

use net::identity::CertificateInfo;

use crate::limits::CERTIFICATE_RETRY_MAX;

/// What is known of a certificate's age without the wall clock. Times are on `CLOCK_BOOTTIME`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Age {
    /// Since when this process uses it.
    pub(super) since: Duration,
    pub(super) origin: Origin,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// The disk; it may have any age.
    Stored,
    Issued,
    /// The KMS, after a core had refused the one before for its dates.
    IssuedAfterRefusal,
}

impl Age {
    /// Whether it is old by the time that has passed here, or by `issued_ms`: the start of this
    /// gateway's own certificate, which the KMS's clock has passed.
    pub(super) fn is_old(self, facts: &CertificateInfo, now: Duration, issued_ms: u64) -> bool {
        let used_ms = u64::try_from(now.saturating_sub(self.since).as_millis()).unwrap_or(u64::MAX);
        let by_kms = if self.origin == Origin::Stored {
            issued_ms
        } else {
            0
        };
        facts.is_due_for_renewal(facts.not_before_ms.saturating_add(used_ms).max(by_kms))
    }

    /// Whether a core's refusal is a reason to renew it. A core with a wrong clock refuses each.
    pub(super) fn may_replace_refused(self, now: Duration) -> bool {
        self.origin != Origin::IssuedAfterRefusal || now >= self.since + CERTIFICATE_RETRY_MAX
    }
}
