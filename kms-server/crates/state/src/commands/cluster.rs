//! The cluster itself: its beginning, its formats, and the removal of nodes.

use common::offline_allowance::NO_LIMIT_S;
use envelope::id::ClusterId;
use serde::{Deserialize, Serialize};

use super::{PutPolicy, sealed};
use crate::context::ApplyContext;
use crate::{
    ARCHIVE_FORMAT_SERIES, ClusterRecord, DepartedNode, FORMAT_BACKUPS, FORMAT_NO_LIMIT,
    FORMAT_SERIES, IdentityKey, IdentityRecord, IdentityState, NodeId, NodeRecord, Outcome, Record,
    RecordId, RecordPath, Refusal, Role, SealWrap, SpkiHash,
};

/// Everything a new cluster starts from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Genesis {
    /// Random.
    #[serde(with = "crate::wire::id16")]
    pub cluster_id: ClusterId,
    pub trust_domain: String,
    /// Of everything stored from here on: that of the first node's program, not of the program that
    /// applies this.
    pub format_version: u32,
    /// Every wrap holds the same root.
    pub seal_wraps: Vec<SealWrap>,
    /// The term keys, a sealed record.
    #[serde(with = "serde_bytes")]
    pub key_ring: Vec<u8>,
    /// The authority's private key, a sealed record.
    #[serde(with = "serde_bytes")]
    pub ca_key: Vec<u8>,
    /// The authority's certificates, DER, newest first.
    pub ca_certificates: Vec<Vec<u8>>,
    pub node: NodeRecord,
    /// The first node's identity, and whoever else is known from the start.
    pub identities: Vec<FirstIdentity>,
    pub policies: Vec<PutPolicy>,
}

/// An identity that needs no join token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstIdentity {
    pub role: Role,
    /// Which one; a node's is its number.
    pub id: String,
    pub spki_sha256: SpkiHash,
    pub not_after_ms: u64,
}

impl Genesis {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let cluster_id = context.cluster_id;
        for wrap in &self.seal_wraps {
            sealed::check_sealed(
                cluster_id,
                &RecordPath::root_wrap(&wrap.seal),
                None,
                &wrap.record,
            )?;
        }
        let key_ring = sealed::check_sealed(cluster_id, &RecordPath::ring(), None, &self.key_ring)?;
        let ca_key = sealed::check_sealed(cluster_id, &RecordPath::ca_key(), None, &self.ca_key)?;
        context.writes.put(
            RecordId::Cluster,
            Record::Cluster(Box::new(ClusterRecord {
                cluster_id,
                trust_domain: self.trust_domain.clone(),
                format_version: self.format_version,
                seal_wraps: self.seal_wraps.clone(),
                key_ring,
                ca_key,
                ca_certificates: self.ca_certificates.clone(),
                created_ms: context.now_ms,
            })),
        );
        let first = self.node.node_id;
        context.writes.put(
            RecordId::Node(first),
            Record::Node(Box::new(self.node.clone())),
        );
        // Never below the first node's own id: an id is given once.
        context.counters.next_node_id = first.0.saturating_add(1);
        for identity in &self.identities {
            context.writes.put(
                RecordId::Identity(identity.role, identity.id.clone()),
                Record::Identity(identity.to_record()),
            );
        }
        for policy in &self.policies {
            policy.apply(context)?;
        }

        // Only a new cluster is known to have no applications that read with an earlier release.
        if self.format_version >= FORMAT_SERIES {
            let format = Record::ArchiveFormat(ARCHIVE_FORMAT_SERIES);
            context.writes.put(RecordId::ArchiveFormat, format);
        }
        if self.format_version >= FORMAT_NO_LIMIT {
            let allowance = Record::DefaultAllowance(NO_LIMIT_S);
            context.writes.put(RecordId::DefaultAllowance, allowance);
        }
        Ok(Outcome::Begun)
    }
}

impl FirstIdentity {
    pub(crate) fn to_record(&self) -> IdentityRecord {
        IdentityRecord {
            role: self.role,
            id: self.id.clone(),
            state: IdentityState::Active,
            keys: vec![IdentityKey {
                spki_sha256: self.spki_sha256,
                not_after_ms: self.not_after_ms,
            }],
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaiseFormat {
    pub version: u32,
    /// The next node id when it was decided: nodes that joined since have not confirmed that they
    /// know the version.
    pub next_node_id: u64,
}

impl RaiseFormat {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let cluster = context.index.cluster().ok_or(Refusal::NotBegun)?;
        let rises = self.version > cluster.format_version;
        if !rises || self.next_node_id != context.counters.next_node_id {
            return Err(Refusal::Conflict);
        }
        let mut cluster = cluster.clone();
        cluster.format_version = self.version;
        let record = Record::Cluster(Box::new(cluster));
        context.writes.put(RecordId::Cluster, record);
        Ok(Outcome::FormatRaised)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetArchiveFormat {
    pub format: u32,
}

impl SetArchiveFormat {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if self.format < context.index.archive_format() {
            return Err(Refusal::Conflict);
        }

        let format = Record::ArchiveFormat(self.format);
        context.writes.put(RecordId::ArchiveFormat, format);
        Ok(Outcome::Stored)
    }
}

/// Changes nothing; no other build can read it.
#[cfg(feature = "rehearse-upgrade")]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rehearsal;

#[cfg(feature = "rehearse-upgrade")]
impl Rehearsal {
    pub(super) fn apply(&self, _: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        Ok(Outcome::FormatRaised)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::Command;
    use crate::commands::testing::begin;
    use crate::{FORMAT_VERSION, Index, Proposal, apply};

    fn write(index: &mut Index, command: Command) -> Result<Outcome, Refusal> {
        let effect = apply(index, 1, &Proposal::internal(1, command));
        for (id, record) in effect.writes.into_vec() {
            index.put(id, record);
        }
        effect.answer
    }

    #[test]
    fn the_format_only_rises_and_only_if_no_node_joined_meanwhile() {
        let mut index = Index::default();
        write(&mut index, begin()).unwrap();
        let raise = |version, next_node_id| {
            Command::RaiseFormat(RaiseFormat {
                version,
                next_node_id,
            })
        };
        let next = index.counters().next_node_id;
        let known = FORMAT_VERSION;
        let refused = Err(Refusal::Conflict);
        assert_eq!(write(&mut index, raise(known, next)), refused);
        assert_eq!(write(&mut index, raise(known + 1, next - 1)), refused);
        let raised = write(&mut index, raise(known + 1, next));
        assert_eq!(raised, Ok(Outcome::FormatRaised));
        assert_eq!(index.cluster().unwrap().format_version, known + 1);
        assert_eq!(write(&mut index, raise(known, next)), refused);
    }
}

/// A node that is removed permanently.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoveNode {
    pub node_id: NodeId,
}

impl RemoveNode {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if context.index.node(self.node_id).is_none() {
            return Err(Refusal::NodeNotFound);
        }
        if context.index.nodes().nth(1).is_none() {
            return Err(Refusal::LastNode);
        }
        context.writes.remove(RecordId::Node(self.node_id));
        if context.index.format_version() >= FORMAT_BACKUPS
            && let Some(ring) = context.index.key_ring()
        {
            let departed = Record::DepartedNode(DepartedNode::new(self.node_id, &ring));
            context
                .writes
                .put(RecordId::DepartedNode(self.node_id), departed);
        }
        // The revoked identity stays for ever: it is how others know that this node was one. Its
        // id is never given again, for ids are counted upwards.
        let id = self.node_id.to_string();
        let identity = IdentityRecord {
            role: Role::Node,
            id: id.clone(),
            state: IdentityState::Revoked,
            keys: Vec::new(),
        };
        let record = Record::Identity(identity);
        context
            .writes
            .put(RecordId::Identity(Role::Node, id), record);
        context.counters.identity_epoch += 1;
        Ok(Outcome::NodeRemoved)
    }
}

#[cfg(test)]
mod remove_node_tests {
    use super::*;
    use crate::commands::Command;
    use crate::commands::testing::{begin, genesis};
    use crate::{Index, NodeRecord, Proposal, apply};

    fn write(index: &mut Index, log_index: u64, command: Command) -> Result<Outcome, Refusal> {
        let effect = apply(index, log_index, &Proposal::internal(1, command));
        for (id, record) in effect.writes.into_vec() {
            index.put(id, record);
        }
        effect.answer
    }

    fn remove(index: &mut Index, node: u64) -> Result<Outcome, Refusal> {
        let node_id = NodeId(node);
        write(index, 2, Command::RemoveNode(RemoveNode { node_id }))
    }

    #[test]
    fn a_removed_node_s_identity_is_revoked_and_its_id_never_used_again() {
        let mut index = Index::default();
        write(&mut index, 1, begin()).unwrap();
        assert_eq!(remove(&mut index, 1), Err(Refusal::LastNode));
        let second = NodeRecord {
            node_id: NodeId(2),
            ..genesis().node
        };
        index.put(
            RecordId::Node(NodeId(2)),
            Some(Record::Node(Box::new(second))),
        );
        let next = index.counters().next_node_id;

        assert_eq!(remove(&mut index, 3), Err(Refusal::NodeNotFound));
        assert_eq!(remove(&mut index, 2), Ok(Outcome::NodeRemoved));
        assert!(index.node(NodeId(2)).is_none());
        let identity = index.identity(Role::Node, "2").unwrap();
        assert_eq!(identity.state, IdentityState::Revoked);
        assert_eq!(index.counters().next_node_id, next);
        assert_eq!(index.counters().identity_epoch, 1);
        assert_eq!(remove(&mut index, 2), Err(Refusal::NodeNotFound));
        assert_eq!(remove(&mut index, 1), Err(Refusal::LastNode));
    }
}
