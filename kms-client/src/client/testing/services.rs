//! The responses of a mock node.

use std::time::Duration;

use bytes::Bytes;
use common::generation::GENERATION_METADATA;
use futures::stream::{self, BoxStream, StreamExt};
use rustls::ServerConfig;
use tokio::net::TcpListener;
use tonic::transport::Server;
use tonic::{Request, Response, Status, Streaming};
use ward_proto::v1;
use ward_proto::v1::batch_service_server::{BatchService, BatchServiceServer};
use ward_proto::v1::certificate_service_server::{CertificateService, CertificateServiceServer};
use ward_proto::v1::cluster_service_server::{ClusterService, ClusterServiceServer};
use ward_proto::v1::device_service_server::{DeviceService, DeviceServiceServer};
use ward_proto::v1::gateway_service_server::{GatewayService, GatewayServiceServer};
use ward_proto::v1::watch_event::Event;
use ward_proto::v1::watch_service_server::{WatchService, WatchServiceServer};

use super::listener::incoming;
use super::{Call, MockState, Shared};
use crate::client::gateways::former_to_wire;
use crate::model::{ContainLevel, level_to_wire};

type Answer<T> = Result<Response<T>, Status>;

pub(super) async fn serve(shared: Shared, listener: TcpListener, config: ServerConfig) {
    let serving = Server::builder()
        .add_service(BatchServiceServer::new(shared.clone()))
        .add_service(CertificateServiceServer::new(shared.clone()))
        .add_service(ClusterServiceServer::new(shared.clone()))
        .add_service(DeviceServiceServer::new(shared.clone()))
        .add_service(GatewayServiceServer::new(shared.clone()))
        .add_service(WatchServiceServer::new(shared))
        .serve_with_incoming(incoming(listener, config));
    if let Err(error) = serving.await {
        tracing::error!(%error, "the mock node has stopped");
    }
}

impl Shared {
    /// Records a call, unless the node is down.
    fn receive<T>(&self, request: &Request<T>, call: Call) -> Result<Option<v1::Applied>, Status> {
        let mut state = self.lock();
        let index = state.index()?;
        let generation = request.metadata().get(GENERATION_METADATA);
        let generation = generation.and_then(|it| it.to_str().ok()?.parse().ok());
        state.call_generations.push(generation);
        state.calls.push(call);
        Ok(Some(v1::Applied { index }))
    }

    /// These events, at the index of now.
    fn events(&self, events: impl Iterator<Item = Event>) -> Vec<Result<v1::WatchEvent, Status>> {
        let index = self.lock().index();
        let at_index = |event| {
            Ok(v1::WatchEvent {
                applied_index: index.clone()?,
                event: Some(event),
            })
        };
        events.map(at_index).collect()
    }

    /// Every device as if it had changed, then a heartbeat.
    fn changes(&self) -> Vec<Result<v1::WatchEvent, Status>> {
        let devices = self.lock().wire_devices();
        let changes = devices.into_iter().map(|device| {
            Event::DeviceChanged(v1::DeviceChanged {
                device_id: device.device_id,
                state: device.state,
                containment: device.containment,
                offline_allowance_s: device.offline_allowance_s,
                revision: device.revision,
                gateway: device.gateway,
                no_offline_limit: device.no_offline_limit,
                traits: device.traits,
            })
        });
        let heartbeat = Event::Heartbeat(v1::Heartbeat {
            through_index: self.lock().index().unwrap_or_default(),
            former: Vec::new(),
        });
        self.events(changes.chain([heartbeat]))
    }
}

impl MockState {
    fn index(&self) -> Result<u64, Status> {
        if self.is_down {
            Err(Status::unavailable("the mock node is down"))
        } else {
            Ok(self.generation.first_index() + 1)
        }
    }

    fn wire_devices(&self) -> Vec<v1::Device> {
        let devices = self.devices.iter().map(|(id, &(level, epoch))| v1::Device {
            device_id: id.clone(),
            state: v1::DeviceState::Active.into(),
            key_id: Bytes::from_static(&[7; 16]),
            revision: epoch + 1,
            containment: Some(v1::Containment {
                level: level_to_wire(level).into(),
                epoch,
                ..v1::Containment::default()
            }),
            offline_allowance_s: 3_600,
            ..v1::Device::default()
        });
        devices.collect()
    }

    /// Adopts orders to isolate, and ended incarnations.
    fn merge(&mut self, report: v1::ReportOrdersRequest) {
        for held in report.orders {
            let isolates = held
                .containment
                .is_some_and(|it| it.level() == v1::ContainLevel::Isolate);
            if let Some((level, epoch)) = self.devices.get_mut(&held.device_id)
                && isolates
                && *level < ContainLevel::Isolate
            {
                (*level, *epoch) = (ContainLevel::Isolate, *epoch + 1);
            }
        }
        for former in report.former {
            let text = format!("{}#{}", former.identity, former.through);
            self.former.extend(text.parse().ok());
        }
    }
}

#[tonic::async_trait]
impl GatewayService for Shared {
    async fn renew_lease(
        &self,
        request: Request<v1::RenewLeaseRequest>,
    ) -> Answer<v1::RenewLeaseResponse> {
        let condition = request.get_ref().condition.as_ref();
        let call = Call::RenewLease {
            generation: request.get_ref().generation,
            archive_without_store: condition.is_some_and(|it| it.archive_without_store),
        };
        Ok(Response::new(v1::RenewLeaseResponse {
            index: self.receive(&request, call)?.unwrap_or_default().index,
            duration_ms: 600_000,
            group: String::new(),
            runs: None,
            local_orders_digest: None,
        }))
    }

    async fn acknowledge_containment(
        &self,
        request: Request<v1::AcknowledgeContainmentRequest>,
    ) -> Answer<v1::AcknowledgeContainmentResponse> {
        let call = Call::Acknowledge {
            generation: request.get_ref().generation,
            device: request.get_ref().device_id.clone(),
            epoch: request.get_ref().epoch,
        };
        let applied = self.receive(&request, call)?;
        Ok(Response::new(v1::AcknowledgeContainmentResponse {
            applied,
        }))
    }

    async fn report_run(&self, _: Request<v1::ReportRunRequest>) -> Answer<v1::ReportRunResponse> {
        Err(not_served())
    }

    async fn report_local_orders(
        &self,
        _: Request<v1::ReportLocalOrdersRequest>,
    ) -> Answer<v1::ReportLocalOrdersResponse> {
        Err(not_served())
    }

    async fn anchor_archive(
        &self,
        _: Request<v1::AnchorArchiveRequest>,
    ) -> Answer<v1::AnchorArchiveResponse> {
        Err(not_served())
    }

    async fn report_orders(
        &self,
        request: Request<v1::ReportOrdersRequest>,
    ) -> Answer<v1::ReportOrdersResponse> {
        let call = Call::ReportOrders {
            orders: request.get_ref().orders.len(),
            former: request.get_ref().former.len(),
            last: request.get_ref().last,
        };
        let applied = self.receive(&request, call)?;
        if self.lock().refuses_reports {
            return Err(not_served());
        }
        self.lock().merge(request.into_inner());
        Ok(Response::new(v1::ReportOrdersResponse { applied }))
    }
}

#[tonic::async_trait]
impl WatchService for Shared {
    type WatchStream = BoxStream<'static, Result<v1::WatchEvent, Status>>;

    async fn watch(&self, request: Request<v1::WatchRequest>) -> Answer<Self::WatchStream> {
        self.receive(&request, Call::Watch)?;
        let resync = Event::Resync(v1::Resync {
            flow_policies: None,
            former: self.lock().former.iter().map(former_to_wire).collect(),
        });
        let first = stream::iter(self.events([resync].into_iter()));
        let changes = stream::unfold(self.clone(), async |shared: Self| {
            tokio::time::sleep(HEARTBEAT).await;
            Some((stream::iter(shared.changes()), shared))
        });
        Ok(Response::new(first.chain(changes.flatten()).boxed()))
    }
}

#[tonic::async_trait]
impl DeviceService for Shared {
    async fn describe_device(
        &self,
        _: Request<v1::DescribeDeviceRequest>,
    ) -> Answer<v1::DescribeDeviceResponse> {
        Err(not_served())
    }

    async fn list_devices(
        &self,
        request: Request<v1::ListDevicesRequest>,
    ) -> Answer<v1::ListDevicesResponse> {
        let applied = self.receive(&request, Call::ListDevices)?;
        Ok(Response::new(v1::ListDevicesResponse {
            devices: self.lock().wire_devices(),
            next_page_token: String::new(),
            applied,
        }))
    }
}

#[tonic::async_trait]
impl ClusterService for Shared {
    async fn list_authorities(
        &self,
        _: Request<v1::ListAuthoritiesRequest>,
    ) -> Answer<v1::ListAuthoritiesResponse> {
        Err(not_served())
    }

    async fn get_cluster_status(
        &self,
        request: Request<v1::GetClusterStatusRequest>,
    ) -> Answer<v1::GetClusterStatusResponse> {
        self.receive(&request, Call::Status)?;
        Err(not_served())
    }

    async fn announce_gateway(
        &self,
        request: Request<v1::AnnounceGatewayRequest>,
    ) -> Answer<v1::AnnounceGatewayResponse> {
        let applied = self.receive(&request, Call::Announce)?;
        Ok(Response::new(v1::AnnounceGatewayResponse { applied }))
    }
}

#[tonic::async_trait]
impl CertificateService for Shared {
    async fn report_stored_certificate(
        &self,
        _: Request<v1::ReportStoredCertificateRequest>,
    ) -> Answer<v1::ReportStoredCertificateResponse> {
        Err(not_served())
    }

    async fn issue_certificate(
        &self,
        request: Request<v1::IssueCertificateRequest>,
    ) -> Answer<v1::IssueCertificateResponse> {
        let device = request.get_ref().device_id.clone();
        self.receive(&request, Call::IssueCertificate { device })?;
        Err(not_served())
    }
}

#[tonic::async_trait]
impl BatchService for Shared {
    type UseKeysStream = BoxStream<'static, Result<v1::UseKeysResponse, Status>>;

    async fn batch(&self, _: Request<v1::BatchRequest>) -> Answer<v1::BatchResponse> {
        Err(not_served())
    }

    /// Answers every use as a good signature.
    async fn use_keys(
        &self,
        request: Request<Streaming<v1::UseKeysRequest>>,
    ) -> Answer<Self::UseKeysStream> {
        let applied = self.receive(&request, Call::UseKeys)?;
        let answers = request.into_inner().map(move |request| {
            let result = Some(v1::batch_result::Result::Verify(
                v1::VerifyResponse::default(),
            ));
            Ok(v1::UseKeysResponse {
                number: request?.number,
                result: Some(v1::BatchResult { result }),
                applied,
            })
        });
        Ok(Response::new(answers.boxed()))
    }
}

fn not_served() -> Status {
    Status::internal("the mock node does not serve this")
}

const HEARTBEAT: Duration = Duration::from_millis(20);
