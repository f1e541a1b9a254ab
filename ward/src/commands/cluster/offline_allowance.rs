//! `ward cluster offline-allowance`.

use std::time::Duration;

use clap::Args;
use common::criticality::Criticality;
use common::offline_allowance::{NO_LIMIT, written};
use kms_client::model::{Device, DeviceState};
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;
use crate::offline_allowance::{how_long, read};
use crate::output::{Output, print};
use crate::text::Table;

/// The new default, if any.
#[derive(Args, Debug)]
pub(crate) struct OfflineAllowanceArguments {
    /// 0 to 86400 seconds, a time such as 2h, or none for no limit [default: only show it].
    #[arg(value_name = "TIME", value_parser = read)]
    allowance: Option<Duration>,
}

pub(crate) async fn run(
    global: &GlobalOptions,
    arguments: OfflineAllowanceArguments,
) -> Result<(), Failure> {
    let client = client(global)?;
    let former = client.default_offline_allowance().await?;
    if let Some(allowance) = arguments.allowance {
        client.set_default_offline_allowance(allowance).await?;
    }
    let default = arguments.allowance.unwrap_or(former);

    let devices = client
        .list_devices()
        .await
        .map_err(|error| match arguments.allowance {
            Some(_) => {
                Failure::from(error).of("the default is set, but the devices cannot be listed")
            }
            None => error.into(),
        })?;
    let view = AllowanceView {
        offline_allowance_s: default.as_secs(),
        no_offline_limit: default == NO_LIMIT,
        changed: default != former,
        critical_devices: devices.into_iter().filter_map(limited_critical).collect(),
    };
    print(global.format(), &view)
}

fn limited_critical(device: Device) -> Option<LimitedDevice> {
    let declared = device.inventory.as_ref().map_or("", |it| &it.criticality);
    let criticality = Criticality::of(declared);
    let is_listed = device.state == DeviceState::Active
        && device.has_offline_limit()
        && criticality.is_critical();

    is_listed.then(|| LimitedDevice {
        criticality: criticality.as_str(),
        offline_allowance_s: device.offline_allowance.as_secs(),
        id: device.id,
    })
}

#[derive(Serialize)]
struct AllowanceView {
    /// 4294967295 with `no_offline_limit`.
    offline_allowance_s: u64,
    no_offline_limit: bool,
    changed: bool,
    /// Those of life support or unknown criticality that have a limit.
    critical_devices: Vec<LimitedDevice>,
}

#[derive(Serialize)]
struct LimitedDevice {
    id: String,
    criticality: &'static str,
    offline_allowance_s: u64,
}

impl Output for AllowanceView {
    fn text(&self) -> String {
        let time = how_long(Duration::from_secs(self.offline_allowance_s));
        let mut text =
            format!("by default, gateways that cannot reach the KMS serve devices {time}\n");
        if self.changed {
            text += "a gateway that is cut off now keeps the former allowance until it is back\n";
        }
        if self.critical_devices.is_empty() {
            return text + "no device of life support or unknown criticality has a limit\n";
        }

        let mut table = Table::new(&["DEVICE", "CRITICALITY", "ALLOWANCE"]);
        for device in &self.critical_devices {
            let allowance = written(Duration::from_secs(device.offline_allowance_s));
            table.row([device.id.clone(), device.criticality.to_owned(), allowance]);
        }
        format!(
            "{text}\nwithout the KMS, these are cut off after their allowance, and at once after \
             a gateway's reboot:\n{}\nto lift one: `ward device edit ID --offline-allowance none`\n",
            table.text()
        )
    }
}
