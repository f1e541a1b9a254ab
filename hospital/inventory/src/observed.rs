//! Reads what was observed from the collector.

use std::time::Duration;

use collector_api::event::EventKind;
use collector_api::{CollectorClient, v1};
use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use kms_client::model::CollectorEndpoint;

use crate::containment::at_once;
use crate::limits::{COLLECTOR_STATUS_WAIT, COLLECTOR_WAIT, REFUSALS_MAX, REFUSALS_WAIT};

/// The collector's half of a snapshot. The default is that of a cluster without a collector.
#[derive(Debug, Clone, Default)]
pub struct Observed {
    /// The collector's clock when it answered; `None` if it did not, or there is none.
    pub now_ms: Option<u64>,
    /// The error, if the collector did not answer.
    pub failure: Option<String>,
    /// Whether it is a former answer, which shows nothing good of the present.
    pub is_outdated: bool,
    /// By id.
    pub devices: Vec<v1::ObservedDevice>,
    /// What was seen outside of Ward's routes.
    pub hosts: Vec<v1::Host>,
    /// Who has connected to devices there.
    pub clients: Vec<v1::DeviceClient>,
    /// What the boxes have counted on their ports.
    pub port_audits: Vec<v1::PortAudit>,
    /// The latest refusals of all devices and of unknown addresses, and the latest rejections.
    pub refusals: Vec<v1::Event>,
    /// The collector's store, and the gateways that report.
    pub status: v1::GetCollectorStatusResponse,
    /// What could not be read; sentences for people.
    pub notices: Vec<String>,
}

/// A client of the collector at `endpoint` with the identity of `client`. It connects when used.
///
/// # Errors
///
/// `INVALID_ARGUMENT` for an address that is not `HOST:PORT`.
pub fn collector_client(
    client: &Client,
    endpoint: &CollectorEndpoint,
) -> Result<CollectorClient, Error> {
    let client = client.clone();
    CollectorClient::new(&endpoint.address, &endpoint.id, move || client.identity())
}

impl Observed {
    /// Reads all devices and hosts. A collector that does not answer gives a notice.
    pub async fn load(collector: &CollectorClient) -> Self {
        let devices = collector.list_observed_devices();
        let mut observed = Self::read_with_refusals(collector, devices).await;
        Box::pin(observed.read_port_audits(collector, None)).await;
        observed
    }

    /// Adds the audits of the boxes in `status`: of all, or of those of one device.
    pub(crate) async fn read_port_audits(
        &mut self,
        collector: &CollectorClient,
        only: Option<&str>,
    ) {
        let mut device_ids = Vec::new();
        let mut calls = Vec::new();
        for reporter in &self.status.reporters {
            if let Some(port) = &reporter.port
                && port
                    .devices
                    .iter()
                    .any(|id| only.is_none_or(|only| only == id))
            {
                let gateway = reporter.gateway.clone();
                device_ids.push(port.devices.clone());
                calls.push(Box::pin(
                    collector.get_port_audit(v1::GetPortAuditRequest { gateway }),
                ));
            }
        }
        let all = async {
            at_once(calls)
                .await
                .into_iter()
                .collect::<Result<Vec<_>, Error>>()
        };
        match within(collector, COLLECTOR_WAIT, all).await {
            Ok(answers) => {
                for (ids, answer) in device_ids.iter().zip(answers) {
                    let audit = answer.audit.filter(|it| it.devices == *ids);
                    self.port_audits.extend(audit);
                }
            }
            Err(error) => self
                .notices
                .push(format!("without the traffic that passes boxes: {error}")),
        }
    }

    /// As [`Observed::read`], for a caller that shows states or diagnoses.
    pub(crate) async fn read_with_refusals(
        collector: &CollectorClient,
        devices: impl Future<Output = Result<Vec<v1::ObservedDevice>, Error>>,
    ) -> Self {
        // One call for each kind, so that neither displaces the other.
        let latest = |kind: EventKind| {
            let events = collector.list_events(v1::ListEventsRequest {
                kinds: vec![kind.to_string()],
                limit: REFUSALS_MAX,
                ..v1::ListEventsRequest::default()
            });
            Box::pin(within(collector, REFUSALS_WAIT, events))
        };
        let events =
            futures::future::try_join(latest(EventKind::Refused), latest(EventKind::Rejected));
        let mut refusals = Ok(Vec::new());
        let devices = Box::pin(devices);
        let both = async {
            let (devices, events) = futures::join!(devices, events);
            refusals = events.map(|(refused, rejected)| [refused.events, rejected.events].concat());
            devices
        };
        let mut observed = Self::read(collector, Box::pin(both)).await;
        match refusals {
            Ok(events) => observed.refusals = events,
            Err(_) if observed.now_ms.is_none() => {}
            Err(error) => observed
                .notices
                .push(format!("without the latest refusals: {error}")),
        }
        observed
    }

    /// Reads status and hosts while `devices` reads the devices.
    pub(crate) async fn read(
        collector: &CollectorClient,
        devices: impl Future<Output = Result<Vec<v1::ObservedDevice>, Error>>,
    ) -> Self {
        let status = collector.get_collector_status(v1::GetCollectorStatusRequest {});
        let hosts = collector.list_hosts(v1::ListHostsRequest::default());
        let all = futures::future::try_join3(
            within(collector, COLLECTOR_STATUS_WAIT, status),
            within(collector, COLLECTOR_WAIT, devices),
            async { Ok(within(collector, COLLECTOR_WAIT, hosts).await) },
        );
        let (status, devices, hosts) = match Box::pin(all).await {
            Ok(answers) => answers,
            Err(error) => return Self::failed(&error),
        };
        let (list, notices) = match hosts {
            Ok(list) => (list, Vec::new()),
            // A collector without discovery has no hosts.
            Err(error) if error.reason() == Reason::VersionNewer => Default::default(),
            Err(error) => (
                v1::ListHostsResponse::default(),
                vec![format!("without unknown hosts: {error}")],
            ),
        };
        Self {
            now_ms: Some(status.now_ms),
            failure: None,
            is_outdated: false,
            devices,
            hosts: list.hosts,
            clients: list.clients,
            port_audits: Vec::new(),
            refusals: Vec::new(),
            status,
            notices,
        }
    }

    /// The half of a collector that could not be read.
    #[must_use]
    pub fn failed(error: &Error) -> Self {
        Self {
            failure: Some(error.to_string()),
            notices: vec![format!("only what was declared is shown: {error}")],
            ..Self::default()
        }
    }
}

/// The answer to a call, or an error once `wait` has passed.
pub async fn within<T>(
    collector: &CollectorClient,
    wait: Duration,
    call: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let answer = tokio::time::timeout(wait, Box::pin(call)).await;
    answer.unwrap_or_else(|_| {
        let address = collector.address();
        let message = format!("the collector at {address} has not answered within {wait:?}");
        Err(Error::new(Reason::Unavailable, message))
    })
}
