//! Stores a change of a reverse route and waits for the gateways, for `ward route` and `ward device
//! move`.

use std::net::IpAddr;

use common::networks::parse_network;
use kms_client::Client;
use kms_client::model::StoredReverseRoute;
use route_changes::reverse::ReverseChange;
use route_changes::rollout::Rollout;
use segments::load_segments;

use crate::backup_wait;
use crate::error::Failure;
use crate::notices::print_warnings;
use crate::output::{Output, print_note};
use crate::rollout::WaitArgument;

/// Stores a change, warns of its consequences, and waits for the gateways.
pub(crate) async fn roll_out(
    client: &Client,
    change: &ReverseChange<'_>,
    wait: WaitArgument,
) -> Result<Rollout, Failure> {
    let (stored, warnings) = Box::pin(change.store(client)).await?;
    print_warnings(warnings);
    if stored.is_some_and(|it| it.enrolled > 0) {
        backup_wait::warn_if_failing(client).await;
    }
    if stored.is_some() && change.before.is_some() {
        print_note("open connections of the reverse route continue until they end");
    }
    if !change.is_removal {
        Box::pin(note_segment(client, change.route.target.ip())).await;
    }
    Ok(change.roll_out(client, stored, wait.timeout()).await?)
}

/// Waits for the reverse routes that the cluster has moved with their device. `address` is the
/// device's new one, and becomes their target.
pub(crate) async fn follow_move(
    client: &Client,
    moved: &[StoredReverseRoute],
    address: Option<IpAddr>,
    wait: WaitArgument,
) -> Result<(), Failure> {
    let mut rollouts = Vec::new();
    for stored in moved {
        let mut route = stored.route.clone();
        route.target.set_ip(address.unwrap_or(route.target.ip()));
        let change = ReverseChange {
            before: Some(stored),
            route: &route,
            is_removal: false,
        };
        let rollout = Box::pin(roll_out(client, &change, wait)).await?;
        let name = route.name();
        let edge = &route.edge;
        let target = route.target;
        print_note(format!(
            "reverse {name} is at {edge}, which connects to {target}"
        ));
        rollout.text().lines().for_each(print_note);
        rollouts.push(rollout);
    }
    Ok(rollouts.iter().try_for_each(Rollout::check)?)
}

/// A firewall between edge and device is nothing that a gateway reports.
async fn note_segment(client: &Client, target: IpAddr) {
    for (name, stored) in load_segments(client).await.unwrap_or_default() {
        let networks = stored.value.networks.iter();
        let mut networks = networks.filter_map(|text| parse_network(text).ok());
        if stored.value.enforced_ms != 0 && networks.any(|it| it.contains(&target)) {
            print_note(format!(
                "{target} is in the enforced segment {name}: `ward segment check {name}` says \
                 whether its edge may connect to it"
            ));
        }
    }
}
