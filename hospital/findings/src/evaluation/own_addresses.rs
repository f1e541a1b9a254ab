//! The hospital's own addresses. Some hospitals use public ones inside, which a feed may list.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;

use super::detection::Input;
use crate::host::is_private;

/// Those that an indicator can list, each with what it is.
#[derive(Default)]
pub(super) struct OwnAddresses(BTreeMap<IpNet, String>);

/// A sentence for each of the hospital's own addresses and networks that active indicators list.
pub fn own_address_warnings(input: &Input<'_>) -> Vec<String> {
    let indicators = input.catalog.indicators();
    let mut warnings = Vec::new();
    for (network, name) in &OwnAddresses::of(input).0 {
        let values = indicators.overlapping(*network, input.now_ms);
        let values: Vec<_> = values.iter().map(ToString::to_string).collect();
        if !values.is_empty() {
            let values = common::text::first_of(&values, WARNINGS_MAX);
            warnings.push(format!(
                "A feed lists {name} as an indicator ({values}): check that host, and the feed. \
                 Traffic through Ward is no finding, and other traffic with it is a low one."
            ));
        }
    }
    if let more @ 1.. = warnings.len().saturating_sub(WARNINGS_MAX) {
        warnings.truncate(WARNINGS_MAX);
        warnings.push(format!(
            "Feeds list {more} more of the hospital's own addresses."
        ));
    }
    warnings
}

impl OwnAddresses {
    pub(super) fn of(input: &Input<'_>) -> Self {
        let mut own = Self::default();
        if input.catalog.indicators().is_empty() {
            return own;
        }
        for (service, upstream) in &input.controls.upstreams {
            own.add_socket(upstream, "the server of the service", service);
        }
        for row in input.devices() {
            for route in &row.routes {
                own.add_socket(&route.listen, "the gateway", &route.edge);
            }
            // A service may have a name instead of an address, or be in a gateway's settings.
            for peer in &row.peers {
                let server = peer
                    .conversation
                    .as_ref()
                    .map_or("", |it| it.server.as_str());
                own.add_socket(server, "the server of the service", &peer.name);
            }
        }
        for segment in input.controls.segments.iter().flat_map(|it| &it.segments) {
            for gateway in &segment.gateways {
                own.add((*gateway).into(), "a gateway of the segment", &segment.name);
            }
            for network in &segment.networks {
                own.add(*network, "a part of the segment", &segment.name);
            }
        }
        for listener in input.hosts.by_address.values().flat_map(|it| &it.forwarded) {
            own.add(listener.ip().into(), "a", "gateway");
        }
        own
    }

    /// What has this address; the most specific name.
    pub(super) fn name_of(&self, address: IpAddr) -> Option<&str> {
        let mut networks = self.0.iter().rev();
        let (_, name) = networks.find(|(network, _)| network.contains(&address))?;
        Some(name.as_str())
    }

    fn add_socket(&mut self, text: &str, what: &str, name: &str) {
        if let Ok(address) = text.parse::<SocketAddr>() {
            self.add(address.ip().to_canonical().into(), what, name);
        }
    }

    fn add(&mut self, network: IpNet, what: &str, name: &str) {
        if !is_private(network.addr()) {
            self.0
                .entry(network)
                .or_insert_with(|| format!("{what} {name}"));
        }
    }
}

const WARNINGS_MAX: usize = 10;
