//! Follows the file of the orders that are given on this host, and reports them to the cluster
//! (ADR 0110). Every process of the gateway follows it, also one that drains after an upgrade.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use common::error::Error;
use common::local_order::LocalOrder;
use common::reason::Reason;
use kms_client::Client;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::{ControlPlane, DataPlane};
use crate::admin::AppliedOrders;
use crate::admission::DeviceTable;
use crate::firewall::WatchedFile;
use crate::limits::PREDECESSOR_TIMEOUT;
use crate::local_orders::{KnownEdges, LocalOrdersFile, NewTunnels};
use crate::process::draining::CHECK_INTERVAL;
use crate::process::{kms_fault, spawn_owned};

pub(in crate::process) struct LocalOrderFollower {
    state_dir: PathBuf,
    device_table: DeviceTable,
    /// Locked from a read of the file until it is applied, so that no older one replaces it.
    reading: Mutex<()>,
    /// As they were last read, including ended ones.
    orders: ArcSwap<Vec<LocalOrder>>,
    /// Why the last read has failed.
    error: ArcSwapOption<String>,
}

impl ControlPlane {
    /// Follows the file for as long as this process runs.
    pub(in crate::process) fn follow_local_orders(
        &mut self,
        state_dir: &Path,
    ) -> Arc<LocalOrderFollower> {
        let follower = Arc::new(LocalOrderFollower {
            state_dir: state_dir.to_owned(),
            device_table: self.device_table(),
            reading: Mutex::default(),
            orders: ArcSwap::default(),
            error: ArcSwapOption::empty(),
        });

        self.spawn_task("local orders", Arc::clone(&follower).follow_loop());
        follower
    }

    /// Reads the file before this process accepts: until now, a command has waited only for its
    /// predecessor. Then reports the orders, as the one process of this gateway that does.
    pub(in crate::process) fn begin_local_orders(&mut self, follower: &Arc<LocalOrderFollower>) {
        follower.read();

        let reporting = Arc::clone(follower).report_loop(self.client.clone());
        let reporting = spawn_owned("local order reports", reporting);
        self.answers.push(reporting);

        if let DataPlane::Core { shared, .. } = &self.role {
            let saving = save_edges_loop(follower.state_dir.clone(), shared.new_tunnels.clone());
            self.answers.push(spawn_owned("known edges", saving));
        }
    }
}

impl LocalOrderFollower {
    pub(in crate::process) fn in_force(&self) -> Vec<LocalOrder> {
        let orders = self.orders.load();
        let in_force = orders.iter().filter(|order| order.is_in_force());
        in_force.cloned().collect()
    }

    pub(in crate::process) fn error(&self) -> Option<String> {
        self.error.load().as_deref().cloned()
    }

    /// Reads the file, and waits a moment for the end of the flows that it forbids.
    ///
    /// # Errors
    /// The file cannot be read.
    pub(in crate::process) async fn apply_now(self: &Arc<Self>) -> Result<AppliedOrders, Error> {
        self.read_on_another_thread().await;
        if let Some(sentence) = self.error() {
            return Err(Error::new(Reason::Unavailable, sentence));
        }

        let ended = async {
            while self.device_table.cut_by_local_orders() > 0 {
                sleep(CHECK_INTERVAL).await;
            }
        };
        timeout(PREDECESSOR_TIMEOUT, ended).await.unwrap_or(());

        Ok(AppliedOrders {
            in_force: self.in_force(),
            open_flows: self.device_table.cut_by_local_orders(),
        })
    }

    /// Finds the change of a command that was interrupted before it had notified this process.
    async fn follow_loop(self: Arc<Self>) {
        let mut file = WatchedFile::new(LocalOrdersFile::new(&self.state_dir).path());
        loop {
            if file.has_changed() || self.error.load().is_some() {
                self.read_on_another_thread().await;
            }
            sleep(INTERVAL).await;
        }
    }

    async fn report_loop(self: Arc<Self>, client: Client) {
        let mut leases = client.local_orders_digests();
        loop {
            let orders = self.orders.load_full();
            if let Err(error) = client.report_local_orders(&orders).await {
                kms_fault("local orders not reported yet", &error);
            }
            if leases.changed().await.is_err() {
                return;
            }
        }
    }

    async fn read_on_another_thread(self: &Arc<Self>) {
        let follower = Arc::clone(self);
        if let Err(error) = spawn_blocking(move || follower.read()).await {
            tracing::error!(%error, "local orders not read");
        }
    }

    /// A file that is lost or damaged ends no order of a running process.
    fn read(&self) {
        let _reading = self.reading.lock().unwrap_or_else(PoisonError::into_inner);
        let file = LocalOrdersFile::new(&self.state_dir);

        let problem = match file.load() {
            Ok(Some(orders)) => {
                self.apply(orders);
                None
            }
            Ok(None) if self.in_force().is_empty() => None,
            Ok(None) => Some("it is missing".to_owned()),
            Err(error) => Some(error.to_string()),
        };

        let sentence = problem.map(|problem| {
            format!(
                "{} cannot be read ({problem}), so its orders do not hold after a start of the \
                 gateway; repair it, or remove it and give the orders again",
                file.path().display()
            )
        });
        if let Some(sentence) = sentence.as_ref().filter(|_| sentence != self.error()) {
            tracing::error!("{sentence}");
        }
        self.error.store(sentence.map(Arc::new));
    }

    fn apply(&self, orders: Vec<LocalOrder>) {
        let before = self.in_force();
        self.device_table.set_local_orders(&orders);
        self.device_table.cut_by_local_orders();
        self.orders.store(Arc::new(orders));

        let now = self.in_force();
        for order in before.iter().filter(|order| !now.contains(order)) {
            tracing::warn!(order = order.effect(), "local order ended");
        }
        for order in now.iter().filter(|order| !before.contains(order)) {
            tracing::warn!(
                order = order.effect(),
                by = order.began.by,
                "local order in force"
            );
        }
    }
}

/// Saves which edges make tunnels to this core. Never ends.
async fn save_edges_loop(state_dir: PathBuf, tunnels: NewTunnels) {
    let mut known = KnownEdges::load(&state_dir);
    let mut is_unsaved = false;
    loop {
        sleep(INTERVAL).await;
        is_unsaved |= known.add(&tunnels);

        if is_unsaved {
            let copy = known.clone();
            let state_dir = state_dir.clone();
            let saved = spawn_blocking(move || copy.save(&state_dir)).await;
            is_unsaved = !matches!(saved, Ok(Ok(())));
        }
    }
}

const INTERVAL: Duration = Duration::from_secs(1);
