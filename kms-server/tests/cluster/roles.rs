//! Roles of people and revoked identities, through real clients.

use std::time::Duration;

use common::reason::Reason;
use kms_client::Client;
use kms_client::model::OperatorRole::{self, Administrator, Auditor, Security, Viewer};
use net::identity::Role;

use crate::harness::Cluster;
use crate::recovery::{opens, reason, secret_under};

const TTL: Duration = Duration::from_secs(600);

/// Invites an operator with one role.
pub(crate) async fn person(cluster: &Cluster, id: &str, role: OperatorRole) -> Client {
    let created = cluster
        .operator()
        .create_operator_token(id, &[role], TTL)
        .await;
    cluster
        .join_with(&created.unwrap().token, id)
        .await
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn roles_come_with_the_invitation_and_a_change_counts_at_once() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let blob = secret_under(&admin, "billing").await;
    let vera = person(&cluster, "vera", Viewer).await;
    vera.list_keys("").await.unwrap();
    assert_eq!(opens(&vera, &blob).await, Err(Reason::Denied));
    let promotion = vera.set_operator_roles("vera", &[Administrator]).await;
    assert_eq!(reason(promotion), Some(Reason::Denied));
    admin
        .set_operator_roles("vera", &[Administrator])
        .await
        .unwrap();
    assert_eq!(opens(&vera, &blob).await, Ok(()));
    admin
        .set_operator_roles("vera", &[Auditor, Viewer])
        .await
        .unwrap();
    assert_eq!(opens(&vera, &blob).await, Err(Reason::Denied));

    // An invitation that names no roles promotes nobody.
    let vera = cluster.enlist_again(Role::Operator, "vera").await;
    let identities = vera.list_identities().await.unwrap();
    let roles = identities
        .iter()
        .map(|it| (it.id.as_str(), &it.operator_roles[..]));
    let expected: [(_, &[_]); 2] = [("admin", &[Administrator]), ("vera", &[Viewer, Auditor])];
    assert_eq!(roles.collect::<Vec<_>>(), expected);
    let certificate = vera.identity().facts().not_after_ms;
    assert_eq!(
        identities[1].not_after_ms.map(|ms| ms / 1_000),
        Some(certificate / 1_000)
    );
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_administrator_remains() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let sam = person(&cluster, "sam", Security).await;
    let refused = [
        reason(sam.revoke_identity(Role::Operator, "admin").await),
        reason(admin.set_operator_roles("admin", &[Viewer]).await),
        reason(admin.create_operator_token("admin", &[Viewer], TTL).await),
    ];
    assert_eq!(refused, [Some(Reason::InvalidArgument); 3]);
    person(&cluster, "ada", Administrator).await;
    sam.revoke_identity(Role::Operator, "admin").await.unwrap();
    assert_eq!(reason(admin.list_keys("").await), Some(Reason::Denied));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_identity_and_its_tokens_are_refused_until_it_is_invited_again() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let portal = cluster.enlist(Role::App, "portal").await;
    let thief = person(&cluster, "stolen", Administrator).await;
    let earlier = admin
        .create_join_token(Role::App, Some("portal"), TTL)
        .await;
    let accomplice = thief
        .create_operator_token("accomplice", &[Administrator], TTL)
        .await;
    admin.revoke_identity(Role::App, "portal").await.unwrap();
    admin
        .revoke_identity(Role::Operator, "stolen")
        .await
        .unwrap();
    for token in [earlier.unwrap().token, accomplice.unwrap().token] {
        assert_eq!(
            reason(cluster.join_with(&token, "late").await),
            Some(Reason::TokenInvalid)
        );
    }
    for revoked in [&portal, &thief] {
        assert_eq!(reason(revoked.cluster_status().await), Some(Reason::Denied));
        assert_eq!(
            reason(revoked.renew_certificate().await),
            Some(Reason::Denied)
        );
    }
    let again = cluster.enlist_again(Role::App, "portal").await;
    again.cluster_status().await.unwrap();
    assert_eq!(reason(portal.cluster_status().await), Some(Reason::Denied));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tokens_of_a_demoted_administrator_are_refused_whatever_they_invite() {
    let cluster = Cluster::of_one().await;
    let ada = person(&cluster, "ada", Administrator).await;
    let mut tokens = Vec::new();
    for role in [Role::Operator, Role::App, Role::Gateway] {
        let created = ada.create_join_token(role, Some("late"), TTL).await;
        tokens.push(created.unwrap().token);
    }
    let admin = cluster.operator();
    let other = admin.create_join_token(Role::App, Some("other"), TTL).await;
    admin.set_operator_roles("ada", &[Viewer]).await.unwrap();
    for token in tokens {
        let joined = cluster.join_with(&token, "late").await;
        assert_eq!(reason(joined), Some(Reason::TokenInvalid));
    }
    let joined = cluster.join_with(&other.unwrap().token, "other").await;
    assert_eq!(reason(joined), None);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_holder_of_a_revoked_id_gets_none_of_its_personal_grants() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let blob = secret_under(&admin, "billing").await;
    let policy = |effect: &str, id: &str, action: &str| {
        format!(
            r#"@id("{effect}-{id}-{action}") {effect} (principal == Ward::Operator::"{id}",
            action == Ward::Action::"{action}", resource);"#
        )
    };
    let grant = policy("permit", "jm", "Decrypt");
    let shared = policy("permit", "jm", "Sign") + &policy("permit", "ada", "Sign");
    let limit = policy("forbid", "jm", "ListKeys");
    for (id, text) in [("own", &grant), ("shared", &shared), ("limit", &limit)] {
        admin.put_policy(id, text).await.unwrap();
    }
    person(&cluster, "jm", Viewer).await;
    // The same person with a new key.
    let jm = cluster.enlist_again(Role::Operator, "jm").await;
    assert_eq!(opens(&jm, &blob).await, Ok(()));
    admin.revoke_identity(Role::Operator, "jm").await.unwrap();
    let left = admin.policies_naming(Role::Operator, "jm").await.unwrap();
    assert_eq!(left, ["limit", "shared"]);
    let record = crate::audit::records(&cluster, "DeletePolicy")
        .pop()
        .unwrap();
    assert_eq!(record["order"], "revoked=operator/jm");

    // As after a revocation by an older version.
    admin.put_policy("own", &grant).await.unwrap();
    let created = admin.create_operator_token("jm", &[Viewer], TTL).await;
    let newcomer = cluster.join_with(&created.unwrap().token, "newcomer").await;
    assert_eq!(opens(&newcomer.unwrap(), &blob).await, Err(Reason::Denied));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ended_key_is_refused_and_only_extending_can_need_approval() {
    use kms_client::model::KeyLimit::{Never, Of};

    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let in_ms = |ms: u64| sys::clock::wall_ms() + ms;
    let ends_ms = in_ms(3_600_000);
    let created = admin.create_operator_token_until("vera", &[Viewer], TTL, ends_ms);
    let token = created.await.unwrap().token;
    let vera = cluster.join_with(&token, "vera").await.unwrap();
    vera.list_keys("").await.unwrap();
    let key = &admin.describe_identities().await.unwrap().keys["vera"];
    assert_eq!(key.ends_ms, Some(ends_ms));
    assert_eq!(key.invited_by, ["admin"]);
    let hasty = admin.set_operator_end("admin", Some(Of(ends_ms)), None);
    assert_eq!(reason(hasty.await), Some(Reason::InvalidArgument));

    let two = r#"@id("ends") forbid (principal, action == Ward::Action::"SetOperatorEnd", resource)
        unless { context.approved };"#;
    admin.put_policy("ends", two).await.unwrap();
    let refused = [
        reason(admin.set_operator_end("vera", Some(Never), None).await),
        reason(
            admin
                .create_operator_token_until("vera", &[], TTL, ends_ms + 1)
                .await,
        ),
    ];
    assert_eq!(refused, [Some(Reason::ApprovalRequired); 2]);
    // On a slow machine an end has passed when it arrives.
    let mut lead_ms = 200;
    while let Err(error) = admin
        .set_operator_end("vera", Some(Of(in_ms(lead_ms))), None)
        .await
    {
        assert!(error.to_string().contains("has passed"), "{error}");
        lead_ms *= 2;
    }
    crate::harness::eventually("the end of the key", || async {
        reason(vera.list_keys("").await) == Some(Reason::Denied)
    })
    .await;
    assert_eq!(reason(vera.renew_certificate().await), Some(Reason::Denied));
    admin.delete_policy("ends").await.unwrap();
    admin
        .set_operator_end("vera", Some(Never), None)
        .await
        .unwrap();
    vera.list_keys("").await.unwrap();
    cluster.stop().await;
}
