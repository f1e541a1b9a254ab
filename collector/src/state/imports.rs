//! Stores the hosts of another tool's file, and counts the findings that they give.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;

use collector_api::finding::FindingState;
use collector_api::v1::{
    DeviceClient, ImportSightingsRequest, ImportSightingsResponse, ImportedFindings,
    ListFindingsRequest,
};
use common::error::Error;
use common::ids::GatewayId;
use common::reason::Reason;
use findings::evaluation::{Rule, retests};
use findings::host::{Alert, Contact};
use inventory::Declared;

use super::Collector;
use crate::cluster::view::ClusterView;
use crate::discovery::clients;
use crate::discovery::formats::{Format, is_kernel_sets};
use crate::discovery::import::{Entries, Import, Known};
use crate::discovery::list::identify;
use crate::discovery::scope::ForeignHosts;
use crate::model::{Changes, Observations};

impl Collector {
    /// Until the cluster is read, no host is matched by a declared MAC address.
    pub(crate) fn device_clients(
        &self,
        observations: &Observations,
        view: &ClusterView,
    ) -> Vec<DeviceClient> {
        match self.evaluator.declarations() {
            Some(declarations) => clients::list(observations, view, &declarations.declared),
            None => clients::list(observations, view, &Declared::default()),
        }
    }

    /// Returns when the hosts are on disk and, unless such imports are frequent, the findings are
    /// evaluated. `gateway` is the caller, if that is one.
    pub(crate) async fn import(
        self: &Arc<Self>,
        gateway: Option<GatewayId>,
        request: ImportSightingsRequest,
    ) -> Result<ImportSightingsResponse, Error> {
        // They come within seconds or minutes, and each reading of the cluster is audited.
        let is_frequent = request.is_followed || is_kernel_sets(&request.content);
        let is_counted = !is_frequent
            && self
                .directory
                .view_since(sys::clock::monotonic())
                .await
                .is_ok();
        if let Some(gateway) = &gateway {
            self.read_scope(gateway, is_frequent).await?;
        }
        let stored = self.blocking(move |it| it.store_import(gateway.as_ref(), &request));
        let (mut response, entries, rules) = stored.await?;
        if rules.is_empty() || is_frequent {
            return Ok(response);
        }
        if is_counted {
            self.refresh_findings().await;
            let counted = self.blocking(move |it| Ok(it.count_findings(&rules, &entries)));
            response.imported = counted.await?;
        }
        if response.imported.is_none() {
            response.warnings.push(OUT_OF_DATE.to_owned());
        }
        Ok(response)
    }

    /// Reads what decides which hosts a gateway may describe. Frequent imports use what was last
    /// read.
    async fn read_scope(
        self: &Arc<Self>,
        gateway: &GatewayId,
        is_frequent: bool,
    ) -> Result<(), Error> {
        let view = self.directory.view();
        if view.is_none_or(|it| !it.routes.roles.contains_key(gateway.as_str())) {
            self.directory.view_since(sys::clock::monotonic()).await?;
        }
        if !is_frequent || self.evaluator.declarations().is_none() {
            self.refresh_findings().await;
        }
        Ok(())
    }

    /// The file is read before reports have to wait. Also returns the rules that read it.
    fn store_import(
        &self,
        gateway: Option<&GatewayId>,
        request: &ImportSightingsRequest,
    ) -> Result<(ImportSightingsResponse, Entries, Vec<Rule>), Error> {
        let now_ms = sys::clock::wall_ms();
        self.check_clock(now_ms)?;
        let view = self.directory.view().unwrap_or_default();
        let known = Known::new(&self.observations(), &view, self.feeds.catalog());
        let mut import = Import::read(request, &known, now_ms)?;
        let rules = import.formats().iter().flat_map(|format| match format {
            Format::Nftables => &[],
            Format::Nmap => Rule::OF_NMAP,
            Format::Zeek => Rule::OF_ZEEK,
            Format::Suricata => Rule::OF_SURICATA,
        });
        let rules = rules.copied().collect();
        let retests = retests(&self.evaluator.register());
        let mut writer = self.writer();
        let observations = self.observations();
        let mut changes = Changes::to(&observations);
        if let Some(gateway) = gateway {
            let declarations = self.evaluator.declarations().ok_or_else(|| {
                let message = "the collector has not read the cluster's devices yet: try again";
                Error::new(Reason::Unavailable, message)
            })?;
            let declared = &declarations.declared;
            let foreign = ForeignHosts::of(&observations, &view, declared, gateway);
            import.exclude(&foreign);
            changes.protected_hosts = foreign.addresses;
        }
        changes.protected_hosts.extend(known.addresses);
        let (response, entries) = import.apply(&observations, &retests, &mut changes);
        let is_urgent = (request.is_followed && has_new_alert(&observations, &changes, now_ms))
            || has_new_contact(&observations, &changes, now_ms);
        drop(observations);
        self.commit(&mut writer, changes, now_ms)?;
        if is_urgent {
            self.evaluator.new_alert.notify_one();
        }
        Ok((response, entries, rules))
    }

    /// `None` while findings are out of date.
    fn count_findings(&self, rules: &[Rule], entries: &Entries) -> Option<ImportedFindings> {
        let declarations = self.evaluator.current_declarations()?;
        let view = self.directory.view()?;
        let addresses: HashSet<_> = entries.keys().flatten().copied().collect();
        let declared = &declarations.declared;
        let hosts = identify(&self.observations(), &view, declared, addresses.into_iter());
        let matched = hosts.iter().filter(|it| it.confidence == "certain");
        let matched = matched.filter_map(|it| Some((it.address.parse().ok()?, &*it.device_id)));
        let matched: HashMap<IpAddr, &str> = matched.collect();
        let of_file: HashSet<&str> = matched.values().copied().collect();
        let mut findings = self
            .findings(&ListFindingsRequest {
                rules: rules.iter().map(|it| it.as_str().to_owned()).collect(),
                states: vec![
                    FindingState::Open.to_string(),
                    FindingState::Accepted.to_string(),
                ],
                with_occurrences: true,
                ..ListFindingsRequest::default()
            })
            .findings;
        findings.retain_mut(|finding| {
            finding
                .occurrences
                .retain(|it| of_file.contains(&*it.device_id));
            !finding.occurrences.is_empty()
        });
        let occurrences = findings.iter().flat_map(|it| &it.occurrences);
        let devices: HashSet<_> = occurrences.map(|it| &it.device_id).collect();
        let unmatched = entries.iter();
        let unmatched =
            unmatched.filter(|(ends, _)| !ends.iter().any(|it| matched.contains_key(it)));
        Some(ImportedFindings {
            findings: findings.len() as u64,
            devices: devices.len() as u64,
            entries: entries.values().sum(),
            unmatched_entries: unmatched.map(|(_, count)| count).sum(),
        })
    }
}

/// The repetition of a current alert can wait for the next regular evaluation.
fn has_new_alert(observations: &Observations, changes: &Changes, now_ms: u64) -> bool {
    changes.hosts.iter().any(|(address, host)| {
        let stored = observations.hosts.get(address);
        let is_known = |alert: &Alert| {
            let mut known = stored.iter().flat_map(|host| &host.alerts);
            known.any(|known| known.is_same(alert) && known.is_current(now_ms))
        };
        let mut alerts = host.alerts.iter();
        alerts.any(|alert| alert.is_current(now_ms) && !is_known(alert))
    })
}

fn has_new_contact(observations: &Observations, changes: &Changes, now_ms: u64) -> bool {
    changes.hosts.iter().any(|(address, host)| {
        let stored = observations.hosts.get(address);
        let is_known = |contact: &Contact| {
            let mut known = stored.iter().flat_map(|host| &host.contacts);
            known.any(|known| known.is_same(contact) && known.is_current(now_ms))
        };
        let mut contacts = host.contacts.iter();
        contacts.any(|contact| contact.is_current(now_ms) && !is_known(contact))
    })
}

pub(super) const OUT_OF_DATE: &str =
    "it is stored, but findings are out of date: see `ward collector status`";
