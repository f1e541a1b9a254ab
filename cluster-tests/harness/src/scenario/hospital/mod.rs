//! A generated hospital in a real `ward up`: devices, services and routes in the cluster, and
//! simulated gateways that report their history and present to its collector.
//!
//! The addresses in it are only data: nothing listens on them or connects to them.

mod catalogue;
mod devices;
pub mod gateway;
mod history;
pub mod measure;

use std::path::Path;
use std::time::Duration;

use collector_api::CollectorClient;
use common::time::DAY_MS;
pub use devices::Case;
use futures::{StreamExt, TryStreamExt, stream};
use kms_client::Client;
use kms_client::model::{GatewayCondition, GatewayRole, RouteChanges};
use routes::{CHANGE_ENTRIES_MAX, ROUTES_MAX, RouteReport, Service};
use sys::task::AbortOnDrop;
use tokio::sync::watch;

use self::catalogue::{CORES, SERVICES};
use self::devices::{Device, edge_id};
use self::gateway::SimulatedGateway;

/// How large the hospital is.
#[derive(Clone, Copy, Debug)]
pub struct Size {
    /// From 10 to 100 000; they have 1.5 conversations each.
    pub devices: usize,
    /// Of history; at least 2.
    pub days: u64,
    /// Whether edges report the present only once all have delivered their history. Otherwise each
    /// starts after its own, as after an outage of the collector.
    pub is_history_first: bool,
}

/// A hospital whose gateways report until it is dropped.
pub struct Hospital {
    /// The operator's client of the collector.
    pub collector: CollectorClient,
    /// The id of each device, and what has happened to it.
    pub devices: Vec<(String, Case)>,
    /// How long the collector took for the history.
    pub history_took: Duration,
    _live: Vec<AbortOnDrop<()>>,
}

impl Hospital {
    /// Fills the `ward up` that runs on `data_dir`, and returns once its collector has the history.
    ///
    /// # Panics
    /// When the cluster or the collector refuses, as when it was filled before.
    pub async fn generate(data_dir: &Path, size: Size) -> Self {
        // Prints it; the history draws from it.
        testkit::random::seed();
        let operator = Client::open(data_dir).expect("a data directory of `ward up`");
        let edges = size.devices.div_ceil(1_000).max(2);
        let ids = (0..edges).map(|edge| (edge_id(edge), GatewayRole::Edge));
        let mut gateways = Vec::new();
        for (id, role) in ids.chain(CORES.map(|id| (id.to_owned(), GatewayRole::Core))) {
            let dir = data_dir.join("simulated").join(&id);
            gateways.push(SimulatedGateway::join(&operator, &dir, &id, role).await);
            // A node accepts 50 joins a second.
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        let renew = |gateway: &SimulatedGateway| {
            AbortOnDrop(sys::task::spawn(
                "leases",
                renew_leases(gateway.client.clone()),
            ))
        };
        let leases: Vec<_> = gateways.iter().map(renew).collect();
        let now_ms = sys::clock::wall_ms();
        let period_ms = now_ms - size.days * DAY_MS..now_ms;
        let generate = || devices::generate(size.devices, edges, period_ms.start, now_ms);
        let devices = generate();
        declare(&operator, &gateways, &devices).await;

        let begun = sys::clock::monotonic();
        let cores = gateways.split_off(edges);
        let mut by_edge: Vec<Vec<Device>> = gateways.iter().map(|_| Vec::new()).collect();
        for device in generate() {
            by_edge[device.edge].push(device);
        }
        let (start_live, is_live) = watch::channel(!size.is_history_first);
        let tasks = gateways.into_iter().zip(by_edge).map(|(mut gateway, own)| {
            let period_ms = period_ms.clone();
            let mut is_live = is_live.clone();
            sys::task::spawn("edge", async move {
                history::of_edge(&mut gateway, &own, period_ms).await;
                AbortOnDrop(sys::task::spawn("live", async move {
                    if is_live.wait_for(|is_live| *is_live).await.is_ok() {
                        history::live(gateway, own, now_ms).await;
                    }
                }))
            })
        });
        // The collector takes 16 reports at once, and refuses more.
        let live = stream::iter(tasks)
            .buffer_unordered(10)
            .try_collect::<Vec<_>>()
            .await;
        let mut live = live.expect("every edge delivers its history");
        live.extend(leases);
        for mut core in cores {
            history::of_core(&mut core, &devices, period_ms.clone()).await;
            let reporting = history::live(core, Vec::new(), now_ms);
            live.push(AbortOnDrop(sys::task::spawn("live", reporting)));
        }
        start_live.send_replace(true);
        Self {
            collector: gateway::connect(&operator, &operator).await,
            devices: devices.into_iter().map(|it| (it.id, it.case)).collect(),
            history_took: begun.elapsed(),
            _live: live,
        }
    }

    /// The ids of the devices to which this has happened.
    pub fn with_case(&self, case: Case) -> Vec<&str> {
        let devices = self.devices.iter().filter(|(_, own)| *own == case);
        devices.map(|(id, _)| id.as_str()).collect()
    }
}

/// Routes are in force only at a gateway with a lease.
async fn renew_leases(client: Client) {
    let condition = GatewayCondition {
        ready: true,
        ..GatewayCondition::default()
    };
    loop {
        // The next request follows a failure, too.
        client
            .renew_lease_with_condition(Some(&condition))
            .await
            .ok();
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
}

/// Enrols the devices and stores services and routes. Routes beyond the cluster's limit are
/// left out, as if they were in the gateways' own settings.
async fn declare(operator: &Client, gateways: &[SimulatedGateway], devices: &[Device]) {
    let enroll = |device: &Device| {
        let declared = device.declared();
        async move {
            drop(
                operator
                    .enroll_device(&declared)
                    .await
                    .expect("a new device"),
            )
        }
    };
    stream::iter(devices).for_each_concurrent(32, enroll).await;
    let services = SERVICES.iter().map(|service| Service {
        name: service.name.to_owned(),
        protocol: service.protocol.to_owned(),
        upstream: service.upstream.to_owned(),
        cores: vec![service.core.to_owned()],
        profile: None,
        tcp_user_timeout_seconds: None,
    });
    let mut services: Vec<_> = services.collect();
    let routes =
        (0..2).flat_map(|position| devices.iter().filter_map(move |it| it.route(position)));
    let routes: Vec<_> = routes.take(ROUTES_MAX).collect();
    let mut revision = 0;
    for routes in routes.chunks(CHANGE_ENTRIES_MAX / 2) {
        let changes = RouteChanges {
            routes: routes.to_vec(),
            services: std::mem::take(&mut services),
            ..RouteChanges::default()
        };
        revision = operator
            .change_routes(&changes)
            .await
            .expect("valid routes")
            .revision;
    }
    let report = RouteReport {
        revision,
        bounds: vec!["10.0.0.0/8".to_owned()],
        errors: Vec::new(),
    };
    for gateway in gateways {
        gateway
            .client
            .report_routes(&report)
            .await
            .expect("it has announced itself");
    }
}
