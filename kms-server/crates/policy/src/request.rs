//! The request to the engine: principal, action, resource, and encryption context. The API builds
//! it from the verified certificate and the memory index.

use envelope::context::EncryptionContext;
use kms_server_state::{ApprovalRelation, Labels, OperatorRoles};

use super::Action;

#[derive(Clone, Copy)]
pub struct Request<'a> {
    pub principal: &'a Principal,
    pub action: Action,
    pub resource: Resource<'a>,
    pub facts: RequestAttributes<'a>,
    pub circumstances: RequestEnvironment,
}

/// What policies see that does not depend on the request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RequestEnvironment {
    /// The deciding node's clock, milliseconds since 1970-01-01 UTC.
    pub now_ms: u64,
    /// Whether a second operator approved this very request. Only changes can be approved.
    pub approved: bool,
}

/// An identity, from the certificate and the state.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Principal {
    pub kind: PrincipalKind,
    /// Its id within its kind.
    pub id: String,
    /// Of an operator whose key is from a login.
    pub login: Option<LoginAttributes>,
}

/// How one key of an operator logged in.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct LoginAttributes {
    /// Whether a console holds the key.
    pub console: bool,
    /// Whether the operator's own key has opened it, by a link. Policies then see no login.
    pub by_link: bool,
    /// Whether the provider's settings list the subject.
    pub listed: bool,
    pub amr: Vec<String>,
    pub acr: String,
    /// When the provider authenticated the person; 0 if it did not say.
    pub authenticated_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PrincipalKind {
    Node,
    /// A gateway; the role is known once it has announced itself.
    Gateway(Option<GatewayRole>),
    Device,
    App,
    Operator(OperatorRoles),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum GatewayRole {
    /// Beside the devices.
    Edge,
    /// Beside the services.
    Core,
}

impl GatewayRole {
    /// As policies and the wire write it.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Edge => "edge",
            Self::Core => "core",
        }
    }

    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        match name {
            "edge" => Some(Self::Edge),
            "core" => Some(Self::Core),
            _ => None,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub enum Resource<'a> {
    /// What is neither a key nor a device.
    Cluster,
    /// A key that exists or is to be made.
    Key {
        name: &'a str,
        /// Its device, for `device/<id>`.
        device: Option<DeviceRef<'a>>,
        labels: Option<&'a Labels>,
    },
    /// A device that exists or is to be enrolled.
    Device(DeviceRef<'a>),
}

impl<'a> Resource<'a> {
    /// A key of which only the name counts: it does not exist yet, or the rest does not matter.
    #[must_use]
    pub const fn key(name: &'a str) -> Self {
        Self::Key {
            name,
            device: None,
            labels: None,
        }
    }

    /// How the proof and the audit record name it.
    #[must_use]
    pub fn name(&self) -> &'a str {
        match self {
            Self::Cluster => "cluster",
            Self::Key { name, .. } => name,
            Self::Device(device) => device.id,
        }
    }
}

/// What policies see of a device.
#[derive(Clone, Copy, Debug)]
pub struct DeviceRef<'a> {
    pub id: &'a str,
    /// The edge gateway that acts on its behalf; `None` means any.
    pub gateway: Option<&'a str>,
}

/// What else policies see of a request.
#[derive(Clone, Copy)]
pub enum RequestAttributes<'a> {
    None,
    /// A use of a key.
    Use {
        /// The caller's whole encryption context.
        encryption: &'a EncryptionContext,
        /// How many data keys are asked for; 1 elsewhere.
        count: u32,
    },
    Invite {
        /// The role of the identity invited.
        role: &'a str,
    },
    /// A read of documents.
    Document {
        kind: &'a str,
    },
    /// A write or deletion of a document.
    DocumentChange {
        /// The kind's own name, such as `order`, which policies see as `segment`.
        kind: &'a str,
        /// `create`, `replace` or `delete`.
        change: &'a str,
        /// Whether the cluster belongs to one person.
        one_machine: bool,
    },
    /// A reading or change of a secret.
    Secret {
        name: &'a str,
        /// Why it is read; none for a change.
        reason: Option<&'a str>,
    },
    /// What a KMIP listener does for a client.
    Kmip {
        /// The client's scope; empty for what concerns no client.
        scope: &'a str,
    },
    /// A reading of an archive.
    Read {
        /// What for, or empty.
        purpose: &'a str,
        /// Why, or empty.
        reason: &'a str,
        /// Whether a replay is sent without TLS.
        plaintext: bool,
    },
    Special(SpecialCase),
}

/// A case of an action that policies see as a Boolean attribute. In all other requests of that
/// action the attribute is false.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpecialCase {
    /// An invitation of an operator that names no roles.
    WithoutRoles,
    /// An approval by the operator who invited the requester.
    ByInviter,
    /// An approval in which requester and approver both act with a login.
    ByLogins,
    /// Both of these.
    ByInviterAndLogins,
    /// A rejection by the operator whom the request is about.
    BySubject,
    /// The removal of a reverse route.
    Removal,
    /// An application's listing of names below `app/<its id>/`.
    OwnPrefix,
    /// An invitation or a change of roles that lets a key approve which no approver has confirmed.
    WithoutFingerprint,
    /// Such an invitation that also names no roles.
    WithoutRolesAndFingerprint,
}

impl SpecialCase {
    /// Each with its action and the name of its attribute.
    pub(super) const ALL: [(Self, Action, &'static str); 9] = [
        (
            Self::WithoutFingerprint,
            Action::CreateJoinToken,
            "without_fingerprint",
        ),
        (
            Self::WithoutFingerprint,
            Action::SetOperatorRoles,
            "without_fingerprint",
        ),
        (Self::WithoutRoles, Action::CreateJoinToken, "without_roles"),
        (Self::ByInviter, Action::ApproveRequest, "by_inviter"),
        (Self::ByLogins, Action::ApproveRequest, "by_logins"),
        (Self::BySubject, Action::RejectRequest, "by_subject"),
        (Self::Removal, Action::PutReverseRoutes, "removal"),
        (Self::OwnPrefix, Action::ListKeys, "own_prefix"),
        (Self::OwnPrefix, Action::ListSecrets, "own_prefix"),
    ];

    pub(super) fn includes(self, case: Self) -> bool {
        let parts = match self {
            Self::ByInviterAndLogins => [Self::ByInviter, Self::ByLogins],
            Self::WithoutRolesAndFingerprint => [Self::WithoutRoles, Self::WithoutFingerprint],
            Self::WithoutRoles
            | Self::WithoutFingerprint
            | Self::ByInviter
            | Self::ByLogins
            | Self::BySubject
            | Self::Removal
            | Self::OwnPrefix => [self; 2],
        };
        parts.contains(&case)
    }

    /// The attributes of a request that has no others.
    #[must_use]
    pub fn attributes_if(self, applies: bool) -> RequestAttributes<'static> {
        if applies {
            RequestAttributes::Special(self)
        } else {
            RequestAttributes::None
        }
    }
}

impl From<ApprovalRelation> for RequestAttributes<'_> {
    fn from(relation: ApprovalRelation) -> Self {
        match (relation.by_inviter, relation.by_logins) {
            (true, true) => Self::Special(SpecialCase::ByInviterAndLogins),
            (true, false) => Self::Special(SpecialCase::ByInviter),
            (false, true) => Self::Special(SpecialCase::ByLogins),
            (false, false) => Self::None,
        }
    }
}

impl RequestAttributes<'_> {
    /// A reading of which nothing was declared.
    pub const UNDECLARED_READ: Self = Self::Read {
        purpose: "",
        reason: "",
        plaintext: false,
    };

    /// How many data keys are asked for; 1 elsewhere.
    #[must_use]
    pub fn count(&self) -> u32 {
        match self {
            Self::Use { count, .. } => *count,
            Self::None
            | Self::Invite { .. }
            | Self::Document { .. }
            | Self::DocumentChange { .. }
            | Self::Secret { .. }
            | Self::Kmip { .. }
            | Self::Read { .. }
            | Self::Special(_) => 1,
        }
    }
}

/// The application that a key belongs to by its name, `app/<id>/…`.
pub(super) fn app_of_key(name: &str) -> Option<&str> {
    let (id, rest) = name.strip_prefix("app/")?.split_once('/')?;
    (!id.is_empty() && !rest.is_empty()).then_some(id)
}
