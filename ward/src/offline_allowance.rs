//! Offline allowances as they are typed.

use std::time::Duration;

use common::error::Error;
use common::offline_allowance::{MAX_S, NO_LIMIT, NO_LIMIT_S};
use kms_client::Client;
use kms_client::model::Device;

use crate::duration;

/// The offline allowance of one device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DeviceAllowance {
    /// It follows the cluster's.
    Default,
    Own(Duration),
}

impl DeviceAllowance {
    pub(crate) fn read(text: &str) -> Result<Self, &'static str> {
        if text == "default" {
            return Ok(Self::Default);
        }
        let advice = "write 0 to 86400 seconds, a time such as 2h, none for no limit, or default";
        read(text).map(Self::Own).map_err(|_| advice)
    }

    pub(crate) fn own(self) -> Option<Duration> {
        match self {
            Self::Default => None,
            Self::Own(allowance) => Some(allowance),
        }
    }

    pub(crate) async fn set(self, client: &Client, device_id: &str) -> Result<Device, Error> {
        match self {
            Self::Default => client.reset_offline_allowance(device_id).await,
            Self::Own(allowance) => client.set_offline_allowance(device_id, allowance).await,
        }
    }
}

/// Reads a limit, or `none`. The number that JSON shows for no limit is read as that too.
pub(crate) fn read(text: &str) -> Result<Duration, &'static str> {
    let allowance = match text.parse::<u32>() {
        Ok(seconds @ (0..=MAX_S | NO_LIMIT_S)) => Some(Duration::from_secs(seconds.into())),
        Ok(_) => None,
        Err(_) if text == "none" => Some(NO_LIMIT),
        Err(_) => duration::read(text, "smhd", Duration::from_secs(MAX_S.into())),
    };
    allowance.ok_or("write 0 to 86400 seconds, a time such as 2h, or none for no limit")
}

/// Completes "… is served": `for 1h`, or `without a limit`.
pub(crate) fn how_long(allowance: Duration) -> String {
    if allowance >= NO_LIMIT {
        return "without a limit".to_owned();
    }
    format!("for {}", common::offline_allowance::written(allowance))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_number_but_that_of_json_means_no_limit() {
        assert_eq!(read("0"), Ok(Duration::ZERO));
        assert_eq!(read("2h"), read("7200"));
        assert_eq!([read("none"), read("4294967295")], [Ok(NO_LIMIT); 2]);

        for mistyped in ["86401", "2d", "-1", "", "4294967294", "never", "default"] {
            assert!(read(mistyped).is_err(), "{mistyped}");
        }
    }
}
