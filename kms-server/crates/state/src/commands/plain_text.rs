//! The end of an order for plain text. Plain text passes no core, so containment must know whether
//! an edge has learnt of that end (ADR 0108).

use routes::flow_policy::{PLAIN_ORDER_PREFIX, plain_order_id};

use crate::{ContainLevel, FORMAT_NO_LIMIT, Index, Record, RecordId, Writes};

/// Called for each policy that is deleted or expires.
pub(super) fn record_end(index: &Index, writes: &mut Writes, policy_id: &str) {
    if index.format_version() < FORMAT_NO_LIMIT || !policy_id.starts_with(PLAIN_ORDER_PREFIX) {
        return;
    }
    let mut devices = index.devices("").map(|device| &device.device_id);
    let Some(device_id) = devices.find(|id| plain_order_id(id) == policy_id) else {
        return;
    };

    // Policies expire with any entry, also with one that has changed this containment.
    let at = RecordId::Containment(device_id.clone());
    let written = writes.records().find(|(id, _)| **id == at);
    let mut order = match written {
        Some((_, Record::Containment(order))) => (**order).clone(),
        Some(_) | None => index.containment(device_id),
    };

    let end = Record::PlainTextEnd(order.epoch + 1);
    writes.put(RecordId::PlainTextEnd(device_id.clone()), end);

    // An order that is complete stays so. The edges then confirm the end with the next one.
    if order.level == ContainLevel::None {
        order.epoch += 1;
        order.revision += 1;
        writes.put(at, Record::Containment(Box::new(order)));
    }
}
