//! Who may read and change secrets, and what audit logs and approvers learn.

use common::reason::Reason;
use kms_client::model::{DocumentKind, OperatorRole};
use net::identity::Role;

use crate::approvals::approve_only;
use crate::audit::records;
use crate::harness::Cluster;
use crate::recovery::reason;
use crate::roles::person;
use crate::secrets::{ALL_READ, read};

const PUMP: &str = "device/pump-7/admin";

#[tokio::test(flavor = "multi_thread")]
async fn a_reading_needs_a_grant_by_name_and_is_audited_with_its_reason() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let vera = person(&cluster, "vera", OperatorRole::Viewer).await;
    for name in [PUMP, "vpn"] {
        admin.put_secret(name, b"value", None).await.unwrap();
    }
    let all = r#"@id("all") permit (principal == Ward::Operator::"admin", action, resource);"#;
    admin.put_policy("all", all).await.unwrap();
    let denied = admin.read_secret(PUMP, None, "why").await.err().unwrap();
    assert!(
        denied
            .message()
            .contains("ward secret grant operator:admin")
    );

    let grant = r#"@id("grant") permit (
        principal == Ward::Operator::"vera", action == Ward::Action::"ReadSecret", resource
    ) when { context.secret like "device/*" && context.reason like "ticket *" };"#;
    admin.put_policy("grant", grant).await.unwrap();
    assert_eq!(vera.own_privileges().await.unwrap(), ["grant"]);
    assert_eq!(read(&vera, PUMP, None).await.unwrap(), b"value");
    for name in ["vpn", "unknown"] {
        assert_eq!(read(&vera, name, None).await, Err(Reason::Denied));
    }
    let other_reason = vera.read_secret(PUMP, None, "curious").await;
    assert_eq!(reason(other_reason), Some(Reason::Denied));
    for why in ["", " ", "ticket 1\n2", &"a".repeat(201)] {
        let refused = vera.read_secret(PUMP, None, why).await;
        assert_eq!(reason(refused), Some(Reason::InvalidArgument));
    }
    let lines = records(&cluster, "ReadSecret");
    let outcomes = lines.iter().map(|line| line["outcome"].as_str().unwrap());
    assert!(outcomes.eq(["denied", "allowed", "denied", "denied", "denied"]));
    assert_eq!(lines[1]["resource"], "secret/device/pump-7/admin");
    assert_eq!(lines[1]["order"], "version=1 reason=ticket 4711");

    admin.delete_policy("grant").await.unwrap();
    assert_eq!(read(&vera, PUMP, None).await, Err(Reason::Denied));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_and_the_registered_collector_are_denied_under_a_permit_for_everybody() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let app = cluster.enlist(Role::App, "site").await;
    let edge = cluster.enlist(Role::Gateway, "edge").await;
    admin.put_secret(PUMP, b"value", None).await.unwrap();
    admin.put_policy("all-read", ALL_READ).await.unwrap();
    assert!(read(&app, PUMP, None).await.is_ok());
    let body = br#"{"id":"site","address":"127.0.0.1:1"}"#;
    let registered = admin.put_document(DocumentKind::Collector, "default", body, 0);
    registered.await.unwrap();
    for who in [&app, &edge] {
        assert_eq!(read(who, PUMP, None).await, Err(Reason::Denied));
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clinical_engineer_writes_the_secrets_of_devices_and_deletes_none() {
    let cluster = Cluster::of_one().await;
    let engineer = person(&cluster, "eve", OperatorRole::ClinicalEngineer).await;
    let viewer = person(&cluster, "vera", OperatorRole::Viewer).await;
    engineer.put_secret(PUMP, b"1", None).await.unwrap();
    assert_eq!(engineer.list_secrets("device/").await.unwrap().len(), 1);
    assert_eq!(engineer.list_secrets("d/").await.unwrap(), []);
    let refused = [
        reason(engineer.put_secret("vpn", b"1", None).await),
        reason(engineer.delete_secret(PUMP, None).await),
        reason(viewer.list_secrets("").await),
    ];
    assert_eq!(refused, [Some(Reason::Denied); 3]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_approval_is_for_one_value_and_does_not_show_it() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let bob = cluster.enlist(Role::Operator, "bob").await;
    let two = r#"@id("two") forbid (principal, action == Ward::Action::"PutSecret", resource)
        unless { context.approved };"#;
    admin.put_policy("two", two).await.unwrap();
    let waits = bob.put_secret(PUMP, b"canary", None).await;
    assert_eq!(reason(waits), Some(Reason::ApprovalRequired));
    approve_only(&admin).await;
    // Another value, and the approver's own request with the same one.
    for (who, value) in [(&bob, b"second"), (&admin, b"canary")] {
        let waits = who.put_secret(PUMP, value, None).await;
        assert_eq!(reason(waits), Some(Reason::ApprovalRequired));
    }
    let mut fingerprints = std::collections::BTreeSet::new();
    for approval in admin.list_approvals().await.unwrap() {
        let shown = admin.describe_approval(&approval.id).await.unwrap();
        let [name, fingerprint] = shown.fields().unwrap().try_into().unwrap();
        assert_eq!(name, format!("name: {PUMP}"));
        assert!(fingerprint.starts_with("value_fingerprint: "));
        fingerprints.insert(fingerprint);
    }
    assert_eq!(fingerprints.len(), 3);
    let written = bob.put_secret(PUMP, b"canary", None).await.unwrap();
    assert_eq!(written.version, 1);
    cluster.stop().await;
}
