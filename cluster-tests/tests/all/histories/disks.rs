//! Disks that fail or are full, and what must hold all the same.

use std::path::Path;
use std::time::Duration;

use cluster_harness::cluster::{Cluster, FaultSupport};
use cluster_harness::process::wait;
use common::reason::Reason;
use futures::future::join_all;
use kms_client::Client;
use kms_client::model::{ContainLevel, ContainOrder, NewDevice};
use tokio::runtime::Runtime;

use crate::histories::directed::cluster;

const DISK_BYTES: u64 = 64 << 20;

// Mutation: a start that relies on what it reads, without writing it again, loses the policy or the
// leader: the kernel had marked the pages clean that it could not write.
#[test]
#[ignore = "ci: real processes"]
fn an_acknowledged_write_outlives_a_failed_sync_and_a_power_cut() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let runtime = Runtime::new().expect("a runtime");
    let equipment = FaultSupport {
        disk_bytes: Some(DISK_BYTES),
        failing_disks: true,
        ..FaultSupport::default()
    };
    let Some(mut cluster) = cluster(&runtime, dir.path(), equipment) else {
        return;
    };
    let leader = cluster.leader();
    let others: Vec<_> = cluster.numbers().filter(|node| *node != leader).collect();
    let &[paused, failing] = others.as_slice() else {
        unreachable!("three nodes");
    };
    // A quorum needs the one whose disk fails.
    cluster.pause(paused);
    cluster.fail_syncs(failing);
    let client = cluster.client(leader, Duration::from_secs(60));
    // More than fits into blocks that the disk has already.
    let text = format!("{POLICY}\n// {}", "x".repeat(30_000));
    let inside = runtime.enter();
    let putting = async move { client.put_policy("kept", &text).await };
    let putting = sys::task::spawn("putting", putting);
    drop(inside);
    wait::until("the log to fail", || {
        cluster.has_ended(failing).then_some(())
    });
    cluster.stop_failing_syncs(failing);
    cluster.kill(failing);
    cluster.restart(failing);
    let put = runtime.block_on(putting).expect("no panic");
    put.expect("two of three nodes have it");

    cluster.cut_power(&[leader, paused, failing]);
    // One of three nodes may be lost.
    cluster.restart(paused);
    cluster.restart(failing);
    let left = cluster.client(failing, Duration::from_secs(60));
    let stored = runtime.block_on(left.describe_policy("kept"));
    stored.expect("what was acknowledged");
}

const POLICY: &str =
    "@id(\"kept\")\npermit (principal, action == Ward::Action::\"Encrypt\", resource);";

/// A cluster whose nodes have all reserved space for urgent writes, and its device `mon-1`.
fn with_reserves(runtime: &Runtime, root: &Path) -> Option<(Cluster, Client)> {
    let equipment = FaultSupport {
        disk_bytes: Some(DISK_BYTES),
        ..FaultSupport::default()
    };
    let cluster = cluster(runtime, root, equipment)?;
    wait_for_reserves(&cluster);
    let client = cluster.client_as(&cluster.tool.operator, None, Duration::from_secs(30));
    let device = NewDevice {
        id: "mon-1".to_owned(),
        ..NewDevice::default()
    };
    let enrolled = runtime.block_on(client.enroll_device(&device));
    enrolled.expect("a new device");
    Some((cluster, client))
}

fn has_reserve(cluster: &Cluster, node: usize) -> bool {
    cluster.home(node).join("log/reserve").exists()
}

fn wait_for_reserves(cluster: &Cluster) {
    wait::until("space for urgent writes", || {
        let mut nodes = cluster.numbers();
        nodes.all(|node| has_reserve(cluster, node)).then_some(())
    });
}

// Mutation: without the reserve the log waits for space, and the order with it.
#[test]
#[ignore = "ci: real processes"]
fn a_device_is_contained_while_every_disk_is_full() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let runtime = Runtime::new().expect("a runtime");
    let Some((cluster, client)) = with_reserves(&runtime, dir.path()) else {
        return;
    };
    runtime.block_on(async {
        cluster.numbers().for_each(|node| cluster.fill_disk(node));
        let refused = client.create_key("meanwhile").await;
        assert_eq!(
            refused.expect_err("the disks are full").reason(),
            Reason::StorageFull
        );
        // Orders as large as they can be, until the log has used up what it had reserved itself.
        let services = (0..32).map(|number| format!("{number:0>128}"));
        let order = ContainOrder {
            services: services.collect(),
            ..ContainOrder::of(ContainLevel::Restrict)
        };
        let mut orders = 0;
        while cluster.numbers().any(|node| has_reserve(&cluster, node)) {
            let contained = client.contain_device("mon-1", &order).await;
            contained.expect("an order finds space");
            orders += 1;
            assert!(orders < ORDERS_MAX, "the reserve is never used");
        }
        let isolate = ContainOrder::of(ContainLevel::Isolate);
        let contained = client.contain_device("mon-1", &isolate).await;
        assert!(contained.expect("an order finds space").pending.is_empty());
    });
    cluster.numbers().for_each(|node| cluster.empty_disk(node));
    wait_for_reserves(&cluster);
    let created = runtime.block_on(client.create_key("afterwards"));
    created.expect("there is space");
    cluster.stop();
}

// Mutation: a leader that checks only its own disk continues to append, and its followers must
// write all that before the order, into the space that is reserved for orders.
#[test]
#[ignore = "ci: real processes"]
fn a_device_is_contained_while_two_of_three_disks_are_full() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let runtime = Runtime::new().expect("a runtime");
    let Some((cluster, client)) = with_reserves(&runtime, dir.path()) else {
        return;
    };
    let put = async |number: usize| {
        // All policies together have at most 128 KiB.
        let id = format!("large-{}", number % 3);
        let text = POLICY.replace("kept", &id) + "\n// " + &"x".repeat(30_000);
        let put = client.put_policy(&id, &text).await;
        put.err().map(|error| error.reason())
    };
    let put_all = || runtime.block_on(join_all((0..WRITERS).map(put)));
    // While there is space, no write is refused for lack of it, however many there are at once.
    for refused in put_all() {
        assert_ne!(refused, Some(Reason::StorageFull));
    }
    let leader = cluster.leader();
    let followers = || cluster.numbers().filter(|node| *node != leader);
    followers().for_each(|node| cluster.fill_disk(node));
    // The leader learns of it from the followers' next answers. Small writes find out when: they
    // leave what the logs have allocated ahead, so no large one may be taken into that.
    let mut keys = (0..).map(|number| format!("small-{number}"));
    wait::until("the leader to know that the disks are full", || {
        let created = runtime.block_on(client.create_key(&keys.next()?));
        (created.err()?.reason() == Reason::StorageFull).then_some(())
    });
    for refused in put_all() {
        assert_ne!(refused, None, "the disks are full");
    }
    assert_eq!(runtime.block_on(put(0)), Some(Reason::StorageFull));
    // Whoever was away for a day has to renew first.
    let renewed = runtime.block_on(client.renew_certificate());
    renewed.expect("a certificate finds space");
    let order = ContainOrder::of(ContainLevel::Isolate);
    let contained = runtime.block_on(client.contain_device("mon-1", &order));
    assert!(contained.expect("an order finds space").pending.is_empty());
    followers().for_each(|node| cluster.empty_disk(node));
    wait::until("writes to be taken again", || {
        runtime.block_on(client.create_key("afterwards")).ok()
    });
    cluster.stop();
}

const WRITERS: usize = 64;

/// Their bytes are several times what the log reserves ahead.
const ORDERS_MAX: usize = 3_000;
