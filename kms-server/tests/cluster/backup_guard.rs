//! Rewraps and new keys while scheduled backups fail.

use common::error_detail::ErrorDetail;
use common::reason::Reason;
use kms_client::health::Subject;
use kms_client::{BackupWarning, Batch, Client, EncryptionContext, Error};
use kms_server::backup::TargetSettings;
use kms_server::node::stores::accept_target;

use crate::applications::granted;
use crate::harness::{Cluster, eventually};
use crate::recovery::*;

/// On a stream, as the agent does it.
async fn rewrap(client: &Client, blob: &[u8]) -> Result<(), Error> {
    let context = EncryptionContext::new();
    let mut batch = Batch::new();
    batch.re_encrypt(blob, &context, None, &context);
    client.key_stream().single(batch).await.map(drop)
}

#[track_caller]
fn assert_refused<T>(answer: Result<T, Error>) {
    let error = answer.map(drop).unwrap_err();
    assert_eq!(error.reason(), Reason::Unavailable, "{error}");
    assert_eq!(error.detail(), Some(ErrorDetail::BackupsFailing), "{error}");
}

/// A follower refuses every rewrap at once, but learns the cause only from the leader's report.
async fn until_failure_is_named(client: &Client, blob: &[u8]) {
    eventually("the refusal names the backups", || async {
        let error = rewrap(client, blob).await.unwrap_err();
        error.detail() == Some(ErrorDetail::BackupsFailing)
    })
    .await;
}

async fn until_nodes_could_save(client: &Client, expected: [bool; 3]) {
    eventually("each node shows whether it could write backups", || async {
        let health = client.cluster_report().await.unwrap().health;
        [1, 2, 3].map(|id| health.is_healthy(&Subject::NodeBackups(id))) == expected.map(Some)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: slow"]
async fn no_node_rewraps_to_a_version_in_no_backup_whichever_leads() {
    let mut cluster = Cluster::of_three().await;
    let folder = schedule(&mut cluster).await;
    let client = cluster.operator();
    let blob = secret_under(&client, "notes").await;
    saved(&client).await;

    let away = folder.with_extension("away");
    std::fs::rename(&folder, &away).unwrap();
    client.rotate_key("notes", None).await.unwrap();
    assert!(client.take_backup_warning().is_some());
    for node in 1..=3 {
        until_failure_is_named(&cluster.operator_at(node), &blob).await;
    }
    rewrap(&client, &encrypt(&client, "notes").await)
        .await
        .unwrap();
    until_nodes_could_save(&client, [false; 3]).await;

    let third = &mut cluster.nodes[2];
    third.stop().await;
    third.file.backup = None;
    cluster.start_node(2).await;
    let at_third = cluster.operator_at(3);
    until_failure_is_named(&at_third, &blob).await;

    std::fs::rename(&away, &folder).unwrap();
    until_nodes_could_save(&client, [true, true, false]).await;
    eventually("the third node leads", || async {
        let status = at_third.cluster_report().await.unwrap().status;
        let third = Some(status.served_by);
        status.leader == third || client.transfer_leadership(third).await.is_ok()
    })
    .await;
    client.rotate_key("notes", None).await.unwrap();
    assert_eq!(
        client.take_backup_warning(),
        Some(BackupWarning::LeaderUnscheduled)
    );
    assert_refused(rewrap(&at_third, &blob).await);

    save(&cluster, "by-hand").await;
    rewrap(&at_third, &blob).await.unwrap();
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_key_after_the_target_has_failed_has_a_warning_and_takes_no_data() {
    let (mut cluster, admin, app) = granted().await;
    let folder = schedule(&mut cluster).await;
    let blob = secret_under(&admin, "old").await;
    admin.rotate_key("old", None).await.unwrap();
    saved(&admin).await;

    std::fs::rename(&folder, folder.with_extension("away")).unwrap();
    let own = app.with_own_warnings();
    own.create_key("app/db/new").await.unwrap();
    assert_eq!(app.take_backup_warning(), None);
    assert!(own.take_backup_warning().is_some());
    own.add_secret_version("app/db/1", b"1", None)
        .await
        .unwrap();
    assert!(own.take_backup_warning().is_some());

    let context = EncryptionContext::new();
    assert_refused(
        admin
            .re_encrypt(&blob, &context, Some("app/db/new".into()), &context)
            .await,
    );
    rewrap(&admin, &blob).await.unwrap();
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_setting_refuses_new_keys_and_secrets_but_no_rotation_by_an_operator() {
    let (mut cluster, admin, app) = granted().await;
    let folder = schedule(&mut cluster).await;
    restart(&mut cluster, |file| {
        file.backup.as_mut().unwrap().refuse_unsaved_keys = Some(true);
    })
    .await;
    let name = "app/db/1";
    app.create_key(name).await.unwrap();
    app.add_secret_version(name, b"1", None).await.unwrap();

    let away = folder.with_extension("away");
    std::fs::rename(&folder, &away).unwrap();
    assert_refused(admin.create_key("new").await);
    assert_refused(admin.put_secret("new", b"1", None).await);
    assert_refused(app.rotate_key(name, None).await);
    assert_refused(app.add_secret_version(name, b"2", None).await);
    assert_eq!(reason(app.create_key(name).await), Some(Reason::NameTaken));

    admin.rotate_key(name, None).await.unwrap();
    admin.put_secret(name, b"2", None).await.unwrap();
    assert!(admin.take_backup_warning().is_some());
    admin.disable_key(name).await.unwrap();

    std::fs::rename(&away, &folder).unwrap();
    admin.create_key("new").await.unwrap();
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_former_target_takes_no_backup_after_another_was_accepted() {
    let (mut cluster, admin, _) = granted().await;
    let folder = schedule(&mut cluster).await;
    let blob = secret_under(&admin, "notes").await;
    saved(&admin).await;

    let data_dir = cluster.nodes[0].file.data_dir.clone();
    let target = TargetSettings::Folder(folder.clone());
    let swap = |from: &str, to: &str| {
        std::fs::rename(&folder, folder.with_extension(from)).unwrap();
        std::fs::rename(folder.with_extension(to), &folder).unwrap();
    };
    std::fs::create_dir(folder.with_extension("local")).unwrap();
    swap("share", "local");

    for (accepted, former) in [("local", "share"), ("share", "local")] {
        accept_target(&data_dir, &target).unwrap();
        admin.rotate_key("notes", None).await.unwrap();
        eventually("the accepted target has the version", || async {
            rewrap(&admin, &blob).await.is_ok()
        })
        .await;

        swap(accepted, former);
        admin.rotate_key("notes", None).await.unwrap();
        until_failure_is_named(&admin, &blob).await;
    }
    cluster.stop().await;
}
