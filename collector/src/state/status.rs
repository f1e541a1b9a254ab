//! The collector's status, its readiness and its gauges.

use collector_api::v1;
use common::disk::DiskReport;
use common::released_text::health::STORE_LOST;
use common::time::{DAY_MS, is_future};
use metrics::gauge;
use segments::firewall_warning;
use segments::vlan::host_warning;

use super::{Collector, locked};
use crate::limits::{CLOCK_WRONG_MS, DELETION_WARNING_MS};
use crate::model::{Reporter, duration_text};
use crate::{siem, silent};

impl Collector {
    /// The store, and the gateways that have reported and are not revoked.
    pub(crate) fn status(&self) -> v1::GetCollectorStatusResponse {
        let now_ms = sys::clock::wall_ms();
        let view = self.directory.view();

        let mut faults = self.faults();
        let store_fault = self.known_store.check().err();
        faults.extend(store_fault.map(|fault| self.known_store.sentence(&fault)));

        let mut warnings = faults.clone();
        let loss_warning = self.loss_warning(now_ms);
        warnings.extend(loss_warning.clone());
        warnings.extend(self.postponed());
        let disks = self.disks.own();
        let low_disks = disks.iter().filter_map(DiskReport::warning);
        warnings.extend(low_disks.map(|it| format!("The collector's {it}.")));
        let siem = self.siem.status();
        let failing = siem.iter().filter(|destination| destination.is_failing());
        warnings.extend(failing.map(|it| format!("SIEM {}: {}.", it.name, it.error)));
        let firewalls = self.firewalls.list(sys::clock::monotonic(), now_ms);
        warnings.extend(firewalls.iter().filter_map(firewall_warning));
        let radius_hosts = self.radius_hosts.list(sys::clock::monotonic(), now_ms);
        warnings.extend(radius_hosts.iter().filter_map(host_warning));

        let observations = self.observations();
        let meta = &observations.meta;
        if now_ms.saturating_sub(meta.deleted_early_ms) < DELETION_WARNING_MS {
            warnings.push(meta.deleted_early.clone());
        }
        let is_member = |reporter: &&Reporter| {
            (view.as_ref()).is_none_or(|view| view.routes.roles.contains_key(&reporter.gateway))
        };
        let reporters = observations.reporters.values().filter(is_member);
        warnings.extend(reporters.clone().filter_map(|it| warning(it, now_ms)));
        let port = |id: &str| self.ports.status(id, view.as_ref()?);
        let reporters = reporters.map(|stored| v1::Reporter {
            port: port(&stored.gateway),
            source_addresses: self.edge_sources.of(&stored.gateway),
            ..reporter(stored, now_ms)
        });

        v1::GetCollectorStatusResponse {
            now_ms,
            created_ms: meta.created_ms,
            store_bytes: locked(&self.health).usage.bytes,
            store_bytes_max: self.store_bytes_max,
            warnings,
            loss_warning,
            siem,
            firewalls,
            radius_hosts,
            disks: disks.iter().map(Into::into).collect(),
            reporters: reporters.collect(),
            version: Some(common::version::VERSION.to_owned()),
            program_replaced: sys::program::is_replaced(),
            faults: Some(faults.join(" ")),
        }
    }

    /// For a week after a gateway has shown that the store lacks its records.
    pub(super) fn loss_warning(&self, now_ms: u64) -> Option<String> {
        let observations = self.observations();
        let logs = observations.reporters.values().flat_map(|it| &it.logs);
        let lost_ms = logs
            .map(|it| it.store_lost_ms)
            .filter(|it| *it != 0 && now_ms.abs_diff(*it) < DELETION_WARNING_MS)
            .max()?;
        Some(format!(
            "{STORE_LOST} (noticed {} ago), so observations and findings may be missing. Gateways \
             report their active devices again. Add what `ward advisory feeds` lacks, and import \
             scans again.",
            duration_text(now_ms.saturating_sub(lost_ms))
        ))
    }

    /// Why it cannot store reports or answer queries now; empty if it is ready.
    pub(crate) fn faults(&self) -> Vec<String> {
        let mut faults = Vec::from_iter(locked(&self.health).problem.clone());
        let cluster = self.directory.status();
        if !cluster.is_good() {
            faults.push(cluster.to_string());
        }
        let clock = self.check_clock(sys::clock::wall_ms());
        faults.extend(clock.err().map(|error| error.to_string()));
        faults
    }

    pub(crate) fn update_gauges(&self) {
        let status = self.status();
        let view = self.directory.view().unwrap_or_default();
        self.feeds.update_gauges(status.now_ms);
        status.siem.iter().for_each(siem::update_metrics);
        for disk in self.disks.own() {
            for (name, value) in disk.gauges() {
                gauge!(name, "folder" => disk.folder.clone()).set(value);
            }
        }
        let observations = self.observations();
        let devices = observations.devices.iter();
        let since =
            devices.map(|(id, it)| silent::since_ms(&observations, &view, (id, it), status.now_ms));
        let reporters = status.reporters.iter();
        let overdue = reporters.clone().filter(|it| !it.reporting).count();
        for (name, value) in [
            ("ward_collector_devices", observations.devices.len() as u64),
            (
                "ward_collector_devices_silent",
                since.filter(|ms| *ms != 0).count() as u64,
            ),
            ("ward_collector_gateways_not_reporting", overdue as u64),
            (
                "ward_collector_backlog_records",
                reporters.map(|it| it.backlog).sum(),
            ),
            ("ward_collector_store_bytes", status.store_bytes),
            (
                "ward_collector_store_capacity_bytes",
                locked(&self.health).usage.capacity_bytes,
            ),
        ] {
            gauge!(name).set(value as f64);
        }
    }
}

fn warning(reporter: &Reporter, now_ms: u64) -> Option<String> {
    let gateway = &reporter.gateway;
    let offset_ms = reporter.clock_offset_ms.unsigned_abs();
    if is_future(reporter.last_report_ms, now_ms) {
        Some(format!(
            "{gateway} has not reported since the collector's clock was set back."
        ))
    } else if !reporter.is_reporting(now_ms) {
        let pause = duration_text(now_ms - reporter.last_report_ms);
        Some(format!("{gateway} has not reported for {pause}."))
    } else if offset_ms > CLOCK_WRONG_MS {
        let offset = duration_text(offset_ms);
        Some(format!(
            "The clocks of {gateway} and of the collector differ by {offset}."
        ))
    } else if now_ms.saturating_sub(reporter.ignored_event_ms) < DAY_MS {
        Some(format!(
            "Records of {gateway} were ignored in the last day."
        ))
    } else {
        None
    }
}

fn reporter(stored: &Reporter, now_ms: u64) -> v1::Reporter {
    v1::Reporter {
        gateway: stored.gateway.clone(),
        role: stored.role.clone(),
        first_report_ms: stored.first_report_ms,
        last_report_ms: stored.last_report_ms,
        reporting: stored.is_reporting(now_ms),
        last_sequence: stored.logs.last().map_or(0, |log| log.last_sequence),
        records: stored.records,
        lost: stored.lost,
        backlog: stored.backlog,
        clock_offset_ms: stored.clock_offset_ms,
        ignored: stored.ignored,
        ..v1::Reporter::default()
    }
}
