//! Whether the traffic of routes arrives: gateways report it, and operators read it (ADR 0111).

use common::error::Error;
use routes::delivery::{DeliveryQuery, DeliveryReport};
use ward_proto::v1;

use super::Client;
use crate::model::{ClusterReport, cluster_report_from_wire};

impl Client {
    /// As [`Self::cluster_report`], with the requested verdicts in its `health`.
    ///
    /// # Errors
    ///
    /// As that.
    #[doc(hidden)]
    pub async fn cluster_report_with_delivery(
        &self,
        query: DeliveryQuery,
    ) -> Result<ClusterReport, Error> {
        let request = v1::GetClusterStatusRequest {
            delivery: Some(query.into()),
            ..v1::GetClusterStatusRequest::default()
        };

        let report = cluster_report_from_wire(self.call(request).await?)?;
        self.inner.update_endpoints(&report.status).await;
        Ok(report)
    }

    /// Reports what this gateway has seen of its routes. A gateway verb.
    ///
    /// # Errors
    ///
    /// Nodes before 0.5.0 refuse it.
    #[doc(hidden)]
    pub async fn report_delivery(&self, report: DeliveryReport) -> Result<(), Error> {
        let report = Some(report.into());
        let request = v1::ReportDeliveryRequest { report };
        self.call(request).await.map(drop)
    }
}
