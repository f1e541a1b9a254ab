//! The review in GetClusterStatus: what one person or one copied file can do (ADR 0083).

use std::collections::HashSet;

use common::operator_role::OperatorRole;
use common::text::series;
use common::time::{DAY_MS, date, in_utc};
use ward_proto::v1::{Administrator, DataFolder, NodeStatus, SecurityReview, SecurityWarning};

use crate::api::approval_draft::approval_attributes;
use crate::api::context::NodeContext;
use crate::api::request::RequestContext;
use crate::policy::hardening::{PROBES, Verdict};
use crate::policy::{
    Action, LoginAttributes, PolicySet, Principal, PrincipalKind, Request, RequestAttributes,
    RequestEnvironment, Resource,
};
use crate::state::{IdentityState, Index, NEVER, OperatorRoles, Role};

/// Reviews the policies of the caller's last decision, and what the `nodes` have reported.
pub(super) fn review(call: &RequestContext, nodes: &[NodeStatus]) -> SecurityReview {
    let node = &*call.node;
    let now_ms = node.replica.agreed_ms();
    let operators = node.replica.read(|index| principals(index, now_ms));
    let mut warnings = alone(node, &operators);
    let (mut administrators, lockouts) = administrators(node, &operators);
    warnings.extend(lockout_warnings(&lockouts, now_ms));
    warnings.extend(data_folders(nodes));
    let identity = node.identity.load();
    let ends = identity.ca().iter().map(net::identity::not_after_ms);
    let end_ms = ends.map(Result::ok).min().flatten();
    warnings.extend(authority_end(end_ms, now_ms));
    if call.authorize_on_cluster(Action::ReadIdentities).is_err() {
        administrators.clear();
    }
    SecurityReview {
        warnings,
        administrators,
    }
}

/// Each operator as policies see its key, unless that has ended, and then as they would see its
/// next login.
fn principals(index: &Index, now_ms: u64) -> Vec<Principal> {
    let mut all = Vec::new();
    let identities = index.identities(Role::Operator);
    for operator in identities.filter(|it| it.state == IdentityState::Active) {
        let id = operator.id.as_str();
        if index.has_key(id) && !index.has_key_ended(id, now_ms) {
            all.push(principal(id, index.operator_roles(id), None));
        }
        all.extend(next_login(index, id, now_ms));
    }
    all
}

/// With the groups and factors of the latest login, under the present settings.
fn next_login(index: &Index, id: &str, now_ms: u64) -> Option<Principal> {
    let settings = &index.login_provider()?.settings;
    let person = index.person(id)?;
    let session = person.sessions.last()?;
    let listed = index.is_listed(id);
    let is_own = match settings.subjects.get(&person.subject) {
        Some(operator) => operator == id,
        None => !listed && !index.has_key(id),
    };
    let login = LoginAttributes {
        console: false,
        listed,
        amr: session.amr.clone(),
        acr: session.acr.clone(),
        // Rounded, so that decisions can be cached.
        authenticated_ms: now_ms - now_ms % 60_000,
    };
    let roles = settings.roles(&person.subject, &person.groups);
    is_own.then(|| principal(id, roles, Some(login)))
}

/// The listed subjects, in every group: the provider's administrator can arrange that.
fn listed_subjects(index: &Index) -> Vec<Principal> {
    let Some(settings) = index.login_provider().map(|it| &it.settings) else {
        return Vec::new();
    };
    let roles: OperatorRoles = settings.groups.values().flat_map(|it| it.iter()).collect();
    let login = LoginAttributes {
        listed: true,
        ..LoginAttributes::default()
    };
    let ids = settings.subjects.values();
    ids.filter(|id| !index.is_revoked_operator(id))
        .map(|id| principal(id, roles, Some(login.clone())))
        .collect()
}

fn principal(id: &str, roles: OperatorRoles, login: Option<LoginAttributes>) -> Principal {
    Principal {
        kind: PrincipalKind::Operator(roles),
        id: id.to_owned(),
        login,
    }
}

/// What at least one of the operators can do alone.
fn alone(node: &NodeContext, operators: &[Principal]) -> Vec<SecurityWarning> {
    // Operators whom no policy names differ only in their roles and logins.
    let naming = node.policies.with_current(PolicySet::by_identity);
    let mut kinds = HashSet::new();
    let distinct = operators.iter().filter(|operator| {
        naming.contains_key(&(Role::Operator, operator.id.clone()))
            || kinds.insert((operator.kind, operator.login.clone()))
    });
    let distinct: Vec<_> = distinct.cloned().collect();
    let subjects = node.replica.read(listed_subjects);
    let now_ms = node.replica.agreed_ms();
    let mut warnings = Vec::new();
    let mut unknown = Vec::new();
    for probes in PROBES.chunk_by(|one, next| one.warning == next.warning) {
        let mut permitted = Vec::new();
        for probe in probes {
            let verdicts = match (probe.takes_two_logins(), subjects.len()) {
                (false, _) => distinct.iter(),
                (true, 2..) => subjects.iter(),
                (true, _) => continue,
            };
            let verdicts = verdicts.map(|it| probe.verdict(&node.policies, it, now_ms));
            match verdicts.max() {
                Some(Verdict::Permitted) => permitted.push(probe.phrase),
                Some(Verdict::Unknown) | None => unknown.push(probe.phrase),
                Some(Verdict::Refused) => {}
            }
        }
        if !permitted.is_empty() {
            let text = format!("One person can {}.", series(&permitted, "and"));
            warnings.push(warning(probes[0].warning, text, HARDEN));
        }
    }
    if !unknown.is_empty() {
        let text = format!(
            "It is unknown whether one person can {}: the policies depend on the request.",
            series(&unknown, "or")
        );
        warnings.push(unchecked("alone-unknown", text, HARDEN));
    }
    warnings
}

/// The administrators. And for each who needs approvals and outlasts all approvers, when the last
/// of their keys ends: none if there is no approver now.
fn administrators(
    node: &NodeContext,
    operators: &[Principal],
) -> (Vec<Administrator>, Vec<Option<u64>>) {
    let now_ms = node.replica.agreed_ms();
    let permits = |principal: &Principal, action, facts: RequestAttributes<'_>| {
        let request = Request {
            principal,
            action,
            resource: Resource::Cluster,
            facts,
            circumstances: RequestEnvironment {
                now_ms,
                approved: false,
            },
        };
        node.policies.authorize(&request).is_ok()
    };
    let mut all = Vec::<Administrator>::new();
    let mut lockouts = Vec::new();
    for requester in operators {
        let is_administrator = matches!(
            requester.kind,
            PrincipalKind::Operator(roles) if roles.contains(OperatorRole::Administrator)
        );
        // Who has a key and a login can ask with the key.
        if !is_administrator || all.last().is_some_and(|it| it.id == requester.id) {
            continue;
        }
        let mut approvers = Vec::new();
        let mut from_ms = None::<u64>;
        for other in operators.iter().filter(|it| it.id != requester.id) {
            let by_key = other.login.is_none();
            let may_approve =
                (node.replica).read(|it| is_fit(it, &other.id, by_key, &requester.id));
            let logins = [requester.login.is_some(), other.login.is_some()];
            let facts = approval_attributes(node, &requester.id, &other.id, logins);
            if may_approve && permits(other, Action::ApproveRequest, facts) {
                from_ms = from_ms.max(Some(access_end_ms(node, other)));
                if matches!(facts, RequestAttributes::None) {
                    approvers.push(other.id.clone());
                }
            }
        }
        approvers.dedup();
        if from_ms.is_none_or(|ms| ms < access_end_ms(node, requester))
            && !permits(requester, Action::PutPolicy, RequestAttributes::None)
        {
            lockouts.push(from_ms);
        }
        let id = requester.id.clone();
        all.push(Administrator { id, approvers });
    }
    (all, lockouts)
}

/// When the operator's key ends, by its date or if it stays unused.
fn access_end_ms(node: &NodeContext, operator: &Principal) -> u64 {
    node.replica.read(|index| {
        if operator.login.is_some() || index.exempt_administrator() == Some(operator.id.as_str()) {
            NEVER
        } else {
            index.operator_key(&operator.id).first_end_ms()
        }
    })
}

/// Everybody sees these, so they name nobody.
fn lockout_warnings(lockouts: &[Option<u64>], now_ms: u64) -> Vec<SecurityWarning> {
    let mut warnings = Vec::new();
    let without = lockouts.iter().filter(|it| it.is_none()).count();
    if without > 0 {
        let text = format!(
            "Changes take two people, and nobody can approve for {without} of the administrators."
        );
        warnings.push(warning("approver-missing", text, NO_APPROVER));
    }
    let first_ms = lockouts.iter().flatten().copied().min();
    if let Some(ms) = first_ms.filter(|ms| ms.saturating_sub(now_ms) <= APPROVER_NOTICE_MS) {
        let text = format!(
            "The key of an administrator's last approver ends at {}, by its date or if unused.",
            in_utc(ms, "%Y-%m-%d %H:%M UTC")
        );
        warnings.push(warning("approver-ends", text, EXTEND));
    }
    warnings
}

/// Whether apply accepts the approval, given with the approver's key or else with a session.
pub(crate) fn is_fit(index: &Index, approver: &str, by_key: bool, requester: &str) -> bool {
    let is_listed = index.is_listed(approver);
    let by_login = is_listed && !index.is_listed_by(approver, requester);
    let are_two_people = is_listed || index.is_listed(requester) || index.has_key(requester);
    let is_invited = index.inviters(approver).iter().any(|by| by == requester);
    (by_key || by_login) && are_two_people && !is_invited
}

fn data_folders(nodes: &[NodeStatus]) -> Vec<SecurityWarning> {
    let hosts = |applies: fn(Option<&DataFolder>) -> bool| {
        let found = nodes.iter().filter(|it| applies(it.data_folder.as_ref()));
        let found: Vec<_> = found.map(|it| it.api_address.as_str()).collect();
        (!found.is_empty()).then(|| series(&found, "and"))
    };
    let seal = hosts(|folder| folder.is_some_and(|it| it.has_seal)).map(|hosts| {
        warning(
            "seal-in-data-folder",
            format!("A copy of the data folder at {hosts} includes what opens its seal."),
            "Move the seal or PIN file to /etc/ward, correct node.toml and restart the node.",
        )
    });
    let key = hosts(|folder| folder.is_some_and(|it| it.has_administrator_key)).map(|hosts| {
        warning(
            "administrator-key-on-node",
            format!("An administrator's key is in the data folder at {hosts}."),
            "Give each person an identity, and revoke this one with `ward identity revoke`.",
        )
    });
    let unknown = hosts(|folder| folder.is_none()).map(|hosts| {
        unchecked(
            "data-folder-unknown",
            format!("It is unknown whether the data folder at {hosts} has a seal or a key."),
            "Ask again when every node is running, unsealed and upgraded.",
        )
    });
    [seal, key, unknown].into_iter().flatten().collect()
}

fn authority_end(end_ms: Option<u64>, now_ms: u64) -> Option<SecurityWarning> {
    let id = "authority-ends";
    let remedy = "Begin its change with `ward ca prepare`.";
    let Some(end_ms) = end_ms else {
        let text = "It is unknown when the certificate authority ends.".to_owned();
        return Some(unchecked(id, text, "See `ward ca status`."));
    };
    (end_ms.saturating_sub(now_ms) < AUTHORITY_NOTICE_MS).then(|| {
        let day = date(end_ms);
        let text = format!("A certificate of the cluster's authority is valid only until {day}.");
        warning(id, text, remedy)
    })
}

fn warning(id: &str, text: String, remedy: &str) -> SecurityWarning {
    SecurityWarning {
        id: id.to_owned(),
        text,
        remedy: remedy.to_owned(),
        unknown: false,
    }
}

fn unchecked(id: &str, text: String, remedy: &str) -> SecurityWarning {
    SecurityWarning {
        unknown: true,
        ..warning(id, text, remedy)
    }
}

const HARDEN: &str = "`ward harden` shows the rules that prevent this, and what they cost.";
const NO_APPROVER: &str = "`ward harden` shows for whom. If two other people can still ask and \
                           approve, let them invite an approver. Otherwise restore a backup with \
                           `--second-operator`: see the manual's page keys/harden.md.";
const EXTEND: &str = "`ward harden` shows whose. Before then, extend it with `ward identity edit`, \
                      or use it if it is unused. Afterwards only a restore may help.";
const APPROVER_NOTICE_MS: u64 = 60 * DAY_MS;
/// Leaves time for a hospital's CA to sign, and for gateways that are switched off to return.
const AUTHORITY_NOTICE_MS: u64 = 180 * DAY_MS;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_authority_s_end_is_announced_in_time() {
        let end = |now_ms| authority_end(Some(AUTHORITY_NOTICE_MS), now_ms);
        assert!(end(0).is_none());
        for now_ms in [1, u64::MAX] {
            assert!(end(now_ms).unwrap().remedy.contains("ward ca prepare"));
        }
        assert!(authority_end(None, 0).unwrap().unknown);
    }

    #[test]
    fn a_lockout_is_announced_in_time_and_counted() {
        let ends = [Some(NEVER - 1), Some(APPROVER_NOTICE_MS + 1)];
        assert!(lockout_warnings(&ends, 0).is_empty());
        assert_eq!(lockout_warnings(&ends, 1)[0].id, "approver-ends");
        let missing = lockout_warnings(&[None, None], 0).remove(0);
        assert!(missing.text.contains("for 2 of") && missing.remedy.contains("--second-operator"));
    }

    #[test]
    fn a_node_that_reports_nothing_of_its_folder_is_unknown() {
        let ids = |data_folder| {
            let node = NodeStatus {
                data_folder,
                ..NodeStatus::default()
            };
            Vec::from_iter(data_folders(&[node]).into_iter().map(|it| it.id))
        };
        let both = DataFolder {
            has_seal: true,
            has_administrator_key: true,
        };
        assert!(ids(Some(DataFolder::default())).is_empty());
        assert_eq!(ids(None), ["data-folder-unknown"]);
        assert_eq!(
            ids(Some(both)),
            ["seal-in-data-folder", "administrator-key-on-node"]
        );
    }
}
