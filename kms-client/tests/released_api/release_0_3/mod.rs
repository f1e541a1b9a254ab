//! What release 0.3.0 added, and older items that the other modules do not name.

mod access;
mod archive;
mod authorities;
mod closed_enums;
mod closed_models;
mod closed_structs;
mod cluster;
mod devices;
mod identity;
#[cfg(feature = "json")]
mod json;
mod keys;
mod logins;
mod other_crates;
mod routes;
#[cfg(feature = "s3")]
mod s3;
mod tls;
mod traits;
