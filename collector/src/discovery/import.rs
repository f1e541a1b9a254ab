//! Reads a file of another tool into hosts.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;

use advisories::Catalog;
use collector_api::alert::AlertKind;
use collector_api::v1::{ImportSightingsRequest, ImportSightingsResponse};
use common::error::Error;
use common::networks::parse_network;
use common::reason::Reason;
use common::text::first_of;
use findings::host::{Host, Retests, Scan, Sighting, Source, is_private};
use ipnet::IpNet;

use super::account::Omission;
use super::formats::{self, Format, Sink, Summary};
use super::matching;
use super::routed::Routed;
use super::scope::ForeignHosts;
use crate::cluster::view::ClusterView;
use crate::limits::{HOSTS_MAX, IMPORT_SCANS_MAX, NETWORKS_MAX};
use crate::model::{Changes, Observations};

/// What decides which parts of a file are stored.
#[derive(Default)]
pub(crate) struct Known {
    /// Those that devices in service have, or may have by their routes.
    pub(crate) addresses: HashSet<IpAddr>,
    /// The stored hosts that were seen themselves.
    hosts: HashSet<IpAddr>,
    routed: Routed,
    catalog: Arc<Catalog>,
}

#[derive(Default)]
pub(crate) struct Import {
    hosts: HashMap<IpAddr, Host>,
    /// Each scan of a host, with its time.
    scans: Vec<(IpAddr, u64, Scan)>,
    /// The line and the stored hosts of each row that was understood.
    rows: Vec<(u64, Vec<IpAddr>)>,
    summary: Summary,
}

/// How many entries of a file name each combination of stored hosts.
pub(crate) type Entries = HashMap<Vec<IpAddr>, u64>;

impl Known {
    pub(crate) fn new(
        observations: &Observations,
        view: &ClusterView,
        catalog: Arc<Catalog>,
    ) -> Self {
        let devices = matching::candidates(observations, view);
        let addresses = devices
            .iter()
            .flat_map(|it| it.address.iter().chain(it.routed));
        let hosts = observations.hosts.iter().filter(|(_, it)| it.was_seen());
        Self {
            addresses: addresses.copied().collect(),
            hosts: hosts.map(|(address, _)| *address).collect(),
            routed: Routed::of(observations),
            catalog,
        }
    }

    /// A sweep of a network connects to addresses that no host has.
    fn exists(&self, host: &Sighting) -> bool {
        !host.is_only_target
            || host.answered_ms != 0
            || self.addresses.contains(&host.address)
            || self.hosts.contains(&host.address)
    }

    fn is_requested(&self, source: Source, address: IpAddr, networks: &[IpNet]) -> bool {
        if address.is_unspecified() || address.is_multicast() {
            return false;
        }
        if !networks.is_empty() {
            return networks.iter().any(|network| network.contains(&address));
        }
        // Logs have both ends of every connection, also those in the internet.
        ![Source::Zeek, Source::Suricata].contains(&source)
            || self.addresses.contains(&address)
            || is_private(address)
    }
}

impl Import {
    pub(crate) fn read(
        request: &ImportSightingsRequest,
        known: &Known,
        now_ms: u64,
    ) -> Result<Self, Error> {
        let invalid = |message| Error::new(Reason::InvalidArgument, message);
        if request.networks.len() > NETWORKS_MAX {
            return Err(invalid(format!("name at most {NETWORKS_MAX} networks")));
        }
        let networks = request.networks.iter();
        let networks =
            networks.map(|text| parse_network(text).map_err(|error| invalid(error.to_string())));
        let networks: Vec<_> = networks.collect::<Result<_, _>>()?;
        let mut import = Self::default();
        let mut store = |line, hosts| import.add_row(line, hosts, (known, &networks), now_ms);
        let is_stored = |address| known.is_requested(Source::Suricata, address, &networks);
        let sink = Sink::new(now_ms, &mut store, &is_stored);
        import.summary = formats::read(&request.content, request.line_offset, sink)?;
        Ok(import)
    }

    /// The tools that have written the file.
    pub(crate) fn formats(&self) -> &[Format] {
        &self.summary.formats
    }

    /// Leaves out the hosts that the caller may not describe, and names them.
    pub(crate) fn exclude(&mut self, foreign: &ForeignHosts) {
        self.summary
            .watched
            .retain(|address, _| !foreign.contains(*address, None));
        let skipped = self
            .hosts
            .extract_if(|address, host| foreign.contains(*address, host.mac.as_deref()));
        let skipped: BTreeSet<_> = skipped.map(|(address, _)| address).collect();
        if skipped.is_empty() {
            return;
        }
        self.scans
            .retain(|(address, ..)| !skipped.contains(address));
        for (line, addresses) in self.rows.iter_mut().filter(|(_, hosts)| !hosts.is_empty()) {
            addresses.retain(|address| !skipped.contains(address));
            if addresses.is_empty() {
                let reason = "this gateway is not the edge of its device";
                self.summary.account.omit(*line, Omission::Skipped(reason));
            }
        }
        let skipped: Vec<_> = skipped.iter().map(ToString::to_string).collect();
        self.summary.account.warn(format!(
            "not stored, since this gateway is not the edge of their devices: {}; import those as \
             an operator or an application",
            first_of(&skipped, SKIPPED_SHOWN)
        ));
    }

    /// Adds its hosts to those that are stored. The answer lacks the findings.
    pub(crate) fn apply(
        self,
        observations: &Observations,
        retests: &Retests,
        changes: &mut Changes,
    ) -> (ImportSightingsResponse, Entries) {
        let taken = self.rows.iter().filter(|(_, hosts)| !hosts.is_empty());
        let mut response = self.summary.account.into_response(taken.count() as u64);
        response
            .format
            .extend(self.summary.formats.first().map(<&str>::from));
        for (address, host) in self.hosts {
            let is_new = !observations.hosts.get(&address).is_some_and(Host::was_seen);
            response.hosts += u64::from(host.was_seen());
            response.new_hosts += u64::from(host.was_seen() && is_new);
            changes.add_host(observations, address, host);
        }
        for (address, time_ms, scan) in self.scans {
            if let Some(host) = changes.hosts.get_mut(&address) {
                host.close_missing(&scan, time_ms);
                host.add_retests(retests, &scan, time_ms);
            }
        }
        for (address, watched) in self.summary.watched {
            let changed = changes.hosts.remove(&address);
            if let Some(mut host) = changed.or_else(|| observations.hosts.get(&address).cloned()) {
                host.watched.merge(watched);
                changes.hosts.insert(address, host);
            }
        }
        let mut entries = Entries::new();
        for (_, addresses) in self.rows {
            *entries.entry(addresses).or_default() += 1;
        }
        (response, entries)
    }

    fn add_row(
        &mut self,
        line: u64,
        mut hosts: Vec<Sighting>,
        (known, networks): (&Known, &[IpNet]),
        now_ms: u64,
    ) -> Result<(), Omission> {
        let named = hosts.len();
        hosts.retain(|host| known.exists(host) || self.hosts.contains_key(&host.address));
        let why_skipped = if named == 0 {
            "it names no host"
        } else if hosts.is_empty() {
            "it is a connection to an address at which no host was seen"
        } else if networks.is_empty() {
            "its host is no device and has no private address: name its network with --network"
        } else {
            "its host is outside of --network"
        };
        hosts.retain(|host| known.is_requested(host.source, host.address, networks));
        if hosts.is_empty() {
            self.rows.push((line, Vec::new()));
            return Err(Omission::Skipped(why_skipped));
        }
        let requested = hosts.len();
        let stored = hosts
            .into_iter()
            .filter_map(|host| self.add(host, known, now_ms));
        let stored: Vec<_> = stored.collect();
        if stored.len() < requested {
            self.rows.push((line, Vec::new()));
            return Err(Omission::Refused(
                "the file has too many hosts: name fewer networks",
            ));
        }
        self.rows.push((line, stored));
        Ok(())
    }

    /// Returns its address, unless there are too many hosts. A device is never one too many.
    fn add(&mut self, sighting: Sighting, known: &Known, now_ms: u64) -> Option<IpAddr> {
        let address = sighting.address;
        let scan = sighting.scan.clone();
        let fits = self.hosts.len() < HOSTS_MAX
            || self.hosts.contains_key(&address)
            || known.addresses.contains(&address);
        if !fits || self.scans.len() == IMPORT_SCANS_MAX {
            return None;
        }
        let mut host = Host::sighted(sighting, now_ms);
        // Later rows of the file may displace its destination.
        host.match_indicators(address, known.catalog.indicators(), now_ms);
        // Of a flow through Ward, the gateways report how it is protected.
        if host
            .peers
            .iter()
            .any(|it| known.routed.forwards(address, it))
        {
            host.alerts.retain(|it| !it.is(AlertKind::ClearText));
        }
        if let Some(scan) = scan {
            self.scans.push((address, host.last_seen_ms, scan));
        }
        self.hosts.entry(address).or_default().merge(host);
        Some(address)
    }
}

const SKIPPED_SHOWN: usize = 20;
