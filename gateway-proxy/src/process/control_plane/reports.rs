//! Starts, changes and stops the gateway's reports to a collector.

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use kms_client::Client;

use super::{ControlPlane, DataPlane};
use crate::config::Config;
use crate::flow::registry;
use crate::reporting::{Reporter, StatusReader};

/// The reporter, if the settings name a collector.
#[derive(Default)]
pub(super) struct Reports {
    reporter: Option<Reporter>,
    status: SharedStatus,
}

/// The status of whichever reporter runs.
pub(in crate::process) type SharedStatus = Arc<ArcSwapOption<StatusReader>>;

impl Reports {
    pub(super) fn new(config: &Config, client: &Client) -> Self {
        let mut reports = Self::default();
        reports.start(config, client, true);
        reports
    }

    pub(super) async fn stop(&mut self) {
        self.status.store(None);
        if let Some(reporter) = self.reporter.take() {
            drop(tokio::task::spawn_blocking(move || drop(reporter)).await);
        }
    }

    fn start(&mut self, config: &Config, client: &Client, is_process_start: bool) {
        let Some(settings) = &config.collector else {
            return;
        };
        let client = client.clone();
        match Reporter::start(
            (config, settings),
            move || client.identity(),
            is_process_start,
            registry::report_all,
        ) {
            Ok(reporter) => {
                self.status.store(Some(Arc::new(reporter.status_reader())));
                self.reporter = Some(reporter);
            }
            Err(error) => tracing::error!(%error,
                "nothing is reported to the collector until a restart; traffic continues"),
        }
    }
}

impl ControlPlane {
    /// Goes over to the `[collector]` of reloaded settings. Flows that are open are reported from
    /// now on, without the names in their first bytes.
    pub(in crate::process) async fn apply_collector(&mut self, config: &Config) {
        if self.reports.reporter.as_ref().map(Reporter::settings) == config.collector.as_ref() {
            return;
        }
        self.reports.stop().await;
        self.reports.start(config, &self.client, false);
        registry::report_all();
        if let DataPlane::Edge { edge_routes, .. } = &self.role {
            edge_routes.devices.report_all();
        }
    }

    pub(in crate::process) fn reporting_status(&self) -> SharedStatus {
        Arc::clone(&self.reports.status)
    }
}
