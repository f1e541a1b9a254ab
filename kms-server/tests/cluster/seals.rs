//! Seals that are added, proved, replaced and removed; rotations; sealing by hand.

use std::path::Path;

use common::reason::Reason;
use kms_client::model::{NewDevice, NewSeal, RotationStage};
use kms_server::Config;
use kms_server::node::submit_share;
use kms_server::seal::{FileSeal, Share};
use net::identity::Role;

use crate::harness::{Cluster, RunningNode, eventually, seal};
use crate::recovery::*;

fn erase_keys(node: &RunningNode) -> Vec<String> {
    let entries = std::fs::read_dir(node.file.data_dir.join("erase-keys")).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names
        .filter(|name| Path::new(name).extension().is_some_and(|it| it == "key"))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_share_set_counts_only_after_every_share_was_typed_back() {
    let cluster = Cluster::of_one().await;
    let client = cluster.operator();
    let new = || NewSeal::Shares {
        threshold: 2,
        count: 3,
    };
    let former = client.add_seal(new()).await.unwrap();
    let pending = client.add_seal(new()).await.unwrap();
    let (name, [a, b, _]) = (&pending.seal.name, &pending.shares[..]) else {
        panic!("three shares");
    };
    let doubled = [a.clone(), b.clone(), b.clone()];
    for shares in [&[][..], &pending.shares[..2], &doubled, &former.shares] {
        assert_eq!(
            reason(client.prove_seal(name, shares).await),
            Some(Reason::InvalidArgument)
        );
    }
    let seals = client.list_seals().await.unwrap().seals;
    assert_eq!(
        seals.iter().map(|it| it.pending).collect::<Vec<_>>(),
        [false, true]
    );
    let last = client.remove_seal(&seals[0].name, true).await;
    assert_eq!(reason(last), Some(Reason::InvalidArgument));

    assert!(
        !client
            .prove_seal(name, &pending.shares)
            .await
            .unwrap()
            .seal
            .pending
    );
    client.prove_seal(name, &pending.shares[1..]).await.unwrap();
    let unattended = client.remove_seal(&seals[0].name, false).await;
    assert_eq!(reason(unattended), Some(Reason::Conflict));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_rewraps_every_record_while_writes_continue_and_waits_for_an_absent_node() {
    let mut cluster = Cluster::electing_three().await;
    let client = cluster.operator();
    let mut blobs = vec![secret_under(&client, "before").await];
    let device = NewDevice {
        id: "mon-1".into(),
        ..NewDevice::default()
    };
    client.enroll_device(&device).await.unwrap();
    client
        .put_policy(
            "none",
            "@id(\"n\") forbid(principal == Ward::App::\"x\", action, resource);",
        )
        .await
        .unwrap();
    cluster.nodes[2].stop().await;
    client.rotate_root().await.unwrap();
    loop {
        blobs.push(secret_under(&client, &format!("during-{}", blobs.len())).await);
        let ring = client.list_seals().await.unwrap().key_ring;
        assert!(ring.stage.is_some() && blobs.len() < 1_000, "{ring:?}");
        if ring.stage == Some(RotationStage::Erasing) && ring.erasure_pending.len() == 1 {
            break;
        }
    }
    assert_eq!(erase_keys(&cluster.nodes[2]), ["2.key"]);
    cluster.start_node(2).await;
    let ring = rotated(&client).await;
    assert_eq!((ring.root_version, ring.term), (2, 3));
    assert!(ring.rewrapped >= 5, "{ring:?}");

    restart(&mut cluster, |_| {}).await;
    cluster.add_node().await;
    for n in 1..=4 {
        let at = cluster.operator_at(n);
        eventually("it serves", || async {
            at.describe_device("mon-1").await.is_ok()
        })
        .await;
        for blob in &blobs {
            assert_eq!(opens(&at, blob).await, Ok(()));
        }
    }
    for node in &cluster.nodes {
        assert_eq!(erase_keys(node), ["3.key"]);
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shares_entered_at_different_nodes_unseal_all_and_a_replaced_set_does_not() {
    let mut cluster = Cluster::electing_three().await;
    let client = cluster.operator();
    let blob = secret_under(&client, "key").await;
    let former = add_shares(&client, false).await;
    client
        .remove_seal(&file_secret(&cluster).name(), true)
        .await
        .unwrap();
    // No node has a seal now: each must get the new roots from the leader.
    let shares = add_shares(&client, true).await;
    assert_eq!(rotated(&client).await.root_version, 3);
    for n in 1..=3 {
        assert_eq!(opens(&cluster.operator_at(n), &blob).await, Ok(()));
    }

    restart(&mut cluster, |_| {}).await;
    let hints = client.cluster_report().await.unwrap().seal_hints;
    assert!(
        hints.len() == 3 && hints.values().all(|it| it.contains("needs 2 people")),
        "{hints:?}"
    );
    let enter = async |at: usize, text: &str| {
        let config = Config::from_file(cluster.nodes[at].file.clone()).unwrap();
        submit_share(&config, &Share::parse(text).unwrap(), None).await
    };
    let refused = enter(1, &former[0]).await.unwrap_err();
    assert!(
        refused.to_string().contains("older or newer set"),
        "{refused}"
    );
    assert_eq!(enter(1, &shares[2]).await.unwrap().received, 1);
    assert!(enter(2, &shares[2]).await.is_err());
    assert_eq!(
        opens(&cluster.operator_at(1), &blob).await,
        Err(Reason::Sealed)
    );
    assert_eq!(enter(2, &shares[0]).await.unwrap().unsealed, [1, 2, 3]);
    for n in 1..=3 {
        let at = cluster.operator_at(n);
        eventually("it serves", || async { opens(&at, &blob).await.is_ok() }).await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_seal_is_replaced_only_when_every_node_has_the_new_file() {
    let mut cluster = Cluster::electing_three().await;
    let shared = seal(cluster.dir.path());
    let own = |file: &kms_server::config::ConfigFile| file.data_dir.join("root");
    restart(&mut cluster, |file| {
        std::fs::copy(&shared, own(file)).unwrap();
        file.seal.file.as_mut().unwrap().path = own(file);
    })
    .await;
    let client = cluster.operator();
    let blob = secret_under(&client, "key").await;
    assert_eq!(
        reason(client.replace_seal(NewSeal::File).await),
        Some(Reason::IdExists)
    );
    let new = cluster.dir.path().join("new");
    FileSeal::create(&new).unwrap();
    let leader = usize::try_from(client.cluster_status().await.unwrap().leader.unwrap().0).unwrap();
    let copy =
        |node: &RunningNode| std::fs::copy(&new, own(&node.file).with_extension("new")).unwrap();
    copy(&cluster.nodes[leader - 1]);
    let name = client.replace_seal(NewSeal::File).await.unwrap().seal.name;
    assert_eq!(
        reason(client.prove_seal(&name, &[]).await),
        Some(Reason::Conflict)
    );
    assert_eq!(cluster.nodes.iter().map(copy).sum::<u64>(), 96);
    assert_eq!(
        client.prove_seal(&name, &[]).await.unwrap().removed,
        [file_secret(&cluster).name()]
    );
    rotated(&client).await;
    restart(&mut cluster, |file| {
        std::fs::rename(own(file).with_extension("new"), own(file)).unwrap()
    })
    .await;
    assert_eq!(opens(&client, &blob).await, Ok(()));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_or_damaged_erase_key_is_fetched_from_a_member() {
    let mut cluster = Cluster::electing_three().await;
    let blob = secret_under(&cluster.operator(), "key").await;
    let path = |n: usize| cluster.nodes[n].file.data_dir.join("erase-keys/2.key");
    let paths = [path(1), path(2)];
    let mut record = std::fs::read(path(0)).unwrap();
    let whole = record.clone();
    *record.last_mut().unwrap() ^= 1;
    std::fs::remove_file(&paths[0]).unwrap();
    std::fs::write(&paths[1], record).unwrap();
    restart(&mut cluster, |_| {}).await;
    for (n, path) in (2..).zip(paths) {
        let at = cluster.operator_at(n);
        eventually("it serves", || async { opens(&at, &blob).await.is_ok() }).await;
        assert_eq!(std::fs::read(path).unwrap(), whole);
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_node_uses_a_key_after_sealing_by_hand_until_it_is_undone() {
    let mut cluster = Cluster::electing_three().await;
    let client = cluster.operator();
    let blob = secret_under(&client, "key").await;
    let app = cluster.enlist(Role::App, "lab").await;
    assert_eq!(reason(app.seal_cluster().await), Some(Reason::Denied));
    client.seal_cluster().await.unwrap();
    let at = [1, 2, 3].map(|n| cluster.operator_at(n));
    let refusals = futures::future::join_all(at.iter().map(|it| opens(it, &blob))).await;
    assert_eq!(refusals, [Err(Reason::Sealed); 3]);

    restart(&mut cluster, |_| {}).await;
    assert_eq!(
        client
            .cluster_report()
            .await
            .unwrap()
            .manual_seal
            .unwrap()
            .by,
        "admin"
    );
    client.disable_key("key").await.unwrap();
    assert_eq!(reason(at[0].enable_key("key").await), Some(Reason::Sealed));
    client.unseal_cluster().await.unwrap();
    client.enable_key("key").await.unwrap();
    for at in &at {
        assert_eq!(opens(at, &blob).await, Ok(()));
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replacing_a_seal_needs_the_permission_to_remove_one() {
    let cluster = Cluster::of_one().await;
    let client = cluster.operator();
    let policy =
        r#"@id("keep") forbid (principal, action == Ward::Action::"RemoveSeal", resource);"#;
    client.put_policy("keep", policy).await.unwrap();
    add_shares(&client, false).await;
    let new = NewSeal::Shares {
        threshold: 2,
        count: 2,
    };
    assert_eq!(reason(client.replace_seal(new).await), Some(Reason::Denied));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_ends_although_the_leader_cannot_store_erase_keys() {
    let cluster = Cluster::of_three().await;
    let client = cluster.operator();
    client.create_key("key").await.unwrap();
    let leader = client.cluster_status().await.unwrap().leader.unwrap();
    let node = &cluster.nodes[usize::try_from(leader.0).unwrap() - 1];
    let folder = node.file.data_dir.join("erase-keys");
    let moved = folder.with_extension("moved");
    std::fs::rename(&folder, &moved).unwrap();
    std::fs::write(&folder, b"").unwrap();
    client.rotate_term().await.unwrap();
    eventually("another leader activates a term", || async {
        let seals = client.list_seals().await;
        seals.is_ok_and(|it| it.key_ring.rewrapped > 0)
    })
    .await;
    std::fs::remove_file(&folder).unwrap();
    std::fs::rename(&moved, &folder).unwrap();
    rotated(&client).await;
    cluster.stop().await;
}
