//! The cluster's routes and services in a gateway's `state_dir`, for a start without the KMS. They
//! are held to the bounds again at every start. No secret is in the file.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use net::address::HostPort;
use protocols::protocol::Protocol;
use serde::{Deserialize, Serialize};

use super::merge::{Entries, Host, merge};
use super::{Config, Refusal, ServerTls, TlsProfile};
use crate::limits::ROUTES_FILE_BYTES_MAX;

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct SavedRoutes {
    /// What the cluster said last.
    pub requested: Entries,
    /// What was in force: a part of that, and former versions.
    pub in_force: Entries,
    /// The generation of the cluster that `requested` is from; earlier versions saved none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<u32>,
}

impl SavedRoutes {
    #[must_use]
    pub fn path(state_dir: &Path) -> PathBuf {
        state_dir.join("routes.json")
    }

    /// Reads the file; empty where there is none.
    pub fn load(state_dir: &Path) -> io::Result<Self> {
        let path = Self::path(state_dir);
        let absent = [io::ErrorKind::NotFound, io::ErrorKind::NotADirectory];
        match std::fs::metadata(&path) {
            Err(error) if absent.contains(&error.kind()) => Ok(Self::default()),
            Err(error) => Err(error),
            Ok(file) if file.len() > ROUTES_FILE_BYTES_MAX => {
                Err(io::ErrorKind::FileTooLarge.into())
            }
            Ok(_) => Ok(serde_json::from_slice(&crate::state_file::read(&path)?)?),
        }
    }

    /// Replaces the file, durably.
    ///
    /// # Errors
    /// The disk's. The former file stays.
    pub fn save(&self, state_dir: &Path) -> io::Result<()> {
        sys::file::create_dirs(state_dir, 0o700)?;
        sys::file::write_atomic(&Self::path(state_dir), &serde_json::to_vec(self)?, 0o600)
    }

    /// The settings `file` with these, and why the others do not fit it. Nothing is opened, bound
    /// or looked up.
    #[must_use]
    pub fn merged_with(&self, file: &Config) -> (Config, Vec<String>) {
        let own = file.own_addresses();
        let bounds = file.cluster.bounds.clone();
        let bounds = bounds.map(|bounds| Arc::new(bounds.on_host(own, false)));
        let entries = [&self.requested, &self.in_force];
        let merged = merge(file, bounds.as_ref(), entries, &mut UncheckedHost);
        let refusals = merged.refusals.into_iter();
        let refusals = refusals.map(|(name, refusal)| format!("{name}: {}", refusal.message));
        (merged.config, refusals.collect())
    }
}

/// A host on which everything works.
struct UncheckedHost;

impl Host for UncheckedHost {
    fn listen(&mut self, _: SocketAddr, _: bool, _: Protocol) -> Result<(), Refusal> {
        Ok(())
    }

    fn device_tls(&mut self, _: &Arc<TlsProfile>) -> Result<(), Refusal> {
        Ok(())
    }

    fn server_tls(&mut self, _: &ServerTls) -> Result<(), Refusal> {
        Ok(())
    }

    fn foreign_addresses(&mut self) -> Result<(), Refusal> {
        Ok(())
    }

    fn addresses(&self, _: &HostPort) -> Option<Result<Vec<SocketAddr>, Refusal>> {
        None
    }
}
