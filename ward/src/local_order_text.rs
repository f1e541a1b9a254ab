//! How the orders of a gateway's own host are shown, by gateway, cluster and device.

use common::local_order::LocalOrder;

use crate::time::shown;

/// One sentence, with the command that ends the order.
pub(crate) fn sentence(gateway: &str, order: &LocalOrder) -> String {
    format!(
        "LOCAL ORDER at {gateway}: {} since {} by {}; `{}` on that host ends it",
        order.effect(),
        shown(order.began.time_ms),
        order.began.by,
        order.end_command()
    )
}

pub(crate) fn lines(gateway: &str, orders: &[LocalOrder]) -> String {
    let line = |order: &LocalOrder| sentence(gateway, order) + "\n";
    orders.iter().map(line).collect()
}
