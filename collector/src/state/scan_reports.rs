//! Stores the report of a vulnerability scanner, and counts the findings that it gives.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use collector_api::finding::FindingState;
use collector_api::scan::Scanner;
use collector_api::v1::{
    ImportScanReportRequest, ImportSightingsResponse, ImportedFindings, Occurrence, TakenHost,
};
use common::error::Error;
use common::reason::Reason;
use findings::evaluation::Rule;
use inventory::Declared;

use super::Collector;
use super::imports::OUT_OF_DATE;
use crate::discovery::import::Known;
use crate::discovery::reports::import::import;
use crate::discovery::reports::owners;
use crate::model::Changes;

impl Collector {
    /// Returns when the results are on disk, and the findings are evaluated.
    pub(crate) async fn import_report(
        self: &Arc<Self>,
        request: ImportScanReportRequest,
    ) -> Result<ImportSightingsResponse, Error> {
        // A host stays with the device that it is matched to, so the devices must be today's.
        self.read_declarations_since(sys::clock::monotonic()).await;
        let declarations = self.evaluator.readable_declarations().ok_or_else(|| {
            let message = "nothing was stored, since the collector cannot read the cluster's \
                devices: see `ward collector status`, and try again";
            Error::new(Reason::Unavailable, message)
        })?;

        let stored =
            self.blocking(move |it| it.store_scan_report(&request, &declarations.declared));
        let mut response = stored.await?;
        self.refresh_findings().await;

        self.blocking(move |collector| {
            collector.add_findings(&mut response);
            Ok(response)
        })
        .await
    }

    /// A failure is the store's, which reports it. It must not keep findings from being evaluated.
    pub(super) fn store_scan_owners(&self, declared: &Declared, now_ms: u64) {
        let changes = || {
            let observations = self.observations();
            let mut changes = Changes::to(&observations);
            changes.replace_scans(
                &observations,
                owners::follow(&observations, declared, now_ms),
            );
            changes
        };

        // Reports of gateways wait for the writer, and there is seldom anything to write.
        if changes().needs_commit() {
            let mut writer = self.writer();
            drop(self.commit(&mut writer, changes(), now_ms));
        }
    }

    fn store_scan_report(
        &self,
        request: &ImportScanReportRequest,
        declared: &Declared,
    ) -> Result<ImportSightingsResponse, Error> {
        let now_ms = sys::clock::wall_ms();
        self.check_clock(now_ms)?;
        let view = self.directory.view().unwrap_or_default();

        let mut writer = self.writer();
        let observations = self.observations();
        let (mut changes, response) = import(request, &observations, declared, now_ms)?;
        changes.protected_hosts = Known::new(&observations, &view, self.feeds.catalog()).addresses;
        drop(observations);

        self.commit(&mut writer, changes, now_ms)?;
        Ok(response)
    }

    /// Counts what this scanner now gives for the devices of its report.
    fn add_findings(&self, response: &mut ImportSightingsResponse) {
        if self.evaluator.current_declarations().is_none() {
            return response.warnings.push(OUT_OF_DATE.to_owned());
        }
        let hosts = &mut response.scan.get_or_insert_default().hosts;
        let register = self.evaluator.register();
        let is_of_scanner = |on: &Occurrence| {
            let checks = on.evidence.iter().flat_map(|it| &it.scanner_checks);
            let mut scanners = checks.filter_map(|check| Scanner::of_subject(check));
            scanners.any(|(scanner, _)| scanner.as_str() == response.format)
        };

        let mut by_device = HashMap::<String, Vec<&mut TakenHost>>::new();
        let entries = hosts.len() as u64;
        for host in hosts {
            by_device
                .entry(host.device_id.clone())
                .or_default()
                .push(host);
        }
        let unknown = by_device.remove("").unwrap_or_default().into_iter();
        let mut unknown =
            HashMap::<_, _>::from_iter(unknown.map(|host| (host.address.clone(), host)));
        let unmatched_entries = unknown.len() as u64;

        let mut findings = HashSet::new();
        let mut devices = HashSet::new();
        for (number, entry) in &register.entries {
            let is_forbidden = entry.finding.rule == Rule::ForbiddenScan.as_str();
            for (id, on) in &entry.occurrences {
                let is_current = on.is(FindingState::Open) || on.is(FindingState::Accepted);
                if !is_current {
                    continue;
                }

                let address = on.evidence.as_ref().map_or("", |it| &it.scanned_address);
                let own = by_device.get_mut(id).into_iter().flatten();
                let mut scanned = own.chain(unknown.get_mut(address));
                let scanned = scanned.find(|host| is_forbidden && host.address == address);
                let is_excluded = scanned.is_some();
                if let Some(host) = scanned {
                    host.is_excluded = true;
                }

                if is_excluded || (by_device.contains_key(id) && is_of_scanner(on)) {
                    findings.insert(number);
                    devices.insert(id);
                }
            }
        }

        response.imported = Some(ImportedFindings {
            findings: findings.len() as u64,
            devices: devices.len() as u64,
            entries,
            unmatched_entries,
        });
        if let count @ 1.. = register.dropped {
            response.warnings.push(format!(
                "the results are stored, but {count} findings on devices are not listed, since \
                 there are too many"
            ));
        }
    }
}
