//! A simulated member of an edge group. It makes the calls of an idle edge gateway with the same
//! client and the same intervals, and forwards nothing. Its device has no certificate.

use std::collections::HashMap;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use common::backoff::Backoff;
use common::error::Error;
use gateway_proxy::limits::{KMS_RETRY_INTERVAL, LEASE_INTERVAL, ROUTE_CHECK_INTERVAL};
use kms_client::Client;
use kms_client::model::{Containment, GatewayCondition, GatewayRole, WatchEventKind};
use routes::{RouteProgress, RouteReport};
use sys::task::{AbortOnDrop, spawn};
use tokio::sync::Notify;
use tokio::time::sleep;

/// A running member. Dropping it switches it off.
pub(super) struct Member {
    state: Arc<State>,
    _tasks: [AbortOnDrop<()>; 3],
}

struct State {
    client: Client,
    lease_requested: Notify,
    has_lease: AtomicBool,
    has_devices: AtomicBool,
    has_routes: AtomicBool,
}

impl Member {
    /// Starts it on the current runtime, as a gateway that has saved its group.
    pub(super) fn start(identity: &Path, source: Ipv4Addr) -> Self {
        let builder = Client::builder().dir(identity).random_first_node();
        let client = builder.source_address(source.into()).open();
        let client = client.expect("a member's identity");
        client.set_group_member(true);
        let state = Arc::new(State {
            client,
            lease_requested: Notify::new(),
            has_lease: AtomicBool::new(false),
            has_devices: AtomicBool::new(false),
            has_routes: AtomicBool::new(false),
        });
        let tasks = [
            spawn("leases", Arc::clone(&state).renew_leases()),
            spawn("orders", Arc::clone(&state).follow_orders()),
            spawn("routes", Arc::clone(&state).follow_routes()),
        ];
        Self {
            state,
            _tasks: tasks.map(AbortOnDrop),
        }
    }

    /// Whether it has a lease, the table of its devices and that of its routes.
    pub(super) fn is_served(&self) -> bool {
        let state = &self.state;
        let all = [&state.has_lease, &state.has_devices, &state.has_routes];
        all.iter().all(|flag| flag.load(Ordering::Relaxed))
    }

    /// It is served again once a new node has granted a lease and listed its devices. A gateway
    /// does not read its routes again.
    pub(super) fn forget_node(&self) {
        self.state.has_lease.store(false, Ordering::Relaxed);
        self.state.has_devices.store(false, Ordering::Relaxed);
    }
}

impl State {
    async fn renew_leases(self: Arc<Self>) {
        let condition = GatewayCondition {
            ready: true,
            devices: 1,
            ..GatewayCondition::default()
        };
        loop {
            let lease = self.client.renew_member_lease(Some(&condition)).await;
            self.lease_requested.notify_one();
            if lease.is_ok() {
                self.has_lease.store(true, Ordering::Relaxed);
                sleep(LEASE_INTERVAL).await;
            } else {
                sleep(KMS_RETRY_INTERVAL).await;
            }
        }
    }

    /// Acknowledges every unsettled order that the node shows it, whichever device it is for.
    async fn follow_orders(self: Arc<Self>) {
        self.lease_requested.notified().await;
        let client = &self.client;
        let mut watch = client.watch();
        let mut acknowledged = HashMap::new();
        loop {
            let orders: Vec<(String, Containment)> = match watch.next().await.kind {
                WatchEventKind::DeviceChanged(change) => {
                    vec![(change.device_id, change.containment)]
                }
                WatchEventKind::Resync => {
                    let devices = retry(|| client.list_devices()).await;
                    self.has_devices.store(true, Ordering::Relaxed);
                    let devices = devices.into_iter();
                    devices.map(|it| (it.id, it.containment)).collect()
                }
                WatchEventKind::KeyChanged(_) | WatchEventKind::Heartbeat { .. } => continue,
            };
            for (device, order) in orders {
                let epoch = order.epoch;
                let last = acknowledged.insert(device.clone(), epoch).unwrap_or(0);
                if !order.settled && epoch > last {
                    retry(|| client.acknowledge_containment(&device, epoch)).await;
                }
            }
        }
    }

    async fn follow_routes(self: Arc<Self>) {
        let client = &self.client;
        retry(|| client.announce_gateway(GatewayRole::Edge, None)).await;
        let mut known = None;
        let mut is_changing = false;
        let mut backoff = Backoff::new(2 * ROUTE_CHECK_INTERVAL, Duration::MAX);
        let progress = RouteProgress::default();
        loop {
            let changing_after = is_changing.then_some(backoff.next_pause());
            let update = retry(|| client.route_update(known, changing_after)).await;
            is_changing = !update.changing.is_empty();
            let Some(table) = update.table else {
                continue;
            };
            backoff.reset();
            known = Some(table.revision);
            let report = RouteReport {
                revision: table.revision,
                bounds: vec!["127.0.0.0/8".to_owned()],
                errors: Vec::new(),
            };
            retry(|| client.report_route_progress(&report, Some(&progress))).await;
            self.has_routes.store(true, Ordering::Relaxed);
        }
    }
}

async fn retry<T, F: Future<Output = Result<T, Error>>>(call: impl Fn() -> F) -> T {
    loop {
        if let Ok(answer) = Box::pin(call()).await {
            return answer;
        }
        sleep(KMS_RETRY_INTERVAL).await;
    }
}
