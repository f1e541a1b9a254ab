//! Announces the gateway to the cluster: at the start, and again after a restore, whose backup may
//! lack the announcement.

use super::ControlPlane;
use crate::limits::KMS_RETRY_INTERVAL;
use crate::process::kms_fault;

impl ControlPlane {
    /// Announces this gateway to each generation of the cluster, as soon as that can be reached.
    pub(super) fn announce(&mut self) {
        let client = self.client.clone();
        let announcement = self.announcement.clone();
        let announced = self.announced.clone();
        let progress = self.health().progress().clone();
        self.spawn_task("announce", async move {
            let role = announcement.role;
            let address = announcement.address.as_deref();
            loop {
                let generation = client.generation();
                while let Err(error) = client.announce_gateway(role, address).await {
                    kms_fault("gateway not announced yet", &error);
                    tokio::time::sleep(KMS_RETRY_INTERVAL).await;
                }
                announced.send_replace(true);
                client.generation_after(generation).await;
                // After an upgrade the cluster is to know the successor's process id.
                if progress.is_stopping() {
                    return;
                }
            }
        });
    }
}
