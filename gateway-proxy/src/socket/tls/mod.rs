//! TLS of local connections: of devices that speak it by themselves, and of servers that require
//! it. It ends at the gateway, so that the archive and the filters see the plaintext; what is too
//! old to be ended here passes unchanged (ADR 0035).
//!
//! | | |
//! |---|---|
//! | [`client_hello`] | which TLS a client speaks |
//! | [`device`] | the edge as the server of its devices |
//! | [`service`] | the core as the client of a service |
//! | [`pinned`] | a service that is known by its certificate alone |
//! | `stream` | a local connection's bytes, sealed and opened |
//! | [`files`] | certificates of the hospital's own authorities, read again when they change |

pub mod client_hello;
pub mod device;
pub mod files;
pub mod pinned;
pub mod service;
pub mod session;
mod stream;
mod version_tap;

pub use stream::TlsStream;
pub(crate) use version_tap::TlsVersionTap;
