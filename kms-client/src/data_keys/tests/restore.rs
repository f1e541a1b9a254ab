//! The cache after a restore of the cluster, which has lost the newest version of the key.

use super::*;

fn restore(script: &Script) {
    script.version.store(1, Ordering::SeqCst);
    script.generation.store(2, Ordering::SeqCst);
}

#[tokio::test]
async fn no_lease_of_a_former_generation_is_used_even_before_the_resync() {
    let (script, cache) = cache(script(WIDE));
    script.version.store(5, Ordering::SeqCst);
    cache.get(&what(), 1).await.unwrap();
    restore(&script);
    assert!(cache.try_get(&what(), 1).is_none());
    let lease = cache.get(&what(), 1).await.unwrap();
    assert_eq!(lease.key_version(), KeyVersion(1));
}

#[tokio::test]
async fn dropped_leases_are_fetched_again_without_a_caller() {
    let (script, cache) = cache(script(WIDE));
    cache.get(&what(), 1).await.unwrap();
    restore(&script);
    cache.apply(&event(WatchEventKind::Resync));
    until("it is fetched", || {
        script.fetched.load(Ordering::SeqCst) == 2
    })
    .await;
}

#[tokio::test]
async fn a_fetch_that_began_in_a_former_generation_is_repeated() {
    let gate = Some((Notify::new(), Notify::new()));
    let (script, cache) = cache(Script {
        gate,
        ..script(WIDE)
    });
    script.version.store(5, Ordering::SeqCst);
    let (arrived, go) = script.gate.as_ref().unwrap();
    assert!(cache.try_get(&what(), 1).is_none());
    arrived.notified().await;
    restore(&script);
    go.notify_one();
    timeout(Duration::from_secs(10), arrived.notified())
        .await
        .unwrap();
    go.notify_one();
    let lease = cache.get(&what(), 1).await.unwrap();
    assert_eq!(lease.key_version(), KeyVersion(1));
}
