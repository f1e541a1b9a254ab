//! The anchors document: what one node knows of every node's log by the replicated state.
//!
//! JSON, since auditors read it with their own tools (docs/reference/formats.md freezes it). A node
//! answers it to auditors and keeps a copy beside its log, so that a stopped cluster can be checked
//! too.

use envelope::id::ClusterId;
use kms_server_state::{Anchor, AuditAnchors};
use serde::{Deserialize, Serialize};

use super::binding::BoundKey;
use super::chain::{ChainHead, Digest};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnchorsDocument {
    /// The version of this form.
    pub ward_audit_anchors: u32,
    /// The cluster, lower-case hex.
    pub cluster_id: String,
    /// The N of the `node-N` that wrote this.
    pub node: u64,
    /// The certificates of all authorities, DER in hex; the retired ones last.
    pub ca: Vec<String>,
    pub logs: Vec<LogAnchors>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogAnchors {
    /// The N of `node-N`.
    pub node: u64,
    /// Whether the node was removed from the cluster: its log has ended, and may be elsewhere.
    #[serde(default)]
    pub removed: bool,
    /// The keys that its checkpoints may be signed with, oldest first.
    pub keys: Vec<KeyView>,
    /// Checkpoint lines that a majority of nodes recorded, oldest first; in between, older ones
    /// are thinned out.
    pub anchors: Vec<AnchorView>,
}

/// A [`BoundKey`], each field in hex.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyView {
    /// Ed25519.
    pub public_key: String,
    /// The node's signature of it.
    pub binding: String,
    /// The node's certificate, DER.
    pub certificate: String,
}

/// A line that was recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnchorView {
    pub sequence: u64,
    /// Its SHA-256, hex.
    pub hash: String,
    /// When, milliseconds since 1970-01-01 UTC by the state's clock.
    pub time_ms: u64,
    /// Whether the log, when this was recorded, no longer held the anchor before.
    pub fork: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not an anchors document of format 1")]
pub struct InvalidDocument;

impl AnchorsDocument {
    /// Writes down what `trails` say, as known by node `node`; each with whether its node was
    /// removed.
    pub fn of<'a>(
        cluster_id: ClusterId,
        node: u64,
        ca: &[Vec<u8>],
        trails: impl Iterator<Item = (&'a AuditAnchors, bool)>,
    ) -> Self {
        Self {
            ward_audit_anchors: FORMAT,
            cluster_id: cluster_id.to_string(),
            node,
            ca: ca.iter().map(hex::encode).collect(),
            logs: trails
                .map(|(trail, removed)| LogAnchors::of(trail, removed))
                .collect(),
        }
    }

    /// Reads one.
    pub fn parse(bytes: &[u8]) -> Result<Self, InvalidDocument> {
        let read: Self = serde_json::from_slice(bytes).map_err(|_| InvalidDocument)?;
        if read.ward_audit_anchors == FORMAT {
            Ok(read)
        } else {
            Err(InvalidDocument)
        }
    }

    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("texts and numbers always serialize")
    }

    /// The cluster.
    pub fn cluster_id(&self) -> Result<ClusterId, InvalidDocument> {
        self.cluster_id.parse().map_err(|_| InvalidDocument)
    }

    /// The authority's certificates, DER.
    pub fn ca_der(&self) -> Result<Vec<Vec<u8>>, InvalidDocument> {
        let decode = |text: &String| hex::decode(text).map_err(|_| InvalidDocument);
        self.ca.iter().map(decode).collect()
    }
}

impl LogAnchors {
    fn of(trail: &AuditAnchors, removed: bool) -> Self {
        let key = |key: &kms_server_state::AuditKey| KeyView {
            public_key: hex::encode(key.public_key),
            binding: hex::encode(&key.binding),
            certificate: hex::encode(&key.certificate),
        };
        let anchor = |anchor: &Anchor| AnchorView {
            sequence: anchor.sequence,
            hash: hex::encode(anchor.hash),
            time_ms: anchor.time_ms,
            fork: anchor.fork,
        };
        Self {
            node: trail.node_id.0,
            removed,
            keys: trail.keys.iter().map(key).collect(),
            anchors: trail.anchors.iter().map(anchor).collect(),
        }
    }
}

impl KeyView {
    /// The key.
    pub fn to_bound_key(&self) -> Result<BoundKey, InvalidDocument> {
        let mut public_key = [0; 32];
        hex::decode_to_slice(&self.public_key, &mut public_key).map_err(|_| InvalidDocument)?;
        Ok(BoundKey {
            public_key,
            binding: hex::decode(&self.binding).map_err(|_| InvalidDocument)?,
            certificate: hex::decode(&self.certificate).map_err(|_| InvalidDocument)?,
        })
    }
}

impl AnchorView {
    /// The line.
    pub fn head(&self) -> Result<ChainHead, InvalidDocument> {
        let mut hash = [0; 32];
        hex::decode_to_slice(&self.hash, &mut hash).map_err(|_| InvalidDocument)?;
        Ok(ChainHead {
            sequence: self.sequence,
            hash: Digest::from_bytes(hash),
        })
    }
}

const FORMAT: u32 = 1;
