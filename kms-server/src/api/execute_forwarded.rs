//! Calls the handlers of forwarded writes, on the leader. The node's context has this function, so
//! that handlers can forward writes and do not depend on each other.

use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;

use crate::api::cluster::announce_gateway;
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::forwarded_write::{ForwardedResult, ForwardedWrite};
use crate::api::gateways::{anchor, containment, orders};
use crate::api::identities::{issue, join};
use crate::api::request::RequestContext;
use crate::api::rewraps::report;
use crate::api::routes::follow;

pub(crate) fn execute(
    node: &Arc<NodeContext>,
    write: ForwardedWrite,
) -> BoxFuture<'_, Result<(ForwardedResult, u64), ApiError>> {
    call_handler(node, write).boxed()
}

async fn call_handler(
    node: &Arc<NodeContext>,
    write: ForwardedWrite,
) -> Result<(ForwardedResult, u64), ApiError> {
    match write {
        ForwardedWrite::IssueCertificate(caller, request) => {
            let call = RequestContext::on_behalf(node, caller.verified()?, caller.peer);
            let (certificate, index) = issue::on_leader(&call, &request).await?;
            Ok((ForwardedResult::Certificate(certificate), index))
        }
        ForwardedWrite::AnnounceGateway(caller, announcement) => {
            let call = RequestContext::on_behalf(node, caller.verified()?, caller.peer);
            let index = announce_gateway::on_leader(&call, &announcement).await?;
            Ok((ForwardedResult::Announced, index))
        }
        ForwardedWrite::Join(attempt) => {
            let (joined, index) = join::on_leader(node, &attempt).await?;
            Ok((ForwardedResult::Joined(joined), index))
        }
        ForwardedWrite::AcknowledgeContainment(caller, acknowledgement) => {
            let call = RequestContext::on_behalf(node, caller.verified()?, caller.peer);
            let index = containment::on_leader(&call, &acknowledgement).await?;
            Ok((ForwardedResult::Acknowledged, index))
        }
        ForwardedWrite::ReportArchive(caller, report) => {
            let call = RequestContext::on_behalf(node, caller.verified()?, caller.peer);
            let index = report::on_leader(&call, report).await?;
            Ok((ForwardedResult::Reported, index))
        }
        ForwardedWrite::ReportOrders(caller, command) => {
            let call = RequestContext::on_behalf(node, caller.verified()?, caller.peer);
            Ok((
                ForwardedResult::Reported,
                orders::on_leader(&call, command).await?,
            ))
        }
        ForwardedWrite::ReportRoutes(caller, report) => {
            let call = RequestContext::on_behalf(node, caller.verified()?, caller.peer);
            let index = follow::on_leader(&call, report, None).await?;
            Ok((ForwardedResult::Reported, index))
        }
        ForwardedWrite::ReportRouteProgress(caller, report, progress) => {
            let call = RequestContext::on_behalf(node, caller.verified()?, caller.peer);
            let index = follow::on_leader(&call, report, Some(progress)).await?;
            Ok((ForwardedResult::Reported, index))
        }
        ForwardedWrite::AnchorArchive(caller, ledger) => {
            let call = RequestContext::on_behalf(node, caller.verified()?, caller.peer);
            let index = anchor::on_leader(&call, ledger).await?;
            Ok((ForwardedResult::Reported, index))
        }
    }
}
