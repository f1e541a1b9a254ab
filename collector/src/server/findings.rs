//! The handlers of FindingService.

use collector_api::v1::finding_service_server::FindingService;
use collector_api::{to_status, v1};
use common::error::Error;
use common::reason::Reason;
use tonic::Request;

use super::services::{Answer, Api, KINDS_MAX};

#[tonic::async_trait]
impl FindingService for Api {
    async fn list_findings(
        &self,
        request: Request<v1::ListFindingsRequest>,
    ) -> Answer<v1::ListFindingsResponse> {
        let request = request.into_inner();
        if request.refresh {
            Box::pin(self.0.refresh_findings()).await;
        }
        self.answer(move |collector| Ok(collector.findings(&request)))
            .await
    }

    async fn list_finding_changes(
        &self,
        request: Request<v1::ListFindingChangesRequest>,
    ) -> Answer<v1::ListFindingChangesResponse> {
        let request = request.into_inner();
        if request.kinds.len() > KINDS_MAX {
            let message = format!("name at most {KINDS_MAX} kinds of change");
            return Err(to_status(&Error::new(Reason::InvalidArgument, message)));
        }
        self.answer(move |collector| collector.reader().finding_changes(&request))
            .await
    }

    async fn get_finding_trend(
        &self,
        request: Request<v1::GetFindingTrendRequest>,
    ) -> Answer<v1::GetFindingTrendResponse> {
        let since_ms = request.into_inner().since_ms;
        self.answer(move |collector| {
            let days = collector.reader().finding_trend(since_ms)?;
            Ok(v1::GetFindingTrendResponse { days })
        })
        .await
    }
}
