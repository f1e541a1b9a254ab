//! Every limit of the archive, with the relations between them checked when it is compiled.

use std::time::Duration;

use envelope::limits::CHUNK_BYTES;
use envelope::object::{HEADER_MAX, SEALED_CHUNK_BYTES};
use envelope::segment::{FRAGMENT_BYTES_MAX, RECORD_BYTES_MAX, SIDE_CAR_KEYS_MAX};
use protocols::framer::{IDLE_TIMEOUT, OPAQUE_BYTES_MAX};

/// Payload bytes that wait to be sealed. One device may have half of them. As many again may wait
/// for overdue data keys.
pub(super) const QUEUE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Pieces of payload that wait to be sealed. One device may have half of them, too.
pub(super) const QUEUE_PIECES_MAX: usize = 131_072;

/// A device of which less than this part of the queue waits is not slowed.
pub(super) const AHEAD_PART: usize = 64;

/// This part of the queue is reserved for devices that are not slowed, and for what was read
/// before.
pub(super) const RESERVE_PART: usize = 4;

/// Flows that are open, or closed and not yet written.
pub(super) const QUEUE_FLOWS_MAX: usize = 100_000;

/// From so many waiting bytes on, the archive's thread is woken; below, it checks the queue by
/// itself, so that a data thread makes no system call to record.
pub(super) const QUEUE_WAKE_BYTES: usize = 1024 * 1024;

/// Longest piece of payload in the queue; what is recorded at once is split.
pub(super) const PIECE_BYTES_MAX: usize = 256 * 1024;

/// Fewer bytes are copied into the queue, and their buffer stays with its thread.
pub(super) const HANDED_OVER_BYTES_MIN: usize = 8 * 1024;

/// After so long a data key is overdue: that is reported, and a device that must lose nothing is
/// blocked.
pub(super) const KEY_TIMEOUT: Duration = Duration::from_secs(5);

/// Missing data keys that are requested at a time: each second, when it is also checked whether
/// earlier ones have arrived.
pub(super) const MISSING_KEYS_REQUESTED_MAX: usize = 64;

/// Before a data key is requested again that did not arrive; twice as long each time …
pub(super) const MISSING_KEY_PAUSE: Duration = Duration::from_secs(1);

pub(super) const MISSING_KEY_PAUSE_MAX: Duration = Duration::from_secs(120);

/// How long the archive's thread may be blocked by its disk before devices that must lose nothing
/// are blocked too.
pub(super) const DISK_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a device that sends faster than the archive writes is slowed at a time, where its flows
/// must not be blocked. Longer than a healthy disk takes for a commit while other programs write to
/// it, and shorter than devices wait for an answer.
pub(super) const PACE_TIMEOUT: Duration = Duration::from_secs(5);

/// Longest time between an entry and its commit.
pub(super) const COMMIT_INTERVAL: Duration = Duration::from_millis(50);

/// So many bytes of entries are committed at once, without waiting for the interval.
pub(super) const COMMIT_BYTES: usize = 8 * 1024 * 1024;

/// The same while a durable device waits. A large transfer gets this much of each such commit: less
/// would slow it on a disk with slow syncs, and more would delay the answer.
pub(super) const AWAITED_COMMIT_BYTES: usize = 2 * 1024 * 1024;

/// Durable devices overtake a device of which so many bytes wait in the queue.
pub(super) const DEFERRED_BACKLOG_BYTES: usize = 1024 * 1024;

/// No piece overtakes one that is older by more than this.
pub(super) const DEFERRED_AGE_MAX: Duration = Duration::from_secs(1);

/// So many bytes of entries are written ahead of the commit.
pub(super) const BLOCK_BYTES: usize = 2 * 1024 * 1024;

/// So many bytes of entries begin a segment without waiting for the interval.
pub(super) const FIRST_COMMIT_BYTES: usize = 1024 * 1024;

/// The archive's thread waits for the disk while so many bytes of entries are not durable.
pub(super) const UNSYNCED_BYTES_MAX: usize = 32 * 1024 * 1024;

/// The same where a device is durable, because its answer waits for all of them.
pub(super) const AWAITED_UNSYNCED_BYTES_MAX: usize = COMMIT_BYTES;

/// A segment that has grown beyond this is followed by another.
pub(super) const SEGMENT_BYTES: u64 = 128 * 1024 * 1024;

/// The same in the spool. Moving one into the archive then takes about as long as a commit.
pub(super) const SPOOL_SEGMENT_BYTES: u64 = 2 * COMMIT_BYTES as u64;

/// How often the archive is compared with what the gateway knows of it.
pub(super) const DESTINATION_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A segment older than this is followed by another.
pub(super) const SEGMENT_AGE: Duration = Duration::from_secs(3_600);

/// So many new data keys are committed at once: in format 1, each commit replaces the side-car.
pub(super) const COMMIT_KEYS: usize = 4_096;

/// A segment that got so many new data keys is followed by another, to limit the size of its
/// side-car.
pub(super) const SEGMENT_KEYS: usize = 8_192;

/// Devices whose wrapped data key is cached.
pub const WRAPPED_MAX: usize = 16_384;

/// So many bytes of an object wait for its label, which is otherwise what is known by then. As many
/// as the sealer of an open object holds.
pub(super) const LABEL_BYTES_MAX: usize = CHUNK_BYTES;

/// A message that takes longer from its first byte to its end becomes an object, not a record. It
/// holds its data key that long, which a rewrap has to wait for.
pub(super) const RECORD_TIMEOUT: Duration = Duration::from_millis(500);

/// How often runs of ended leases are wiped, and unused buffers freed.
pub(super) const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// How often a data key that is on its way is looked for, and capacity for a slowed device.
pub(super) const RECHECK_INTERVAL: Duration = Duration::from_millis(5);

/// How often the thread checks the queue while flows are open. Each time it may delay a message
/// whose thread needs the same processor.
pub(super) const QUEUE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// How long to wait before writing to a full or failing disk again.
pub(super) const RETRY: Duration = Duration::from_millis(250);

/// How long a disk that takes nothing is waited for when the gateway stops.
pub(super) const STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// How long a start waits to learn that another gateway has the archive. Devices wait meanwhile.
pub(super) const START_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a stop waits for jobs while the archive is missing or hangs. Devices wait meanwhile.
pub(super) const JOB_TIMEOUT_WITHOUT_ARCHIVE: Duration = Duration::from_millis(300);

/// How long a stop waits for the archive's thread, which the spool's disk can block.
pub(super) const JOIN_TIMEOUT: Duration = Duration::from_secs(20);

/// A gap that grows is recorded at least this often.
pub(super) const GAP_REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The log has a line for each gap at its end, and this often for one that grows.
pub(super) const GAP_LOG_INTERVAL: Duration = Duration::from_secs(60);

// A piece, with what the sealer holds of the piece before, makes one fragment.
const _: () = assert!(
    HEADER_MAX + (PIECE_BYTES_MAX / CHUNK_BYTES + 2) * SEALED_CHUNK_BYTES <= FRAGMENT_BYTES_MAX
);
// So does what was buffered.
const _: () = assert!(LABEL_BYTES_MAX <= PIECE_BYTES_MAX && RECORD_BYTES_MAX <= PIECE_BYTES_MAX);
// A message that only a pause ends can be a record.
const _: () = assert!(IDLE_TIMEOUT.as_millis() < RECORD_TIMEOUT.as_millis());
const _: () = assert!(BLOCK_BYTES <= COMMIT_BYTES && COMMIT_BYTES < SEGMENT_BYTES as usize);
const _: () = assert!(QUEUE_WAKE_BYTES >= PIECE_BYTES_MAX && QUEUE_BYTES_MAX > QUEUE_WAKE_BYTES);
const _: () = assert!(QUEUE_FLOWS_MAX * 2 + SEGMENT_KEYS + COMMIT_KEYS < SIDE_CAR_KEYS_MAX);
const _: () = assert!(OPAQUE_BYTES_MAX < SEGMENT_BYTES);
// Being overtaken uses only a small part of the time for which a device may be slowed.
const _: () = assert!(DEFERRED_AGE_MAX.as_millis() * 5 <= PACE_TIMEOUT.as_millis());
// The spool takes over from a disk that hangs before a fast device's bytes are dropped.
const _: () = assert!(sys::store_thread::TIMEOUT.as_millis() < PACE_TIMEOUT.as_millis());
// A thread that is well is seen far more often than it is missed.
const _: () = assert!(QUEUE_POLL_INTERVAL.as_millis() * 10 <= DISK_TIMEOUT.as_millis());
// An object is listed within a second after its last byte.
const _: () = assert!(
    IDLE_TIMEOUT.as_millis() + QUEUE_POLL_INTERVAL.as_millis() * 2 + COMMIT_INTERVAL.as_millis()
        < 1_000
);
