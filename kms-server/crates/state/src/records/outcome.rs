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
    /// The key has this state.
    KeyStateSet {
        #[serde(with = "crate::wire::id16")]
        key_id: KeyId,
        state: KeyState,
    },
    DeviceEnrolled {
        #[serde(with = "crate::wire::id16")]
        key_id: KeyId,
    },
    /// The token can be used.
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
    /// Nobody waits for the order any more.
    ContainmentSettled,
    GatewayRevoked,
    /// The gateway can forward no longer.
    GatewayForgotten,
    AuditAnchored,
    /// The node is no longer accepted.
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
    /// There is no such quota any more.
    QuotaDeleted,
    /// The request waits for a second operator.
    ApprovalRequested {
        approval_id: ApprovalId,
        /// For so long, by the state's clock.
        expires_ms: u64,
    },
    /// The request can be carried out.
    RequestApproved,
    /// The request waits no longer.
    RequestRejected,
    /// There is no such policy any more.
    PolicyDeleted,
    RewrapStarted {
        #[serde(with = "crate::wire::id16")]
        key_id: KeyId,
        number: u64,
    },
    /// The job runs no longer.
    RewrapCancelled {
        #[serde(with = "crate::wire::id16")]
        key_id: KeyId,
    },
    ArchiveReported,
    /// The ledger is followed so far.
    ArchiveAnchored,
    /// The device is assigned to the gateway.
    DeviceMoved,
    /// The change is stored; the state has its result.
    Stored,
    /// The routes and services are stored.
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
    /// The secret has a new version.
    SecretWritten {
        version: u32,
    },
}
