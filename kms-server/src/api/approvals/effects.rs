//! What a request would do that its fields do not show, for the operator who approves it.

use common::login::{CANNOT_APPROVE, CANNOT_COMPLETE, LoginKind, OUTDATED};
use prost::Message;
use routes::EntryName;
use ward_proto::admin::v1::{
    ChangeRoutesRequest, CreateJoinTokenRequest, DeclareArchiveLostRequest,
    SetLoginProviderRequest, SetOperatorEndRequest, SetOperatorRolesRequest,
};

use crate::api::context::NodeContext;
use crate::api::identities::binding;
use crate::api::identities::invitation::Invitation;
use crate::api::identities::manage::role_names;
use crate::api::identities::operator_keys;
use crate::api::logins::provider;
use crate::api::request::RequestContext;
use crate::api::route_entries::key_of;
use crate::state::commands::check_approver;
use crate::state::{ApprovalRecord, Refusal, SpkiHash};

/// The effects of an encoded request in the present state, a sentence each.
pub(super) fn of(node: &NodeContext, message: &str, request: &[u8]) -> Vec<String> {
    let effects = match message {
        "ChangeRoutesRequest" => of_routes(node, request),
        "CreateJoinTokenRequest" => of_invitation(node, request),
        "DeclareArchiveLostRequest" => of_lost_archive(node, request),
        "SetOperatorRolesRequest" => of_roles(node, request),
        "SetLoginProviderRequest" => of_provider(node, request),
        "SetOperatorEndRequest" => of_end(node, request),
        _ => None,
    };
    effects.unwrap_or_default()
}

/// Why the rules for invitations and logins would refuse the caller's approval or completion, and
/// what to do instead.
pub(super) fn obstacle(call: &RequestContext, request: &ApprovalRecord) -> Option<String> {
    let own = call.caller.id.id();
    let key = &call.caller.spki_sha256;
    let requester = &request.proposer;
    let id = hex::encode(request.approval_id);
    if requester == own {
        return obstacle_to_completion(call, request);
    }
    let replica = &call.node.replica;
    if replica.read(|index| index.link_session(own, key).is_some()) {
        return Some(format!(
            "{CANNOT_APPROVE}a session from a link approves nothing. Run `ward approve {id}`"
        ));
    }
    if replica.read(|index| index.is_invited_by(own, key, requester)) {
        return Some(format!(
            "{CANNOT_APPROVE}its requester, {requester}, has invited or listed you. Another \
             operator must approve it"
        ));
    }
    let (checked, is_login) = replica.read(|index| {
        let is_login = index.session(own, key).is_some();
        (check_approver(index, request, own, key), is_login)
    });
    let list = "An administrator lists it with `ward provider edit --subject SUBJECT=ID`";
    let why = if matches!(checked.err()?, Refusal::TwoConsoles) {
        format!(
            "a console made it, so no console can approve it. An operator with a key can run \
             `ward approve {id}`"
        )
    } else if checked == Err(Refusal::ApproverUnfit) {
        format!("you and {requester} have one account at the provider. Ask another operator")
    } else if is_login {
        format!("your subject is not listed. {list}; then log in again")
    } else {
        format!(
            "the subject of its requester, {requester}, is not listed. {list}; then the requester \
             logs in and asks again"
        )
    };
    Some(format!("{CANNOT_APPROVE}{why}"))
}

fn obstacle_to_completion(call: &RequestContext, request: &ApprovalRecord) -> Option<String> {
    let approver = request.approver.as_ref()?;
    let is_console = |operator: &str, key: &SpkiHash| {
        call.node.replica.read(|index| {
            let session = index.session(operator, key);
            session.is_some_and(|it| it.kind == LoginKind::Console)
        })
    };
    let are_consoles = is_console(&request.proposer, &call.caller.spki_sha256)
        && is_console(&approver.id, &approver.spki_sha256);
    are_consoles.then(|| {
        format!("{CANNOT_COMPLETE}it was approved in a console. Repeat your `ward` command")
    })
}

/// Says so if an entry no longer has the revision that the request expects.
fn of_routes(node: &NodeContext, request: &[u8]) -> Option<Vec<String>> {
    let changes = ChangeRoutesRequest::decode(request).ok()?.changes?;
    let changed = node.replica.read(|index| {
        changes.expected.iter().find_map(|expected| {
            let name = EntryName::from(expected.entry.clone()?);
            let stored = index.route_entry(&key_of(&name));
            (stored.map_or(0, |it| it.revision) != expected.revision).then_some(name)
        })
    })?;
    Some(vec![format!(
        "{OUTDATED}the {changed} has changed since it was made, so it cannot be \
         completed. Its requester can ask again"
    )])
}

fn of_invitation(node: &NodeContext, request: &[u8]) -> Option<Vec<String>> {
    let request = binding::as_requested(CreateJoinTokenRequest::decode(request).ok()?);
    let role: net::identity::Role = request.role.parse().ok()?;
    Some(Invitation::of(node, role.into(), &request).ok()?.effects())
}

fn of_lost_archive(node: &NodeContext, request: &[u8]) -> Option<Vec<String>> {
    let name = DeclareArchiveLostRequest::decode(request).ok()?.archive;
    let now_ms = node.replica.now_ms();
    let store = node.replica.read(|index| {
        let mut archives = index.known_archives(now_ms).into_iter();
        let archive_id = archives.find(|it| it.name == name)?.archive_id?;
        Some(index.archive_location(archive_id).store).filter(|it| !it.is_empty())
    });

    let mut effects = vec![format!(
        "key versions that only {name} needs can then be destroyed, which makes its records \
         unreadable"
    )];
    effects
        .extend(store.map(|it| format!("that includes its copy in {it}, until a core adopts it")));
    Some(effects)
}

fn of_roles(node: &NodeContext, request: &[u8]) -> Option<Vec<String>> {
    let id = SetOperatorRolesRequest::decode(request).ok()?.id;
    let roles = role_names(node.replica.read(|index| index.operator_roles(&id))).join(", ");
    Some(vec![format!(
        "replaces the present roles of operator:{id}: {roles}"
    )])
}

fn of_provider(node: &NodeContext, request: &[u8]) -> Option<Vec<String>> {
    let settings = SetLoginProviderRequest::decode(request).ok()?.provider?;
    Some(provider::effects(node, &settings))
}

fn of_end(node: &NodeContext, request: &[u8]) -> Option<Vec<String>> {
    let request = SetOperatorEndRequest::decode(request).ok()?;
    let effect = node
        .replica
        .read(|index| operator_keys::effect(index, &request));
    Some(vec![effect?])
}
