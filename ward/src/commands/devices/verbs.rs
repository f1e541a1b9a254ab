//! `ward device …`.

use std::time::Duration;

use common::text::nearest;
use inventory::{Fields, Row, edit};
use kms_client::Client;
use kms_client::model::{Inventory, NewDevice};

use super::known::known;
use super::{
    absence, contain, describe, export, import, list, plaintext, relocate, report, update, vex,
};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::commands::devices::view::DeviceView;
use crate::commands::{DeviceVerb, NewDeviceArguments, backup_wait};
use crate::duration::written;
use crate::error::Failure;
use crate::output::{print, print_change, print_note};

/// Does what was typed after `ward device`.
pub(crate) async fn run(global: &GlobalOptions, verb: DeviceVerb) -> Result<(), Failure> {
    let client = client(global)?;
    let (client, format) = (&client, global.format());
    match verb {
        DeviceVerb::List(arguments) => list::run(client, format, &arguments).await,
        DeviceVerb::Show(device) => describe::run(client, format, &device).await,
        DeviceVerb::Diagnose(device) => describe::diagnose(client, format, &device).await,
        DeviceVerb::Absence(arguments) => absence::run(client, format, &arguments).await,
        DeviceVerb::Import(arguments) => import::run(client, format, &arguments).await,
        DeviceVerb::Export(arguments) => export::run(client, &arguments).await,
        DeviceVerb::Vex(arguments) => vex::run(client, format, &arguments).await,
        DeviceVerb::Reconcile(arguments) => report::run(client, format, &arguments).await,
        DeviceVerb::Contain(arguments) => contain::contain(global, client, arguments).await,
        DeviceVerb::Revoke(arguments) => contain::revoke(global, client, arguments).await,
        DeviceVerb::Retire(arguments) => contain::retire(global, client, arguments).await,
        DeviceVerb::Release(devices) => contain::release(global, client, &devices.ids).await,
        DeviceVerb::Move(arguments) => relocate::run(client, format, &arguments).await,
        DeviceVerb::Add(device) => {
            let id = &device.id;
            let change = format!("{id} is enrolled; `ward route add {id}` connects it");
            print_change(format, &enroll(client, *device).await?, change)
        }
        DeviceVerb::AllowPlaintext(arguments) => {
            let id = arguments.device.id.as_str();
            print(
                format,
                &known(client, id, plaintext::run(client, &arguments)).await?,
            )
        }
        DeviceVerb::Edit(arguments) => {
            let id = arguments.device.id.as_str();
            let device = known(client, id, update::run(client, &arguments)).await?;
            print_change(format, &device, arguments.sentence())
        }
        DeviceVerb::OfflineAllowance(arguments) => {
            let allowance = Duration::from_secs(arguments.seconds.into());
            let id = arguments.device.id.as_str();
            let device = known(client, id, client.set_offline_allowance(id, allowance)).await?;
            let time = written(allowance, "hm");
            let change = format!("{id} is served for {time} by gateways that cannot reach the KMS");
            print_change(format, &DeviceView::from(device), change)
        }
    }
}

/// Enrols a device. Warns if its gateway does not exist yet, since any other one is refused.
async fn enroll(client: &Client, arguments: NewDeviceArguments) -> Result<DeviceView, Failure> {
    let replace_revoked = arguments.replace_revoked;
    let (changes, fields) = (arguments.inventory.changes(), arguments.inventory.fields());
    edit::check(&changes)?;
    let device = new_device(arguments, fields.inventory());
    let device = if replace_revoked {
        client.reenroll_device(&device).await?
    } else {
        client.enroll_device(&device).await?
    };
    if replace_revoked {
        backup_wait::wait_or_warn(client).await
    } else {
        backup_wait::warn_if_failing(client).await
    }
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
    if fields.document(0) != Fields::default().document(0) {
        let updated = edit::update_device(client, &device.id, &changes, None).await;
        let partly = format!(
            "{} is enrolled, without kind, contact and asset number",
            device.id
        );
        updated.map_err(|error| Failure::from(error).of(partly))?;
    }
    let row = Row {
        declared: fields,
        ..Row::default()
    };
    Ok(DeviceView::from(device).with_row(&row))
}

fn new_device(arguments: NewDeviceArguments, inventory: Inventory) -> NewDevice {
    NewDevice {
        id: arguments.id.to_string(),
        inventory,
        gateway: Some(arguments.gateway).filter(|gateway| !gateway.is_empty()),
        offline_allowance: arguments
            .offline_allowance
            .map(|seconds| Duration::from_secs(seconds.into())),
    }
}
