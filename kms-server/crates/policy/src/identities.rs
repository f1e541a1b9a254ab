//! Which stored policies name an identity. They apply to whoever has its id.

use std::collections::BTreeMap;

use cedar_policy::{Effect, EntityUid, Policy, PrincipalConstraint};
use kms_server_state::Role;

use super::PolicySet;

impl PolicySet {
    /// The names of the files in which each operator, application and gateway occurs.
    pub fn by_identity(&self) -> BTreeMap<(Role, String), Vec<String>> {
        let mut naming = BTreeMap::<_, Vec<String>>::new();
        for file in &self.files {
            let literals = file.policies.policies().flat_map(Policy::entity_literals);
            for named in literals.filter_map(|uid| identity(&uid)) {
                let files = naming.entry(named).or_default();
                if files.last() != Some(&file.name) {
                    files.push(file.name.clone());
                }
            }
        }
        naming
    }

    /// The names of the files that only permit, and only this operator. Deleting one changes
    /// nothing for anybody else.
    pub fn personal_grants(&self, operator: &str) -> Vec<String> {
        let own = Some((Role::Operator, operator.to_owned()));
        let is_grant = |policy: &Policy| match policy.principal_constraint() {
            PrincipalConstraint::Eq(uid)
            | PrincipalConstraint::In(uid)
            | PrincipalConstraint::IsIn(_, uid) => {
                policy.effect() == Effect::Permit && identity(&uid) == own
            }
            PrincipalConstraint::Any | PrincipalConstraint::Is(_) => false,
        };
        let grants = self.files.iter().filter(|file| {
            file.unreadable.is_none()
                && !file.policies.is_empty()
                && file.policies.policies().all(is_grant)
        });
        grants.map(|file| file.name.clone()).collect()
    }
}

fn identity(uid: &EntityUid) -> Option<(Role, String)> {
    let role = match uid.type_name().basename() {
        "Operator" => Role::Operator,
        "App" => Role::App,
        "Gateway" => Role::Gateway,
        _ => return None,
    };
    Some((role, uid.id().unescaped().to_owned()))
}
