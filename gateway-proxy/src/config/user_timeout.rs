//! Checks how long a device or a server may be silent before its connection counts as dead.

use std::time::Duration;

use routes::check::{USER_TIMEOUT_SECONDS_MAX, USER_TIMEOUT_SECONDS_MIN, is_user_timeout};

use super::{ConfigError, meaningless};
use crate::limits::{LIFE_SUPPORT_TIMEOUT, LOCAL_USER_TIMEOUT};

/// What is written. Without that, the time depends on the device's criticality.
pub(super) fn checked(
    field: String,
    written: Option<u64>,
) -> Result<Option<Duration>, ConfigError> {
    match written {
        None => Ok(None),
        Some(seconds) if is_user_timeout(seconds) => Ok(Some(Duration::from_secs(seconds))),
        Some(seconds) => {
            let message = format!(
                "cannot be {seconds}; write {USER_TIMEOUT_SECONDS_MIN} to \
                 {USER_TIMEOUT_SECONDS_MAX}, or leave it out for {}, and {} for life support",
                LOCAL_USER_TIMEOUT.as_secs(),
                LIFE_SUPPORT_TIMEOUT.as_secs()
            );
            meaningless(field, message)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_that_no_connection_could_keep_is_refused() {
        let checked = |written| checked("it".into(), written).ok();
        assert_eq!(checked(None), Some(None));
        assert_eq!(checked(Some(10)), Some(Some(Duration::from_secs(10))));
        assert_eq!(checked(Some(9)), None);
        assert_eq!(checked(Some(604_801)), None);
    }
}
