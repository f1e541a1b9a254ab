//! The cluster node of Ward: Raft, key ring, seal, identity, policy, audit and the API.
//!
//! [`init`] makes a new one-node cluster, [`restore`] one from a backup, [`join`] joins an
//! existing one, [`run`] serves until it
//! is stopped. A request passes `listener` (TLS), `api::middleware` (limits, identity), its handler
//! in `api`, then `crypto` or `raft`, and `audit` before the response.

#[cfg(all(feature = "rehearse-upgrade", not(debug_assertions)))]
compile_error!("rehearse-upgrade is for a test alone: no other build opens what it writes");

mod api;
pub mod audit;
pub mod backup;
pub mod ca;
pub mod config;
mod containment;
pub mod crypto;
mod limits;
mod listener;
pub mod nearest;
pub mod node;
pub mod policy;
mod quota;
pub mod raft;
pub mod seal;
pub mod state;
#[cfg(test)]
mod stored;
mod time;

pub use config::{Config, ConfigError};
pub use node::{
    InitOptions, Initialized, Joined, NodeError, Operator, RestoreOptions, Restored, init, join,
    restore, run, run_until,
};
