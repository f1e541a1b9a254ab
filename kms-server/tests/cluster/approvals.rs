//! Changes that need a second operator, through real clients.

use std::time::Duration;

use common::error::Error;
use common::error_detail::ErrorDetail;
use common::reason::Reason;
use envelope::context::EncryptionContext;
use kms_client::Client;
use kms_client::model::{
    Approval, ApprovalRequest, ContainLevel, ContainOrder, Labels, NewDevice, NodeRole, NodeStatus,
};
use net::identity::{IdentityDir, NodeId, Role};
use ward_proto::admin::v1 as admin;
use ward_proto::admin::v1::approval_admin_service_client::ApprovalAdminServiceClient;

use crate::harness::{Cluster, eventually};
use crate::unauthenticated::{as_operator, channel};

const SECOND: &str = r#"
@id("second-operator")
forbid (
  principal,
  action in [Ward::Action::"PutPolicy", Ward::Action::"RemoveNode"],
  resource
) unless { context.approved };

@id("second-operator-invites-operators")
forbid (principal, action == Ward::Action::"CreateJoinToken", resource)
when { context.role == "operator" }
unless { context.approved };
"#;

const HARMLESS: &str = r#"@id("lab") permit (
    principal == Ward::App::"lab", action == Ward::Action::"ListKeys", resource
);"#;

fn reason<T>(answer: Result<T, Error>) -> Option<Reason> {
    answer.err().map(|error| error.reason())
}

/// A cluster where policies take two. `admin` began it and invited bob; bob invited dora, put the
/// policy, and invited carol, which admin approved.
struct Operators {
    cluster: Cluster,
    admin: Client,
    bob: Client,
    carol: Client,
    dora: Client,
}

impl Operators {
    async fn new() -> Self {
        Self::of(Cluster::of_one().await).await
    }

    async fn of(cluster: Cluster) -> Self {
        let admin = cluster.operator();
        let bob = cluster.enlist(Role::Operator, "bob").await;
        let dora = invite(&cluster, &bob, "dora").await.unwrap();
        bob.put_policy("second", SECOND).await.unwrap();
        let waits = invite(&cluster, &bob, "carol").await;
        assert_eq!(reason(waits), Some(Reason::ApprovalRequired));
        approve_only(&admin).await;
        let carol = invite(&cluster, &bob, "carol").await.unwrap();
        Self {
            cluster,
            admin,
            bob,
            carol,
            dora,
        }
    }
}

async fn invite(cluster: &Cluster, by: &Client, id: &str) -> Result<Client, Error> {
    let ttl = Duration::from_secs(60);
    let created = by.create_join_token(Role::Operator, Some(id), ttl).await?;
    cluster
        .join_with(&created.token, &format!("operator-{id}"))
        .await
}

/// The one request that waits.
pub(crate) async fn only(client: &Client) -> ApprovalRequest {
    let waiting = client.list_approvals().await.unwrap();
    let [waiting] = &waiting[..] else {
        panic!("{} wait", waiting.len());
    };
    client.describe_approval(&waiting.id).await.unwrap()
}

pub(crate) async fn approve_only(client: &Client) -> Approval {
    let shown = only(client).await;
    client.approve_request(&shown).await.unwrap()
}

// Mutation: without the removal in `Approved::apply`, the second repetition is done too.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_waits_for_another_operator_and_is_done_once() {
    let operators = Operators::new().await;
    let Operators { bob, admin, .. } = &operators;
    let refused = bob.put_policy("lab", HARMLESS).await.unwrap_err();
    assert_eq!(refused.reason(), Reason::ApprovalRequired);
    let waiting = only(admin).await;
    let id = hex::encode(waiting.approval.id);
    let hint = format!("ward approve {id}");
    assert!(refused.message().contains(&hint), "{refused}");
    let detail = ErrorDetail::AwaitsApproval(waiting.approval.id);
    assert_eq!(refused.detail(), Some(detail));
    assert_eq!(waiting.approval.proposer, "bob");
    assert_eq!(waiting.approval.message, "PutPolicyRequest");
    assert_eq!(waiting.approval.resource, "lab");
    let request: admin::PutPolicyRequest = prost::Message::decode(&*waiting.request).unwrap();
    assert_eq!((&*request.policy_id, &*request.text), ("lab", HARMLESS));
    assert!(request.write.is_none());

    // The same request again still waits.
    let again = bob.put_policy("lab", HARMLESS).await;
    assert_eq!(reason(again), Some(Reason::ApprovalRequired));
    assert_eq!(only(admin).await, waiting);

    let approved = admin.approve_request(&waiting).await.unwrap();
    assert_eq!(approved.approver.as_deref(), Some("admin"));
    // Not another text under the approval, and nobody else's.
    let other = bob.put_policy("lab", "").await;
    assert_eq!(reason(other), Some(Reason::ApprovalRequired));
    let others = operators.carol.put_policy("lab", HARMLESS).await;
    assert_eq!(reason(others), Some(Reason::ApprovalRequired));
    assert_eq!(bob.put_policy("lab", HARMLESS).await.unwrap(), 1);
    let twice = bob.put_policy("lab", HARMLESS).await;
    assert_eq!(reason(twice), Some(Reason::ApprovalRequired));
    operators.cluster.stop().await;
}

// Mutation: to end an order is to delete a policy, which takes two here.
#[tokio::test(flavor = "multi_thread")]
async fn one_operator_can_end_plain_text() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let bob = cluster.enlist(Role::Operator, "bob").await;
    let deletions = r#"@id("deletions")
        forbid (principal, action == Ward::Action::"DeletePolicy", resource)
        unless { context.approved };"#;
    admin.put_policy("deletions", deletions).await.unwrap();
    let order = r#"@id("order") permit (principal == Ward::Device::"pump-7",
        action == Ward::Action::"ConnectPlain", resource);"#;
    let try_put = || bob.put_ending_policy("plain-pump-7", order, Duration::from_secs(3_600));
    assert_eq!(reason(try_put().await), Some(Reason::ApprovalRequired));
    approve_only(&admin).await;
    try_put().await.unwrap();
    let others = bob.delete_policy("deletions").await;
    assert_eq!(reason(others), Some(Reason::ApprovalRequired));
    // Mutation: a full disk keeps devices in plain text.
    let dir = cluster.nodes[0].file.data_dir.join("audit");
    std::fs::rename(&dir, dir.with_extension("away")).unwrap();
    bob.delete_policy("plain-pump-7").await.unwrap();
    cluster.stop().await;
}

// Mutation: without either comparison in `ApproveRequest::apply`.
#[tokio::test(flavor = "multi_thread")]
async fn nobody_can_approve_their_own_request_or_that_of_their_inviter() {
    let operators = Operators::new().await;
    let Operators {
        admin, bob, carol, ..
    } = &operators;
    let requested = admin.put_policy("lab", HARMLESS).await;
    assert_eq!(reason(requested), Some(Reason::ApprovalRequired));
    let shown = only(bob).await;
    // Admin invited bob, and approved carol's invitation.
    for (name, client) in [("admin", admin), ("bob", bob), ("carol", carol)] {
        let refused = client.approve_request(&shown).await;
        assert_eq!(reason(refused), Some(Reason::Denied), "{name}");
    }
    operators.dora.approve_request(&shown).await.unwrap();
    bob.reject_request(&shown.approval.id).await.unwrap();
    assert!(admin.list_approvals().await.unwrap().is_empty());
    let missing = admin.describe_approval(&shown.approval.id).await;
    assert_eq!(reason(missing), Some(Reason::ApprovalNotFound));
    operators.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_approval_is_void_if_its_target_was_changed_since_the_request() {
    let operators = Operators::new().await;
    let Operators {
        admin, bob, carol, ..
    } = &operators;
    let try_put = |client: &Client, text: &str| {
        let client = client.clone();
        let text = text.to_owned();
        async move { client.put_policy("lab", &text).await }
    };
    assert!(try_put(bob, HARMLESS).await.is_err());
    approve_only(admin).await;
    // Another revision comes between: carol's, whom bob's approver may approve as well.
    assert!(try_put(carol, "").await.is_err());
    let waiting = admin.list_approvals().await.unwrap();
    let hers = waiting.iter().find(|it| it.proposer == "carol").unwrap();
    let shown = admin.describe_approval(&hers.id).await.unwrap();
    admin.approve_request(&shown).await.unwrap();
    assert_eq!(try_put(carol, "").await.unwrap(), 1);
    // Bob's approval was for a policy that did not exist: a new approval is required.
    assert_eq!(
        reason(try_put(bob, HARMLESS).await),
        Some(Reason::ApprovalRequired)
    );
    let shown = only(admin).await;
    assert_eq!(shown.approval.approver, None);
    assert_eq!(shown.approval.target_revision, 1);
    admin.approve_request(&shown).await.unwrap();
    assert_eq!(try_put(bob, HARMLESS).await.unwrap(), 2);
    operators.cluster.stop().await;
}

// Mutation: without the verification in `approve`, or without the comparison of the key.
#[tokio::test(flavor = "multi_thread")]
async fn an_approval_is_a_signature_of_the_approvers_own_key() {
    let operators = Operators::new().await;
    let Operators {
        cluster,
        admin,
        bob,
        ..
    } = &operators;
    assert!(bob.put_policy("lab", HARMLESS).await.is_err());
    let shown = only(admin).await;
    let statement = shown.statement().unwrap();
    let folder = |name: &str| {
        IdentityDir::new(cluster.dir.path().join(name))
            .load()
            .unwrap()
    };
    let own = folder("operator");
    let other = folder("operator-bob");
    let address = &cluster.nodes[0].file.listen.api;
    let service = channel(address, as_operator(cluster)).await;
    let service = ApprovalAdminServiceClient::new(service);
    let send = |signature: Vec<u8>, public_key: Vec<u8>| {
        let approval = &shown.approval;
        let request = admin::ApproveRequestRequest {
            approval_id: approval.id.to_vec().into(),
            request_sha256: approval.request_sha256.to_vec().into(),
            target_revision: approval.target_revision,
            expires_ms: approval.expires_ms,
            signature: signature.into(),
            public_key: public_key.into(),
            key_fingerprint: String::new(),
            write: None,
        };
        let mut service = service.clone();
        async move {
            let answer = service.approve_request(request).await;
            let refused = answer.err()?;
            let reason = refused.metadata().get(common::reason::REASON_METADATA);
            reason.map(|reason| reason.to_str().unwrap().to_owned())
        }
    };
    let key = own.public_key().unwrap();
    let others_key = other.public_key().unwrap();
    let signed = own.sign_p256(&statement).unwrap();
    let others = other.sign_p256(&statement).unwrap();
    let elsewhere = own.sign_p256(b"another purpose").unwrap();
    for (signature, public_key, expected) in [
        (Vec::new(), key.clone(), "VERIFY_FAILED"),
        (elsewhere, key.clone(), "VERIFY_FAILED"),
        (others.clone(), key.clone(), "VERIFY_FAILED"),
        (others, others_key, "INVALID_ARGUMENT"),
    ] {
        let refused = send(signature, public_key).await;
        assert_eq!(refused.as_deref(), Some(expected));
    }
    assert_eq!(only(admin).await.approval.approver, None);
    assert_eq!(send(signed, key).await, None);
    assert_eq!(
        only(admin).await.approval.approver.as_deref(),
        Some("admin")
    );
    operators.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_asks_for_a_second_operator_whom_there_is_not() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let refused = admin.put_policy("second", SECOND).await.unwrap_err();
    assert_eq!(refused.reason(), Reason::InvalidArgument);
    assert!(refused.message().contains("second operator"), "{refused}");
    // One whom admin invited could approve nothing of admin's.
    let bob = cluster.enlist(Role::Operator, "bob").await;
    let refused = admin.put_policy("second", SECOND).await;
    assert_eq!(reason(refused), Some(Reason::InvalidArgument));
    bob.put_policy("second", SECOND).await.unwrap();
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_cannot_be_done_nobody_is_asked_for_and_containment_waits_for_nobody() {
    let operators = Operators::new().await;
    let bob = &operators.bob;
    let wrong = bob.put_policy("lab", "permit (principal").await;
    assert_eq!(reason(wrong), Some(Reason::InvalidArgument));
    let absent = bob.remove_node(NodeId(99)).await;
    assert_eq!(reason(absent), Some(Reason::NodeNotFound));
    assert!(bob.list_approvals().await.unwrap().is_empty());
    // Other changes need no approval.
    bob.create_key("lab").await.unwrap();
    bob.disable_key("lab").await.unwrap();
    let ttl = Duration::from_secs(60);
    let app = bob.create_join_token(Role::App, Some("lab"), ttl);
    app.await.unwrap();
    operators.cluster.stop().await;
}

// Mutation: with the end in the request instead of the life, which is another one each time.
#[tokio::test(flavor = "multi_thread")]
async fn a_grant_that_is_repeated_later_is_the_same_request() {
    let operators = Operators::new().await;
    let Operators { bob, admin, .. } = &operators;
    let lifetime = Duration::from_secs(8 * 60 * 60);
    let grant = || bob.put_ending_policy("lab", HARMLESS, lifetime);
    assert_eq!(reason(grant().await), Some(Reason::ApprovalRequired));
    let requested_ms = sys::clock::wall_ms();
    eventually("another moment", || async {
        sys::clock::wall_ms() > requested_ms
    })
    .await;
    approve_only(admin).await;
    let ends_ms = grant().await.unwrap().ends_ms.unwrap();
    assert!(
        ends_ms > requested_ms + 8 * 60 * 60 * 1_000,
        "it lives from when it is put"
    );
    operators.cluster.stop().await;
}

// Mutation: without the check of ReleaseDevice in ContainDevice, an order below the one in force is
// a release that needs no approval.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_gives_back_is_a_release() {
    let operators = Operators::new().await;
    let Operators { bob, admin, .. } = &operators;
    let release = r#"@id("release") forbid (
        principal, action == Ward::Action::"ReleaseDevice", resource
    ) unless { context.approved };"#;
    assert!(bob.put_policy("release", release).await.is_err());
    approve_only(admin).await;
    bob.put_policy("release", release).await.unwrap();
    let pump = NewDevice {
        id: "pump".into(),
        ..NewDevice::default()
    };
    bob.enroll_device(&pump).await.unwrap();
    let order = |level| {
        let order = ContainOrder::of(level);
        async move { bob.contain_device("pump", &order).await }
    };
    order(ContainLevel::Observe).await.unwrap();
    order(ContainLevel::Isolate).await.unwrap();
    let back = order(ContainLevel::Observe).await;
    assert_eq!(reason(back), Some(Reason::ApprovalRequired));
    approve_only(admin).await;
    order(ContainLevel::Observe).await.unwrap();
    let released = bob.release_device("pump").await;
    assert_eq!(reason(released), Some(Reason::ApprovalRequired));
    operators.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_is_removed_by_two() {
    let mut operators = Operators::of(Cluster::of_three().await).await;
    let Operators { bob, admin, .. } = &operators;
    let leader = testkit::wait::until_async("a node leads", async || {
        let status = bob.cluster_status().await.ok()?;
        let leads = |node: &&NodeStatus| node.role == NodeRole::Leader;
        Some(status.nodes.iter().find(leads)?.id)
    })
    .await;
    let refused = bob.remove_node(leader).await;
    assert_eq!(reason(refused), Some(Reason::ApprovalRequired));
    let still = bob.cluster_status().await.unwrap();
    assert_eq!(still.nodes.len(), 3, "it has only handed over");
    approve_only(admin).await;
    let voters = bob.remove_node(leader).await.unwrap();
    assert_eq!(voters.len(), 2);
    let removed = usize::try_from(leader.0).unwrap() - 1;
    drop(operators.cluster.nodes.remove(removed));
    operators.cluster.stop().await;
}

// Mutation: without the key's epoch in SetKeyLabels, or without labels in `ResolvedKey::resource`.
#[tokio::test(flavor = "multi_thread")]
async fn a_label_permits_and_its_change_forbids() {
    let cluster = Cluster::of_three().await;
    let operator = cluster.operator();
    let west = r#"@id("west") permit (
        principal == Ward::App::"viewer", action == Ward::Action::"Encrypt", resource
    ) when { resource.hasTag("site") && resource.getTag("site") == "west" };"#;
    operator.put_policy("west", west).await.unwrap();
    operator.create_key("lab").await.unwrap();
    let viewer = cluster.enlist(Role::App, "viewer").await;
    let labelled = |site: &str| {
        let set = Labels::from([("site".to_owned(), site.to_owned())]);
        let operator = &operator;
        async move { operator.set_key_labels("lab", &set, &[]).await.unwrap() }
    };
    let none = EncryptionContext::new();
    let encrypt = || viewer.encrypt("lab", b"x", &none);
    assert_eq!(reason(encrypt().await), Some(Reason::Denied));
    labelled("west").await;
    encrypt().await.unwrap();
    labelled("east").await;
    assert_eq!(reason(encrypt().await), Some(Reason::Denied));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn where_invitations_take_two_nobody_removes_an_approver_alone() {
    let Operators {
        cluster,
        admin,
        bob,
        ..
    } = Operators::new().await;
    let viewer = [kms_client::model::OperatorRole::Viewer];
    let revocation = bob.revoke_identity(Role::Operator, "carol").await;
    assert_eq!(reason(revocation), Some(Reason::ApprovalRequired));
    approve_only(&admin).await;
    bob.revoke_identity(Role::Operator, "carol").await.unwrap();
    let demotion = bob.set_operator_roles("admin", &viewer).await;
    assert_eq!(reason(demotion), Some(Reason::ApprovalRequired));
    cluster.stop().await;
}

/// The effects of an invitation, which must wait for an approval.
async fn effects_of_invitation(client: &Client, role: Role, id: Option<&str>) -> String {
    let waits = client.create_join_token(role, id, Duration::ZERO).await;
    assert_eq!(
        reason(waits),
        Some(Reason::ApprovalRequired),
        "{role} {id:?}"
    );
    let id = only(client).await.approval.id;
    let (_, effects) = client.describe_approval_with_effects(&id).await.unwrap();
    client.reject_request(&id).await.unwrap();
    effects.join("\n")
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invitation_that_gives_what_takes_two_waits_and_shows_what_it_gives() {
    let cluster = Cluster::of_one().await;
    let bob = cluster.enlist(Role::Operator, "bob").await;
    // Otherwise nobody could approve once admin and bob have invited each other.
    cluster.enlist(Role::Operator, "carol").await;
    let seals = r#"@id("seals") forbid (principal, action == Ward::Action::"AddSeal", resource)
        unless { context.approved };"#;
    bob.put_policy("lab", HARMLESS).await.unwrap();
    bob.put_policy("second", seals).await.unwrap();
    effects_of_invitation(&bob, Role::Node, None).await;
    bob.put_policy("second", SECOND).await.unwrap();
    for (role, id, expected) in [
        (Role::Node, None, "receives the root key"),
        (Role::App, Some("lab"), "policies name app:lab: lab"),
        (Role::App, Some("lab@two"), "secrets and grants of app:lab"),
        (Role::App, Some("lab@default"), "policies name app:lab: lab"),
        (Role::Operator, Some("zed"), "gets the roles: administrator"),
        (
            Role::Operator,
            Some("admin"),
            "replaces the key of operator:admin",
        ),
    ] {
        let effects = effects_of_invitation(&bob, role, id).await;
        assert!(effects.contains(expected), "{effects}");
    }
    let record = crate::audit::records(&cluster, "CreateJoinToken")
        .pop()
        .unwrap();
    assert_eq!(record["order"], "roles=administrator replaces-key");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_approval_ends_with_the_rights_of_its_approver_and_with_its_requester() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let bob = cluster.enlist(Role::Operator, "bob").await;
    let sam = cluster.enlist(Role::Operator, "sam").await;
    let tom = cluster.enlist(Role::Operator, "tom").await;
    let keys = r#"@id("keys") forbid (principal, action == Ward::Action::"CreateKey", resource)
        unless { context.approved };"#;
    admin.put_policy("keys", keys).await.unwrap();
    let waits = Some(Reason::ApprovalRequired);
    assert_eq!(reason(bob.create_key("lab").await), waits);
    approve_only(&sam).await;
    let viewer = [kms_client::model::OperatorRole::Viewer];
    admin.set_operator_roles("sam", &viewer).await.unwrap();
    assert_eq!(reason(bob.create_key("lab").await), waits);

    approve_only(&tom).await;
    let not_tom = r#"@id("not-tom") forbid (principal == Ward::Operator::"tom",
        action == Ward::Action::"ApproveRequest", resource);"#;
    admin.put_policy("not-tom", not_tom).await.unwrap();
    assert_eq!(only(&admin).await.approval.approver, None);
    approve_only(&admin).await;
    bob.create_key("lab").await.unwrap();

    assert_eq!(reason(bob.create_key("other").await), waits);
    approve_only(&admin).await;
    admin.revoke_identity(Role::Operator, "bob").await.unwrap();
    let newcomer = cluster.enlist_again(Role::Operator, "bob").await;
    assert_eq!(reason(newcomer.create_key("other").await), waits);
    cluster.stop().await;
}
