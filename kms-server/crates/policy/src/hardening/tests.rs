//! The rules refuse one person and admit two, and the review follows the decisions.

use envelope::context::EncryptionContext;
use kms_server_state::OperatorRoles;

use super::{POLICY_ID, PROBES, RULES, Verdict};
use crate::{
    Action, DeviceRef, Engine, PolicySet, PolicyText, Principal, PrincipalKind, Request,
    RequestAttributes, RequestEnvironment, Resource, SpecialCase,
};

fn engine(text: &str) -> Engine {
    let name = POLICY_ID;
    Engine::new(PolicySet::with(&[PolicyText { name, text }], 1).unwrap())
}

fn administrator() -> Principal {
    Principal {
        kind: PrincipalKind::Operator(OperatorRoles::ADMINISTRATOR),
        id: "alice".to_owned(),
        login: None,
    }
}

/// The phrases of the probes with this verdict.
fn phrases(text: &str, approved: bool, verdict: Verdict) -> Vec<&'static str> {
    let engine = engine(text);
    let alice = administrator();
    let found = PROBES
        .iter()
        .filter(|probe| probe.decide(&engine, &alice, 0, approved) == verdict);
    found.map(|probe| probe.phrase).collect()
}

fn permits_one(action: Action, resource: Resource<'_>, facts: RequestAttributes<'_>) -> bool {
    let request = Request {
        principal: &administrator(),
        action,
        resource,
        facts,
        circumstances: RequestEnvironment::default(),
    };
    engine(RULES).authorize(&request).is_ok()
}

#[test]
fn every_rule_refuses_one_person_and_admits_two() {
    assert_eq!(phrases(RULES, false, Verdict::Refused).len(), PROBES.len());
    let refused_to_two = [
        "leave out an invitation's role",
        "approve for somebody whom they invited",
        "reject their own revocation",
        "be both halves of an approval, by controlling the login provider",
        "use the keys of applications",
        "read archives without a reason",
    ];
    assert_eq!(phrases(RULES, true, Verdict::Refused), refused_to_two);
    assert!(phrases(RULES, true, Verdict::Unknown).is_empty());
}

#[test]
fn the_review_notices_each_deleted_rule() {
    let rules: Vec<_> = RULES.split("\n\n").collect();
    for deleted in &rules {
        assert!(deleted.contains("// Cost: "), "{deleted}");
        let rest = RULES.replace(deleted, "");
        let permitted = phrases(&rest, false, Verdict::Permitted);
        assert!(!permitted.is_empty(), "{deleted}");
    }
}

#[test]
fn a_hospital_s_own_policy_counts_with_what_handlers_derive_from_it() {
    let own = r#"@id("own") forbid (principal, action == Ward::Action::"CreateJoinToken", resource)
        when { context.role == "operator" } unless { context.approved };"#;
    let refused = phrases(own, false, Verdict::Refused);
    for phrase in ["invite operators", "invite nodes", "change roles"] {
        assert!(refused.contains(&phrase), "{phrase}");
    }
    assert!(phrases(own, false, Verdict::Permitted).contains(&"invite gateways"));
}

#[test]
fn a_rule_that_depends_on_the_time_or_a_name_is_unknown() {
    for condition in [
        r#"context.now < datetime("2000-01-01")"#,
        r#"resource.name != "lab""#,
        r#"!resource.hasTag("free")"#,
    ] {
        let text = format!(
            r#"@id("own")
            forbid (principal, action == Ward::Action::"ScheduleDestruction", resource)
            when {{ {condition} }} unless {{ context.approved }};"#
        );
        assert_eq!(phrases(&text, false, Verdict::Unknown), ["destroy keys"]);
    }
}

#[test]
fn containment_and_removals_wait_for_nobody() {
    let cluster = Resource::Cluster;
    let none = RequestAttributes::None;
    let device = Resource::Device(DeviceRef {
        id: "pump",
        gateway: None,
    });
    for (action, resource) in [
        (Action::ContainDevice, device),
        (Action::RevokeDevice, device),
        (Action::RetireDevice, device),
        (Action::SetOfflineAllowance, device),
        (Action::DisableKey, Resource::key("lab")),
        (Action::RevokeGateway, cluster),
        (Action::EndPlain, cluster),
        (Action::PutRoutes, cluster),
        (Action::SealCluster, cluster),
    ] {
        assert!(permits_one(action, resource, none), "{action}");
    }
    let removal = RequestAttributes::Special(SpecialCase::Removal);
    assert!(permits_one(Action::PutReverseRoutes, cluster, removal));
}

#[test]
fn an_operator_neither_produces_nor_opens_the_data_of_an_application() {
    let encryption = &EncryptionContext::new();
    let facts = RequestAttributes::Use {
        encryption,
        count: 1,
    };
    let own = Resource::key("lab");
    let other = Resource::key("app/portal/data");
    for &action in Action::ALL.iter().filter(|action| action.has_context()) {
        assert!(!permits_one(action, other, facts), "{action}");
    }
    assert!(permits_one(Action::Encrypt, own, facts));
    let none = RequestAttributes::None;
    assert!(permits_one(Action::StartRewrap, other, none));
}

#[test]
fn one_person_writes_no_secret_of_an_application() {
    for (name, expected) in [("app/db/key", false), ("device/pump/admin", true)] {
        let facts = RequestAttributes::Secret { name, reason: None };
        let is_permitted = permits_one(Action::PutSecret, Resource::Cluster, facts);
        assert_eq!(is_permitted, expected, "{name}");
    }
}

/// A new action that can take two gets a rule, or a line here and in docs/reference/access.md.
#[test]
fn every_change_has_a_rule_or_is_left_to_one_person() {
    let left = "CreateKey RotateKey EnableKey EnableKeyVersion SetKeyMinimum SetKeyRotation \
                GetImportParameters StartRewrap CancelRewrap UnsealCluster EnrollDevice \
                UpdateDevice RetireDevice ReleaseDevice SetOfflineAllowance PutRoutes \
                SetArchiveFormat SetDefaultAllowance UndeleteKmipObjects";
    // The last three follow the rule for DeleteBackup, which rules of earlier releases have too.
    let built_in = "OrderPlain RedirectService ReleaseHold DeclareArchiveLost ApplyRetention";
    // These follow the rules for CreateJoinToken and DeleteBackup, for the same reason.
    let of_kmip = "ConfigureKmip DeleteKmipObjects";
    for action in Action::ALL.iter().filter(|action| action.is_change()) {
        let mut listed = [left, built_in, of_kmip]
            .into_iter()
            .flat_map(|it| it.split(' '));
        let has_rule = RULES.contains(&format!("::\"{action}\""));
        assert_ne!(has_rule, listed.any(|it| it == action.name()), "{action}");
    }
}
