//! The messages of `ward up` for people: which address is for what, and commands to try.

use std::time::Duration;

use super::plan::Plan;
use super::route_listeners::RouteDirection;
use crate::output::print_note;
use crate::ports::local;
use crate::stack::ArchiveMode;

/// Prints that everything is up.
pub(crate) fn running(plan: &Plan, took: Duration) {
    let cluster = plan.cluster();
    let dir = plan.layout().root().display();
    print_note(format_args!(
        "Ward is up after {:.1} s. Data directory: {dir}",
        took.as_secs_f32()
    ));
    for (name, node) in cluster.node_names().zip(&cluster.nodes) {
        let name = name.to_string();
        let (api, ops) = (local(node.api), local(node.ops));
        print_note(format_args!(
            "  {name:<8} clients {api}, metrics http://{ops}/metrics"
        ));
    }
    let (tunnel, ops) = (local(cluster.core.tunnel), local(cluster.core.ops));
    print_note(format_args!(
        "  core     tunnel  {tunnel}, metrics http://{ops}/metrics"
    ));
    let ops = local(cluster.edge.ops);
    print_note(format_args!("  edge     metrics http://{ops}/metrics"));
    match plan.archive() {
        ArchiveMode::On => print_note("Archive: on"),
        ArchiveMode::Off => print_note("Archive: off, payloads are not stored"),
    }
    if plan.listeners().is_empty() {
        print_note("No routes. Protect a port with --route DEVICE:PROTOCOL@LISTEN=UPSTREAM.");
    }
    for listener in plan.listeners() {
        let route = &listener.route;
        let (device, listen, protocol) = (&route.device, listener.listen, route.protocol);
        let (far, service) = (&route.upstream, route.service());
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
    print_note(format_args!(
        "Try, in another terminal:\n  export WARD_HOME={dir}"
    ));
    for command in ["ward cluster status", "ward key list", "ward archive list"] {
        print_note(format_args!("  {command}"));
    }
    print_note("Ctrl-C stops everything; the same command brings it back.");
}
