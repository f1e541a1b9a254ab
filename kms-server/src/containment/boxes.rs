//! The boxes that filter their device's port. A bridge forwards without a lease, so the wait for
//! such a box does not expire.

use common::document::DocumentKind;
use routes::UNLIMITED_WAIT;

use super::hosts::Pending;
use crate::state::{ContainLevel, DocumentKey, IdentityState, Index, Role};

/// Adds those that have not acknowledged the order, in place of a wait for their lease.
pub(crate) fn add_boxes(index: &Index, device_id: &str, pending: &mut Vec<Pending>) {
    let edge = index.device(device_id).map_or("", |device| &device.gateway);
    let port = index.document(&port_key(edge));
    if !port.is_some_and(|it| it.exists()) {
        return;
    }
    let order = index.containment(device_id);
    if order.is_settled() || order.level < ContainLevel::Restrict {
        return;
    }
    for gateway_id in active_edges(index, edge) {
        if !index.is_enforced_by(&order, &gateway_id) {
            pending.retain(|it| it.gateway_id != gateway_id);
            pending.push(Pending {
                gateway_id,
                remaining: UNLIMITED_WAIT,
            });
        }
    }
}

/// The gateways behind a device's edge that are not revoked.
pub(crate) fn active_edges(index: &Index, edge: &str) -> Vec<String> {
    let mut ids = index.edges_named(edge);
    ids.retain(|id| {
        let identity = index.identity(Role::Gateway, id);
        identity.is_some_and(|it| it.state == IdentityState::Active)
    });
    ids
}

/// Of the document that switches the filter of this edge on.
pub(crate) fn port_key(edge: &str) -> DocumentKey {
    DocumentKey {
        kind: DocumentKind::Port.as_str().to_owned(),
        name: edge.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use envelope::id::KeyId;

    use super::*;
    use crate::state::{
        ContainmentRecord, DeviceRecord, DeviceState, DocumentRecord, IdentityRecord, Record,
        RecordId, Sealed,
    };

    #[test]
    fn a_box_is_waited_for_until_it_acknowledges_only_if_it_filters_its_port() {
        let mut index = Index::default();
        let [device_id, id] = ["mon-1", "box-1"].map(str::to_owned);
        let sealed = Sealed {
            revision: 1,
            record: vec![1],
        };
        let identity = Record::Identity(IdentityRecord {
            role: Role::Gateway,
            id: id.clone(),
            state: IdentityState::Active,
            keys: Vec::new(),
        });
        let device = Record::Device(Box::new(DeviceRecord {
            device_id: device_id.clone(),
            state: DeviceState::Active,
            key_id: KeyId::from_bytes([1; 16]),
            gateway: id.clone(),
            enrolled_ms: 1,
            revision: 1,
            sealed: sealed.clone(),
        }));
        let order = Record::Containment(Box::new(ContainmentRecord {
            level: ContainLevel::Isolate,
            epoch: 1,
            ..ContainmentRecord::initial(&device_id, 0)
        }));
        let port = Record::Document(Box::new(DocumentRecord {
            revision: 1,
            written_ms: 1,
            author: String::new(),
            sealed,
        }));
        let acknowledgement = RecordId::Acknowledgement(device_id.clone(), id.clone());
        for (at, record, boxes) in [
            (RecordId::Identity(Role::Gateway, id.clone()), identity, 0),
            (RecordId::Device(device_id.clone()), device, 0),
            (RecordId::Containment(device_id.clone()), order, 0),
            (RecordId::Document(port_key(&id)), port, 1),
            (acknowledgement, Record::Acknowledgement(1), 0),
        ] {
            index.put(at, Some(record));
            let mut pending = Vec::new();
            add_boxes(&index, &device_id, &mut pending);
            assert_eq!(pending.len(), boxes);
            let mut leased = vec![Pending {
                gateway_id: id.clone(),
                remaining: crate::containment::LEASE,
            }];
            add_boxes(&index, &device_id, &mut leased);
            assert_eq!(leased.len(), 1);
            assert_eq!(leased[0].remaining == UNLIMITED_WAIT, boxes == 1);
        }
    }
}
