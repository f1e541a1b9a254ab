//! Which gateways an order waits for, and for how long.

mod one_end;

use envelope::id::KeyId;

use super::*;
use crate::state::{
    DeviceRecord, DeviceState, DocumentKey, DocumentRecord, IdentityRecord, IdentityState, Record,
    RecordId, Role, Sealed, Statement,
};

const LEASE: Duration = Duration::from_secs(10);

impl PendingContainments {
    fn pending(&self, index: &Index, term: u64, device_id: &str, now: Instant) -> Vec<Pending> {
        self.progress(index, term, device_id, now).pending
    }
}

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
    assert_eq!(
        waits.progress(&index, 1, "mon-1", later).stated_by,
        ["alice"]
    );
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
