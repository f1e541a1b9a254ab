//! Decides which flows of devices the cluster's policies permit. A gateway calls it for each flow,
//! and a node to explain a decision, so that both decide alike (ADR 0038).

use std::collections::{HashMap, HashSet};
use std::str::FromStr;
use std::sync::{Arc, LazyLock};

use cedar_policy::{
    ActionConstraint, Authorizer, Context, Effect, Entities, Entity, EntityId, EntityTypeName,
    EntityUid, Policy, PolicyId, PolicySet, Request, RestrictedExpression,
};
use ring::digest::{SHA256, digest};

use common::decision::{Decision, DecisionOutcome};
use common::error::{Error, Result};
use common::reason::Reason;

/// The action that devices' flows are decided by, as policies name it. Policies that do not name it
/// never decide a flow.
pub const CONNECT: &str = "Connect";

/// The action that a flow in plain text, past the tunnel, is decided by besides (ADR 0040).
pub const CONNECT_PLAIN: &str = "ConnectPlain";

/// The policies that decide flows, as nodes send them to gateways.
#[derive(Debug, Default)]
pub struct FlowPolicies {
    texts: Arc<[String]>,
    /// What may decide whether a device connects.
    connect: Rules,
    /// The orders for plain text, and whatever forbids.
    plain: Rules,
}

/// The policies that decide one action.
#[derive(Debug, Default)]
struct Rules {
    policies: PolicySet,
    depends_on_time: bool,
}

/// A flow, as policies see it.
#[derive(Clone, Copy, Debug)]
pub struct Flow<'a> {
    /// The device's id.
    pub device: &'a str,
    /// The edge gateway of the device; none where any may be.
    pub gateway: Option<&'a str>,
    /// The service it goes to, or comes from.
    pub service: &'a str,
    /// The protocol, as a gateway's settings name it.
    pub protocol: &'a str,
    /// The time of the decision, in milliseconds since 1970-01-01 UTC.
    pub now_ms: u64,
}

impl FlowPolicies {
    /// Reads policies, each with an `@id`. Without any, no flow is permitted.
    ///
    /// # Errors
    ///
    /// `VERSION_NEWER` when one of them is nothing that this version of Ward can decide with.
    pub fn read(texts: Arc<[String]>) -> Result<Self> {
        let mut connect = Rules::default();
        let mut plain = Rules::default();
        for text in &*texts {
            let policy = Policy::from_str(text).map_err(unreadable)?;
            let id = policy.annotation("id").unwrap_or_default().to_owned();
            // Cedar has no way to an attribute but its name.
            let json = policy.to_json().map_err(unreadable)?.to_string();
            let depends_on_time = json.contains("\"now\"");
            let named = policy.new_id(PolicyId::new(id));
            if named.effect() == Effect::Forbid || permits_plaintext(&named) {
                plain.add(&named, depends_on_time)?;
            }
            // The end of an order depends on the time, and other flows need not be decided again
            // for it.
            if !is_about_plain(&named) {
                connect.add(&named, depends_on_time)?;
            }
        }
        Ok(Self {
            texts,
            connect,
            plain,
        })
    }

    /// What they were read from.
    #[must_use]
    pub fn texts(&self) -> &Arc<[String]> {
        &self.texts
    }

    /// Whether [`decide`](Self::decide) may answer otherwise at another time.
    #[must_use]
    pub fn depends_on_time(&self) -> bool {
        self.connect.depends_on_time
    }

    /// The name of [`depends_on_time`](Self::depends_on_time) in the first release.
    #[doc(hidden)]
    #[must_use]
    pub fn look_at_clock(&self) -> bool {
        self.depends_on_time()
    }

    /// Returns whether the result of `decide_plain` may depend on the time.
    #[must_use]
    pub fn plaintext_depends_on_time(&self) -> bool {
        self.connect.depends_on_time || self.plain.depends_on_time
    }

    /// The name of [`plaintext_depends_on_time`](Self::plaintext_depends_on_time) in the first
    /// release.
    #[doc(hidden)]
    #[must_use]
    pub fn plain_looks_at_clock(&self) -> bool {
        self.plaintext_depends_on_time()
    }

    /// Decides one flow. Deny is the answer unless a policy permits it and none forbids it.
    ///
    /// # Security
    ///
    /// Cedar skips a policy that fails to evaluate; a skipped `forbid` would permit. So any such
    /// failure denies.
    #[must_use]
    pub fn decide(&self, flow: &Flow<'_>) -> Decision {
        self.decide_by(&self.connect, CONNECT, flow)
    }

    /// Decides whether one flow may bypass the tunnel, in plaintext: one that may connect at all,
    /// and has an order for that. No other policy permits it, also none for all actions.
    #[must_use]
    pub fn decide_plain(&self, flow: &Flow<'_>) -> Decision {
        let connects = self.decide(flow);
        if connects.ruling != DecisionOutcome::Allowed {
            return connects;
        }
        self.decide_by(&self.plain, CONNECT_PLAIN, flow)
    }

    fn decide_by(&self, rules: &Rules, action: &str, flow: &Flow<'_>) -> Decision {
        let Some((request, entities)) = rules.question(action, flow) else {
            return Decision {
                ruling: DecisionOutcome::NotEvaluated,
                policies: Vec::new(),
            };
        };
        let response = AUTHORIZER.is_authorized(&request, &rules.policies, &entities);
        let diagnostics = response.diagnostics();
        let mut policies: Vec<_> = diagnostics.reason().map(ToString::to_string).collect();
        policies.sort_unstable();
        let ruling = if diagnostics.errors().next().is_some() {
            DecisionOutcome::NotEvaluated
        } else {
            match response.decision() {
                cedar_policy::Decision::Allow => DecisionOutcome::Allowed,
                cedar_policy::Decision::Deny if policies.is_empty() => {
                    DecisionOutcome::NotPermitted
                }
                cedar_policy::Decision::Deny => DecisionOutcome::Forbidden,
            }
        };
        Decision { ruling, policies }
    }
}

impl Rules {
    fn add(&mut self, policy: &Policy, depends_on_time: bool) -> Result<()> {
        self.depends_on_time |= depends_on_time;
        self.policies.add(policy.clone()).map_err(unreadable)
    }

    /// The flow in Cedar's terms; `ward.cedarschema` names them. Policies were held against that by
    /// the node that stored them.
    fn question(&self, action: &str, flow: &Flow<'_>) -> Option<(Request, Entities)> {
        let device = uid(&TYPES.device, flow.device);
        let gateway = flow.gateway.map(|id| {
            let gateway = RestrictedExpression::new_entity_uid(uid(&TYPES.gateway, id));
            ("gateway".to_owned(), gateway)
        });
        let attributes: HashMap<_, _> = gateway.into_iter().collect();
        let principal = Entity::new(device.clone(), attributes, HashSet::new()).ok()?;
        let mut context = vec![(
            "protocol".to_owned(),
            RestrictedExpression::new_string(flow.protocol.to_owned()),
        )];
        // Cedar starts a parser for each moment, which takes longer than the rest.
        if self.depends_on_time {
            let now = RestrictedExpression::new_datetime(common::time::rfc3339(flow.now_ms)?);
            context.push(("now".to_owned(), now));
        }
        let context = Context::from_pairs(context).ok()?;
        let action = uid(&TYPES.action, action);
        let service = uid(&TYPES.service, flow.service);
        let request = Request::new(device, action, service, context, None).ok()?;
        Some((request, Entities::from_entities([principal], None).ok()?))
    }
}

/// Whether a policy is an order for plain text: it permits that and nothing else.
#[must_use]
pub fn permits_plaintext(policy: &Policy) -> bool {
    policy.effect() == Effect::Permit && is_about_plain(policy)
}

/// Whether this text permits flows only until a certain time. An order for plain text always does.
#[must_use]
pub fn is_ending_permit(text: &str) -> bool {
    Policy::from_str(text).is_ok_and(|policy| {
        let has_end = crate::flow_policy_end::read(text).is_some();
        policy.effect() == Effect::Permit && (has_end || is_about_plain(&policy))
    })
}

/// The name of [`permits_plaintext`] in the first release.
#[doc(hidden)]
#[must_use]
pub fn orders_plain(policy: &Policy) -> bool {
    permits_plaintext(policy)
}

/// Whether a policy decides nothing but plain text.
fn is_about_plain(policy: &Policy) -> bool {
    let ActionConstraint::Eq(action) = policy.action_constraint() else {
        return false;
    };
    action == uid(&TYPES.action, CONNECT_PLAIN)
}

/// The id of the policy that orders plaintext for a device: there is one, and putting it again
/// replaces it. No other policy has such an id.
#[must_use]
pub fn plain_order_id(device: &str) -> String {
    if PLAIN_ORDER_PREFIX.len() + device.len() <= POLICY_ID_MAX {
        return format!("{PLAIN_ORDER_PREFIX}{device}");
    }
    let hash = digest(&SHA256, device.as_bytes());
    let hash = hex::encode(&hash.as_ref()[..8]);
    let length_max = POLICY_ID_MAX - PLAIN_ORDER_PREFIX.len() - hash.len() - 1;
    let begin: String = device.chars().take(length_max).collect();
    format!("{PLAIN_ORDER_PREFIX}{begin}-{hash}")
}

/// What the ids of all orders for plain text begin with.
pub const PLAIN_ORDER_PREFIX: &str = "plain-";

const POLICY_ID_MAX: usize = 64;

fn unreadable(error: impl std::error::Error + Send + Sync + 'static) -> Error {
    let message = "this version cannot evaluate a policy about flows; upgrade Ward";
    Error::new(Reason::VersionNewer, message).with_source(error)
}

fn uid(kind: &EntityTypeName, id: &str) -> EntityUid {
    EntityUid::from_type_name_and_id(kind.clone(), EntityId::new(id))
}

static AUTHORIZER: LazyLock<Authorizer> = LazyLock::new(Authorizer::new);

/// The schema's type names, parsed once.
struct Types {
    action: EntityTypeName,
    device: EntityTypeName,
    gateway: EntityTypeName,
    service: EntityTypeName,
}

static TYPES: LazyLock<Types> = LazyLock::new(|| {
    let name = |text| EntityTypeName::from_str(text).expect("the names below are Cedar names");
    Types {
        action: name("Ward::Action"),
        device: name("Ward::Device"),
        gateway: name("Ward::Gateway"),
        service: name("Ward::Service"),
    }
});

#[cfg(test)]
mod tests {
    use super::*;

    const PUMP: Flow<'static> = Flow {
        device: "pump-7",
        gateway: Some("edge-west"),
        service: "pacs",
        protocol: "dicom",
        now_ms: 0,
    };

    const PERMIT: &str = r#"@id("all") permit (principal, action, resource);"#;

    fn read(texts: &[&str]) -> Result<FlowPolicies> {
        FlowPolicies::read(texts.iter().map(|text| (*text).to_owned()).collect())
    }

    #[test]
    fn a_flow_is_decided_by_all_that_policies_can_see_of_it() {
        let others = [
            Flow {
                device: "pump-8",
                ..PUMP
            },
            Flow {
                gateway: None,
                ..PUMP
            },
            Flow {
                service: "lab",
                ..PUMP
            },
            Flow {
                protocol: "hl7",
                ..PUMP
            },
            Flow { now_ms: 1, ..PUMP },
        ];
        for (spared, condition) in [
            r#"principal == Ward::Device::"pump-7""#,
            r#"principal has gateway && principal.gateway == Ward::Gateway::"edge-west""#,
            r#"resource == Ward::Service::"pacs""#,
            r#"context.protocol == "dicom""#,
            r#"context.now < datetime("1970-01-01T00:00:00.001Z")"#,
        ]
        .into_iter()
        .enumerate()
        {
            let forbid = format!(
                "@id(\"no\") forbid (principal, action == Ward::Action::\"Connect\", resource) \
                 when {{ {condition} }};"
            );
            let policies = read(&[PERMIT, &forbid]).unwrap();
            let forbidden = Decision {
                ruling: DecisionOutcome::Forbidden,
                policies: vec!["no".to_owned()],
            };
            assert_eq!(policies.decide(&PUMP), forbidden, "{condition}");
            for (number, other) in others.iter().enumerate() {
                let is_allowed = policies.decide(other).ruling == DecisionOutcome::Allowed;
                assert_eq!(is_allowed, number == spared, "{condition}: {other:?}");
            }
            assert_eq!(policies.depends_on_time(), condition.contains("now"));
        }
    }

    #[test]
    fn what_nothing_permits_is_denied_and_so_is_what_cannot_be_decided() {
        let nothing = FlowPolicies::default().decide(&PUMP);
        assert_eq!(nothing.ruling, DecisionOutcome::NotPermitted);
        // Mutation: errors are ignored, so the `forbid` is skipped and the flow is permitted.
        let broken = r#"@id("broken") forbid (principal, action, resource)
            when { 9223372036854775807 + (if context.protocol == "dicom" then 1 else 0) > 0 };"#;
        let broken = read(&[PERMIT, broken]).unwrap().decide(&PUMP);
        assert_eq!(broken.ruling, DecisionOutcome::NotEvaluated);
    }

    // Mutation: whatever permits all actions permits plain text.
    #[test]
    fn only_an_order_permits_plain_text_and_any_forbid_ends_it() {
        let order = r#"@id("order") permit (principal == Ward::Device::"pump-7",
            action == Ward::Action::"ConnectPlain", resource);"#;
        let over = r#"@id("over") forbid (principal, action == Ward::Action::"ConnectPlain", resource)
            when { context.now >= datetime("1970-01-01T00:00:01Z") };"#;
        let ruling = |texts: &[&str], now_ms| {
            let policies = read(texts).unwrap();
            policies.decide_plain(&Flow { now_ms, ..PUMP }).ruling
        };
        let among_others = r#"@id("both") permit (principal, action in
            [Ward::Action::"Connect", Ward::Action::"ConnectPlain"], resource);"#;
        assert_eq!(
            ruling(&[PERMIT, among_others], 0),
            DecisionOutcome::NotPermitted
        );
        assert_eq!(ruling(&[PERMIT, order], 0), DecisionOutcome::Allowed);
        assert_eq!(
            ruling(&[PERMIT, order, over], 999),
            DecisionOutcome::Allowed
        );
        assert_eq!(
            ruling(&[PERMIT, order, over], 1_000),
            DecisionOutcome::Forbidden
        );
        // It is needed in addition to the usual permission, and does not replace it.
        let no_flow =
            r#"@id("no") forbid (principal, action == Ward::Action::"Connect", resource);"#;
        for (texts, refusal) in [
            (&[order][..], DecisionOutcome::NotPermitted),
            (&[PERMIT, order, no_flow], DecisionOutcome::Forbidden),
        ] {
            let policies = read(texts).unwrap();
            assert_eq!(policies.decide(&PUMP).ruling, refusal);
            assert_eq!(policies.decide_plain(&PUMP).ruling, refusal);
        }
        // Mutation: with one order, a gateway decides every live flow again each second.
        let policies = read(&[PERMIT, order, over]).unwrap();
        assert!(policies.plain_looks_at_clock() && !policies.depends_on_time());
    }

    #[test]
    fn what_this_version_cannot_read_is_refused_as_a_whole() {
        for text in [
            "permit (principal, action, resource) during { night };",
            "",
            PERMIT,
        ] {
            let refused = read(&[PERMIT, text]).unwrap_err();
            assert_eq!(refused.reason(), Reason::VersionNewer, "{text}");
        }
    }
}
