//! The roles of people, as they are typed and shown.

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use kms_client::model::OperatorRole;

/// Reads a role of a person; `--help` shows what each is for.
pub(crate) fn role() -> impl TypedValueParser<Value = OperatorRole> {
    let described = |role: OperatorRole| {
        PossibleValue::new(role.as_str()).help(match role {
            OperatorRole::Viewer => "sees devices, routes, keys and the cluster",
            OperatorRole::ClinicalEngineer => "connects and retires devices, reads what they sent",
            OperatorRole::Security => "contains devices, revokes identities, reads audit logs",
            OperatorRole::Auditor => "reads audit logs, policies and identities",
            OperatorRole::Administrator => "may do everything",
        })
    };
    PossibleValuesParser::new(OperatorRole::ALL.map(described)).try_map(|name| name.parse())
}

pub(crate) fn roles_text(roles: &[OperatorRole]) -> String {
    Vec::from_iter(roles.iter().map(|role| role.as_str())).join(", ")
}
