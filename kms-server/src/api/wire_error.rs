//! Turns errors into reasons, and reasons into gRPC statuses.
//!
//! The modules below the API have errors of their own. Each gets its [`Reason`] here and nowhere
//! else.

use std::sync::Arc;

use common::error_detail::{DETAIL_METADATA, ErrorDetail};
use common::reason::{
    IDENTITY_METADATA, LEADER_METADATA, REASON_METADATA, RETRY_AFTER_METADATA, Reason,
};
use common::released_text;
use tonic::metadata::MetadataValue;
use tonic::{Code, Status};

use crate::api::error::ApiError;
use crate::audit::AuditError;
use crate::backup::BackupError;
use crate::ca::CaError;
use crate::crypto::CryptoError;
use crate::policy::{DenialReason, Denied};
use crate::raft::{BarrierError, ProposeError, RemovalError, TransferError, WaitError};
use crate::seal::{CollectError, RecordError, SealError, ShareError};
use crate::state::Refusal;

impl From<ApiError> for Status {
    fn from(failure: ApiError) -> Self {
        let mut status = Self::new(code(failure.reason), failure.message);
        let reason = MetadataValue::from_static(failure.reason.as_str());
        status.metadata_mut().insert(REASON_METADATA, reason);
        if let Some(refusal) = failure.identity {
            let refusal = MetadataValue::from_static(refusal.as_str());
            status.metadata_mut().insert(IDENTITY_METADATA, refusal);
        }
        if let Some(detail) = failure.detail
            && let Ok(detail) = detail.to_string().parse()
        {
            status.metadata_mut().insert(DETAIL_METADATA, detail);
        }
        // An address that is no valid header value is left out.
        if let Some(leader) = failure.leader.and_then(|address| address.parse().ok()) {
            status.metadata_mut().insert(LEADER_METADATA, leader);
        }
        // Milliseconds as digits are always a valid header value.
        let wait = failure.retry_after.map(|wait| wait.as_millis().to_string());
        if let Some(wait) = wait.and_then(|wait| wait.parse().ok()) {
            status.metadata_mut().insert(RETRY_AFTER_METADATA, wait);
        }
        status
    }
}

/// The refusal of the standard health service for a service that is not served here. Its contract
/// prescribes the code.
pub(crate) fn unknown_service() -> Status {
    let mut status = Status::not_found(
        "this address does not serve that service; leave the name empty for the node as a whole",
    );
    let reason = MetadataValue::from_static(Reason::InvalidArgument.as_str());
    status.metadata_mut().insert(REASON_METADATA, reason);
    status
}

/// The refusal of another node to which a request was forwarded.
impl From<Status> for ApiError {
    fn from(status: Status) -> Self {
        let text = |name| {
            status
                .metadata()
                .get(name)
                .and_then(|value| value.to_str().ok())
        };
        let reason = text(REASON_METADATA).and_then(|reason| reason.parse().ok());
        let leader = text(LEADER_METADATA).map(str::to_owned);
        let identity = text(IDENTITY_METADATA).and_then(|refusal| refusal.parse().ok());
        match reason {
            Some(reason) => Self {
                leader,
                identity,
                detail: match text(DETAIL_METADATA) {
                    Some(sent) => ErrorDetail::parse(sent),
                    None => released_text::errors::detail(reason, status.message()),
                },
                ..Self::new(reason, status.message())
            },
            None => Self::new(
                Reason::Unavailable,
                "the leader cannot be reached; try again",
            ),
        }
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        let error = Self::new(reason_of(refusal), refusal.to_string());
        if refusal == Refusal::KmipClientRefused {
            return error.with_detail(ErrorDetail::KmipClientRefused);
        }
        error
    }
}

#[rustfmt::skip]
fn reason_of(refusal: Refusal) -> Reason {
    match refusal {
        Refusal::AlreadyBegun | Refusal::IdExists => Reason::IdExists,
        Refusal::NotBegun => Reason::Unavailable,
        Refusal::NameTaken | Refusal::IdIsGroup | Refusal::GroupIsGateway
        | Refusal::KmipNameTaken | Refusal::KmipKeyTaken => Reason::NameTaken,
        Refusal::NameInvalid
        | Refusal::IdempotencyReused
        | Refusal::TooLarge
        | Refusal::MinimumInvalid
        | Refusal::LabelsInvalid
        | Refusal::AliasesFull
        | Refusal::PeriodInvalid
        | Refusal::ImportsFull
        | Refusal::QuotaInvalid | Refusal::QuotaNotFound | Refusal::QuotasFull
        | Refusal::ApprovalsFull
        | Refusal::EndInvalid
        | Refusal::PolicyNotFound
        | Refusal::RewrapNotFound | Refusal::RewrapsFull
        | Refusal::DestructionNotFound
        | Refusal::PrimaryVersion
        | Refusal::BackupNotFound | Refusal::BackupsFull
        | Refusal::KeyRingFull
        | Refusal::LastAdministrator
        | Refusal::RoutedElsewhere
        | Refusal::IdentityUnknown | Refusal::KeyOfOtherHost
        | Refusal::DocumentsFull
        | Refusal::SecretVersionInUse | Refusal::SecretMetadataInvalid
        | Refusal::SecretsFull | Refusal::SecretFull | Refusal::SecretVersionsFull
        | Refusal::GroupFull | Refusal::GroupFixed
        | Refusal::CoreInGroup | Refusal::PeopleFull | Refusal::RolesFromGroups
        | Refusal::RevokedListed | Refusal::KmipScopeFixed | Refusal::KmipClientsFull
        | Refusal::KmipQuotaInvalid | Refusal::KmipScopeFull | Refusal::KmipObjectInvalid
        | Refusal::KmipObjectActive | Refusal::KmipObjectNotDestroyed
        | Refusal::KmipScopeNotFound | Refusal::KmipClientNotFound
        | Refusal::ArchivesFull => Reason::InvalidArgument,
        Refusal::SecretNotFound | Refusal::SecretVersionNotFound
        | Refusal::SecretVersionNotHidden
        | Refusal::KmipObjectNotFound => Reason::ObjectNotFound,
        Refusal::ApprovalNotFound => Reason::ApprovalNotFound,
        Refusal::ApproverUnfit | Refusal::ApproverUnlisted | Refusal::TwoConsoles
        | Refusal::LoginNameTaken | Refusal::KmipClientRefused => Reason::Denied,
        Refusal::AliasNotFound => Reason::AliasNotFound,
        Refusal::ImportInvalid => Reason::ImportInvalid,
        Refusal::MaterialKnown => Reason::MaterialKnown,
        Refusal::KeyNotFound | Refusal::VersionNotFound => Reason::KeyNotFound,
        Refusal::KeyDisabled | Refusal::Destroyed => Reason::KeyDisabled,
        Refusal::DeviceExists => Reason::DeviceExists,
        Refusal::DeviceNotFound => Reason::DeviceNotFound,
        Refusal::Conflict | Refusal::ContainmentPending | Refusal::EpochUnknown
        | Refusal::LedgerParted | Refusal::ArchiveForeign => Reason::Conflict,
        Refusal::DeviceRevoked => Reason::DeviceRevoked,
        Refusal::GatewayNotFound => Reason::GatewayNotFound,
        Refusal::NodeNotFound => Reason::NodeNotFound,
        Refusal::LastNode => Reason::QuorumAtRisk,
        Refusal::FormatNewer => Reason::VersionNewer,
        Refusal::StaleGuard => Reason::EpochMoved,
        Refusal::TokenInvalid | Refusal::LoginUsed
        | Refusal::TokenForOtherKey => Reason::TokenInvalid,
        Refusal::IdentityNotFound => Reason::Unauthenticated,
        Refusal::KeyOfOtherOperator | Refusal::LoginUnlinked | Refusal::IdentityRevoked
        | Refusal::GatewaySideFixed | Refusal::KeyHeldByFormer => Reason::Denied,
        Refusal::RecordUnfit => {
            tracing::error!("a sealed record was refused because of an error in this program");
            Reason::Internal
        }
    }
}

impl From<ProposeError> for ApiError {
    fn from(error: ProposeError) -> Self {
        let reason = match &error {
            ProposeError::Refused(refusal) => return (*refusal).into(),
            ProposeError::NotLeader { leader } => {
                let address = leader
                    .as_ref()
                    .map(|(_, member)| member.addresses.api.clone());
                return Self::not_leader(address);
            }
            ProposeError::Unknown | ProposeError::Stopped => Reason::Unavailable,
            ProposeError::NoQuorum | ProposeError::QuorumShort => Reason::NoQuorum,
            ProposeError::Sealed => Reason::Sealed,
            ProposeError::StorageFull | ProposeError::QuorumFull => Reason::StorageFull,
        };
        Self::new(reason, error.to_string())
    }
}

impl From<BarrierError> for ApiError {
    fn from(error: BarrierError) -> Self {
        let reason = match error {
            BarrierError::NoLeader => Reason::NoLeader,
            BarrierError::NoQuorum => Reason::NoQuorum,
            BarrierError::Behind => Reason::NotLinearizable,
            BarrierError::Stopped => Reason::Unavailable,
        };
        Self::new(reason, error.to_string())
    }
}

impl From<RemovalError> for ApiError {
    fn from(error: RemovalError) -> Self {
        let reason = match &error {
            RemovalError::Unknown { .. } => Reason::NodeNotFound,
            RemovalError::LastVoter { .. } | RemovalError::Quorum { .. } => Reason::QuorumAtRisk,
            RemovalError::Unfinished { .. } => Reason::Deadline,
        };
        Self::new(reason, error.to_string())
    }
}

impl From<TransferError> for ApiError {
    fn from(error: TransferError) -> Self {
        let reason = match &error {
            TransferError::Unknown { .. } => Reason::NodeNotFound,
            TransferError::NoVote { .. }
            | TransferError::Leaving { .. }
            | TransferError::Behind { .. } => Reason::CannotLead,
            // Something has changed: the next leader may accept the same request.
            TransferError::NotTaken { leader, .. } => {
                let leader = leader.as_ref();
                let address = leader.map(|(_, member)| member.addresses.api.clone());
                return Self {
                    message: error.to_string(),
                    ..Self::not_leader(address)
                };
            }
        };
        Self::new(reason, error.to_string())
    }
}

impl From<WaitError> for ApiError {
    fn from(error: WaitError) -> Self {
        let reason = match error {
            WaitError::TimedOut { .. } => Reason::NotLinearizable,
            WaitError::Stopped => Reason::Unavailable,
        };
        Self::new(reason, error.to_string())
    }
}

impl From<CryptoError> for ApiError {
    fn from(error: CryptoError) -> Self {
        let reason = match &error {
            CryptoError::Sealed => Reason::Sealed,
            CryptoError::OpenFailed => Reason::OpenFailed,
            CryptoError::VerifyFailed => Reason::VerifyFailed,
            CryptoError::KeyUsage { .. } => Reason::KeyUsage,
            CryptoError::NoRandom => Reason::Unavailable,
            CryptoError::Format(_)
            | CryptoError::ReservedContext
            | CryptoError::ContextMoved
            | CryptoError::Count { .. }
            | CryptoError::RandomCount { .. }
            | CryptoError::MessageTooLong
            | CryptoError::Kind => Reason::InvalidArgument,
            // This node has not loaded a new term yet; another one has.
            CryptoError::Record(RecordError::Term { .. })
            | CryptoError::Material {
                source: RecordError::Term { .. },
                ..
            } => return CryptoError::Sealed.into(),
            CryptoError::NotAuthorized | CryptoError::Material { .. } | CryptoError::Record(_) => {
                tracing::error!(%error, "the crypto engine failed");
                Reason::Internal
            }
        };
        Self::new(reason, error.to_string())
    }
}

impl From<BackupError> for ApiError {
    fn from(error: BackupError) -> Self {
        Self::new(error.reason(), sys::terminal::chain(&error))
    }
}

impl From<SealError> for ApiError {
    fn from(error: SealError) -> Self {
        // Clients repeat the request, which then finds the slow token logged in.
        if matches!(error, SealError::Token(crate::seal::TokenError::Timeout(_))) {
            return Self::new(Reason::Unavailable, sys::terminal::chain(&error));
        }
        Self::invalid(sys::terminal::chain(&error))
    }
}

impl From<ShareError> for ApiError {
    fn from(error: ShareError) -> Self {
        Self::invalid(error.to_string())
    }
}

impl From<CollectError> for ApiError {
    fn from(error: CollectError) -> Self {
        let reason = match error {
            CollectError::Share(_) => Reason::InvalidArgument,
            CollectError::Locked(_) => Reason::Quota,
        };
        Self::new(reason, error.to_string())
    }
}

impl From<RecordError> for ApiError {
    fn from(error: RecordError) -> Self {
        CryptoError::Record(error).into()
    }
}

impl From<Denied> for ApiError {
    fn from(denied: Denied) -> Self {
        let is_forbidden = denied.because == DenialReason::Forbidden;

        // The names of the policies are for the audit record, not for the caller.
        Self {
            denied_by: Arc::clone(&denied.policies),
            detail: is_forbidden.then_some(ErrorDetail::Forbidden),
            ..Self::new(Reason::Denied, denied.to_string())
        }
    }
}

impl From<AuditError> for ApiError {
    fn from(error: AuditError) -> Self {
        tracing::error!(%error, "the audit log failed");
        Self::new(Reason::AuditUnavailable, error.to_string())
    }
}

impl From<CaError> for ApiError {
    fn from(error: CaError) -> Self {
        let reason = match error {
            CaError::Malformed | CaError::KeyType | CaError::Possession => Reason::InvalidArgument,
            CaError::TrustDomain => Reason::CertificateForeign,
            CaError::TrustDomainName | CaError::Damaged | CaError::System => Reason::Internal,
        };
        Self::new(reason, error.to_string())
    }
}

/// The gRPC code for generic clients; Ward's own client reads the reason.
fn code(reason: Reason) -> Code {
    match reason {
        Reason::KeyNotFound
        | Reason::AliasNotFound
        | Reason::ApprovalNotFound
        | Reason::DeviceNotFound
        | Reason::GatewayNotFound
        | Reason::ObjectNotFound
        | Reason::NodeNotFound => Code::NotFound,
        Reason::NameTaken | Reason::IdExists | Reason::DeviceExists | Reason::MaterialKnown => {
            Code::AlreadyExists
        }
        Reason::KeyDisabled
        | Reason::KeyUsage
        | Reason::VersionDisabled
        | Reason::VersionTooOld
        | Reason::DeviceRevoked
        | Reason::ImportInvalid
        | Reason::NotLeader
        | Reason::QuorumAtRisk
        | Reason::ApprovalRequired
        | Reason::CannotLead => Code::FailedPrecondition,
        Reason::Conflict | Reason::EpochMoved => Code::Aborted,
        Reason::InvalidArgument | Reason::OpenFailed | Reason::VerifyFailed => {
            Code::InvalidArgument
        }
        Reason::Denied | Reason::NodeRemoved => Code::PermissionDenied,
        Reason::Unauthenticated
        | Reason::CertificateExpired
        | Reason::CertificateForeign
        | Reason::TokenInvalid => Code::Unauthenticated,
        // Generic clients repeat these, and succeed at another node or a little later.
        Reason::Sealed
        | Reason::NoLeader
        | Reason::NoQuorum
        | Reason::NotLinearizable
        | Reason::Unavailable
        | Reason::AuditUnavailable => Code::Unavailable,
        Reason::Overloaded | Reason::Quota | Reason::StorageFull => Code::ResourceExhausted,
        Reason::Deadline => Code::DeadlineExceeded,
        Reason::VersionNewer => Code::Unimplemented,
        Reason::Storage
        | Reason::Locked
        | Reason::PortInUse
        | Reason::NotInitialised
        | Reason::AlreadyInitialised
        | Reason::Internal => Code::Internal,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::Member;
    use crate::state::{Addresses, NodeId};

    fn text<'a>(status: &'a Status, name: &str) -> Option<&'a str> {
        status
            .metadata()
            .get(name)
            .map(|value| value.to_str().unwrap())
    }

    #[test]
    fn a_refusal_names_its_reason() {
        let status = Status::from(ApiError::from(Refusal::KeyDisabled));
        assert_eq!(text(&status, REASON_METADATA), Some("KEY_DISABLED"));
        assert_eq!(status.code(), Code::FailedPrecondition);
    }

    #[test]
    fn a_follower_names_the_leader() {
        let status = Status::from(ApiError::not_leader(Some("127.0.0.1:7101".into())));
        assert_eq!(text(&status, REASON_METADATA), Some("NOT_LEADER"));
        assert_eq!(text(&status, LEADER_METADATA), Some("127.0.0.1:7101"));
        assert!(status.message().ends_with("127.0.0.1:7101"), "{status}");
    }

    #[test]
    fn without_a_leader_the_refusal_names_none() {
        let status = Status::from(ApiError::not_leader(None));
        assert_eq!(text(&status, REASON_METADATA), Some("NO_LEADER"));
        assert_eq!(text(&status, LEADER_METADATA), None);
    }

    // Mutation: CANNOT_LEAD means that nothing has changed, and clients do not repeat the request.
    #[test]
    fn a_failed_transfer_is_repeated_at_the_present_leader() {
        let node = NodeId(2);
        let member = Member {
            addresses: Addresses {
                api: "127.0.0.1:7301".into(),
                ..Addresses::default()
            },
            public_key: Vec::new(),
        };
        let leader = Some((NodeId(3), member));
        let status = Status::from(ApiError::from(TransferError::NotTaken { node, leader }));
        assert_eq!(text(&status, REASON_METADATA), Some("NOT_LEADER"));
        assert_eq!(text(&status, LEADER_METADATA), Some("127.0.0.1:7301"));
        assert!(status.message().contains("node_id 3 leads now"), "{status}");
        let leader = None;
        let status = Status::from(ApiError::from(TransferError::NotTaken { node, leader }));
        assert_eq!(text(&status, REASON_METADATA), Some("NO_LEADER"));
        assert_eq!(text(&status, LEADER_METADATA), None);
        assert!(status.message().contains("there is no leader"), "{status}");
        assert!(Reason::NotLeader.may_pass() && Reason::NoLeader.may_pass());
    }

    #[test]
    fn a_transfer_to_a_node_that_cannot_lead_is_not_repeated() {
        let node = NodeId(2);
        for (error, expected) in [
            (TransferError::Unknown { node }, Reason::NodeNotFound),
            (TransferError::NoVote { node }, Reason::CannotLead),
            (TransferError::Leaving { node }, Reason::CannotLead),
            (TransferError::Behind { node }, Reason::CannotLead),
        ] {
            let failure = ApiError::from(error);
            assert_eq!(failure.reason, expected, "{failure}");
            assert!(!failure.reason.may_pass() && failure.leader.is_none());
            assert!(failure.message.contains("node_id 2"), "{failure}");
        }
    }

    // Mutation: FAILED_PRECONDITION tells generic clients not to repeat the request.
    #[test]
    fn what_another_node_or_a_later_attempt_can_do_is_unavailable() {
        for reason in [Reason::Sealed, Reason::NoLeader, Reason::NoQuorum] {
            assert_eq!(code(reason), Code::Unavailable, "{reason}");
        }
    }

    #[test]
    fn every_reason_has_a_code_that_is_no_success() {
        for &reason in Reason::ALL {
            assert_ne!(code(reason), Code::Ok, "{reason}");
        }
    }

    #[test]
    fn a_follower_learns_the_detail_of_a_current_or_a_released_leader() {
        let current = ApiError::new(Reason::Denied, "any text").with_detail(ErrorDetail::NoRole);
        let released = ApiError::new(Reason::Denied, released_text::errors::NO_ROLE);

        for refusal in [current, released] {
            let received = ApiError::from(Status::from(refusal));
            assert_eq!(received.detail, Some(ErrorDetail::NoRole));
        }
    }
}
