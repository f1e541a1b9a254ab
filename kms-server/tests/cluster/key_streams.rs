//! Uses of keys on one stream.

use common::error::Error;
use common::reason::Reason;
use envelope::context::EncryptionContext;
use kms_client::model::{BatchResult, DataKeyKind};
use kms_client::{Batch, Client, KeyStream};
use net::identity::Role;

use crate::harness::Cluster;

fn reason<T>(answer: &Result<T, Error>) -> Option<Reason> {
    answer.as_ref().err().map(Error::reason)
}

fn decryptions(blobs: &[&[u8]]) -> Batch {
    let mut batch = Batch::new();
    let none = EncryptionContext::new();
    blobs.iter().for_each(|blob| batch.decrypt(blob, &none));
    batch
}

async fn opened(stream: &KeyStream, blobs: &[&[u8]]) -> Vec<Result<BatchResult, Error>> {
    stream.batch(decryptions(blobs)).await.unwrap()
}

// Mutation: without the number in the answer, or when answers go to who asked first.
#[tokio::test(flavor = "multi_thread")]
async fn each_use_is_answered_by_itself() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    operator.create_key("lab").await.unwrap();
    operator.create_key("gone").await.unwrap();
    let none = EncryptionContext::new();
    let mut blobs = Vec::new();
    for number in 0..300_u32 {
        let number = number.to_be_bytes();
        let sealed = operator.encrypt("lab", &number, &none).await;
        blobs.push(sealed.unwrap().blob);
    }
    let unusable = operator.encrypt("gone", b"x", &none).await.unwrap().blob;
    operator.disable_key("gone").await.unwrap();

    let stream = operator.key_stream();
    let halves = [0..150_usize, 150..300].map(|range| {
        let stream = stream.clone();
        let blobs = &blobs;
        let unusable = &unusable;
        async move {
            let mut inputs: Vec<&[u8]> = blobs[range.clone()].iter().map(|it| &**it).collect();
            inputs.insert(7, unusable);
            let mut answers = opened(&stream, &inputs).await;
            assert_eq!(reason(&answers.remove(7)), Some(Reason::KeyDisabled));
            for (number, answer) in range.zip(answers) {
                let Ok(BatchResult::Decrypted(opened)) = answer else {
                    panic!("{number} is not decrypted");
                };
                let expected = u32::try_from(number).unwrap().to_be_bytes();
                assert_eq!(opened.plaintext.expose(), expected);
            }
        }
    });
    futures::future::join_all(halves).await;
    let made = stream.generate_data_keys("lab", &none, DataKeyKind::Object, 3);
    assert_eq!(made.await.unwrap().keys.len(), 3);
    cluster.stop().await;
}

// Mutation: without the last look in `done`, or when the policies are asked once a stream.
#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_permission_applies_to_the_next_use_on_an_open_stream() {
    let cluster = Cluster::of_three().await;
    let operator = cluster.operator();
    operator.create_key("app/lab/own").await.unwrap();
    let none = EncryptionContext::new();
    let lab = cluster.enlist(Role::App, "lab").await;
    let sealed = lab.encrypt("app/lab/own", b"x", &none).await.unwrap().blob;
    let stream = lab.key_stream();
    assert!(opened(&stream, &[&sealed]).await[0].is_ok());

    operator.disable_key("app/lab/own").await.unwrap();
    let refused = &opened(&stream, &[&sealed]).await[0];
    assert_eq!(reason(refused), Some(Reason::KeyDisabled));
    operator.enable_key("app/lab/own").await.unwrap();
    assert!(opened(&stream, &[&sealed]).await[0].is_ok());

    let forbid = r#"@id("x") forbid (principal is Ward::App, action, resource is Ward::Key);"#;
    operator.put_policy("x", forbid).await.unwrap();
    let refused = &opened(&stream, &[&sealed]).await[0];
    assert_eq!(reason(refused), Some(Reason::Denied));
    operator.delete_policy("x").await.unwrap();
    assert!(opened(&stream, &[&sealed]).await[0].is_ok());

    // Who joins again has another key: the former one's stream ends.
    let again = cluster.enlist_again(Role::App, "lab").await;
    let mut refused = stream.batch(decryptions(&[&sealed])).await;
    // A follower may learn of the new key only at this use's barrier. It then refuses the use, and
    // ends the stream at the next.
    if let Ok(uses) = &refused {
        assert_eq!(reason(&uses[0]), Some(Reason::Denied));
        refused = stream.batch(decryptions(&[&sealed])).await;
    }
    assert_eq!(reason(&refused), Some(Reason::Denied));
    assert!(opened(&again.key_stream(), &[&sealed]).await[0].is_ok());
    cluster.stop().await;
}

// Mutation: no new stream is opened when the former one has ended.
#[tokio::test(flavor = "multi_thread")]
async fn a_stream_whose_node_stops_continues_at_another() {
    let mut cluster = Cluster::of_three().await;
    let operator = cluster.operator();
    operator.create_key("lab").await.unwrap();
    let none = EncryptionContext::new();
    let sealed = operator.encrypt("lab", b"x", &none).await.unwrap().blob;
    let stream = operator.key_stream();
    // Whichever node has the stream, it is stopped while uses continue.
    for node in 0..3 {
        let (done, load_task) = {
            let (done, is_done) = tokio::sync::watch::channel(false);
            let stream = stream.clone();
            let sealed = sealed.clone();
            let load_task = sys::task::spawn("uses", async move {
                while !*is_done.borrow() {
                    assert!(opened(&stream, &[&sealed]).await[0].is_ok());
                }
            });
            (done, load_task)
        };
        assert!(opened(&stream, &[&sealed]).await[0].is_ok());
        cluster.nodes[node].stop().await;
        assert!(opened(&stream, &[&sealed]).await[0].is_ok());
        done.send(true).unwrap();
        load_task.await.unwrap();
        cluster.start_node(node).await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_batch_asks_for_nothing() {
    let cluster = Cluster::of_one().await;
    let refused = cluster.operator().key_stream().batch(Batch::new()).await;
    assert_eq!(refused.err().unwrap().reason(), Reason::InvalidArgument);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sealing_by_hand_applies_to_the_next_use_on_an_open_stream() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    let none = EncryptionContext::new();
    operator.create_key("key").await.unwrap();
    let blob = operator.encrypt("key", b"x", &none).await.unwrap().blob;

    // A client retries until its deadline while nodes are sealed, and the harness sets a long one.
    let builder = Client::builder().dir(cluster.dir.path().join("operator"));
    let stream = builder.open().unwrap().key_stream();
    assert!(opened(&stream, &[&blob]).await[0].is_ok());

    operator.seal_cluster().await.unwrap();
    let mut batch = Batch::new();
    batch.decrypt(&blob, &none);
    let answer = stream.batch(batch).await.and_then(|mut all| all.remove(0));
    assert_eq!(reason(&answer), Some(Reason::Sealed));
    cluster.stop().await;
}
