//! The provider for single sign-on, and the sessions of people. All are operator verbs.

use common::error::Error;
use ward_proto::admin::v1 as admin;

use super::Client;
use crate::model::{LoginProvider, Person};

impl Client {
    /// Stores or replaces the provider. The sessions end for which the new settings would give
    /// another name or other roles.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for settings that cannot work; `APPROVAL_REQUIRED` wherever inviting an
    /// operator takes two; `CONFLICT` when [`LoginProvider::revision`] is not the stored one.
    pub async fn set_login_provider(&self, provider: &LoginProvider) -> Result<(), Error> {
        let request = admin::SetLoginProviderRequest {
            provider: Some(provider.clone().into()),
            expected_revision: provider.revision,
            write: None,
        };
        self.call(request).await.map(drop)
    }

    /// Returns the provider, if the cluster has one.
    ///
    /// # Errors
    ///
    /// `DENIED` without `ReadIdentities`.
    pub async fn describe_login_provider(&self) -> Result<Option<LoginProvider>, Error> {
        let response = self.call(admin::DescribeLoginProviderRequest {}).await?;
        let provider = response.provider.map(LoginProvider::try_from).transpose()?;
        let revision = Some(response.revision);
        Ok(provider.map(|provider| LoginProvider {
            revision,
            ..provider
        }))
    }

    /// Deletes the provider, and ends all sessions.
    ///
    /// # Errors
    ///
    /// `DENIED` without `DeleteLoginProvider`.
    pub async fn delete_login_provider(&self) -> Result<(), Error> {
        let request = admin::DeleteLoginProviderRequest { write: None };
        self.call(request).await.map(drop)
    }

    /// Lists the people who have logged in, with their sessions.
    ///
    /// # Errors
    ///
    /// `DENIED` without `ReadIdentities`.
    pub async fn list_logins(&self) -> Result<Vec<Person>, Error> {
        let response = self.call(admin::ListLoginsRequest {}).await?;
        response.people.into_iter().map(TryInto::try_into).collect()
    }

    /// Ends this client's session: its certificate is refused from then on.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` when the identity is not from a login.
    pub async fn log_out(&self) -> Result<(), Error> {
        let request = admin::LogoutRequest { write: None };
        self.call(request).await.map(drop)
    }
}
