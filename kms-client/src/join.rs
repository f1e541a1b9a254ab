//! Joining a cluster with a token. Every node, gateway, operator and application does it once, to
//! get the identity that a [`crate::Client`] needs.

use std::sync::Arc;

use bytes::Bytes;
use common::error::Error;
use envelope::token::JoinToken;
use net::identity::NodeId;
pub use net::join::{Joined, Member, NodeAddresses};
use net::tls;
use rustls_pki_types::CertificateDer;
use ward_proto::v1;

use crate::client::join_channel;
use crate::model::{GatewayRole, id_from_wire, malformed_answer};

/// Exchanges a token for an identity at one node's join listener. The node must belong to the
/// authority that the token names. May be repeated with the same token and request.
///
/// ```no_run
/// # async fn example(token: &str) -> kms_client::Result<()> {
/// use kms_client::{JoinToken, identity::IdentityDir, join::join};
///
/// let dir = IdentityDir::new("/etc/ward/reader");
/// let token = JoinToken::decode(token)?;
/// let joined = join("10.0.0.5:7301", &token, &dir.create_csr()?, None).await?;
/// joined.store(&dir)?;
/// let client = kms_client::Client::open(dir.path())?;
/// # Ok(())
/// # }
/// ```
///
/// # Errors
///
/// `TOKEN_INVALID` when it is unknown, used with another key or past its date;
/// `CERTIFICATE_FOREIGN` when the server is not of the token's cluster; `UNAVAILABLE`.
pub async fn join(
    address: &str,
    token: &JoinToken,
    csr_der: &[u8],
    node: Option<&NodeAddresses>,
) -> Result<Joined, Error> {
    read(send(address, token, csr_der, node, None).await?)
}

/// As [`join`], and also returns the name of the application's host, if the invitation has one.
///
/// # Errors
///
/// As [`join`].
pub async fn join_with_host(
    address: &str,
    token: &JoinToken,
    csr_der: &[u8],
) -> Result<(Joined, Option<String>), Error> {
    let response = send(address, token, csr_der, None, None).await?;
    let host = Some(response.host.clone()).filter(|host| !host.is_empty());
    Ok((read(response)?, host))
}

/// As [`join`], for a gateway that will announce this role.
///
/// # Errors
///
/// As [`join`]; `TOKEN_INVALID` also when the token is for the other role. It then stays unused.
pub async fn join_as_gateway(
    address: &str,
    token: &JoinToken,
    csr_der: &[u8],
    role: GatewayRole,
) -> Result<Joined, Error> {
    read(send(address, token, csr_der, None, Some(role)).await?)
}

async fn send(
    address: &str,
    token: &JoinToken,
    csr_der: &[u8],
    node: Option<&NodeAddresses>,
    gateway_role: Option<GatewayRole>,
) -> Result<v1::JoinResponse, Error> {
    let config = Arc::new(tls::join_client_config(token.ca_spki_sha256)?);
    let request = v1::JoinRequest {
        token: token.encode()?.as_str().to_owned(),
        csr_der: Bytes::copy_from_slice(csr_der),
        peer_address: node.map(|it| it.peer.clone()).unwrap_or_default(),
        api_address: node.map(|it| it.api.clone()).unwrap_or_default(),
        join_address: node.map(|it| it.join.clone()).unwrap_or_default(),
        gateway_role: gateway_role.map_or("", GatewayRole::as_str).to_owned(),
    };
    join_channel::send(address, config, request).await
}

fn read(response: v1::JoinResponse) -> Result<Joined, Error> {
    if response.certificate_der.is_empty() || response.ca_der.is_empty() {
        return Err(malformed_answer("certificate"));
    }
    let der = |bytes: Bytes| CertificateDer::from(Vec::from(bytes));
    Ok(Joined {
        certificate: der(response.certificate_der),
        ca: response.ca_der.into_iter().map(der).collect(),
        cluster_id: id_from_wire("cluster id", &response.cluster_id)?,
        trust_domain: response.trust_domain,
        node_id: (response.node_id != 0).then_some(NodeId(response.node_id)),
        members: response.endpoints.into_iter().map(member).collect(),
    })
}

fn member(endpoint: v1::Endpoint) -> Member {
    Member {
        node_id: NodeId(endpoint.node_id),
        addresses: NodeAddresses {
            api: endpoint.api_address,
            peer: endpoint.peer_address,
            join: endpoint.join_address,
        },
        public_key_der: endpoint.public_key_der.into(),
    }
}
