//! Warns when a route that was stored accepts the address of a contained device under another id.

use common::route::Route;
use kms_client::model::ContainLevel;
use kms_client::{Client, Error};

use crate::output::print_note;

/// Warns of each contained device whose address one of the `stored` routes covers.
pub(super) async fn warn(client: &Client, stored: &[Route]) {
    if stored.is_empty() {
        return;
    }
    match warnings(client, stored).await {
        Ok(warnings) => warnings.into_iter().for_each(print_note),
        Err(error) => print_note(format_args!(
            "whether this covers the address of a contained device could not be read: {error}"
        )),
    }
}

async fn warnings(client: &Client, stored: &[Route]) -> Result<Vec<String>, Error> {
    let mut contained = client.list_devices().await?;
    contained.retain(|device| device.containment.level >= ContainLevel::Restrict);
    if contained.is_empty() {
        return Ok(Vec::new());
    }
    let stored: Vec<_> = stored.iter().map(|it| (it, it.sources())).collect();
    let mut warnings = Vec::new();
    for (own, _) in client.list_routes(None).await?.routes {
        if !contained.iter().any(|device| device.id == own.device) {
            continue;
        }
        for address in own.single_sources() {
            let mut others = stored.iter().filter(|(it, _)| it.device != own.device);
            if let Some((route, _)) = others.find(|(_, from)| from.contains(address)) {
                warnings.push(format!(
                    "warning: {} is contained, and can now connect from {address} as {}; narrow \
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
