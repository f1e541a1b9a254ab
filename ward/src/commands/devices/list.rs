//! `ward device list`.

use std::collections::BTreeSet;

use clap::{Args, ValueEnum};
use common::route::Route;
use kms_client::Client;
use kms_client::model::{ContainLevel, Device, DeviceState, Inventory};
use serde::Serialize;

use super::plaintext;
use super::view::{DeviceView, state_text};
use crate::commands::routes::values;
use crate::error::Failure;
use crate::listing::{self, count_line, is_in_location};
use crate::output::{Format, Output, print, print_note};
use crate::text::{Table, counted};
use crate::time::local;

/// Which devices, in which order.
#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    /// Only those whose location has this part, such as ICU-2.
    #[arg(long, value_name = "TEXT")]
    location: Option<String>,
    /// Only those in this state.
    #[arg(long, value_name = "STATE", value_enum)]
    state: Option<State>,
    /// Only those that have a route with this protocol in the cluster.
    #[arg(long, value_name = "PROTOCOL", value_parser = values::protocol)]
    protocol: Option<String>,
    /// Only those that are assigned to this edge gateway, or have a route at it.
    #[arg(long, visible_alias = "edge", value_name = "EDGE", value_parser = values::name)]
    gateway: Option<String>,
    /// Sort by this column.
    #[arg(long, value_name = "COLUMN", value_enum)]
    sort: Option<Order>,
    /// Reverse the order.
    #[arg(long)]
    reverse: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum State {
    /// Neither revoked nor retired.
    Active,
    /// Observed, restricted or isolated.
    Contained,
    /// Revoked, but not retired.
    Revoked,
    /// Taken out of service.
    Retired,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Order {
    #[value(alias = "id")]
    Device,
    State,
    Vendor,
    Model,
    Gateway,
    Enrolled,
    Location,
}

/// Prints the devices that match.
pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &ListArguments,
) -> Result<(), Failure> {
    let (devices, plain, routes) = futures::join!(
        client.list_devices(),
        plaintext::orders(client),
        routes(client, arguments)
    );
    let (mut devices, routes) = (devices?, routes?);
    let all = devices.len();
    arguments.filter(&mut devices, &routes);
    let key = arguments.sort.map(|order| move |it: &Device| order.key(it));
    listing::sort(&mut devices, key, arguments.reverse);
    let view = |device| DeviceView::from(device).in_plain(plain.as_ref());
    let devices = devices.into_iter().map(view).collect();
    print(format, &DeviceList { devices, all })
}

/// The routes, where a filter needs them.
async fn routes(client: &Client, arguments: &ListArguments) -> Result<Vec<Route>, Failure> {
    if arguments.protocol.is_none() && arguments.gateway.is_none() {
        return Ok(Vec::new());
    }
    let routes = client.list_routes(None).await?.routes;
    Ok(routes.into_iter().map(|(route, _)| route).collect())
}

impl ListArguments {
    fn filter(&self, devices: &mut Vec<Device>, routes: &[Route]) {
        let with_route = |matches: &dyn Fn(&Route) -> bool| -> BTreeSet<&str> {
            let routes = routes.iter().filter(|route| matches(route));
            routes.map(|route| &*route.device).collect()
        };
        if let Some(part) = &self.location {
            devices.retain(|it| is_in_location(inventory(it, |it| &it.location), part));
        }
        if let Some(state) = self.state {
            devices.retain(|device| state.includes(device));
        }
        if let Some(gateway) = &self.gateway {
            let there = with_route(&|route| route.edge == *gateway);
            devices.retain(|it| it.gateway.as_ref() == Some(gateway) || there.contains(&*it.id));
        }
        if let Some(protocol) = &self.protocol {
            let known = with_route(&|_| true);
            let active = devices.iter().filter(|it| it.state == DeviceState::Active);
            if let count @ 1.. = active.filter(|it| !known.contains(&*it.id)).count() {
                print_note(format_args!(
                    "left out: {} without a route in the cluster, whose protocol is not known",
                    counted(count as u64, "device")
                ));
            }
            let speaking = with_route(&|route| route.protocol == *protocol);
            devices.retain(|device| speaking.contains(&*device.id));
        }
    }
}

impl State {
    fn includes(self, device: &Device) -> bool {
        let is_active = device.state == DeviceState::Active;
        match self {
            Self::Active => is_active,
            Self::Contained => is_active && device.containment.level != ContainLevel::None,
            Self::Revoked => !is_active && !device.is_retired(),
            Self::Retired => device.is_retired(),
        }
    }
}

impl Order {
    fn key(self, device: &Device) -> String {
        match self {
            Self::Device => device.id.clone(),
            Self::State => format!("{} {}", state_text(device), device.containment.level as u8),
            Self::Vendor => inventory(device, |it| &it.vendor).to_owned(),
            Self::Model => inventory(device, |it| &it.model).to_owned(),
            Self::Gateway => device.gateway.clone().unwrap_or_default(),
            Self::Enrolled => device.enrolled_ms.to_string(),
            Self::Location => inventory(device, |it| &it.location).to_owned(),
        }
    }
}

fn inventory(device: &Device, field: fn(&Inventory) -> &str) -> &str {
    device.inventory.as_ref().map_or("", field)
}

/// Devices, as shown: one JSON array.
#[derive(Serialize)]
#[serde(transparent)]
struct DeviceList {
    devices: Vec<DeviceView>,
    #[serde(skip)]
    all: usize,
}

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
            "LOCATION",
        ]);
        for device in &self.devices {
            let known = |field: fn(&Inventory) -> &str| {
                device.inventory.as_ref().map_or("", field).to_owned()
            };
            table.row([
                device.device_id.clone(),
                device.state_text.to_owned(),
                device.containment.level.to_string(),
                match device.plain_until {
                    Some(_) => device.plain_until_ms.map(local).unwrap_or_default(),
                    None => "not known".to_owned(),
                },
                known(|inventory| &inventory.vendor),
                known(|inventory| &inventory.model),
                device.gateway.clone(),
                local(device.enrolled_ms),
                known(|inventory| &inventory.location),
            ]);
        }
        table.text() + &count_line(self.devices.len(), self.all, "device")
    }
}
