//! Enters an existing cluster: exchanges a join token for a node's identity.

use common::error::Error;
use common::reason::Reason;
use net::identity::IdentityDir;
use net::join::{Member, NodeAddresses};

use crate::config::Config;
use crate::node::NodeError;
use crate::node::identity_file::IdentityFile;
use crate::node::layout::Layout;
use crate::state::NodeId;

#[derive(Debug)]
pub struct Joined {
    /// The cluster, lower-case hex.
    pub cluster_id: String,
    /// The new node's id, never given before.
    pub node_id: u64,
    /// The members before it, for the first contact.
    pub members: Vec<Member>,
}

/// Makes the node's key, lets `exchange` turn a join token into a certificate for it, and writes
/// the node's identity; the node becomes a learner, then a voter, once it is started with
/// [`crate::run`].
///
/// `exchange` gets the signing request and the addresses to announce. The caller provides it with
/// the client library, which this crate does not use.
///
/// Repeated after a crash with the same token it gets the same id, since the key is the same.
///
/// # Errors
/// When the directory belongs to a cluster already, the token is refused, or no member answers.
pub async fn join(
    config: Config,
    exchange: impl AsyncFnOnce(&[u8], &NodeAddresses) -> Result<net::join::Joined, Error>,
) -> Result<Joined, NodeError> {
    let layout = Layout::new(&config.data_dir);
    if IdentityFile::load(layout.root())?.is_some() {
        return Err(NodeError::AlreadyInitialised {
            path: layout.root().to_owned(),
        });
    }
    config.check_advertised()?;
    layout.create()?;
    let tls = IdentityDir::new(layout.tls());
    let addresses = config.addresses();
    let addresses = NodeAddresses {
        api: addresses.api,
        peer: addresses.peer,
        join: addresses.join,
    };
    let csr_der = tls.create_csr()?;
    let joined = exchange(&csr_der, &addresses).await?;
    let node_id = joined.node_id.ok_or_else(|| {
        let message = "the token is for another role; a node needs one for role `node`";
        Error::new(Reason::TokenInvalid, message)
    })?;
    // With the endpoints, so that the tool can use the node's identity for requests.
    joined.store(&tls)?;
    // The last file: from here on the directory is a node's.
    let cluster_id = joined.cluster_id;
    let node_id = NodeId(node_id.0);
    IdentityFile::new(cluster_id, node_id).store(layout.root())?;
    Ok(Joined {
        cluster_id: cluster_id.to_string(),
        node_id: node_id.0,
        members: joined.members,
    })
}
