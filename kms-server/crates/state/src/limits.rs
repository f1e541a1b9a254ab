//! The bounds of the replicated state. All nodes must agree on them.

/// The largest sealed blob of one record: with its clear fields it stays far below the 128 KiB that
/// sled keeps inline.
pub(crate) const SEALED_BYTES_MAX: usize = 48 * 1024;

/// The same of a document: its body and the record's header.
pub(crate) const SEALED_DOCUMENT_BYTES_MAX: usize = common::document::DOCUMENT_BYTES_MAX + 512;

/// All documents together; each node has them in memory.
pub(crate) const DOCUMENTS_BYTES_MAX: u64 = 256 << 20;

/// The sealed value of a secret, with the record's header.
pub(crate) const SEALED_SECRET_BYTES_MAX: usize = common::secret::SECRET_BYTES_MAX + 1_024;

/// All secrets together; each node has them in memory.
pub(crate) const SECRETS_BYTES_MAX: u64 = 256 << 20;

/// The readable and hidden versions of one secret, so that one frequent writer does not stop all
/// others. The description of so many versions fits into one response.
pub(crate) const ONE_SECRET_BYTES_MAX: u64 = 16 << 20;

/// The readable versions of a secret, whatever its `max_versions`: they are in one record. Versions
/// that are brought back may double that.
pub(crate) const READABLE_VERSIONS_MAX: usize = 1_024;

/// What a secret, and each of its versions, counts towards that limit besides the sealed values.
pub(crate) const SECRET_ENTRY_BYTES: u64 = 256;

pub const ADDRESS_BYTES_MAX: usize = 262;

/// The longest SubjectPublicKeyInfo; ECDSA P-256 takes 91 bytes.
pub(crate) const PUBLIC_KEY_BYTES_MAX: usize = 512;

/// How many public keys an identity may have certificates for at once: its own renewals, and one
/// for each edge gateway that acts on behalf of a device.
pub(crate) const IDENTITY_KEYS_MAX: usize = 8;

/// How many edge gateways may serve one group. Each has two keys of a device while it renews one.
pub(crate) const GROUP_EDGES_MAX: usize = IDENTITY_KEYS_MAX / 2;

/// How many expired answers one entry sweeps out: bounded work for each apply, and more than one
/// entry adds, so that a backlog shrinks.
pub const IDEMPOTENCY_SWEEP_MAX: usize = 4;
