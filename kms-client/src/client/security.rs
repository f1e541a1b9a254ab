//! The review of an installation, for `ward harden`, `ward doctor` and the console.

use common::error::Error;
use ward_proto::v1;

use super::Client;
use crate::model::{ClusterReport, SecurityReview, cluster_report_from_wire};

impl Client {
    /// A clone whose changes of identities, policies and the login provider may lock the
    /// administrators or a process out. Nodes otherwise refuse those with `INVALID_ARGUMENT`.
    ///
    /// Approvals are still needed, and the last administrator still remains.
    #[must_use]
    pub fn allowing_lockout(&self) -> Self {
        Self {
            allows_lockout: true,
            ..self.clone()
        }
    }

    /// Gets what one person or one copied file can do to the cluster. Every operator may ask.
    /// Others, and whoever asks an older or a sealed node, get one warning that this is unknown.
    ///
    /// # Errors
    ///
    /// Only those of every verb: no node answered before the deadline.
    pub async fn security_review(&self) -> Result<SecurityReview, Error> {
        Ok(self.cluster_report_with_security().await?.1)
    }

    /// [`Self::cluster_report`] and [`Self::security_review`] in one request.
    ///
    /// # Errors
    ///
    /// As those.
    pub async fn cluster_report_with_security(
        &self,
    ) -> Result<(ClusterReport, SecurityReview), Error> {
        let request = v1::GetClusterStatusRequest {
            addresses_only: false,
            with_security: true,
            delivery: None,
        };
        let mut response = self.call(request).await?;
        let review = SecurityReview::from_wire(response.security.take());
        let report = cluster_report_from_wire(response)?;
        self.inner.update_endpoints(&report.status).await;
        Ok((report, review))
    }
}
