//! The client of the collector.

use std::io;
use std::sync::Arc;

use common::error::Error;
use common::reason::Reason;
use common::released_text;
use common::released_text::health::loss_warning;
use net::dialer;
use net::identity::{Identity, Role};
use net::tls::{self, ExpectedPeer};
use prost::Message;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::client::TlsStream;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic::{Request, Status};
use tonic_prost::ProstCodec;

use crate::device_table::DeviceTable;
use crate::limits::{CALL_MAX, CONNECT_MAX, PING_INTERVAL, RESPONSE_BYTES_MAX};
use crate::status::to_error;
use crate::v1;

/// A client of the collector. Cheap to clone; clones share the connection.
///
/// It connects on its first call, and again when the connection is gone. A call is made once: it
/// fails with `UNAVAILABLE` when the collector does not answer, and with `DENIED` when the
/// cluster's policies do not permit it.
#[derive(Clone)]
pub struct CollectorClient {
    address: Arc<str>,
    channel: Channel,
}

impl CollectorClient {
    /// A client of the application `app_id` at `address`; no other identity is accepted there.
    /// `identity` is asked at each connect, so that a renewed certificate is used. Needs a tokio
    /// runtime.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` when `address` is not `HOST:PORT`.
    pub fn new(
        address: &str,
        app_id: &str,
        identity: impl Fn() -> Arc<Identity> + Send + 'static,
    ) -> Result<Self, Error> {
        let endpoint = dialer::endpoint(address).map_err(|error| {
            let message = format!("{address:?} is not an address; write HOST:PORT");
            Error::new(Reason::InvalidArgument, message).with_source(error)
        })?;
        let address = Arc::<str>::from(address);
        let app_id = Arc::<str>::from(app_id);
        let target = Arc::clone(&address);
        let endpoint = endpoint
            .http2_keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(PING_INTERVAL)
            .connect_timeout(CONNECT_MAX);
        let channel = dialer::channel(&endpoint, move || {
            connect(Arc::clone(&target), Arc::clone(&app_id), identity())
        });
        Ok(Self { address, channel })
    }

    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Sends records of this gateway's event log; they are stored when it returns.
    pub async fn report(&self, request: v1::ReportRequest) -> Result<v1::ReportResponse, Error> {
        self.call("/ward.collector.v1.ReportService/Report", request)
            .await
    }

    /// Lists all devices, by id.
    pub async fn list_observed_devices(&self) -> Result<Vec<v1::ObservedDevice>, Error> {
        let path = "/ward.collector.v1.QueryService/ListObservedDevices";
        let table: DeviceTable = self.call(path, v1::ListObservedDevicesRequest {}).await?;
        let devices = table.devices();
        devices.map_err(|error| to_error(&Status::internal(error.to_string()), &self.address))
    }

    pub async fn describe_observed_device(
        &self,
        request: v1::DescribeObservedDeviceRequest,
    ) -> Result<v1::DescribeObservedDeviceResponse, Error> {
        self.call(
            "/ward.collector.v1.QueryService/DescribeObservedDevice",
            request,
        )
        .await
    }

    /// Lists events, the newest first.
    pub async fn list_events(
        &self,
        request: v1::ListEventsRequest,
    ) -> Result<v1::ListEventsResponse, Error> {
        self.call("/ward.collector.v1.QueryService/ListEvents", request)
            .await
    }

    /// Returns the counters of a device's conversations.
    pub async fn get_traffic(
        &self,
        request: v1::GetTrafficRequest,
    ) -> Result<v1::GetTrafficResponse, Error> {
        self.call("/ward.collector.v1.QueryService/GetTraffic", request)
            .await
    }

    pub async fn get_collector_status(
        &self,
        request: v1::GetCollectorStatusRequest,
    ) -> Result<v1::GetCollectorStatusResponse, Error> {
        let path = "/ward.collector.v1.QueryService/GetCollectorStatus";
        let mut status: v1::GetCollectorStatusResponse = self.call(path, request).await?;

        if status.loss_warning.is_none() {
            status.loss_warning = loss_warning(&status.warnings).cloned();
        }
        Ok(status)
    }

    /// Sends a file of nftables, nmap or Zeek.
    pub async fn import_sightings(
        &self,
        request: v1::ImportSightingsRequest,
    ) -> Result<v1::ImportSightingsResponse, Error> {
        let path = "/ward.collector.v1.DiscoveryService/ImportSightings";
        let mut answer: v1::ImportSightingsResponse = self.call(path, request).await?;

        if answer.unreadable > 0 && answer.row_warnings.is_empty() {
            answer.row_warnings = released_text::discovery::row_warnings(&answer.warnings);
        }
        Ok(answer)
    }

    /// Sends what was read of a vulnerability scanner's report.
    pub async fn import_scan_report(
        &self,
        request: v1::ImportScanReportRequest,
    ) -> Result<v1::ImportSightingsResponse, Error> {
        let path = "/ward.collector.v1.DiscoveryService/ImportScanReport";
        self.call(path, request).await
    }

    /// Lists the hosts that were seen outside of Ward's routes.
    pub async fn list_hosts(
        &self,
        request: v1::ListHostsRequest,
    ) -> Result<v1::ListHostsResponse, Error> {
        let path = "/ward.collector.v1.DiscoveryService/ListHosts";
        let mut answer: v1::ListHostsResponse = self.call(path, request).await?;

        for host in &mut answer.hosts {
            if !host.device_id.is_empty() && host.match_reason.is_empty() {
                host.match_reason = released_text::discovery::match_reason(&host.evidence).into();
            }
        }
        Ok(answer)
    }

    /// Lists the connections of the hosts in some networks.
    pub async fn list_host_traffic(
        &self,
        request: v1::ListHostTrafficRequest,
    ) -> Result<v1::ListHostTrafficResponse, Error> {
        let path = "/ward.collector.v1.DiscoveryService/ListHostTraffic";
        self.call(path, request).await
    }

    /// Returns who was seen in some networks, and whom they talk to.
    pub async fn describe_networks(
        &self,
        request: v1::DescribeNetworksRequest,
    ) -> Result<v1::DescribeNetworksResponse, Error> {
        let path = "/ward.collector.v1.DiscoveryService/DescribeNetworks";
        self.call(path, request).await
    }

    /// Returns the traffic that a box has seen on its device's port.
    pub async fn get_port_audit(
        &self,
        request: v1::GetPortAuditRequest,
    ) -> Result<v1::GetPortAuditResponse, Error> {
        let path = "/ward.collector.v1.QueryService/GetPortAudit";
        self.call(path, request).await
    }

    /// Reports what this host's firewall has loaded.
    pub async fn report_firewall(
        &self,
        request: v1::ReportFirewallRequest,
    ) -> Result<v1::ReportFirewallResponse, Error> {
        let path = "/ward.collector.v1.DiscoveryService/ReportFirewall";
        self.call(path, request).await
    }

    /// Reports how this host's RADIUS server answers, and what its accounting has seen.
    pub async fn report_radius(
        &self,
        request: v1::ReportRadiusRequest,
    ) -> Result<v1::ReportRadiusResponse, Error> {
        let path = "/ward.collector.v1.DiscoveryService/ReportRadius";
        self.call(path, request).await
    }

    /// Lists where switches have seen MAC addresses.
    pub async fn list_switch_sessions(
        &self,
        request: v1::ListSwitchSessionsRequest,
    ) -> Result<v1::ListSwitchSessionsResponse, Error> {
        let path = "/ward.collector.v1.DiscoveryService/ListSwitchSessions";
        self.call(path, request).await
    }

    /// Sends advisories, KEV catalogs or EPSS scores.
    pub async fn upload_feed_files(
        &self,
        request: v1::UploadFeedFilesRequest,
    ) -> Result<v1::UploadFeedFilesResponse, Error> {
        self.call("/ward.collector.v1.FeedService/UploadFeedFiles", request)
            .await
    }

    /// Lets the collector follow the folder of an upload, if it has the same files.
    pub async fn follow_folder(
        &self,
        request: v1::FollowFolderRequest,
    ) -> Result<v1::FollowFolderResponse, Error> {
        self.call("/ward.collector.v1.FeedService/FollowFolder", request)
            .await
    }

    /// Lets the collector request an address at intervals.
    pub async fn follow_address(
        &self,
        request: v1::FollowAddressRequest,
    ) -> Result<v1::FollowAddressResponse, Error> {
        self.call("/ward.collector.v1.FeedService/FollowAddress", request)
            .await
    }

    /// Removes a feed, or one of its advisories.
    pub async fn remove_feed(
        &self,
        request: v1::RemoveFeedRequest,
    ) -> Result<v1::RemoveFeedResponse, Error> {
        self.call("/ward.collector.v1.FeedService/RemoveFeed", request)
            .await
    }

    pub async fn list_feeds(
        &self,
        request: v1::ListFeedsRequest,
    ) -> Result<v1::ListFeedsResponse, Error> {
        self.call("/ward.collector.v1.FeedService/ListFeeds", request)
            .await
    }

    pub async fn list_advisories(
        &self,
        request: v1::ListAdvisoriesRequest,
    ) -> Result<v1::ListAdvisoriesResponse, Error> {
        self.call("/ward.collector.v1.FeedService/ListAdvisories", request)
            .await
    }

    pub async fn list_indicators(
        &self,
        request: v1::ListIndicatorsRequest,
    ) -> Result<v1::ListIndicatorsResponse, Error> {
        self.call("/ward.collector.v1.FeedService/ListIndicators", request)
            .await
    }

    /// Lists findings, the worst first.
    pub async fn list_findings(
        &self,
        request: v1::ListFindingsRequest,
    ) -> Result<v1::ListFindingsResponse, Error> {
        let path = "/ward.collector.v1.FindingService/ListFindings";
        let mut listed: v1::ListFindingsResponse = self.call(path, request).await?;

        for finding in &mut listed.findings {
            for occurrence in &mut finding.occurrences {
                occurrence.add_released_evidence(&finding.rule, &finding.subject);
            }
        }
        Ok(listed)
    }

    /// Lists changes of findings, the newest first.
    pub async fn list_finding_changes(
        &self,
        request: v1::ListFindingChangesRequest,
    ) -> Result<v1::ListFindingChangesResponse, Error> {
        self.call(
            "/ward.collector.v1.FindingService/ListFindingChanges",
            request,
        )
        .await
    }

    /// Returns the totals of findings by day.
    pub async fn get_finding_trend(
        &self,
        request: v1::GetFindingTrendRequest,
    ) -> Result<v1::GetFindingTrendResponse, Error> {
        self.call("/ward.collector.v1.FindingService/GetFindingTrend", request)
            .await
    }

    async fn call<Q, A>(&self, path: &'static str, request: Q) -> Result<A, Error>
    where
        Q: Message + 'static,
        A: Message + Default + 'static,
    {
        let mut grpc =
            Grpc::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX);
        let answer = timeout(CALL_MAX, async {
            let ready = grpc.ready().await;
            ready.map_err(|error| Status::from_error(error.into()))?;
            let path = PathAndQuery::from_static(path);
            grpc.unary(Request::new(request), path, ProstCodec::default())
                .await
        });
        let answer = answer
            .await
            .unwrap_or_else(|_| Err(Status::deadline_exceeded("timed out")));
        answer
            .map(tonic::Response::into_inner)
            .map_err(|status| to_error(&status, &self.address))
    }
}

async fn connect(
    address: Arc<str>,
    app_id: Arc<str>,
    identity: Arc<Identity>,
) -> io::Result<TlsStream<TcpStream>> {
    let expected = ExpectedPeer::of(identity.id().trust_domain(), &[Role::App]).with_id(&app_id);
    let config = tls::client_config(&identity, expected, tls::ALPN_H2).map_err(io::Error::other)?;
    dialer::connect(&address, Arc::new(config)).await
}
