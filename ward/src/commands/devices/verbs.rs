//! `ward device …`.

use std::time::Duration;

use kms_client::Client;
use kms_client::model::{Device, Inventory, NewDevice};
use kms_server::nearest::nearest;
use serde::Serialize;

use super::known::known;
use super::{contain, plaintext};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::commands::devices::view::DeviceView;
use crate::commands::{DeviceVerb, NewDeviceArguments};
use crate::error::Failure;
use crate::output::{Output, print, print_note};
use crate::text::Table;

/// Does what was typed after `ward device`.
pub(crate) async fn run(global: &GlobalOptions, verb: DeviceVerb) -> Result<(), Failure> {
    let client = client(global)?;
    let device = match verb {
        DeviceVerb::List => {
            let (devices, plain) = (
                client.list_devices().await?,
                plaintext::orders(&client).await,
            );
            let view = |device| DeviceView::from(device).in_plain(plain.as_ref());
            let devices = DeviceList(devices.into_iter().map(view).collect());
            return print(global.format(), &devices);
        }
        DeviceVerb::Describe(device) => {
            let id = device.id.as_str();
            let report = known(&client, id, contain::describe(&client, id)).await?;
            let report = report.in_plain(plaintext::orders(&client).await.as_ref());
            return print(global.format(), &report);
        }
        DeviceVerb::Contain(arguments) => {
            return contain::contain(global, &client, arguments).await;
        }
        DeviceVerb::Revoke(arguments) => return contain::revoke(global, &client, arguments).await,
        DeviceVerb::Release(devices) => {
            return contain::release(global, &client, &devices.ids).await;
        }
        DeviceVerb::AllowPlaintext(arguments) => {
            let id = arguments.device.id.as_str();
            let order = known(&client, id, plaintext::run(&client, &arguments)).await?;
            return print(global.format(), &order);
        }
        DeviceVerb::Enroll(device) => enroll(&client, *device).await?,
        DeviceVerb::Move(arguments) => {
            let gateway = Some(arguments.gateway.as_str()).filter(|gateway| !gateway.is_empty());
            let id = arguments.device.id.as_str();
            known(&client, id, client.move_device(id, gateway)).await?
        }
        DeviceVerb::OfflineAllowance(arguments) => {
            let allowance = Duration::from_secs(arguments.seconds.into());
            let id = arguments.device.id.as_str();
            known(&client, id, client.set_offline_allowance(id, allowance)).await?
        }
    };
    print(global.format(), &DeviceView::from(device))
}

/// Enrols a device. Warns if its gateway does not exist yet, since any other one is refused.
async fn enroll(client: &Client, arguments: NewDeviceArguments) -> Result<Device, Failure> {
    let replace_revoked = arguments.replace_revoked;
    let device = new_device(arguments);
    let device = match replace_revoked {
        true => client.reenroll_device(&device).await?,
        false => client.enroll_device(&device).await?,
    };
    if let Some(gateway) = &device.gateway
        && let Ok(status) = client.cluster_status().await
    {
        let known: Vec<_> = status.gateways.iter().map(|gateway| &*gateway.id).collect();
        if !known.contains(&&**gateway) {
            let meant = nearest(gateway, known).map(|id| format!("; did you mean {id}?"));
            print_note(format_args!(
                "no gateway {gateway} is known, and no other one serves {}{}",
                device.id,
                meant.unwrap_or_default()
            ));
        }
    }
    Ok(device)
}

fn new_device(arguments: NewDeviceArguments) -> NewDevice {
    NewDevice {
        id: arguments.id.to_string(),
        inventory: Inventory {
            vendor: arguments.vendor,
            model: arguments.model,
            serial: arguments.serial,
            software_version: arguments.software_version,
            mac: arguments.mac,
            location: arguments.location,
            owner: arguments.owner,
            criticality: arguments.criticality,
            data_sensitivity: arguments.data_sensitivity,
        },
        gateway: Some(arguments.gateway).filter(|gateway| !gateway.is_empty()),
        offline_allowance: arguments
            .offline_allowance
            .map(|seconds| Duration::from_secs(seconds.into())),
    }
}

/// Devices, as shown: one JSON array.
#[derive(Serialize)]
#[serde(transparent)]
struct DeviceList(Vec<DeviceView>);

impl Output for DeviceList {
    fn text(&self) -> String {
        let mut table = Table::new(&[
            "DEVICE",
            "STATE",
            "CONTAINED",
            "PLAIN UNTIL",
            "VENDOR",
            "MODEL",
            "GATEWAY",
            "ENROLLED",
        ]);
        for device in &self.0 {
            let known = |field: fn(&Inventory) -> &String| {
                device
                    .inventory
                    .as_ref()
                    .map(field)
                    .cloned()
                    .unwrap_or_default()
            };
            table.row([
                device.device_id.clone(),
                device.state.to_owned(),
                device.containment.level.to_string(),
                device
                    .plain_until
                    .clone()
                    .unwrap_or_else(|| "not known".to_owned()),
                known(|inventory| &inventory.vendor),
                known(|inventory| &inventory.model),
                device.gateway.clone(),
                device.enrolled.clone(),
            ]);
        }
        table.text()
    }
}
