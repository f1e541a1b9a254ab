//! The result of joining the cluster, and what a joining node sends: exchanged by the client
//! library, stored by nodes and by the tool.

use envelope::id::ClusterId;
use rustls_pki_types::CertificateDer;

use crate::identity::{Endpoint, Identity, IdentityDir, NodeId};
use common::error::Error;

/// Where a joining node will be reached, each `host:port`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeAddresses {
    /// The address that clients connect to, as `host:port`.
    pub api: String,
    /// The address that the other nodes connect to, as `host:port`.
    pub peer: String,
    /// The address that accepts requests to join the cluster, as `host:port`.
    pub join: String,
}

/// A member of the cluster, as a joiner gets to know it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The node's id, the N in `node-N`.
    pub node_id: NodeId,
    /// The addresses at which the node is reached.
    pub addresses: NodeAddresses,
    /// SubjectPublicKeyInfo, DER: peers are known by it.
    pub public_key_der: Vec<u8>,
}

/// The certificate and cluster details received on joining a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Joined {
    /// For the public key of the request.
    pub certificate: CertificateDer<'static>,
    /// The certificates of the cluster's certificate authority, in DER.
    pub ca: Vec<CertificateDer<'static>>,
    /// The id of the cluster that was joined.
    pub cluster_id: ClusterId,
    /// Its name in SPIFFE ids.
    pub trust_domain: String,
    /// For a node: its id, never given before.
    pub node_id: Option<NodeId>,
    /// The members, for the first contact.
    pub members: Vec<Member>,
}

impl Joined {
    /// Lists where clients and joiners reach the members.
    #[must_use]
    pub fn endpoints(&self) -> Vec<Endpoint> {
        let endpoint = |member: &Member| Endpoint {
            node_id: member.node_id,
            api: member.addresses.api.clone(),
            join: Some(member.addresses.join.clone()).filter(|address| !address.is_empty()),
        };
        self.members.iter().map(endpoint).collect()
    }

    /// Stores certificate, authority and endpoints in the folder that made the request.
    ///
    /// # Errors
    ///
    /// As [`IdentityDir::store_certificate`] and [`IdentityDir::store_endpoints`].
    pub fn store(&self, dir: &IdentityDir) -> Result<Identity, Error> {
        dir.store_endpoints(&self.endpoints())?;
        dir.store_certificate(&self.certificate, &self.ca)
    }
}
