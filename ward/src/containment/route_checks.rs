//! What the routes say of a containment order: whether its services exist, and whether a device
//! could connect under another id.

use inventory::containment::{AddressNote, address_notes, bypass_notes};
use kms_client::Client;
use kms_client::model::{
    ContainLevel, ContainOrder, ContainmentReport, PendingGateway, RouteList, StoredReverseRoute,
};
use route_changes::firewall::firewall_warnings;

use super::order::CLUSTER_WAIT;
use crate::arguments::GlobalOptions;
use crate::error::{Failure, Reason};
use crate::known_services;
use crate::output::print_note;

/// Warns of services that the devices do not have.
///
/// # Errors
/// One of them looks mistyped.
pub(crate) async fn services(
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

/// Names the routes that the order does not reach. The answer names their edges in any case.
pub(crate) async fn note_bypasses(client: &Client, report: &ContainmentReport) {
    let id = &report.device.id;
    if report.pending.iter().any(PendingGateway::is_bypassed)
        && let Ok(detail) = client.containment_detail(id).await
    {
        bypass_notes(id, &detail.bypassed_routes)
            .into_iter()
            .for_each(print_note);
    }
}

/// Says where an order holds for a device's id and not for its address.
pub(crate) async fn addresses(client: &Client, ids: &[String], level: ContainLevel) {
    if level < ContainLevel::Restrict {
        return;
    }
    notes(client, ids).await.into_iter().for_each(print_note);
}

/// The sentences of [`addresses`], and those about firewall rules that nothing checks.
pub(crate) async fn notes(client: &Client, ids: &[String]) -> Vec<String> {
    selected_notes(client, ids, |_| true).await
}

/// The [`notes`] for devices that their boxes isolate. A box needs no address of its device.
pub(crate) async fn notes_for_isolated_ports(client: &Client, ids: &[String]) -> Vec<String> {
    let applies = |note: &AddressNote| !matches!(note, AddressNote::NoSingleAddress(_));
    selected_notes(client, ids, applies).await
}

async fn selected_notes(
    client: &Client,
    ids: &[String],
    applies: fn(&AddressNote) -> bool,
) -> Vec<String> {
    let (routes, firewall) = futures::join!(Box::pin(routes(client)), firewall_warnings(client));
    let addresses = match routes {
        Some((list, _)) => address_notes(&list.routes, ids)
            .into_iter()
            .filter(applies)
            .map(|note| note.to_string())
            .collect(),
        None => {
            vec!["whether routes of other ids accept the same address could not be read".into()]
        }
    };
    [addresses, firewall].concat()
}

async fn routes(client: &Client) -> Option<(RouteList, Vec<StoredReverseRoute>)> {
    tokio::time::timeout(CLUSTER_WAIT, client.list_routes_with_reverse(None))
        .await
        .ok()?
        .ok()
}
