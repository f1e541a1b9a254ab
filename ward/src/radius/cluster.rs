//! Reads the cluster for the follower.
//!
//! Each reading is an audit record. So changes of devices are watched, only the settings are read
//! often, and the rest every 30 seconds.

use std::convert::Infallible;
use std::rc::Rc;
use std::time::{Duration, Instant};

use common::error::Error;
use kms_client::Client;
use segments::limits::ORDER_DECISION_WAIT;
use segments::load_orders;
use segments::vlan::{Assignments, VlanSite, load_settings};
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use crate::following::watch_devices;

/// What the cluster demands.
pub(super) struct Demands {
    pub(super) site: VlanSite,
    pub(super) assignments: Assignments,
    pub(super) digest: String,
}

/// The last that was read, and why the last reading has failed.
#[derive(Clone, Default)]
pub(super) struct Reading {
    pub(super) demands: Option<Rc<Demands>>,
    pub(super) error: Option<String>,
}

/// Sends each reading to `readings`.
pub(super) async fn read_cluster(client: &Client, readings: &watch::Sender<Reading>) -> Infallible {
    let changes = Notify::new();

    tokio::select! {
        never = Box::pin(read_loop(client, &changes, readings)) => never,
        never = Box::pin(watch_devices(client, &changes)) => never,
    }
}

async fn read_loop(
    client: &Client,
    changes: &Notify,
    readings: &watch::Sender<Reading>,
) -> Infallible {
    let mut read_at: Option<Instant> = None;
    let mut has_new_order = false;

    loop {
        let is_current = read_at.is_some_and(|at| at.elapsed() < FULL_INTERVAL);
        let known = readings.borrow().demands.clone().filter(|_| is_current);

        match Box::pin(read_if_changed(client, known.as_deref())).await {
            Ok(None) => readings.send_modify(|reading| reading.error = None),
            Ok(Some(demands)) => {
                read_at = Some(sys::clock::monotonic());
                readings.send_replace(Reading {
                    demands: Some(Rc::new(demands)),
                    error: None,
                });
            }
            Err(error) => {
                let sentence = format!("it cannot read the cluster: {}", error.message());
                readings.send_modify(|reading| reading.error = Some(sentence));
            }
        }

        // Whoever gives an order stores next whom it includes.
        let pause = if has_new_order {
            ORDER_DECISION_WAIT
        } else {
            SETTINGS_INTERVAL
        };
        sleep(PAUSE_MIN).await;
        has_new_order = timeout(pause, changes.notified()).await.is_ok();
        if has_new_order {
            read_at = None;
        }
    }
}

async fn read_if_changed(
    client: &Client,
    known: Option<&Demands>,
) -> Result<Option<Demands>, Error> {
    let settings = load_settings(client).await?;

    if let Some(Demands { site, .. }) = known
        && site.documents.settings == settings
        && site.orders == load_orders(client, &site.declared).await?
    {
        return Ok(None);
    }

    let site = Box::pin(VlanSite::load_with(client, settings)).await?;
    let assignments = Assignments::new(&site.documents, &site.declared);
    Ok(Some(Demands {
        digest: site.digest(&assignments),
        site,
        assignments,
    }))
}

/// Orders that come together are read together.
const PAUSE_MIN: Duration = Duration::from_millis(300);
const SETTINGS_INTERVAL: Duration = Duration::from_secs(4);
const FULL_INTERVAL: Duration = Duration::from_secs(30);
