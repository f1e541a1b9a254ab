//! Single sign-on: exchanges an ID token of the cluster's OpenID Connect provider for an operator's
//! identity of some hours.
//!
//! [`describe_provider`] names the provider. The caller makes a [`LoginKey`], gets an ID token with
//! its [`nonce`] from the provider, and passes both to [`log_in`].

use std::sync::Arc;

use bytes::Bytes;
use common::error::Error;
pub use common::login::LoginKind;
use common::reason::Reason;
use envelope::id::ClusterId;
use net::identity::{Endpoint, Identity, IdentityDir, NodeId};
use net::tls;
use rcgen::{CertificateParams, KeyPair, PKCS_ECDSA_P256_SHA256, PublicKeyData};
use ring::digest::{SHA256, digest};
use rustls_pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use ward_proto::{Rpc, v1};
use zeroize::Zeroizing;

use crate::client::{Client, join_channel};
use crate::model::{OperatorRole, id_from_wire, roles_from_wire};

/// A node's join listener, and the authority that the node must belong to.
#[derive(Debug, Clone, Copy)]
pub struct LoginNode<'a> {
    /// `host:port`.
    pub address: &'a str,
    /// The hash of the authority's public key, as [`crate::identity::spki_sha256`] returns it.
    pub ca_spki_sha256: [u8; 32],
}

/// What a client needs to get an ID token.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProviderInfo {
    /// The cluster, for the [`nonce`].
    pub cluster_id: ClusterId,
    /// The provider's issuer URL.
    pub issuer: String,
    /// The client id of `ward login`; empty if it may not log in.
    pub tool_client_id: String,
    /// The client id of consoles; empty if they may not log in.
    pub console_client_id: String,
    /// The authorities of the provider's TLS certificate, PEM; empty for those of the host.
    pub ca_pem: String,
    /// The scopes to request in addition to `openid`.
    pub scopes: Vec<String>,
}

/// The private key of one session.
pub struct LoginKey(Zeroizing<KeyPair>);

impl LoginKey {
    /// Makes a key in memory.
    ///
    /// # Errors
    ///
    /// `INTERNAL` when the system has no random numbers.
    pub fn generate() -> Result<Self, Error> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(key_failed)?;
        Ok(Self(Zeroizing::new(key)))
    }

    /// PKCS#10 in DER.
    pub(crate) fn signing_request(&self) -> Result<Bytes, Error> {
        let request = CertificateParams::default().serialize_request(&*self.0);
        Ok(Bytes::copy_from_slice(request.map_err(key_failed)?.der()))
    }
}

/// A session, as returned by [`log_in`] or [`Client::use_console_link`].
#[derive(Clone)]
#[non_exhaustive]
pub struct Login {
    /// The key with its certificate, which cannot be renewed.
    pub identity: Identity,
    /// The operator's id.
    pub operator: String,
    /// The roles that the person's groups give.
    pub roles: Vec<OperatorRole>,
    /// Whether the provider's settings list the subject. Only then may the person approve.
    pub listed: bool,
    /// The session's last moment, in milliseconds since 1970-01-01 UTC.
    pub ends_ms: u64,
    /// Where the nodes are.
    pub endpoints: Vec<Endpoint>,
    index: u64,
}

impl Login {
    pub(crate) fn of_response(key: &LoginKey, response: v1::LoginResponse) -> Result<Self, Error> {
        let der = |bytes: Bytes| CertificateDer::from(Vec::from(bytes));
        let identity = Identity::new(
            PrivatePkcs8KeyDer::from(key.0.serialize_der()).into(),
            der(response.certificate_der),
            response.ca_der.into_iter().map(der).collect(),
        )?;
        let endpoint = |member: v1::Endpoint| Endpoint {
            node_id: NodeId(member.node_id),
            api: member.api_address,
            join: Some(member.join_address).filter(|address| !address.is_empty()),
        };
        Ok(Self {
            operator: identity.id().id().to_owned(),
            roles: roles_from_wire(&response.operator_roles)?,
            listed: response.listed,
            ends_ms: identity.facts().not_after_ms,
            endpoints: response.endpoints.into_iter().map(endpoint).collect(),
            index: response.index,
            identity,
        })
    }

    /// Opens a client that acts under this session, without a folder.
    ///
    /// # Errors
    ///
    /// As [`crate::ClientBuilder::open`].
    pub fn client(&self) -> Result<Client, Error> {
        let builder = Client::builder().identity(self.identity.clone());
        let client = builder.endpoints(self.endpoints.clone()).open()?;
        client.observe_index(self.index);
        Ok(client)
    }

    /// Stores the session in a folder, and replaces any identity that is there.
    ///
    /// # Errors
    ///
    /// `STORAGE` when the folder cannot be written; `CERTIFICATE_FOREIGN` for another key.
    pub fn store(&self, key: &LoginKey, dir: &IdentityDir) -> Result<(), Error> {
        dir.replace_key(&Zeroizing::new(key.0.serialize_pem()))?;
        dir.store_endpoints(&self.endpoints)?;
        dir.store_certificate(self.identity.certificate(), self.identity.ca())
            .map(drop)
    }
}

/// Returns the public settings of the cluster's provider.
///
/// # Errors
///
/// `INVALID_ARGUMENT` when the cluster has none; `CERTIFICATE_FOREIGN`; `UNAVAILABLE`.
pub async fn describe_provider(node: LoginNode<'_>) -> Result<ProviderInfo, Error> {
    let response = send(node, v1::DescribeLoginRequest {}).await?;
    Ok(ProviderInfo {
        cluster_id: id_from_wire("cluster id", &response.cluster_id)?,
        issuer: response.issuer,
        tool_client_id: response.tool_client_id,
        console_client_id: response.console_client_id,
        ca_pem: response.ca_pem,
        scopes: response.scopes,
    })
}

/// The `nonce` to request for the ID token. With it, a stolen token is useless without `key`.
#[must_use]
pub fn nonce(cluster_id: ClusterId, kind: LoginKind, key: &LoginKey) -> String {
    let mut spki_sha256 = [0; 32];
    spki_sha256.copy_from_slice(digest(&SHA256, &key.0.subject_public_key_info()).as_ref());
    kind.nonce(cluster_id, &spki_sha256)
}

/// Exchanges an ID token for a session. The cluster accepts a token once.
///
/// # Errors
///
/// `TOKEN_INVALID` when the token is used, expired, or for another client, key or kind; `DENIED`
/// when the person's groups give no role, or the person is revoked; `UNAVAILABLE` when the node or
/// the provider does not answer.
pub async fn log_in(
    node: LoginNode<'_>,
    id_token: &str,
    key: &LoginKey,
    kind: LoginKind,
) -> Result<Login, Error> {
    let request = v1::LoginRequest {
        id_token: id_token.to_owned(),
        csr_der: key.signing_request()?,
        kind: kind.as_str().to_owned(),
    };
    Login::of_response(key, send(node, request).await?)
}

async fn send<R: Rpc>(node: LoginNode<'_>, request: R) -> Result<R::Response, Error> {
    let config = Arc::new(tls::join_client_config(node.ca_spki_sha256)?);
    join_channel::send(node.address, config, request).await
}

fn key_failed(error: rcgen::Error) -> Error {
    Error::new(Reason::Internal, "the key of a login cannot be made").with_source(error)
}
