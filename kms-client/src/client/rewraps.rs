//! Rewrap jobs, which move archived data keys to newer versions of their key, and the census of
//! what archives hold. All are operator verbs.

use common::error::Error;
use envelope::id::KeyVersion;
use ward_proto::admin::v1 as admin;

use super::Client;
use crate::limits::PAGE_SIZE;
use crate::model::{
    Census, KeySelector, LostVersion, Rewrap, archive_from_wire, key_census_from_wire, key_ref,
    rewrap_from_wire,
};

impl Client {
    /// Starts a job at every gateway with an archive: data keys under older versions of the key are
    /// moved to its present primary version, or a newer one. Where such a job runs already, this
    /// only changes its `rate`, data keys a second at each gateway, if that is given.
    ///
    /// # Errors
    ///
    /// `KEY_NOT_FOUND`, `KEY_DISABLED`, `KEY_USAGE` for a key that wraps nothing,
    /// `INVALID_ARGUMENT` for a rate above 100 000 and when 256 other jobs run.
    pub async fn start_rewrap(
        &self,
        key: impl Into<KeySelector>,
        rate: Option<u32>,
    ) -> Result<Rewrap, Error> {
        let request = admin::StartRewrapRequest {
            key: key_ref(key),
            rate: rate.unwrap_or(0),
            write: None,
        };
        rewrap_from_wire(self.call(request).await?.rewrap)
    }

    /// Ends the job of a key. Data keys that were moved stay under their new version.
    ///
    /// # Errors
    ///
    /// `KEY_NOT_FOUND`; `INVALID_ARGUMENT` when none runs.
    pub async fn cancel_rewrap(&self, key: impl Into<KeySelector>) -> Result<Rewrap, Error> {
        let request = admin::CancelRewrapRequest {
            key: key_ref(key),
            write: None,
        };
        rewrap_from_wire(self.call(request).await?.rewrap)
    }

    /// Counts the archived data keys under each version of one key, or of all keys, as gateways
    /// reported them.
    ///
    /// # Errors
    ///
    /// `KEY_NOT_FOUND`.
    pub async fn census(&self, key: Option<KeySelector>) -> Result<Census, Error> {
        Ok(self.census_and_lost_versions(key).await?.0)
    }

    /// As [`census`](Self::census), with the versions that a restore has lost.
    ///
    /// # Errors
    ///
    /// `KEY_NOT_FOUND`.
    pub async fn census_and_lost_versions(
        &self,
        key: Option<KeySelector>,
    ) -> Result<(Census, Vec<LostVersion>), Error> {
        let mut lost = Vec::new();
        let mut census = Census {
            keys: Vec::new(),
            archives: Vec::new(),
            now_ms: 0,
        };
        let mut page_token = String::new();
        loop {
            let page = self.call(admin::ReadCensusRequest {
                key: key.as_ref().and_then(key_ref),
                page_size: PAGE_SIZE,
                page_token,
            });
            let page = page.await?;
            for key in page.keys {
                lost.extend(key.lost_versions.iter().map(|version| LostVersion {
                    name: key.name.clone(),
                    version: KeyVersion(version.version),
                    data_keys: version.data_keys,
                }));
                census.keys.push(key_census_from_wire(key)?);
            }
            census.archives = page.gateways.into_iter().map(archive_from_wire).collect();
            census.now_ms = page.now_ms;
            if page.next_page_token.is_empty() {
                return Ok((census, lost));
            }
            page_token = page.next_page_token;
        }
    }
}
