//! A stack, and what the tests send to its collector and read from it.

#![expect(clippy::unwrap_used, reason = "helpers of tests")]

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;

use cluster_harness::scenario::hospital::gateway::{SimulatedGateway, connect};
use cluster_harness::stack::{Plan, Stack};
use collector_api::event::EventKind;
use collector_api::v1::record::Event;
use collector_api::{CollectorClient, v1};
use common::time::HOUR_MS;
use kms_client::Client;
use kms_client::model::{GatewayRole, NewDevice};
use tempfile::TempDir;
pub(crate) use testkit::wait::until_async as until;

pub(crate) struct Site {
    pub(crate) stack: Stack,
    pub(crate) operator: Client,
    pub(crate) collector: CollectorClient,
    pub(crate) now_ms: u64,
}

pub(crate) fn folder() -> TempDir {
    tempfile::tempdir().unwrap()
}

impl Site {
    pub(crate) async fn start(dir: &TempDir) -> Self {
        let plan = Plan::new(env!("CARGO_BIN_EXE_ward-cluster"), dir.path().join("data"));
        let stack = plan.nodes(1).start();
        let operator = Client::open(stack.dir()).unwrap();
        until("the registration", async || {
            operator.collector_endpoint().await.unwrap()
        })
        .await;
        let site = Self {
            collector: connect(&operator, &operator).await,
            stack,
            operator,
            now_ms: sys::clock::wall_ms(),
        };
        site.status().await;
        site
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.stack.dir().join(name)
    }

    pub(crate) async fn gateway(&self, id: &str) -> SimulatedGateway {
        let role = if id.starts_with("core") {
            GatewayRole::Core
        } else {
            GatewayRole::Edge
        };
        SimulatedGateway::join(&self.operator, &self.path(id), id, role).await
    }

    pub(crate) async fn enroll(&self, edge: &str, ids: &[&str]) {
        for id in ids {
            let device = NewDevice {
                id: (*id).to_owned(),
                gateway: Some(edge.to_owned()),
                ..NewDevice::default()
            };
            self.operator.enroll_device(&device).await.unwrap();
        }
    }

    /// Kills the collector, and waits for the next.
    pub(crate) async fn crash(&self) {
        let pid = self.stack.pid("collector");
        self.stack.kill("collector");
        until("a restart", async || {
            (self.stack.pid("collector") != pid).then_some(())
        })
        .await;
        self.status().await;
    }

    /// Stops the stack, does something to its folder, and starts it again.
    pub(crate) async fn restart(self, meanwhile: impl FnOnce(&Plan)) -> Self {
        let plan = self.stack.stop();
        meanwhile(&plan);
        let site = Self {
            stack: plan.start(),
            ..self
        };
        site.status().await;
        site
    }

    pub(crate) async fn status(&self) -> v1::GetCollectorStatusResponse {
        let request = v1::GetCollectorStatusRequest {};
        until("the collector", async || {
            self.collector.get_collector_status(request).await.ok()
        })
        .await
    }

    pub(crate) async fn reporter(&self, id: &str) -> v1::Reporter {
        let mut reporters = self.status().await.reporters.into_iter();
        reporters.find(|it| it.gateway == id).unwrap()
    }

    pub(crate) async fn describe(&self, id: &str) -> v1::DescribeObservedDeviceResponse {
        let request = v1::DescribeObservedDeviceRequest {
            device_id: id.to_owned(),
        };
        self.collector
            .describe_observed_device(request)
            .await
            .unwrap()
    }

    pub(crate) async fn device(&self, id: &str) -> v1::ObservedDevice {
        self.describe(id).await.device.unwrap()
    }

    /// The oldest first.
    pub(crate) async fn events(&self, kind: EventKind) -> Vec<v1::Event> {
        let request = v1::ListEventsRequest {
            kinds: vec![kind.to_string()],
            ..Default::default()
        };
        let events = self.collector.list_events(request).await.unwrap().events;
        events.into_iter().rev().collect()
    }

    /// The devices of the events of a kind, sorted.
    pub(crate) async fn devices_with(&self, kind: EventKind) -> Vec<String> {
        let mut ids: Vec<_> = self
            .events(kind)
            .await
            .into_iter()
            .map(|it| it.device_id)
            .collect();
        ids.sort();
        ids
    }

    pub(crate) async fn traffic(&self, id: &str, daily: bool) -> Vec<v1::TrafficPoint> {
        let request = v1::GetTrafficRequest {
            device_id: id.to_owned(),
            daily,
            since_ms: 0,
        };
        let series = self.collector.get_traffic(request).await.unwrap().series;
        series.into_iter().flat_map(|it| it.points).collect()
    }

    pub(crate) async fn bytes_sent(&self, id: &str) -> u64 {
        self.traffic(id, true)
            .await
            .iter()
            .map(|it| it.bytes_sent)
            .sum()
    }

    pub(crate) fn metrics(&self) -> String {
        let ports = std::fs::read_to_string(self.path("collector/ports.toml")).unwrap();
        let port = ports.parse::<toml::Table>().unwrap()["ops"].clone();
        let mut stream = TcpStream::connect(format!("127.0.0.1:{port}")).unwrap();
        stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        let mut page = String::new();
        stream.read_to_string(&mut page).unwrap();
        page
    }
}

pub(crate) fn conversation(device_id: &str, service: &str) -> Option<v1::ConversationId> {
    Some(v1::ConversationId {
        device_id: device_id.to_owned(),
        service: service.to_owned(),
        protocol: "hl7".to_owned(),
        reverse: false,
    })
}

pub(crate) fn seen(device_id: &str, service: &str, address: &str) -> Event {
    Event::Conversation(v1::ConversationSeen {
        conversation: conversation(device_id, service),
        address: address.to_owned(),
        tls: "none".to_owned(),
        ..Default::default()
    })
}

pub(crate) fn facts(facts: &[(&str, &str)]) -> Event {
    let facts = facts.iter().map(|(name, value)| v1::Fact {
        name: (*name).to_owned(),
        value: (*value).to_owned(),
    });
    Event::Facts(v1::FactsSeen {
        facts: facts.collect(),
    })
}

/// Logs that each of the devices has sent so many bytes to `lab` at a time.
pub(crate) fn log_traffic(edge: &mut SimulatedGateway, ids: &[&str], time_ms: u64, bytes: u64) {
    let counters = ids.iter().map(|id| v1::ConversationCounter {
        conversation: conversation(id, "lab"),
        flows: 1,
        bytes_sent: bytes,
        bytes_received: 0,
        last_ms: time_ms,
    });
    let counters = v1::Counters {
        hour_ms: time_ms - time_ms % HOUR_MS,
        conversations: counters.collect(),
    };
    edge.log(time_ms, "", Event::Counters(counters));
}
