//! For how long gateways that cannot reach the KMS serve devices.

use std::time::Duration;

use common::error::Error;
use common::offline_allowance::NO_LIMIT_S;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::Client;
use crate::model::{Device, device_from_wire};

impl Client {
    /// Sets for how long gateways that cannot reach the KMS keep forwarding for a device: whole
    /// seconds, at most 24 hours, or [`NO_OFFLINE_LIMIT`](crate::model::NO_OFFLINE_LIMIT). An
    /// operator verb.
    ///
    /// # Errors
    ///
    /// `DEVICE_NOT_FOUND`, `DEVICE_REVOKED`, `INVALID_ARGUMENT` for a limit beyond 24 hours,
    /// `CONFLICT` for a limit while an order is pending.
    pub async fn set_offline_allowance(
        &self,
        device_id: &str,
        allowance: Duration,
    ) -> Result<Device, Error> {
        let request = admin::SetOfflineAllowanceRequest {
            device_id: device_id.into(),
            offline_allowance_s: whole_seconds(allowance),
            follows_default: false,
            write: None,
        };
        device_from_wire(self.call(request).await?.device)
    }

    /// Lets a device follow the cluster's default offline allowance again. An operator verb.
    ///
    /// # Errors
    ///
    /// As [`Client::set_offline_allowance`].
    pub async fn reset_offline_allowance(&self, device_id: &str) -> Result<Device, Error> {
        let request = admin::SetOfflineAllowanceRequest {
            device_id: device_id.into(),
            offline_allowance_s: NO_LIMIT_S,
            follows_default: true,
            write: None,
        };
        device_from_wire(self.call(request).await?.device)
    }

    /// The offline allowance of devices without one of their own.
    ///
    /// # Errors
    ///
    /// Only those of every verb.
    pub async fn default_offline_allowance(&self) -> Result<Duration, Error> {
        let request = v1::GetClusterStatusRequest {
            addresses_only: true,
            with_security: false,
            delivery: None,
        };
        let seconds = self.call(request).await?.default_offline_allowance_s;
        Ok(Duration::from_secs(
            seconds.unwrap_or(FORMER_DEFAULT_S).into(),
        ))
    }

    /// Sets the offline allowance of all present and future devices without one of their own. An
    /// operator verb.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for a limit beyond 24 hours, `VERSION_NEWER` until all nodes are
    /// upgraded.
    pub async fn set_default_offline_allowance(&self, allowance: Duration) -> Result<(), Error> {
        let request = admin::SetDefaultAllowanceRequest {
            offline_allowance_s: Some(whole_seconds(allowance)),
            write: None,
        };
        self.call(request).await.map(drop)
    }
}

/// What is too long for the message means no limit.
pub(super) fn whole_seconds(time: Duration) -> u32 {
    u32::try_from(time.as_secs()).unwrap_or(NO_LIMIT_S)
}

/// Of nodes before 0.5.0, which report none.
const FORMER_DEFAULT_S: u32 = 3_600;
