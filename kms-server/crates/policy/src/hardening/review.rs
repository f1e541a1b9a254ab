//! Finds what one operator can do alone, by deciding sample requests with the policies in force.

use cedar_policy::{ActionConstraint, Effect, EntityUid, Policy};
use envelope::context::EncryptionContext;
use kms_server_state::OperatorRoles;

use crate::entities::principal_and_groups;
use crate::privileges::has_principal;
use crate::{
    Action, DenialReason, Denied, DeviceRef, Engine, PolicySet, Principal, PrincipalKind, Request,
    RequestAttributes, RequestEnvironment, Resource, SpecialCase,
};

/// Something that one person should not be able to do.
pub struct Probe {
    /// The id of the warning that names it.
    pub warning: &'static str,
    /// Completes "One person can".
    pub phrase: &'static str,
    actions: &'static [Action],
    sample: Sample,
}

/// Whether an operator can do it. The worse verdict is the greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// Not at all, or only with an approval.
    Refused,
    /// It depends on what a sample cannot cover, such as the time or the name of a key.
    Unknown,
    Permitted,
}

/// The resources and attributes of a probe's requests.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sample {
    Cluster,
    /// The handler also demands an approval if inviting an operator needs one.
    Roles,
    Invite(&'static str),
    Special(SpecialCase),
    Document(&'static str),
    Secret,
    AnyKey,
    ApplicationKey,
    Archive,
}

impl Probe {
    /// Whether it takes two listed subjects, instead of one operator.
    #[must_use]
    pub fn takes_two_logins(&self) -> bool {
        self.sample == Sample::Special(SpecialCase::ByLogins)
    }

    /// Decides the probe's requests for an operator.
    #[must_use]
    pub fn verdict(&self, engine: &Engine, principal: &Principal, now_ms: u64) -> Verdict {
        self.decide(engine, principal, now_ms, false)
    }

    /// As [`Self::verdict`], with a second operator's approval if `approved`.
    pub(super) fn decide(
        &self,
        engine: &Engine,
        principal: &Principal,
        now_ms: u64,
        approved: bool,
    ) -> Verdict {
        if self.sample == Sample::Archive && !engine.decides_archive_reads() {
            return Verdict::Permitted;
        }
        let encryption = EncryptionContext::new();
        // An approval does not make up for a missing role.
        let approved = approved || self.sample == Sample::Special(SpecialCase::WithoutRoles);
        let mut worst = Verdict::Refused;
        for &action in self.actions {
            for &resource in self.sample.resources() {
                let request = Request {
                    principal,
                    action,
                    resource,
                    facts: self.sample.attributes(action, &encryption),
                    circumstances: RequestEnvironment { now_ms, approved },
                };
                worst = worst.max(verdict_of(engine, &request).min(self.implied(engine, &request)));
            }
        }
        worst
    }

    /// What the handler of a request adds to the policies' decision about it.
    fn implied(&self, engine: &Engine, request: &Request<'_>) -> Verdict {
        let role = "operator";
        let invitation = (Action::CreateJoinToken, RequestAttributes::Invite { role });
        let others = if self.sample == Sample::Invite("node") {
            vec![invitation, (Action::AddSeal, RequestAttributes::None)]
        } else if self.sample == Sample::Roles {
            vec![invitation]
        } else {
            Vec::new()
        };
        let mut administrator = request.principal.clone();
        administrator.kind = PrincipalKind::Operator(OperatorRoles::ADMINISTRATOR);
        let others = others.into_iter().map(|(action, facts)| Request {
            principal: &administrator,
            action,
            resource: Resource::Cluster,
            facts,
            circumstances: request.circumstances,
        });
        let approvable = others.filter(|other| engine.would_permit_approved(other));
        let verdicts = approvable.map(|other| verdict_of(engine, &other));
        verdicts.min().unwrap_or(Verdict::Permitted)
    }
}

impl Sample {
    fn resources(self) -> &'static [Resource<'static>] {
        match self {
            Self::AnyKey => KEYS,
            Self::ApplicationKey => &KEYS[..1],
            Self::Archive => &KEYS[1..2],
            Self::Cluster
            | Self::Roles
            | Self::Invite(_)
            | Self::Special(_)
            | Self::Document(_)
            | Self::Secret => &[Resource::Cluster],
        }
    }

    fn attributes(self, action: Action, encryption: &EncryptionContext) -> RequestAttributes<'_> {
        match self {
            Self::ApplicationKey if action.has_context() => RequestAttributes::Use {
                encryption,
                count: 1,
            },
            Self::Cluster | Self::Roles | Self::AnyKey | Self::ApplicationKey => {
                RequestAttributes::None
            }
            Self::Invite(role) => RequestAttributes::Invite { role },
            Self::Special(case) => RequestAttributes::Special(case),
            Self::Document(kind) => RequestAttributes::DocumentChange {
                kind,
                change: "replace",
                one_machine: false,
            },
            Self::Secret => RequestAttributes::Secret {
                name: "sample",
                reason: None,
            },
            Self::Archive => RequestAttributes::UNDECLARED_READ,
        }
    }
}

fn verdict_of(engine: &Engine, request: &Request<'_>) -> Verdict {
    match engine.authorize(request) {
        Ok(_) => Verdict::Permitted,
        Err(denied) if engine.with_current(|set| is_general(set, request, &denied)) => {
            Verdict::Refused
        }
        Err(_) => Verdict::Unknown,
    }
}

/// Whether the refusal of a sample holds for every request of its kind.
fn is_general(set: &PolicySet, request: &Request<'_>, denied: &Denied) -> bool {
    if denied.because == DenialReason::Forbidden {
        return set.policies.policies().any(|policy| {
            denied.policies.contains(&policy.id().to_string()) && reads_only_samples(policy)
        });
    }
    let (own, groups) = principal_and_groups(request.principal);
    let may_permit_others = |policy: &Policy| {
        policy.effect() == Effect::Permit
            && has_principal(policy, &own, &groups)
            && has_action(policy, request.action)
            && !reads_only_samples(policy)
    };
    denied.because == DenialReason::NoPolicy && !set.added().any(may_permit_others)
}

fn has_action(policy: &Policy, action: Action) -> bool {
    let is_it = |uid: &EntityUid| uid.id().unescaped() == action.name();
    match policy.action_constraint() {
        ActionConstraint::Any => true,
        ActionConstraint::Eq(uid) => is_it(&uid),
        ActionConstraint::In(uids) => uids.iter().any(is_it),
    }
}

/// Whether a policy depends on nothing but the operator's id and roles and what samples cover.
fn reads_only_samples(policy: &Policy) -> bool {
    let Ok(json) = policy.to_json().map(|json| json.to_string()) else {
        return false;
    };
    let is_sampled = |rest: &str| {
        let name = rest.strip_prefix('"').and_then(|it| it.split('"').next());
        name.is_some_and(|name| SAMPLED_ATTRIBUTES.split(' ').any(|it| it == name))
    };
    let is_resource =
        |uid: &EntityUid| ["Key", "Device", "App"].contains(&uid.type_name().basename());
    json.split("\"attr\":").skip(1).all(is_sampled)
        && !json.contains("Tag\":")
        && !policy.entity_literals().iter().any(is_resource)
}

const SAMPLED_ATTRIBUTES: &str =
    "approved role kind reason app device without_roles by_inviter by_logins by_subject removal";

/// One of an application, one of a device, and another.
const KEYS: &[Resource<'static>] = &[
    Resource::key("app/sample/sample"),
    Resource::Key {
        name: "device/sample",
        device: Some(DeviceRef {
            id: "sample",
            gateway: None,
        }),
        labels: None,
    },
    Resource::key("sample"),
];

const fn probe(
    warning: &'static str,
    phrase: &'static str,
    actions: &'static [Action],
    sample: Sample,
) -> Probe {
    Probe {
        warning,
        phrase,
        actions,
        sample,
    }
}

/// Those of one warning are next to each other.
#[rustfmt::skip]
pub const PROBES: &[Probe] = {
    use Action as A;
    use Sample::{AnyKey, ApplicationKey, Archive, Cluster, Document};
    use Sample::{Invite, Roles, Secret, Special};
    use SpecialCase::{ByInviter, ByLogins, BySubject, WithoutRoles};
    const INVITE: &[Action] = &[A::CreateJoinToken];
    const USES: &[Action] = &[
        A::Encrypt, A::GenerateDataKey, A::GenerateDataKeyWithoutPlaintext, A::ReEncryptTo,
        A::Decrypt, A::UnwrapDataKey, A::ReEncryptFrom, A::Sign, A::GenerateMac,
    ];
    &[
        probe("alone-invitations", "invite operators", INVITE, Invite("operator")),
        probe("alone-invitations", "invite nodes", INVITE, Invite("node")),
        probe("alone-invitations", "invite gateways", INVITE, Invite("gateway")),
        probe("alone-invitations", "invite applications", INVITE, Invite("app")),
        probe("alone-roles", "change roles", &[A::SetOperatorRoles], Roles),
        probe("alone-roles", "change the login provider", &[A::SetLoginProvider], Cluster),
        probe("alone-roles", "change the ends of keys", &[A::SetOperatorEnd], Cluster),
        probe("alone-roles", "leave out an invitation's role", INVITE, Special(WithoutRoles)),
        probe("alone-approvals", "approve for somebody whom they invited",
            &[A::ApproveRequest], Special(ByInviter)),
        probe("alone-approvals", "reject their own revocation",
            &[A::RejectRequest], Special(BySubject)),
        probe("alone-logins", "be both halves of an approval, by controlling the login provider",
            &[A::ApproveRequest], Special(ByLogins)),
        probe("alone-policies", "change policies", &[A::PutPolicy, A::DeletePolicy], Cluster),
        probe("alone-policies", "change quotas", &[A::PutQuota, A::DeleteQuota], Cluster),
        probe("alone-seals", "add a seal that opens every key", &[A::AddSeal], Cluster),
        probe("alone-seals", "remove seals", &[A::RemoveSeal], Cluster),
        probe("alone-seals", "rotate the key ring", &[A::RotateKeyRing], Cluster),
        probe("alone-seals", "change the authority", &[A::ChangeAuthority], Cluster),
        probe("alone-seals", "remove nodes", &[A::RemoveNode], Cluster),
        probe("alone-services", "add a server that devices send to", &[A::PutServices], Cluster),
        probe("alone-services", "open a device to servers", &[A::PutReverseRoutes], Cluster),
        probe("alone-services", "replace the collector", &[A::PutDocument], Document("collector")),
        probe("alone-keys", "use the keys of applications", USES, ApplicationKey),
        probe("alone-keys", "import keys", &[A::ImportKey], AnyKey),
        probe("alone-keys", "change aliases", &[A::PutAlias, A::DeleteAlias], AnyKey),
        probe("alone-keys", "change labels", &[A::SetKeyLabels], AnyKey),
        probe("alone-destruction", "destroy keys", &[A::ScheduleDestruction], AnyKey),
        probe("alone-destruction", "delete secrets", &[A::DeleteSecret], Secret),
        probe("alone-destruction", "delete backups", &[A::DeleteBackup], Cluster),
        probe("alone-destruction", "confirm the time", &[A::PutDocument], Document("clock")),
        probe("alone-archives", "read archives without a reason", &[A::ReadArchive], Archive),
    ]
};
