//! Values of the orders that were given on the hosts of gateways.

use common::local_order::{LocalOrder, LocalOrderKind, OrderChange};

use super::text;
use crate::state::commands::RecordLocalOrders;

pub(super) fn report() -> RecordLocalOrders {
    let change = |id| OrderChange {
        id,
        time_ms: 3,
        by: text("by"),
    };
    let isolation = LocalOrder {
        kind: LocalOrderKind::IsolateDevice,
        target: text("mon-1"),
        began: change(1),
        ended: Some(change(2)),
    };
    let refusal = LocalOrder {
        kind: LocalOrderKind::RefuseEdge,
        target: text("edge"),
        began: change(4),
        ended: None,
    };

    RecordLocalOrders {
        gateway_id: text("core"),
        orders: vec![isolation, refusal],
        known_digest: 5,
    }
}
