//! The library that applications link to use Ward's keys.
//!
//! # The ten calls of an application
//!
//! | Call | What it does |
//! |---|---|
//! | [`Client::open`] | connects with the identity in a folder |
//! | [`Client::encrypt`] | encrypts at most 4 096 bytes |
//! | [`Client::decrypt`] | decrypts them |
//! | [`stream::seal_stream`] | encrypts a file or stream of any size |
//! | [`stream::open_stream`] | decrypts it |
//! | [`Client::generate_data_key`] | makes a key for your own encryption, and its wrapped form |
//! | [`Client::unwrap_data_key`] | gets that key back from the wrapped form |
//! | [`Client::sign`] | signs a message |
//! | [`Client::verify`] | checks a signature |
//! | [`Client::read_secret`] | reads a stored password or other secret |
//!
//! Most other calls of [`Client`] are for operators and gateways.
//!
//! ```no_run
//! use kms_client::{Client, EncryptionContext, model::DataKeyKind, stream};
//!
//! # async fn example() -> kms_client::Result<()> {
//! let client = Client::open("/etc/ward/billing")?;
//! let key = "app/billing/invoices";
//! let mut context = EncryptionContext::new();
//! context.insert("invoice", "2026-118")?;
//!
//! let sealed = client.encrypt(key, b"4711", &context).await?;
//! let opened = client.decrypt(&sealed.blob, &context).await?;
//! assert_eq!(opened.plaintext.expose(), b"4711");
//!
//! let mut file = Vec::new();
//! let mut scan = Vec::new();
//! stream::seal_stream(&client, key, &context, &b"a scan"[..], &mut file).await?;
//! stream::open_stream(&client, &context, &file[..], &mut scan).await?;
//!
//! let data_key = client.generate_data_key(key, &context, DataKeyKind::Object).await?;
//! let same_key = client.unwrap_data_key(&data_key.wrapped, &data_key.context).await?;
//!
//! let signing_key = "app/billing/receipts";
//! let signed = client.sign(signing_key, b"paid", None).await?;
//! client.verify(signing_key, signed.key_version, b"paid", &signed.bytes).await?;
//!
//! let password = client.read_secret("app/billing/database", None, "start").await?;
//! # Ok(())
//! # }
//! ```
//!
//! Every call is made under an identity: a folder with a private key, its certificate and the
//! addresses of the nodes, got once by `ward enroll` or [`join::join`]. Opened with it, a
//! [`Client`] finds the nodes and the leader by itself, tries again until its deadline where that
//! is safe, and reads its own writes whichever node answers.
//!
//! An application uses the keys below `app/`, its id and `/`. An operator makes them:
//! `ward key add app/billing/invoices`. Reading a secret needs a grant.
//!
//! # What to use for which data
//!
//! | Data | Use |
//! |---|---|
//! | a few bytes, at most 4 096 | [`Client::encrypt`], [`Client::decrypt`] |
//! | a signature, a message authentication code | [`Client::sign`], [`Client::generate_mac`] |
//! | a file or stream of any size | [`stream::seal_stream`], [`stream::open_stream`] |
//! | a value of any size, as `ward agent` encrypts it | [`KeyStream::seal`], [`KeyStream::open`] |
//! | many objects | [`data_keys::DataKeyCache`] with [`envelope::object`] |
//! | what a gateway has archived | [`archive::Archive`] |
//!
//! The encryption context is authenticated and not secret: the same pairs must be given to open.
//!
//! # Errors
//!
//! Every function answers one [`Error`]: a stable [`reason::Reason`] for the program, a sentence
//! for its user. A failure to open is always `OPEN_FAILED`, whatever its cause.
//!
//! ```no_run
//! use kms_client::{Client, reason::Reason};
//!
//! # async fn example(client: Client) -> kms_client::Result<()> {
//! match client.describe_key("app/billing/invoices").await {
//!     Ok(key) => println!("{} has {} versions", key.name, key.versions.len()),
//!     Err(error) if error.reason() == Reason::KeyNotFound => {
//!         println!("ask an operator for `ward key add app/billing/invoices`");
//!     }
//!     Err(error) => return Err(error),
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Security
//!
//! Secrets come in types that are wiped on drop and cannot be printed or copied. The buffers of
//! the transport underneath are wiped only when freed memory is: install [`WipingAllocator`] as
//! the application's allocator.
//!
//! ```
//! #[global_allocator]
//! static ALLOCATOR: kms_client::WipingAllocator = kms_client::WipingAllocator;
//! # fn main() {}
//! ```
//!
//! # Source layout
//!
//! For those who change this library:
//!
//! * The order of the nodes: `client/nodes.rs`
//! * Which node a client asks after a failure, and when: `client/call.rs`
//! * Which failures lead to another attempt: `client/status.rs`
//! * Data keys that are fetched ahead: `data_keys/`
//! * The types that the client returns: `model/`
//! * The ciphertexts of `ward agent`: `ciphertext.rs`
#![warn(missing_docs)]

pub mod archive;
pub mod ciphertext;
pub mod client;
pub mod console_link;
pub mod data_keys;
pub mod join;
#[doc(hidden)]
pub mod kmip;
pub mod limits;
pub mod login;
pub mod login_nodes;
pub mod model;
pub mod stream;
#[cfg(test)]
mod tests;

pub use client::{BackupStream, Batch, Client, ClientBuilder, KeyStream, Watch};
pub use common::backup_warning::BackupWarning;
pub use common::error::{Error, Result};
pub use common::{error, reason};
/// The formats, ids and secret types that the calls take and return.
#[doc(inline)]
pub use envelope;
pub use envelope::context::EncryptionContext;
pub use envelope::token::JoinToken;
pub use net::{identity, tls};
#[cfg(feature = "flow-policy")]
pub use routes::flow_policy;
pub use sys::alloc::WipingAllocator;
/// The bodies of documents, for Ward's own programs. They get further fields in any version.
#[doc(hidden)]
pub use ward_proto::documents::v1 as documents;
/// The assessment of a cluster's health, for Ward's own programs. It may change in any version.
#[doc(hidden)]
pub use ward_proto::health;

/// For Ward's own programs; it may change in any version. In a module, because `kms_client::*` must
/// not hide the crates `log` and `time`.
#[doc(hidden)]
pub mod internal {
    pub use common::{secret, time};
    pub use sys::{clock, log};
}
