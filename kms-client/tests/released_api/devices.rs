//! Devices, their containment and their leases.

use kms_client::Client;
use kms_client::error::Error;
use kms_client::identity::Incarnation;
use kms_client::model::{ContainOrder, Device, GatewayCondition, Inventory, Lease, NewDevice};

use crate::any;

fn inventory_is_made_of(
    vendor: String,
    model: String,
    serial: String,
    software_version: String,
    mac: String,
    location: String,
    owner: String,
    criticality: String,
    data_sensitivity: String,
) -> Inventory {
    Inventory {
        vendor,
        model,
        serial,
        software_version,
        mac,
        location,
        owner,
        criticality,
        data_sensitivity,
    }
}
async fn verbs() {
    let _: Result<Device, Error> = any::<&Client>().reenroll_device(any::<&NewDevice>()).await;
    let _: Result<Device, Error> = any::<&Client>()
        .move_device(any::<&str>(), any::<Option<&str>>())
        .await;
    let _: Result<Device, Error> = any::<&Client>()
        .update_device(any::<&str>(), any::<&Inventory>(), any::<u64>())
        .await;
    let _: Result<Device, Error> = any::<&Client>().retire_device(any::<&str>()).await;
    let _: Result<Lease, Error> = any::<&Client>()
        .renew_lease_with_condition(any::<Option<&GatewayCondition>>())
        .await;
    let _: Result<(), Error> = any::<&Client>()
        .report_orders(any::<&[(String, ContainOrder)]>(), any::<&[Incarnation]>())
        .await;
}
fn case_label() {
    let _: String = kms_client::model::case_label(any::<&str>());
}
fn device() {
    let _: bool = any::<&Device>().is_retired();
}
