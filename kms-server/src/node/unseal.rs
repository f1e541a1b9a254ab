//! Unseals the node, once it has the cluster's state and the seal's secret.
//!
//! Without either the node is sealed: it votes, appends and applies, and serves only its status.

use std::path::Path;
use std::time::Duration;

use sys::talk::chain;

use crate::api::context::NodeContext;
use crate::seal;
use crate::seal::{FileSeal, SealId, SealWrap};

/// Tries until the crypto engine is unsealed, or the node drains.
pub(super) async fn unseal(node: &NodeContext, seal_file: &Path) {
    let mut complained = false;
    let mut tick = tokio::time::interval(INTERVAL);
    while node.crypto.is_sealed() {
        tokio::select! {
            () = node.draining.cancelled() => return,
            _ = tick.tick() => {}
        }
        if let Err(why) = attempt(node, seal_file).await
            && !complained
        {
            complained = true;
            tracing::error!(error = %why, "the node remains sealed; it serves only its status");
            notify_supervisor(&format!(
                "sealed, and serves only its status: {}",
                chain(&*why)
            ));
        }
    }
    tracing::info!("the node is unsealed");
    if complained {
        notify_supervisor("unsealed");
    }
}

/// Reports a status to the supervisor, whose users may not read the node's log.
fn notify_supervisor(line: &str) {
    if let Err(error) = sys::notify::status(line) {
        tracing::warn!(%error, "the supervisor could not be notified: {line}");
    }
}

/// Tries once, if the crypto engine is still sealed; [`unseal`] reports failures.
pub(super) async fn once(node: &NodeContext, seal_file: &Path) {
    if node.crypto.is_sealed()
        && let Err(why) = attempt(node, seal_file).await
    {
        tracing::debug!(error = %why, "not unsealed at the start");
    }
}

/// One attempt; it succeeds if there is no state yet.
async fn attempt(node: &NodeContext, seal_file: &Path) -> Result<(), Failure> {
    let stored = node.replica.read(|index| {
        let cluster = index.cluster()?;
        Some((cluster.seal_wraps.clone(), cluster.key_ring.clone()))
    });
    let Some((wraps, ring)) = stored else {
        return Ok(());
    };
    let wraps: Vec<_> = wraps.into_iter().filter_map(read_wrap).collect();
    let (seal_file, cluster_id) = (seal_file.to_owned(), node.cluster_id);
    // The seal's secret is a file, so it is read off the runtime.
    let unsealing = tokio::task::spawn_blocking(move || {
        let seal = FileSeal::open(&seal_file)?;
        Ok::<_, Failure>(seal::unseal(&[&seal], cluster_id, &wraps, &ring)?)
    });
    node.crypto.unseal(unsealing.await??);
    node.replica.set_sealed(false);
    Ok(())
}

/// A wrap from the state, for the seals; one of an unknown form belongs to another seal.
fn read_wrap(stored: crate::state::SealWrap) -> Option<SealWrap> {
    let (kind, instance) = stored.seal.split_once(':')?;
    Some(SealWrap {
        seal: SealId::new(kind, instance),
        record: stored.record,
    })
}

type Failure = Box<dyn std::error::Error + Send + Sync>;

const INTERVAL: Duration = Duration::from_millis(100);
