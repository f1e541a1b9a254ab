//! Updates the verdicts on this gateway's routes every second, probes its paths, and reports the
//! verdicts to the nodes (ADR 0111). Only the report needs the KMS.

use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use kms_client::Client;
use routes::delivery::{
    DeliveryReport, DeliveryState, REPORT_INTERVAL, ReportAnswer, RouteDelivery,
};
use sys::clock::monotonic;
use sys::task::AbortOnDrop;
use tokio::sync::watch;
use tokio::time::sleep;

use super::partners::Partners;
use super::service_checks::ServiceChecks;
use super::{ControlPlane, DataPlane};
use crate::admission::DeviceTable;
use crate::delivery::{RouteTracker, SavedPauses};
use crate::edge::{Floating, HealthChecker};
use crate::flow::registry;
use crate::limits::HEALTH_INTERVAL;
use crate::process::draining::DrainingProcesses;
use crate::process::{kms_fault, spawn_owned};

struct Monitor {
    role: Arc<ArcSwap<DataPlane>>,
    devices: DeviceTable,
    floating: Floating,
    cores: HealthChecker,
    service_checks: ServiceChecks,
    partners: Partners,
    /// As of the last second.
    routes: ArcSwap<Vec<Arc<RouteTracker>>>,
}

impl ControlPlane {
    /// For the one process of this gateway that reports to the cluster.
    pub(super) fn monitor_delivery(
        &self,
        state_dir: &Path,
        predecessors: DrainingProcesses,
    ) -> AbortOnDrop<()> {
        let monitor = Monitor {
            role: Arc::clone(&self.current_role),
            devices: self.device_table(),
            floating: self.health().floating().clone(),
            cores: self.cores.clone(),
            service_checks: ServiceChecks::default(),
            partners: Partners::new(self.health().clone()),
            routes: ArcSwap::default(),
        };
        let saved = SavedPauses::load(state_dir);
        let client = self.client.clone();
        let announced = self.announced.subscribe();

        spawn_owned("delivery", async move {
            tokio::join!(
                biased;
                monitor.update_loop(saved),
                monitor.probe_loop(),
                monitor.partner_loop(),
                monitor.indirect_flows_loop(predecessors),
                monitor.report_loop(client, announced),
            );
        })
    }
}

impl Monitor {
    async fn update_loop(&self, mut saved: SavedPauses) {
        let mut next_checked = 0;
        loop {
            let routes = Arc::new(match &**self.role.load() {
                DataPlane::Edge { edge_routes, .. } => edge_routes.refresh_trackers(&self.floating),
                DataPlane::Core { shared, .. } => shared.refresh_trackers(),
            });
            saved.restore(&routes);

            // Policies that depend on the time are evaluated for each check, so routes take turns.
            let now = monotonic();
            let checks = routes.len().min(ADMISSION_CHECKS_MAX);
            for offset in 0..checks {
                let route = &routes[(next_checked + offset) % routes.len()];
                route.check_admission(&self.devices, now);
            }
            next_checked = (next_checked + checks) % routes.len().max(1);

            routes.iter().for_each(|route| route.tick(now));
            self.routes.store(Arc::clone(&routes));
            tokio::join!(saved.save(&routes), sleep(HEALTH_INTERVAL));
        }
    }

    async fn probe_loop(&self) {
        loop {
            sleep(Duration::from_secs(1)).await;
            if let DataPlane::Edge { edge_routes, .. } = &*self.role.load_full() {
                edge_routes.probe_paths().await;
            }
        }
    }

    async fn partner_loop(&self) {
        loop {
            match &*self.role.load_full() {
                DataPlane::Edge { edge_routes, .. } if self.is_in_pair() => {
                    self.partners.probe_round(edge_routes).await;
                }
                DataPlane::Edge { .. } | DataPlane::Core { .. } => sleep(HEALTH_INTERVAL).await,
            }
        }
    }

    fn is_in_pair(&self) -> bool {
        !self.floating.addresses().is_empty()
    }

    /// Follows the flows that use no path of this process: those in plain text, and those that stay
    /// with a former process after an upgrade, for up to hours. Their devices are not quiet.
    async fn indirect_flows_loop(&self, predecessors: DrainingProcesses) {
        let mut known_bytes = HashMap::new();
        loop {
            let mut flows = predecessors.flows().await;
            flows.extend(registry::plain_flows());

            let mut is_answered_by_route = HashMap::<_, bool>::new();
            let former = std::mem::take(&mut known_bytes);
            for flow in flows {
                let [sent, received] = former.get(&flow.flow).copied().unwrap_or([0, 0]);
                if flow.to_service > sent {
                    let name = (flow.device, flow.service);
                    *is_answered_by_route.entry(name).or_default() |= flow.to_device > received;
                }
                known_bytes.insert(flow.flow, [flow.to_service, flow.to_device]);
            }

            self.note_indirect_flows(&is_answered_by_route);
            sleep(INDIRECT_FLOWS_INTERVAL).await;
        }
    }

    fn note_indirect_flows(&self, is_answered_by_route: &HashMap<(String, String), bool>) {
        if is_answered_by_route.is_empty() {
            return;
        }

        for route in self.routes.load().iter() {
            let name = (route.device().to_string(), route.service().to_string());
            if let Some(is_answered) = is_answered_by_route.get(&name) {
                route.note_indirect_flow(*is_answered);
            }
        }
    }

    /// Reports each change at once, and otherwise often enough to remain evidence.
    async fn report_loop(&self, client: Client, mut announced: watch::Receiver<bool>) {
        // Only a known gateway may report. When the sender is dropped, so is this gateway.
        drop(announced.wait_for(|announced| *announced).await);

        let mut last = None;
        let mut due = monotonic();
        loop {
            let report = self.report();
            let pause = HEALTH_INTERVAL + REPORT_PAUSE_PER_ROUTE * report.route_count;
            let summary = Some(without_times(report.clone()));

            if summary != last || monotonic() + pause > due {
                match client.report_delivery(report).await {
                    Ok(answer) => {
                        last = summary;
                        due = monotonic() + self.after_report(answer);
                    }
                    Err(error) => {
                        kms_fault("delivery of routes not reported yet", &error);
                        sleep(REPORT_RETRY_PAUSE).await;
                    }
                }
            }
            sleep(pause.min(REPORT_INTERVAL)).await;
        }
    }

    /// Follows a node's answer. Returns when the next report is due.
    fn after_report(&self, answer: ReportAnswer) -> Duration {
        match &**self.role.load() {
            DataPlane::Edge { .. } if self.is_in_pair() => {
                self.partners.replace(answer.partners);
                SHORT_REPORT_INTERVAL
            }
            DataPlane::Edge { .. } => REPORT_INTERVAL,
            DataPlane::Core { shared, .. } => {
                self.service_checks.start(shared, answer.service_checks);
                SHORT_REPORT_INTERVAL
            }
        }
    }

    fn report(&self) -> DeliveryReport {
        let now = monotonic();
        let trackers = self.routes.load();
        let routes = trackers.iter().map(|route| route.report(now));

        // For a route that the holder of an address leaves out, its partner's verdict would count.
        let is_in_pair = self.is_in_pair();
        let mut routes: Vec<_> = routes.filter(|it| is_in_pair || has_content(it)).collect();

        routes.sort_by_key(|route| {
            let has_pause = route.unusual_pause().is_some();
            (!route.is_life_support, !route.has_problem(), !has_pause)
        });
        let mut bytes = 0;
        routes.retain(|route| {
            bytes += size_of_message(route);
            bytes <= REPORT_BYTES_MAX
        });

        let mut report = DeliveryReport {
            routes,
            cores: self.cores.contacts(),
            service_checks: self.service_checks.results(),
            route_count: u32::try_from(trackers.len()).unwrap_or(u32::MAX),
            ..DeliveryReport::default()
        };
        self.partners.add_to(&mut report);
        report
    }
}

fn has_content(route: &RouteDelivery) -> bool {
    let has_evidence = route.state != DeliveryState::Unknown || !route.reason.is_empty();

    // Its traffic here ends the pause that another edge of its group sees.
    has_evidence || route.quiet_for.is_some() || route.is_notable()
}

/// What is left differs only after a change that the nodes should know of.
fn without_times(mut report: DeliveryReport) -> DeliveryReport {
    for route in &mut report.routes {
        route.lasts = Duration::ZERO;
        route.quiet_for = route.unusual_pause().map(|_| Duration::ZERO);
    }
    report
}

/// No less than it takes in the request.
fn size_of_message(route: &RouteDelivery) -> usize {
    let paths = route.failing_paths.iter();
    let texts = paths.flat_map(|path| [&path.core, &path.reason]);
    let texts = texts.chain([&route.device, &route.service, &route.reason]);
    texts.map(|text| text.len() + 12).sum()
}

/// Routes whose orders and policies are evaluated in one second.
const ADMISSION_CHECKS_MAX: usize = 250;

const INDIRECT_FLOWS_INTERVAL: Duration = Duration::from_secs(4);

/// A large report is made less often.
const REPORT_PAUSE_PER_ROUTE: Duration = Duration::from_micros(800);

/// For cores and pairs, which depend on the answer. A cluster has few of them.
const SHORT_REPORT_INTERVAL: Duration = Duration::from_secs(3);

const REPORT_RETRY_PAUSE: Duration = Duration::from_secs(2);

/// Nodes accept 1 MiB, which must also hold the probed ports.
const REPORT_BYTES_MAX: usize = 900 * 1_024;
