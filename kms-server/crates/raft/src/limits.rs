//! The limits of the replica. Those of the API are in its modules.
//!
//! Heartbeats, election timeouts and the waits that depend on them are multiplied by the node's
//! [`crate::TimerFactor`], which is 1 outside tests.

use std::time::Duration;

use kms_server_state::limits::IDEMPOTENCY_SWEEP_MAX;

const _: () = assert!(IDEMPOTENCY_SWEEP_MAX > 1);

/// The size of one file of the Raft log.
pub const LOG_FILE_BYTES: u64 = 32 * 1024 * 1024;

/// The Raft log is compacted once its files take more than this.
pub const LOG_PURGE_BYTES: u64 = 256 * 1024 * 1024;

/// How many of the newest log entries are kept in memory, for replication without disk reads.
/// Each takes about a KiB, and a node under any load adds one a second.
pub const LOG_RECENT_ENTRIES_MAX: usize = 512;

/// How many bytes of them.
pub const LOG_RECENT_BYTES_MAX: usize = 8 * 1024 * 1024;

/// How many entries one read for replication takes.
pub const LOG_READ_ENTRIES_MAX: u64 = 300;

/// How many writes may wait for the log.
pub const LOG_QUEUE_JOBS_MAX: usize = 1024;

/// How many of them share one fdatasync.
pub const LOG_GROUP_JOBS_MAX: usize = 256;

/// How many bytes share one fdatasync.
pub const LOG_GROUP_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Disk space that is reserved for urgent writes on a full disk: enough for thousands of orders.
pub const LOG_RESERVE_BYTES: u64 = 4 * 1024 * 1024;

/// How often a node checks whether it can reserve that space again.
pub const LOG_RESERVE_INTERVAL: Duration = Duration::from_secs(2);

const _: () = assert!(LOG_READ_ENTRIES_MAX < LOG_RECENT_ENTRIES_MAX as u64);
const _: () = assert!(LOG_FILE_BYTES < LOG_PURGE_BYTES);
const _: () = assert!((LOG_GROUP_BYTES_MAX as u64) < LOG_FILE_BYTES);

/// sled's cache. Reads are served from the memory index; this only serves writes and loading.
pub const SLED_CACHE_BYTES: u64 = 64 * 1024 * 1024;

/// How many changes a slow watcher may lag behind before it has to start over.
pub const CHANGES_MAX: usize = 8_192;

/// How many entries are applied at once off the runtime.
pub const APPLY_CHUNK: usize = 64;

/// How many records a snapshot builder takes while it holds the index.
pub const SNAPSHOT_PAGE: usize = 256;

/// The longest record in a snapshot; a longer length is damage.
pub const SNAPSHOT_RECORD_BYTES_MAX: u32 = 1024 * 1024;

/// The longest description of a snapshot (log id, membership).
pub const SNAPSHOT_META_BYTES_MAX: u32 = 64 * 1024;

/// The bytes of a snapshot sent in one message.
pub const SNAPSHOT_CHUNK_BYTES: usize = 256 * 1024;

/// How many bytes of entries one read for replication takes; one entry may be more.
pub const LOG_READ_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The largest message between peers: one read for replication, and an entry beyond it.
pub const PEER_MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;

const _: () = assert!(LOG_READ_BYTES_MAX * 2 <= PEER_MESSAGE_BYTES_MAX);
const _: () = assert!(SNAPSHOT_CHUNK_BYTES < PEER_MESSAGE_BYTES_MAX);

/// How long one attempt to connect to a peer may take.
pub const PEER_CONNECT_TIMEOUT: Duration = Duration::from_millis(1_000);

/// How often an idle connection to a peer is probed.
pub const PEER_KEEPALIVE_INTERVAL: Duration = Duration::from_secs(2);

/// How long a probe may go unanswered.
pub const PEER_KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a peer may take to answer a Raft message, an fsync of many entries included.
pub const PEER_CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// How long one transfer of a snapshot may take.
pub const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(600);

/// How often a leader sends heartbeats.
pub const HEARTBEAT_INTERVAL_MS: u64 = 100;

/// The shortest time, beyond the lease, after which a follower campaigns.
pub const ELECTION_TIMEOUT_MIN_MS: u64 = 150;

/// The longest such time, and the leader's lease: three heartbeats may be lost.
pub const ELECTION_TIMEOUT_MAX_MS: u64 = 300;

const _: () = assert!(HEARTBEAT_INTERVAL_MS < ELECTION_TIMEOUT_MIN_MS);
const _: () = assert!(ELECTION_TIMEOUT_MIN_MS < ELECTION_TIMEOUT_MAX_MS);

/// How long a leader without a quorum sends nothing, and then how long it tries again. In the
/// meantime a follower that it still reaches can campaign, once the lease and the election timeout
/// have passed.
pub const QUORUM_LOSS_PROBE_MS: u64 = 1_000;

// The rest is for two vote requests and their fsync.
const _: () = assert!(3 * ELECTION_TIMEOUT_MAX_MS < QUORUM_LOSS_PROBE_MS);

/// How many entries after a snapshot the next one is taken at the latest.
pub const SNAPSHOT_ENTRIES: u64 = 50_000;

/// What part of that many entries is retained below a snapshot, for followers that are slightly
/// behind.
pub const LOG_RETAINED_DIVISOR: u64 = 5;

/// How many requests may wait for a read barrier.
pub const BARRIER_QUEUE_MAX: usize = 4_096;

/// How often a round yields to all ready tasks before it starts. A task that is woken wakes others.
pub const BARRIER_YIELDS: usize = 4;

/// How long one attempt to confirm the leader may take.
pub const BARRIER_ATTEMPT_TIMEOUT: Duration = Duration::from_millis(600);

/// How long a round keeps trying, for instance during an election.
pub const BARRIER_ROUND_TIMEOUT: Duration = Duration::from_millis(1_500);

// An election takes at most lease and longest timeout; what is left is for the new leader.
const _: () = assert!(
    BARRIER_ATTEMPT_TIMEOUT.as_millis() as u64 + 2 * ELECTION_TIMEOUT_MAX_MS
        < BARRIER_ROUND_TIMEOUT.as_millis() as u64
);

/// The pause between its attempts.
pub const BARRIER_RETRY: Duration = Duration::from_millis(20);

/// How long a node may take to catch up to a confirmed index.
pub const BARRIER_APPLY_TIMEOUT: Duration = Duration::from_secs(2);

/// How old a node's knowledge of its callers may be: a node that lost its connections serves a
/// revoked caller no longer than this.
pub const IDENTITY_AGE_MAX: Duration = Duration::from_secs(1);

/// How long a write may take to be acknowledged by a quorum and applied.
pub const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// How often the membership is checked if nothing else happens.
pub const MEMBERSHIP_INTERVAL: Duration = Duration::from_millis(250);

/// How long one change of it may take.
pub const MEMBERSHIP_TIMEOUT: Duration = Duration::from_secs(5);

/// How long one announcement of this node's addresses may take.
pub const ANNOUNCE_TIMEOUT: Duration = Duration::from_millis(1_000);

/// How long a removal waits for voters to answer before it is refused, and how long a member may
/// take to answer whether this node was removed.
pub const REMOVAL_TIMEOUT: Duration = Duration::from_secs(2);

/// How often a leader asks the others whether they know a newer format than the state's.
pub const FORMAT_INTERVAL: Duration = Duration::from_millis(500);

/// How long one of them may take to answer.
pub const FORMAT_TIMEOUT: Duration = Duration::from_secs(1);

/// After how long without a leader a node asks whether it was removed.
pub const REMOVAL_CHECK_DELAY: Duration = Duration::from_secs(2);

/// After how long without a leader a sealed node campaigns: three times the longest election
/// timeout of other voters.
pub const SEALED_ELECTION_TIMEOUT: Duration =
    Duration::from_millis(3 * 2 * ELECTION_TIMEOUT_MAX_MS);

/// How often a sealed node checks that.
pub const SEALED_INTERVAL: Duration = Duration::from_millis(100);

/// How many entries a member may lack and still count as caught up …
pub const LAG_ENTRIES_MAX: u64 = 64;

/// … or it lacks none older than this.
pub const LAG_TIME_MAX: Duration = Duration::from_secs(1);

/// How often a leader records where its log ends, for that.
pub const LOG_END_INTERVAL: Duration = Duration::from_millis(100);

/// How long a learner must keep up without interruption before it becomes a voter, unless the
/// settings have another value.
pub const PROMOTION_DELAY: Duration = Duration::from_secs(5);

/// How long after the start of a new cluster learners become voters as soon as they have caught up:
/// until then the cluster depends on its first node anyway.
pub const FOUNDING_TIME: Duration = Duration::from_secs(60);

/// A member that has not answered a heartbeat for so long counts as unreachable: ten heartbeats.
pub const CONTACT_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a new cluster may take to elect its only node.
pub const FIRST_ELECTION_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a transfer of leadership may take before the leader stops anyway: the target's
/// election, or another node's if the target fails.
pub const HAND_OVER_TIMEOUT: Duration = Duration::from_millis(1_400);

const _: () = assert!(2 * ELECTION_TIMEOUT_MAX_MS < HAND_OVER_TIMEOUT.as_millis() as u64);

/// How long a transfer waits for its target to answer before it is refused.
pub const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a node whose log lost its end waits for all voters to report how far their logs go.
/// After that, the answers it has must do (docs/adr/0010-vote-restriction.md).
pub const VOTE_RESTRICTION_TIMEOUT: Duration = Duration::from_secs(60);

/// How often such a node asks.
pub const VOTE_RESTRICTION_INTERVAL: Duration = Duration::from_millis(500);

/// How long a replica that closes waits for the log's thread.
pub const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Writes are refused when less than this part of the disk is free …
pub const DISK_RESERVE_DIVISOR: u64 = 20;

/// … or less than this, whichever is smaller.
pub const DISK_RESERVE_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// A leader appends ordinary writes while a quorum of disks has so much free, or the part above.
pub const QUORUM_RESERVE_BYTES_MAX: u64 = 4 * LOG_RESERVE_BYTES;

/// How long a write waits to learn whether a quorum of disks has space.
pub const DISK_SPACE_TIMEOUT: Duration = Duration::from_secs(1);

const _: () = assert!(QUORUM_RESERVE_BYTES_MAX < DISK_RESERVE_BYTES_MAX);

/// The most changed records that an increment of a backup has. Apply waits while they are copied.
pub const JOURNAL_RECORDS_MAX: usize = 20_000;
/// How long a snapshot and the purge of the log after it may take before they are tried again.
pub const PURGE_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a voter may take to report its clock.
pub const CLOCK_TIMEOUT: Duration = Duration::from_millis(500);

/// A greater difference between two readings of clocks is not caused by the time that they took.
pub const CLOCK_JUMP_MS: u64 = 1_000;

/// How far the cluster time may be ahead of the voters' clocks before it is set back.
pub const TIME_AHEAD_MAX_MS: u64 = 5_000;

const _: () = assert!((CLOCK_TIMEOUT.as_millis() as u64) < CLOCK_JUMP_MS);
const _: () = assert!(2 * CLOCK_JUMP_MS < TIME_AHEAD_MAX_MS);
