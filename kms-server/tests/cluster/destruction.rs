//! The stages of a destruction, and what is refused.

use std::time::Duration;

use common::reason::Reason;
use envelope::id::KeyVersion;
use kms_client::Client;
use kms_client::model::{Destruction, DestructionStage};
use kms_server::ca::Statement;
use net::identity::{NodeId, Role};

use crate::harness::{Cluster, eventually};
use crate::recovery::*;

const MONTH: Duration = Duration::from_hours(30 * 24);

async fn reach(
    client: &Client,
    key: &str,
    is_reached: impl Fn(&Destruction) -> bool,
) -> Destruction {
    eventually("the destruction gets so far", || async {
        client
            .describe_destructions(key)
            .await
            .is_ok_and(|it| is_reached(&it[0]))
    })
    .await;
    client.describe_destructions(key).await.unwrap().remove(0)
}

async fn assert_certified(cluster: &Cluster, purged: &Destruction) {
    let certificate = purged.certificate.clone().unwrap();
    let authority = cluster.operator().identity().ca()[0].clone();
    let is_signed = |purpose: Statement| {
        purpose.is_signed(
            &authority,
            certificate.document.as_bytes(),
            &certificate.signature,
        )
    };
    assert!(is_signed(Statement::Destruction) && !is_signed(Statement::Backup));
    eventually("an audit log has the certificate", || async {
        let logs = cluster
            .nodes
            .iter()
            .flat_map(|it| std::fs::read_dir(it.file.data_dir.join("audit")).unwrap());
        logs.flatten().any(|file| {
            std::fs::read_to_string(file.path())
                .is_ok_and(|it| it.contains("ward_destruction_certificate"))
        })
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_destruction_is_irrecoverable_only_after_every_node_and_every_backup() {
    let mut cluster = Cluster::of_three().await;
    let client = cluster.operator();
    let doomed = secret_under(&client, "doomed").await;
    let other = secret_under(&client, "other").await;
    save(&cluster, "before").await;
    cluster.nodes[2].stop().await;
    client
        .schedule_destruction("doomed", None, Duration::ZERO, true)
        .await
        .unwrap();
    let waiting = reach(&client, "doomed", |it| it.pending_nodes.len() == 1).await;
    assert_eq!(
        (waiting.stage, waiting.pending_nodes[0].0),
        (DestructionStage::TermRetired, 3)
    );
    assert!(waiting.certificate.is_none());
    assert_eq!(opens(&client, &doomed).await, Err(Reason::KeyDisabled));
    assert_eq!(
        reason(client.enable_key("doomed").await),
        Some(Reason::KeyDisabled)
    );
    assert_eq!(
        reason(client.cancel_destruction("doomed", None).await),
        Some(Reason::KeyDisabled)
    );

    cluster.start_node(2).await;
    let purged = reach(&client, "doomed", |status| {
        status.stage == DestructionStage::LogPurged
    })
    .await;
    assert!(!purged.irrecoverable && purged.backups.len() == 1);
    assert_certified(&cluster, &purged).await;

    let after = save(&cluster, "after").await;
    assert_eq!(
        reason(client.delete_backup(&purged.backups[0]).await),
        Some(Reason::InvalidArgument)
    );
    client.forget_backup(&purged.backups[0]).await.unwrap();
    let last = reach(&client, "doomed", |status| {
        status.stage == DestructionStage::BackupsExpired
    })
    .await;
    assert!(last.irrecoverable);
    let mut host = NewHost::restore(&after, file_secret(&cluster), false)
        .await
        .unwrap();
    assert_eq!(opens(&host.operator(), &other).await, Ok(()));
    assert_eq!(
        opens(&host.operator(), &doomed).await,
        Err(Reason::KeyDisabled)
    );
    host.node.stop().await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_in_use_at_any_node_is_refused_and_a_cancelled_one_opens_again() {
    let cluster = Cluster::of_three().await;
    let client = cluster.operator();
    client.create_key("key").await.unwrap();
    let leader = client.cluster_status().await.unwrap().leader.unwrap().0;
    let blob = encrypt(&cluster.operator_at(leader % 3 + 1), "key").await;
    let schedule = async |version, wait, force| {
        reason(
            client
                .schedule_destruction("key", version, wait, force)
                .await,
        )
    };
    assert_eq!(schedule(None, MONTH, false).await, Some(Reason::Conflict));
    assert_eq!(
        schedule(None, MONTH * 2, true).await,
        Some(Reason::InvalidArgument)
    );
    assert_eq!(
        schedule(Some(KeyVersion(1)), MONTH, true).await,
        Some(Reason::InvalidArgument)
    );
    assert_eq!(schedule(None, MONTH, true).await, None);
    assert_eq!(opens(&client, &blob).await, Err(Reason::KeyDisabled));
    assert_eq!(
        reason(client.enable_key("key").await),
        Some(Reason::KeyDisabled)
    );
    client.cancel_destruction("key", None).await.unwrap();
    client.enable_key("key").await.unwrap();
    assert_eq!(opens(&client, &blob).await, Ok(()));

    client.rotate_key("key", None).await.unwrap();
    let newer = encrypt(&client, "key").await;
    assert_eq!(
        schedule(Some(KeyVersion(1)), Duration::ZERO, true).await,
        None
    );
    reach(&client, "key", |it| it.irrecoverable).await;
    assert_eq!(opens(&client, &blob).await, Err(Reason::KeyDisabled));
    assert_eq!(opens(&client, &newer).await, Ok(()));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_requires_a_second_operator_for_a_destruction_and_for_a_seal() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let bob = cluster.enlist(Role::Operator, "bob").await;
    admin.create_key("key").await.unwrap();
    let policy = r#"@id("two") forbid (
        principal, action in [Ward::Action::"ScheduleDestruction", Ward::Action::"AddSeal"], resource
    ) unless { context.approved };"#;
    admin.put_policy("two", policy).await.unwrap();
    let shares = || kms_client::model::NewSeal::Shares {
        threshold: 2,
        count: 2,
    };
    let schedule = async || {
        bob.schedule_destruction("key", None, Duration::ZERO, false)
            .await
    };
    assert_eq!(reason(schedule().await), Some(Reason::ApprovalRequired));
    assert_eq!(
        reason(bob.add_seal(shares()).await),
        Some(Reason::ApprovalRequired)
    );
    for waiting in admin.list_approvals().await.unwrap() {
        let shown = admin.describe_approval(&waiting.id).await.unwrap();
        admin.approve_request(&shown).await.unwrap();
    }
    schedule().await.unwrap();
    let done = reach(&bob, "key", |it| it.irrecoverable).await;
    assert!(
        done.certificate
            .unwrap()
            .document
            .contains(r#""approved_by":"admin""#)
    );
    // Its approval was rewrapped meanwhile.
    assert_eq!(bob.add_seal(shares()).await.unwrap().shares.len(), 2);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_postpones_a_destruction_whose_cancellation_may_be_lost() {
    let cluster = Cluster::of_one().await;
    let client = cluster.operator();
    client.create_key("key").await.unwrap();
    let due = client
        .schedule_destruction("key", None, Duration::from_hours(1), false)
        .await;
    let path = save(&cluster, "nas").await;
    let mut host = NewHost::restore(&path, file_secret(&cluster), false)
        .await
        .unwrap();
    let later = host
        .operator()
        .describe_destructions("key")
        .await
        .unwrap()
        .remove(0);
    assert!(later.due_ms > due.unwrap().due_ms + 6 * 24 * 3_600_000);
    host.node.stop().await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_node_counts_for_every_key_that_was_under_one_of_its_terms() {
    let mut cluster = Cluster::of_three().await;
    let client = cluster.operator();
    cluster.nodes.remove(2).stop().await;
    client.remove_node(NodeId(3)).await.unwrap();
    let destroy = async |name| {
        client.create_key(name).await.unwrap();
        let scheduled = client.schedule_destruction(name, None, Duration::ZERO, true);
        scheduled.await.unwrap();
        reach(&client, name, |status| {
            status.stage == DestructionStage::BackupsExpired
        })
        .await
    };
    let same_term = destroy("same-term").await;
    assert_eq!(same_term.unconfirmed_nodes, [NodeId(3)]);
    assert!(!same_term.irrecoverable);
    assert!(destroy("later-term").await.irrecoverable);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_newer_than_the_restored_one_keeps_a_destruction_recoverable() {
    let cluster = Cluster::of_one().await;
    let client = cluster.operator();
    client.create_key("key").await.unwrap();
    let older = save(&cluster, "nas").await;
    client.rotate_term().await.unwrap();
    rotated(&client).await;
    let newer = save(&cluster, "later").await;
    std::fs::rename(newer, older.with_file_name("newer.wbk")).unwrap();
    let mut host = NewHost::restore(&older, file_secret(&cluster), true)
        .await
        .unwrap();
    let client = host.operator();
    let scheduled = client.schedule_destruction("key", None, Duration::ZERO, true);
    scheduled.await.unwrap();
    let purged = reach(&client, "key", |it| it.stage >= DestructionStage::LogPurged).await;
    assert_eq!(purged.backups.len(), 2);
    host.node.stop().await;
    cluster.stop().await;
}
