//! The messages of `ward up` for people: which address is for what, and commands to try.

use std::time::Duration;

use kms_client::model::{RouteList, StoredReverseRoute};
use protocols::protocol::Protocol;

use super::plan::Plan;
use super::route_listeners::RouteDirection;
use super::running::Stack;
use crate::layout::ProcessName;
use crate::output::print_note;
use crate::ports::local;
use crate::stack::ArchiveMode;

/// The routes and the reverse routes of the cluster.
type ClusterRoutes = (RouteList, Vec<StoredReverseRoute>);

/// Prints that everything is up. `listed` are the cluster's routes, if it has said.
pub(crate) fn running(stack: &Stack, listed: Option<ClusterRoutes>, took: Duration) {
    let plan = stack.plan();
    let cluster = plan.cluster();
    let dir = plan.layout().root().display();
    print_note(format_args!(
        "Ward is up after {:.1} s. Data directory: {dir}",
        took.as_secs_f32()
    ));
    for (name, node) in cluster.node_names().zip(&cluster.nodes) {
        let name = name.to_string();
        let api = local(node.api);
        let ops = local(node.ops);
        print_note(format_args!(
            "  {name:<8} clients {api}, metrics http://{ops}/metrics"
        ));
    }
    let tunnel = local(cluster.core.tunnel);
    let ops = local(cluster.core.ops);
    print_note(format_args!(
        "  core     tunnel  {tunnel}, metrics http://{ops}/metrics"
    ));
    let ops = local(cluster.edge.ops);
    print_note(format_args!("  edge     metrics http://{ops}/metrics"));
    print_collector(stack);
    print_kmip(stack);
    match plan.archive() {
        ArchiveMode::On => print_note("Archive: on"),
        ArchiveMode::Off => print_note("Archive: off, payloads are not stored"),
    }
    plan.tls().print();

    let is_empty = |(list, reverse): &ClusterRoutes| list.routes.is_empty() && reverse.is_empty();
    if plan.listeners().is_empty() && listed.as_ref().is_none_or(is_empty) {
        let known = match listed {
            Some(_) => "No routes.",
            None => "`ward route list` shows any routes.",
        };
        print_note(format_args!(
            "{known} Protect a port with --route DEVICE:PROTOCOL@LISTEN=UPSTREAM, or while it \
             runs:\n  \
             ward service add SERVICE --protocol PROTOCOL --upstream HOST:PORT\n  \
             ward route add DEVICE --service SERVICE --listen IP:PORT --from IP",
        ));
    }
    print_given_routes(plan);
    listed.iter().for_each(print_cluster_routes);
    warn_of_exposed_servers(plan);
    warn_of_routes_without_tls(plan);
    print_note(format_args!(
        "Try, in another terminal:\n  export WARD_HOME={}",
        crate::output::shell_quoted(plan.layout().root())
    ));
    for command in ["ward cluster status", "ward key list", "ward archive list"] {
        print_note(format_args!("  {command}"));
    }
    if stack.has_collector() {
        print_note("  ward console");
        print_note(
            "To match devices with CISA's advisories, if this machine reaches the internet:",
        );
        for feed in CISA_FEEDS {
            print_note(format_args!("  ward advisory add {feed}"));
        }
    }
    print_note("Ctrl-C stops everything; the same command brings it back.");
}

fn print_kmip(stack: &Stack) {
    let Some(address) = stack.plan().kmip() else {
        return;
    };
    if stack.status().missing(&[ProcessName::Kmip]).is_empty() {
        print_note(format_args!(
            "  kmip     clients {address}; see `ward kmip status`"
        ));
        return;
    }

    let log = stack.plan().layout().log(ProcessName::Kmip);
    print_note(format_args!(
        "  kmip     is not running; see {}",
        log.display()
    ));
}

fn print_collector(stack: &Stack) {
    let plan = stack.plan();
    let is_ready = stack.status().missing(&[ProcessName::Collector]).is_empty();

    match plan.collector() {
        Some(ports) if is_ready => print_note(format_args!(
            "  collector        {}, metrics http://{}/metrics",
            local(ports.api),
            local(ports.ops)
        )),
        Some(_) if !stack.has_collector() => {
            print_note("  collector skipped, see above; the gateways log their reports for it");
        }
        Some(_) => print_note(format_args!(
            "  collector not running yet; the gateways log their reports for it. See {}",
            plan.layout().log(ProcessName::Collector).display()
        )),
        None => print_note("Collector: off, devices are not observed"),
    }
}

fn print_given_routes(plan: &Plan) {
    if plan.has_saved_routes() && !plan.listeners().is_empty() {
        print_note(
            "As given at an earlier start (--route replaces them, --forget-routes ends them):",
        );
    }
    for listener in plan.served_listeners() {
        let route = &listener.route;
        let device = &route.device;
        let listen = listener.listen;
        let protocol = route.protocol;
        let far = &route.upstream;
        let service = route.service();
        match listener.direction {
            RouteDirection::ToService => print_note(format_args!(
                "  device {device}: connect it to {listen} ({protocol}); the server is {far}, \
                 service {service}"
            )),
            RouteDirection::ToDevice => print_note(format_args!(
                "  server: connect it to {listen} ({protocol}) to reach device {device} at {far}, \
                 service {service}"
            )),
        }
    }
}

fn print_cluster_routes((list, reverse): &ClusterRoutes) {
    let count = list.routes.len() + reverse.len();
    if count > 0 {
        print_note("In the cluster (`ward route remove` ends them):");
    }

    let forward = list.routes.iter().map(|(route, _)| {
        format!(
            "  device {}: connect it to {} ({}); service {}",
            route.device, route.listen, route.protocol, route.service
        )
    });
    let reverse = reverse.iter().map(|StoredReverseRoute { route, .. }| {
        let listeners: Vec<_> = route.listeners.values().map(ToString::to_string).collect();
        format!(
            "  server: connect it to {} ({}) to reach device {} at {}, service {}",
            listeners.join(" or "),
            route.protocol,
            route.device,
            route.target,
            route.service
        )
    });
    let lines = forward.chain(reverse);
    lines.take(ROUTES_SHOWN_MAX).for_each(print_note);

    if let more @ 1.. = count.saturating_sub(ROUTES_SHOWN_MAX) {
        print_note(format_args!("  and {more} more: `ward route list`"));
    }
}

fn warn_of_exposed_servers(plan: &Plan) {
    for listener in plan.served_listeners() {
        if let Some(exposed) = listener.exposed_server() {
            let device = &listener.route.device;
            print_note(format_args!("warning: route of {device}: {exposed}"));
        }
    }
}

/// The options for TLS make profiles, which only the routes and services of the cluster can name.
fn warn_of_routes_without_tls(plan: &Plan) {
    if plan.tls().is_empty() {
        return;
    }

    for listener in plan.served_listeners() {
        let route = &listener.route;
        let (option, advice) = match listener.direction {
            // The device and its server speak TLS with each other.
            _ if route.protocol == Protocol::Tls => continue,
            RouteDirection::ToService if route.protocol.is_udp() => ("--route", ""),
            RouteDirection::ToService => ("--route", HOW_TO_GET_TLS),
            RouteDirection::ToDevice => ("--reverse-route", ""),
        };
        print_note(format_args!(
            "warning: {option} {route} uses no TLS with its device or its server: the options for \
             TLS do not apply to it{advice}"
        ));
    }
}

const HOW_TO_GET_TLS: &str = ". For TLS, replace it with `ward service add … --profile tls` (to \
    the server) and `ward route add … --profile tls` (from the device)";

const ROUTES_SHOWN_MAX: usize = 20;

/// Its CSAF advisories, and its catalog of known exploited vulnerabilities.
const CISA_FEEDS: [&str; 2] = [
    "https://www.cisa.gov/sites/default/files/csaf/provider-metadata.json",
    "https://www.cisa.gov/sites/default/files/feeds/known_exploited_vulnerabilities.json",
];
