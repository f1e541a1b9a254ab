//! Exchanges a person's ID token at the cluster for a certificate of their own.

use common::error::Error;
use kms_client::Client;
use kms_client::login::{LoginKey, LoginKind, ProviderInfo, nonce};
use kms_client::login_nodes::LoginNodes;

use crate::actor::Login;

/// A cluster that accepts the ID tokens of this console.
pub(super) struct PersonalLogins {
    /// Of the console's own identity; it only finds the nodes.
    client: Client,
    provider: ProviderInfo,
}

impl PersonalLogins {
    pub(super) async fn new(client: Client, issuer: &str, client_id: &str) -> Result<Self, Error> {
        let nodes = LoginNodes::of_cluster(&client).await?;
        let provider = nodes.describe_provider().await?;
        let is_same_issuer = provider.issuer.trim_end_matches('/') == issuer.trim_end_matches('/');
        if !is_same_issuer || provider.console_client_id != client_id {
            return Err(Error::invalid(format!(
                "the cluster accepts consoles with the issuer {:?} and the client id {:?}; correct \
                 the options, or run `ward provider edit --console-client-id`",
                provider.issuer, provider.console_client_id
            )));
        }
        Ok(Self { client, provider })
    }

    /// Those that make the provider send the groups.
    pub(super) fn scopes(&self) -> &[String] {
        &self.provider.scopes
    }

    /// A key for one login, and the nonce that ties its ID token to it.
    pub(super) fn new_key(&self) -> Result<(LoginKey, String), Error> {
        let key = LoginKey::generate()?;
        let nonce = nonce(self.provider.cluster_id, LoginKind::Console, &key);
        Ok((key, nonce))
    }

    pub(super) async fn log_in(&self, id_token: &str, key: &LoginKey) -> Result<Login, Error> {
        let nodes = LoginNodes::of_cluster(&self.client).await?;
        Login::open(nodes.log_in(id_token, key, LoginKind::Console).await?).await
    }
}
