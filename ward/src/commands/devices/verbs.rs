//! `ward device …`.

use std::time::Duration;

use kms_client::Client;
use kms_client::model::{Device, Inventory, NewDevice};
use kms_server::nearest::nearest;

use super::known::known;
use super::{contain, inventory, list, plaintext, relocate};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::commands::devices::view::DeviceView;
use crate::commands::{DeviceVerb, NewDeviceArguments};
use crate::error::Failure;
use crate::output::{print, print_note};

/// Does what was typed after `ward device`.
pub(crate) async fn run(global: &GlobalOptions, verb: DeviceVerb) -> Result<(), Failure> {
    let client = client(global)?;
    let device = match verb {
        DeviceVerb::List(arguments) => {
            return list::run(&client, global.format(), &arguments).await;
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
        DeviceVerb::Retire(arguments) => return contain::retire(global, &client, arguments).await,
        DeviceVerb::Release(devices) => {
            return contain::release(global, &client, &devices.ids).await;
        }
        DeviceVerb::AllowPlaintext(arguments) => {
            let id = arguments.device.id.as_str();
            let order = known(&client, id, plaintext::run(&client, &arguments)).await?;
            return print(global.format(), &order);
        }
        DeviceVerb::Enroll(device) => enroll(&client, *device).await?,
        DeviceVerb::Update(arguments) => {
            let id = arguments.device.id.as_str();
            known(&client, id, inventory::update(&client, &arguments)).await?
        }
        DeviceVerb::Move(arguments) => {
            return relocate::run(&client, global.format(), &arguments).await;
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
        inventory: arguments.inventory.applied_to(Inventory::default()),
        gateway: Some(arguments.gateway).filter(|gateway| !gateway.is_empty()),
        offline_allowance: arguments
            .offline_allowance
            .map(|seconds| Duration::from_secs(seconds.into())),
    }
}
