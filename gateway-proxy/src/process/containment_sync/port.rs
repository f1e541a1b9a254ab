//! A box's port: fetches its rules for the process that loads them, delays acknowledgements until
//! the kernel has them, and reports to the collector. In other gateways it does nothing.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use collector_api::v1::PortStatus;
use common::error::Error;
use common::ids::DeviceId;
use common::reason::Reason;
use kms_client::Client;
use kms_client::documents::PortRules;
use tokio::sync::{Mutex, Notify};
use tokio::time::{sleep, timeout};

use crate::config::{Config, RoleConfig};
use crate::port::PortFiles;
use crate::process::kms_fault;
use crate::reporting;

pub(super) struct PortSync {
    client: Client,
    files: PortFiles,
    /// `None` unless this gateway is a box.
    cabled_devices: ArcSwapOption<Vec<String>>,
    /// Locked from a request until its answer is saved, so that no older one replaces it.
    fetching: Mutex<()>,
    /// The rules may have changed.
    pub(super) changed: Notify,
}

impl PortSync {
    pub(super) fn new(config: &Config, client: &Client) -> Self {
        Self {
            client: client.clone(),
            files: PortFiles::new(&config.state_dir),
            cabled_devices: ArcSwapOption::from_pointee(cabled_devices(config)),
            fetching: Mutex::new(()),
            changed: Notify::new(),
        }
    }

    pub(super) fn serve(&self, config: &Config) {
        let devices = cabled_devices(config);
        self.cabled_devices.store(devices.map(Into::into));
    }

    /// Never ends.
    pub(super) async fn run(&self) {
        futures::join!(Box::pin(self.fetch_loop()), Box::pin(self.report_loop()));
    }

    /// Whether the port is as the device's last order demands, or is not filtered at all.
    pub(super) async fn is_enforced(&self, device: &DeviceId) -> bool {
        if !self.is_box() {
            return true;
        }
        let Some(rules) = Box::pin(self.fetch()).await else {
            return false;
        };
        if !rules.is_enforced || rules.devices != [device.as_str()] {
            return true;
        }
        let loaded = async {
            let read = || self.with_files(PortFiles::loaded);
            while read().await.is_none_or(|it| it.rules != rules) {
                sleep(LOAD_CHECK_INTERVAL).await;
            }
        };
        timeout(LOAD_TIMEOUT, loaded).await.is_ok()
    }

    fn is_box(&self) -> bool {
        self.cabled_devices.load().is_some()
    }

    async fn fetch_loop(&self) {
        loop {
            let has_failed = self.is_box() && self.fetch().await.is_none();
            let pause = if has_failed {
                RETRY_INTERVAL
            } else {
                FETCH_INTERVAL
            };
            timeout(pause, self.changed.notified()).await.unwrap_or(());
        }
    }

    /// Returns the rules once they are on disk.
    async fn fetch(&self) -> Option<PortRules> {
        let _fetching = self.fetching.lock().await;
        let fetched = self.client.port_rules().await;
        let is_kms_older = |error: &Error| error.reason() == Reason::VersionNewer;
        if fetched.as_ref().is_err_and(is_kms_older) {
            let saved = self.with_files(PortFiles::rules_or_save_empty).await;
            let log = |error: &io::Error| tracing::error!(%error, "rules of the port not saved");
            return saved.inspect_err(log).ok().filter(|it| !it.is_enforced);
        }
        let log = |error: &Error| kms_fault("rules of the port not available", error);
        let rules = fetched.inspect_err(log).ok()?;
        let save = move |files: &PortFiles| files.save_rules(&rules).map(|()| rules);
        let saved = self.with_files(save).await;
        saved
            .inspect_err(|error| tracing::error!(%error, "rules of the port not saved"))
            .ok()
    }

    async fn report_loop(&self) {
        let mut reported = None;
        let mut reported_at = sys::clock::monotonic();
        loop {
            sleep(REPORT_CHECK_INTERVAL).await;
            let Some(cabled_devices) = self.cabled_devices.load_full() else {
                continue;
            };
            let read = |files: &PortFiles| (files.rules(), files.loaded(), files.audit());
            let (rules, loaded, audit) = self.with_files(read).await;
            let rules = rules.unwrap_or_default();
            let status = PortStatus {
                devices: rules.devices,
                members: rules.members,
                cabled_devices: cabled_devices.to_vec(),
                epoch: loaded.as_ref().map_or(0, |it| it.rules.epoch),
                mode: loaded.map(|it| it.mode).unwrap_or_default(),
            };
            let report = (status, audit);
            if reported.as_ref() != Some(&report) || reported_at.elapsed() >= REPORT_INTERVAL {
                reporting::port_changed(report.clone());
                (reported, reported_at) = (Some(report), sys::clock::monotonic());
            }
        }
    }

    async fn with_files<T: Send + 'static>(
        &self,
        work: impl FnOnce(&PortFiles) -> T + Send + 'static,
    ) -> T {
        let files = self.files.clone();
        super::run_blocking(move || work(&files)).await
    }
}

/// A box takes routes only from its device's port. The target of a reverse route is known to be
/// there only if the device's routes have its address.
fn cabled_devices(config: &Config) -> Option<Vec<String>> {
    let (RoleConfig::Edge(edge), Some(_)) = (&config.role, &config.inline) else {
        return None;
    };
    let is_cabled = |id: &&DeviceId| {
        let routes = edge.routes.iter().filter(|route| route.device == **id);
        let is_own = |ip: IpAddr| routes.clone().any(|route| route.from.lists(ip));
        let mut reverse = edge.reverse.iter().filter(|route| route.device == **id);
        reverse.all(|route| route.target.host().parse().is_ok_and(is_own))
    };
    let ids: BTreeSet<_> = edge.routes.iter().map(|it| &it.device).collect();
    let cabled = ids.into_iter().filter(is_cabled);
    Some(cabled.map(ToString::to_string).collect())
}

/// The watch reports every change but that of a group's members.
const FETCH_INTERVAL: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
const LOAD_CHECK_INTERVAL: Duration = Duration::from_millis(50);
const LOAD_TIMEOUT: Duration = Duration::from_secs(3);
const REPORT_CHECK_INTERVAL: Duration = Duration::from_millis(500);
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
