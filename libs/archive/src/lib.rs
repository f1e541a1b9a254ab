//! Archives of what gateways carry.
//!
//! `tap` is how a flow hands over what it forwarded; `writer` makes encrypted segments of it,
//! with their indexes; `maintenance` signs, uploads, expires and rewraps closed segments; `reader`
//! lists, gets and verifies.
//!
//! The types of their requests to the KMS are in `kms`; the gateway and the client library
//! implement the requests.
//!
//! # Where to change what
//!
//! * A slow or full disk: `writer/backpressure.rs`
//! * Writes that are not waited for: `writer/disk_queue.rs`; their entries: `writer/unsynced.rs`
//! * Slowing a device that sends faster than the disk writes: `writer/pace.rs`
//! * An archive that is not mounted, or another one: `writer/destination.rs`, `reader/known.rs`
//! * Recovery after a crash: `writer/recovery.rs`
//! * When retention ends: `maintenance/retention/catalog.rs`; the deletion: `work.rs` there
//! * Legal holds: `reader/holds.rs`; the check before a deletion: `maintenance/retention/delete.rs`
//! * What the register permits: `writer/register_copy.rs`; a shorter retention, and adoption:
//!   `maintenance/register/`
//! * Signing segments: `maintenance/retention/sign.rs`
//! * The ledger: `maintenance/retention/ledger.rs`; verifying it: `reader/verify_ledger.rs`
//! * Noticing a swapped device by the name that it sends: `writer/device_names.rs`
//! * Exporting a part that stays encrypted: `reader/export.rs`
//! * Uploads, whose requests the crate `s3` makes: `maintenance/upload/`
//! * Moving data keys to newer key versions: `maintenance/rewrap/`
//! * What the cluster knows of an archive: `maintenance/anchor/`
//! * Which segments a query skips: `reader/query.rs`
//! * Which series an archive has: `reader/series.rs`; their order in a list: `reader/merge.rs`
//! * Which run a record belongs to: `reader/runs.rs`; opening it: `reader/object_reader.rs`
//! * A reader's requests for data keys: `reader/key_cache.rs`

pub mod kms;
#[cfg(feature = "writer")]
pub mod maintenance;
#[warn(missing_docs)]
pub mod reader;
#[cfg(feature = "writer")]
pub mod tap;
#[cfg(feature = "writer")]
pub mod writer;
