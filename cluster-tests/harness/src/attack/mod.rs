//! Attacks after public advisories for other systems, and what they may cause at most
//! (docs/development/security-tests.md has the list). `tests/attacks` runs them.
//!
//! Each is aimed at a [`TargetNode`], a real process with the limits of the product. Afterwards it
//! must run, answer its operator, and use no more memory.

pub mod bombs;
pub mod fragments;
pub mod frames;
pub mod http2;
pub mod joins;
pub mod paths;

use std::path::Path;
use std::time::Duration;

use kms_client::Client;
use net::identity::{Identity, IdentityDir, Role, spki_sha256};
use net::tls::{ALPN_H2, ExpectedPeer, client_config, join_client_config};
use rustls::ClientConfig;
use tokio::runtime::Handle;

use crate::cluster::{Cluster, FaultSupport, Plan};
use crate::process::usage::resident_bytes;
use crate::process::wait;

/// A cluster of one node that is attacked.
pub struct TargetNode {
    pub cluster: Cluster,
    client: Client,
}

impl TargetNode {
    /// Starts one in an empty folder.
    ///
    /// # Panics
    /// When it does not start.
    pub fn start(runtime: &Handle, ward: &Path, root: &Path) -> Self {
        let plan = Plan {
            ward: ward.to_owned(),
            root: root.to_owned(),
            nodes: 1,
            fault_support: FaultSupport::default(),
        };
        let cluster = Cluster::start(runtime, &plan).expect("no faults are needed");
        let client = cluster.client(NODE, CALL_TIMEOUT);
        Self { cluster, client }
    }

    /// Whether the node answers its operator.
    pub async fn is_serving(&self) -> bool {
        self.client.cluster_status().await.is_ok()
    }

    /// What the node has resident, in bytes.
    ///
    /// # Panics
    /// When it has ended.
    pub fn resident_bytes(&self) -> u64 {
        let pid = self.cluster.pid(NODE).expect("it was started");
        resident_bytes(pid).expect("the node has ended")
    }

    /// The operator's identity.
    ///
    /// # Panics
    /// When it cannot be read.
    pub fn operator_identity(&self) -> Identity {
        let folder = IdentityDir::new(&self.cluster.tool.operator);
        folder.load().expect("the operator's identity")
    }

    /// TLS as the operator has it.
    ///
    /// # Panics
    /// When its identity cannot be read.
    pub fn operator_tls(&self) -> ClientConfig {
        api_config(&self.operator_identity())
    }

    /// TLS for a client without a certificate.
    ///
    /// # Panics
    /// When the operator's folder, which names the authority, cannot be read.
    pub fn anonymous_tls(&self) -> ClientConfig {
        let authority = spki_sha256(&self.operator_identity().ca()[0]).expect("a certificate");
        join_client_config(authority).expect("a digest")
    }

    /// Asks the node to end, which it must do in order: nothing has broken it.
    pub fn stop(self) {
        self.cluster.stop();
    }
}

/// TLS towards the API with an identity.
///
/// # Panics
/// When it is none.
pub fn api_config(identity: &Identity) -> ClientConfig {
    let nodes = ExpectedPeer::of(identity.id().trust_domain(), &[Role::Node]);
    client_config(identity, nodes, ALPN_H2).expect("an authority")
}

/// The number of the only node.
pub const NODE: usize = 1;

/// The most that a node may grow by in an attack, in bytes: the advisories speak of hundreds of
/// megabytes, and an allocator retains a few after a burst.
pub const GROWTH_MAX: u64 = 16 << 20;

const CALL_TIMEOUT: Duration = wait::DEADLINE;
