//! The TLS configurations of the three listeners.
//!
//! One is made for each handshake, from the node's certificate and the authorities of its state. So
//! there is no copy that could lag behind a rotation, a restore or a snapshot.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use common::error::Error;
use net::identity::{Identity, Role};
use net::tls::{
    ALPN_H2, ExpectedPeer, ExpiryCheck, client_verifier, join_server_config, server_config,
    server_config_with,
};
use rustls::ServerConfig;
use rustls_pki_types::CertificateDer;

use crate::ca::chain;
use crate::limits::HANDSHAKE_RENEWAL_WAIT;
use crate::listener::peer_verifier::{KnownPeers, PeerVerifier};
use crate::raft::Replica;
use crate::state::Index;

/// Whom a listener serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Port {
    /// Clients: they need a certificate of a trusted authority, in any role.
    Api,
    /// Peers: they need a member's key.
    Peer,
    /// Joiners: they need no certificate.
    Join,
}

impl Port {
    /// Its name in the log and in metrics.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Api => "api",
            Self::Peer => "peer",
            Self::Join => "join",
        }
    }
}

/// The certificate that each listener presents, and those that it demands.
pub(crate) struct TlsConfigs {
    identity: Arc<ArcSwap<Identity>>,
    replica: Replica,
    known: Arc<dyn KnownPeers>,
}

impl TlsConfigs {
    /// # Errors
    /// When the authorities cannot be used.
    pub(crate) fn new(
        identity: Arc<ArcSwap<Identity>>,
        replica: Replica,
        known: Arc<dyn KnownPeers>,
    ) -> Result<Self, Error> {
        let configs = Self {
            identity,
            replica,
            known,
        };

        // A node that could accept no client does not start.
        configs.build(Port::Api)?;
        Ok(configs)
    }

    /// The configuration for a handshake that begins now.
    ///
    /// # Errors
    /// When the authorities cannot be used.
    pub(crate) async fn for_handshake(&self, port: Port) -> Result<ServerConfig, Error> {
        // Peers know this node by its key, and the renewal needs them.
        if port != Port::Peer {
            wait_for_renewal(&self.replica, &self.identity, HANDSHAKE_RENEWAL_WAIT).await;
        }
        self.build(port)
    }

    fn build(&self, port: Port) -> Result<ServerConfig, Error> {
        let own = self.identity.load();
        let authorities = self.replica.read(|index| trusted_authorities(index, &own));
        let identity = own.with_ca(authorities);

        match port {
            Port::Api => api(&identity),
            Port::Peer => peer(&identity, &self.known),
            Port::Join => join_server_config(&identity),
        }
    }
}

/// Whether the node's certificate is from another authority than the one that signs for nodes.
/// Clients that have followed `retire` refuse it.
pub(crate) fn has_retired_issuer(replica: &Replica, identity: &Identity) -> bool {
    let signer = replica.read(|index| {
        let cluster = index.cluster().filter(|_| index.authority_steps() > 0)?;
        cluster.ca_certificates.first().cloned()
    });
    signer.is_some_and(|signer| !chain::is_issued_by(identity.certificate(), &signer))
}

/// Waits while the node's certificate has a retired issuer, but no longer than `limit`: without a
/// leader it is not renewed, and the node must still serve whoever accepts it.
pub(crate) async fn wait_for_renewal(
    replica: &Replica,
    identity: &ArcSwap<Identity>,
    limit: Duration,
) {
    let deadline = sys::clock::monotonic() + limit;
    let mut checked = identity.load_full();

    while has_retired_issuer(replica, &checked) {
        // Each check verifies a signature, so it is repeated only for another certificate.
        while Arc::ptr_eq(&checked, &identity.load_full()) {
            if deadline <= sys::clock::monotonic() {
                return;
            }
            tokio::time::sleep(RENEWAL_POLL).await;
        }
        checked = identity.load_full();
    }
}

/// Those of the state. Until a new node has applied its own joining, the authorities that came with
/// its certificate are newer.
fn trusted_authorities(index: &Index, own: &Identity) -> Vec<CertificateDer<'static>> {
    let has_joined = index.identity(Role::Node.into(), own.id().id()).is_some();
    if !has_joined {
        return own.ca().to_vec();
    }

    let trusted = index.trusted_authorities().into_iter();
    trusted.map(CertificateDer::from).collect()
}

/// The API's middleware checks the dates, so that the refusal has a reason, and an expired
/// certificate can be renewed.
fn api(identity: &Identity) -> Result<ServerConfig, Error> {
    let clients = ExpectedPeer::of(identity.id().trust_domain(), Role::ALL);
    server_config(identity, clients, ExpiryCheck::LeftToTheServer, ALPN_H2)
}

fn peer(identity: &Identity, known: &Arc<dyn KnownPeers>) -> Result<ServerConfig, Error> {
    let nodes = ExpectedPeer::of(identity.id().trust_domain(), &[Role::Node]);
    let authority = client_verifier(identity, nodes, ExpiryCheck::LeftToTheServer)?;
    let verifier = PeerVerifier::new(Arc::clone(known), authority);
    server_config_with(identity, verifier, ALPN_H2)
}

const RENEWAL_POLL: Duration = Duration::from_millis(20);
