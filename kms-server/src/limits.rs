//! The limits of a node's listeners and requests.
//!
//! Unauthenticated clients cannot make a node use more than these.

use std::time::Duration;

use crate::raft::limits::HAND_OVER_TIMEOUT;

/// Connections of clients at once; one more is closed at once. After it has renewed its
/// certificate, a gateway has two for a while.
pub(crate) const API_CONNECTIONS_MAX: usize = 8_192;
/// Connections of peers at once: a few for each member.
pub(crate) const PEER_CONNECTIONS_MAX: usize = 256;
/// Connections of joiners at once; they are not authenticated.
pub(crate) const JOIN_CONNECTIONS_MAX: usize = 64;
/// Connections to health and metrics at once.
pub(crate) const OPS_CONNECTIONS_MAX: usize = 64;
/// How long one of them may last: a scraper connects again.
pub(crate) const OPS_CONNECTION_AGE_MAX: Duration = Duration::from_secs(60);
/// How long the members' status is cached for pages of metrics.
pub(crate) const OPS_STATUS_TTL: Duration = Duration::from_secs(1);
/// Connections of joiners from one address at once.
pub(crate) const JOIN_CONNECTIONS_PER_ADDRESS_MAX: usize = 16;
/// A joiner's connection ends after this, with or without a request.
pub(crate) const JOIN_CONNECTION_AGE_MAX: Duration = Duration::from_secs(10);
/// How long a join may then still take.
pub(crate) const JOIN_CONNECTION_GRACE: Duration = Duration::from_secs(2);
/// TLS handshakes under way at once on one listener; one more is closed at once. An idle one uses a
/// socket and little memory.
pub(crate) const HANDSHAKES_MAX: usize = 1_024;
/// TLS handshakes under way at once from one address.
pub(crate) const HANDSHAKES_PER_ADDRESS_MAX: usize = 64;
/// TLS handshakes a second that one listener begins, averaged: each costs a signature.
pub(crate) const HANDSHAKES_PER_SECOND: u32 = 1_000;
/// A handshake that takes longer is given up.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a handshake waits for the node to replace a certificate of a retired authority: less
/// than a client waits for its connection.
pub(crate) const HANDSHAKE_RENEWAL_WAIT: Duration = Duration::from_secs(1);
/// Accepted connections that wait for the gRPC server to take them.
pub(crate) const ACCEPTED_QUEUE_MAX: usize = 64;
/// Not yet accepted connections that the kernel keeps.
pub(crate) const LISTEN_BACKLOG: u32 = 1_024;

/// Requests and streams on one connection at once.
pub(crate) const STREAMS_MAX: u32 = 256;
/// Bytes of all headers of a request; one with more is refused with a reason.
pub(crate) const HEADERS_BYTES_MAX: u32 = 16 * 1_024;
/// Bytes of headers that are read at all: the transport answers 431 to one with more, and nothing
/// else, for it has not kept them.
pub(crate) const HEADERS_BYTES_HARD_MAX: u32 = 32 * 1_024;
/// Streams a client may reset before the server has taken them up.
pub(crate) const RESETS_PENDING_MAX: usize = 32;
/// Idle time after which a connection is probed.
pub(crate) const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);
/// A connection that does not answer a probe within this is closed.
pub(crate) const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);

/// How often a watch of the health service checks whether the status has changed.
pub(crate) const HEALTH_INTERVAL: Duration = Duration::from_secs(1);
/// How long a leader and its quorum may take to answer before a node counts as without them: less
/// than probes wait.
pub(crate) const HEALTH_BARRIER_MAX: Duration = Duration::from_millis(500);

/// Bytes of a client's request: a blob, two contexts of 16 KiB and room.
pub(crate) const REQUEST_BYTES_MAX: usize = 128 * 1_024;
/// Bytes of a batch of uses: so many small values and their contexts.
pub(crate) const BATCH_BYTES_MAX: usize = 1_024 * 1_024;
/// Bytes of an answer: what gRPC clients accept by default.
pub(crate) const RESPONSE_BYTES_MAX: usize = 4 * 1_024 * 1_024;
/// Bytes of a joiner's request: a token, a signing request and three addresses.
pub(crate) const JOIN_REQUEST_BYTES_MAX: usize = 16 * 1_024;
/// Bytes of a peer's message.
pub(crate) const PEER_MESSAGE_BYTES_MAX: usize = 16 * 1_024 * 1_024;

/// A request that waits longer is answered DEADLINE; a shorter `grpc-timeout` counts.
pub(crate) const REQUEST_DEADLINE: Duration = Duration::from_secs(10);
/// Requests being worked on at once; one more is answered OVERLOADED.
pub(crate) const REQUESTS_IN_FLIGHT_MAX: usize = 2_048;
/// Requests for the cluster's status and the node's health at once, beside those.
pub(crate) const STATUS_REQUESTS_IN_FLIGHT_MAX: usize = 256;
/// Gateways' requests that wait for a change of routes, beside those: each gateway always has one.
pub(crate) const ROUTE_POLLS_IN_FLIGHT_MAX: usize = 4_096;
/// With more requests at once no audit record is written before its read barrier: the processors
/// limit such a node, not its waits.
pub(crate) const EARLY_RECORD_REQUESTS_MAX: usize = 8;
/// Nor when no read barrier was passed for so long: the node may have lost its quorum.
pub(crate) const EARLY_RECORD_BARRIER_AGE_MAX: Duration = Duration::from_secs(1);
/// Requests a second that one identity may make, averaged.
pub(crate) const IDENTITY_REQUESTS_PER_SECOND: u32 = 20_000;
/// Joins per second that the whole listener accepts.
pub(crate) const JOINS_PER_SECOND: u32 = 50;
/// Identities whose rate is counted.
pub(crate) const RATED_IDENTITIES_MAX: usize = 16_384;

/// Identities whose uses of keys are counted against a quota.
pub(crate) const COUNTED_IDENTITIES_MAX: usize = 16_384;

/// Entries of a page of a list.
pub(crate) const PAGE_ENTRIES_MAX: usize = 1_000;
/// Bytes of them: a key that is rotated often is long. One entry may be more.
pub(crate) const PAGE_BYTES_MAX: usize = RESPONSE_BYTES_MAX / 2;
/// Entries looked at for a page of which perhaps few are kept: keys that have certain labels,
/// aliases that were not deleted.
pub(crate) const PAGE_SCAN_MAX: usize = 10_000;
/// Open watch streams at once.
pub(crate) const WATCHES_MAX: usize = 4_096;
/// Open watch streams of one identity at once.
pub(crate) const WATCHES_PER_IDENTITY_MAX: usize = 16;
/// Open streams of uses at once.
pub(crate) const USE_STREAMS_MAX: usize = 1_024;
/// Open streams of uses of one identity at once.
pub(crate) const USE_STREAMS_PER_IDENTITY_MAX: usize = 16;
/// Uses of one stream that are worked on at once; more are not read.
pub(crate) const USES_PER_STREAM_MAX: usize = 256;
/// How often a watch stream without changes sends a heartbeat.
pub(crate) const WATCH_HEARTBEAT: Duration = Duration::from_secs(1);
/// The same for a member of an edge group. A lease may wait for the next heartbeat, so they come
/// more often than leases.
pub(crate) const MEMBER_WATCH_HEARTBEAT: Duration = Duration::from_secs(2);
/// The members' recurring requests of such a time share a read barrier.
pub(crate) const MEMBER_SLOT: Duration = Duration::from_millis(25);

/// A call that waits for a containment to be complete waits no longer.
pub(crate) const CONTAINMENT_WAIT_MAX: Duration = Duration::from_secs(5);

/// How often a node tries its file seal, and looks for other generations in folders of backups.
pub(crate) const SELF_CHECK_INTERVAL: Duration = Duration::from_secs(3);
/// The same for a PKCS#11 token and an S3 store, which log or bill each request.
pub(crate) const SELF_CHECK_REMOTE_INTERVAL: Duration = Duration::from_secs(30);
/// An older result of those checks is no evidence.
pub(crate) const SELF_CHECK_AGE_MAX: Duration = Duration::from_mins(2);
/// How long a lease request or a new backup of another generation is reported.
pub(crate) const OTHER_GENERATION_TTL: Duration = Duration::from_hours(1);

/// A peer that does not report its status within this counts as unreachable.
pub(crate) const PEER_STATUS_TIMEOUT: Duration = Duration::from_millis(500);
/// How long requests under way may take when the node stops.
pub(crate) const DRAIN_DEADLINE: Duration = Duration::from_secs(5);
/// How long it may take to find another voter and let it lead when the leader stops.
pub(crate) const HANDOVER_DEADLINE: Duration = Duration::from_secs(2);

/// Writes executed at once, including those whose callers have given up.
pub(crate) const WRITES_IN_FLIGHT_MAX: u32 = 1_024;
/// How often a write is sealed and proposed again after a conflict with another one.
pub(crate) const CONFLICT_RETRIES_MAX: usize = 8;

const _: () = assert!(PAGE_SCAN_MAX > PAGE_ENTRIES_MAX);
const _: () = assert!(API_CONNECTIONS_MAX >= 2 * WATCHES_MAX);
const _: () = assert!(
    MEMBER_WATCH_HEARTBEAT
        .as_millis()
        .is_multiple_of(MEMBER_SLOT.as_millis())
);
const _: () = assert!(JOIN_CONNECTION_AGE_MAX.as_secs() >= REQUEST_DEADLINE.as_secs());
const _: () = assert!(CONTAINMENT_WAIT_MAX.as_secs() < REQUEST_DEADLINE.as_secs());
const _: () = assert!(HANDSHAKES_PER_ADDRESS_MAX < HANDSHAKES_MAX);
const _: () = assert!(REQUEST_BYTES_MAX < RESPONSE_BYTES_MAX);
// Members that do not answer are waited for once, at the same time, before the transfer starts.
const _: () = assert!(
    PEER_STATUS_TIMEOUT.as_millis() + HAND_OVER_TIMEOUT.as_millis() < HANDOVER_DEADLINE.as_millis()
);
const _: () = assert!(HANDSHAKE_TIMEOUT.as_secs() <= REQUEST_DEADLINE.as_secs());

/// How long a member may take to answer a request about keys; it may write to its disk for it.
pub(crate) const KEY_PEER_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a member may take to try its seals, which may be in a slow token. The leader waits
/// this long for a silent member, so it is less than a client waits for one attempt.
pub(crate) const SEAL_TRIAL_TIMEOUT: Duration = Duration::from_millis(2_700);
/// How long a request waits for a PKCS#11 token: less than a client waits for one attempt.
pub(crate) const TOKEN_TIMEOUT_IN_REQUEST: Duration = Duration::from_millis(2_500);

/// One route or service, encoded.
pub(crate) const ROUTE_ENTRY_BYTES_MAX: usize = 4 * 1_024;
/// All of them: a core gateway may get them in one response.
pub(crate) const ROUTE_TABLE_BYTES_MAX: usize = 3 * 1_024 * 1_024;
/// The reverse routes of a cluster. They are listed on one page.
pub(crate) const REVERSE_ROUTES_MAX: usize = 2_000;
/// All of them, encoded. They are sent with the routes.
pub(crate) const REVERSE_ROUTES_BYTES_MAX: usize = 512 * 1_024;
pub(crate) const SERVICES_MAX: usize = 1_000;
/// How long a gateway's request waits for a change of routes.
pub(crate) const ROUTE_WAIT_MAX: Duration = Duration::from_secs(5);
/// Addresses and networks in a gateway's report of its bounds; further ones are left out.
pub(crate) const REPORTED_BOUNDS_MAX: usize = 256;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trial_of_seals_outlasts_a_slow_token_and_ends_before_the_client_gives_up() {
        assert!(TOKEN_TIMEOUT_IN_REQUEST < SEAL_TRIAL_TIMEOUT);
        assert!(SEAL_TRIAL_TIMEOUT < kms_client::limits::ATTEMPT_MAX);
    }

    #[test]
    fn a_handshake_stops_waiting_for_a_renewal_before_the_client_gives_up() {
        assert!(HANDSHAKE_RENEWAL_WAIT < kms_client::limits::CONNECT_MAX);
    }
}
