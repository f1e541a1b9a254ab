//! Secrets: list, read, write, generate, configure, delete, undelete, erase.

use bytes::Bytes;
use common::error::Error;
use common::reason::Reason;
use common::secret::{check_name, check_value};
use envelope::secret::SecretBytes;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::Client;
use crate::model::{
    PasswordRules, Secret, SecretSettingsChange, SecretValue, SecretWritten,
    custom_metadata_from_wire, secret_metadata_from_wire,
};

impl Client {
    /// Lists the secrets whose names begin with `prefix`, by name and without values.
    ///
    /// # Errors
    ///
    /// `DENIED` without `ListSecrets`. An application has it for a prefix below `app/ITS_ID/`.
    pub async fn list_secrets(&self, prefix: &str) -> Result<Vec<Secret>, Error> {
        let request = v1::ListSecretsRequest {
            prefix: prefix.to_owned(),
            ..Default::default()
        };
        self.secret_pages(request).await
    }

    /// As [`Client::list_secrets`], also those without a readable version: secrets that have only
    /// hidden versions or settings, and removed ones that can be brought back.
    ///
    /// # Errors
    ///
    /// As [`Client::list_secrets`].
    pub async fn list_all_secrets(&self, prefix: &str) -> Result<Vec<Secret>, Error> {
        let request = v1::ListSecretsRequest {
            prefix: prefix.to_owned(),
            include_empty: true,
            ..Default::default()
        };
        self.secret_pages(request).await
    }

    /// Describes one secret that has a readable version, without values.
    ///
    /// # Errors
    ///
    /// `OBJECT_NOT_FOUND`; `DENIED` without `ListSecrets`.
    pub async fn describe_secret(&self, name: &str) -> Result<Secret, Error> {
        let secret = self.describe_any_secret(name).await?;
        if secret.versions.is_empty() {
            let message = "no such secret, or none of its versions is readable; `ward secret list \
                           --deleted` shows what can be brought back";
            return Err(Error::new(Reason::ObjectNotFound, message));
        }
        Ok(secret)
    }

    /// Describes any of the secrets that [`Client::list_all_secrets`] lists.
    ///
    /// # Errors
    ///
    /// As [`Client::describe_secret`].
    pub async fn describe_any_secret(&self, name: &str) -> Result<Secret, Error> {
        check_name(name)?;
        let request = v1::ListSecretsRequest {
            prefix: name.to_owned(),
            include_empty: true,
            exact: true,
            ..Default::default()
        };

        let mut found = self.secret_pages(request).await?.into_iter();
        found.find(|secret| secret.name == name).ok_or_else(|| {
            let message = "no such secret; `ward secret list` shows them";
            Error::new(Reason::ObjectNotFound, message)
        })
    }

    /// Returns the value of a version, or of the newest. The audit record has the `reason`.
    ///
    /// # Errors
    ///
    /// `DENIED` unless a policy that names `ReadSecret` permits it; `OBJECT_NOT_FOUND`;
    /// `INVALID_ARGUMENT` for a reason that is empty, or not one line of at most 200 bytes.
    pub async fn read_secret(
        &self,
        name: &str,
        version: Option<u32>,
        reason: &str,
    ) -> Result<SecretValue, Error> {
        let request = v1::ReadSecretRequest {
            name: name.to_owned(),
            version: version.unwrap_or_default(),
            reason: reason.to_owned(),
            current: false,
        };
        self.call(request).await.map(value_from_wire)
    }

    /// Returns the value of [`Secret::current_version`], which a rotation changes only once it is
    /// confirmed.
    ///
    /// # Errors
    ///
    /// `OBJECT_NOT_FOUND` if that version is deleted, or as [`Client::read_secret`].
    pub async fn read_current_secret(
        &self,
        name: &str,
        reason: &str,
    ) -> Result<SecretValue, Error> {
        let request = v1::ReadSecretRequest {
            name: name.to_owned(),
            version: 0,
            reason: reason.to_owned(),
            current: true,
        };
        let read = value_from_wire(self.call(request).await?);

        // An older node has returned the newest version.
        match read.version_in_use.filter(|in_use| *in_use != read.version) {
            Some(in_use) => self.read_secret(name, Some(in_use), reason).await,
            None => Ok(read),
        }
    }

    /// Stores a value as a new version, which is then in use. Without an `owner` the secret has
    /// its former one, or else the caller. An application needs an explicit grant.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for an invalid name, and for a value that is empty or over 48 KiB.
    pub async fn put_secret(
        &self,
        name: &str,
        value: &[u8],
        owner: Option<&str>,
    ) -> Result<SecretWritten, Error> {
        check_value(value)?;
        let request = admin::PutSecretRequest {
            name: name.to_owned(),
            value: Bytes::copy_from_slice(value),
            owner: owner.unwrap_or_default().to_owned(),
            ..Default::default()
        };
        let response = self.call(request).await?;
        written(response.version, response.secret)
    }

    /// Stores a value as a new version, and displaces earlier ones only by `max_versions`. With
    /// `expected_version` only if that is the current version, or a newest one after it; `Some(0)`
    /// expects that there is none. An application needs an explicit grant.
    ///
    /// # Errors
    ///
    /// `CONFLICT` for another version; `INVALID_ARGUMENT` when the secret has 16 versions and no
    /// `max_versions`, or as [`Client::put_secret`]; `VERSION_NEWER` from older nodes.
    pub async fn add_secret_version(
        &self,
        name: &str,
        value: &[u8],
        expected_version: Option<u32>,
    ) -> Result<SecretWritten, Error> {
        check_value(value)?;
        let request = admin::AddSecretVersionRequest {
            name: name.to_owned(),
            value: Bytes::copy_from_slice(value),
            expected_version,
            ..Default::default()
        };
        let response = self.call(request).await?;
        written(response.version, response.secret)
    }

    /// Has the cluster generate a new version, and creates the secret if there is none. Without
    /// `rules` those of the secret apply, or else the default. An operator verb.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for an invalid name, and for rules that no value meets.
    pub async fn generate_secret(
        &self,
        name: &str,
        rules: Option<&PasswordRules>,
        owner: Option<&str>,
    ) -> Result<SecretWritten, Error> {
        let request = admin::GenerateSecretRequest {
            name: name.to_owned(),
            rules: rules.map(Into::into),
            owner: owner.unwrap_or_default().to_owned(),
            create: true,
            write: None,
        };
        let response = self.call(request).await?;
        written(response.version, response.secret)
    }

    /// As [`Client::generate_secret`], for a secret that exists.
    ///
    /// # Errors
    ///
    /// `OBJECT_NOT_FOUND`, or as [`Client::generate_secret`].
    pub async fn rotate_secret(
        &self,
        name: &str,
        rules: Option<&PasswordRules>,
    ) -> Result<SecretWritten, Error> {
        let request = admin::GenerateSecretRequest {
            name: name.to_owned(),
            rules: rules.map(Into::into),
            ..Default::default()
        };
        let response = self.call(request).await?;
        written(response.version, response.secret)
    }

    /// Records which version is in use, or changes the owner. An operator verb.
    ///
    /// # Errors
    ///
    /// `OBJECT_NOT_FOUND` when there is no such secret or version.
    pub async fn update_secret(
        &self,
        name: &str,
        version_in_use: Option<u32>,
        owner: Option<&str>,
    ) -> Result<Secret, Error> {
        let request = admin::UpdateSecretRequest {
            name: name.to_owned(),
            version_in_use: version_in_use.unwrap_or_default(),
            owner: owner.unwrap_or_default().to_owned(),
            write: None,
        };
        secret_metadata_from_wire(self.call(request).await?.secret)
    }

    /// Deletes one version, or the whole secret. An application needs an explicit grant.
    ///
    /// # Errors
    ///
    /// `OBJECT_NOT_FOUND`; `INVALID_ARGUMENT` for the version in use.
    pub async fn delete_secret(&self, name: &str, version: Option<u32>) -> Result<(), Error> {
        self.remove_secret(name, version).await.map(drop)
    }

    /// As [`Client::delete_secret`], and returns whether an operator can undo it for seven days.
    /// That is so unless a node of the cluster is older than 0.4.0.
    ///
    /// # Errors
    ///
    /// As [`Client::delete_secret`].
    pub async fn remove_secret(&self, name: &str, version: Option<u32>) -> Result<bool, Error> {
        let request = admin::DeleteSecretRequest {
            name: name.to_owned(),
            version,
            write: None,
        };
        Ok(self.call(request).await?.undoable)
    }

    /// Deletes versions, or without any the current one. They can be brought back for seven days.
    /// Numbers that the secret lacks are skipped.
    ///
    /// # Errors
    ///
    /// `OBJECT_NOT_FOUND`; `DENIED` without `DeleteSecret`; `VERSION_NEWER` while a node is older
    /// than 0.4.0.
    pub async fn delete_secret_versions(
        &self,
        name: &str,
        versions: &[u32],
    ) -> Result<Secret, Error> {
        let request = admin::DeleteSecretVersionsRequest {
            name: name.to_owned(),
            versions: versions.to_vec(),
            destroy: false,
            write: None,
        };
        secret_metadata_from_wire(self.call(request).await?.secret)
    }

    /// As [`Client::delete_secret_versions`], but only an operator can bring them back.
    ///
    /// # Errors
    ///
    /// As [`Client::delete_secret_versions`].
    pub async fn destroy_secret_versions(
        &self,
        name: &str,
        versions: &[u32],
    ) -> Result<Secret, Error> {
        let request = admin::DeleteSecretVersionsRequest {
            name: name.to_owned(),
            versions: versions.to_vec(),
            destroy: true,
            write: None,
        };
        secret_metadata_from_wire(self.call(request).await?.secret)
    }

    /// Brings hidden versions back, or without any those of the last deletion. For an application,
    /// numbers that it cannot bring back are skipped.
    ///
    /// # Errors
    ///
    /// As [`Client::delete_secret_versions`].
    pub async fn undelete_secret(&self, name: &str, versions: &[u32]) -> Result<Secret, Error> {
        let request = admin::UndeleteSecretRequest {
            name: name.to_owned(),
            versions: versions.to_vec(),
            write: None,
        };
        secret_metadata_from_wire(self.call(request).await?.secret)
    }

    /// Erases hidden versions at once, or without any all of them. An operator verb.
    ///
    /// # Errors
    ///
    /// As [`Client::delete_secret_versions`].
    pub async fn erase_secret(&self, name: &str, versions: &[u32]) -> Result<Secret, Error> {
        let request = admin::EraseSecretRequest {
            name: name.to_owned(),
            versions: versions.to_vec(),
            write: None,
        };
        secret_metadata_from_wire(self.call(request).await?.secret)
    }

    /// Changes settings, and creates the secret without a version if there is none.
    ///
    /// # Errors
    ///
    /// `DENIED` without `PutSecret`, and without `DeleteSecret` if it sets or lowers
    /// `max_versions`; `INVALID_ARGUMENT`; `VERSION_NEWER` while a node is older than 0.4.0.
    pub async fn configure_secret(
        &self,
        name: &str,
        change: SecretSettingsChange,
    ) -> Result<Secret, Error> {
        let entry = |(key, value)| v1::SecretMetadataEntry { key, value };
        let request = admin::ConfigureSecretRequest {
            name: name.to_owned(),
            max_versions: change.max_versions,
            cas_required: change.cas_required,
            clear_metadata: change.clear_metadata,
            remove_metadata: change.remove_metadata,
            set_metadata: change.set_metadata.into_iter().map(entry).collect(),
            write: None,
        };
        secret_metadata_from_wire(self.call(request).await?.secret)
    }

    async fn secret_pages(
        &self,
        mut request: v1::ListSecretsRequest,
    ) -> Result<Vec<Secret>, Error> {
        let mut secrets = Vec::new();
        loop {
            let page = self.call(request.clone()).await?;
            for secret in page.secrets {
                secrets.push(secret_metadata_from_wire(Some(secret))?);
            }
            if page.next_page_token.is_empty() {
                return Ok(secrets);
            }
            request.page_token = page.next_page_token;
        }
    }
}

fn value_from_wire(response: v1::ReadSecretResponse) -> SecretValue {
    SecretValue {
        value: SecretBytes::new(response.value.to_vec()),
        version: response.version,
        version_in_use: Some(response.version_in_use).filter(|version| *version != 0),
        written_ms: response.written_ms,
        custom_metadata: custom_metadata_from_wire(response.custom_metadata),
    }
}

fn written(version: u32, secret: Option<v1::Secret>) -> Result<SecretWritten, Error> {
    let secret = secret_metadata_from_wire(secret)?;
    Ok(SecretWritten { version, secret })
}
