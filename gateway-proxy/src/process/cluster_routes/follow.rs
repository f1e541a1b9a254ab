//! Asks the KMS for this gateway's routes and services, and hands each table to the gateway's own
//! task.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use common::backoff::Backoff;
use common::generation::Generation;
use common::ids::DeviceId;
use common::reason::Reason;
use kms_client::Client;
use routes::{ReverseRoute, Route, RouteUpdate};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::admission::DeviceTable;
use crate::edge::DeviceCertificates;
use crate::limits::{
    KMS_RETRY_INTERVAL, ROUTE_CHECK_INTERVAL, ROUTE_DEVICES_TIMEOUT, ROUTE_RETRY_INTERVAL,
};
use crate::process::kms_fault;

/// Why the gateway looks at the cluster's routes.
pub(in crate::process) enum RouteEvent {
    /// The KMS has sent a table, or other gateways have applied more of it.
    /// The reverse routes are those of its table, if it has one.
    Update(Generation, RouteUpdate, Vec<ReverseRoute>),
    /// Time has passed: a port may be free by now, or a file there.
    Retry,
}

/// Follows the KMS until the gateway takes no more events.
pub(in crate::process) async fn follow_loop(
    client: Client,
    device_table: DeviceTable,
    state_dir: PathBuf,
    events: mpsc::Sender<impl From<RouteEvent>>,
) {
    let mut known = None;
    let mut assigned = HashSet::new();
    let mut is_kms_older = false;
    let mut changing = Vec::new();
    let mut backoff = Backoff::new(2 * ROUTE_CHECK_INTERVAL, Duration::MAX);
    loop {
        let generation = client.generation();
        // A restored cluster may use the same revision for another table.
        let revision = known.and_then(|(of, revision)| (of == generation).then_some(revision));
        // Reports of other gateways end no wait, so they are polled for while some are missing.
        let wait = backoff.next_pause();
        let changing_after = (!changing.is_empty()).then_some(wait);
        match client
            .route_update_with_reverse(revision, changing_after)
            .await
        {
            // It is not known which of them has answered.
            Ok(_) if client.generation() != generation => {}
            Ok((update, _)) if update.table.is_none() && update.changing == changing => {}
            Ok((update, reverse)) => {
                changing.clone_from(&update.changing);
                if let Some(table) = &update.table {
                    backoff.reset();
                    known = Some((generation, table.revision));
                    let next = assignments(&table.routes, &reverse);
                    let before = std::mem::replace(&mut assigned, next);
                    let new = assigned.difference(&before).collect();
                    let caught_up = catch_up(&client, &device_table, &state_dir, new);
                    // A device that comes later is served from then on.
                    timeout(ROUTE_DEVICES_TIMEOUT, caught_up)
                        .await
                        .unwrap_or(());
                }
                let event = RouteEvent::Update(generation, update, reverse);
                if events.send(event.into()).await.is_err() {
                    return;
                }
            }
            Err(error) if error.reason() == Reason::VersionNewer => {
                if !std::mem::replace(&mut is_kms_older, true) {
                    tracing::info!("the KMS stores no routes until all its nodes are upgraded");
                }
                sleep(ROUTE_RETRY_INTERVAL).await;
            }
            Err(error) => {
                kms_fault("routes of the cluster not available", &error);
                sleep(KMS_RETRY_INTERVAL).await;
            }
        }
    }
}

/// Sends [`RouteEvent::Retry`] now and from time to time, with or without a KMS.
pub(in crate::process) async fn retry_loop(events: mpsc::Sender<impl From<RouteEvent>>) {
    while events.send(RouteEvent::Retry.into()).await.is_ok() {
        sleep(ROUTE_RETRY_INTERVAL).await;
    }
}

/// Devices, each with the edge of its routes.
type Assignments = HashSet<(DeviceId, String)>;

fn assignments(routes: &[Route], reverse: &[ReverseRoute]) -> Assignments {
    let routes = routes.iter().map(|route| (&route.device, &route.edge));
    let all = routes.chain(reverse.iter().map(|route| (&route.device, &route.edge)));
    all.filter_map(|(device, edge)| Some((device.parse::<DeviceId>().ok()?, edge.clone())))
        .collect()
}

/// Waits for what the watch says of devices that were enrolled or moved with their routes.
async fn catch_up(
    client: &Client,
    device_table: &DeviceTable,
    state_dir: &Path,
    new: Vec<&(DeviceId, String)>,
) {
    // A device that comes back finds the certificate of its former stay. The watch says only with
    // its next heartbeat that this has ended; the first event of another one says so at once.
    if new
        .iter()
        .any(|(device, _)| DeviceCertificates::is_stored(state_dir, device))
    {
        client.watch().next().await;
    }
    // An edge requests no certificate for a device that it takes to be elsewhere.
    for (device, edge) in new {
        let is_there = || {
            let known = device_table.containment(device);
            known.is_some_and(|it| it.gateway.is_none_or(|gateway| gateway == *edge))
        };
        while !is_there() {
            sleep(ROUTE_CHECK_INTERVAL).await;
        }
    }
}
