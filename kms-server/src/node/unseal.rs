//! A background job of every node: opens the key ring, again after each change of it, and erases
//! the terms that were retired.
//!
//! A node that cannot open the ring is sealed: it votes, appends and applies, and serves only its
//! status.

use std::sync::Arc;
use std::time::Duration;

use sys::terminal::chain;

use crate::api::context::NodeContext;
use crate::api::unseal::refresh;
use crate::api::write_tasks::blocking;
use crate::node::periodic::pause;

/// Follows the state's key ring until the node drains.
pub(super) async fn unseal_loop(node: &Arc<NodeContext>) {
    let mut is_reported_unsealed = false;
    let mut is_reported_sealed = false;
    let mut interval = Duration::ZERO;
    while pause(node, interval).await {
        interval = INTERVAL;
        match refresh(node).await {
            Ok(()) if is_reported_unsealed || node.crypto.is_sealed() => {}
            Ok(()) => {
                tracing::info!("the node is unsealed");
                if is_reported_sealed {
                    notify_supervisor("unsealed");
                }
                (is_reported_unsealed, is_reported_sealed) = (true, false);
            }
            Err(why) => {
                if !is_reported_sealed {
                    let why = chain(&why);
                    tracing::error!(error = %why, "the node remains sealed; it serves only its status");
                    notify_supervisor(&format!("sealed, and serves only its status: {why}"));
                }
                (is_reported_unsealed, is_reported_sealed) = (false, true);
                if node.keys.seals.pkcs11.is_some() {
                    interval = TOKEN_INTERVAL;
                }
            }
        }
        if node.check_manual_seal().is_err() {
            node.crypto.clear_cache();
        }
    }
}

/// Erases retired terms until the node drains. A sealed node does that, too.
pub(super) async fn erase_loop(node: &Arc<NodeContext>) {
    let mut checked_below = 0;
    let mut interval = INTERVAL;
    while pause(node, interval).await {
        let ring = node.replica.read(|index| {
            let is_changed = index.key_ring_revision() > 0;
            is_changed.then(|| index.key_ring()).flatten()
        });
        let Some(ring) = ring.filter(|ring| ring.oldest_term > checked_below) else {
            continue;
        };
        match erase(node, ring.oldest_term, ring.erased_below < ring.oldest_term).await {
            Ok(()) => (checked_below, interval) = (ring.oldest_term, INTERVAL),
            Err(error) => {
                tracing::warn!(%error, "retired terms are not erased yet");
                interval = ERASE_RETRY;
            }
        }
    }
}

/// The log comes first: a restart must not pass through a state that needs an erased key.
async fn erase(node: &NodeContext, below: u32, is_awaited: bool) -> std::io::Result<()> {
    let keys = node.keys.erase_keys.clone();
    let (terms, erased_below) = blocking(move || (keys.terms(), keys.erased_below())).await;
    let has_former = terms?.iter().any(|term| *term < below);
    if !has_former && (!is_awaited || erased_below >= below) {
        return Ok(());
    }
    if !node.replica.purge_log().await {
        return Err(std::io::Error::other("the log could not be purged"));
    }
    // Not while the ring is opened for an earlier state, which would fetch those keys again.
    let _opened = node.keys.opened.lock().await;
    let keys = node.keys.erase_keys.clone();
    blocking(move || keys.erase_below(below)).await?;
    tracing::info!(
        below,
        "the log is purged, and the erase keys of retired terms are overwritten"
    );
    Ok(())
}

/// Reports a status to the supervisor, whose users may not read the node's log.
fn notify_supervisor(line: &str) {
    if let Err(error) = sys::notify::status(line) {
        tracing::warn!(%error, "the supervisor could not be notified: {line}");
    }
}

const INTERVAL: Duration = Duration::from_millis(100);
/// Between two attempts that may log in to a token.
const TOKEN_INTERVAL: Duration = Duration::from_secs(1);
const ERASE_RETRY: Duration = Duration::from_secs(5);
