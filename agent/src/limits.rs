//! The limits and timeouts of the agent.

use std::time::Duration;

/// Open connections; further ones wait in the kernel's queue. Below the usual limit of 1 024 files.
pub const CONNECTIONS_MAX: usize = 900;

/// The line and the headers of a request.
pub(crate) const HEAD_BYTES_MAX: usize = 64 << 10;

/// The body of a request, as in Vault.
pub(crate) const BODY_BYTES_MAX: usize = 32 << 20;

/// The bodies of all requests that are being served.
pub(crate) const BODIES_BYTES_MAX: usize = 4 * BODY_BYTES_MAX;

/// The members and elements of a body. Parsed, each takes far more memory than as text.
pub(crate) const BODY_VALUES_MAX: usize = 200_000;

/// The plaintext of one encryption: its ciphertext, in base64, must fit into a body again.
pub(crate) const PLAINTEXT_BYTES_MAX: usize = 23 << 20;

const _: () = assert!(PLAINTEXT_BYTES_MAX / 3 * 4 + (1 << 20) < BODY_BYTES_MAX);

/// The input of a signature or an HMAC: the limit of the KMS.
pub(crate) const SIGNED_BYTES_MAX: usize = 4096;

/// The items of a batch, and how many of them are at the KMS at once.
pub(crate) const BATCH_ITEMS_MAX: usize = 10_000;
pub(crate) const BATCH_CONCURRENCY: usize = 64;

/// The random bytes of one request, as in Vault, and of one call to the KMS.
pub(crate) const RANDOM_BYTES_MAX: u32 = 128 << 10;
pub(crate) const RANDOM_BYTES_PER_CALL: u32 = 1024;

/// Until a new connection has shown the token. Other users of the host cannot hold one for longer.
pub(crate) const UNAUTHENTICATED_MAX: Duration = Duration::from_secs(10);

/// Between two requests of a connection, as in Vault.
pub(crate) const IDLE_MAX: Duration = Duration::from_secs(300);

/// For the whole body of a request, and for each piece of an archived object that is sent.
pub(crate) const TRANSFER_MAX: Duration = Duration::from_secs(30);

/// For the open requests when a connection is closed: a little more than a call to the KMS takes.
pub(crate) const DRAIN_MAX: Duration = Duration::from_secs(12);

/// For how long the id and the type of a key are remembered, and of how many keys.
pub(crate) const KEY_FACTS_AGE_MAX: Duration = Duration::from_secs(10);
pub(crate) const KEY_FACTS_MAX: usize = 10_000;

/// For how long a health check counts, and how long it may take.
pub(crate) const HEALTH_AGE_MAX: Duration = Duration::from_secs(1);
pub(crate) const HEALTH_CHECK_MAX: Duration = Duration::from_secs(3);

/// For how long a write or patch of a secret yields to other writers.
pub(crate) const WRITE_WAIT_MAX: Duration = Duration::from_secs(30);

/// The objects of one list of the archive.
pub(crate) const LISTED_OBJECTS_MAX: usize = 50_000;

/// The requests that read the archive at once; each has a thread.
pub(crate) const ARCHIVE_READS_MAX: usize = 8;
