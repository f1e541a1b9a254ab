//! A caller whose key is from a login, as policies see it.

use common::login::LoginKind;

use crate::api::caller::Caller;
use crate::api::context::NodeContext;
use crate::policy::{LoginAttributes, Principal, PrincipalKind};
use crate::state::Role;

/// The caller, if its key is from a login. It has the roles of the person's groups, never those of
/// a key with the same operator's name.
pub(super) fn of_session(node: &NodeContext, caller: &Caller) -> Option<Principal> {
    if caller.role != Role::Operator {
        return None;
    }
    let id = caller.id.id();
    let key = &caller.spki_sha256;
    node.replica.read(|index| {
        let person = index.person(id)?;
        let Some(session) = index.session(id, key) else {
            // A session that was deleted during its request must not become the operator's key.
            let is_key = index
                .identity(Role::Operator, id)
                .is_some_and(|it| it.accepts(key));
            return (!is_key).then(|| Principal {
                kind: PrincipalKind::Operator(std::iter::empty().collect()),
                id: id.to_owned(),
                login: Some(LoginAttributes {
                    console: true,
                    ..LoginAttributes::default()
                }),
            });
        };
        Some(Principal {
            kind: PrincipalKind::Operator(person.roles),
            id: id.to_owned(),
            login: Some(LoginAttributes {
                console: session.kind == LoginKind::Console,
                listed: index.is_listed(id),
                amr: session.amr.clone(),
                acr: session.acr.clone(),
                authenticated_ms: session.authenticated_ms,
            }),
        })
    })
}

/// Whether the caller's key is that of a session which has ended.
pub(super) fn has_ended(node: &NodeContext, caller: &Caller) -> bool {
    let now_ms = node.replica.agreed_ms();
    node.replica.read(|index| {
        let session = index.session(caller.id.id(), &caller.spki_sha256);
        session.is_some_and(|session| !session.is_open(now_ms))
    })
}
