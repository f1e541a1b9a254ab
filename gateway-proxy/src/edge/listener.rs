//! One listener for devices and the routes behind it. A connection belongs to the device of the
//! listener's route, or, where several routes share the listener, of the route that has its
//! address.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use tokio_util::task::task_tracker::TaskTrackerToken;

use super::core_selector::CoreSelector;
use super::forward::ForwardToCore;
use super::{EdgeContext, report};
use crate::config::Route;
use crate::drain::Drain;
use crate::flow::rare_event;
use crate::socket::listener::{self, IncomingConnection, Listener};
use crate::socket::tls::device::DeviceTlsAcceptor;

/// A route, its cores, and where its device's TLS ends.
pub(super) type RouteEntry = (Arc<Route>, CoreSelector, Option<Arc<DeviceTlsAcceptor>>);

/// Accepts devices on one data thread until the gateway drains.
pub(super) async fn serve(
    shared: EdgeContext,
    routes: Vec<RouteEntry>,
    listener: Listener,
    drain: Drain,
) {
    // Routes that share a listener name the same proxies.
    let proxies = routes.first();
    let proxies = proxies.map(|(route, ..)| route.accept_proxy.clone());
    let proxies = proxies.unwrap_or_default();
    let enter = Arc::new(dispatcher(&shared, routes));
    loop {
        let accepted = tokio::select! {
            accepted = listener.next() => accepted,
            () = drain.started() => break,
        };
        let task = drain.track();
        if !proxies.lists(accepted.source.ip()) {
            enter(accepted, task);
            continue;
        }
        let header_reader = shared.header_reader.clone();
        let enter = Arc::clone(&enter);
        // Owned by the runtime; bounded in number and time by `HeaderReader`.
        sys::task::spawn("introduction", async move {
            if let Some(accepted) = header_reader.read(accepted).await {
                enter(accepted, task);
            }
        });
    }
}

/// Returns the handler that a listener of an edge gateway calls for each accepted connection.
///
/// The handler chooses among `routes` by the connection's source address, and spawns a task that
/// forwards the connection. A connection from an address that no route permits is reported and
/// reset. The handler's second argument makes a graceful shutdown wait for the task.
fn dispatcher(
    shared: &EdgeContext,
    routes: Vec<RouteEntry>,
) -> impl Fn(IncomingConnection, TaskTrackerToken) + Send + Sync + use<> {
    let routes = routes.into_iter().map(|(route, cores, acceptor)| {
        Arc::new(ForwardToCore::new(shared, route, cores, acceptor))
    });
    let routes: Vec<_> = routes.collect();
    let by_host = by_host(&routes);
    let floating = shared.floating.clone();

    move |accepted, shutdown_token| {
        // Routes that share a listener have no address in common, so at most one matches. The map
        // of single addresses saves a search through thousands of routes.
        let source = accepted.source.ip();
        let by_network = || routes.iter().find(|it| it.route().from.contains(source));
        let Some(forwarder) = by_host.get(&source).or_else(by_network) else {
            report::source_not_permitted(routes.iter().map(|it| it.route()), source);
            // The refusal can name a device and a service only if there is just one route.
            let only_route = match &routes[..] {
                [only] => {
                    only.tracker().source_refused(source);
                    Some((&only.route().device, &only.route().service))
                }
                _ => None,
            };
            return listener::reset_denied(accepted, only_route);
        };

        // A floating address can move to the other gateway of a pair. Connections to such an
        // address must then be ended here, since no packet of the device will arrive again.
        let floating_connection = floating.track(&accepted);
        let connection = forwarder.prepare_connection(accepted);
        let forwarder = Arc::clone(forwarder);

        // The task's owner is the runtime: it ends with its flow, or when the runtime is dropped
        // at the end of a drain, which resets the connection.
        if let Some(floating_connection) = floating_connection {
            sys::task::spawn_movable("flow", async move {
                tokio::select! {
                    () = forwarder.serve(connection) => {}
                    () = rare_event(floating_connection.expire_after_move()) => {}
                }
                drop(shutdown_token);
            });
        } else {
            sys::task::spawn_movable("flow", async move {
                forwarder.serve(connection).await;
                drop(shutdown_token);
            });
        }
    }
}

/// The routes by each single address that they name: thousands may share a listener.
pub(super) fn by_host(routes: &[Arc<ForwardToCore>]) -> HashMap<IpAddr, Arc<ForwardToCore>> {
    let mut by_host = HashMap::new();
    for forward in routes {
        let networks = forward.route().from.iter();
        let hosts = networks.filter(|it| it.prefix_len() == it.max_prefix_len());
        by_host.extend(hosts.map(|host| (host.addr(), Arc::clone(forward))));
    }
    by_host
}
