//! Audit records of data keys, which a leader writes during the read barrier.

use std::time::Duration;

use common::reason::Reason;
use envelope::context::EncryptionContext;
use kms_client::Client;
use kms_client::model::DataKeyKind;
use net::identity::Role;

use crate::audit::records;
use crate::harness::{Cluster, eventually};

/// Returns the version that has wrapped them.
async fn data_keys(client: &Client, count: u32) -> Result<u32, Reason> {
    let context = EncryptionContext::new();
    let made = client.generate_data_keys("billing", &context, DataKeyKind::Stream, count);
    let made = made.await.map_err(|error| error.reason())?;
    Ok(made.key_version.0)
}

fn outcomes(cluster: &Cluster) -> Vec<String> {
    let records = records(cluster, "GenerateDataKey").into_iter();
    records
        .map(|record| record["outcome"].as_str().unwrap().to_owned())
        .collect()
}

// Mutations: the record is written again behind the barrier; a refusal is expected to be allowed.
#[tokio::test(flavor = "multi_thread")]
async fn each_answer_and_each_refusal_has_one_record() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    let other = cluster.enlist(Role::App, "other").await;
    operator.create_key("billing").await.unwrap();
    for _ in 0..3 {
        assert_eq!(data_keys(&operator, 1).await, Ok(1));
    }
    assert_eq!(data_keys(&other, 1).await, Err(Reason::Denied));
    let too_many = data_keys(&operator, 1_001).await;
    assert_eq!(too_many, Err(Reason::InvalidArgument));
    let mut full = EncryptionContext::new();
    (0..64).for_each(|name| full.insert(name.to_string(), "").unwrap());
    let too_large = operator.generate_data_keys("billing", &full, DataKeyKind::Stream, 1);
    assert!(too_large.await.is_err());
    operator.disable_key("billing").await.unwrap();
    assert_eq!(data_keys(&operator, 1).await, Err(Reason::KeyDisabled));
    let expected = [
        "allowed", "allowed", "allowed", "denied", "failed", "failed", "failed",
    ];
    assert_eq!(outcomes(&cluster), expected);
    cluster.stop().await;
}

// Mutation: the early record counts although the barrier has brought another version.
#[tokio::test(flavor = "multi_thread")]
async fn the_last_record_names_the_version_of_the_answer_during_rotations() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    let rotator = cluster.operator();
    operator.create_key("billing").await.unwrap();
    let rotate = async {
        for _ in 0..200 {
            rotator.rotate_key("billing", None).await.unwrap();
        }
    };
    let request = async {
        loop {
            // Each attempt may meet a rotation.
            if let Ok(version) = data_keys(&operator, 1).await {
                let last = records(&cluster, "GenerateDataKey").pop().unwrap();
                assert_eq!(last["outcome"], "allowed");
                assert_eq!(last["key_version"], version);
            }
        }
    };
    tokio::select! {
        () = rotate => {}
        () = request => {}
    }
    cluster.stop().await;
}

/// Runs `test` on three nodes of which only the first still runs; it has passed a read barrier a
/// moment ago. On a slow machine that moment is too long for an early record: then it is repeated.
async fn without_quorum(test: impl AsyncFn(&Cluster, &Client)) {
    for _ in 0..10 {
        let mut cluster = Cluster::electing_three().await;
        cluster.operator().create_key("billing").await.unwrap();
        let first = cluster.operator_at(1);
        cluster.nodes[2].stop().await;
        eventually("two nodes serve", || async {
            data_keys(&first, 1).await.is_ok()
        })
        .await;
        cluster.nodes[1].stop().await;
        test(&cluster, &first).await;
        let all = records(&cluster, "GenerateDataKey");
        cluster.nodes[0].stop().await;
        let is_early = |it: &serde_json::Value| it["count"] == 2 && it["outcome"] == "allowed";
        if all.iter().any(is_early) {
            return;
        }
    }
    panic!("no early record was written");
}

/// Whether no request for two data keys is allowed by its last record.
fn none_is_allowed(cluster: &Cluster) -> bool {
    let all = records(cluster, "GenerateDataKey");
    let is_corrected = |early: &serde_json::Value| {
        let mut same = all
            .iter()
            .filter(|it| it["request_id"] == early["request_id"]);
        early["request_id"].is_string() && same.next_back().unwrap()["outcome"] == "failed"
    };
    let mut of_two = all.iter().filter(|it| it["count"] == 2);
    of_two.all(|it| it["outcome"] != "allowed" || is_corrected(it))
}

// Mutation: the early record releases the data key without the barrier.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_has_just_lost_its_quorum_releases_nothing_and_records_that() {
    without_quorum(async |cluster, first| {
        let refused = data_keys(first, 2).await.unwrap_err();
        let expected = [Reason::NoLeader, Reason::NoQuorum, Reason::Deadline];
        assert!(expected.contains(&refused), "{refused}");
        assert!(none_is_allowed(cluster));
    })
    .await;
}

// Mutation: a request that is dropped during its barrier leaves its early record alone.
#[tokio::test(flavor = "multi_thread")]
async fn the_early_record_of_a_caller_that_gives_up_is_corrected() {
    without_quorum(async |cluster, first| {
        let answer = tokio::time::timeout(Duration::from_millis(300), data_keys(first, 2)).await;
        assert!(!matches!(answer, Ok(Ok(_))));
        eventually("the record is corrected", || async {
            none_is_allowed(cluster)
        })
        .await;
    })
    .await;
}
