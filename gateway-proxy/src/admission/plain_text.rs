//! Lists the orders for plain text among the policies, for the status. It decides no flow.

use routes::flow_policy::{CONNECT_PLAIN, is_ending_permit};
use routes::flow_policy_end;
use serde::{Deserialize, Serialize};

use super::DeviceTable;

#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct PlainTextOrder {
    pub device: String,
    /// In milliseconds since 1970-01-01 UTC; `None` if the policy's text does not say.
    pub ends_ms: Option<u64>,
}

impl DeviceTable {
    /// Those that have not ended, by either clock.
    pub(crate) fn plain_text_orders(&self) -> Vec<PlainTextOrder> {
        let (texts, ends) = self.0.authorizer.texts_and_ends();
        let texts = ends.without_ended(&texts.unwrap_or_default(), sys::clock::boottime());

        let now_ms = sys::clock::wall_ms();
        let orders = texts.iter().filter_map(|text| read_order(text));
        orders
            .filter(|order| order.ends_ms.is_none_or(|ends_ms| now_ms < ends_ms))
            .collect()
    }
}

/// Nodes accept a permit for plain text only with one device as its principal.
fn read_order(text: &str) -> Option<PlainTextOrder> {
    if !text.contains(&format!("::\"{CONNECT_PLAIN}\"")) || !is_ending_permit(text) {
        return None;
    }

    let (_, rest) = text.split_once("Device::\"")?;
    let (device, _) = rest.split_once('"')?;
    Some(PlainTextOrder {
        device: device.to_owned(),
        ends_ms: flow_policy_end::read(text),
    })
}
