//! The one list of machine-readable reasons. Nodes send them, the client answers them, `ward`
//! prints them as `error[REASON]`.

use std::fmt;
use std::str::FromStr;

/// The gRPC metadata key under which a node sends the [`Reason`] of a refusal.
pub const REASON_METADATA: &str = "ward-reason";

/// The gRPC metadata key under which a node that answers [`Reason::NotLeader`] names the leader's
/// API address, `host:port`.
pub const LEADER_METADATA: &str = "ward-leader";

/// The gRPC metadata key for [`Reason::Quota`]: after how many milliseconds the node has quota
/// again.
pub const RETRY_AFTER_METADATA: &str = "ward-retry-after-ms";

/// The message with which a node refuses, as [`Reason::Denied`], an identity that was revoked or
/// has joined elsewhere since. Released programs compare messages with it, so it never changes.
pub const IDENTITY_ENDED: &str = "this identity was revoked or has a new key; join again";

/// The gRPC metadata key for [`Reason::Denied`]: why the identity is refused, an
/// [`IdentityRefusal`]. Without it a policy refused the request, or the node runs a version without
/// this.
pub const IDENTITY_METADATA: &str = "ward-identity";

/// Why a node no longer accepts an identity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum IdentityRefusal {
    /// It was revoked. Gateways refuse its certificates too.
    Revoked,
    /// It joined again and has a new key. Gateways accept its former certificates until they
    /// expire.
    Replaced,
}

impl IdentityRefusal {
    /// The name in gRPC metadata.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Revoked => "revoked",
            Self::Replaced => "replaced",
        }
    }
}

impl FromStr for IdentityRefusal {
    type Err = UnknownReason;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut all = [Self::Revoked, Self::Replaced].into_iter();
        all.find(|it| it.as_str() == text).ok_or(UnknownReason)
    }
}

/// Why something was refused or failed. Stable: names are added, never changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, strum::IntoStaticStr)]
#[strum(serialize_all = "SCREAMING_SNAKE_CASE")]
pub enum Reason {
    /// No such key.
    KeyNotFound,
    /// The key is disabled, with all its versions.
    KeyDisabled,
    /// This version of the key is disabled.
    VersionDisabled,
    /// This version of the key is below the minimum that was set.
    VersionTooOld,
    /// No such alias.
    AliasNotFound,
    /// No such import under way, or not for this key or caller.
    ImportInvalid,
    /// The same material was imported before.
    MaterialKnown,
    /// The key is of a type that is for something else.
    KeyUsage,
    /// Another key has this name.
    NameTaken,
    /// The id is or was in use.
    IdExists,
    /// No such device.
    DeviceNotFound,
    /// The device is enrolled already.
    DeviceExists,
    /// The device is revoked.
    DeviceRevoked,
    /// No such gateway.
    GatewayNotFound,
    /// The request conflicts with the current state, such as a newer revision.
    Conflict,
    /// The request is malformed.
    InvalidArgument,
    /// Wrong key, wrong context or changed data; these are never distinguished.
    OpenFailed,
    /// Wrong key, wrong message or changed signature; these are never distinguished.
    VerifyFailed,
    /// No policy permits the request, one forbids it, or the identity is refused.
    Denied,
    /// The policies require an approval: a second operator gives it first.
    ApprovalRequired,
    /// No such request waits for a second operator.
    ApprovalNotFound,
    /// No certificate, or one that the cluster does not know.
    Unauthenticated,
    /// The certificate's dates are past.
    CertificateExpired,
    /// The certificate is of another cluster or for another role.
    CertificateForeign,
    /// The join token is unknown, used or past its date.
    TokenInvalid,
    /// The node lacks the root key.
    Sealed,
    /// Only the leader does this.
    NotLeader,
    /// No leader is known.
    NoLeader,
    /// A majority of nodes cannot be reached.
    NoQuorum,
    /// The node cannot prove that its answer would be current.
    NotLinearizable,
    /// The permissions moved between decision and apply.
    EpochMoved,
    /// Too much work at once.
    Overloaded,
    /// The caller has used up its quota; `Error::retry_after` may say for how long.
    Quota,
    /// The time given was not enough.
    Deadline,
    /// No node can be reached.
    Unavailable,
    /// No audit record can be made durable, so no secret leaves.
    AuditUnavailable,
    /// The disk is full.
    StorageFull,
    /// The data was written by a newer version.
    VersionNewer,
    /// No such object in the archive; no such secret, or version of one.
    ObjectNotFound,
    /// No such node in the cluster.
    NodeNotFound,
    /// The node was removed from the cluster.
    NodeRemoved,
    /// What is left would be no quorum.
    QuorumAtRisk,
    /// The node cannot take leadership over now.
    CannotLead,
    /// A file or folder is missing, unreadable or malformed.
    Storage,
    /// Another process holds the lock on a folder or file that is needed.
    Locked,
    /// A listener's port is taken.
    PortInUse,
    /// The directory belongs to no cluster yet.
    NotInitialised,
    /// The directory belongs to a cluster already.
    AlreadyInitialised,
    /// An error of Ward itself.
    Internal,
}

impl Reason {
    /// All reasons.
    pub const ALL: &[Self] = &[
        Self::KeyNotFound,
        Self::KeyDisabled,
        Self::VersionDisabled,
        Self::VersionTooOld,
        Self::AliasNotFound,
        Self::ImportInvalid,
        Self::MaterialKnown,
        Self::KeyUsage,
        Self::NameTaken,
        Self::IdExists,
        Self::DeviceNotFound,
        Self::DeviceExists,
        Self::DeviceRevoked,
        Self::GatewayNotFound,
        Self::Conflict,
        Self::InvalidArgument,
        Self::OpenFailed,
        Self::VerifyFailed,
        Self::Denied,
        Self::ApprovalRequired,
        Self::ApprovalNotFound,
        Self::Unauthenticated,
        Self::CertificateExpired,
        Self::CertificateForeign,
        Self::TokenInvalid,
        Self::Sealed,
        Self::NotLeader,
        Self::NoLeader,
        Self::NoQuorum,
        Self::NotLinearizable,
        Self::EpochMoved,
        Self::Overloaded,
        Self::Quota,
        Self::Deadline,
        Self::Unavailable,
        Self::AuditUnavailable,
        Self::StorageFull,
        Self::VersionNewer,
        Self::ObjectNotFound,
        Self::NodeNotFound,
        Self::NodeRemoved,
        Self::QuorumAtRisk,
        Self::CannotLead,
        Self::Storage,
        Self::Locked,
        Self::PortInUse,
        Self::NotInitialised,
        Self::AlreadyInitialised,
        Self::Internal,
    ];

    /// The name in gRPC metadata and in JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Whether the same request may succeed at another node or a little later.
    #[must_use]
    pub fn may_pass(self) -> bool {
        match self {
            Self::Sealed
            | Self::NotLeader
            | Self::NoLeader
            | Self::NoQuorum
            | Self::NotLinearizable
            | Self::EpochMoved
            | Self::Overloaded
            | Self::Deadline
            | Self::Unavailable
            | Self::AuditUnavailable => true,
            Self::KeyNotFound
            | Self::KeyDisabled
            | Self::VersionDisabled
            | Self::VersionTooOld
            | Self::AliasNotFound
            | Self::ImportInvalid
            | Self::MaterialKnown
            | Self::KeyUsage
            | Self::NameTaken
            | Self::IdExists
            | Self::DeviceNotFound
            | Self::DeviceExists
            | Self::DeviceRevoked
            | Self::GatewayNotFound
            | Self::Conflict
            | Self::InvalidArgument
            | Self::OpenFailed
            | Self::VerifyFailed
            | Self::Denied
            | Self::ApprovalRequired
            | Self::ApprovalNotFound
            | Self::Unauthenticated
            | Self::CertificateExpired
            | Self::CertificateForeign
            | Self::TokenInvalid
            | Self::Quota
            | Self::StorageFull
            | Self::VersionNewer
            | Self::ObjectNotFound
            | Self::NodeNotFound
            | Self::NodeRemoved
            | Self::QuorumAtRisk
            | Self::CannotLead
            | Self::Storage
            | Self::Locked
            | Self::PortInUse
            | Self::NotInitialised
            | Self::AlreadyInitialised
            | Self::Internal => false,
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The text is not one of the known reasons.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a reason that this version knows")]
pub struct UnknownReason;

impl FromStr for Reason {
    type Err = UnknownReason;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::ALL
            .iter()
            .copied()
            .find(|reason| reason.as_str() == text)
            .ok_or(UnknownReason)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reason_reads_back_from_its_own_name() {
        for &reason in Reason::ALL {
            assert_eq!(reason.to_string().parse(), Ok(reason));
            let name = reason.as_str();
            assert!(
                name.bytes().all(|b| b.is_ascii_uppercase() || b == b'_'),
                "{name}"
            );
        }
    }

    #[test]
    fn no_two_reasons_share_a_name() {
        let names: std::collections::BTreeSet<_> =
            Reason::ALL.iter().map(|reason| reason.as_str()).collect();
        assert_eq!(names.len(), Reason::ALL.len());
        // The list is complete: a variant more than the list would have this discriminant.
        assert_eq!(Reason::Internal as usize + 1, Reason::ALL.len());
    }

    #[test]
    fn unknown_text_is_not_a_reason() {
        for text in ["", "key_disabled", "NO_SUCH_REASON", "SEALED "] {
            assert_eq!(text.parse::<Reason>(), Err(UnknownReason));
        }
    }
}
