//! The life support that a revocation or a seal cuts off, as questions and answers show it.

use std::time::Duration;

use kms_client::Client;
use kms_client::model::MissingPath;
use serde::Serialize;
use sys::terminal::visible_value;

/// In JSON a list, or null if the cluster did not say.
#[derive(Serialize)]
#[serde(transparent)]
pub(crate) struct CutOff(Option<Vec<PathView>>);

#[derive(Serialize)]
struct PathView {
    device_id: String,
    /// Null for all routes of the device.
    service: Option<String>,
    cause: String,
    message: String,
}

impl CutOff {
    pub(crate) fn new(missing: Option<Vec<MissingPath>>) -> Self {
        let view = |path: MissingPath| PathView {
            device_id: path.device_id,
            service: path.service,
            cause: path.cause,
            message: path.message,
        };
        Self(missing.map(|paths| paths.into_iter().map(view).collect()))
    }

    /// Of a gateway's revocation, or else of a seal. An emergency does not wait for a slow answer.
    pub(crate) async fn preview(client: &Client, gateway_id: Option<&str>) -> Self {
        let preview = Box::pin(client.preview_cut_off(gateway_id));
        match tokio::time::timeout(PREVIEW_WAIT_MAX, preview).await {
            Ok(Ok(missing)) => Self::new(missing),
            Ok(Err(_)) | Err(_) => Self(None),
        }
    }

    /// A line for each route or device.
    pub(crate) fn text(&self) -> String {
        let Some(paths) = &self.0 else {
            return "the cluster did not say whether this cuts off life support\n".to_owned();
        };

        let line = |path: &PathView| {
            let message = visible_value(&path.message);
            format!("this cuts off life support: {message}\n")
        };
        paths.iter().map(line).collect()
    }
}

const PREVIEW_WAIT_MAX: Duration = Duration::from_secs(2);
