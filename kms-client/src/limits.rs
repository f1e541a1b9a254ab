//! Every bound of this crate, in one place.

use std::time::Duration;

pub use net::identity::{ENDPOINTS_MAX, IDENTITY_FILE_BYTES_MAX};

/// How long a call may take in all, unless the builder says otherwise.
pub const DEADLINE_DEFAULT: Duration = Duration::from_secs(10);

/// How long one node may take, where another could serve the call.
pub const ATTEMPT_MAX: Duration = Duration::from_secs(3);

/// How often a node that has a call to answer is pinged.
pub const PING_INTERVAL: Duration = Duration::from_millis(500);

/// How long the answer to a ping may take; then another node gets the calls. So a node that hangs
/// or is cut off is left sooner than one that is only slow.
pub const PING_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a connection and its handshake may take.
pub const CONNECT_MAX: Duration = Duration::from_secs(2);

/// The first pause after every node was tried once; it doubles from there.
pub const BACKOFF_FIRST: Duration = Duration::from_millis(25);

/// The longest pause between two rounds.
pub const BACKOFF_MAX: Duration = Duration::from_secs(1);

/// The longest while the nodes may still be electing a leader …
pub const BACKOFF_ELECTION_MAX: Duration = Duration::from_millis(100);

/// … which takes them no longer than this, unless most of them are gone.
pub const ELECTION_MAX: Duration = Duration::from_secs(2);

/// How many answers NOT_LEADER in a row are followed at once.
pub const LEADER_HOPS_MAX: usize = 4;

/// How old the list of nodes may grow before a call has it refreshed.
pub const ENDPOINTS_AGE_MAX: Duration = Duration::from_secs(60);

/// How long a call waits for a new generation to be stored in the identity folder.
pub(crate) const GENERATION_STORE_MAX: Duration = Duration::from_secs(1);

/// The most orders, and the most incarnations, of one ReportOrders.
pub(crate) const REPORTED_ORDERS_MAX: usize = 64;

/// The largest answer that is read: a batch of 1 000 data keys, each with a full context.
pub const ANSWER_BYTES_MAX: usize = 24 * 1024 * 1024;

/// The most entries of one page.
pub const PAGE_SIZE: u32 = 1000;

/// How long a node may send nothing of a backup.
pub const BACKUP_IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a watch may be without an event: nodes send a heartbeat every second, which an election
/// may delay by the 1.5 seconds that a node waits for its read barrier.
pub const WATCH_IDLE_TIMEOUT: Duration = Duration::from_millis(2_500);

/// The name of the first release.
pub use self::WATCH_IDLE_TIMEOUT as WATCH_SILENCE_MAX;

/// How long a request for routes waits for a change: well below the time of one attempt.
pub(crate) const ROUTE_WAIT: Duration = Duration::from_secs(1);

/// The same for a member of an edge group, whose attempts are longer by the difference.
pub(crate) const MEMBER_ROUTE_WAIT: Duration = Duration::from_secs(5);

/// A member gets a heartbeat every 2 seconds, so it sends no ping while its watch works.
pub(crate) const MEMBER_PING_INTERVAL: Duration = Duration::from_secs(3);
pub(crate) const MEMBER_PING_TIMEOUT: Duration = Duration::from_secs(3);

/// It leaves time to open a watch at another node before a lease of 10 seconds ends.
pub(crate) const MEMBER_WATCH_IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// A member's first and longest pause, between rounds and between connections to one node.
pub(crate) const MEMBER_BACKOFF_FIRST: Duration = Duration::from_millis(500);
pub(crate) const MEMBER_BACKOFF_MAX: Duration = Duration::from_secs(5);

/// After so long without a new connection, the pauses between them begin again with the first.
pub(crate) const MEMBER_BACKOFF_RESET: Duration = Duration::from_secs(30);

/// How long one call waits for a containment to be complete.
pub const CONTAINMENT_WAIT_MAX: Duration = Duration::from_secs(1);

/// The most leases a data-key cache holds, apart from pinned ones.
pub const LEASES_MAX: usize = 4096;

/// How many changes of keys without their names may arrive while a lease is fetched by name; with
/// more, it is fetched again.
pub const UNNAMED_CHANGES_MAX: usize = 256;

/// How many leases are fetched at once.
pub const LEASE_FETCHES_MAX: usize = 16;

/// How long after a failed fetch the next one begins by itself.
pub const LEASE_RETRY: Duration = Duration::from_millis(250);

/// A sweep starts fetches for pinned leases until so many are under way. That limits their rate,
/// and how many are before the fetch for a waiting caller.
pub(crate) const PINNED_FETCHES_MAX: usize = 512;

/// How long after a failure a pinned lease is fetched again without a caller.
pub(crate) const PINNED_RETRY: Duration = Duration::from_secs(5);

/// The same after a denial. The cluster audits each, and its watch reports most ends of one.
pub(crate) const PINNED_RETRY_DENIED: Duration = Duration::from_mins(30);

/// How often unused leases are checked.
pub const LEASE_SWEEP: Duration = Duration::from_secs(1);

/// How often a long-running client checks its certificate's dates: when a wrong clock is set right,
/// all certificates may expire at once.
pub const RENEWAL_CHECK: Duration = Duration::from_secs(1);

/// The longest time between tries to renew a certificate; it doubles up to there.
pub const RENEWAL_RETRY_MAX: Duration = Duration::from_secs(60);

const _: () =
    assert!(PING_INTERVAL.as_millis() + PING_TIMEOUT.as_millis() < ATTEMPT_MAX.as_millis());
const _: () = assert!(CONNECT_MAX.as_millis() < ATTEMPT_MAX.as_millis());
const _: () = assert!(ATTEMPT_MAX.as_millis() < DEADLINE_DEFAULT.as_millis());
const _: () = assert!(CONTAINMENT_WAIT_MAX.as_millis() < ATTEMPT_MAX.as_millis());
const _: () = assert!(BACKOFF_FIRST.as_millis() < BACKOFF_MAX.as_millis());

/// A repeated fault is logged once in this time, with a count.
pub(crate) const FAULT_LINE_PERIOD: Duration = Duration::from_secs(60);
