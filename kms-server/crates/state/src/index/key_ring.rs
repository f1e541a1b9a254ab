//! Reads of the seals and terms.

use std::ops::Bound::{Included, Unbounded};

use crate::{
    ClusterRecord, DepartedNode, FIRST_ERASABLE_TERM, Index, KeyRingRecord, ManualSeal, NodeId,
    Record, RecordId, RootWrap, SealKind, SealRecord,
};

impl Index {
    /// The seals and terms, once the cluster has begun.
    pub fn key_ring(&self) -> Option<KeyRingRecord> {
        let stored = self.stored_key_ring().cloned();
        stored.or_else(|| self.cluster().map(initial_key_ring))
    }

    pub fn key_ring_revision(&self) -> u64 {
        self.stored_key_ring().map_or(0, |ring| ring.revision)
    }

    /// The term of every record that is stored now.
    pub fn active_term(&self) -> Option<u32> {
        match self.stored_key_ring() {
            Some(ring) => Some(ring.active_term),
            None => self.cluster().map(initial_term),
        }
    }

    /// Who sealed the cluster by hand; none if it is not.
    pub fn manual_seal(&self) -> Option<&ManualSeal> {
        let Record::ManualSeal(found) = self.get(&RecordId::ManualSeal)? else {
            return None;
        };
        Some(found)
    }

    pub fn departed_nodes(&self) -> impl Iterator<Item = &DepartedNode> {
        self.range((Included(RecordId::DepartedNode(NodeId(0))), Unbounded))
            .map_while(|(_, record)| {
                let Record::DepartedNode(found) = record else {
                    return None;
                };
                Some(found)
            })
    }

    /// The nodes that have not confirmed the erasure of `term`.
    pub fn nodes_with_term(&self, ring: &KeyRingRecord, term: u32) -> Vec<NodeId> {
        let nodes = self.nodes().map(|node| node.node_id);
        let pending = nodes.filter(|node| ring.erased_below_at(*node) <= term);
        pending.collect()
    }

    fn stored_key_ring(&self) -> Option<&KeyRingRecord> {
        let Record::KeyRing(found) = self.get(&RecordId::KeyRing)? else {
            return None;
        };
        Some(found)
    }
}

/// The ring of a cluster whose seals and terms never changed.
fn initial_key_ring(cluster: &ClusterRecord) -> KeyRingRecord {
    let term = initial_term(cluster);
    let seals = cluster.seal_wraps.iter().map(|wrap| SealRecord {
        name: wrap.seal.clone(),
        kind: SealKind::File,
        wrap: RootWrap::UnderSecret(wrap.record.clone()),
        added_ms: cluster.created_ms,
        proved_ms: 0,
    });
    KeyRingRecord {
        revision: 0,
        root_version: 1,
        seals: seals.collect(),
        pending_seal: None,
        oldest_term: term,
        middle_terms: Vec::new(),
        active_term: term,
        staged_term: None,
        records: 0,
        rewrapped: 0,
        erase_through: 0,
        unerasable_until_ms: if term < FIRST_ERASABLE_TERM {
            u64::MAX
        } else {
            0
        },
        erased_below: term,
        erased_by: Vec::new(),
    }
}

fn initial_term(cluster: &ClusterRecord) -> u32 {
    cluster.ca_key.term().unwrap_or(1)
}
