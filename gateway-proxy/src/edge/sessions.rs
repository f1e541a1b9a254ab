//! One UDP listener for devices and the routes behind it. A session belongs to the device of the
//! route that has its address, and is forwarded as a connection is.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use super::forward::ForwardToCore;
use super::listener::{RouteEntry, by_host};
use super::{EdgeContext, report};
use crate::drain::Drain;
use crate::host_address;
use crate::socket::LocalConnection;
use crate::socket::udp::{PortReader, Router, Session, SessionRoute};

struct DeviceRouter {
    routes: Vec<Arc<ForwardToCore>>,
    by_host: HashMap<IpAddr, Arc<ForwardToCore>>,
    /// Those that name a whole network. Only they are searched for each datagram of a flood.
    by_network: Vec<Arc<ForwardToCore>>,
    drain: Drain,
}

/// Reads the datagrams of devices until the gateway drains.
pub(super) async fn serve(
    shared: EdgeContext,
    routes: Vec<RouteEntry>,
    reader: PortReader,
    drain: Drain,
) {
    let routes: Vec<_> = routes
        .into_iter()
        .map(|(route, cores, _)| Arc::new(ForwardToCore::new(&shared, route, cores, None)))
        .collect();
    let mut by_network = routes.clone();
    by_network.retain(|forward| {
        let mut networks = forward.route().from.iter();
        networks.any(|network| network.prefix_len() < network.max_prefix_len())
    });
    let router = DeviceRouter {
        by_host: by_host(&routes),
        by_network,
        routes,
        drain: drain.clone(),
    };
    reader.serve(router, &drain).await;
}

impl DeviceRouter {
    fn find(&self, source: IpAddr) -> Option<&Arc<ForwardToCore>> {
        let mut others = self.by_network.iter();
        let by_network = || others.find(|it| it.route().from.lists(source));
        self.by_host.get(&source).or_else(by_network)
    }
}

impl Router for DeviceRouter {
    fn route(&self, source: IpAddr) -> Option<SessionRoute> {
        let route = self.find(source)?.route();
        Some(SessionRoute {
            device: route.device.clone(),
            service: route.service.clone(),
            max_delay_ms: route.max_delay_ms,
            answer_ports: route.answer_ports.clone(),
            version: route.version,
        })
    }

    fn open(&self, source: SocketAddr, destination: SocketAddr, session: Session) {
        let Some(forward) = self.find(source.ip()).cloned() else {
            return;
        };
        let connection = forward.prepare(LocalConnection::udp(session), source, Some(destination));
        let task = self.drain.track();
        // Owned by the runtime; ends with its flow.
        sys::task::spawn_connection("flow", async move {
            forward.serve(connection).await;
            drop(task);
        });
    }

    fn may_open(&self, source: IpAddr) -> bool {
        self.find(source).is_some_and(|forward| {
            // A standby would take the answers from the gateway that has the floating address.
            let route = forward.route();
            let is_active = route.transparent || !host_address::is_missing(route.listen.ip());
            is_active && forward.would_admit()
        })
    }

    fn may_be_reassigned(&self, source: IpAddr) -> bool {
        // A box answers only by its device's port.
        !self.by_host.contains_key(&source)
            && self
                .find(source)
                .is_some_and(|it| !(it.route().is_on_box && it.route().transparent))
    }

    fn report_denied(&self, source: IpAddr) {
        report::source_not_permitted(self.routes.iter().map(|it| it.route()), source);
        if let [only] = self.routes.as_slice() {
            only.tracker().source_refused(source);
        }
    }
}
