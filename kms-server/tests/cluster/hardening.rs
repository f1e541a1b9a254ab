//! The rules of `ward harden` and the review, through real clients.

use std::time::Duration;

use common::error::Error;
use common::reason::Reason;
use common::time::DAY_MS;
use kms_client::Client;
use kms_client::model::{
    ContainLevel, ContainOrder, KeyLimit, LoginProvider, NewDevice, OperatorRole,
};
use kms_server::Operator;
use kms_server::policy::hardening::{POLICY_ID, RULES, SOLE_POLICY_ID, SOLE_RULES};
use net::identity::{IdentityDir, Role};

use crate::approvals::approve_only;
use crate::harness::Cluster;
use crate::recovery::{NewHost, file_secret, save};

const TTL: Duration = Duration::from_secs(60);

pub(crate) fn reason<T>(answer: Result<T, Error>) -> Option<Reason> {
    answer.err().map(|error| error.reason())
}

pub(crate) async fn invite(cluster: &Cluster, by: &Client, id: &str) -> Result<Client, Error> {
    let roles = [OperatorRole::Administrator];
    let created = by.create_operator_token(id, &roles, TTL).await?;
    cluster.join_with(&created.token, id).await
}

/// The ids of the warnings about one person that are not accepted.
async fn alone(client: &Client) -> Vec<String> {
    let warnings = client.security_review().await.unwrap().warnings;
    let ids = warnings
        .into_iter()
        .filter(|it| !it.accepted)
        .map(|it| it.id);
    ids.filter(|id| id.starts_with("alone-")).collect()
}

pub(crate) async fn approvers(client: &Client, id: &str) -> Vec<String> {
    let all = client.security_review().await.unwrap().administrators;
    all.into_iter().find(|it| it.id == id).unwrap().approvers
}

/// A hardened cluster whose first operator has invited three people and was revoked.
pub(crate) async fn hardened() -> (Cluster, [Client; 3]) {
    let cluster = Cluster::of_one().await;
    let first = cluster.operator();
    let alice = invite(&cluster, &first, "alice").await.unwrap();
    let bob = invite(&cluster, &first, "bob").await.unwrap();
    let carol = invite(&cluster, &first, "carol").await.unwrap();
    assert!(approvers(&first, "admin").await.is_empty());
    assert_eq!(approvers(&first, "alice").await, ["bob", "carol"]);
    assert!(alone(&first).await.iter().any(|id| id == "alone-policies"));
    let revoked = alice.revoke_identity(Role::Operator, "admin").await;
    revoked.unwrap();
    alice.put_policy(POLICY_ID, RULES).await.unwrap();
    assert!(alone(&alice).await.is_empty());
    (cluster, [alice, bob, carol])
}

#[tokio::test(flavor = "multi_thread")]
async fn one_administrator_gets_no_second_identity() {
    let (cluster, [alice, bob, carol]) = Box::pin(hardened()).await;
    let waits = Some(Reason::ApprovalRequired);
    for (role, id) in [
        (Role::Node, None),
        (Role::Gateway, Some("core-9")),
        (Role::App, Some("collector")),
    ] {
        assert_eq!(reason(alice.create_join_token(role, id, TTL).await), waits);
        approve_only(&bob).await;
        alice.create_join_token(role, id, TTL).await.unwrap();
    }
    let without_roles = alice.create_join_token(Role::Operator, Some("dave"), TTL);
    let refused = without_roles.await.map(drop).unwrap_err();
    assert!(refused.message().contains("--as"), "{refused}");

    // A node does not contact a provider when it is set.
    let mut provider = LoginProvider::default();
    provider.issuer = format!("https://{}", cluster.nodes[0].file.listen.join);
    provider.tool_client_id = "ward".into();
    provider.groups = vec![("soc".into(), OperatorRole::Security)];
    assert_eq!(reason(alice.set_login_provider(&provider).await), waits);
    let id = bob.list_approvals().await.unwrap()[0].id;
    bob.reject_request(&id).await.unwrap();

    // alice may have used the token of dave herself.
    assert_eq!(reason(invite(&cluster, &alice, "dave").await), waits);
    approve_only(&bob).await;
    let dave = invite(&cluster, &alice, "dave").await.unwrap();
    assert_eq!(approvers(&bob, "dave").await, ["bob", "carol"]);
    // bob has only approved the invitation of dave.
    assert_eq!(reason(bob.delete_policy(POLICY_ID).await), waits);
    let id = dave.list_approvals().await.unwrap()[0].id;
    let request = dave.describe_approval(&id).await.unwrap();
    let refused = dave.approve_request(&request).await.unwrap_err();
    assert!(refused.message().contains("nor approved"), "{refused}");
    bob.reject_request(&id).await.unwrap();
    assert_eq!(reason(dave.delete_policy(POLICY_ID).await), waits);
    let id = alice.list_approvals().await.unwrap()[0].id;
    let request = alice.describe_approval(&id).await.unwrap();
    let by_inviter = alice.approve_request(&request).await;
    assert_eq!(reason(by_inviter), Some(Reason::Denied));
    approve_only(&carol).await;
    dave.delete_policy(POLICY_ID).await.unwrap();
    assert!(!alone(&dave).await.is_empty());
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_contains_a_device_and_two_revoke_the_third() {
    let (cluster, [alice, bob, carol]) = Box::pin(hardened()).await;
    let pump = NewDevice {
        id: "pump".to_owned(),
        ..NewDevice::default()
    };
    alice.enroll_device(&pump).await.unwrap();
    let order = ContainOrder::of(ContainLevel::Isolate);
    alice.contain_device("pump", &order).await.unwrap();

    let revoked = alice.revoke_identity(Role::Operator, "carol").await;
    assert_eq!(reason(revoked), Some(Reason::ApprovalRequired));
    let id = carol.list_approvals().await.unwrap()[0].id;
    let by_subject = carol.reject_request(&id).await;
    assert_eq!(reason(by_subject), Some(Reason::Denied));
    approve_only(&bob).await;
    let revoked = alice.revoke_identity(Role::Operator, "carol").await;
    revoked.unwrap();
    assert_eq!(approvers(&bob, "alice").await, ["bob"]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_approved_revocations_the_one_that_locks_out_needs_the_option() {
    let (cluster, [alice, bob, carol]) = Box::pin(hardened()).await;
    let waits = Some(Reason::ApprovalRequired);
    let leave = async |who: &Client| who.revoke_identity(Role::Operator, who.id().id()).await;

    // Each is harmless when it is approved.
    assert_eq!(reason(leave(&bob).await), waits);
    assert_eq!(reason(leave(&carol).await), waits);
    for waiting in alice.list_approvals().await.unwrap() {
        let request = alice.describe_approval(&waiting.id).await.unwrap();
        alice.approve_request(&request).await.unwrap();
    }

    let results = futures::future::join_all([&bob, &carol].map(&leave)).await;
    let (remaining, refused) = match &results[..] {
        [Ok(()), Err(refused)] => (&carol, refused),
        [Err(refused), Ok(())] => (&bob, refused),
        _ => panic!("{results:?}"),
    };
    assert!(refused.message().contains("--allow-lockout"), "{refused}");
    let warnings = alice.security_review().await.unwrap().warnings;
    assert!(warnings.iter().any(|it| it.id == "access-depends-on-one"));

    // As her inviter, the other could not approve for alice any more, nor she for them.
    let again = invite(&cluster, remaining, "alice").await;
    assert_eq!(reason(again), Some(Reason::InvalidArgument));

    // The earlier approval does not cover the option.
    let insisting = remaining.allowing_lockout();
    assert_eq!(reason(leave(&insisting).await), waits);
    let all = alice.list_approvals().await.unwrap();
    let waiting = all.iter().find(|it| it.approver.is_none()).unwrap();
    let request = alice.describe_approval(&waiting.id).await.unwrap();
    let values = request.values().unwrap();
    assert!(values.iter().any(|(path, _)| path == "write.allow_lockout"));
    alice.approve_request(&request).await.unwrap();

    leave(&insisting).await.unwrap();
    let warnings = alice.security_review().await.unwrap().warnings;
    assert!(warnings.iter().any(|it| it.id == "approver-missing"));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_end_of_the_last_approver_is_announced() {
    let (cluster, [alice, bob, _carol]) = Box::pin(hardened()).await;
    let end = Some(KeyLimit::Of(sys::clock::wall_ms() + 30 * DAY_MS));
    for (id, is_last) in [("carol", false), ("bob", true)] {
        let alone = alice.set_operator_end(id, end, None).await;
        assert_eq!(reason(alone), Some(Reason::ApprovalRequired));
        approve_only(&bob).await;
        alice.set_operator_end(id, end, None).await.unwrap();
        let warnings = alice.security_review().await.unwrap().warnings;
        assert_eq!(warnings.iter().any(|it| it.id == "approver-ends"), is_last);
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_application_learns_nothing_of_the_weaknesses() {
    let cluster = Cluster::of_one().await;
    let app = cluster.enlist(Role::App, "lab").await;
    let review = app.security_review().await.unwrap();
    assert!(matches!(&review.warnings[..], [only] if only.unknown));
    assert!(review.administrators.is_empty());
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_two_administrators_of_a_restore_approve_for_each_other() {
    let cluster = Cluster::of_one().await;
    let first = cluster.operator();
    // In the backup, one of the two has invited the other.
    let invited = invite(&cluster, &first, "rescuer").await.unwrap();
    drop(invite(&cluster, &first, "bob").await.unwrap());
    invited.put_policy(POLICY_ID, RULES).await.unwrap();
    let backup = save(&cluster, "hardened").await;
    let folder = IdentityDir::new(cluster.dir.path().join("second"));
    let second = Operator {
        id: "admin".into(),
        csr_der: folder.create_csr().unwrap(),
    };
    let restored = NewHost::restore_with(&backup, file_secret(&cluster), false, Some(second));
    let mut host = Box::pin(restored).await.unwrap();
    let one = host.operator();
    let der = host.restored.second_operator_der.clone().unwrap();
    let stored = folder.store_certificate(&der.into(), one.identity().ca());
    stored.unwrap();
    let other = host.client(folder.path());
    for (requester, approver, id) in [(&one, &other, "a"), (&other, &one, "b")] {
        let alone = requester.create_join_token(Role::App, Some(id), TTL).await;
        assert_eq!(reason(alone), Some(Reason::ApprovalRequired));
        approve_only(approver).await;
        let approved = requester.create_join_token(Role::App, Some(id), TTL).await;
        approved.unwrap();
    }
    host.node.stop().await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sole_administrator_s_risk_is_accepted_only_with_exactly_one_spare() {
    let cluster = Cluster::of_one().await;
    let first = cluster.operator();
    let alice = invite(&cluster, &first, "alice").await.unwrap();
    invite(&cluster, &first, "safe").await.unwrap();
    let viewer = first.create_operator_token("monitor", &[OperatorRole::Viewer], TTL);
    let token = viewer.await.unwrap().token;
    cluster.join_with(&token, "monitor").await.unwrap();

    alice.put_policy(SOLE_POLICY_ID, SOLE_RULES).await.unwrap();
    assert!(!alone(&alice).await.is_empty(), "three administrators");

    alice
        .revoke_identity(Role::Operator, "admin")
        .await
        .unwrap();
    assert_eq!(alone(&alice).await, Vec::<String>::new());
    let all = alice.security_review().await.unwrap().warnings;
    assert!(all.iter().any(|it| it.id == "alone-policies"));

    let grant = r#"@id("grant") permit (principal == Ward::Operator::"monitor",
        action == Ward::Action::"DeleteBackup", resource);"#;
    alice.put_policy("grant", grant).await.unwrap();
    assert_eq!(alone(&alice).await, ["alone-destruction"]);

    alice.revoke_identity(Role::Operator, "safe").await.unwrap();
    assert!(alone(&alice).await.iter().any(|id| id == "alone-policies"));
}
