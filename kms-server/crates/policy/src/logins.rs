//! The limits of a certificate from a login or link, which no policy can lift (ADR 0081, 0120).

use super::{Action, DenialReason, Request, RequestAttributes};

/// Why this request is denied whatever the policies say, if it is.
pub(super) fn denial(request: &Request<'_>) -> Option<DenialReason> {
    let login = request.principal.login.as_ref()?;
    if request.action == Action::RenewCertificate {
        Some(DenialReason::Session)
    } else if request.action == Action::ApproveRequest && login.by_link {
        Some(DenialReason::Console)
    } else if request.action == Action::ApproveRequest && !login.listed {
        Some(DenialReason::Unlisted)
    } else if login.console && !is_for_consoles(request) {
        Some(DenialReason::Console)
    } else {
        None
    }
}

fn is_for_consoles(request: &Request<'_>) -> bool {
    if let RequestAttributes::DocumentChange { kind, .. } = request.facts {
        return CONSOLE_DOCUMENTS.contains(&kind);
    }
    CONSOLE_ACTIONS.contains(&request.action)
}

/// Whoever steals a console's host can do this as everybody who is logged in there. So nothing here
/// returns a key or plaintext, gives a right, names a server to which devices send, or ends a
/// device for good.
const CONSOLE_ACTIONS: &[Action] = &[
    Action::GetClusterStatus,
    Action::Watch,
    Action::DescribeKey,
    Action::GetPublicKey,
    Action::ListKeys,
    Action::ListAliases,
    Action::DescribeDevice,
    Action::ListDevices,
    Action::DescribeContainment,
    Action::ReadAudit,
    Action::ReadPolicies,
    Action::ReadQuotas,
    Action::ReadApprovals,
    Action::ReadCensus,
    Action::ReadSeals,
    Action::ReadBackups,
    Action::ReadDestructions,
    Action::ReadRoutes,
    Action::ReadIdentities,
    Action::ReadDocuments,
    Action::ReadObservations,
    Action::ListSecrets,
    Action::EnrollDevice,
    Action::UpdateDevice,
    Action::ContainDevice,
    Action::ReleaseDevice,
    Action::EndPlain,
    Action::PutRoutes,
    Action::RotateKey,
    Action::ApproveRequest,
    Action::RejectRequest,
];

/// The kinds of documents that a console may write: none that a gateway, a router or a client of
/// the collector follows without a second operator. The exceptions are `order` and `vlan`: without
/// them, an order could not spare an address of life support, nor an edit retain its VLAN.
const CONSOLE_DOCUMENTS: &[&str] = &[
    "order",
    "vlan",
    "class",
    "model",
    "device",
    "absence",
    "mapping",
    "report",
    "decision",
    "patch",
    "assignment",
    "firmware",
    "plan",
    "case",
    "case-entry",
    "share",
];
