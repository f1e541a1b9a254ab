//! The codes of DICOM for a record (PS3.16, CID 400 and 403), by which a repository reports.

use collector_api::event;

use super::summary::Summary;
use crate::siem::record::{Body, Record, Severity};

/// A code of the scheme `DCM`, and its meaning.
pub(super) type Code = (&'static str, &'static str);

pub(super) const APPLICATION_ACTIVITY: Code = ("110100", "Application Activity");
pub(super) const AUDIT_LOG_USED: Code = ("110101", "Audit Log Used");
pub(super) const SECURITY_ALERT: Code = ("110113", "Security Alert");

/// Its `EventID` and its `EventTypeCode`, where DICOM has one.
pub(super) fn of(record: &Record, summary: &Summary) -> (Option<Code>, Option<Code>) {
    let kind = match summary.code.as_str() {
        _ if summary
            .call
            .as_ref()
            .is_some_and(|it| it.outcome == "denied") =>
        {
            Some(("110132", "Use of Restricted Function"))
        }
        "ReadAudit" => return (Some(AUDIT_LOG_USED), None),
        event::GATEWAY_STARTED => {
            return (
                Some(APPLICATION_ACTIVITY),
                Some(("110120", "Application Start")),
            );
        }
        name => alert_type(name),
    };
    let is_alert = kind.is_some() || is_problem(record);
    (is_alert.then_some(SECURITY_ALERT), kind)
}

/// Whether it reports something that is wrong, and not only something that was done.
pub(super) fn is_problem(record: &Record) -> bool {
    matches!(record.body, Body::Change(_)) || record.severity() >= Severity::Medium
}

fn alert_type(name: &str) -> Option<Code> {
    Some(match name {
        "OrderPlain" | event::PLAINTEXT_FALLBACK => ("110127", "Emergency Override Started"),
        "EndPlain" => ("110138", "Emergency Override Stopped"),
        "ChangeRoutes" | "MoveDevice" | event::PEER_CHANGED => ("110128", "Network Configuration"),
        "PutPolicy"
        | "DeletePolicy"
        | "PutQuota"
        | "DeleteQuota"
        | "AddSeal"
        | "RemoveSeal"
        | "RotateKeyRing"
        | "SealCluster"
        | "UnsealCluster"
        | "DeleteBackup"
        | event::TLS_CHANGED
        | event::FEED_ADDED
        | event::FEED_REMOVED => ("110129", "Security Configuration"),
        "EnrollDevice" | "UpdateDevice" | "RetireDevice" | "RemoveNode" => {
            ("110130", "Hardware Configuration")
        }
        event::VERSION_CHANGED => ("110131", "Software Configuration"),
        "ContainDevice"
        | "ReleaseDevice"
        | "RevokeDevice"
        | "SetOfflineAllowance"
        | "EnableKey"
        | "DisableKey"
        | "EnableKeyVersion"
        | "DisableKeyVersion"
        | "SetKeyMinimum"
        | "ScheduleDestruction"
        | "CancelDestruction" => ("110135", "Object Security Attributes Changed"),
        "SetOperatorRoles" => ("110136", "Security Roles Changed"),
        "CreateJoinToken" | "RevokeIdentity" | "RevokeGateway" => {
            ("110137", "User Security Attributes Changed")
        }
        _ => return None,
    })
}
