//! Reads a file of another tool into hosts.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::net::IpAddr;

use collector_api::alert;
use collector_api::v1::{ImportSightingsRequest, ImportSightingsResponse};
use common::error::Error;
use common::networks::parse_network;
use common::reason::Reason;
use inventory::phrases::first_of;
use ipnet::IpNet;

use super::formats::Format;
use super::matching;
use super::routed::Routed;
use super::scope::ForeignHosts;
use crate::cluster::view::ClusterView;
use crate::limits::{HOSTS_MAX, NETWORKS_MAX};
use crate::model::{Changes, Host, Observations, Scan, Sighting, Source};

/// What decides which parts of a file are stored.
#[derive(Default)]
pub(crate) struct Known {
    /// Those that devices in service have, or may have by their routes.
    addresses: HashSet<IpAddr>,
    routed: Routed,
}

/// A file that was read.
#[derive(Default)]
pub(crate) struct Import {
    hosts: HashMap<IpAddr, Host>,
    /// The last scan of each host, with its time.
    scans: HashMap<IpAddr, (u64, Scan)>,
    entries: Entries,
    has_more_hosts: bool,
    response: ImportSightingsResponse,
}

/// How many entries of a file name each combination of stored hosts.
pub(crate) type Entries = HashMap<Vec<IpAddr>, u64>;

impl Known {
    pub(crate) fn new(observations: &Observations, view: &ClusterView) -> Self {
        let devices = matching::candidates(observations, view);
        let addresses = devices
            .iter()
            .flat_map(|it| it.address.iter().chain(it.routed));
        Self {
            addresses: addresses.copied().collect(),
            routed: Routed::of(observations),
        }
    }

    fn is_requested(&self, sighting: &Sighting, networks: &[IpNet]) -> bool {
        let address = sighting.address;
        if address.is_unspecified() || address.is_multicast() {
            return false;
        }
        if !networks.is_empty() {
            return networks.iter().any(|network| network.contains(&address));
        }
        // Logs have both ends of every connection, also those in the internet.
        ![Source::Zeek, Source::Suricata].contains(&sighting.source)
            || self.addresses.contains(&address)
            || match address {
                IpAddr::V4(address) => address.is_private(),
                IpAddr::V6(address) => address.is_unique_local(),
            }
    }
}

impl Import {
    /// Reads a file whose format was recognised.
    pub(crate) fn read(
        request: &ImportSightingsRequest,
        format: Format,
        known: &Known,
        now_ms: u64,
    ) -> Result<Self, Error> {
        let invalid = |message| Error::new(Reason::InvalidArgument, message);
        if request.networks.len() > NETWORKS_MAX {
            return Err(invalid(format!("name at most {NETWORKS_MAX} networks")));
        }
        let networks = request.networks.iter();
        let networks = networks.map(|it| parse_network(it).map_err(invalid));
        let networks: Vec<_> = networks.collect::<Result<_, _>>()?;
        let mut import = Self::default();
        let mut problems = format.read(&request.content, now_ms, &mut |mut entry| {
            entry.retain(|it| known.is_requested(it, &networks));
            let stored = entry
                .into_iter()
                .filter_map(|it| import.add(it, known, now_ms));
            let stored = stored.collect();
            *import.entries.entry(stored).or_default() += 1;
        })?;
        if import.has_more_hosts {
            let warning =
                format!("only the first {HOSTS_MAX} hosts are stored: name fewer networks");
            problems.warnings.push(warning);
        }
        import.response = ImportSightingsResponse {
            format: format.as_str().to_owned(),
            hosts: import.hosts.len() as u64,
            unreadable: problems.unreadable,
            warnings: problems.warnings,
            ..ImportSightingsResponse::default()
        };
        Ok(import)
    }

    /// Leaves out the hosts that the caller may not describe, and names them.
    pub(crate) fn exclude(&mut self, foreign: &ForeignHosts) {
        let skipped = self
            .hosts
            .extract_if(|address, host| foreign.contains(*address, host.mac.as_deref()));
        let skipped: BTreeSet<_> = skipped.map(|(address, _)| address).collect();
        if skipped.is_empty() {
            return;
        }
        for (mut addresses, count) in std::mem::take(&mut self.entries) {
            addresses.retain(|it| !skipped.contains(it));
            *self.entries.entry(addresses).or_default() += count;
        }
        let skipped: Vec<_> = skipped.iter().map(ToString::to_string).collect();
        self.response.hosts = self.hosts.len() as u64;
        self.response.warnings.push(format!(
            "not stored, since this gateway is not the edge of their devices: {}; import those as \
             an operator or an application",
            first_of(&skipped, SKIPPED_SHOWN)
        ));
    }

    /// Adds its hosts to those that are stored. The answer lacks the findings.
    pub(crate) fn apply(
        mut self,
        observations: &Observations,
        changes: &mut Changes,
    ) -> (ImportSightingsResponse, Entries) {
        for (address, host) in self.hosts {
            self.response.new_hosts += u64::from(!observations.hosts.contains_key(&address));
            changes.add_host(observations, address, host);
        }
        for (address, (time_ms, scan)) in self.scans {
            if let Some(host) = changes.hosts.get_mut(&address) {
                host.close_missing(&scan, time_ms);
            }
        }
        (self.response, self.entries)
    }

    /// Returns its address, unless there are too many hosts.
    fn add(&mut self, mut sighting: Sighting, known: &Known, now_ms: u64) -> Option<IpAddr> {
        let (address, scan) = (sighting.address, sighting.scan.take());
        if self.hosts.len() >= HOSTS_MAX && !self.hosts.contains_key(&address) {
            self.has_more_hosts = true;
            return None;
        }
        let mut host = Host::sighted(sighting, now_ms);
        // Of a flow through Ward, the gateways report how it is protected.
        if host
            .peers
            .iter()
            .any(|it| known.routed.forwards(address, it))
        {
            host.alerts.retain(|it| it.kind != alert::CLEAR_TEXT);
        }
        if let Some(scan) = scan {
            self.scans.insert(address, (host.last_seen_ms, scan));
        }
        self.hosts.entry(address).or_default().merge(host);
        Some(address)
    }
}

const SKIPPED_SHOWN: usize = 20;
