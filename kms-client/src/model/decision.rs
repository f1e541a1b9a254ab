//! How policies decide a request that somebody might make.

use common::decision::{Decision, DecisionOutcome};
use common::error::Error;
use common::reason::Reason;
use net::identity::Role;
use ward_proto::admin::v1 as admin;
use ward_proto::v1::ContextPair;

/// A request that somebody might make.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccessQuery {
    /// The role of the caller.
    pub role: Role,
    /// Its id; there need be no such identity.
    pub id: String,
    /// The action, as policies name it: `Decrypt`.
    pub action: String,
    /// What the action is applied to: the cluster, a key, a device or a service.
    pub resource: Resource,
    /// The encryption context, reserved pairs too, where a key is used.
    pub context: Vec<(String, String)>,
    /// How many data keys, where a key is used; 1 as a rule.
    pub count: u32,
    /// The role of the identity invited, for `CreateJoinToken`.
    pub invited: Option<Role>,
    /// As if a second operator had approved it, where it is a change.
    pub approved: bool,
    /// At this moment, milliseconds since 1970-01-01 UTC; none for now.
    pub at_ms: Option<u64>,
}

/// What a request is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resource {
    /// The cluster: anything that is not one of the others.
    Cluster,
    /// On a key, by its name or an alias; there need be no such key.
    Key(String),
    /// On a device; there need be no such device.
    Device(String),
    /// On a service that a device connects to, for `Connect`; there need be no such service.
    Service {
        /// As the settings of gateways name it.
        name: String,
        /// What is spoken, as they name it: `dicom`.
        protocol: String,
    },
}

impl AccessQuery {
    pub(crate) fn to_message(&self, draft: Option<(&str, &str)>) -> admin::ExplainDecisionRequest {
        use admin::explain_decision_request::Resource as Named;
        let pairs = self.context.iter().map(|(key, value)| ContextPair {
            key: key.clone(),
            value: value.clone(),
        });
        admin::ExplainDecisionRequest {
            role: self.role.to_string(),
            id: self.id.clone(),
            action: self.action.clone(),
            resource: match &self.resource {
                Resource::Cluster => None,
                Resource::Key(name) => Some(Named::KeyName(name.clone())),
                Resource::Device(id) => Some(Named::DeviceId(id.clone())),
                Resource::Service { name, .. } => Some(Named::Service(name.clone())),
            },
            protocol: match &self.resource {
                Resource::Service { protocol, .. } => protocol.clone(),
                Resource::Cluster | Resource::Key(_) | Resource::Device(_) => String::new(),
            },
            context: pairs.collect(),
            count: self.count,
            invited_role: self
                .invited
                .map(|role| role.to_string())
                .unwrap_or_default(),
            approved: self.approved,
            now_ms: self.at_ms.unwrap_or_default(),
            draft: draft.map(|(policy_id, text)| admin::PolicyDraft {
                policy_id: policy_id.to_owned(),
                text: text.to_owned(),
            }),
        }
    }
}

/// Reads a node's answer.
///
/// # Errors
///
/// [`Reason::VersionNewer`] for a decision that this version does not know.
pub(crate) fn decision_from_wire(
    answer: admin::ExplainDecisionResponse,
) -> Result<Decision, Error> {
    let ruling = match answer.decision() {
        admin::Decision::Allowed => DecisionOutcome::Allowed,
        admin::Decision::NotPermitted => DecisionOutcome::NotPermitted,
        admin::Decision::Forbidden => DecisionOutcome::Forbidden,
        admin::Decision::NotEvaluated => DecisionOutcome::NotEvaluated,
        admin::Decision::Impossible => DecisionOutcome::Impossible,
        admin::Decision::ApprovalRequired => DecisionOutcome::ApprovalRequired,
        admin::Decision::Unspecified => {
            let message = "the node answered with a decision that this client does not know";
            return Err(Error::new(Reason::VersionNewer, message));
        }
    };
    Ok(Decision {
        ruling,
        policies: answer.policies,
    })
}
