//! Names every released item of the library and calls every function with its types, so that what
//! applications are written against cannot be removed or changed unnoticed: then this does not
//! compile. Nothing here runs.

#![expect(dead_code, unreachable_code, reason = "that it compiles is the test")]
#![allow(
    clippy::all,
    reason = "calls in the plainest form, one after the other"
)]

mod access;
mod archive;
mod archive_queries;
mod backups;
mod client;
mod cluster;
mod common_traits;
mod context;
mod destructions;
mod devices;
mod documents;
mod errors;
#[cfg(feature = "flow-policy")]
mod flow_decisions;
#[cfg(feature = "flow-policy")]
mod flow_policy;
mod identity;
mod incarnations;
#[cfg(feature = "json")]
mod json;
mod key_details;
mod keys;
mod model;
mod names;
mod payloads;
mod refusals;
mod release_0_3;
mod release_0_4;
mod routes;
#[cfg(feature = "s3")]
mod s3;
#[cfg(feature = "s3")]
mod s3_uploads;
mod seals;
mod secrets;
mod traits;

/// A value of this type, for the compiler alone.
fn any<T>() -> T {
    unreachable!("nothing here runs")
}

/// Demands that a program can spawn this future on another thread.
fn sendable<F: Future + Send>(future: F) -> F {
    future
}
