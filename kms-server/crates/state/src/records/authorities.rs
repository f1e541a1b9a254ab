//! The rotation of the certificate authority (ADR 0084).
//!
//! The key in [`ClusterRecord`](crate::ClusterRecord) is always the one that signs for nodes. Its
//! successor has a record of its own until the last step.

use serde::{Deserialize, Serialize};

use crate::{Sealed, SpkiHash};

/// How far the authority was changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuthoritiesRecord {
    /// How many steps were taken, three for each rotation.
    pub steps: u64,
    /// When the last one was taken, by the state's clock.
    pub step_ms: u64,
    /// A backup has the last step if it has this many changes.
    pub step_changes: u64,
    /// The certificates of retired authorities, DER, newest first.
    pub retired: Vec<Vec<u8>>,
    /// At most one for each authority that is not retired.
    pub chains: Vec<ImportedChain>,
}

/// What another CA has issued for the key of an authority. Ward's processes never trust it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedChain {
    /// The authority's own certificate, DER.
    pub authority: Vec<u8>,
    /// The issued certificate and then its issuers, DER.
    pub certificates: Vec<Vec<u8>>,
}

/// The successor, from its preparation until its predecessor is retired.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextAuthority {
    /// DER.
    pub certificate: Vec<u8>,
    /// Its private key: a sealed record of purpose CA key.
    pub sealed: Sealed,
}

/// After how many steps a key of an identity got its newest certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Renewal {
    pub spki_sha256: SpkiHash,
    pub steps: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthorityStage {
    /// There is one authority.
    Single,
    /// The next one is trusted, and signs nothing.
    Prepared,
    /// The next one signs all certificates except those of nodes.
    Activated,
}

impl AuthoritiesRecord {
    pub fn stage(&self) -> AuthorityStage {
        match self.steps % ROTATION_STEPS {
            0 => AuthorityStage::Single,
            1 => AuthorityStage::Prepared,
            _ => AuthorityStage::Activated,
        }
    }

    /// The steps of all complete rotations.
    pub fn completed_steps(&self) -> u64 {
        self.steps - self.steps % ROTATION_STEPS
    }

    /// The steps up to and with the last `prepare`; 0 if there was none.
    pub fn prepared_steps(&self) -> u64 {
        self.steps - self.steps.saturating_sub(1) % ROTATION_STEPS
    }

    /// Whether a retired authority has signed a client's certificate that was issued after `steps`.
    pub fn is_retired_at(&self, steps: u64) -> bool {
        // The activation is the step before the retirement.
        steps + 1 < self.completed_steps()
    }
}

const ROTATION_STEPS: u64 = 3;
