//! Which writes do not wait for space on a full disk where the table of commands cannot say it: it
//! depends on what they hold. Urgent are those that take rights away or say how far that is, small
//! and given by people or gateways in an incident, and the certificates that these need for it.

use super::{RecordCertificate, RequestApproval};
use crate::Role;

/// Operators' and gateways' certificates are good for a day: after a longer absence they must renew
/// it before anything else.
pub(super) fn is_certificate(command: &RecordCertificate) -> bool {
    matches!(command.role, Role::Operator | Role::Gateway)
}

/// A request is as urgent as the command that it asks for.
pub(super) fn is_request(command: &RequestApproval) -> bool {
    URGENT_REQUESTS.contains(&command.message.as_str())
}

/// Small requests for urgent writes that policies may let nobody make alone. Others, such as one
/// for a policy, hold up to 40 KiB, and what they ask for waits for space as well.
const URGENT_REQUESTS: &[&str] = &[
    "DeletePolicyRequest",
    "EnableKeyRequest",
    "EnableKeyVersionRequest",
    "ReleaseDeviceRequest",
    "RemoveNodeRequest",
    "RevokeIdentityRequest",
    "SetOfflineAllowanceRequest",
];

#[cfg(test)]
mod tests {
    use prost_reflect::DescriptorPool;

    use super::*;
    use crate::commands::{Command, DeletePolicy};

    fn request(message: &str) -> Command {
        Command::RequestApproval(Box::new(RequestApproval {
            approval_id: [1; 16],
            message: message.to_owned(),
            resource: String::new(),
            request_sha256: [1; 32],
            sealed: Vec::new(),
            target_revision: 0,
        }))
    }

    // Mutation: an operator who was away for a day contains nothing while most disks are full.
    #[test]
    fn operators_and_gateways_renew_on_full_disks() {
        let certificate = |role| {
            Command::RecordCertificate(RecordCertificate {
                role,
                id: "a".to_owned(),
                spki_sha256: [1; 32],
                not_after_ms: 1,
            })
        };
        let urgent = [Role::Operator, Role::Gateway].map(certificate);
        assert!(urgent.iter().all(Command::is_urgent));
        let others = [Role::Node, Role::Device, Role::App].map(certificate);
        assert!(!others.iter().any(Command::is_urgent));
    }

    // Mutation: an order for plain text cannot be ended on full disks.
    #[test]
    fn policies_are_deleted_on_full_disks() {
        let policy_id = "plain-pump-7".to_owned();
        assert!(Command::DeletePolicy(DeletePolicy { policy_id }).is_urgent());
    }

    // Mutation: each request for an approval takes room that is kept for containment orders.
    #[test]
    fn a_request_for_an_approval_is_urgent_where_the_change_is() {
        let pool = DescriptorPool::decode(ward_proto::DESCRIPTORS).unwrap();
        for message in URGENT_REQUESTS {
            assert!(request(message).is_urgent());
            let known = pool.get_message_by_name(&format!("ward.admin.v1.{message}"));
            assert!(known.is_some(), "{message}");
        }
        // Mutation: where it takes two operators, nobody shortens an allowance on full disks.
        assert!(request("SetOfflineAllowanceRequest").is_urgent());
        assert!(!request("PutPolicyRequest").is_urgent());
        assert!(!request("CreateKeyRequest").is_urgent());
    }
}
