//! What a command that was not refused did. Kept in idempotency records, so it stays small.

use envelope::id::KeyId;
use serde::{Deserialize, Serialize};

use crate::{ApprovalId, ImportId, KeyState, NodeId, Role};

/// The answer to a command. New variants go to the end: their numbers are stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Begun,
    KeyCreated {
        #[serde(with = "crate::wire::id16")]
        key_id: KeyId,
    },
    /// The key has a new primary version.
    KeyRotated {
        #[serde(with = "crate::wire::id16")]
        key_id: KeyId,
        /// The new primary.
        version: u32,
    },
    KeyStateSet {
        #[serde(with = "crate::wire::id16")]
        key_id: KeyId,
        state: KeyState,
    },
    DeviceEnrolled {
        #[serde(with = "crate::wire::id16")]
        key_id: KeyId,
    },
    TokenCreated,
    /// The joiner is this identity.
    Joined {
        role: Role,
        /// Which one; a node's is its number.
        id: String,
        /// For role node.
        node_id: Option<NodeId>,
    },
    /// The certificate may be handed out.
    CertificateRecorded,
    GatewayAnnounced,
    PolicyPut {
        /// The policy epoch from now on.
        policy_epoch: u64,
    },
    ContainmentOrdered,
    OfflineAllowanceSet,
    ContainmentAcknowledged,
    ContainmentSettled,
    GatewayRevoked,
    /// The gateway can forward no longer.
    GatewayForgotten,
    AuditAnchored,
    NodeRemoved,
    /// Everything stored from here on has a newer format.
    FormatRaised,
    /// The key has what was asked for.
    KeyChanged {
        #[serde(with = "crate::wire::id16")]
        key_id: KeyId,
    },
    /// The alias is this key's.
    AliasPut {
        #[serde(with = "crate::wire::id16")]
        key_id: KeyId,
        revision: u64,
        /// Whose it was before; none when it was nobody's or is this key's still.
        #[serde(with = "crate::wire::optional_id16")]
        former: Option<KeyId>,
    },
    AliasDeleted {
        #[serde(with = "crate::wire::id16")]
        former: KeyId,
    },
    /// Material can be sealed for the import.
    ImportCreated {
        import_id: ImportId,
    },
    QuotaPut {
        revision: u64,
    },
    QuotaDeleted,
    /// The request waits for a second operator.
    ApprovalRequested {
        approval_id: ApprovalId,
        /// For so long, by the state's clock.
        expires_ms: u64,
    },
    /// The request can be carried out.
    RequestApproved,
    RequestRejected,
    PolicyDeleted,
    RewrapStarted {
        #[serde(with = "crate::wire::id16")]
        key_id: KeyId,
        number: u64,
    },
    RewrapCancelled {
        #[serde(with = "crate::wire::id16")]
        key_id: KeyId,
    },
    ArchiveReported,
    /// The ledger is followed so far.
    ArchiveAnchored,
    DeviceMoved,
    /// The change is stored; the state has its result.
    Stored,
    RoutesChanged {
        /// The revision that has them.
        revision: u64,
        /// How many devices were enrolled.
        enrolled: u32,
    },
    /// The document is written or deleted.
    DocumentWritten {
        revision: u64,
    },
    SecretWritten {
        version: u32,
    },
}
