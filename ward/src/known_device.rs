//! Suggests the device with the most similar id where the cluster does not know the one typed.

use common::reason::Reason as KmsReason;
use common::text::nearest;
use kms_client::Client;

use crate::error::Failure;

/// Runs `work` for a device. If none has this id, the failure suggests the most similar one.
pub(crate) async fn known<T, E: Into<Failure>>(
    client: &Client,
    id: &str,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, Failure> {
    match work.await {
        Ok(done) => Ok(done),
        Err(error) => Err(with_nearest(client, id, error.into()).await),
    }
}

/// The failure; if it is that none has this id, with the most similar one.
pub(crate) async fn with_nearest(client: &Client, id: &str, failure: Failure) -> Failure {
    let unknown = [KmsReason::DeviceNotFound, KmsReason::InvalidArgument];
    if !unknown.iter().any(|it| failure.reason().is(*it)) {
        return failure;
    }
    match client.list_devices().await {
        Ok(devices) => match nearest(id, devices.iter().map(|device| &*device.id)) {
            Some(meant) => failure.and(format!("did you mean {meant}?")),
            None => failure,
        },
        // Without permission to list devices there is no suggestion.
        Err(_) => failure,
    }
}
