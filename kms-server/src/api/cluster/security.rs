//! The review in GetClusterStatus: what one person or one copied file can do (ADR 0083).

use std::collections::HashSet;

use common::operator_role::OperatorRole;
use common::text::series;
use common::time::{DAY_MS, date};
use ward_proto::v1::{Administrator, DataFolder, NodeStatus, SecurityReview, SecurityWarning};

use crate::api::approval_draft::approval_attributes;
use crate::api::context::NodeContext;
use crate::api::request::{RequestContext, principal_named};
use crate::policy::hardening::{PROBES, Verdict};
use crate::policy::{
    Action, PolicySet, Principal, Request, RequestAttributes, RequestEnvironment, Resource,
};
use crate::state::{IdentityState, Index, Role};

/// Reviews the policies of the caller's last decision, and what the `nodes` have reported.
pub(super) fn review(call: &RequestContext, nodes: &[NodeStatus]) -> SecurityReview {
    let node = &*call.node;
    let ids: Vec<_> = node.replica.read(|index| {
        let all = index.identities(Role::Operator);
        let active = all.filter(|it| it.state == IdentityState::Active);
        active.map(|it| it.id.clone()).collect()
    });
    let named = |id: &String| principal_named(node, Role::Operator, id);
    let operators: Vec<_> = ids.iter().map(named).collect();
    let mut warnings = alone(node, &operators);
    let (mut administrators, is_one_stuck) = administrators(node, &operators);
    if is_one_stuck {
        warnings.push(warning(
            "approver-missing",
            "Changes take two people, and nobody can approve those of one administrator.".into(),
            "`ward harden` shows who can approve for whom. Invite another approver.",
        ));
    }
    warnings.extend(data_folders(nodes));
    let identity = node.identity.load();
    let ends = identity.ca().iter().map(net::identity::not_after_ms);
    let end_ms = ends.map(Result::ok).min().flatten();
    warnings.extend(authority_end(end_ms, node.replica.agreed_ms()));
    if call.authorize_on_cluster(Action::ReadIdentities).is_err() {
        administrators.clear();
    }
    SecurityReview {
        warnings,
        administrators,
    }
}

/// What at least one of the operators can do alone.
fn alone(node: &NodeContext, operators: &[Principal]) -> Vec<SecurityWarning> {
    // Operators whom no policy names differ only in their roles.
    let naming = node.policies.with_current(PolicySet::by_identity);
    let mut kinds = HashSet::new();
    let distinct = operators.iter().filter(|it| {
        naming.contains_key(&(Role::Operator, it.id.clone())) || kinds.insert(it.kind)
    });
    let distinct: Vec<_> = distinct.collect();
    let now_ms = node.replica.agreed_ms();
    let (mut warnings, mut unknown) = (Vec::new(), Vec::new());
    for probes in PROBES.chunk_by(|one, next| one.warning == next.warning) {
        let mut permitted = Vec::new();
        for probe in probes {
            let verdicts = distinct.iter();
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

/// The administrators, and whether one of them needs an approval that nobody can give.
fn administrators(node: &NodeContext, operators: &[Principal]) -> (Vec<Administrator>, bool) {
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
    let (mut all, mut is_one_stuck) = (Vec::new(), false);
    for requester in operators {
        let roles = node.replica.read(|it| it.operator_roles(&requester.id));
        if !roles.contains(OperatorRole::Administrator) {
            continue;
        }
        let (mut approvers, mut has_approver) = (Vec::new(), false);
        for other in operators.iter().filter(|it| it.id != requester.id) {
            let may_approve =
                (node.replica).read(|it| is_fit(it, &other.id, &requester.id, now_ms));
            let facts = approval_attributes(node, &requester.id, &other.id);
            if may_approve && permits(other, Action::ApproveRequest, facts) {
                has_approver = true;
                if matches!(facts, RequestAttributes::None) {
                    approvers.push(other.id.clone());
                }
            }
        }
        is_one_stuck |=
            !has_approver && !permits(requester, Action::PutPolicy, RequestAttributes::None);
        let id = requester.id.clone();
        all.push(Administrator { id, approvers });
    }
    (all, is_one_stuck)
}

/// Whether the approver has a key or can have a session with which apply accepts its approval.
pub(crate) fn is_fit(index: &Index, approver: &str, requester: &str, now_ms: u64) -> bool {
    let is_listed = index.is_listed(approver);
    let by_key = index.has_key(approver) && !index.has_key_ended(approver, now_ms);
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
    let (id, remedy) = ("authority-ends", "Begin its change with `ward ca prepare`.");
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
