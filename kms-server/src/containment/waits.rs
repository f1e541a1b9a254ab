//! How long this leader has waited for gateways to execute each order.
//!
//! In memory only: a new leader does not know when the former one applied an order, so it restarts
//! the wait. So does this node when it leads again in another term.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use routes::BOX_WAIT;

use crate::state::{ALLOWANCE_DEFAULT_S, ContainLevel, Index, RevokedGateway};

/// A gateway that an order waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Pending {
    pub(crate) gateway_id: String,
    /// After so long it can no longer forward.
    pub(crate) remaining: Duration,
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

    /// The gateways that an order for a device still waits for. `now` must be read after `index`,
    /// so that everything in the index was applied before.
    pub(crate) fn pending(
        &self,
        index: &Index,
        term: u64,
        device_id: &str,
        now: Instant,
    ) -> Vec<Pending> {
        self.unconfirmed(index, term, device_id, now).0
    }

    /// The operators whose statements spare an order the wait for a former host; for a settled
    /// order, those who did when it was settled.
    pub(crate) fn stated_by(
        &self,
        index: &Index,
        term: u64,
        device_id: &str,
        now: Instant,
    ) -> Vec<String> {
        let mut by = self.unconfirmed(index, term, device_id, now).1;
        by.extend(index.settled_by_statements(device_id).iter().cloned());
        Vec::from_iter(by)
    }

    /// The hosts that could forward against an order: those that are waited for, and who has
    /// stated that the others are off.
    fn unconfirmed(
        &self,
        index: &Index,
        term: u64,
        device_id: &str,
        now: Instant,
    ) -> (Vec<Pending>, BTreeSet<String>) {
        let order = index.containment(device_id);
        let mut pending = Vec::new();
        let mut stated_by = BTreeSet::new();
        let mut begun = self.begun(term);
        if order.is_settled() {
            begun.orders.remove(device_id);
            return (pending, stated_by);
        }
        let since = Since::of(&mut begun.orders, device_id, order.epoch, now);
        let longest = longest(self.lease, order.allowance_held_s);
        let left = |since: Instant| (since + longest).saturating_duration_since(now);
        // Other members do not learn of the device, and a gateway refuses what it does not know.
        let members = index.members_seeing(device_id);
        let concerned: BTreeSet<_> = index.ungrouped_gateways().chain(members).collect();
        for &id in &concerned {
            if index.is_enforced_by(&order, id) {
                stated_by.extend(index.single_host_stated_by(&order, id).map(str::to_owned));
            } else if index.is_active_gateway(id) {
                pending.push(Pending {
                    gateway_id: id.to_owned(),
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
            // A bridge forwards without a lease.
            let is_bridging = order.level >= ContainLevel::Restrict
                && index.acknowledged(device_id, id) < order.epoch
                && index
                    .device(device_id)
                    .is_some_and(|it| index.serves(id, &it.gateway))
                && index.is_unreplaced_box(id);
            let remaining = if is_bridging {
                BOX_WAIT
            } else {
                left(since.min(lost))
            };
            if remaining.is_zero() {
                continue;
            }
            if let Some(by) = index.stated_off_by(former) {
                stated_by.insert(by.to_owned());
            } else if pending.iter().all(|it| it.gateway_id != id) {
                // The wait for the present host of the same id is never shorter.
                pending.push(Pending {
                    gateway_id: id.to_owned(),
                    remaining,
                });
            }
        }
        pending.retain(|gateway| !gateway.remaining.is_zero());
        (pending, stated_by)
    }

    /// Revoked gateways that can no longer forward for any device.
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
        let held = index.containments().map(|order| order.allowance_held_s);
        let longest = longest(self.lease, held.fold(ALLOWANCE_DEFAULT_S, u32::max));
        let mut removed = known;
        removed.retain(|former| {
            let lost = Since::of(&mut begun.former, &former.gateway_id, former.epoch, now);
            now.saturating_duration_since(lost) >= longest
                && !index.is_unreplaced_box(&former.gateway_id)
        });
        removed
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

/// The longest time that a gateway forwards without contact: its lease, the allowance, and the
/// difference of two clocks in that time.
fn longest(lease: Duration, allowance_s: u32) -> Duration {
    let nominal = lease + Duration::from_secs(allowance_s.into());
    nominal + nominal / CLOCKS_DIVISOR + CLOCKS_SPARE
}

/// Two clocks differ by one part in so many at most.
const CLOCKS_DIVISOR: u32 = 100;
/// How long reading them may take.
const CLOCKS_SPARE: Duration = Duration::from_millis(100);

#[cfg(test)]
mod tests {
    use envelope::id::KeyId;

    use super::*;
    use crate::state::{
        ContainmentRecord, DeviceRecord, DeviceState, DocumentKey, DocumentRecord, IdentityRecord,
        IdentityState, Record, RecordId, Role, Sealed, Statement,
    };

    const LEASE: Duration = Duration::from_secs(10);

    fn order(epoch: u64, allowance_s: u32) -> Record {
        Record::Containment(Box::new(ContainmentRecord {
            level: ContainLevel::Isolate,
            epoch,
            ..ContainmentRecord::initial("mon-1", allowance_s)
        }))
    }

    fn index(gateways: &[&str], order: Record) -> Index {
        let mut index = Index::default();
        for id in gateways {
            let identity = IdentityRecord {
                role: Role::Gateway,
                id: (*id).to_owned(),
                state: IdentityState::Active,
                keys: Vec::new(),
            };
            let at = RecordId::Identity(Role::Gateway, (*id).to_owned());
            index.put(at, Some(Record::Identity(identity)));
        }
        index.put(RecordId::Containment("mon-1".to_owned()), Some(order));
        index
    }

    fn acknowledge(index: &mut Index, gateway: &str, epoch: u64) {
        let id = RecordId::Acknowledgement("mon-1".to_owned(), gateway.to_owned());
        index.put(id, Some(Record::Acknowledgement(epoch)));
    }

    fn ids(pending: &[Pending]) -> Vec<&str> {
        let ids = pending.iter().map(|gateway| gateway.gateway_id.as_str());
        ids.collect()
    }

    #[test]
    fn each_gateway_is_waited_for_until_it_acknowledged_this_very_order() {
        let waits = PendingContainments::new(LEASE);
        let now = sys::clock::monotonic();
        let mut index = index(&["core", "edge"], order(2, 0));
        assert_eq!(
            ids(&waits.pending(&index, 1, "mon-1", now)),
            ["core", "edge"]
        );
        acknowledge(&mut index, "core", 1);
        assert_eq!(
            ids(&waits.pending(&index, 1, "mon-1", now)),
            ["core", "edge"]
        );
        acknowledge(&mut index, "core", 2);
        assert_eq!(ids(&waits.pending(&index, 1, "mon-1", now)), ["edge"]);
        acknowledge(&mut index, "edge", 2);
        assert_eq!(waits.pending(&index, 1, "mon-1", now), []);
    }

    #[test]
    fn a_gateway_that_never_responds_is_awaited_until_lease_and_allowance_have_surely_expired() {
        let waits = PendingContainments::new(LEASE);
        let began = sys::clock::monotonic();
        let index = index(&["edge"], order(1, 60));
        // 70 s, 1 % of it, and 100 ms.
        let longest = Duration::from_millis(70_800);
        let left = |now| waits.pending(&index, 1, "mon-1", now)[0].remaining;
        assert_eq!(left(began), longest);
        let later = began + Duration::from_secs(70);
        assert_eq!(left(later), Duration::from_millis(800));
        assert_eq!(waits.pending(&index, 1, "mon-1", began + longest), []);
    }

    #[test]
    fn a_replaced_gateway_is_named_once_until_both_hosts_are_done() {
        let waits = PendingContainments::new(LEASE);
        let now = sys::clock::monotonic();
        let mut index = index(&["edge"], order(1, 0));
        let former = RevokedGateway {
            gateway_id: "edge".to_owned(),
            epoch: 1,
        };
        let id = RecordId::FormerGateway("edge".to_owned());
        index.put(id.clone(), Some(Record::FormerGateway(former)));
        assert_eq!(ids(&waits.pending(&index, 1, "mon-1", now)), ["edge"]);
        acknowledge(&mut index, "edge", 1);
        assert_eq!(ids(&waits.pending(&index, 1, "mon-1", now)), ["edge"]);
        index.put(id, None);
        assert_eq!(waits.pending(&index, 1, "mon-1", now), []);
    }

    #[test]
    fn a_revoked_box_that_filters_its_port_is_waited_for_until_it_is_stated_off() {
        let waits = PendingContainments::new(LEASE);
        let lost = sys::clock::monotonic();
        let mut index = index(&[], order(1, 0));
        let sealed = Sealed {
            revision: 1,
            record: vec![1],
        };
        let device = Record::Device(Box::new(DeviceRecord {
            device_id: "mon-1".to_owned(),
            state: DeviceState::Active,
            key_id: KeyId::from_bytes([1; 16]),
            gateway: "bed".to_owned(),
            enrolled_ms: 1,
            revision: 1,
            sealed: sealed.clone(),
        }));
        let port = Record::Document(Box::new(DocumentRecord {
            revision: 1,
            written_ms: 1,
            author: String::new(),
            sealed,
        }));
        let key = DocumentKey {
            kind: "port".to_owned(),
            name: "bed".to_owned(),
        };
        let id = || "box".to_owned();
        let former = RevokedGateway {
            gateway_id: id(),
            epoch: 1,
        };
        index.put_all(vec![
            (RecordId::Device("mon-1".to_owned()), Some(device)),
            (RecordId::Document(key.clone()), Some(port)),
            (
                RecordId::GatewayGroup(id()),
                Some(Record::Group("bed".to_owned())),
            ),
            (
                RecordId::FormerGateway(id()),
                Some(Record::FormerGateway(former.clone())),
            ),
        ]);
        waits.pending(&index, 1, "mon-1", lost);
        let later = lost + longest(LEASE, ALLOWANCE_DEFAULT_S);
        assert_eq!(ids(&waits.pending(&index, 1, "mon-1", later)), ["box"]);
        assert_eq!(waits.expired_gateways(&index, 1, later), []);

        let statement = Statement {
            epoch: 1,
            by: vec!["alice".to_owned()],
        };
        index.put(RecordId::HostOff(id()), Some(Record::Statement(statement)));
        assert_eq!(waits.pending(&index, 1, "mon-1", later), []);
        assert_eq!(waits.stated_by(&index, 1, "mon-1", later), ["alice"]);
        index.put(RecordId::Document(key), None);
        assert_eq!(waits.expired_gateways(&index, 1, later), [former]);
    }

    #[test]
    fn a_new_term_or_order_restarts_the_wait() {
        let waits = PendingContainments::new(LEASE);
        let began = sys::clock::monotonic();
        let later = began + Duration::from_secs(5);
        let mut index = index(&["edge"], order(1, 0));
        let left = |index: &Index, term| waits.pending(index, term, "mon-1", later)[0].remaining;
        let whole = waits.pending(&index, 1, "mon-1", began)[0].remaining;
        assert_eq!(left(&index, 1), whole - Duration::from_secs(5));
        assert_eq!(left(&index, 2), whole);
        waits.pending(&index, 3, "mon-1", began);
        index.put(RecordId::Containment("mon-1".to_owned()), Some(order(2, 0)));
        assert_eq!(left(&index, 3), whole);
    }

    #[test]
    fn a_revoked_gateway_is_waited_for_until_its_lease_and_allowances_expire() {
        let waits = PendingContainments::new(LEASE);
        let lost = sys::clock::monotonic();
        let mut index = index(&[], order(1, 0));
        let former = RevokedGateway {
            gateway_id: "edge".to_owned(),
            epoch: 1,
        };
        let id = RecordId::FormerGateway("edge".to_owned());
        index.put(id, Some(Record::FormerGateway(former.clone())));
        assert_eq!(waits.expired_gateways(&index, 1, lost), []);
        // An order that comes later waits no longer than the loss has left.
        let ordered = lost + Duration::from_secs(4);
        let left = waits.pending(&index, 1, "mon-1", ordered)[0].remaining;
        assert_eq!(left, Duration::from_millis(6_200));
        let over = lost + Duration::from_millis(10_200);
        assert_eq!(waits.pending(&index, 1, "mon-1", over), []);
        // Another device may have the default allowance.
        assert_eq!(waits.expired_gateways(&index, 1, over), []);
        assert_eq!(
            waits.expired_gateways(&index, 1, lost + longest(LEASE, 3_600)),
            [former]
        );
    }
}
