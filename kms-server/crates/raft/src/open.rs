//! Opens what a node has on disk: the log, then the applied state as far as it can be trusted, then
//! Raft.

use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use kms_server_state::{FORMAT_VERSION, Index};
use openraft::{Config, SnapshotPolicy};

use super::limits::{
    ELECTION_TIMEOUT_MAX_MS, ELECTION_TIMEOUT_MIN_MS, HEARTBEAT_INTERVAL_MS, LOG_READ_ENTRIES_MAX,
    LOG_RETAINED_DIVISOR, QUORUM_LOSS_PROBE_MS,
};
use super::{OpenError, ReplicaConfig};
use crate::{
    AppliedPosition, AppliedState, BeforeFirst, EngineError, LogFloor, LogOpened, LogStore,
    SharedState, SnapshotFolder, Store, TornMarker, UnsupportedSnapshot,
};

/// The file in the log's directory that raft-engine locks while it is open.
const LOG_LOCK: &str = "LOCK";

/// How long a replica that was shut down may take to release its log.
const UNLOCK_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct OpenedStorage {
    pub(super) log: LogStore,
    pub(super) core: Arc<AppliedState>,
    pub(super) floor: LogFloor,
    /// The log lost its end: the node does not vote until it has caught up.
    pub(super) tail_dropped: bool,
}

/// Opens log, state and snapshots. Blocking.
pub(super) fn open(config: &ReplicaConfig) -> Result<OpenedStorage, OpenError> {
    let log_dir = config.dir.join("log");
    let log = open_log(config, &log_dir)?;
    let floor = LogFloor::new(&config.dir);
    check_whole(config, &log, &floor)?;

    let snapshots = config.dir.join("snapshots");
    let (folder, snapshot) =
        SnapshotFolder::open(&snapshots).map_err(|error| newer_or_damaged(&snapshots, error))?;
    let (snapshot, mut index) = snapshot.unwrap_or_default();
    let store = open_state(&config.dir, &folder, (&snapshot, &mut index), &log)?;
    let cell = SharedState::new(index, store.applied());
    Ok(OpenedStorage {
        core: Arc::new(AppliedState::new(store, cell, folder).knowing(config.format_known)),
        log: log.store,
        floor,
        tail_dropped: log.tail_dropped,
    })
}

/// The settings of Raft.
///
/// A follower campaigns after the lease (the maximum) and a random time between minimum and maximum
/// without a heartbeat: 450 to 600 ms after the last one.
pub(super) fn raft_config(replica: &ReplicaConfig) -> Result<Arc<Config>, OpenError> {
    let factor = replica.timer_factor;
    let snapshot_entries = replica.snapshot_entries;

    let config = Config {
        cluster_name: "ward".to_owned(),
        heartbeat_interval: factor.scale_ms(HEARTBEAT_INTERVAL_MS),
        election_timeout_min: factor.scale_ms(ELECTION_TIMEOUT_MIN_MS),
        election_timeout_max: factor.scale_ms(ELECTION_TIMEOUT_MAX_MS),
        max_payload_entries: LOG_READ_ENTRIES_MAX,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(snapshot_entries),
        max_in_snapshot_log_to_keep: snapshot_entries / LOG_RETAINED_DIVISOR,
        enable_pre_vote: Some(true),
        // Its heartbeats would prevent the one follower that it still reaches from leading the
        // others.
        quorum_loss_probe_interval: Some(factor.scale_ms(QUORUM_LOSS_PROBE_MS)),
        // A follower that dropped the end of its log receives it again; without this the leader
        // panics. The identity file, the floor and the vote restriction ensure that no node votes
        // with a lost log.
        allow_log_reversion: Some(true),
        // A restarted leader must be elected again: its lease is from before it stopped.
        enable_leader_restore: Some(false),
        backoff: Some("50ms 100ms 200ms ..500ms".to_owned()),
        ..Config::default()
    };
    let config = config.validate();
    config
        .map(Arc::new)
        .map_err(|error| OpenError::Raft(error.to_string()))
}

/// Why Raft did not start: it applies what was committed, and this program may not know that.
pub(super) fn explain(core: &AppliedState, error: &impl Display) -> OpenError {
    match core.found_newer_format() {
        Some(found) => OpenError::Newer {
            path: "the cluster's state".to_owned(),
            found,
            known: core.format_known(),
        },
        None => OpenError::Raft(error.to_string()),
    }
}

fn open_log(config: &ReplicaConfig, dir: &Path) -> Result<LogOpened, OpenError> {
    let mark = config.mark_initialised.clone();
    // A replica of this process that was shut down releases it with the last of its tasks.
    sys::file::wait_until_free(&dir.join(LOG_LOCK), UNLOCK_TIMEOUT)
        .map_err(|error| damaged_or_io(dir, error))?;
    let before_first: Option<BeforeFirst> = if config.initialised {
        None
    } else {
        Some(Box::new(move || mark()))
    };
    LogStore::open(dir, &TornMarker::new(&config.dir), before_first).map_err(|error| match error {
        EngineError::Newer(found) => OpenError::Newer {
            path: dir.display().to_string(),
            found,
            known: FORMAT_VERSION,
        },
        EngineError::Damaged(error) => damaged_or_io(dir, error),
    })
}

/// Refuses a log that is known to have held more.
fn check_whole(config: &ReplicaConfig, log: &LogOpened, floor: &LogFloor) -> Result<(), OpenError> {
    let shortened = |detail: String| OpenError::LogShortened {
        node: config.node_id,
        detail,
    };
    if config.initialised && log.empty {
        return Err(shortened(
            "the node was initialised, its log is empty".into(),
        ));
    }
    let floor = floor
        .load()
        .map_err(|error| damaged_or_io(&config.dir, error))?;
    let last = log.last.map(|last| last.index);
    if floor > last {
        return Err(shortened(format!(
            "it reached index {}, now it ends at {}",
            floor.unwrap_or_default(),
            last.map_or_else(|| "nothing".to_owned(), |last| last.to_string()),
        )));
    }
    Ok(())
}

/// Opens the changes since the snapshot if they can be trusted, and applies them to the snapshot's
/// index. Otherwise deletes them: openraft then applies the log again from the snapshot.
fn open_state(
    dir: &Path,
    folder: &SnapshotFolder,
    (snapshot, index): (&AppliedPosition, &mut Index),
    log: &LogOpened,
) -> Result<Store, OpenError> {
    let state = dir.join("state");
    let boot = dir.join("state.boot");
    let failed = |error| damaged_or_io(&state, error);
    let believable = believable_boot(&boot);
    if !believable {
        delete(&state, "the machine was rebooted").map_err(failed)?;
    }
    let opened =
        Store::open(&state, snapshot, index).and_then(|store| fitting(store, snapshot, log));
    let store = match opened {
        Ok(store) => store,
        Err(cause) => {
            delete(&state, &cause.to_string()).map_err(failed)?;
            // Some of the untrusted changes may be in it.
            *index = folder.load_newest().map_err(failed)?;
            Store::open(&state, snapshot, index).map_err(failed)?
        }
    };
    if store.applied().log_id < log.purged {
        return Err(OpenError::Damaged {
            path: dir.join("snapshots").display().to_string(),
            detail: "the snapshot of the purged log entries is missing; set the node's directory \
                     aside and join it again"
                .to_owned(),
        });
    }
    // Not if it has this value already: on a full disk a node must still start.
    if !believable {
        sys::file::write_atomic(&boot, boot_id().as_bytes(), 0o600)
            .map_err(|error| damaged_or_io(&boot, error))?;
    }
    Ok(store)
}

/// openraft would accept a state that is ahead of its log, and cannot update one that is behind the
/// purge mark.
fn fitting(store: Store, snapshot: &AppliedPosition, log: &LogOpened) -> io::Result<Store> {
    let applied = store.applied().log_id;
    if applied <= log.last.max(snapshot.log_id) && applied >= log.purged {
        Ok(store)
    } else {
        Err(io::Error::other("it does not fit the log"))
    }
}

fn delete(state: &Path, why: &str) -> io::Result<()> {
    if state.exists() {
        tracing::info!(why, "the applied state is rebuilt");
        std::fs::remove_dir_all(state)?;
    }
    Ok(())
}

/// Whether the state was last opened since the machine started: only then does the kernel still
/// have what sled wrote to it. An unknown boot does not count.
fn believable_boot(boot: &Path) -> bool {
    let now = boot_id();
    !now.is_empty() && std::fs::read_to_string(boot).is_ok_and(|then| then == now)
}

fn boot_id() -> String {
    std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default()
}

fn newer_or_damaged(path: &Path, source: io::Error) -> OpenError {
    match UnsupportedSnapshot::of(&source) {
        Some(UnsupportedSnapshot(found)) => OpenError::Newer {
            path: path.display().to_string(),
            found,
            known: FORMAT_VERSION,
        },
        None => damaged_or_io(path, source),
    }
}

fn damaged_or_io(path: &Path, source: io::Error) -> OpenError {
    let path: PathBuf = path.to_owned();
    let path = path.display().to_string();
    if source.kind() == io::ErrorKind::InvalidData {
        OpenError::Damaged {
            path,
            detail: source.to_string(),
        }
    } else {
        OpenError::Io { path, source }
    }
}
