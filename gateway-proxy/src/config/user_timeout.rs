//! Checks how long a device or a server may be silent before its connection counts as dead.

use std::time::Duration;

use routes::check::{USER_TIMEOUT_SECONDS_MAX, USER_TIMEOUT_SECONDS_MIN, is_user_timeout};

use super::{ConfigError, meaningless};
use crate::limits::LOCAL_USER_TIMEOUT;

/// What is written, or the usual time.
pub(super) fn checked(field: String, written: Option<u64>) -> Result<Duration, ConfigError> {
    match written {
        None => Ok(LOCAL_USER_TIMEOUT),
        Some(seconds) if is_user_timeout(seconds) => Ok(Duration::from_secs(seconds)),
        Some(seconds) => {
            let message = format!(
                "cannot be {seconds}; write {USER_TIMEOUT_SECONDS_MIN} to \
                 {USER_TIMEOUT_SECONDS_MAX}, or leave it out for {}",
                LOCAL_USER_TIMEOUT.as_secs()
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
        let checked = |written| checked("it".into(), written).ok().map(|it| it.as_secs());
        assert_eq!(checked(None), Some(7_200));
        assert_eq!(checked(Some(10)), Some(10));
        assert_eq!(checked(Some(9)), None);
        assert_eq!(checked(Some(604_801)), None);
    }
}
