//! Clients of one node, whichever cluster member that node currently is.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use kms_client::Client;
use net::identity::{Endpoint, NodeId};
use tokio::runtime::Handle;

pub struct NodeProxy {
    pub node: usize,
    pub(super) runtime: Handle,
    pub(super) api: SocketAddr,
    /// The member that the node is.
    pub(super) member: Arc<AtomicU64>,
    /// The folder of the client's identity.
    pub(super) identity: PathBuf,
    pub(super) deadline: Duration,
    /// The last client, with the member that it calls.
    pub(super) client: Mutex<Option<(u64, Client)>>,
}

impl NodeProxy {
    /// The member that the node currently is.
    pub fn member(&self) -> u64 {
        self.member.load(Ordering::Relaxed)
    }

    /// A client that calls this node only.
    ///
    /// # Panics
    /// When the identity cannot be read.
    pub fn client(&self) -> Client {
        let member = self.member();
        let mut last = self.client.lock().expect("no thread panicked");
        match &*last {
            Some((known, client)) if *known == member => client.clone(),
            Some(_) | None => {
                let client = self.open(member);
                *last = Some((member, client.clone()));
                client
            }
        }
    }

    /// A client with a connection of its own.
    ///
    /// # Panics
    /// When the identity cannot be read.
    pub fn open(&self, member: u64) -> Client {
        let _inside = self.runtime.enter();
        let endpoint = Endpoint {
            node_id: NodeId(member),
            api: self.api.to_string(),
            join: None,
        };
        let client = Client::builder()
            .dir(&self.identity)
            .endpoints(vec![endpoint])
            .only_node(member)
            .deadline(self.deadline);
        client.open().expect("an identity")
    }
}
