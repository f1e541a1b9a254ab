//! Reads a file of another tool into hosts.

use std::collections::HashMap;
use std::net::IpAddr;

use collector_api::v1::{ImportSightingsRequest, ImportSightingsResponse};
use common::error::Error;
use common::networks::parse_network;
use common::reason::Reason;
use ipnet::IpNet;

use super::formats;
use crate::limits::{HOSTS_MAX, NETWORKS_MAX};
use crate::model::{Host, Sighting, Source};

/// The hosts of a file, and the answer except for its `new_hosts`.
pub(crate) fn read(
    request: &ImportSightingsRequest,
    now_ms: u64,
) -> Result<(HashMap<IpAddr, Host>, ImportSightingsResponse), Error> {
    let invalid = |message| Error::new(Reason::InvalidArgument, message);
    if request.networks.len() > NETWORKS_MAX {
        return Err(invalid(format!("name at most {NETWORKS_MAX} networks")));
    }
    let networks = request
        .networks
        .iter()
        .map(|it| parse_network(it).map_err(invalid));
    let networks: Vec<_> = networks.collect::<Result<_, _>>()?;
    let (mut hosts, mut has_more) = (HashMap::<_, Host>::new(), false);
    let (format, mut problems) = formats::read(&request.content, now_ms, &mut |sighting| {
        if !is_requested(&sighting, &networks) {
            return;
        }
        if hosts.len() >= HOSTS_MAX && !hosts.contains_key(&sighting.address) {
            has_more = true;
            return;
        }
        let host = hosts.entry(sighting.address).or_default();
        host.merge(Host::sighted(sighting, now_ms));
    })?;
    if has_more {
        let warning = format!("only the first {HOSTS_MAX} hosts are stored: name fewer networks");
        problems.warnings.push(warning);
    }
    let response = ImportSightingsResponse {
        format: format.to_owned(),
        hosts: hosts.len() as u64,
        new_hosts: 0,
        unreadable: problems.unreadable,
        warnings: problems.warnings,
    };
    Ok((hosts, response))
}

fn is_requested(sighting: &Sighting, networks: &[IpNet]) -> bool {
    let address = sighting.address;
    if address.is_unspecified() || address.is_multicast() {
        return false;
    }
    if !networks.is_empty() {
        return networks.iter().any(|network| network.contains(&address));
    }
    // Zeek's log has both ends of every connection, also those in the internet.
    sighting.source != Source::Zeek
        || match address {
            IpAddr::V4(address) => address.is_private(),
            IpAddr::V6(address) => address.is_unique_local(),
        }
}
