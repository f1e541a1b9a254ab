//! Documents, through real clients.

use common::reason::Reason;
use kms_client::model::DocumentKind::{CaseEntry, Class, Collector, Decision, Device, Patch};
use kms_client::model::{DOCUMENT_BYTES_MAX, OperatorRole};

use crate::approvals::approve_only;
use crate::harness::{Cluster, eventually};
use crate::recovery::reason;
use crate::roles::person;

#[tokio::test(flavor = "multi_thread")]
async fn a_write_needs_the_current_revision_and_no_revision_is_given_twice() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let first = admin.put_document(Class, "a", b"1", 0).await.unwrap();
    let late = admin.put_document(Class, "a", b"2", 0).await;
    assert_eq!(reason(late), Some(Reason::Conflict));
    admin.delete_document(Class, "a", first).await.unwrap();
    assert_eq!(admin.document(Class, "a").await.unwrap(), None);
    assert_eq!(admin.list_documents(Class).await.unwrap(), []);
    for revision in [0, first] {
        let missing = admin.delete_document(Class, "a", revision).await;
        assert_eq!(reason(missing), Some(Reason::Conflict));
    }

    let again = admin.put_document(Class, "a", b"", 0).await.unwrap();
    let stale = admin.put_document(Class, "a", b"3", first).await;
    assert_eq!(reason(stale), Some(Reason::Conflict));
    let found = admin.document(Class, "a").await.unwrap().unwrap();
    assert_eq!((found.revision, &*found.author), (again, "admin"));
    assert_eq!(found.body, b"");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_largest_documents_are_listed_in_pages_after_a_rotation_of_terms() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let body = vec![7; DOCUMENT_BYTES_MAX];
    let names: Vec<_> = (100..200).map(|n| format!("{n:a<64}")).collect();
    for name in &names {
        admin.put_document(Class, name, &body, 0).await.unwrap();
    }
    admin.put_document(Device, "other", b"x", 0).await.unwrap();
    let larger = [&body[..], b"1"].concat();
    for (name, body) in [("a", &larger), ("A/b", &body)] {
        let refused = admin.put_document(Class, name, body, 0).await;
        assert_eq!(reason(refused), Some(Reason::InvalidArgument));
    }
    admin.rotate_term().await.unwrap();
    eventually("the former term is retired", || async {
        let ring = admin.list_seals().await.unwrap().key_ring;
        ring.rewrapped >= 100 && ring.stage.is_none()
    })
    .await;
    let listed = admin.list_documents(Class).await.unwrap();
    assert!(listed.iter().map(|it| &it.name).eq(&names));
    assert!(listed.iter().all(|it| it.body == body && it.revision == 1));
    for (prefix, expected) in [
        ("1", &names[..]),
        ("15", &names[50..60]),
        ("2", &names[..0]),
    ] {
        let listed = admin.list_documents_with_prefix(Class, prefix).await;
        assert!(listed.unwrap().iter().map(|it| &it.name).eq(expected));
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clinical_engineer_names_classes_and_does_not_move_the_collector() {
    let cluster = Cluster::of_one().await;
    let engineer = person(&cluster, "eve", OperatorRole::ClinicalEngineer).await;
    let viewer = person(&cluster, "vera", OperatorRole::Viewer).await;
    engineer.put_document(Class, "a", b"1", 0).await.unwrap();
    let refused = [
        reason(engineer.put_document(Collector, "a", b"1", 0).await),
        reason(viewer.put_document(Class, "b", b"1", 0).await),
        reason(viewer.delete_document(Class, "a", 1).await),
    ];
    assert_eq!(refused, [Some(Reason::Denied); 3]);
    assert_eq!(viewer.list_documents(Class).await.unwrap().len(), 1);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn security_and_engineers_write_decisions_and_patches_and_a_policy_demands_two() {
    let cluster = Cluster::of_one().await;
    let engineer = person(&cluster, "eve", OperatorRole::ClinicalEngineer).await;
    let security = person(&cluster, "sam", OperatorRole::Security).await;
    for (who, name) in [(&engineer, "a"), (&security, "b")] {
        for kind in [Decision, Patch] {
            who.put_document(kind, name, b"{}", 0).await.unwrap();
        }
    }
    let class = security.put_document(Class, "a", b"{}", 0).await;
    assert_eq!(reason(class), Some(Reason::Denied));

    let two = r#"@id("decisions-take-two")
        forbid (principal, action == Ward::Action::"PutDocument", resource)
        when { context.kind == "decision" } unless { context.approved };"#;
    cluster.operator().put_policy("two", two).await.unwrap();
    let accept = || engineer.put_document(Decision, "c", br#"{"owner":"eve"}"#, 0);
    assert_eq!(reason(accept().await), Some(Reason::ApprovalRequired));
    let id = security.list_approvals().await.unwrap()[0].id;
    let shown = security.describe_approval(&id).await.unwrap().fields();
    assert!(shown.unwrap().contains(&r#"  |   "owner":"eve""#.into()));
    approve_only(&security).await;
    accept().await.unwrap();
    engineer.put_document(Patch, "c", b"{}", 0).await.unwrap();
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_are_listed_by_prefix_and_a_policy_can_let_viewers_read_them() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    for name in ["a", "b", "b.1", "b.2", "c"] {
        admin.put_document(CaseEntry, name, b"1", 0).await.unwrap();
    }
    admin.delete_document(CaseEntry, "b.2", 1).await.unwrap();
    let malformed = admin.list_documents_with_prefix(CaseEntry, "b/").await;
    assert_eq!(reason(malformed), Some(Reason::InvalidArgument));
    let replaced = admin.put_document(CaseEntry, "a", b"2", 1).await;
    assert_eq!(reason(replaced), Some(Reason::Denied));

    let viewer = person(&cluster, "vera", OperatorRole::Viewer).await;
    let refused = viewer.list_documents(CaseEntry).await;
    assert_eq!(reason(refused), Some(Reason::Denied));
    let text = r#"@id("entries") permit (principal in Ward::Role::"viewer",
        action == Ward::Action::"ReadDocuments", resource) when { context.kind == "case-entry" };"#;
    admin.put_policy("entries", text).await.unwrap();
    let listed = viewer.list_documents_with_prefix(CaseEntry, "b").await;
    let names: Vec<_> = listed.unwrap().into_iter().map(|it| it.name).collect();
    assert_eq!(names, ["b", "b.1"]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_reads_and_writes_only_the_copy_of_its_own_settings() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let kind = kms_client::model::DocumentKind::Gateway;
    let role = net::identity::Role::Gateway;
    let one = cluster.enlist(role, "edge-1").await;
    let other = cluster.enlist(role, "edge-2").await;
    let revision = one.put_document(kind, "edge-1", b"a", 0).await.unwrap();
    for client in [&other, &admin] {
        let forged = client.put_document(kind, "edge-1", b"b", revision).await;
        assert_eq!(reason(forged), Some(Reason::Denied));
    }
    let foreign = one.put_document(Class, "edge-1", b"a", 0).await;
    assert_eq!(reason(foreign), Some(Reason::Denied));
    assert_eq!(
        reason(one.list_documents(Class).await),
        Some(Reason::Denied)
    );
    assert_eq!(other.document(kind, "edge-1").await.unwrap(), None);
    assert_eq!(other.list_documents(kind).await.unwrap(), []);
    let own = one.list_documents(kind).await.unwrap();
    assert_eq!((own.len(), &*own[0].author), (1, "edge-1"));
    assert_eq!(admin.list_documents(kind).await.unwrap(), own);
    admin
        .delete_document(kind, "edge-1", revision)
        .await
        .unwrap();
    assert_eq!(one.document(kind, "edge-1").await.unwrap(), None);
    cluster.stop().await;
}
