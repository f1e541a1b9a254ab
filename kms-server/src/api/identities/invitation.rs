//! What a join token would give its holder in the present state. That decides whether it takes two
//! operators, and is shown to the approver and in the audit record.

use common::app_host;
use ward_proto::admin::v1::CreateJoinTokenRequest;

use super::binding;
use super::manage::{parse_roles, role_names, roles_note};
use super::operator_keys::end_text;
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::policy::{Action, RequestAttributes};
use crate::state::{Binding, IdentityState, NEVER, OperatorRoles, Role};

pub(crate) struct Invitation<'a> {
    role: Role,
    id: &'a str,
    /// That of an edge gateway, or empty.
    group: &'a str,
    binding: Option<Binding>,
    /// Those that an operator gets, whether or not the request names them.
    roles: Option<OperatorRoles>,
    /// The end of an operator's key, whether or not the request names it.
    key_ends_ms: u64,
    /// Whether that is after the present end.
    extends: bool,
    /// Of the identity that has the id now.
    holder: Option<IdentityState>,
    /// What it does to other hosts and invitations, a sentence each.
    effects_on_others: Vec<String>,
    /// The stored policies that name the id, and will apply to the joiner.
    policies: Vec<String>,
}

impl<'a> Invitation<'a> {
    /// Reads the state, and the policies of the caller's last decision.
    ///
    /// # Errors
    /// INVALID_ARGUMENT for an unknown role of an operator.
    pub(crate) fn of(
        node: &NodeContext,
        role: Role,
        request: &'a CreateJoinTokenRequest,
    ) -> Result<Self, ApiError> {
        let id = app_host::stored_id(&request.id);
        let (holder, present_roles, stored_end_ms) = node.replica.read(|index| {
            (
                index.identity(role, id).map(|it| it.state),
                index.operator_roles(id),
                index.operator_key(id).ends_ms,
            )
        });
        let roles = parse_roles(&request.operator_roles)?.unwrap_or(present_roles);
        let policies = node.policies.with_current(|set| {
            let mut naming = set
                .by_identity()
                .remove(&(role, app_host::application(id).to_owned()))
                .unwrap_or_default();
            if role == Role::Operator && holder == Some(IdentityState::Revoked) {
                let deleted = set.personal_grants(id);
                naming.retain(|policy| !deleted.contains(policy));
            }
            naming
        });
        let roles = (role == Role::Operator).then_some(roles);
        let is_operator = role == Role::Operator && holder == Some(IdentityState::Active);
        let present_end_ms = if is_operator { stored_end_ms } else { NEVER };
        let key_ends_ms = match request.key_ends_ms {
            0 => present_end_ms,
            named_ms => named_ms,
        };
        Ok(Self {
            key_ends_ms,
            extends: key_ends_ms > present_end_ms,
            role,
            id,
            group: &request.group,
            binding: binding::parse(role, request)?,
            roles,
            holder,
            effects_on_others: effects_on_others(node, role, id, request.replaces),
            policies,
        })
    }

    /// Demands a second operator where the token gives what otherwise takes two: a node receives
    /// the root key, and an application gets what policies permit its id.
    ///
    /// # Errors
    /// APPROVAL_REQUIRED.
    pub(super) fn check_approved(&self, call: &RequestContext) -> Result<(), ApiError> {
        match self.role {
            Role::Node => {
                call.check_approved_like_invitations()?;
                call.check_approved_like(Action::AddSeal, RequestAttributes::None)
            }
            Role::App if !self.policies.is_empty() => call.check_approved_like_invitations(),
            Role::App | Role::Operator | Role::Gateway | Role::Device => Ok(()),
        }
    }

    /// Checks that the key would work, and that the caller may extend the end if it does that.
    ///
    /// # Errors
    /// INVALID_ARGUMENT, DENIED or APPROVAL_REQUIRED.
    pub(super) fn check_end(&self, call: &RequestContext) -> Result<(), ApiError> {
        if self.key_ends_ms <= call.node.replica.agreed_ms() {
            let message = "the end of this operator's key has passed; name a later one";
            return Err(ApiError::invalid(message));
        }
        if self.extends {
            drop(call.authorize_on_cluster(Action::SetOperatorEnd)?);
        }
        Ok(())
    }

    /// # Errors
    /// As [`binding::check`].
    pub(super) fn check_binding(&self, node: &NodeContext) -> Result<(), ApiError> {
        let Some(bound) = self.binding else {
            return Ok(());
        };
        node.replica
            .read(|index| binding::check(index, self.id, bound))
    }

    fn end(&self) -> Option<String> {
        (self.key_ends_ms != NEVER || self.extends).then(|| end_text(self.key_ends_ms))
    }

    /// The details of its audit record.
    pub(super) fn note(&self) -> Option<String> {
        let holder = self.holder.map(|state| match state {
            IdentityState::Active => "replaces-key".to_owned(),
            IdentityState::Revoked => "was-revoked".to_owned(),
        });
        let group = (!self.group.is_empty()).then(|| format!("group={}", self.group));
        let given = self.roles.map(roles_note).or(group);
        let end = self.end().map(|end| format!("ends={end}"));
        let bound = self.binding.map(|binding| match binding {
            Binding::Key(_) => "bound=key".to_owned(),
            Binding::Gateway(role) => format!("bound={}", role.as_str()),
        });
        let parts = Vec::from_iter([given, end, holder, bound].into_iter().flatten());
        (!parts.is_empty()).then(|| parts.join(" "))
    }

    /// For the approver, a sentence each.
    pub(crate) fn effects(&self) -> Vec<String> {
        let name = format!("{}:{}", self.role, self.id);
        let mut effects = Vec::new();
        if self.role == Role::Node {
            effects.push("the new node receives the root key, which opens every key".to_owned());
        }
        if let Some(roles) = self.roles {
            effects.push(format!(
                "{name} gets the roles: {}",
                role_names(roles).join(", ")
            ));
        }
        effects.extend(
            self.end()
                .map(|end| format!("the key of {name} ends: {end}")),
        );
        if !self.group.is_empty() {
            effects.push(format!("{name} serves the devices of {}", self.group));
        }
        effects.extend(self.holder.map(|state| match state {
            IdentityState::Active if matches!(self.binding, Some(Binding::Key(_))) => {
                format!("replaces the key of {name}: the present one is refused")
            }
            IdentityState::Active => format!(
                "replaces the key of {name}: whoever has the token acts under that name, and the \
                 present holder is refused"
            ),
            IdentityState::Revoked => format!("{name} was revoked, and can join again"),
        }));
        effects.extend_from_slice(&self.effects_on_others);
        if !self.policies.is_empty() {
            effects.push(format!(
                "these policies name {}: {}",
                app_host::application(&name),
                self.policies.join(", ")
            ));
        }
        // A member of a group is always an edge.
        if self.group.is_empty() {
            let only_views = self.roles.is_some_and(|it| role_names(it) == ["viewer"]);
            effects.extend(binding::effect(
                self.role,
                self.id,
                self.binding,
                only_views,
            ));
        }
        effects
    }
}

fn effects_on_others(node: &NodeContext, role: Role, id: &str, replaced_node: u64) -> Vec<String> {
    let now_ms = node.replica.now_ms();
    let replica = &node.replica;
    let mut effects = Vec::new();

    if replaced_node != 0 {
        effects.push(format!(
            "replaces node/{replaced_node}, which is then removed, and its key refused"
        ));
    }
    if app_host::host(id).is_some() || replica.read(|index| index.has_named_hosts(role, id)) {
        effects.push(format!(
            "this host gets all keys, secrets and grants of app:{}; its other hosts do not change",
            app_host::application(id)
        ));
    }
    if replica.read(|index| index.invited(now_ms).any(|it| it == (role, id))) {
        effects.push(format!(
            "{role}:{id} has another unused invitation: if both are used, the later key replaces \
             the earlier one"
        ));
    }
    effects
}
