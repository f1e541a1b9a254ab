//! Backups by hand and by schedule, and what is refused when they are read.

use std::time::Duration;

use common::reason::Reason;
use kms_server::backup::{Backup, BackupError};

use crate::harness::{Cluster, RunningNode, eventually};
use crate::recovery::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_has_no_name_in_clear_and_any_cut_or_change_is_found() {
    let cluster = Cluster::of_one().await;
    let foreign = Cluster::of_one().await;
    let client = cluster.operator();
    client.create_key("oncology-billing").await.unwrap();
    let unsaved = async || client.cluster_report().await.unwrap().backups.unwrap();
    assert_eq!(unsaved().await.unsaved_changes, 1);
    let path = save(&cluster, "first").await;
    assert_eq!(
        (
            unsaved().await.unsaved_changes,
            unsaved().await.verified_through_ms
        ),
        (0, None)
    );

    let backup = Backup::inspect(&path).unwrap();
    assert_eq!(backup.full.manifest.keys, 1);
    assert_eq!(
        backup.verify(&file_secret(&cluster)).unwrap().sample_keys,
        1
    );
    assert!(matches!(
        backup.verify(&file_secret(&foreign)),
        Err(BackupError::Seal(_))
    ));
    client
        .confirm_backup(&backup.full.header.backup_id)
        .await
        .unwrap();
    assert!(unsaved().await.verified_through_ms.is_some());

    let whole = std::fs::read(&path).unwrap();
    assert!(!whole.windows(8).any(|it| it == b"oncology"));
    let refusal = |bytes: &[u8]| {
        std::fs::write(&path, bytes).unwrap();
        Backup::inspect(&path).err().map(|error| error.reason())
    };
    for at in (0..whole.len()).step_by(7).chain([whole.len() - 1]) {
        let mut changed = whole.clone();
        changed[at] ^= 1;
        assert!(refusal(&changed).is_some(), "byte {at}");
        assert!(refusal(&whole[..at]).is_some(), "cut at {at}");
    }
    assert_eq!(
        refusal(&[&whole[..], b"x"].concat()),
        Some(Reason::VerifyFailed)
    );
    assert_eq!(
        refusal(&[b"WBAK\0\0\0\x02", &whole[8..]].concat()),
        Some(Reason::VersionNewer)
    );
    cluster.stop().await;
    foreign.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_continues_the_increments_and_a_missing_one_is_found() {
    let mut cluster = Cluster::of_three().await;
    let folder = schedule(&mut cluster).await;
    let client = cluster.operator();
    let mut blobs = Vec::new();
    for name in ["a", "b", "c"] {
        client.transfer_leadership(None).await.unwrap();
        blobs.push(secret_under(&client, name).await);
        saved(&client).await;
    }
    let listed = client.list_backups().await.unwrap();
    assert_eq!(
        listed.iter().map(|it| it.increments).collect::<Vec<_>>(),
        [3]
    );
    let secret = || file_secret(&cluster);
    let backup = Backup::inspect(&folder).unwrap();
    assert_eq!(backup.verify(&secret()).unwrap().sample_keys, 3);

    // Not by position: a leader that was being replaced may have written an overlapping one.
    let before = |index| {
        let mut all = backup.increments.iter();
        all.find(|(_, it)| Some(it.header.index) == index).unwrap()
    };
    let (last, increment) = backup.increments.last().unwrap();
    let second = before(increment.header.follows);
    let first = before(second.1.header.follows);

    // In a copy, since the leader replaces a backup with a gap.
    let copy = folder.with_extension("copy");
    std::fs::create_dir(&copy).unwrap();
    for file in [&backup.path, &first.0, last] {
        std::fs::copy(file, copy.join(file.file_name().unwrap())).unwrap();
    }
    let gap = Backup::inspect(&copy).unwrap().verify(&secret());
    assert!(matches!(gap, Err(BackupError::Gap { .. })), "{gap:?}");
    let refused = NewHost::restore(&copy, secret(), false)
        .await
        .err()
        .unwrap();
    assert_eq!(refused.reason(), Reason::Conflict);
    let mut host = NewHost::restore(&copy, secret(), true).await.unwrap();
    assert_eq!(opens(&host.operator(), &blobs[0]).await, Ok(()));
    assert!(opens(&host.operator(), &blobs[1]).await.is_err());
    host.node.stop().await;

    // The next change is not appended to a backup that has a gap, although the number of files is
    // right: a replaced leader can leave one more.
    let index = increment.header.index;
    let surplus = last.to_str().unwrap();
    let surplus = surplus.replace(&format!("{index:016}"), &format!("{:016}", index - 1));
    std::fs::copy(last, surplus).unwrap();
    std::fs::remove_file(&second.0).unwrap();
    client.create_key("d").await.unwrap();
    saved(&client).await;
    assert_eq!(
        Backup::inspect(&folder)
            .unwrap()
            .verify(&secret())
            .unwrap()
            .sample_keys,
        4
    );
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_target_that_is_away_is_reported_and_a_deleted_backup_is_replaced() {
    let mut cluster = Cluster::of_one().await;
    let folder = schedule(&mut cluster).await;
    let client = cluster.operator();
    let away = folder.with_extension("away");
    saved(&client).await;
    std::fs::rename(&folder, &away).unwrap();
    client.create_key("key").await.unwrap();
    eventually("the status has the failure", || async {
        let backups = client.cluster_report().await.unwrap().backups.unwrap();
        backups.failure.is_some() && backups.unsaved_changes == 1
    })
    .await;

    // An empty mount point takes nothing, or the folder could not be renamed to it.
    std::fs::create_dir(&folder).unwrap();
    eventually("the status has the missing target", || async {
        let backups = client.cluster_report().await.unwrap().backups.unwrap();
        backups.failure.is_some_and(|it| it.contains("is missing"))
    })
    .await;
    std::fs::rename(&away, &folder).unwrap();
    saved(&client).await;

    let first = client.list_backups().await.unwrap().remove(0);
    client.delete_backup(&first.id).await.unwrap();
    saved(&client).await;
    let names: Vec<_> = std::fs::read_dir(&folder)
        .unwrap()
        .map(|it| it.unwrap().file_name())
        .collect();
    assert!(
        names
            .iter()
            .all(|it| !it.to_str().unwrap().contains(&first.id)),
        "{names:?}"
    );
    assert_eq!(Backup::inspect(&folder).unwrap().full.manifest.keys, 1);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_node_of_three_sends_what_it_has() {
    let mut cluster = Cluster::electing_three().await;
    let blob = secret_under(&cluster.operator(), "key").await;
    let last = cluster.operator_at(3);
    assert_eq!(opens(&last, &blob).await, Ok(()));
    cluster.nodes[0].stop().await;
    cluster.nodes[1].stop().await;
    assert!(last.save_backup("").await.is_err());
    let path = cluster.dir.path().join("stale/backup.wbk");
    store(last.save_stale_backup().await.unwrap(), &path).await;
    let mut host = NewHost::restore(&path, file_secret(&cluster), false)
        .await
        .unwrap();
    assert_eq!(opens(&host.operator(), &blob).await, Ok(()));
    host.node.stop().await;
    cluster.nodes[2].stop().await;
}

/// Restarts the only node, so that a full backup is due in every round.
async fn restart_with_retention(cluster: &mut Cluster, retention: Duration) {
    let node = &mut cluster.nodes[0];
    node.stop().await;
    *node = RunningNode::start_with(node.file.clone(), |config| {
        let schedule = config.backup.as_mut().unwrap();
        (schedule.every, schedule.retention) = (Duration::ZERO, retention);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn increments_and_retention_continue_while_full_backups_fail() {
    let mut cluster = Cluster::of_one().await;
    let folder = schedule(&mut cluster).await;
    let client = cluster.operator();
    // No full backup is possible without the erase key.
    let erase_keys = cluster.nodes[0].file.data_dir.join("erase-keys");
    let keys_away = erase_keys.with_extension("away");
    let folder_away = folder.with_extension("away");
    let listed = async || client.list_backups().await.unwrap();
    let status = async || client.cluster_report().await.unwrap().backups.unwrap();
    restart_with_retention(&mut cluster, Duration::MAX).await;
    eventually("three backups", || async { listed().await.len() >= 3 }).await;
    std::fs::rename(&erase_keys, &keys_away).unwrap();
    eventually("a failure", || async { status().await.failure.is_some() }).await;
    client.create_key("key").await.unwrap();
    saved(&client).await;
    let newest = listed().await.pop().unwrap();
    assert_eq!(newest.increments, 1);

    // The node starts with its erase key, and meanwhile has no folder to save to.
    std::fs::rename(&folder, &folder_away).unwrap();
    std::fs::rename(&keys_away, &erase_keys).unwrap();
    restart_with_retention(&mut cluster, Duration::ZERO).await;
    std::fs::rename(&erase_keys, &keys_away).unwrap();
    std::fs::rename(&folder_away, &folder).unwrap();
    eventually("only the newest is left", || async {
        listed().await.len() == 1
    })
    .await;
    let files = std::fs::read_dir(&folder).unwrap().flatten();
    let files = files.filter(|it| it.path().is_file());
    let files = files.filter(|it| it.path().extension() != Some("id".as_ref()));
    let files = files.filter(|it| !it.file_name().to_string_lossy().contains("ward-probe-"));
    let is_newest = files.map(|it| it.file_name().to_string_lossy().contains(&newest.id));
    assert_eq!(is_newest.collect::<Vec<_>>(), [true; 2]);
    assert!(status().await.failure.is_some());
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_keys_force_an_increment_and_are_named_while_it_fails() {
    let mut cluster = Cluster::of_one().await;
    let folder = schedule(&mut cluster).await;
    let client = cluster.operator();
    let node = &mut cluster.nodes[0];
    node.stop().await;
    *node = RunningNode::start_with(node.file.clone(), |config| {
        config.backup.as_mut().unwrap().increment = Duration::from_hours(1);
    })
    .await;
    for name in ["rotated", "unchanged"] {
        client.create_key(name).await.unwrap();
        saved(&client).await;
    }
    let status = async || client.cluster_report().await.unwrap().backups.unwrap();
    let away = folder.with_extension("away");
    std::fs::rename(&folder, &away).unwrap();
    client.rotate_key("rotated", None).await.unwrap();
    client.put_secret("pin", b"1", None).await.unwrap();
    assert_eq!(status().await.unsaved_keys, ["rotated", "secret/pin"]);
    std::fs::rename(&away, &folder).unwrap();
    client.rotate_key("rotated", None).await.unwrap();
    saved(&client).await;
    assert_eq!(status().await.unsaved_keys_count, 0);
    cluster.stop().await;
}
