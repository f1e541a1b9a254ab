//! Reads of orders for plain text, and of who knows that they have ended.

use routes::flow_policy::plain_order_id;

use crate::{Index, Record, RecordId};

impl Index {
    pub fn has_plain_text_order(&self, device_id: &str) -> bool {
        self.policy(&plain_order_id(device_id)).is_some()
    }

    /// The epoch of a device's containment that an edge must have acknowledged to be known to send
    /// no plain text for it. It is 0 if there never was such an order, and unreachable while there
    /// is one.
    pub fn plain_text_end(&self, device_id: &str) -> u64 {
        if self.has_plain_text_order(device_id) {
            return u64::MAX;
        }
        match self.get(&RecordId::PlainTextEnd(device_id.to_owned())) {
            Some(Record::PlainTextEnd(epoch)) => *epoch,
            // One may have ended before such ends were recorded.
            Some(_) | None if self.policy_revision(&plain_order_id(device_id)) > 0 => u64::MAX,
            Some(_) | None => 0,
        }
    }
}
