//! What the routes say of a containment order: whether its services exist, and whether a device
//! could connect under another id.

use std::collections::BTreeSet;

use common::route::Route;
use inventory::phrases::first_of;
use kms_client::Client;
use kms_client::model::{ContainLevel, ContainOrder, RouteList};

use crate::arguments::GlobalOptions;
use crate::commands::devices::impact::CLUSTER_WAIT;
use crate::commands::policies::known_services;
use crate::error::{Failure, Reason};
use crate::output::print_note;

/// Warns of services that the devices do not have.
///
/// # Errors
/// One of them looks mistyped.
pub(super) async fn services(
    global: &GlobalOptions,
    client: &Client,
    ids: &[String],
    order: &ContainOrder,
) -> Result<(), Failure> {
    if order.services.is_empty() {
        return Ok(());
    }
    let list = routes(client).await;
    let Some((typed, meant)) = known_services::check(global, list.as_ref(), ids, &order.services)
    else {
        return Ok(());
    };
    let sentence = format!(
        "nothing was contained: no service `{typed}` is known; did you mean {meant}? Correct \
         --service, or add --yes to cut {meant} too"
    );
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

/// Says where an order holds for a device's id and not for its address.
pub(super) async fn addresses(client: &Client, ids: &[String], level: ContainLevel) {
    if level < ContainLevel::Restrict {
        return;
    }
    let Some(list) = routes(client).await else {
        return print_note("whether routes of other ids accept the same address could not be read");
    };
    let routes: Vec<_> = list.routes.into_iter().map(|it| it.0).collect();
    address_notes(&routes, ids).into_iter().for_each(print_note);
}

async fn routes(client: &Client) -> Option<RouteList> {
    tokio::time::timeout(CLUSTER_WAIT, client.list_routes(None))
        .await
        .ok()?
        .ok()
}

fn address_notes(routes: &[Route], ids: &[String]) -> Vec<String> {
    let ids: BTreeSet<_> = ids.iter().collect();
    let (own, others): (Vec<_>, Vec<_>) = routes.iter().partition(|it| ids.contains(&it.device));
    let others: Vec<_> = others.iter().map(|it| (it.name(), it.sources())).collect();
    let (mut notes, mut without) = (Vec::new(), Vec::new());
    for id in ids {
        let own = own.iter().filter(|it| it.device == *id);
        let addresses: BTreeSet<_> = own.flat_map(|it| it.single_sources()).collect();
        if addresses.is_empty() {
            without.push(id);
        }
        for address in addresses {
            let covering = others.iter().filter(|(_, from)| from.contains(address));
            let covering: Vec<_> = covering.map(|(name, _)| name.to_string()).collect();
            if !covering.is_empty() {
                notes.push(format!(
                    "warning: the address {address} of {id} is also covered by {}, which this \
                     order does not cut; narrow that `from`, or block the address in the network",
                    first_of(&covering, 3)
                ));
            }
        }
    }
    if !without.is_empty() {
        notes.push(format!(
            "note: the cluster's routes have no single `from` address for {}, so a route of \
             another id could accept the same host; block it in the network too",
            first_of(&without, 5)
        ));
    }
    notes
}
