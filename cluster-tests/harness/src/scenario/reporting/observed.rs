//! Queries the collector of a stack as its operator.

use std::collections::BTreeSet;
use std::fs;
use std::sync::Arc;

use collector_api::event::EventKind;
use collector_api::{CollectorClient, v1};
use net::identity::IdentityDir;
use tokio::runtime::Runtime;

use crate::process::wait;
use crate::stack::Stack;

/// See the module. Each query is repeated until the collector answers it.
pub struct Observed {
    client: CollectorClient,
    runtime: Runtime,
}

impl Observed {
    /// Of the collector that the stack's edge reports to.
    ///
    /// # Panics
    /// When there is none.
    pub fn of(stack: &Stack) -> Self {
        let settings = fs::read_to_string(stack.dir().join("edge/gateway.toml"));
        let settings = settings.expect("the edge's settings");
        let (_, table) = settings.split_once("[collector]").expect("a collector");
        let address = table.split('"').nth(1).expect("its address");
        let identity = IdentityDir::new(stack.dir().join("operator")).load();
        let identity = Arc::new(identity.expect("the operator's identity"));
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a runtime");
        let client = runtime.block_on(async {
            CollectorClient::new(address, "collector", move || Arc::clone(&identity))
        });
        let client = client.expect("an address");
        Self { client, runtime }
    }

    /// What is known of a device.
    pub fn device(&self, device: &str) -> v1::DescribeObservedDeviceResponse {
        let device_id = device.to_owned();
        let request = v1::DescribeObservedDeviceRequest { device_id };
        self.query(|| self.client.describe_observed_device(request.clone()))
    }

    /// Every value of each of its facts, as `NAME=VALUE`.
    pub fn facts(&self, device: &str) -> BTreeSet<String> {
        let facts = self.device(device).facts.into_iter();
        facts
            .map(|it| format!("{}={}", it.name, it.value))
            .collect()
    }

    /// The events of one kind, the newest first.
    pub fn events(&self, kind: EventKind) -> Vec<v1::Event> {
        let request = v1::ListEventsRequest {
            kinds: vec![kind.to_string()],
            ..v1::ListEventsRequest::default()
        };
        self.query(|| self.client.list_events(request.clone()))
            .events
    }

    /// Flows, bytes sent and bytes received of a device.
    pub fn traffic(&self, device: &str) -> [u64; 3] {
        let request = v1::GetTrafficRequest {
            device_id: device.to_owned(),
            ..v1::GetTrafficRequest::default()
        };
        let series = self
            .query(|| self.client.get_traffic(request.clone()))
            .series;
        let points = series.iter().flat_map(|series| &series.points);
        let points = points.map(|it| [it.flows, it.bytes_sent, it.bytes_received]);
        points.fold([0; 3], |sum, more| [0, 1, 2].map(|at| sum[at] + more[at]))
    }

    /// What it knows of a gateway, once that has reported.
    pub fn reporter(&self, gateway: &str) -> v1::Reporter {
        wait::until("the gateway has reported", || {
            let status = self.query(|| self.client.get_collector_status(Default::default()));
            status
                .reporters
                .into_iter()
                .find(|it| it.gateway == gateway)
        })
    }

    fn query<T, E, F: Future<Output = Result<T, E>>>(&self, call: impl Fn() -> F) -> T {
        wait::until("the collector answers", || {
            self.runtime.block_on(call()).ok()
        })
    }
}
