//! A gateway without devices: acknowledges every order, and requests leases from every node. Each
//! call is recorded.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use kms_client::Client;
use kms_client::model::WatchEventKind;

use crate::cluster::NodeProxy;
use crate::history::record::{Answer, Intent, Op, Recorder, Subject};

/// Acknowledges orders until it is dropped.
pub(super) async fn acknowledge(client: Client, number: usize, recorder: Arc<Recorder>) {
    let mut watch = client.watch();
    loop {
        let WatchEventKind::DeviceChanged(change) = watch.next().await.kind else {
            continue;
        };
        let device = change.device_id.strip_prefix("device-");
        let Some(device) = device.and_then(|number| number.parse().ok()) else {
            continue;
        };
        if change.containment.settled {
            continue;
        }
        let epoch = change.containment.epoch;
        let intent = Intent {
            client: number,
            node: 0,
            subject: Subject::Device(device),
            op: Op::Acknowledge(epoch),
        };
        let begun = recorder.begin();
        // When it fails, the order is complete after the lease has expired.
        let answer = match client
            .acknowledge_containment(&change.device_id, epoch)
            .await
        {
            Ok(()) => Answer::Done(0),
            Err(error) => Answer::Unknown(error.reason()),
        };
        recorder.end(&begun, intent, String::new(), answer);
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
