//! The TLS configurations of the three listeners. They are replaced when the node's certificate is
//! renewed.

use std::sync::Arc;

use arc_swap::ArcSwap;
use net::identity::{Identity, Role};
use net::tls::{
    ALPN_H2, ExpectedPeer, ExpiryCheck, client_verifier, join_server_config, server_config,
    server_config_with,
};
use rustls::ServerConfig;

use crate::listener::peer_verifier::{KnownPeers, PeerVerifier};

/// The certificate that each listener presents, and those that it demands. Read at each handshake.
pub(crate) struct TlsConfigs {
    /// For clients: they need a certificate of the authority, in any role.
    pub(crate) api: Arc<ArcSwap<ServerConfig>>,
    /// For peers: they need a member's key.
    pub(crate) peer: Arc<ArcSwap<ServerConfig>>,
    /// For joiners: they need no certificate.
    pub(crate) join: Arc<ArcSwap<ServerConfig>>,
    known: Arc<dyn KnownPeers>,
}

impl TlsConfigs {
    /// Makes all three.
    ///
    /// # Errors
    /// When the identity's authority cannot be used.
    pub(crate) fn new(
        identity: &Identity,
        known: Arc<dyn KnownPeers>,
    ) -> Result<Self, common::error::Error> {
        Ok(Self {
            api: Arc::new(ArcSwap::from_pointee(api(identity)?)),
            peer: Arc::new(ArcSwap::from_pointee(peer(identity, &known)?)),
            join: Arc::new(ArcSwap::from_pointee(join_server_config(identity)?)),
            known,
        })
    }

    /// Makes every later handshake use `identity`.
    ///
    /// # Errors
    /// When the identity's authority cannot be used. The present configurations then stay.
    pub(crate) fn replace(&self, identity: &Identity) -> Result<(), common::error::Error> {
        let configs = (
            api(identity)?,
            peer(identity, &self.known)?,
            join_server_config(identity)?,
        );
        self.api.store(Arc::new(configs.0));
        self.peer.store(Arc::new(configs.1));
        self.join.store(Arc::new(configs.2));
        Ok(())
    }
}

/// The API's middleware checks the dates, so that the refusal has a reason, and an expired
/// certificate can be renewed.
fn api(identity: &Identity) -> Result<ServerConfig, common::error::Error> {
    let clients = ExpectedPeer::of(identity.id().trust_domain(), Role::ALL);
    server_config(identity, clients, ExpiryCheck::LeftToTheServer, ALPN_H2)
}

fn peer(
    identity: &Identity,
    known: &Arc<dyn KnownPeers>,
) -> Result<ServerConfig, common::error::Error> {
    let nodes = ExpectedPeer::of(identity.id().trust_domain(), &[Role::Node]);
    let authority = client_verifier(identity, nodes, ExpiryCheck::LeftToTheServer)?;
    let verifier = PeerVerifier::new(Arc::clone(known), authority);
    server_config_with(identity, verifier, ALPN_H2)
}
