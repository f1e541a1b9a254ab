//! Background jobs of every node: try the automatic seals, and look for other generations of the
//! cluster. Neither fault shows in a request until it is too late.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::api::context::NodeContext;
use crate::api::folder_secrets::FolderSecrets;
use crate::api::write_tasks::blocking;
use crate::backup::GenerationSearch;
use crate::limits::{SELF_CHECK_INTERVAL, SELF_CHECK_REMOTE_INTERVAL};
use crate::node::periodic::pause;
use crate::node::stores::check_audit_log;
use crate::seal::{SealError, TokenError};
use crate::state::{Index, SealKind};

/// Checks the data folder and tries the seals, at intervals and after each change of the seals,
/// until the node drains.
pub(super) async fn seal_loop(node: &Arc<NodeContext>) {
    let interval = interval(node.keys.seals.pkcs11.is_some());
    let mut tried = Vec::new();
    let mut tried_at = None::<Instant>;
    while pause(node, STATE_POLL_INTERVAL).await {
        let ring = node.replica.read(Index::key_ring);
        let mut seals = ring.map(|ring| ring.seal_kinds()).unwrap_or_default();
        seals.retain(|(_, kind)| !matches!(kind, SealKind::Shares { .. }));
        let is_current = seals == tried && tried_at.is_some_and(|at| at.elapsed() < interval);
        // A sealed node tries them anyway, and needs every answer of its token for that.
        if is_current || node.crypto.is_sealed() {
            continue;
        }
        let dir = node.checks.data_dir.clone();
        let settings = node.keys.seals.clone();
        let found = blocking(move || FolderSecrets::find(&dir, &settings)).await;
        node.checks.record_folder(found);
        let mut trials = Vec::new();
        for seal in &seals {
            trials.push((seal.0.clone(), opens(node, seal).await));
        }
        node.checks.record_seals(trials);
        (tried, tried_at) = (seals, Some(sys::clock::monotonic()));
    }
}

/// Waits for a slow token in short steps, so that it cannot delay the node's stop.
async fn opens(node: &NodeContext, seal: &(String, SealKind)) -> bool {
    for _ in 0..TOKEN_STEPS_MAX {
        let settings = node.keys.seals.with_timeout(TOKEN_STEP);
        let (name, kind) = seal.clone();
        let result = blocking(move || settings.secret(&name, &kind).map(drop)).await;
        if !matches!(result, Err(SealError::Token(TokenError::Timeout(_)))) {
            return result.is_ok();
        }
    }
    false
}

/// Checks that the audit log is the known one, until the node drains.
pub(super) async fn audit_log_loop(node: &Arc<NodeContext>) {
    let mut next = Duration::ZERO;
    while pause(node, next).await {
        let own = Arc::clone(node);
        blocking(move || check_audit_log(&own)).await;
        next = SELF_CHECK_INTERVAL;
    }
}

/// Searches the backups until the node drains.
pub(super) async fn generation_loop(node: &Arc<NodeContext>) {
    let interval = interval(node.backups.has_store());
    let mut search = GenerationSearch::new(node.cluster_id.to_string(), sys::clock::wall_ms());
    let mut next = Duration::ZERO;
    while pause(node, next).await {
        // A node that has just joined does not know its generation yet.
        if node.replica.read(|index| index.cluster().is_none()) {
            next = STATE_POLL_INTERVAL;
            continue;
        }
        let own = Arc::clone(node);
        search = blocking(move || {
            search_backups(&own, &mut search);
            search
        })
        .await;
        next = interval;
    }
}

/// Blocking.
fn search_backups(node: &NodeContext, search: &mut GenerationSearch) {
    let own = node.generation();
    let saved: Vec<_> = node.replica.read(|index| {
        let by_hand = index.backups().filter(|backup| backup.name.is_none());
        by_hand
            .filter_map(|backup| path_of(&backup.location))
            .collect()
    });
    if let Some(other) = saved.iter().find_map(|backup| search.beside(backup, own)) {
        return node.checks.record_backups(Some(other));
    }
    let target = node.backups.open_target();
    match target.and_then(|target| search.in_target(&target, own, sys::clock::wall_ms())) {
        Ok(other) => node.checks.record_backups(other),
        Err(_) if node.backups.schedule.is_none() => node.checks.forget_backups(),
        // The job that writes backups reports that. What was found before still holds.
        Err(_) => {}
    }
}

/// The location of a backup that was saved by hand is `HOST:/PATH` or `/PATH`.
fn path_of(location: &str) -> Option<PathBuf> {
    location.find('/').map(|at| PathBuf::from(&location[at..]))
}

fn interval(is_remote: bool) -> Duration {
    if is_remote {
        SELF_CHECK_REMOTE_INTERVAL
    } else {
        SELF_CHECK_INTERVAL
    }
}

const STATE_POLL_INTERVAL: Duration = Duration::from_millis(250);
const TOKEN_STEP: Duration = Duration::from_secs(1);
const TOKEN_STEPS_MAX: usize = 30;
