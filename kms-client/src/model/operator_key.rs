//! Where the keys of operators come from, and when they end.

use std::collections::BTreeMap;

use common::error::Error;
use common::key_protection::KeyProtection;
use net::identity::Role;
use ward_proto::admin::v1 as admin;

use super::identity::KnownIdentity;
use super::time_from_wire;

/// An end or a duration to set, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyLimit {
    /// No limit.
    Never,
    /// A time since 1970-01-01 UTC, or a duration.
    Of(u64),
}

impl KeyLimit {
    pub(crate) fn to_wire(self) -> u64 {
        match self {
            Self::Never => 0,
            // 0 would lift the limit.
            Self::Of(ms) => ms.max(1),
        }
    }
}

/// All identities, as returned by `describe_identities`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Identities {
    /// As `list_identities` returns them.
    pub identities: Vec<KnownIdentity>,
    /// By the operator's id. Older nodes describe none.
    pub keys: BTreeMap<String, OperatorKey>,
    /// How long the key of an operator without a limit of their own may be unused.
    pub unused_ms: Option<u64>,
    /// The operators who can still join by an invitation that nobody has approved.
    pub unapproved_invitations: Vec<String>,
    /// The role and id of each invitation that can still be used. Older nodes list none.
    pub invited: Vec<(Role, String)>,
    /// Those whose keys can neither connect nor renew, since they have missed a rotation of the
    /// authority. Older nodes list none.
    pub locked_out: Vec<(Role, String)>,
    /// The operators who may still log in under another id after a revocation, since their account
    /// at the provider is unknown. Older nodes list none.
    pub unlinked_operators: Vec<String>,
}

/// The key that an operator got by an invitation. Times are milliseconds since 1970-01-01 UTC.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct OperatorKey {
    /// The operator who made the invitation, and then the one who approved it, if any.
    pub invited_by: Vec<String>,
    /// Whether that approver typed its fingerprint, so that the rules on inviters do not apply.
    pub confirmed: bool,
    /// What its holder has declared. The cluster cannot check it.
    pub protection: Option<KeyProtection>,
    /// Its end.
    pub ends_ms: Option<u64>,
    /// When it expires unless it is used before.
    pub unused_ends_ms: Option<u64>,
    /// Whether it is refused for one of these.
    pub ended: bool,
    /// Whether neither applies at present, since no administrator's key lasts longer.
    pub exempt: bool,
}

impl TryFrom<admin::ListIdentitiesResponse> for Identities {
    type Error = Error;

    fn try_from(response: admin::ListIdentitiesResponse) -> Result<Self, Error> {
        let mut identities = Vec::new();
        let mut keys = BTreeMap::new();
        let mut locked_out = Vec::new();
        for mut identity in response.identities {
            if let Some(key) = identity.operator_key.take() {
                let key = OperatorKey {
                    invited_by: key.invited_by,
                    confirmed: key.confirmed,
                    protection: key.protection.parse().ok(),
                    ends_ms: time_from_wire(key.ends_ms),
                    unused_ends_ms: time_from_wire(key.unused_ends_ms),
                    ended: key.ended,
                    exempt: key.exempt,
                };
                keys.insert(identity.id.clone(), key);
            }

            let is_locked_out = identity.locked_out;
            let known = KnownIdentity::try_from(identity)?;
            if is_locked_out {
                locked_out.push((known.role, known.id.clone()));
            }
            identities.push(known);
        }

        let invited = response.invited.into_iter();
        let invited = invited.filter_map(|it| Some((it.role.parse().ok()?, it.id)));
        Ok(Self {
            identities,
            invited: invited.collect(),
            keys,
            locked_out,
            unlinked_operators: response.unlinked_operators,
            unused_ms: time_from_wire(response.unused_ms),
            unapproved_invitations: response.unapproved_invitations,
        })
    }
}
