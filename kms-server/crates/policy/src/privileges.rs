//! Finds the policies that may permit a principal more than reading. The console asks before it
//! serves other people.

use cedar_policy::{ActionConstraint, Effect, EntityUid, Policy, PrincipalConstraint};

use super::entities::principal_and_groups;
use super::{Action, PolicySet, Principal};

impl PolicySet {
    /// The ids of the permits whose scope has `principal`, and an action that changes or decrypts.
    ///
    /// # Security
    /// Conditions and forbids are ignored: they may depend on a request or on the time. So the
    /// answer may name too many policies, and never too few.
    #[must_use]
    pub fn privileges(&self, principal: &Principal) -> Vec<String> {
        let (own, groups) = principal_and_groups(principal);
        let permits = self.policies.policies().filter(|policy| {
            policy.effect() == Effect::Permit
                && has_principal(policy, &own, &groups)
                && !only_reads(policy)
        });
        let mut ids: Vec<_> = permits.map(|policy| policy.id().to_string()).collect();
        ids.sort_unstable();
        ids
    }
}

pub(super) fn has_principal(policy: &Policy, own: &EntityUid, groups: &[EntityUid]) -> bool {
    let is_in = |group: &EntityUid| group == own || groups.contains(group);
    match policy.principal_constraint() {
        PrincipalConstraint::Any => true,
        PrincipalConstraint::Eq(uid) => uid == *own,
        PrincipalConstraint::In(group) => is_in(&group),
        PrincipalConstraint::Is(kind) => kind == *own.type_name(),
        PrincipalConstraint::IsIn(kind, group) => kind == *own.type_name() && is_in(&group),
    }
}

fn only_reads(policy: &Policy) -> bool {
    // The actions of flows have no `Action`; only devices have them.
    let reads = |uid: &EntityUid| {
        Action::named(uid.id().unescaped()).is_none_or(|action| READS.contains(&action))
    };
    match policy.action_constraint() {
        ActionConstraint::Any => false,
        ActionConstraint::Eq(uid) => reads(&uid),
        ActionConstraint::In(uids) => uids.iter().all(reads),
    }
}

const READS: &[Action] = &[
    Action::RenewCertificate,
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
    // It opens nothing without UnwrapDataKey.
    Action::ReadArchive,
];
