//! A run of a gateway: it reports that it is alive and acknowledges orders under a random id, so
//! that the cluster can tell two hosts with one identity apart.

use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicBool, Ordering};

use common::error::Error;
use common::generation::Generation;
use ward_proto::v1;

use super::Client;

/// The time in which one process acknowledges a gateway's orders. A process that hands that over
/// drops its run, and begins another if it takes over again.
pub struct GatewayRun {
    client: Client,
    id: u64,
    was_recorded: AtomicBool,
}

impl Client {
    /// Begins a run of the calling gateway. The cluster learns of it by [`GatewayRun::report`].
    #[must_use]
    pub fn begin_run(&self) -> GatewayRun {
        GatewayRun {
            client: self.clone(),
            // The hasher has random keys, and the id is no secret. 0 means none.
            id: RandomState::new().hash_one("run").max(1),
            was_recorded: AtomicBool::new(false),
        }
    }

    /// The revision of the calling gateway's runs in its last lease. When it changes, the reports
    /// that the cluster has stored may be those of another host.
    #[must_use]
    pub fn runs_revision(&self) -> Option<u64> {
        let listed = self.inner.listed_runs.borrow();
        listed.as_ref().map(|runs| runs.revision)
    }
}

impl GatewayRun {
    /// Reports this run, unless the client's last lease has listed it or the cluster records no
    /// runs.
    ///
    /// # Errors
    ///
    /// `CONFLICT` if the list has changed since that lease; repeat it after the next one.
    pub async fn report(&self) -> Result<(), Error> {
        let listed = self.client.inner.listed_runs.borrow().clone();
        let Some(listed) = listed else {
            return Ok(());
        };

        if !listed.run_ids.contains(&self.id) {
            let request = v1::ReportRunRequest {
                run_id: self.id,
                revision: listed.revision,
                was_recorded: self.was_recorded.load(Ordering::Relaxed),
            };
            self.client.call(request).await?;
        }

        self.was_recorded.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Calls [`report`](Self::report) now and after each lease of the client, until it is dropped.
    pub async fn report_loop(&self, on_error: impl Fn(&Error)) {
        let mut leases = self.client.inner.listed_runs.subscribe();
        loop {
            if let Err(error) = self.report().await {
                on_error(&error);
            }
            if leases.changed().await.is_err() {
                return;
            }
        }
    }

    /// As [`Client::acknowledge_containment_in`], for the host of this run alone.
    ///
    /// # Errors
    ///
    /// The same.
    pub async fn acknowledge_containment(
        &self,
        generation: Generation,
        device_id: &str,
        epoch: u64,
    ) -> Result<(), Error> {
        let request = v1::AcknowledgeContainmentRequest {
            generation: generation.number(),
            device_id: device_id.into(),
            epoch,
            run_id: self.id,
        };
        self.client.call(request).await.map(drop)
    }
}
