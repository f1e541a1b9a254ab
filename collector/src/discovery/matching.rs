//! Decides which enrolled device a discovered host is, and how sure that is.
//!
//! Addresses are reassigned and can be forged, so a match only describes: it never changes a
//! device's facts, and grants nothing.

use std::collections::HashMap;
use std::net::IpAddr;

use collector_api::fact;
use findings::host::Host;
use findings::host::scanned::{ScannedHost, Scans};

use super::reports;
use crate::cluster::view::ClusterView;
use crate::limits::{ADDRESS_MATCH_MS, ROUTER_ADDRESSES_MIN};
use crate::model::Observations;

/// What an enrolled device can be recognised by.
#[derive(Debug, Default)]
pub(crate) struct Candidate<'a> {
    pub(crate) device_id: &'a str,
    /// Where its latest flow came from.
    pub(crate) address: Option<IpAddr>,
    pub(crate) mac: Option<&'a str>,
    /// Since when it has `address`.
    pub(crate) first_seen_ms: u64,
    pub(crate) last_seen_ms: u64,
    /// The single addresses that its routes permit.
    pub(crate) routed: &'a [IpAddr],
}

/// The devices in service, also those that no gateway has seen.
pub(crate) fn candidates<'a>(
    observations: &'a Observations,
    view: &'a ClusterView,
) -> Vec<Candidate<'a>> {
    let in_service = view.devices.iter().filter(|(_, it)| !it.is_revoked);
    let all = in_service.map(|(device_id, _)| {
        let device = observations.devices.get(device_id);
        let address = device.and_then(|it| it.facts.iter().find(|it| it.name == fact::ADDRESS));
        Candidate {
            device_id,
            address: address.and_then(|it| it.value.parse().ok()),
            mac: device.and_then(|it| it.fact(fact::MAC)),
            first_seen_ms: address.map_or(0, |it| it.first_seen_ms),
            last_seen_ms: device.map_or(0, |it| it.last_seen_ms),
            routed: view.routes.addresses_of(device_id),
        }
    });
    all.collect()
}

/// How sure a match is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Confidence {
    /// The host counts as that device.
    Certain,
    /// The host stays unknown.
    Possible,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Match<'a> {
    pub(crate) device: Option<(&'a str, Confidence)>,
    pub(crate) evidence: String,
    /// With a device: why it is or may be that one.
    pub(crate) reason: String,
}

/// The devices by their addresses, and how many hosts share each MAC address.
pub(crate) struct Matcher<'a> {
    by_address: HashMap<IpAddr, Vec<&'a Candidate<'a>>>,
    by_mac: HashMap<&'a str, Vec<&'a Candidate<'a>>>,
    by_route: HashMap<IpAddr, Vec<&'a Candidate<'a>>>,
    /// The periods in which IPv4 addresses had this MAC address. One interface has many of IPv6.
    periods: HashMap<&'a str, Vec<(u64, u64)>>,
    scanned: HashMap<IpAddr, Vec<&'a ScannedHost>>,
}

impl<'a> Matcher<'a> {
    pub(crate) fn new(
        devices: &'a [Candidate<'a>],
        hosts: impl Iterator<Item = (&'a IpAddr, &'a Host)>,
        scans: &'a Scans,
    ) -> Self {
        let mut by_address = HashMap::new();
        let mut by_mac = HashMap::new();
        let mut by_route = HashMap::<_, Vec<_>>::new();
        for device in devices {
            for address in device.routed {
                by_route.entry(*address).or_default().push(device);
            }
            if let Some(address) = device.address {
                by_address
                    .entry(address)
                    .or_insert_with(Vec::new)
                    .push(device);
            }
            if let Some(mac) = device.mac {
                by_mac.entry(mac).or_insert_with(Vec::new).push(device);
            }
        }
        let mut periods = HashMap::new();
        for (_, host) in hosts.filter(|(address, _)| address.is_ipv4()) {
            if let Some(mac) = host.mac.as_deref() {
                let period = (host.first_seen_ms, host.last_seen_ms);
                periods.entry(mac).or_insert_with(Vec::new).push(period);
            }
        }
        Self {
            by_address,
            by_mac,
            by_route,
            periods,
            scanned: reports::list::by_address(scans),
        }
    }

    /// The host's MAC address, unless several addresses had it at about the same time: packets from
    /// other networks have that of their router.
    pub(crate) fn own_mac<'h>(&self, host: &'h Host) -> Option<&'h str> {
        let mac = host.mac.as_deref()?;
        let is_near = |(first_ms, last_ms): &&(u64, u64)| {
            *first_ms <= host.last_seen_ms.saturating_add(ADDRESS_MATCH_MS)
                && host.first_seen_ms <= last_ms.saturating_add(ADDRESS_MATCH_MS)
        };
        let sharing = self.periods.get(mac).into_iter().flatten().filter(is_near);
        (sharing.take(ROUTER_ADDRESSES_MIN).count() < ROUTER_ADDRESSES_MIN).then_some(mac)
    }

    /// The devices that have or had an address, and whether only a route says so. What was observed
    /// at the time counts more than a route, and a route more than what was at another time.
    fn with_address(&self, address: IpAddr, host: &Host) -> (&[&'a Candidate<'a>], bool) {
        let [observed, routed] = [&self.by_address, &self.by_route]
            .map(|devices| devices.get(&address).map_or(&[][..], Vec::as_slice));
        if routed.len() == 1 && !observed.iter().any(|it| is_at_the_same_time(it, host)) {
            (routed, true)
        } else {
            (observed, false)
        }
    }

    /// A scanner's report was matched as of its own time.
    fn find_scanned(&self, address: IpAddr) -> Match<'a> {
        let latest = self.scanned.get(&address).and_then(|all| all.first());
        let Some(owner) = latest.and_then(|latest| latest.owner.as_ref()) else {
            return unknown("no device had its IP or MAC address at the time of its scan");
        };

        // Orders and segments act on the addresses of a device's hosts.
        let id = &*owner.id;
        let holders = [&self.by_address, &self.by_route].map(|devices| devices.get(&address));
        let holders = Vec::from_iter(holders.into_iter().flatten().flatten());
        if holders.is_empty() || holders.iter().any(|holder| holder.device_id == id) {
            let reason = "it had its IP or MAC address at the time of its scan";
            Match::of(id, Confidence::Certain, reason.to_owned())
        } else {
            let reason = "it was at the time of its scan, but another device now has the address";
            Match::of(id, Confidence::Possible, reason.to_owned())
        }
    }

    pub(crate) fn find(&self, address: IpAddr, host: &Host) -> Match<'a> {
        use Confidence::{Certain, Possible};
        if host.is_only_of_scanners() {
            return self.find_scanned(address);
        }

        let mac = self.own_mac(host);
        let with_mac = mac
            .and_then(|mac| self.by_mac.get(mac))
            .map_or(&[][..], Vec::as_slice);
        let (with_address, is_routed) = self.with_address(address, host);
        let (device, confidence, reason) = match (with_mac, with_address) {
            ([one], [other]) if one.device_id != other.device_id => {
                let other = other.device_id;
                (
                    one,
                    Possible,
                    format!("it has its MAC address, but the IP address of {other}"),
                )
            }
            ([one], _) => (
                one,
                Certain,
                "it has the MAC address that its edge gateway saw".to_owned(),
            ),
            (_, [one]) if mac.is_some() && one.mac.is_some_and(|it| Some(it) != mac) => (
                one,
                Possible,
                "it has its IP address, but another MAC address".to_owned(),
            ),
            (_, [one]) if is_routed => (one, Certain, "its route names this address".to_owned()),
            (_, [one]) if is_at_the_same_time(one, host) => (
                one,
                Certain,
                "it had its IP address at the same time".to_owned(),
            ),
            (_, [one]) => (
                one,
                Possible,
                "it had its IP address at another time".to_owned(),
            ),
            ([], []) => return unknown("no enrolled device has its IP or MAC address"),
            _ => return unknown("several enrolled devices have its IP or MAC address"),
        };
        Match::of(device.device_id, confidence, reason)
    }
}

impl<'a> Match<'a> {
    fn of(id: &'a str, confidence: Confidence, reason: String) -> Self {
        let verb = match confidence {
            Confidence::Certain => "is",
            Confidence::Possible => "may be",
        };
        Self {
            device: Some((id, confidence)),
            evidence: format!("this {verb} {id}: {reason}"),
            reason,
        }
    }
}

fn is_at_the_same_time(device: &Candidate<'_>, host: &Host) -> bool {
    let first_ms = device.first_seen_ms.min(device.last_seen_ms);
    let last_ms = device.last_seen_ms.saturating_add(ADDRESS_MATCH_MS);
    let period = first_ms.saturating_sub(ADDRESS_MATCH_MS)..=last_ms;

    // Of a device whose own connections pass Ward, a sensor may see only the clients.
    let data_ms = host.client_data_ms();
    period.contains(&host.last_seen_ms) || (data_ms != 0 && period.contains(&data_ms))
}

fn unknown(evidence: &str) -> Match<'static> {
    Match {
        device: None,
        evidence: evidence.to_owned(),
        reason: String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::Confidence::{Certain, Possible};
    use super::*;

    const NOW_MS: u64 = 100 * ADDRESS_MATCH_MS;

    fn ip(last: u8) -> IpAddr {
        IpAddr::from([10, 7, 0, last])
    }

    fn device(device_id: &'static str, last: u8, mac: Option<&'static str>) -> Candidate<'static> {
        Candidate {
            device_id,
            address: Some(ip(last)),
            mac,
            first_seen_ms: NOW_MS - 10 * ADDRESS_MATCH_MS,
            last_seen_ms: NOW_MS,
            routed: &[],
        }
    }

    fn host(last: u8, mac: Option<&str>, time_ms: u64) -> (IpAddr, Host) {
        let host = Host {
            mac: mac.map(str::to_owned),
            first_seen_ms: time_ms,
            last_seen_ms: time_ms,
            ..Host::default()
        };
        (ip(last), host)
    }

    #[test]
    fn a_host_counts_as_a_device_only_where_the_evidence_agrees() {
        let routed = [ip(4)];
        let last_week_ms = NOW_MS - 7 * ADDRESS_MATCH_MS;
        let devices = [
            Candidate {
                device_id: "new-1",
                routed: &routed,
                ..Candidate::default()
            },
            device("mon-1", 1, Some("a")),
            device("mon-2", 2, None),
            device("nat-1", 3, None),
            device("nat-2", 3, None),
        ];
        for (hosts, expected) in [
            (vec![host(1, Some("a"), NOW_MS)], Some(("mon-1", Certain))),
            (vec![host(9, Some("a"), NOW_MS)], Some(("mon-1", Certain))),
            (vec![host(2, None, NOW_MS)], Some(("mon-2", Certain))),
            (vec![host(2, None, NOW_MS / 2)], Some(("mon-2", Possible))),
            (vec![host(1, Some("b"), NOW_MS)], Some(("mon-1", Possible))),
            (vec![host(2, Some("a"), NOW_MS)], Some(("mon-1", Possible))),
            (vec![host(2, None, last_week_ms)], Some(("mon-2", Certain))),
            (vec![host(4, None, NOW_MS)], Some(("new-1", Certain))),
            (vec![host(3, None, NOW_MS)], None),
            (vec![host(9, Some("b"), NOW_MS)], None),
            // A router's MAC address neither identifies nor contradicts.
            ([7, 8, 9].map(|it| host(it, Some("a"), NOW_MS)).into(), None),
            (
                [1, 8, 9].map(|it| host(it, Some("r"), NOW_MS)).into(),
                Some(("mon-1", Certain)),
            ),
        ] {
            let scans = Scans::default();
            let matcher = Matcher::new(&devices, hosts.iter().map(|(ip, host)| (ip, host)), &scans);
            let found = matcher.find(hosts[0].0, &hosts[0].1);
            assert_eq!(found.device, expected, "{hosts:?}: {}", found.evidence);
        }
    }
}
