//! An observed connection over a segment's boundary, and what it shows of the firewall.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;

use collector_api::CollectorClient;
use collector_api::v1::{HostConnection, HostTraffic, ListHostTrafficRequest};
use common::error::Error;
use inventory::addresses::{current_addresses, is_never_routed};

use crate::entry::Direction;
use crate::limits::{ANSWER_TIME_ERROR_MS, FIREWALL_DELAY_MS};
use crate::plan::Plan;
use crate::rules::{Connection, Rules};
use inventory::Row;
use inventory::Snapshot;
use inventory::limits::{COLLECTOR_WAIT, PEER_CURRENT_MS};
use inventory::within;

#[derive(Clone, Copy, Debug)]
pub struct Crossing {
    pub connection: Connection,
    pub last_seen_ms: u64,
    pub answered_ms: u64,
    unanswered_ms: u64,
    /// Whether the peer is a gateway that forwards it.
    pub is_forwarded: bool,
}

impl Crossing {
    /// Those of one member, permitted or not.
    pub fn all(rules: &Rules, host: &HostTraffic) -> Vec<Self> {
        let mut all = Self::of_host(host);
        all.retain(|it| !rules.contains(it.connection.peer));
        all
    }

    /// Those of any host, also within its subnet.
    #[must_use]
    pub fn of_host(host: &HostTraffic) -> Vec<Self> {
        let Ok(member) = host.address.parse() else {
            return Vec::new();
        };
        let all = host.connections.iter();
        let all = all.filter_map(|seen| Self::read(member, seen));
        all.filter(|it| !is_never_routed(it.connection.peer))
            .collect()
    }

    /// One that a gateway has reported.
    pub(super) fn forwarded(connection: Connection, last_seen_ms: u64) -> Self {
        Self {
            connection,
            last_seen_ms,
            answered_ms: 0,
            unanswered_ms: 0,
            is_forwarded: true,
        }
    }

    fn read(member: IpAddr, seen: &HostConnection) -> Option<Self> {
        let direction = if seen.is_inbound {
            Direction::In
        } else {
            Direction::Out
        };
        Some(Self {
            connection: Connection {
                direction,
                transport: seen.transport.parse().ok()?,
                member,
                peer: seen.peer.parse::<IpAddr>().ok()?.to_canonical(),
                port: seen.port.try_into().ok()?,
            },
            last_seen_ms: seen.last_seen_ms,
            answered_ms: seen.answered_ms,
            unanswered_ms: seen.unanswered_ms,
            is_forwarded: seen.is_forwarded,
        })
    }

    /// Whether the latest connection was answered; `None` if no sensor could see that.
    #[must_use]
    pub fn is_answered(&self) -> Option<bool> {
        if self.unanswered_ms > self.answered_ms + ANSWER_TIME_ERROR_MS {
            return Some(false);
        }
        (self.answered_ms != 0).then_some(true)
    }

    /// The time of its latest connection, if no sensor could see whether that was answered.
    #[must_use]
    pub fn undecided_ms(&self) -> Option<u64> {
        let decided_ms = self.answered_ms.max(self.unanswered_ms) + ANSWER_TIME_ERROR_MS;
        Some(self.last_seen_ms).filter(|seen_ms| *seen_ms > decided_ms)
    }

    #[must_use]
    pub fn was_ever_answered(&self) -> bool {
        self.answered_ms != 0
    }

    /// Whether it was last answered at a time at which the firewall should have dropped it. A route
    /// that was removed since then has permitted those that a gateway has forwarded.
    #[must_use]
    pub fn has_passed_firewall(&self, rules: &Rules) -> bool {
        self.is_answered() == Some(true)
            && !self.is_forwarded
            && self.was_to_be_dropped(rules, self.answered_ms.saturating_sub(FIREWALL_DELAY_MS))
    }

    /// Whether it was last tried at such a time, and got no answer.
    #[must_use]
    pub fn was_stopped(&self, rules: &Rules) -> bool {
        self.is_answered() == Some(false) && self.was_to_be_dropped(rules, self.unanswered_ms)
    }

    fn was_to_be_dropped(&self, rules: &Rules, time_ms: u64) -> bool {
        let member = self.connection.member;
        let is_forbidden = rules.is_enforced()
            && time_ms >= rules.document.value.enforced_ms
            && rules.filters(member)
            && !rules.has_permitted(&self.connection, time_ms);
        is_forbidden || rules.isolated.get(&member).is_some_and(|it| time_ms >= *it)
    }

    /// As [`Self::is_answered`], without an answer from before it was filtered.
    pub(super) fn is_answered_under(&self, rules: &Rules) -> Option<bool> {
        let is_former = self.answered_ms < rules.document.value.enforced_ms
            && rules.filters(self.connection.member);
        self.is_answered()
            .filter(|is_answered| !(*is_answered && is_former))
    }
}

/// Reads what sensors have seen of the hosts of some segments.
pub async fn load_traffic(
    collector: &CollectorClient,
    segments: &[&Rules],
) -> Result<Vec<HostTraffic>, Error> {
    let networks = segments.iter().flat_map(|rules| &rules.networks);
    let networks: Vec<_> = networks.map(ToString::to_string).collect();
    if networks.is_empty() {
        return Ok(Vec::new());
    }
    let answer = collector.list_host_traffic(ListHostTrafficRequest { networks });
    Ok(within(collector, COLLECTOR_WAIT, answer).await?.hosts)
}

/// The addresses that a device's routes name, and those at which it was seen.
#[must_use]
pub fn addresses_of(plan: &Plan, row: &Row) -> BTreeSet<IpAddr> {
    let seen = row.hosts.iter().map(|host| &host.address);
    let seen = seen.chain([&row.address]).filter_map(|it| it.parse().ok());
    plan.addresses(&row.id).chain(seen).collect()
}

/// For each device, the addresses that a firewall must filter to stop it: its current ones, and
/// those of unknown hosts with one of its MAC addresses.
#[must_use]
pub fn addresses_to_stop(snapshot: &Snapshot) -> HashMap<String, Vec<IpAddr>> {
    fn macs(row: &Row) -> impl Iterator<Item = &String> {
        row.hosts
            .iter()
            .map(|it| &it.mac)
            .filter(|it| !it.is_empty())
    }
    let mut unknown = HashMap::<_, Vec<_>>::new();
    let now_ms = snapshot.now_ms;
    let hosts = snapshot.rows.iter().filter(|row| !row.is_enrolled());
    for row in hosts.filter(|row| now_ms.saturating_sub(row.last_seen_ms) < PEER_CURRENT_MS) {
        for mac in macs(row) {
            unknown
                .entry(mac)
                .or_default()
                .extend(current_addresses(row, now_ms));
        }
    }
    let all = snapshot.rows.iter().map(|row| {
        let mut own = current_addresses(row, now_ms);
        own.extend(macs(row).filter_map(|mac| unknown.get(mac)).flatten());
        (row.id.clone(), own)
    });
    all.collect()
}
