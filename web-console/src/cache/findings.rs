//! All findings without their devices, as they were last read.

use std::sync::Arc;
use std::time::Duration;

use collector_api::CollectorClient;
use collector_api::v1::{ListFindingsRequest, ListFindingsResponse};
use tokio::sync::{Mutex, watch};
use tokio::time::timeout;

#[derive(Default)]
pub(crate) struct FindingCache {
    listed: watch::Sender<Listed>,
    /// Held during a read, so that an older answer never replaces a newer one.
    reading: Mutex<()>,
}

/// Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Listed {
    /// It has no totals before the first answer.
    pub(crate) response: Arc<ListFindingsResponse>,
    /// Why the last read failed.
    pub(crate) failure: Option<String>,
}

impl FindingCache {
    pub(crate) fn get(&self) -> Listed {
        self.listed.borrow().clone()
    }

    /// With `refresh` the answer includes every earlier write, and the cluster audits that.
    pub(crate) async fn read(&self, collector: &CollectorClient, refresh: bool, wait: Duration) {
        let _reading = self.reading.lock().await;
        let request = ListFindingsRequest {
            refresh,
            ..ListFindingsRequest::default()
        };
        let answer = timeout(wait, Box::pin(collector.list_findings(request))).await;
        self.listed.send_modify(|listed| match answer {
            Ok(Ok(response)) => (listed.response, listed.failure) = (Arc::new(response), None),
            Ok(Err(error)) => listed.failure = Some(error.to_string()),
            Err(_) => listed.failure = Some("the collector is slow to answer".to_owned()),
        });
    }
}
