//! Makes a node's directory a member's: the client library exchanges the token, the server stores
//! what it got. Used by `ward enroll` and `ward up`.

use common::error::Error;
use common::reason::Reason;
use envelope::token::JoinToken;
use kms_server::{Config, Joined, NodeError};
use net::join::NodeAddresses;

/// Joins the node of `config` through the join listener of any member.
///
/// # Errors
/// When the directory belongs to a cluster already, the token is refused, or no member answers.
pub(crate) async fn join_node(
    config: Config,
    endpoint: &str,
    token: &str,
) -> Result<Joined, NodeError> {
    let token = JoinToken::decode(token)
        .map_err(|error| Error::new(Reason::TokenInvalid, error.to_string()))?;
    let exchange = async |csr_der: &[u8], addresses: &NodeAddresses| {
        kms_client::join::join(endpoint, &token, csr_der, Some(addresses)).await
    };
    kms_server::join(config, exchange).await
}
