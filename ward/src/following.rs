//! What the followers on routers and RADIUS hosts share: they watch for orders, and report to the
//! collector.

use std::convert::Infallible;
use std::time::Duration;

use collector_api::CollectorClient;
use common::error::Error;
use kms_client::Client;
use kms_client::model::WatchEventKind;
use tokio::sync::Notify;

/// Notifies `changes` whenever a device may have changed.
pub(crate) async fn watch_devices(client: &Client, changes: &Notify) -> Infallible {
    let mut watch = client.watch();

    loop {
        match watch.next().await.kind {
            WatchEventKind::Resync | WatchEventKind::DeviceChanged(_) => changes.notify_one(),
            WatchEventKind::KeyChanged(_) | WatchEventKind::Heartbeat { .. } => {}
        }
    }
}

/// Sends reports to the collector. It looks that up again after a failure, since it may have moved.
pub(crate) struct Reporter<'a> {
    client: &'a Client,
    collector: Option<CollectorClient>,
    has_failed: bool,
}

impl<'a> Reporter<'a> {
    pub(crate) fn new(client: &'a Client) -> Self {
        Self {
            client,
            collector: None,
            has_failed: false,
        }
    }

    /// Logs only the first of several failures in a row. `subject` says what the report is about.
    pub(crate) async fn send<T>(
        &mut self,
        subject: &str,
        report: impl AsyncFnOnce(&CollectorClient) -> Result<T, Error>,
    ) -> Option<T> {
        let sent = Box::pin(self.try_to_send(report)).await;

        if let Some(error) = sent.as_ref().err().filter(|_| !self.has_failed) {
            tracing::warn!("the collector does not know {subject}: {error}");
        }
        self.has_failed = sent.is_err();
        sent.ok()
    }

    async fn try_to_send<T>(
        &mut self,
        report: impl AsyncFnOnce(&CollectorClient) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let collector = match self.collector.take() {
            Some(collector) => collector,
            None => {
                let endpoint = self.client.collector_endpoint().await?;
                let endpoint = endpoint.ok_or_else(|| Error::invalid("none is registered"))?;
                inventory::collector_client(self.client, &endpoint)?
            }
        };

        let answer = inventory::within(&collector, COLLECTOR_WAIT, report(&collector)).await?;
        self.collector = Some(collector);
        Ok(answer)
    }
}

const COLLECTOR_WAIT: Duration = Duration::from_secs(10);
