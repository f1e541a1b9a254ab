//! ExplainDecision: how a request would be decided, and by which policies. It changes nothing.

use common::decision::DecisionOutcome;
use envelope::context::EncryptionContext;
use net::identity::Role;
use routes::flow_policy::{CONNECT, CONNECT_PLAIN, Flow, FlowPolicies};
use ward_proto::admin::v1::explain_decision_request::Resource as Named;
use ward_proto::admin::v1::{
    Decision, ExplainDecisionRequest, ExplainDecisionResponse, PolicyDraft,
};

use super::put::check_form;
use super::read::authorize;
use crate::api::app_hosts::without_host;
use crate::api::convert::{self, check_id};
use crate::api::devices::resource::{self, DeviceResource};
use crate::api::error::ApiError;
use crate::api::explicit_grants::is_collector_excluded;
use crate::api::key_lookup::ResolvedKey;
use crate::api::policy_refresh::{refresh, try_policy};
use crate::api::request::{self, RequestContext};
use crate::policy::{
    Action, DenialReason, Engine, Principal, Request, RequestAttributes, RequestEnvironment,
    Resource,
};
use crate::state::is_key_name;

pub(crate) async fn explain(
    call: &RequestContext,
    request: ExplainDecisionRequest,
) -> Result<ExplainDecisionResponse, ApiError> {
    authorize(call, "ExplainDecision", "cluster").await?;
    let applied = convert::applied(call.node.replica.applied_index());
    let draft = request.draft.as_ref();
    let draft = draft.map(|draft| engine_with(call, draft)).transpose()?;
    refresh(&call.node)?;
    let engine = draft.as_ref().unwrap_or(&call.node.policies);
    let (decision, policies) = if [CONNECT, CONNECT_PLAIN].contains(&&*request.action) {
        explain_flow(call, engine, request)?
    } else {
        let explained = ExplainedRequest::read(call, request)?;
        if is_collector_excluded(&call.node, &explained.principal, explained.action)? {
            (Decision::Impossible, Vec::new())
        } else {
            explain_request(engine, &explained.request())
        }
    };
    Ok(ExplainDecisionResponse {
        decision: decision.into(),
        policies,
        applied,
    })
}

/// An engine in which the draft is in force.
fn engine_with(call: &RequestContext, draft: &PolicyDraft) -> Result<Engine, ApiError> {
    check_form(&draft.policy_id, &draft.text)?;
    let set = try_policy(&call.node, &draft.policy_id, &draft.text)?;
    Ok(Engine::new(set))
}

/// How the request would be decided, and by which policies.
fn explain_request(engine: &Engine, request: &Request<'_>) -> (Decision, Vec<String>) {
    match engine.authorize(request) {
        Ok(authorized) => (Decision::Allowed, authorized.policies().to_vec()),
        Err(denied) if engine.would_permit_approved(request) => {
            (Decision::ApprovalRequired, denied.policies.to_vec())
        }
        Err(denied) => {
            let decision = match denied.because {
                DenialReason::NoPolicy => Decision::NotPermitted,
                DenialReason::Forbidden | DenialReason::Unapprovable => Decision::Forbidden,
                DenialReason::Evaluation => Decision::NotEvaluated,
                DenialReason::Impossible
                | DenialReason::Collector
                | DenialReason::Session
                | DenialReason::Unlisted
                | DenialReason::Console => Decision::Impossible,
            };
            (decision, denied.policies.to_vec())
        }
    }
}

/// A request that somebody could make now.
struct ExplainedRequest {
    principal: Principal,
    action: Action,
    target: ExplainTarget,
    context: EncryptionContext,
    count: u32,
    invited: Option<Role>,
    one_machine: bool,
    circumstances: RequestEnvironment,
}

/// The resource of the request.
enum ExplainTarget {
    Cluster,
    Key(ResolvedKey),
    /// The name of a key that does not exist.
    NoKey(String),
    Device(DeviceResource),
}

impl ExplainedRequest {
    /// Reads the fields.
    ///
    /// # Errors
    /// INVALID_ARGUMENT for a request that nobody could make.
    fn read(call: &RequestContext, request: ExplainDecisionRequest) -> Result<Self, ApiError> {
        let role = parse_role(&request.role)?;
        let caller = without_host(&call.node, role.into(), &request.id)?;
        check_id(caller)?;
        let action = Action::named(&request.action).ok_or_else(|| {
            let message = "no such action; the schema lists them, such as Decrypt";
            ApiError::invalid(message)
        })?;
        let target = match request.resource {
            None => ExplainTarget::Cluster,
            Some(Named::DeviceId(id)) => {
                check_id(&id)?;
                ExplainTarget::Device(resource::of(call, &id))
            }
            Some(Named::KeyName(name)) => key(call, name)?,
            Some(Named::Service(_)) => {
                let message = "only Connect has a service as its resource: name a key or a device";
                return Err(ApiError::invalid(message));
            }
        };
        let invited = Some(request.invited_role).filter(|role| !role.is_empty());
        Ok(Self {
            principal: request::principal_named(&call.node, role.into(), caller),
            action,
            target,
            context: convert::context(request.context)?,
            count: request.count.max(1),
            one_machine: call.node.one_machine,
            circumstances: RequestEnvironment {
                approved: request.approved,
                now_ms: match request.now_ms {
                    0 => call.node.replica.agreed_ms(),
                    now_ms => now_ms,
                },
            },
            invited: invited.map(|role| parse_role(&role)).transpose()?,
        })
    }

    /// As the policy engine takes it.
    fn request(&self) -> Request<'_> {
        let resource = match &self.target {
            ExplainTarget::Cluster => Resource::Cluster,
            ExplainTarget::Key(key) => key.resource(),
            ExplainTarget::NoKey(name) => Resource::key(name),
            ExplainTarget::Device(device) => device.as_resource(),
        };
        let facts = match self.invited {
            Some(role) => RequestAttributes::Invite {
                role: role.as_str(),
            },
            None if self.action.has_context() => RequestAttributes::Use {
                encryption: &self.context,
                count: self.count,
            },
            None if self.action.is_archive_read() => RequestAttributes::UNDECLARED_READ,
            None if self.action == Action::PutDocument => RequestAttributes::DocumentChange {
                kind: self.context.get("kind").unwrap_or_default(),
                change: self.context.get("change").unwrap_or("create"),
                one_machine: self.one_machine,
            },
            None if self.action.has_document_kind() => RequestAttributes::Document {
                kind: self.context.get("kind").unwrap_or_default(),
            },
            None if self.action.has_secret_name() => RequestAttributes::Secret {
                name: self.context.get("secret").unwrap_or_default(),
                reason: (self.action == Action::ReadSecret)
                    .then(|| self.context.get("reason").unwrap_or_default()),
            },
            None if self.action == Action::ServeKmip => RequestAttributes::Kmip {
                scope: self.context.get("scope").unwrap_or_default(),
            },
            None => RequestAttributes::None,
        };
        Request {
            principal: &self.principal,
            action: self.action,
            resource,
            facts,
            circumstances: self.circumstances,
        }
    }
}

fn parse_role(role: &str) -> Result<Role, ApiError> {
    role.parse()
        .map_err(|_| ApiError::invalid("a role is node, gateway, device, app or operator"))
}

/// The key of a name or an alias, whether or not it exists.
fn key(call: &RequestContext, name: String) -> Result<ExplainTarget, ApiError> {
    let found = call.node.replica.read(|index| {
        let key = index.key_by_name_or_alias(&name)?;
        ResolvedKey::of_primary(index, key)
    });
    match found {
        Some(key) => Ok(ExplainTarget::Key(key)),
        None if is_key_name(&name) => Ok(ExplainTarget::NoKey(name)),
        None => Err(ApiError::invalid(
            "a key's name has 1 to 128 letters, digits and `/ - . _`",
        )),
    }
}

/// How gateways would decide about a flow, and by which policies.
///
/// # Errors
/// INVALID_ARGUMENT for a flow that no gateway could have.
fn explain_flow(
    call: &RequestContext,
    engine: &Engine,
    request: ExplainDecisionRequest,
) -> Result<(Decision, Vec<String>), ApiError> {
    let role = parse_role(&request.role)?;
    check_id(&request.id)?;
    let Some(Named::Service(service)) = &request.resource else {
        let message = "a device connects to a service: name one";
        return Err(ApiError::invalid(message));
    };
    if request.protocol.is_empty() {
        let message = "name the protocol, as a gateway's settings do: hl7, dicom, tcp, …";
        return Err(ApiError::invalid(message));
    }
    if role != Role::Device {
        return Ok((Decision::Impossible, Vec::new()));
    }
    let gateway = call.node.replica.read(|index| {
        let device = index.device(&request.id)?;
        Some(device.gateway.clone()).filter(|gateway| !gateway.is_empty())
    });
    let policies = FlowPolicies::read(engine.flow_policies());
    let policies = policies.map_err(|error| {
        tracing::error!(%error, "the policies about flows are refused");
        ApiError::internal("the policies about flows are refused")
    })?;
    let flow = Flow {
        device: &request.id,
        gateway: gateway.as_deref(),
        service,
        protocol: &request.protocol,
        now_ms: match request.now_ms {
            0 => call.node.replica.agreed_ms(),
            now_ms => now_ms,
        },
    };
    let decision = if request.action == CONNECT_PLAIN {
        policies.decide_plain(&flow)
    } else {
        policies.decide(&flow)
    };
    let ruling = match decision.ruling {
        DecisionOutcome::Allowed => Decision::Allowed,
        DecisionOutcome::NotPermitted => Decision::NotPermitted,
        DecisionOutcome::Forbidden => Decision::Forbidden,
        DecisionOutcome::NotEvaluated => Decision::NotEvaluated,
        DecisionOutcome::Impossible | DecisionOutcome::ApprovalRequired => Decision::Impossible,
    };
    Ok((ruling, decision.policies))
}
