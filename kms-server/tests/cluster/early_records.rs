//! Audit records of data keys, which a leader writes during the read barrier.

use common::identity::Role;
use common::reason::Reason;
use envelope::context::EncryptionContext;
use kms_client::Client;
use kms_client::model::DataKeyKind;

use crate::audit::records;
use crate::harness::Cluster;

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
    let (operator, stranger) = (cluster.operator(), cluster.enlist(Role::App, "other").await);
    operator.create_key("billing").await.unwrap();
    for _ in 0..3 {
        assert_eq!(data_keys(&operator, 1).await, Ok(1));
    }
    assert_eq!(data_keys(&stranger, 1).await, Err(Reason::Denied));
    let too_many = data_keys(&operator, 1_001).await;
    assert_eq!(too_many, Err(Reason::InvalidArgument));
    operator.disable_key("billing").await.unwrap();
    assert_eq!(data_keys(&operator, 1).await, Err(Reason::KeyDisabled));
    let expected = [
        "allowed", "allowed", "allowed", "denied", "failed", "failed",
    ];
    assert_eq!(outcomes(&cluster), expected);
    cluster.stop().await;
}

// Mutation: the early record counts although the barrier has brought another version.
#[tokio::test(flavor = "multi_thread")]
async fn the_last_record_names_the_version_of_the_answer_during_rotations() {
    let cluster = Cluster::of_one().await;
    let (operator, rotator) = (cluster.operator(), cluster.operator());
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

// Mutation: the early record releases the data key without the barrier.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_has_just_lost_its_quorum_releases_nothing_and_records_that() {
    let mut cluster = Cluster::of_three().await;
    cluster.operator().create_key("billing").await.unwrap();
    let first = cluster.operator_at(1);
    cluster.nodes[2].stop().await;
    crate::harness::eventually("two nodes serve", || async {
        data_keys(&first, 1).await.is_ok()
    })
    .await;
    cluster.nodes[1].stop().await;
    let refused = data_keys(&first, 1).await.unwrap_err();
    let expected = [Reason::NoLeader, Reason::NoQuorum, Reason::Deadline];
    assert!(expected.contains(&refused), "{refused}");
    assert_eq!(outcomes(&cluster).pop().unwrap(), "failed");
    cluster.nodes[0].stop().await;
}
