//! How the processes of Ward reach each other and other servers: identities, TLS, listeners,
//! dialers, and the pages for health and metrics.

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
#[doc(hidden)]
pub mod testing;
#[warn(missing_docs)]
pub mod tls;
pub mod typed_address;
