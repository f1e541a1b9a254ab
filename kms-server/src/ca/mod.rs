//! The cluster's certificate authority: one P-256 key, sealed in the state, that names identities.
//!
//! `init` makes it, and `ward ca` replaces it. The handlers for joins and certificates verify a
//! signing request, determine the caller's identity, and let the authority issue a certificate for
//! it. Only the public key of the request is used: a caller cannot choose a name.

pub use authority::{Authority, Issued, Marks};
pub use chain::is_issued_by;
pub use error::CaError;
pub(crate) use kmip::KmipAuthority;
pub use request::CertificateRequest;
pub use server_names::ServerNames;

mod authority;
pub(crate) mod chain;
mod error;
mod kmip;
mod lifetime;
mod request;
mod server_names;
mod signer;
mod statement;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod wycheproof;
pub(crate) use lifetime::of as lifetime_ms;
pub use statement::Statement;
