//! What the cluster decides for the collector and the console, through real clients.

use common::reason::Reason;
use kms_client::Client;
use kms_client::model::CollectorAction::{ImportObservations, ReadObservations, ReportEvents};
use kms_client::model::{CollectorAction, OperatorRole};
use net::identity::Role;

use crate::audit::records;
use crate::harness::{Cluster, eventually};
use crate::recovery::reason;
use crate::roles::person;

const COLLECTOR: &str = r#"@id("collector")
permit (principal == Ward::App::"collector", action == Ward::Action::"ReviewAccess", resource);"#;

async fn review(collector: &Client, peer: &Client, action: CollectorAction) -> Option<Reason> {
    let identity = peer.identity();
    reason(
        collector
            .review_access(identity.certificate(), action)
            .await,
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_of_the_collector_is_decided_by_its_own_identity_and_roles() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let collector = cluster.enlist(Role::App, "collector").await;
    let edge = cluster.enlist(Role::Gateway, "edge").await;
    let vera = person(&cluster, "vera", OperatorRole::Viewer).await;
    let denied = Some(Reason::Denied);
    assert_eq!(review(&collector, &vera, ReadObservations).await, denied);
    admin.put_policy("collector", COLLECTOR).await.unwrap();
    for (peer, action, expected) in [
        (&vera, ReadObservations, None),
        (&vera, ImportObservations, denied),
        (&vera, ReportEvents, denied),
        (&edge, ReportEvents, None),
        (&edge, ReadObservations, denied),
        (&collector, ReadObservations, denied),
    ] {
        let decided = review(&collector, peer, action).await;
        assert_eq!(decided, expected, "{} {action:?}", peer.id());
    }
    admin.revoke_identity(Role::Operator, "vera").await.unwrap();
    assert_eq!(review(&collector, &vera, ReadObservations).await, denied);
    let refused = collector.refused_identities().await.unwrap();
    assert_eq!(refused[0].identity, "operator:vera");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_viewers_and_auditors_without_a_further_permit_have_no_privileges() {
    let cluster = Cluster::of_one().await;
    for role in OperatorRole::ALL {
        let privileges = person(&cluster, role.as_str(), role)
            .await
            .own_privileges()
            .await;
        let only_reads = [OperatorRole::Viewer, OperatorRole::Auditor].contains(&role);
        assert_eq!(privileges.unwrap().is_empty(), only_reads, "{role:?}");
    }
    let app = cluster.enlist(Role::App, "portal").await;
    assert!(!app.own_privileges().await.unwrap().is_empty());

    let wall = person(&cluster, "wall", OperatorRole::Viewer).await;
    let text = r#"@id("some-day")
permit (principal in Ward::Role::"viewer", action == Ward::Action::"Decrypt", resource)
when { context.now > datetime("2999-01-01") };"#;
    cluster
        .operator()
        .put_policy("some-day", text)
        .await
        .unwrap();
    assert_eq!(wall.own_privileges().await.unwrap(), ["some-day"]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_subject_of_a_login_is_in_the_audit_record() {
    let cluster = Cluster::of_one().await;
    let wall = person(&cluster, "wall", OperatorRole::Viewer).await;
    wall.record_view("user-7", Some("mon-1")).await.unwrap();
    for subject in ["", "a\nb", &"a".repeat(256)] {
        let refused = wall.record_view(subject, None).await;
        assert_eq!(reason(refused), Some(Reason::InvalidArgument));
    }
    let lines = records(&cluster, "ReadObservations");
    assert_eq!(lines.len(), 1);
    assert_eq!(lines[0]["subject"], "user-7");
    assert_eq!(lines[0]["resource"], "mon-1");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_with_revoked_and_replaced_keys_are_recorded_and_listed_by_every_node() {
    let cluster = Cluster::of_three().await;
    let admin = cluster.operator();
    admin.put_policy("collector", COLLECTOR).await.unwrap();
    for id in ["collector", "eve", "portal"] {
        cluster.enlist(Role::App, id).await;
    }
    let at = |node, id: &str| {
        let builder = Client::builder().dir(cluster.dir.path().join(format!("app-{id}")));
        builder.only_node(node).open().unwrap()
    };
    let eve = at(1, "eve");
    let portal = at(1, "portal");
    admin.revoke_identity(Role::App, "eve").await.unwrap();
    cluster.enlist_again(Role::App, "portal").await;
    // Its read barrier lets node 1 apply both.
    assert_eq!(at(1, "collector").refused_identities().await.unwrap(), []);
    for (client, order) in [(eve, "identity=revoked"), (portal, "identity=replaced")] {
        assert_eq!(reason(client.list_keys("").await), Some(Reason::Denied));
        let record = records(&cluster, "ListKeys").pop().unwrap();
        assert_eq!(record["principal"], client.id().to_string());
        assert_eq!([&record["outcome"], &record["order"]], ["denied", order]);
    }
    let collector = at(2, "collector");
    eventually("the refusals of the other node", || async {
        let listed = collector.refused_identities().await.unwrap();
        let listed = listed.iter().map(|it| [&*it.identity, &*it.cause]);
        listed.eq([["app:portal", "replaced"], ["app:eve", "revoked"]])
    })
    .await;
    cluster.stop().await;
}
