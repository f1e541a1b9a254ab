//! How the orders of a gateway's own host are shown, by gateway, cluster and device.

use std::time::Duration;

use common::local_order::LocalOrder;
use kms_client::Client;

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

/// A warning for each order that a new host of this gateway would lack. An emergency does not wait
/// for a slow answer.
pub(crate) async fn replacement_warnings(client: &Client, gateway: &str) -> Vec<String> {
    let report = tokio::time::timeout(REPORT_WAIT_MAX, Box::pin(client.cluster_report())).await;
    let Ok(Ok(report)) = report else {
        return Vec::new();
    };

    let warning = |order: &LocalOrder| {
        format!(
            "warning: {} by a local order on the present host of {gateway}, which a new \
             host lacks; give that order again there, or in the cluster",
            order.effect()
        )
    };
    let orders = report.local_orders.get(gateway).into_iter().flatten();
    orders.map(warning).collect()
}

const REPORT_WAIT_MAX: Duration = Duration::from_secs(2);
