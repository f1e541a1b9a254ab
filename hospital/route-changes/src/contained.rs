//! Warns when a change of routes could let a contained device connect under another id.

use kms_client::model::{ContainLevel, RouteChanges};
use kms_client::{Client, Error};
use routes::EntryName;

/// Whether the change has been made.
#[derive(Clone, Copy)]
pub enum Stage {
    Planned,
    Stored,
}

/// A warning for each contained device whose address a route now covers, or whose route is removed;
/// or a line that says why this is not known.
pub async fn warnings(client: &Client, changes: &RouteChanges, stage: Stage) -> Vec<String> {
    if changes.routes.is_empty() && changes.remove.is_empty() {
        return Vec::new();
    }
    Box::pin(read(client, changes, stage))
        .await
        .unwrap_or_else(|error| {
            vec![format!(
                "whether this concerns a contained device could not be read: {error}"
            )]
        })
}

async fn read(client: &Client, changes: &RouteChanges, stage: Stage) -> Result<Vec<String>, Error> {
    let mut contained = client.list_devices().await?;
    contained.retain(|device| device.containment.level >= ContainLevel::Restrict);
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
            warnings.push(format!(
                "warning: {device} is contained, and without its route anybody who may add routes \
                 can give its address to another id; block the address in the network"
            ));
        }
    }
    let stored: Vec<_> = changes.routes.iter().map(|it| (it, it.sources())).collect();
    let can = match stage {
        Stage::Planned => "could then",
        Stage::Stored => "can now",
    };
    for (own, _) in client.list_routes(None).await?.routes {
        if !is_contained(&own.device) {
            continue;
        }
        for address in own.single_sources() {
            let mut others = stored.iter().filter(|(it, _)| it.device != own.device);
            if let Some((route, _)) = others.find(|(_, from)| from.contains(address)) {
                warnings.push(format!(
                    "warning: {} is contained, and {can} connect from {address} as {}; narrow \
                     the `from` of {}, or block the address in the network",
                    own.device,
                    route.device,
                    route.name()
                ));
            }
        }
    }
    warnings.dedup();
    Ok(warnings)
}
