//! The handlers of all services. The guard has permitted each request.

use std::collections::BTreeSet;
use std::sync::Arc;

use collector_api::v1::discovery_service_server::DiscoveryService;
use collector_api::v1::query_service_server::QueryService;
use collector_api::v1::report_service_server::ReportService;
use collector_api::{DeviceTable, to_status, v1};
use common::error::Error;
use common::ids::GatewayId;
use common::reason::Reason;
use net::identity::Role;
use segments::vlan::Mac;
use tonic::{Request, Response, Status};

use super::accept::Peer;
use super::audited::Audited;
use crate::discovery;
use crate::limits::{HOURS_RETENTION_MS, RETENTION_MS};
use crate::ports::correct_times;
use crate::state::Collector;
use crate::summary::Summaries;

#[derive(Clone)]
pub(super) struct Api(pub(super) Arc<Collector>);

pub(super) type Answer<T> = Result<Response<T>, Status>;

impl Api {
    /// Returns the request when the audit log has what it changes.
    pub(super) async fn audit<Q: Audited>(&self, peer: &Peer, request: Q) -> Result<Q, Status> {
        let described = self
            .answer(move |_| Ok((request.describe(), request)))
            .await?;
        let (changes, request) = described.into_inner();
        for change in changes {
            let recorded = self.0.access.record_change(&peer.certificate, &change);
            Box::pin(recorded)
                .await
                .map_err(|error| to_status(&error))?;
        }
        Ok(request)
    }

    /// Answers with the result of `work`, which may block.
    pub(super) async fn answer<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Collector) -> Result<T, Error> + Send + 'static,
    ) -> Answer<T> {
        let result = self.0.blocking(work).await;
        result.map(Response::new).map_err(|error| to_status(&error))
    }
}

#[tonic::async_trait]
impl ReportService for Api {
    async fn report(&self, request: Request<v1::ReportRequest>) -> Answer<v1::ReportResponse> {
        let peer = peer(&request)?;
        let gateway = gateway_id(&peer)?;
        let mut request = request.into_inner();
        let port = request.port.take();
        let mut audit = request.port_audit.take().unwrap_or_default();
        correct_times(&mut audit, request.now_ms, sys::clock::wall_ms());
        let sources = std::mem::take(&mut request.source_addresses);

        let result = self.0.report(&gateway, request).await;
        if result.is_ok() {
            self.0.edge_sources.note(&gateway, &sources);
            if let Some(port) = port {
                self.0.ports.note(gateway, port, audit);
            }
        }
        result.map(Response::new).map_err(|error| to_status(&error))
    }
}

#[tonic::async_trait]
impl QueryService for Api {
    async fn list_observed_devices(
        &self,
        _: Request<v1::ListObservedDevicesRequest>,
    ) -> Answer<DeviceTable> {
        self.answer(|collector| Ok(summarise(collector, |it| it.table())))
            .await
    }

    async fn describe_observed_device(
        &self,
        request: Request<v1::DescribeObservedDeviceRequest>,
    ) -> Answer<v1::DescribeObservedDeviceResponse> {
        let id = request.into_inner().device_id;
        self.answer(move |collector| Ok(summarise(collector, |it| it.describe(&id))))
            .await
    }

    async fn list_events(
        &self,
        request: Request<v1::ListEventsRequest>,
    ) -> Answer<v1::ListEventsResponse> {
        let request = request.into_inner();
        if request.kinds.len() > KINDS_MAX {
            let message = format!("name at most {KINDS_MAX} kinds of event");
            return Err(to_status(&Error::new(Reason::InvalidArgument, message)));
        }
        self.answer(move |collector| collector.reader().events(&request))
            .await
    }

    async fn get_traffic(
        &self,
        request: Request<v1::GetTrafficRequest>,
    ) -> Answer<v1::GetTrafficResponse> {
        let request = request.into_inner();
        self.answer(move |collector| traffic(collector, &request))
            .await
    }

    async fn get_collector_status(
        &self,
        _: Request<v1::GetCollectorStatusRequest>,
    ) -> Answer<v1::GetCollectorStatusResponse> {
        self.answer(|collector| Ok(collector.status())).await
    }

    async fn get_port_audit(
        &self,
        request: Request<v1::GetPortAuditRequest>,
    ) -> Answer<v1::GetPortAuditResponse> {
        let audit = self.0.ports.audit(&request.into_inner().gateway);
        Ok(Response::new(v1::GetPortAuditResponse { audit }))
    }
}

#[tonic::async_trait]
impl DiscoveryService for Api {
    async fn import_sightings(
        &self,
        request: Request<v1::ImportSightingsRequest>,
    ) -> Answer<v1::ImportSightingsResponse> {
        let peer = peer(&request)?;
        let request = self.audit(&peer, request.into_inner()).await?;
        let gateway = (peer.id.role() == Role::Gateway).then(|| gateway_id(&peer));
        let result = Box::pin(self.0.import(gateway.transpose()?, request)).await;
        result.map(Response::new).map_err(|error| to_status(&error))
    }

    async fn import_scan_report(
        &self,
        request: Request<v1::ImportScanReportRequest>,
    ) -> Answer<v1::ImportSightingsResponse> {
        let peer = peer(&request)?;
        // A report describes checks for all devices, and a gateway may describe only its own.
        if peer.id.role() == Role::Gateway {
            let message = "a gateway may not import a scanner's report: import it as an operator \
                or an application";
            return Err(to_status(&Error::new(Reason::Denied, message)));
        }

        let request = self.audit(&peer, request.into_inner()).await?;
        let result = Box::pin(self.0.import_report(request)).await;
        result.map(Response::new).map_err(|error| to_status(&error))
    }

    async fn list_hosts(
        &self,
        request: Request<v1::ListHostsRequest>,
    ) -> Answer<v1::ListHostsResponse> {
        self.answer(move |collector| {
            let view = collector.directory.view().unwrap_or_default();
            let observations = collector.observations();
            let vendors = &collector.vendors;
            let hosts =
                discovery::list::requested(&observations, &view, vendors, request.get_ref())?;
            let clients = collector.device_clients(&observations, &view);
            Ok(v1::ListHostsResponse { hosts, clients })
        })
        .await
    }

    async fn list_host_traffic(
        &self,
        request: Request<v1::ListHostTrafficRequest>,
    ) -> Answer<v1::ListHostTrafficResponse> {
        let networks = request.into_inner().networks;
        self.answer(move |collector| {
            let hosts = discovery::list::traffic(&collector.observations(), &networks)?;
            Ok(v1::ListHostTrafficResponse { hosts })
        })
        .await
    }

    async fn describe_networks(
        &self,
        request: Request<v1::DescribeNetworksRequest>,
    ) -> Answer<v1::DescribeNetworksResponse> {
        let networks = request.into_inner().networks;
        self.answer(move |collector| {
            let view = collector.directory.view().unwrap_or_default();
            let observations = collector.observations();
            discovery::list::describe(&observations, &view, &collector.vendors, &networks)
        })
        .await
    }

    async fn report_firewall(
        &self,
        request: Request<v1::ReportFirewallRequest>,
    ) -> Answer<v1::ReportFirewallResponse> {
        let id = peer(&request)?.id.id().to_owned();
        let firewall = request.into_inner().firewall.unwrap_or_default();
        let noted = self.0.firewalls.note(id, firewall, sys::clock::monotonic());
        noted.map_err(|error| to_status(&error))?;
        Ok(Response::new(v1::ReportFirewallResponse {}))
    }

    async fn report_radius(
        &self,
        request: Request<v1::ReportRadiusRequest>,
    ) -> Answer<v1::ReportRadiusResponse> {
        let peer = peer(&request)?;
        // An edge gateway may import observations too, and could have the id of a RADIUS host.
        if peer.id.role() != Role::App {
            let message = "only an application reports as a RADIUS host";
            return Err(to_status(&Error::new(Reason::Denied, message)));
        }

        let id = peer.id.id().to_owned();
        let request = request.into_inner();
        let now = (sys::clock::monotonic(), sys::clock::wall_ms());
        self.answer(move |collector| collector.radius_hosts.note(id, request, now))
            .await
    }

    async fn list_switch_sessions(
        &self,
        request: Request<v1::ListSwitchSessionsRequest>,
    ) -> Answer<v1::ListSwitchSessionsResponse> {
        let macs = request.into_inner().macs;
        let macs = BTreeSet::from_iter(macs.iter().map(|text| Mac::parse(text)));

        self.answer(move |collector| {
            let (all, hosts) = collector.radius_hosts.sessions();
            let requested = all.0.into_iter().filter_map(|(mac, session)| {
                (macs.is_empty() || macs.contains(&Some(mac))).then_some(session)
            });

            let sessions = requested.collect();
            Ok(v1::ListSwitchSessionsResponse { sessions, hosts })
        })
        .await
    }
}

pub(super) fn peer<T>(request: &Request<T>) -> Result<Arc<Peer>, Status> {
    let peer = request.extensions().get::<Arc<Peer>>().cloned();
    peer.ok_or_else(|| Status::unauthenticated("no certificate"))
}

/// The id of every SPIFFE id is such a name.
fn gateway_id(peer: &Peer) -> Result<GatewayId, Status> {
    let parsed = peer.id.id().parse::<GatewayId>();
    parsed.map_err(|error| Status::unauthenticated(error.to_string()))
}

fn summarise<T>(collector: &Collector, work: impl FnOnce(&Summaries<'_>) -> T) -> T {
    let view = collector.directory.view().unwrap_or_default();
    let observations = collector.observations();
    let now_ms = sys::clock::wall_ms();
    work(&Summaries::new(
        &observations,
        &view,
        &collector.vendors,
        now_ms,
    ))
}

fn traffic(
    collector: &Collector,
    request: &v1::GetTrafficRequest,
) -> Result<v1::GetTrafficResponse, Error> {
    let id = &request.device_id;
    let now_ms = sys::clock::wall_ms();
    let retention_ms = if request.daily {
        RETENTION_MS
    } else {
        HOURS_RETENTION_MS
    };
    let period_ms = request.since_ms.max(now_ms.saturating_sub(retention_ms))..=now_ms;
    let observations = collector.observations();
    let conversations = observations
        .devices
        .get(id)
        .into_iter()
        .flat_map(|it| &it.conversations);
    let conversations: Vec<_> = conversations.map(|it| (it.number, it.id(id))).collect();
    drop(observations);
    let mut reader = collector.reader();
    let series = conversations.into_iter().map(|(number, id)| {
        Ok(v1::TrafficSeries {
            conversation: Some(id),
            points: reader.traffic(number, request.daily, &period_ms)?,
        })
    });
    Ok(v1::GetTrafficResponse {
        series: series.collect::<Result<_, Error>>()?,
    })
}

/// The kinds that one request names.
pub(super) const KINDS_MAX: usize = 64;
