//! The criticality that a device's inventory declares.
//!
//! A device gets its class by what was observed, which nodes do not know. So one that has its
//! criticality only through a class counts as unknown here, and thereby as critical.

use common::criticality::Criticality;
use prost::Message;
use ward_proto::v1::Inventory;

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::state::{DeviceRecord, RecordPath};

/// Unknown also if the inventory does not open: orders must not wait for its repair.
pub(crate) fn of(node: &NodeContext, device: &DeviceRecord) -> Criticality {
    Criticality::of(&declared(node, device).unwrap_or_default())
}

/// The field as it was typed.
///
/// # Errors
/// When the stored inventory does not open.
pub(crate) fn declared(node: &NodeContext, device: &DeviceRecord) -> Result<String, ApiError> {
    let path = RecordPath::device(&device.device_id, device.key_id);
    let text = node.crypto.open_record(&path, &device.sealed)?;
    let inventory = Inventory::decode(text.expose());
    Ok(inventory.map(|it| it.criticality).unwrap_or_default())
}
