//! Where it happens: the site, the devices with their flows, and the operator.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::error::Error;
use kms_client::Client;
use kms_client::model::{ContainLevel, ContainOrder, ContainmentReport};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use crate::peers::streams::{Flow, Pace, Server};
use crate::process::wait;
use crate::site::{DevicePort, Site};

/// See the module. The runtime is dropped last: all the others have tasks on it.
pub(super) struct Setup {
    /// The devices whose flows stream all the time, those of the first pair first.
    pub(super) devices: Vec<Device>,
    /// One of each pair, with a short offline allowance; they have no flows yet.
    pub(super) short: Vec<Device>,
    pub(super) site: Site,
    /// Flows that were cut without an order against their device.
    pub(super) others_cut: usize,
    client: Client,
    server: Arc<Server>,
    runtime: Runtime,
}

/// A device, its port, and its flows.
pub(super) struct Device {
    pub(super) id: String,
    pub(super) flows: Vec<Flow>,
    entry: DevicePort,
    pace: Pace,
}

impl Setup {
    /// Starts everything; returns when `flows` flows stream.
    pub(super) fn start(ward: &Path, dir: &Path, flows: usize) -> Self {
        let runtime = Runtime::new().expect("a runtime");
        let server = Arc::new(Server::start(runtime.handle()));
        let mut site = Site::start(runtime.handle(), ward, dir);
        let mut devices = Vec::new();
        let mut short = Vec::new();
        for pair in [1, 2] {
            let mut ids: Vec<(String, Option<u32>)> = (1..=DEVICES_PER_PAIR)
                .map(|number| (format!("pump-{pair}{number}"), None))
                .collect();
            ids.push((format!("short-{pair}"), Some(ALLOWANCE_S)));
            for entry in site.start_pair(pair, &ids, server.address) {
                if entry.device.starts_with("short") {
                    short.push(Device::new(entry, FAST_PACE));
                } else {
                    devices.push(Device::new(entry, SLOW_PACE));
                }
            }
        }
        let client = {
            let _inside = runtime.enter();
            Client::open(site.operator()).expect("the operator's identity")
        };
        let mut setup = Self {
            devices,
            short,
            site,
            others_cut: 0,
            client,
            server,
            runtime,
        };
        let count = setup.devices.len();
        for at in 0..count {
            let share = flows / count + usize::from(at < flows % count);
            setup.devices[at].flows = setup.open(&setup.devices[at], share);
        }
        setup
    }

    /// Ends everything; no process may fail.
    pub(super) fn stop(self) {
        let Self {
            devices,
            short,
            site,
            ..
        } = self;
        drop((devices, short));
        site.stop();
    }

    /// The flows that stream all the time.
    pub(super) fn flows(&self) -> impl Iterator<Item = &Flow> {
        self.devices.iter().flat_map(|device| &device.flows)
    }

    /// Orders the isolation of a device.
    pub(super) fn isolate(&self, device: &str) -> ContainmentReport {
        let order = ContainOrder::of(ContainLevel::Isolate);
        self.retry(|| self.client.contain_device(device, &order))
    }

    /// Returns the progress of an order; waits up to `wait` until it is complete.
    pub(super) fn progress(&self, device: &str, wait: Duration) -> ContainmentReport {
        self.retry(|| self.client.describe_containment(device, wait))
    }

    pub(super) fn release(&self, device: &str) {
        self.retry(|| self.client.release_device(device));
    }

    /// Retries until the cluster answers. On a busy machine an election may take longer than one
    /// call of the client; the measured time of an order includes that.
    fn retry<T, Call>(&self, call: impl Fn() -> Call) -> T
    where
        Call: Future<Output = Result<T, Error>>,
    {
        wait::until("the cluster answers", || {
            match self.runtime.block_on(call()) {
                Ok(answer) => Some(answer),
                Err(error) if error.reason().may_pass() => None,
                Err(error) => panic!("an operator may: {error}"),
            }
        })
    }

    /// Lets flows of the devices with a short allowance stream.
    pub(super) fn stream_short(&mut self) {
        for at in 0..self.short.len() {
            self.short[at].flows = self.open(&self.short[at], SHORT_FLOWS);
            self.short[at].wait_streaming();
        }
    }

    /// Polls orders in turn until all are complete.
    pub(super) fn until_complete<Order>(
        &self,
        orders: &mut [Order],
        poll: impl Fn(&mut Order, &Self) -> bool,
    ) {
        wait::until("the orders are complete", || {
            let completed = orders.iter_mut().map(|order| poll(order, self));
            // Each is polled, also after one that is pending.
            completed.fold(true, |all, one| all & one).then_some(())
        });
    }

    /// Opens so many flows of a device, and retries each until both gateways accept it.
    pub(super) fn open(&self, device: &Device, count: usize) -> Vec<Flow> {
        let address = device.entry.address;
        let pace = device.pace;
        self.runtime.block_on(async {
            let mut opening = JoinSet::new();
            for _ in 0..count {
                let server = Arc::clone(&self.server);
                opening.spawn(async move {
                    loop {
                        if let Ok(flow) = server.open(address, pace).await {
                            return flow;
                        }
                        // As a device does; a gateway may not know of the release yet.
                        tokio::time::sleep(RETRY).await;
                    }
                });
            }
            let opened = tokio::time::timeout(wait::DEADLINE, opening.join_all()).await;
            opened.unwrap_or_else(|_| panic!("the flows of {} are not let through", device.id))
        })
    }

    /// Waits until every flow of every other device has received something at both ends after `at`.
    /// Flows that were cut are counted and removed.
    pub(super) fn wait_others_streaming(&mut self, but: Option<&str>, at: Instant) {
        for device in &mut self.devices {
            if but == Some(device.id.as_str()) {
                continue;
            }
            let before = device.flows.len();
            wait::until("the flows of other devices go on", || {
                device.flows.retain(Flow::is_open);
                device
                    .flows
                    .iter()
                    .all(|flow| flow.received_after(at))
                    .then_some(())
            });
            self.others_cut += before - device.flows.len();
        }
    }
}

impl Device {
    fn new(entry: DevicePort, pace: Pace) -> Self {
        Self {
            id: entry.device.clone(),
            flows: Vec::new(),
            entry,
            pace,
        }
    }

    /// Bytes that have arrived at each end of each flow.
    pub(super) fn arrived(&self) -> Vec<[u64; 2]> {
        self.flows.iter().map(Flow::arrived).collect()
    }

    /// Bytes that both ends of all its flows have written.
    pub(super) fn bytes_sent(&self) -> u64 {
        self.flows.iter().map(Flow::bytes_sent).sum()
    }

    /// Waits until bytes arrive at both ends of each flow.
    pub(super) fn wait_streaming(&self) {
        let now = sys::clock::monotonic();
        wait::until("the device's flows stream", || {
            let mut flows = self.flows.iter();
            flows.all(|flow| flow.received_after(now)).then_some(())
        });
    }

    pub(super) fn last_received_at(&self) -> Instant {
        self.flows
            .iter()
            .map(Flow::last_received_at)
            .max()
            .expect("it has flows")
    }

    /// Waits until both ends of each flow have noticed that it has ended.
    pub(super) fn wait_ended(&self) {
        wait::until("the device's flows end", || {
            self.flows.iter().all(Flow::has_ended).then_some(())
        });
    }

    /// What arrived at each end since `before`.
    pub(super) fn received_since(&self, before: &[[u64; 2]]) -> Vec<u64> {
        let pairs = self.arrived().into_iter().zip(before);
        pairs
            .flat_map(|(now, before)| [now[0] - before[0], now[1] - before[1]])
            .collect()
    }
}

/// How long gateways forward for these devices without a lease.
pub(super) const ALLOWANCE_S: u32 = 2;
/// Short, since orders are polled in turn.
pub(super) const POLL_TIME: Duration = Duration::from_millis(100);
/// Of each device with a short allowance: more ends than paused gateways have data threads.
const SHORT_FLOWS: usize = 8;
const DEVICES_PER_PAIR: usize = 4;
const RETRY: Duration = Duration::from_millis(5);
/// Many flows: enough writes to see when the last byte arrives, few enough for two processors.
const SLOW_PACE: Pace = Pace {
    write: 64,
    every: Duration::from_millis(100),
};
/// Few flows with data under way nearly all the time.
const FAST_PACE: Pace = Pace {
    write: 4096,
    every: Duration::from_millis(10),
};
