//! The cluster node of Ward: Raft, key ring, seal, identity, policy, audit and the API.
//!
//! [`init`] makes a new one-node cluster, [`restore`] one from a backup, [`join`] joins an
//! existing one, [`run`] serves until it
//! is stopped. A request passes `listener` (TLS), `api::middleware` (limits, identity), its handler
//! in `api`, then `crypto` or `raft`, and `audit` before the response.
//!
//! [`state`], [`raft`], [`policy`], [`seal`] and [`audit`] are crates of their own, in `crates/`.

mod api;
pub mod backup;
pub mod ca;
pub mod config;
mod containment;
pub mod crypto;
mod limits;
mod listener;
pub mod node;
mod quota;
#[cfg(test)]
mod stored;

pub use config::{Config, ConfigError};
pub use kms_server_audit as audit;
pub use kms_server_policy as policy;
pub use kms_server_raft as raft;
pub use kms_server_seal as seal;
pub use kms_server_state as state;
pub use node::{
    InitOptions, Initialized, Joined, NodeError, Operator, RestoreOptions, Restored, init, join,
    restore, run, run_until,
};
