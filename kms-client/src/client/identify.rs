//! Finds out which node listens at an address, for a list of nodes that is replaced.

use std::io;
use std::sync::Arc;

use common::error::Error;
use common::reason::Reason;
use net::dialer;
use net::identity::{Identity, NodeId, Role};
use net::tls::{self, ExpectedPeer};
use tokio::time::timeout;

use super::tls_error::LastTlsError;
use crate::limits::CONNECT_MAX;
use crate::model::malformed_answer;

/// Returns the id in the certificate of the node at `address`, `host:port`. It sends no request, so
/// it also works while that node is sealed and after `identity` has expired.
///
/// # Errors
///
/// `UNAVAILABLE` when nothing answers; `CERTIFICATE_FOREIGN` when it is no node of the cluster of
/// `identity`.
pub async fn identify_node(identity: &Identity, address: &str) -> Result<NodeId, Error> {
    let expected = ExpectedPeer::of(identity.id().trust_domain(), &[Role::Node]);
    let config = Arc::new(tls::client_config(identity, expected, tls::ALPN_H2)?);
    let connected = timeout(CONNECT_MAX, dialer::connect(address, config)).await;
    let connected = connected.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    let stream = connected.map_err(|error| not_connected(address, &error))?;
    let node = tls::peer_identity(stream.get_ref().1.peer_certificates())?;
    let id = node.id().parse();
    id.map(NodeId).map_err(|_| malformed_answer("node id"))
}

fn not_connected(address: &str, error: &io::Error) -> Error {
    let fault = LastTlsError::default();
    fault.record(error);
    if let Some(error) = fault.own_key_error() {
        return error;
    }
    match fault.verdict(None) {
        Some(problem) => Error::new(
            problem.reason(),
            format!("{address}: {}", problem.sentence()),
        ),
        None => Error::new(
            Reason::Unavailable,
            format!("{address} cannot be reached ({error}); is it a node's api port?"),
        ),
    }
}
