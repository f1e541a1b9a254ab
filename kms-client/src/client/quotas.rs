//! Quotas: put, list, delete. All are operator verbs.

use common::error::Error;
use net::identity::Role;
use ward_proto::admin::v1 as admin;

use super::Client;
use crate::model::{Quota, QuotaLimit, Quotas, malformed_answer};

impl Client {
    /// Sets the quota of an identity, or without an `id` the one for all identities of a role that
    /// have none of their own. `limits` replace all earlier ones; earlier uses count against them.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for another role than application and operator, and for invalid limits.
    pub async fn put_quota(
        &self,
        role: Role,
        id: Option<&str>,
        limits: &[QuotaLimit],
    ) -> Result<Quota, Error> {
        Ok(self.put_quota_with_warnings(role, id, limits).await?.0)
    }

    /// As [`Self::put_quota`]. Also answers warnings for people: that the cluster does not know the
    /// identity, mostly a typing error.
    ///
    /// # Errors
    ///
    /// As [`Self::put_quota`].
    pub async fn put_quota_with_warnings(
        &self,
        role: Role,
        id: Option<&str>,
        limits: &[QuotaLimit],
    ) -> Result<(Quota, Vec<String>), Error> {
        let request = admin::PutQuotaRequest {
            role: role.to_string(),
            id: id.unwrap_or_default().into(),
            limits: limits.iter().map(admin::QuotaLimit::from).collect(),
            write: None,
        };
        let response = self.call(request).await?;
        let quota = response.quota.ok_or_else(|| malformed_answer("quota"))?;
        Ok((quota.try_into()?, response.warnings))
    }

    /// Lists all quotas.
    ///
    /// # Errors
    ///
    /// Only those of every verb: no node answered before the deadline.
    pub async fn list_quotas(&self) -> Result<Quotas, Error> {
        let response = self.call(admin::ListQuotasRequest {}).await?;
        let quotas = response.quotas.into_iter().map(Quota::try_from);
        Ok(Quotas {
            quotas: quotas.collect::<Result<_, _>>()?,
            nodes: response.nodes,
        })
    }

    /// Deletes a quota. An identity without its own has that of its role, if there is one.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` when there is none.
    pub async fn delete_quota(&self, role: Role, id: Option<&str>) -> Result<(), Error> {
        let request = admin::DeleteQuotaRequest {
            role: role.to_string(),
            id: id.unwrap_or_default().into(),
            write: None,
        };
        self.call(request).await.map(drop)
    }
}
