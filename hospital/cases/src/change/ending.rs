//! The orders that name a case when it is closed.

use std::collections::BTreeMap;

use common::error::Error;
use inventory::containment::at_once;
use kms_client::Client;
use kms_client::model::{ContainLevel, Containment};
use serde::Serialize;

use crate::case::Case;
use crate::orders::lower;

#[derive(Debug, Clone, Default, Serialize)]
pub struct FinalOrders {
    /// The devices that a drill no longer observes.
    pub ended: Vec<String>,
    /// The level of each device whose order still names the case.
    pub remaining: BTreeMap<String, &'static str>,
    /// Why the end of a drill's order is not confirmed, by device id.
    pub failed: BTreeMap<String, String>,
}

/// Ends the `observe` orders of a closed drill, and no others.
pub async fn final_orders(client: &Client, case: &Case) -> Result<FinalOrders, Error> {
    let orders = orders(client, &case.id).await?;
    let mut result = FinalOrders::default();
    let mut calls = Vec::new();
    for (id, order) in &orders {
        if case.is_drill && case.is_closed() && order.level == ContainLevel::Observe {
            let call = Box::pin(lower(client, id, order, ContainLevel::None));
            calls.push(async move { (id.clone(), call.await) });
        } else {
            result.remaining.insert(id.clone(), order.level.as_str());
        }
    }
    for (id, answer) in at_once(calls).await {
        if let Err(error) = answer {
            result.failed.insert(id, error.to_string());
        } else {
            result.ended.push(id);
        }
    }
    Ok(result)
}

/// The orders in force that name the case, by device id.
pub(super) async fn orders(
    client: &Client,
    id: &str,
) -> Result<BTreeMap<String, Containment>, Error> {
    let mut devices = client.list_devices().await?;
    devices.retain(|it| it.containment.case_id == id && it.containment.level != ContainLevel::None);
    Ok(devices
        .into_iter()
        .map(|it| (it.id, it.containment))
        .collect())
}
