//! Aliases: names of keys that can be moved from key to key.

use common::error::Error;
use common::reason::Reason;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::Client;
use crate::limits::PAGE_SIZE;
use crate::model::{Alias, KeySelector, alias_from_wire, key_ref, malformed_answer};

impl Client {
    /// Gives a key another name, `alias/NAME`, which is accepted wherever a key is named. An
    /// operator verb.
    ///
    /// # Errors
    ///
    /// `NAME_TAKEN` when there is such an alias, `KEY_NOT_FOUND`, `INVALID_ARGUMENT`.
    pub async fn create_alias(
        &self,
        name: &str,
        key: impl Into<KeySelector>,
    ) -> Result<Alias, Error> {
        self.put_alias(name, key.into(), 0).await
    }

    /// Moves an alias to another key, if it has this revision. From the answer on it names that key
    /// on every node, and data keys leased through the alias are withdrawn. An operator verb.
    ///
    /// # Errors
    ///
    /// `CONFLICT` when it was changed meanwhile, `ALIAS_NOT_FOUND`, `KEY_NOT_FOUND`,
    /// `INVALID_ARGUMENT` for revision 0, which no alias has.
    pub async fn move_alias(
        &self,
        name: &str,
        key: impl Into<KeySelector>,
        expected_revision: u64,
    ) -> Result<Alias, Error> {
        // 0 would create an alias.
        if expected_revision == 0 {
            let message = "revisions of aliases count from 1; list the aliases to see the revision";
            return Err(Error::new(Reason::InvalidArgument, message));
        }
        self.put_alias(name, key.into(), expected_revision).await
    }

    /// Deletes an alias, if it has this revision. An operator verb.
    ///
    /// # Errors
    ///
    /// `CONFLICT` when it was changed meanwhile, `ALIAS_NOT_FOUND`.
    pub async fn delete_alias(&self, name: &str, expected_revision: u64) -> Result<(), Error> {
        let request = admin::DeleteAliasRequest {
            name: name.into(),
            expected_revision,
            write: None,
        };
        self.call(request).await.map(drop)
    }

    /// Lists all aliases whose names begin with `prefix`, by name.
    ///
    /// # Errors
    ///
    /// `DENIED`.
    pub async fn list_aliases(&self, prefix: &str) -> Result<Vec<Alias>, Error> {
        let mut aliases = Vec::new();
        let mut page_token = String::new();
        loop {
            let page = self.call(v1::ListAliasesRequest {
                prefix: prefix.into(),
                page_size: PAGE_SIZE,
                page_token,
                read: None,
            });
            let page = page.await?;
            for alias in page.aliases {
                aliases.push(alias_from_wire(alias)?);
            }
            if page.next_page_token.is_empty() {
                return Ok(aliases);
            }
            page_token = page.next_page_token;
        }
    }

    async fn put_alias(
        &self,
        name: &str,
        key: KeySelector,
        expected_revision: u64,
    ) -> Result<Alias, Error> {
        let request = admin::PutAliasRequest {
            name: name.into(),
            key: key_ref(key),
            expected_revision,
            write: None,
        };
        let alias = self.call(request).await?.alias;
        alias_from_wire(alias.ok_or_else(|| malformed_answer("alias"))?)
    }
}
