//! How the processes of Ward reach each other and other servers: identities, TLS, listeners,
//! dialers, and the pages for health and metrics.
//!
//! # Where to change what
//!
//! * Keys under a passphrase or in a token: `identity/protected.rs`
//! * TLS between processes of Ward: `tls/`
//! * Its key exchange: `tls/key_exchange.rs`; the post-quantum one: `tls/hybrid.rs`
//! * The hospital's PEM files: `tls/pem_file.rs`
//! * TLS to servers outside Ward: `external.rs`
//! * Addresses that people type: `typed_address.rs`
//! * Serving the pages for health and metrics: `page_server/`
//! * A renamed metric, printed under both names: `page_server/metric_names.rs`

pub mod address;
pub mod crypto_provider;
pub mod dialer;
#[cfg(feature = "external")]
pub mod external;
#[warn(missing_docs)]
pub mod identity;
#[warn(missing_docs)]
pub mod join;
pub mod limiter;
pub mod listener;
#[cfg(feature = "pages")]
pub mod page_server;
pub mod segment_size;
#[doc(hidden)]
pub mod testing;
#[warn(missing_docs)]
pub mod tls;
pub mod typed_address;
