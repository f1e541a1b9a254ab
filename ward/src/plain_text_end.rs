//! Whether the edges know that an order for plain text has ended. Plain text passes no core, so an
//! edge that is cut off from the KMS sends it until the time that the order had named.

use std::time::Duration;

use common::text::series;
use common::time::rfc3339_or_unknown;
use kms_client::Client;
use kms_client::model::{ContainLevel, ContainmentReport};
use routes::flow_policy::{PLAIN_ORDER_PREFIX, plain_order_id};
use serde::Serialize;

use crate::time::shown_again;

/// An order for plain text, as read before it is ended. What cannot be read prevents no end.
pub(crate) struct PlainTextOrder {
    device_id: String,
    ends_ms: Option<u64>,
    /// Of the device's containment.
    epoch: Option<u64>,
}

/// How far the end of an order is carried out.
#[derive(Serialize)]
pub(crate) struct PlainTextEnd {
    /// Whether no edge can send plain text any more; null if the cluster cannot say.
    pub(crate) complete: Option<bool>,
    /// The gateways that have not confirmed it.
    pub(crate) pending: Vec<String>,
    /// When the order would have ended; null if the end is complete, or that time is not known.
    may_continue_until: Option<String>,
}

impl PlainTextOrder {
    pub(crate) async fn of_device(client: &Client, device_id: &str) -> Self {
        let policy_id = plain_order_id(device_id);
        let (policy, report) = futures::join!(
            Box::pin(client.describe_policy(&policy_id)),
            Box::pin(client.describe_containment(device_id, Duration::ZERO))
        );

        Self {
            device_id: device_id.to_owned(),
            ends_ms: policy.ok().and_then(|policy| policy.ends_ms),
            epoch: report.ok().map(|report| report.device.containment.epoch),
        }
    }

    /// `None` for any other policy.
    pub(crate) async fn of_policy(client: &Client, policy_id: &str) -> Option<Self> {
        let shortened_id = policy_id.strip_prefix(PLAIN_ORDER_PREFIX)?;

        let devices = client.list_devices().await.unwrap_or_default();
        let mut ids = devices.iter().map(|device| device.id.as_str());
        let device_id = ids.find(|id| plain_order_id(id) == policy_id);
        Some(Self::of_device(client, device_id.unwrap_or(shortened_id)).await)
    }

    pub(crate) fn device_id(&self) -> &str {
        &self.device_id
    }

    /// Waits at most so long for the edges to confirm that the order was deleted.
    pub(crate) async fn wait_for_end(&self, client: &Client, timeout: Duration) -> PlainTextEnd {
        let deadline = sys::clock::monotonic() + timeout;
        loop {
            let left = deadline.saturating_duration_since(sys::clock::monotonic());
            let report = Box::pin(client.describe_containment(&self.device_id, left)).await;

            let end = self.end(report.ok().as_ref());
            if end.pending.is_empty() || left.is_zero() {
                return end;
            }
        }
    }

    fn end(&self, report: Option<&ContainmentReport>) -> PlainTextEnd {
        let report = report.filter(|report| self.is_end_tracked_by(report));
        let complete = report.map(ContainmentReport::is_complete);
        let ends_ms = self.ends_ms.filter(|_| complete != Some(true));

        PlainTextEnd {
            complete,
            pending: report.map(pending_ids).unwrap_or_default(),
            may_continue_until: ends_ms.map(rfc3339_or_unknown),
        }
    }

    fn is_end_tracked_by(&self, report: &ContainmentReport) -> bool {
        let order = &report.device.containment;
        match order.level {
            // Nodes before 0.5.0 raise no epoch for the end.
            ContainLevel::None => {
                !report.is_complete() || self.epoch.is_some_and(|epoch| epoch < order.epoch)
            }
            // The edges confirm the end only with the device's next order.
            ContainLevel::Observe | ContainLevel::Restrict => false,
            ContainLevel::Isolate | ContainLevel::Revoke => true,
        }
    }
}

impl PlainTextEnd {
    pub(crate) fn sentence(&self, device_id: &str) -> String {
        let until = self.may_continue_until.as_deref();
        let until = until.map_or_else(|| ORIGINAL_END.to_owned(), shown_again);

        match self.complete {
            Some(true) => format!("connections of {device_id} go in plain text no longer"),
            Some(false) => pending_sentence(device_id, &self.pending, &until),
            None => format!(
                "the order is ended, but that is NOT confirmed: an edge that is cut off from the \
                 KMS can send plain text of {device_id} until {until}; see `ward gateway status` \
                 on its host"
            ),
        }
    }
}

/// For a device without a containment order, whose report waits for nothing but such an end.
pub(crate) fn pending_warning(report: &ContainmentReport) -> Option<String> {
    let is_pending = report.device.containment.level == ContainLevel::None && !report.is_complete();
    is_pending.then(|| pending_sentence(&report.device.id, &pending_ids(report), ORIGINAL_END))
}

fn pending_ids(report: &ContainmentReport) -> Vec<String> {
    let pending = report.pending.iter();
    pending.map(|gateway| gateway.gateway_id.clone()).collect()
}

fn pending_sentence(device_id: &str, edges: &[String], until: &str) -> String {
    format!(
        "the end of plain text is PENDING at {}: connections of {device_id} can go in plain text \
         there until {until}. Restore its link to the KMS, or run `ward gateway isolate \
         {device_id}` on its host, which cuts the device off",
        series(edges, "and")
    )
}

/// Edges that reach the KMS confirm within this time.
pub(crate) const CONFIRMATION_WAIT: Duration = Duration::from_secs(3);

const ORIGINAL_END: &str = "the order's own end, at most 24 hours after it was given";
