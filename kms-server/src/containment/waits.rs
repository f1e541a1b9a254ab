//! How long this leader has waited for gateways to execute each order.
//!
//! In memory only: a new leader does not know when the former one applied an order, so it restarts
//! the wait. So does this node when it leads again in another term.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use common::offline_allowance::NO_LIMIT_S;
use routes::UNLIMITED_WAIT;

use super::hosts::{
    HostKind, Pending, Statements, Unconfirmed, spare_one_end, with_ended_plain_text,
};
use crate::state::{
    ALLOWANCE_DEFAULT_S, ContainLevel, ContainmentRecord, FORMAT_NO_LIMIT, Index, RevokedGateway,
};

/// How far the present order of a device is carried out.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// Empty once it is complete.
    pub(crate) pending: Vec<Pending>,
    /// The operators whose statements spare it the wait for a former host; for a settled order,
    /// those who did when it was settled.
    pub(crate) stated_by: Vec<String>,
    /// Whether it does without hosts that have not confirmed it, since the other end of their
    /// tunnels has.
    pub(crate) is_by_one_end: bool,
    /// The edges that have not confirmed the end of an order for plain text.
    pub(crate) plain_text_edges: Vec<Pending>,
}

pub(crate) struct PendingContainments {
    lease: Duration,
    begun: Mutex<TermWaits>,
}

/// Waits that began in one term.
#[derive(Default)]
struct TermWaits {
    term: u64,
    /// By device.
    orders: BTreeMap<String, Since>,
    /// By gateway.
    former: BTreeMap<String, Since>,
}

struct Since {
    epoch: u64,
    at: Instant,
}

impl PendingContainments {
    pub(crate) fn new(lease: Duration) -> Self {
        Self {
            lease,
            begun: Mutex::default(),
        }
    }

    pub(crate) fn lease(&self) -> Duration {
        self.lease
    }

    /// `now` must be read after `index`, so that everything in the index was applied before.
    pub(crate) fn progress(
        &self,
        index: &Index,
        term: u64,
        device_id: &str,
        now: Instant,
    ) -> Progress {
        let order = index.containment(device_id);
        let mut begun = self.begun(term);
        if order.is_settled() {
            begun.orders.remove(device_id);
            return Progress {
                stated_by: index.settled_by_statements(device_id).to_vec(),
                ..Progress::default()
            };
        }

        let since = Since::of(&mut begun.orders, device_id, order.epoch, now);
        let (mut hosts, statements) = self.unconfirmed(index, &order, &mut begun, since, now);
        let (stated_by, is_statement_spared) = statements.needed(index, &order, &hosts);

        // Gateways that work confirm within that time, and so have ended their flows as well.
        let unconfirmed = hosts.len();
        let may_confirm = hosts.iter().any(|host| host.kind == HostKind::Present);
        if !may_confirm || now >= since + ALL_GATEWAYS_WAIT {
            spare_one_end(index, &order, &mut hosts);
        }

        Progress {
            is_by_one_end: hosts.len() < unconfirmed || is_statement_spared,
            pending: by_gateway(&hosts),
            plain_text_edges: by_gateway(&with_ended_plain_text(index, &order, &hosts)),
            stated_by,
        }
    }

    /// The hosts that could forward against an order, and who has stated that the others are off.
    fn unconfirmed<'a>(
        &self,
        index: &'a Index,
        order: &ContainmentRecord,
        begun: &mut TermWaits,
        since: Instant,
        now: Instant,
    ) -> (Vec<Unconfirmed<'a>>, Statements<'a>) {
        let device_id = &order.device_id;
        let mut hosts = Vec::new();
        let mut statements = Statements::default();
        let left = |since: Instant| match order.allowance_held_s {
            NO_LIMIT_S => UNLIMITED_WAIT,
            held_s => (since + longest(self.lease, held_s)).saturating_duration_since(now),
        };

        // Other members do not learn of the device, and a gateway refuses what it does not know.
        let members = index.members_seeing(device_id);
        let concerned: BTreeSet<_> = index.ungrouped_gateways().chain(members).collect();
        for &id in &concerned {
            if index.is_enforced_by(order, id) {
                statements
                    .of_clones
                    .extend(index.single_host_stated_by(order, id));
            } else if index.is_active_gateway(id) && !left(since).is_zero() {
                hosts.push(Unconfirmed {
                    gateway_id: id,
                    kind: HostKind::Present,
                    remaining: left(since),
                });
            }
        }

        for former in index.former_gateways() {
            let id = former.gateway_id.as_str();
            let lost = Since::of(&mut begun.former, id, former.epoch, now);
            if index.group_of(id).is_some() && !concerned.contains(id) {
                continue;
            }

            let (kind, remaining) = if is_bridging(index, order, id) {
                (HostKind::FormerBox, UNLIMITED_WAIT)
            } else {
                (HostKind::Former, left(since.min(lost)))
            };
            let host = Unconfirmed {
                gateway_id: id,
                kind,
                remaining,
            };
            match index.stated_off_by(former) {
                _ if remaining.is_zero() => {}
                Some(by) => statements.of_former_hosts.push((host, by)),
                None => hosts.push(host),
            }
        }
        (hosts, statements)
    }

    /// Revoked gateways that can no longer forward for any device. While a device has no limit,
    /// that takes an operator's statement.
    pub(crate) fn expired_gateways(
        &self,
        index: &Index,
        term: u64,
        now: Instant,
    ) -> Vec<RevokedGateway> {
        let mut begun = self.begun(term);
        let known: Vec<_> = index.former_gateways().cloned().collect();
        let ids: BTreeSet<_> = known.iter().map(|former| &former.gateway_id).collect();
        begun.former.retain(|id, _| ids.contains(id));
        if known.is_empty() {
            return Vec::new();
        }

        let held = || index.containments().map(|order| order.allowance_held_s);
        let needs_statement = held().any(|held_s| held_s == NO_LIMIT_S);
        let limits = held().filter(|held_s| *held_s != NO_LIMIT_S);
        let longest = longest(self.lease, limits.fold(ALLOWANCE_DEFAULT_S, u32::max));

        let mut removed = known;
        removed.retain(|former| {
            let lost = Since::of(&mut begun.former, &former.gateway_id, former.epoch, now);
            now.saturating_duration_since(lost) >= longest
                && (!needs_statement || index.stated_off_by(former).is_some())
                && !index.is_unreplaced_box(&former.gateway_id)
        });
        removed
    }

    /// The gateways that have joined again and whose former hosts are to be refused now, each with
    /// the last of those incarnations. Until the new host has run, the former one may be all that
    /// its devices have.
    pub(crate) fn replaced_hosts(
        &self,
        index: &Index,
        term: u64,
        now: Instant,
    ) -> Vec<(String, u32)> {
        if index.format_version() < FORMAT_NO_LIMIT {
            return Vec::new();
        }
        let mut begun = self.begun(term);

        let mut is_due = |id: &str| {
            let Some(former) = index.awaited_host(id) else {
                return true;
            };
            let replaced = Since::of(&mut begun.former, id, former.epoch, now);
            let has_new_host_run = !index.gateway_runs(id).runs.is_empty();
            has_new_host_run && now >= replaced + REPLACED_HOST_TIME
        };
        let due = index.replaced_gateways().filter(|(id, _)| is_due(id));
        due.map(|(id, through)| (id.to_owned(), through)).collect()
    }

    fn begun(&self, term: u64) -> MutexGuard<'_, TermWaits> {
        let mut begun = self.begun.lock().unwrap_or_else(PoisonError::into_inner);
        if begun.term != term {
            *begun = TermWaits {
                term,
                ..TermWaits::default()
            };
        }
        begun
    }
}

impl Since {
    /// When the wait for `epoch` began; now, if it did not yet.
    fn of(waits: &mut BTreeMap<String, Self>, id: &str, epoch: u64, now: Instant) -> Instant {
        match waits.get(id) {
            Some(known) if known.epoch == epoch => known.at,
            Some(_) | None => {
                waits.insert(id.to_owned(), Self { epoch, at: now });
                now
            }
        }
    }
}

/// Whether a former host may still bridge the device's port.
fn is_bridging(index: &Index, order: &ContainmentRecord, gateway_id: &str) -> bool {
    let device = index.device(&order.device_id);
    order.level >= ContainLevel::Restrict
        && index.acknowledged(&order.device_id, gateway_id) < order.epoch
        && device.is_some_and(|it| index.serves(gateway_id, &it.gateway))
        && index.is_unreplaced_box(gateway_id)
}

/// Names each gateway once. Its present host comes first, and that wait is never the shorter one.
fn by_gateway(hosts: &[Unconfirmed<'_>]) -> Vec<Pending> {
    let mut named = BTreeSet::new();
    let firsts = hosts.iter().filter(|host| named.insert(host.gateway_id));
    let pending = firsts.map(|host| Pending {
        gateway_id: host.gateway_id.to_owned(),
        remaining: host.remaining,
    });
    pending.collect()
}

/// The longest time that a gateway forwards without contact: its lease, the allowance, and the
/// difference of two clocks in that time.
fn longest(lease: Duration, allowance_s: u32) -> Duration {
    let nominal = lease + Duration::from_secs(allowance_s.into());
    nominal + nominal / CLOCKS_DIVISOR + CLOCKS_SPARE
}

/// For so long an order waits for every gateway, before one end of the tunnels is enough.
const ALL_GATEWAYS_WAIT: Duration = Duration::from_secs(2);
/// For so long after a gateway has joined again, its former host still serves devices.
const REPLACED_HOST_TIME: Duration = Duration::from_secs(3_600);

/// Two clocks differ by one part in so many at most.
const CLOCKS_DIVISOR: u32 = 100;
/// How long reading them may take.
const CLOCKS_SPARE: Duration = Duration::from_millis(100);

#[cfg(test)]
mod tests;
