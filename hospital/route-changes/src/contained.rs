//! Warns when a change of routes could let a contained device connect under another id.

use std::fmt;
use std::net::IpAddr;

use kms_client::model::RouteChanges;
use kms_client::{Client, Error};
use routes::EntryName;

/// Whether the change has been made.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    Planned,
    Stored,
}

/// How a change of routes concerns a contained device.
#[derive(PartialEq, Eq)]
pub enum Warning {
    RouteRemoved {
        device: String,
    },
    /// The `route` of another device accepts its address.
    AddressCovered {
        device: String,
        address: IpAddr,
        other_device: String,
        route: EntryName,
        stage: Stage,
    },
    /// Why the devices or routes could not be read.
    NotRead(String),
}

impl Warning {
    /// Returns the sentence without a label.
    #[must_use]
    pub fn message(&self) -> String {
        match self {
            Self::RouteRemoved { device } => format!(
                "{device} is contained, and without its route anybody who may add routes can give \
                 its address to another id; block the address in the network"
            ),
            Self::AddressCovered {
                device,
                address,
                other_device,
                route,
                stage,
            } => {
                let can = match stage {
                    Stage::Planned => "could then",
                    Stage::Stored => "can now",
                };
                format!(
                    "{device} is contained, and {can} connect from {address} as {other_device}; \
                     narrow the `from` of {route}, or block the address in the network"
                )
            }
            Self::NotRead(error) => {
                format!("whether this concerns a contained device could not be read: {error}")
            }
        }
    }
}

/// The line for a terminal.
impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let label = match self {
            Self::RouteRemoved { .. } | Self::AddressCovered { .. } => "warning: ",
            Self::NotRead(_) => "",
        };
        write!(f, "{label}{}", self.message())
    }
}

/// A warning for each contained device whose address a route now covers, or whose route is removed;
/// or a line that says why this is not known.
pub async fn warnings(client: &Client, changes: &RouteChanges, stage: Stage) -> Vec<Warning> {
    if changes.routes.is_empty() && changes.remove.is_empty() {
        return Vec::new();
    }
    Box::pin(read(client, changes, stage))
        .await
        .unwrap_or_else(|error| vec![Warning::NotRead(error.to_string())])
}

async fn read(
    client: &Client,
    changes: &RouteChanges,
    stage: Stage,
) -> Result<Vec<Warning>, Error> {
    let contained = client.list_contained_devices().await?;
    if contained.is_empty() {
        return Ok(Vec::new());
    }
    let is_contained = |id: &str| contained.iter().any(|device| device.id == id);
    let mut warnings = Vec::new();
    for name in &changes.remove {
        if let EntryName::Route { device, .. } = name
            && is_contained(device)
            && changes.routes.iter().all(|it| it.device != *device)
        {
            warnings.push(Warning::RouteRemoved {
                device: device.clone(),
            });
        }
    }
    let stored: Vec<_> = changes.routes.iter().map(|it| (it, it.sources())).collect();
    for (own, _) in client.list_routes(None).await?.routes {
        if !is_contained(&own.device) {
            continue;
        }
        for address in own.single_sources() {
            let mut others = stored.iter().filter(|(it, _)| it.device != own.device);
            if let Some((route, _)) = others.find(|(_, from)| from.contains(address)) {
                warnings.push(Warning::AddressCovered {
                    device: own.device.clone(),
                    address,
                    other_device: route.device.clone(),
                    route: route.name(),
                    stage,
                });
            }
        }
    }
    warnings.dedup();
    Ok(warnings)
}
