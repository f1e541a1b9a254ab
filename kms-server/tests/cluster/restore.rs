//! A new generation: what it has of the former one, and what it refuses.

use std::time::Duration;

use common::reason::Reason;
use kms_client::Client;
use kms_server::Config;
use net::identity::{IdentityDir, Role};

use crate::harness::{Cluster, RunningNode, TTL, config_file, eventually, join_node};
use crate::recovery::*;

/// An operator of the former generation, who has `seen` an index above that of the backup.
async fn assert_operator_moves(cluster: &Cluster, host: &NewHost, seen: u64, blobs: &[Vec<u8>]) {
    let copy = cluster.dir.path().join("copy");
    std::fs::create_dir(&copy).unwrap();
    for entry in std::fs::read_dir(cluster.dir.path().join("operator"))
        .unwrap()
        .flatten()
    {
        std::fs::copy(entry.path(), copy.join(entry.file_name())).unwrap();
    }
    let moved = host.client(&copy);
    moved.observe_index(seen);
    assert_eq!(
        reason(moved.describe_key("lost").await),
        Some(Reason::KeyNotFound)
    );
    for blob in blobs {
        assert_eq!(opens(&moved, blob).await, Ok(()));
    }
    let former = IdentityDir::new(cluster.dir.path().join("operator")).load_endpoints();
    IdentityDir::new(&copy)
        .store_endpoints(&former.unwrap())
        .unwrap();
    let back = Client::builder()
        .dir(&copy)
        .deadline(Duration::from_secs(1))
        .open()
        .unwrap();
    assert_eq!(opens(&back, &blobs[0]).await, Err(Reason::Unavailable));
}

#[tokio::test(flavor = "multi_thread")]
async fn shares_alone_restore_a_cluster_after_a_rotation_and_nothing_former_mixes_with_it() {
    let mut cluster = Cluster::of_one().await;
    let client = cluster.operator();
    let mut blobs = vec![secret_under(&client, "before").await];
    let shares = add_shares(&client, false).await;
    let older = save(&cluster, "nas").await;
    client.rotate_root().await.unwrap();
    rotated(&client).await;
    blobs.push(secret_under(&client, "after").await);
    let token = client
        .create_join_token(Role::Node, None, TTL)
        .await
        .unwrap()
        .token;
    let newer = older.with_file_name("newer.wbk");
    store(client.save_backup("").await.unwrap(), &newer).await;
    client.create_key("lost").await.unwrap();

    let refused = NewHost::restore(&older, combine(&shares[..2]), false)
        .await
        .err()
        .unwrap();
    assert_eq!(refused.reason(), Reason::Conflict);
    let mut host = NewHost::restore(&newer, combine(&shares[1..]), false)
        .await
        .unwrap();
    let made = &host.restored;
    assert_eq!(made.generation.number(), 2);
    assert_eq!((made.initialized.node_id, made.keys), (101, 2));
    assert!(made.added_seal.is_some());

    assert_operator_moves(&cluster, &host, client.seen_index(), &blobs).await;

    let file = config_file(host.dir.path(), 2);
    let at = &host.node.file.listen.join;
    let config = || Config::from_file(file.clone()).unwrap();
    assert_eq!(
        join_node(config(), at, &token).await.unwrap_err().reason(),
        Reason::TokenInvalid
    );
    let operator = host.operator();
    let token = operator
        .create_join_token(Role::Node, None, TTL)
        .await
        .unwrap()
        .token;
    assert_eq!(join_node(config(), at, &token).await.unwrap().node_id, 102);
    let mut second = RunningNode::start(file).await;
    eventually("the second node is unsealed", || async {
        let nodes = operator.cluster_status().await.unwrap().nodes;
        nodes.len() == 2 && nodes.iter().all(|node| node.voter && !node.sealed)
    })
    .await;
    host.node.stop().await;
    host.node = RunningNode::start(host.node.file.clone()).await;
    operator.create_key("new").await.unwrap();
    second.stop().await;
    host.node.stop().await;

    let mut again = NewHost::restore(&newer, combine(&shares), false)
        .await
        .unwrap();
    assert_eq!(again.restored.generation.number(), 3);
    again.node.stop().await;
    cluster.nodes[0].stop().await;
}

// The files are never made again. No request is sent: their authority expires one day.
#[tokio::test(flavor = "multi_thread")]
async fn a_frozen_backup_is_restored_with_its_increment_by_its_frozen_shares() {
    let copy = tempfile::tempdir().unwrap();
    let frozen = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/backups/format-1");
    for file in std::fs::read_dir(frozen).unwrap().flatten() {
        std::fs::copy(file.path(), copy.path().join(file.file_name())).unwrap();
    }
    let shares = std::fs::read_to_string(copy.path().join("shares.txt")).unwrap();
    let shares: Vec<_> = shares.lines().map(|it| it.to_owned().into()).collect();
    let backup = kms_server::backup::Backup::inspect(copy.path()).unwrap();
    assert_eq!(backup.increments.len(), 1);
    assert_eq!(
        backup.verify(&combine(&shares[..2])).unwrap().sample_keys,
        3
    );
    let restored = NewHost::restore(copy.path(), combine(&shares[1..]), false);
    let mut host = restored.await.unwrap();
    assert_eq!((host.restored.keys, host.restored.devices), (4, 1));
    host.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_versions_are_named_as_lost_and_their_numbers_are_not_given_again() {
    let cluster = Cluster::of_one().await;
    let client = cluster.operator();
    let old = secret_under(&client, "key").await;
    client.put_secret("pin", b"1", None).await.unwrap();
    let backup = save(&cluster, "nas").await;
    client.rotate_key("key", None).await.unwrap();
    let mut lost = vec![
        encrypt(&client, "key").await,
        secret_under(&client, "new").await,
    ];
    for first in [10_001, 20_001] {
        let mut host = NewHost::restore(&backup, file_secret(&cluster), false)
            .await
            .unwrap();
        let client = host.operator();
        client.create_key("new").await.unwrap();
        for (key, version) in [("key", first), ("key", first + 1), ("new", 2)] {
            assert_eq!(
                client
                    .rotate_key(key, None)
                    .await
                    .unwrap()
                    .primary_version
                    .0,
                version
            );
        }
        assert_eq!(
            client.put_secret("pin", b"2", None).await.unwrap().version,
            first
        );
        for blob in &lost {
            assert_eq!(opens(&client, blob).await, Err(Reason::KeyNotFound));
        }
        let mut changed = old.clone();
        *changed.last_mut().unwrap() ^= 1;
        assert_eq!(opens(&client, &changed).await, Err(Reason::OpenFailed));
        let newest = encrypt(&client, "key").await;
        for blob in [&old, &newest] {
            assert_eq!(opens(&client, blob).await, Ok(()));
        }
        lost.push(newest);
        host.node.stop().await;
    }
    cluster.stop().await;
}
