//! The services behind a core, and which devices may reach them. Checked at every OPEN.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use collector_api::refusal::RefusalReason;
use common::ids::{DeviceId, ServiceName};
use protocols::protocol::Protocol;
use tokio::sync::Notify;

use crate::admission::refusal::RejectReason;
use crate::config::{CoreConfig, Service};
use crate::delivery::{HostContacts, ServerContact};
use crate::drain::Drain;
use crate::firewall::used_sources;
use crate::flow::loops::LoopCheck;
use crate::flow::serve::ConnectTarget;
use crate::reporting::{self, Refusal};
use crate::socket::return_path::ReturnPath;
use crate::socket::tls::service::ServiceTlsConnector;
use crate::socket::udp::SessionOptions;
use crate::socket::{LocalOptions, proxy_protocol};
use crate::tunnel::frame::Open;

/// The services of one core, by name. All of them are replaced at once.
#[derive(Debug)]
pub struct Services(ArcSwap<ServiceMap>);

pub(super) type ServiceMap = HashMap<ServiceName, ResolvedService>;

/// A service, and how it is verified where it speaks TLS.
#[derive(Clone, Debug)]
pub(super) struct ResolvedService {
    pub(super) service: Arc<Service>,
    pub(super) tls: Option<Arc<ServiceTlsConnector>>,
    /// Notified whenever it is reached.
    pub(super) reached: Arc<Notify>,
    pub(super) contact: ServerContact,
    /// Starts when the service is changed or removed, which ends its UDP sessions.
    sessions: Drain,
}

impl Services {
    pub fn new(config: &CoreConfig) -> Self {
        Self(ArcSwap::from_pointee(by_name(config, &ServiceMap::new())))
    }

    /// Opens those of another configuration.
    pub(super) fn open(&self, config: &CoreConfig) -> ServiceMap {
        by_name(config, &self.0.load())
    }

    /// Takes others in their place, for flows that are opened from now on.
    pub(super) fn replace(&self, next: ServiceMap) {
        let next = Arc::new(next);
        for (name, former) in self.0.swap(Arc::clone(&next)).iter() {
            if !next
                .get(name)
                .is_some_and(|it| former.has_sessions_of(&it.service))
            {
                former.sessions.start();
            }
        }
    }

    pub(super) fn get(&self, name: &ServiceName) -> Option<Arc<Service>> {
        Some(Arc::clone(&self.0.load().get(name)?.service))
    }

    pub(super) fn resolved(&self, name: &ServiceName) -> Option<ResolvedService> {
        self.0.load().get(name).cloned()
    }

    /// Whether this core's own table is why it refuses a flow as `DENIED`: the service has another
    /// protocol here, or lacks the device.
    pub(super) fn lacks(&self, device: &DeviceId, open: &Open) -> bool {
        self.find(device, open).err() == Some(RejectReason::Denied)
    }

    /// The service that a device may reach with this flow.
    pub(super) fn find(
        &self,
        device: &DeviceId,
        open: &Open,
    ) -> Result<ResolvedService, RejectReason> {
        let known = self.find_for_any_source(device, open)?;

        // The device address that the edge reports is trusted within these networks.
        let from = known.service.sources_of(device);
        let may_have = |source: SocketAddr| from.contains(source.ip());
        if !from.is_everywhere() && !open.source.is_some_and(may_have) {
            return Err(RejectReason::SourceDenied);
        }
        Ok(known)
    }

    /// For a probe of a device whose address is not known yet.
    pub(super) fn find_for_any_source(
        &self,
        device: &DeviceId,
        open: &Open,
    ) -> Result<ResolvedService, RejectReason> {
        let services = self.0.load();
        let known = services.get(&open.service);
        let known = known.ok_or(RejectReason::ServiceUnknown)?;
        let service = &known.service;
        let protocol = open.protocol;
        // TLS that was too old for the edge goes to a server that ends it.
        let protocol_agrees = protocol == service.protocol || protocol == Protocol::Tls;
        if !protocol_agrees || !service.devices.contains(device) {
            return Err(RejectReason::Denied);
        }
        if protocol == Protocol::Tls && !service.speaks_tls() {
            return Err(RejectReason::UpstreamTls);
        }
        Ok(known.clone())
    }
}

impl ResolvedService {
    /// For a flow of this device, if the service speaks UDP.
    pub(super) fn session_options(
        &self,
        device: &DeviceId,
        open: &Open,
        drain: &Drain,
    ) -> Option<SessionOptions> {
        self.service.protocol.is_udp().then(|| SessionOptions {
            device: device.clone(),
            service: self.service.name.clone(),
            max_delay_ms: self.service.max_delay_ms,
            return_path: self.return_path(device, open),
            source: open.source.filter(|_| self.service.preserve_source),
            ends: vec![drain.clone(), self.sessions.clone()],
            contact: self.contact.clone(),
            report_unreachable: {
                let device = device.clone();
                let service = self.service.name.clone();
                Arc::new(move |detail: String| {
                    reporting::refused(|| Refusal {
                        detail,
                        ..Refusal::of(&device, &service, RefusalReason::UpstreamUnreachable)
                    });
                })
            },
        })
    }

    /// What must be checked if the edge may have chosen a core that is not the server's router.
    pub(super) fn return_path(&self, device: &DeviceId, open: &Open) -> Option<ReturnPath> {
        let is_needed = self.service.preserve_source && open.has_other_cores;
        let source = open.source.filter(|_| is_needed)?;

        Some(ReturnPath {
            device: source.ip(),
            was_used: used_sources::was_used(device, &self.service),
        })
    }

    /// Whether a session of another version of the service would be the same.
    fn has_sessions_of(&self, other: &Service) -> bool {
        let settings = |it: &Service| (it.protocol, it.max_delay_ms, it.preserve_source);
        self.service.upstream == other.upstream && settings(&self.service) == settings(other)
    }

    pub(super) fn target(
        &self,
        open: &Open,
        timeout: Duration,
        loop_check: LoopCheck,
    ) -> ConnectTarget<'_> {
        let service = &self.service;
        let options = LocalOptions::new(open.protocol, service.user_timeout);
        let header = service
            .send_proxy
            .map(|version| proxy_protocol::header(version, open.source, open.destination));
        let source = open.source.filter(|_| service.preserve_source);
        ConnectTarget {
            source: source.map(|source| source.ip()),
            header: header.unwrap_or_default(),
            bounds: service.bounds.as_deref(),
            // A device's own TLS is not put into another.
            tls: self.tls.clone().filter(|_| open.protocol != Protocol::Tls),
            ..ConnectTarget::to(&service.upstream, options, timeout, loop_check)
        }
    }
}

/// What is verified as before keeps the files that are in use.
fn by_name(config: &CoreConfig, before: &ServiceMap) -> ServiceMap {
    let host_of = |service: &Service| service.upstream.host().to_ascii_lowercase();
    let known = before.values();
    let known = known.map(|it| (host_of(&it.service), Arc::clone(it.contact.host())));
    let mut hosts: HashMap<_, Arc<HostContacts>> = known.collect();

    let services = config.services.iter();
    let entry = |service: &Service| {
        let host = Arc::clone(hosts.entry(host_of(service)).or_default());
        let key = (service.name.clone(), service.upstream.port());
        let contact = ServerContact::new(host, key, service.protocol.is_udp());

        let former = before.get(&service.name);
        let reached = former.map(|known| Arc::clone(&known.reached));
        let unchanged = former.filter(|known| known.has_sessions_of(service));
        let same = former;
        let same = same.filter(|known| known.service.tls == service.tls);
        let tls = match same {
            Some(known) => known.tls.clone(),
            None => service.tls.clone().map(ServiceTlsConnector::open),
        };
        let service = Arc::new(service.clone());
        let known = ResolvedService {
            service,
            tls,
            contact,
            reached: reached.unwrap_or_default(),
            sessions: unchanged.map(|it| it.sessions.clone()).unwrap_or_default(),
        };
        (known.service.name.clone(), known)
    };
    services.map(entry).collect()
}
