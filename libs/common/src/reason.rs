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
    /// No such key or version: see `ward key list`. After a restore, it may have been lost.
    KeyNotFound,
    /// The key is disabled, with all its versions.
    KeyDisabled,
    /// This version of the key is disabled: see `ward key show`.
    VersionDisabled,
    /// This version of the key is below the minimum that was set: see `ward key show`.
    VersionTooOld,
    /// No such alias: see `ward key alias list`.
    AliasNotFound,
    /// The import's parameters are used, expired, or for another key or caller. Get new ones, and
    /// encrypt again.
    ImportInvalid,
    /// The same material was imported before.
    MaterialKnown,
    /// The key has the wrong type for this operation: see `ward key show`.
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
    /// The request conflicts with the current state, as when a colleague has changed the same thing
    /// meanwhile. Read it again, and repeat the change.
    Conflict,
    /// The request is malformed, or a guard refuses it. The message says what to change.
    InvalidArgument,
    /// Wrong key, wrong context or changed data; these are never distinguished.
    OpenFailed,
    /// Wrong key, wrong message or changed signature; these are never distinguished. A line end is
    /// enough. For a backup: it is damaged, so use another copy.
    VerifyFailed,
    /// No policy permits the request, or one forbids it: see `ward policy explain`. Or the identity
    /// was revoked, has ended, or has enrolled again elsewhere.
    Denied,
    /// A second operator must approve the request with `ward approve`. Then repeat the command.
    ApprovalRequired,
    /// The request was used or rejected, or is older than 24 hours. Repeat the change, and then
    /// approve it.
    ApprovalNotFound,
    /// No certificate, or one that the cluster does not know.
    Unauthenticated,
    /// The certificate's dates are past. It renews by itself once most nodes run unsealed, so check
    /// them and the clocks.
    CertificateExpired,
    /// The certificate or token is of another cluster, of a retired authority, or for another role.
    /// Check `--endpoint` and `--ca-sha256`, or enrol again.
    CertificateForeign,
    /// The invitation is unknown, used or expired. Create a new one. Repeating `ward enroll` in the
    /// same folder is safe.
    TokenInvalid,
    /// The node lacks the root key. `ward cluster status` says which seal it needs.
    Sealed,
    /// Only the leader serves this call. Its address is in the metadata `ward-leader`.
    NotLeader,
    /// No leader is known. If that lasts, half of the nodes or more are down or cut off.
    NoLeader,
    /// A majority of nodes cannot be reached. Start them in any order, and check their peer port.
    NoQuorum,
    /// The node cannot prove that its answer would be current.
    NotLinearizable,
    /// The permissions changed while the request was handled. Repeat it.
    EpochMoved,
    /// Too much work at once.
    Overloaded,
    /// The caller has used up its quota, which can be a sign of theft. The answer says when to try
    /// again.
    Quota,
    /// The time given was not enough.
    Deadline,
    /// No node answers: check their API port, and `endpoints.toml` in the identity's folder. Or the
    /// request needs a backup, and backups fail.
    Unavailable,
    /// The node cannot write its audit log, so no secret leaves. Check its disk, and whether your
    /// change was made.
    AuditUnavailable,
    /// The disk is full.
    StorageFull,
    /// A newer version of Ward wrote the data, or the node does not know this call. Run that
    /// version.
    VersionNewer,
    /// No such object in the archive; no such secret, or version of one.
    ObjectNotFound,
    /// No such node in the cluster.
    NodeNotFound,
    /// The node was removed from the cluster.
    NodeRemoved,
    /// What is left would be no quorum.
    QuorumAtRisk,
    /// That node is a learner, behind, sealed, unreachable or less healthy than the leader. Name
    /// another.
    CannotLead,
    /// A file or folder is missing, unreadable or malformed.
    Storage,
    /// The same node or gateway already runs, or another process holds the lock on its folder.
    Locked,
    /// A listener's port is taken. `ss -ltnp` shows by which process.
    PortInUse,
    /// The directory belongs to no cluster yet. Run `ward init` or `ward enroll`, or correct
    /// `data_dir`.
    NotInitialised,
    /// The directory has an identity already. Name another `--out`.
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
