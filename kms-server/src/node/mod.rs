//! A node: [`init`] or [`join`] makes it, then [`run`] starts it each time.

mod assembly;
pub(crate) mod audit_anchoring;
mod certificate_renewal;
pub(crate) mod containment_job;
mod error;
mod genesis_file;
pub(crate) mod identity_file;
mod init;
mod join;
mod key_rotation;
mod known_peers;
mod layout;
pub(crate) mod leadership;
mod listeners;
pub(crate) mod pages;
mod peer_handler;
mod peer_server;
mod removal;
pub(crate) mod run;
mod running_servers;
mod unseal;

pub(crate) use containment_job::settle_loop;
pub use error::NodeError;
pub use identity_file::{IssuedIdentity, given};
pub use init::{InitOptions, Initialized, Operator, init};
pub use join::{Joined, join};
pub use run::{run, run_until};
pub use running_servers::STOP_MAX;
