//! What each role may do, action by action.

use common::operator_role::OperatorRole;

use super::*;

const EVERY_ROLE: &str = "RenewCertificate GetClusterStatus Watch ReadArchive DescribeKey ListKeys \
    ListAliases GetPublicKey DescribeDevice ListDevices DescribeContainment ReadRoutes ReadCensus \
    ReadDocuments ReadObservations";

const RECORDS: &str = "ReadAudit ReadPolicies ReadIdentities ReadApprovals ReadQuotas ReadSeals \
    ReadBackups ReadDestructions ListSecrets";

const DEVICES: &str = "EnrollDevice UpdateDevice RetireDevice SetOfflineAllowance PutRoutes \
    PutServices ReadApprovals UnwrapDataKey ReplayArchive PutDocument ImportObservations \
    ListSecrets PutSecret PutReverseRoutes SetHold";

const INCIDENTS: &str = "ContainDevice ReleaseDevice RevokeDevice RevokeGateway RevokeIdentity \
    DisableKey DisableKeyVersion RotateKey CancelDestruction SealCluster EndPlain ApproveRequest \
    RejectRequest ImportObservations PutSecret SetHold RevokeKmipClient UndeleteKmipObjects";

fn person(roles: &[OperatorRole]) -> Principal {
    principal(
        PrincipalKind::Operator(roles.iter().copied().collect()),
        "me",
    )
}

#[test]
fn a_person_may_do_what_their_roles_permit_and_nothing_else() {
    use OperatorRole::{Auditor, ClinicalEngineer, Security, Viewer};
    let cases: [(&[_], &[_]); 5] = [
        (&[Viewer], &[]),
        (&[Auditor], &[RECORDS]),
        (&[ClinicalEngineer], &[DEVICES]),
        (&[Security], &[RECORDS, INCIDENTS]),
        (&[Auditor, ClinicalEngineer], &[RECORDS, DEVICES]),
    ];
    for (roles, permitted) in cases {
        let names = permitted
            .iter()
            .chain(&[EVERY_ROLE])
            .flat_map(|it| it.split_whitespace());
        let actions: Vec<_> = names.map(|name| Action::named(name).unwrap()).collect();
        check(&person(roles), &actions);
    }
}

#[test]
fn a_clinical_engineer_opens_only_the_keys_of_devices() {
    let engineer = person(&[OperatorRole::ClinicalEngineer]);
    assert!(!allows(&engineer, Action::UnwrapDataKey, key("billing")));
}

// Mutation: without the roles in the cache's fingerprint, the viewer gets the first decision.
#[test]
fn a_decision_for_an_administrator_is_not_reused_for_a_viewer_of_the_same_id() {
    let engine = engine();
    let put = |who: &Principal| authorize(&engine, who, Action::PutPolicy, Resource::Cluster);
    assert!(put(&operator()).is_ok());
    assert!(put(&person(&[OperatorRole::Viewer])).is_err());
}

#[test]
fn a_policy_with_an_unknown_role_is_refused_and_one_with_a_role_needs_its_format() {
    let set = |role: &str| {
        let text = format!(
            r#"@id("p") permit (principal in Ward::Role::"{role}",
                action == Ward::Action::"Decrypt", resource);"#
        );
        PolicySet::with(
            &[PolicyText {
                name: "p",
                text: &text,
            }],
            0,
        )
    };
    assert!(set("auditors").is_err());
    assert_eq!(set("auditor").unwrap().format().unwrap(), 8);
}

// Mutation: without `change` in the cache's fingerprint, a creation gets a deletion's decision.
#[test]
fn firmware_takes_two_operators_except_to_delete_and_on_one_machine() {
    use OperatorRole::{Administrator, ClinicalEngineer, Security, Viewer};
    let engine = engine();
    for role in [Administrator, ClinicalEngineer, Security, Viewer] {
        for (kind, change, one_machine, is_alone) in [
            ("firmware", "delete", false, true),
            ("firmware", "create", true, true),
            ("firmware", "create", false, false),
            ("firmware", "replace", false, false),
            ("segment", "replace", false, true),
            ("order", "replace", false, true),
            ("port", "replace", false, true),
        ] {
            let request = Request {
                principal: &person(&[role]),
                action: Action::PutDocument,
                resource: Resource::Cluster,
                facts: RequestAttributes::DocumentChange {
                    kind,
                    change,
                    one_machine,
                },
                circumstances: RequestEnvironment::default(),
            };
            let may_write = role != Viewer;
            let case = format!("{role:?} {kind} {change}");
            let is_permitted = engine.authorize(&request).is_ok();
            assert_eq!(is_permitted, may_write && is_alone, "{case}");
            assert_eq!(
                is_permitted || engine.would_permit_approved(&request),
                may_write,
                "{case}"
            );
        }
    }
}

fn on_documents<'a>(
    principal: &'a Principal,
    action: Action,
    facts: RequestAttributes<'a>,
) -> Request<'a> {
    Request {
        principal,
        action,
        resource: Resource::Cluster,
        facts,
        circumstances: RequestEnvironment::default(),
    }
}

#[test]
fn entries_are_never_replaced_administrators_delete_and_sharing_takes_two() {
    use OperatorRole::{Administrator, Auditor, ClinicalEngineer, Security, Viewer};
    let engine = engine();
    let team = [Administrator, Security, ClinicalEngineer];
    // Who may do it alone, and who with an approval.
    let cases: [(_, _, &[OperatorRole], &[OperatorRole]); 12] = [
        ("plan", "create", &team, &[]),
        ("plan", "replace", &team, &[]),
        ("plan", "delete", &team, &[]),
        ("case", "create", &team, &[]),
        ("case", "replace", &team, &[]),
        ("case", "delete", &[Administrator], &[]),
        ("case-entry", "create", &team, &[]),
        ("case-entry", "replace", &[], &[]),
        ("case-entry", "delete", &[Administrator], &[]),
        ("share", "create", &[], &[Administrator, Security]),
        ("share", "replace", &[], &[Administrator, Security]),
        ("share", "delete", &[Administrator], &[]),
    ];
    for (kind, change, alone, approved) in cases {
        for role in [Administrator, Security, ClinicalEngineer, Auditor, Viewer] {
            for one_machine in [false, true] {
                let facts = RequestAttributes::DocumentChange {
                    kind,
                    change,
                    one_machine,
                };
                let who = person(&[role]);
                let request = on_documents(&who, Action::PutDocument, facts);
                let is_permitted = engine.authorize(&request).is_ok();
                let takes_two = !is_permitted && engine.would_permit_approved(&request);
                assert_eq!(
                    (is_permitted, takes_two),
                    (alone.contains(&role), approved.contains(&role)),
                    "{role:?} {kind} {change} {one_machine}"
                );
            }
        }
    }
}

#[test]
fn viewers_read_every_kind_of_document_but_entries_and_shares() {
    use OperatorRole::{Administrator, Auditor, ClinicalEngineer, Security, Viewer};
    let engine = engine();
    for kind in common::document::DocumentKind::ALL
        .iter()
        .map(|it| it.as_str())
    {
        let reads = |who: &Principal| {
            let facts = RequestAttributes::Document { kind };
            let request = on_documents(who, Action::ReadDocuments, facts);
            engine.authorize(&request).is_ok()
        };
        for role in [Administrator, Security, ClinicalEngineer, Auditor] {
            assert!(reads(&person(&[role])), "{role:?} {kind}");
        }
        let is_restricted = ["case-entry", "share"].contains(&kind);
        assert_eq!(reads(&person(&[Viewer])), !is_restricted, "{kind}");
        assert!(!reads(&app("collector")), "{kind}");
    }
}
