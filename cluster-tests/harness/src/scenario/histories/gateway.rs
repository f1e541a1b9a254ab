//! An edge and two cores without devices. They acknowledge orders, and the edge requests leases
//! from every node. Each call is recorded.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use kms_client::Client;
use kms_client::model::{ContainLevel, WatchEventKind};

use crate::cluster::NodeProxy;
use crate::history::containment::{Observations, OrderEvent, has_limit};
use crate::history::record::{Answer, Intent, Op, Recorder, Subject};

#[derive(Clone, Copy)]
pub(super) enum Side {
    /// With its number among the clients.
    Edge(usize),
    /// The first or the second.
    Core(usize),
}

pub(super) struct Gateway {
    pub(super) side: Side,
    pub(super) client: Client,
    pub(super) recorder: Arc<Recorder>,
    pub(super) observations: Arc<Mutex<Observations>>,
}

impl Gateway {
    /// Acknowledges orders until it is dropped.
    pub(super) async fn acknowledge(self) {
        let mut watch = self.client.watch();
        loop {
            let WatchEventKind::DeviceChanged(change) = watch.next().await.kind else {
                continue;
            };
            let device = change.device_id.strip_prefix("device-");
            let Some(device) = device.and_then(|number| number.parse().ok()) else {
                continue;
            };

            let order = change.containment;
            let event = OrderEvent {
                device,
                epoch: order.epoch,
                at: self.recorder.now(),
            };
            if !order.settled && !self.misses_orders_of(device) {
                self.confirm(&change.device_id, event).await;
            } else if order.settled
                && order.level >= ContainLevel::Isolate
                && matches!(self.side, Side::Edge(_))
            {
                self.observations().settled.push(event);
            }
        }
    }

    /// For some device without a limit, each combination of the three gateways is silent.
    fn misses_orders_of(&self, device: usize) -> bool {
        let bit = match self.side {
            Side::Edge(_) => 1,
            Side::Core(core) => 2 + core,
        };
        !has_limit(device) && (device >> bit) & 1 == 1
    }

    async fn confirm(&self, device_id: &str, event: OrderEvent) {
        // When it fails, the order is complete by the other end, by time, or never.
        let acknowledged = self.client.acknowledge_containment(device_id, event.epoch);
        match self.side {
            Side::Core(core) => {
                self.observations().cores[core].push(event);
                drop(acknowledged.await);
            }
            Side::Edge(client) => {
                let intent = Intent {
                    client,
                    node: 0,
                    subject: Subject::Device(event.device),
                    op: Op::Acknowledge(event.epoch),
                };
                let begun = self.recorder.begin();
                let answer = match acknowledged.await {
                    Ok(()) => Answer::Done(0),
                    Err(error) => Answer::Unknown(error.reason()),
                };
                self.recorder.end(&begun, intent, String::new(), answer);
            }
        }
    }

    fn observations(&self) -> MutexGuard<'_, Observations> {
        self.observations.lock().expect("no task panicked")
    }
}

/// Requests leases from one node until `stop` is set.
pub(super) struct LeaseClient {
    pub(super) number: usize,
    pub(super) node: NodeProxy,
    pub(super) recorder: Arc<Recorder>,
    pub(super) stop: Arc<AtomicBool>,
}

impl LeaseClient {
    pub(super) async fn run(self) {
        let intent = Intent {
            client: self.number,
            node: self.node.node,
            subject: Subject::Lease,
            op: Op::Renew,
        };
        while !self.stop.load(Ordering::Relaxed) {
            let begun = self.recorder.begin();
            let answer = match self.node.client().renew_lease().await {
                Ok(lease) => Answer::Done(lease.index),
                Err(error) => Answer::Unknown(error.reason()),
            };
            self.recorder.end(&begun, intent, String::new(), answer);
            tokio::time::sleep(PACE).await;
        }
    }
}

const PACE: Duration = Duration::from_millis(50);
