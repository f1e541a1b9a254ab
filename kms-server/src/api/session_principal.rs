//! A caller whose key is from a login or a link, as policies see it.

use common::login::LoginKind;

use crate::api::caller::Caller;
use crate::api::context::NodeContext;
use crate::policy::{LoginAttributes, Principal, PrincipalKind};
use crate::state::Role;

/// Describes, for the policies, an operator who acts in a session.
///
/// An operator's name can have both a permanent key and temporary keys (sessions). One from single
/// sign-on gets the roles of the person's groups at the login provider, and one from a link those
/// of the permanent key. `None` means that the caller is no operator, or does not use a session.
pub(super) fn of_session(node: &NodeContext, caller: &Caller) -> Option<Principal> {
    if caller.role != Role::Operator {
        return None;
    }
    let id = caller.id.id();
    let key_hash = &caller.spki_sha256;

    node.replica.read(|index| {
        let person = index.person(id);
        if person.is_none() && index.console_links(id).is_none() {
            return None;
        }

        if index.link_session(id, key_hash).is_some() {
            return Some(Principal {
                kind: PrincipalKind::Operator(index.operator_roles(id)),
                id: id.to_owned(),
                login: Some(LoginAttributes {
                    console: true,
                    by_link: true,
                    ..LoginAttributes::default()
                }),
            });
        }

        if let Some((person, session)) = person.zip(index.session(id, key_hash)) {
            return Some(Principal {
                kind: PrincipalKind::Operator(person.roles),
                id: id.to_owned(),
                login: Some(LoginAttributes {
                    console: session.kind == LoginKind::Console,
                    by_link: false,
                    listed: index.is_listed(id),
                    amr: session.amr.clone(),
                    acr: session.acr.clone(),
                    authenticated_ms: session.authenticated_ms,
                }),
            });
        }

        let identity = index.identity(Role::Operator, id);
        let is_permanent_key = identity.is_some_and(|identity| identity.accepts(key_hash));
        if is_permanent_key {
            return None;
        }

        // The session was deleted during this request. `None` would give the caller the roles of
        // the permanent key, so it gets no roles, and the restrictions of the web console.
        Some(Principal {
            kind: PrincipalKind::Operator(std::iter::empty().collect()),
            id: id.to_owned(),
            login: Some(LoginAttributes {
                console: true,
                ..LoginAttributes::default()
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
