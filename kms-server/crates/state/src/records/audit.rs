//! What the cluster stores of each node's audit log: its keys, and anchors of its chain.

use serde::{Deserialize, Serialize};

use crate::NodeId;

/// One node's log, as a majority of nodes saw it grow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditAnchors {
    pub node_id: NodeId,
    /// The keys that its checkpoints are signed with, newest last; none is ever removed.
    pub keys: Vec<AuditKey>,
    /// Oldest first.
    pub anchors: Vec<Anchor>,
}

/// A public key for checkpoints, bound to its node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditKey {
    /// Ed25519.
    pub public_key: [u8; 32],
    /// The signature of it by the certificate's key.
    #[serde(with = "serde_bytes")]
    pub binding: Vec<u8>,
    /// The node's certificate, DER.
    #[serde(with = "serde_bytes")]
    pub certificate: Vec<u8>,
}

/// A checkpoint line of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Anchor {
    pub sequence: u64,
    /// Its SHA-256, which protects every line before it.
    pub hash: [u8; 32],
    /// By the state's clock.
    pub time_ms: u64,
    /// Whether the log, when this was recorded, no longer held the anchor before.
    pub fork: bool,
}

impl AuditAnchors {
    pub fn new(node_id: NodeId) -> Self {
        Self {
            node_id,
            keys: Vec::new(),
            anchors: Vec::new(),
        }
    }

    /// Records another anchor and removes some others: older anchors are further apart, so that
    /// years need few. Anchors that prove a fork remain.
    pub(crate) fn add_anchor(&mut self, anchor: Anchor) {
        self.anchors.push(anchor);
        while self.anchors.len() > ANCHORS_MAX {
            let Some(least) = self.least_telling() else {
                return;
            };
            self.anchors.remove(least);
        }
    }

    /// The anchor whose removal leaves the smallest gap, relative to its age.
    fn least_telling(&self) -> Option<usize> {
        let newest = self.anchors.last()?.time_ms;
        let candidates = 1..self.anchors.len().checked_sub(ANCHORS_RECENT)?;
        let candidates = candidates.filter(|at| !self.is_pinned(*at));
        // hole / age, compared without division.
        let weight = |at: &usize| {
            let before = &self.anchors[at - 1];
            let after = &self.anchors[at + 1];
            let hole = after.time_ms.saturating_sub(before.time_ms) + 1;
            let age = newest.saturating_sub(after.time_ms) + 1;
            (u128::from(hole), u128::from(age))
        };
        candidates.min_by(|one, other| {
            let (hole, age) = weight(one);
            let (other_hole, other_age) = weight(other);
            (hole * other_age).cmp(&(other_hole * age))
        })
    }

    /// An anchor of a fork and the one before it are evidence; the first few forks are enough.
    fn is_pinned(&self, at: usize) -> bool {
        let marks = |at: usize| self.anchors.get(at).is_some_and(|anchor| anchor.fork);
        let forks_before = self.anchors[..at].iter().filter(|it| it.fork).count();
        (marks(at) || marks(at + 1)) && forks_before < FORKS_MAX
    }
}

/// Anchors stored of one log.
const ANCHORS_MAX: usize = 128;
/// The newest of them, which are never removed.
const ANCHORS_RECENT: usize = 16;
/// Forks whose evidence is stored.
const FORKS_MAX: usize = 16;

const _: () = assert!(ANCHORS_RECENT + 2 * FORKS_MAX + 2 < ANCHORS_MAX);

#[cfg(test)]
mod tests {
    use super::*;

    fn anchor(sequence: u64, fork: bool) -> Anchor {
        Anchor {
            sequence,
            hash: [0; 32],
            time_ms: sequence * 1_000,
            fork,
        }
    }

    #[test]
    #[ignore = "ci: slow"]
    fn a_year_of_anchors_stays_few_and_spans_it() {
        let mut trail = AuditAnchors::new(NodeId(1));
        for second in 1..=100_000 {
            trail.add_anchor(anchor(second, false));
        }
        assert_eq!(trail.anchors.len(), ANCHORS_MAX);
        assert_eq!(trail.anchors[0].sequence, 1, "the first stays");
        assert_eq!(trail.anchors.last().unwrap().sequence, 100_000);
        let holes = trail.anchors.windows(2).map(|pair| {
            let age = 100_001 - pair[1].sequence;
            (pair[1].sequence - pair[0].sequence, age)
        });
        for (hole, age) in holes {
            assert!(hole <= 2 + age / 2, "a hole of {hole} s, {age} s ago");
        }
    }

    #[test]
    fn a_fork_is_never_thinned_out() {
        let mut trail = AuditAnchors::new(NodeId(1));
        for second in 1..=20_000 {
            trail.add_anchor(anchor(second, second == 77));
        }
        let at = trail.anchors.iter().position(|it| it.fork).unwrap();
        assert_eq!(trail.anchors[at].sequence, 77);
        assert_eq!(trail.anchors[at - 1].sequence, 76);
    }
}
