//! `ward device move`: to another edge gateway, with the routes that the cluster has for it.

use std::net::{IpAddr, SocketAddr};

use clap::Args;
use common::error::Error;
use common::networks::parse_network;
use kms_client::Client;
use kms_client::model::{Device, GatewayRole, RouteChanges, RouteList};
use route_changes::rollout::{Change, Rollout};
use route_changes::{boxes, lookup, precheck};
use routes::{Route, values};
use segments::care;
use serde::Serialize;

use super::arguments::DeviceArguments;
use super::view::DeviceView;
use crate::critical_devices::IncludeOption;
use crate::error::{Failure, Reason};
use crate::known_device::known;
use crate::notices::print_warnings;
use crate::output::{Format, Output, print, print_note};
use crate::reverse_routes;
use crate::rollout::{WaitArgument, all_sources, roll_out, sources};

/// Which device, and where it is now.
#[derive(Args, Debug)]
pub(crate) struct MoveArguments {
    #[command(flatten)]
    device: DeviceArguments,
    /// The edge gateway that serves it from now on; '' for any.
    #[arg(long, visible_alias = "edge", value_name = "EDGE")]
    gateway: String,
    /// The address of its routes at that edge; without a port, each route's port stays [default:
    /// at a box, the same as before; otherwise the address in the edge's bounds, if they have
    /// exactly one].
    #[arg(long, value_name = "IP[:PORT]", value_parser = listen)]
    listen: Option<Listen>,
    /// The device's new address or network, if it has changed too; may be repeated. A single
    /// address also becomes the target of its reverse routes.
    #[arg(long, value_name = "IP|any", value_parser = sources)]
    from: Vec<String>,
    #[command(flatten)]
    include: IncludeOption,
    #[command(flatten)]
    wait: WaitArgument,
}

#[derive(Clone, Copy, Debug)]
struct Listen {
    ip: IpAddr,
    port: Option<u16>,
}

/// Moves the device and its routes in one change. A new address of the device then becomes the
/// target of its reverse routes.
pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &MoveArguments,
) -> Result<(), Failure> {
    let client = &arguments.include.apply(client);
    let id = arguments.device.id.as_str();
    let before = match client.list_routes_with_reverse(Some(id)).await {
        Ok((_, reverse)) => reverse,
        Err(error) if error.reason().may_pass() => return Err(error.into()),
        // The cluster moves reverse routes with their device in any case.
        Err(_) => Vec::new(),
    };
    let moved = Box::pin(move_device(client, format, arguments, !before.is_empty())).await;
    if before.is_empty() {
        return moved;
    }
    let (_, mut after) = client.list_routes_with_reverse(Some(id)).await?;
    let mut pairs = before.iter().zip(&after);
    // A move also fails when it is stored, and a gateway cannot apply it.
    if moved.is_err() && pairs.all(|(one, other)| one.route == other.route) {
        return moved;
    }
    // The former edge must let go of each route.
    for (former, now) in before.iter().zip(&mut after) {
        now.gateways.extend(former.gateways.iter().cloned());
    }
    let address = match &arguments.from[..] {
        [only] => only.parse::<IpAddr>().ok(),
        _ => None,
    };
    let followed = reverse_routes::follow_move(client, &after, address, arguments.wait).await;
    moved.and(followed)
}

async fn move_device(
    client: &Client,
    format: Format,
    arguments: &MoveArguments,
    has_reverse_routes: bool,
) -> Result<(), Failure> {
    let id = arguments.device.id.as_str();
    let changes_from = !arguments.from.is_empty() && !has_reverse_routes;
    let changes_routes = arguments.listen.is_some() || changes_from;
    match lookup::list_for_edge(client, Some(id), Some(&arguments.gateway)).await {
        Ok(list) if !list.routes.is_empty() => {
            return with_routes(client, format, arguments, &list).await;
        }
        Ok(_) if changes_routes => {
            known(client, id, client.describe_device(id)).await?;
            return Err(Failure::new(
                Reason::INVALID_ARGUMENT,
                format!(
                    "{id} has no route in the cluster: leave out --listen and --from, and change its \
                 [[route]] in the gateway.toml of both edges"
                ),
            ));
        }
        Err(error) if changes_routes || error.reason().may_pass() => return Err(error.into()),
        // Older nodes list no routes; newer ones refuse this move for a device that has some, and
        // any move to one member of a group.
        Ok(_) | Err(_) => {}
    }
    let gateway = Some(arguments.gateway.as_str()).filter(|gateway| !gateway.is_empty());
    let device = known(client, id, assign(client, id, gateway)).await?;
    if let Some(edge) = gateway {
        print_note(format_args!(
            "routes in files are not moved: if {id} has a [[route]] at its former edge, add it to \
             the gateway.toml of {edge}"
        ));
    }
    print(format, &DeviceView::from(device))
}

/// Moves the device and its reverse routes.
async fn assign(client: &Client, device: &str, edge: Option<&str>) -> kms_client::Result<Device> {
    if let Some(edge) = edge {
        print_warnings(care::guard(client, care::Change::Move { device, edge }).await?);
    }
    client.move_device(device, edge).await
}

async fn with_routes(
    client: &Client,
    format: Format,
    arguments: &MoveArguments,
    before: &RouteList,
) -> Result<(), Failure> {
    let id = arguments.device.id.as_str();
    let routes = moved_routes(before, arguments)?;
    let is_stored = |route: &Route| before.routes.iter().any(|(stored, _)| stored == route);
    let (unchanged, changed): (Vec<_>, Vec<_>) = routes.iter().cloned().partition(is_stored);
    if changed.is_empty() {
        // The routes are there already, but the device may be assigned to any edge, or another.
        assign(client, id, Some(&arguments.gateway)).await?;
    }
    let change = Change {
        before,
        device: Some(id),
        changes: RouteChanges {
            routes: changed,
            move_devices: true,
            ..RouteChanges::default()
        },
        unchanged: unchanged.iter().map(Route::name).collect(),
    };
    let rollout = roll_out(client, change, arguments.wait).await?;
    let view = MoveView {
        device: client.describe_device(id).await?.into(),
        routes,
        rollout,
    };
    print(format, &view)?;
    Ok(view.rollout.check()?)
}

/// The device's routes as they are after the move.
fn moved_routes(list: &RouteList, arguments: &MoveArguments) -> Result<Vec<Route>, Failure> {
    let id = &arguments.device.id;
    let edge = &arguments.gateway;
    if edge.is_empty() {
        return Err(Failure::new(
            Reason::INVALID_ARGUMENT,
            format!("{id} has routes, and a route is at one edge gateway: name it with --gateway"),
        ));
    }
    if list.routes.len() > 1 && arguments.listen.is_some_and(|it| it.port.is_some()) {
        return Err(Failure::new(
            Reason::INVALID_ARGUMENT,
            format!(
                "{id} has several routes: give --listen without a port, and change ports with `ward \
             route edit`"
            ),
        ));
    }
    let mut routes: Vec<_> = list.routes.iter().map(|(it, _)| it.clone()).collect();
    let is_box = boxes::is_box(list, edge) == Some(true);
    for (route, (former, _)) in routes.iter_mut().zip(&list.routes) {
        let Listen { ip, port } = match arguments.listen {
            Some(listen) => listen,
            // A box takes what the device sends to its former address; any other would pass.
            None if is_box || route.edge == *edge => route.listen.into(),
            None => only_address(list, edge)?,
        };
        route.listen = SocketAddr::new(ip, port.unwrap_or(route.listen.port()));
        route.edge.clone_from(edge);
        if !arguments.from.is_empty() {
            route.from = all_sources(&arguments.from)?;
        }
        let service = lookup::service(list, &route.service).ok();
        boxes::set_profile(list, service.map(|it| &it.0), Some(former), route);
        precheck::route(list, route)?;
    }
    Ok(routes)
}

/// The one address that an edge may listen on.
fn only_address(list: &RouteList, edge: &str) -> Result<Listen, Failure> {
    let edges = || {
        list.gateways
            .iter()
            .filter(|it| it.role == GatewayRole::Edge)
    };
    let Some(gateway) = edges().find(|it| it.gateway_id == edge) else {
        let known: Vec<_> = edges().map(|it| &*it.gateway_id).collect();
        let known = common::text::first_of(&known, lookup::EDGES_SHOWN);
        return Err(Failure::new(
            Reason::INVALID_ARGUMENT,
            format!(
                "no edge gateway {edge} has started: start it, or choose one of these: {known}"
            ),
        ));
    };
    let sentence = match &*gateway.bounds {
        [] if gateway.revision.is_some() => precheck::without_bounds(edge),
        [] => format!("{edge} has not reported its bounds: name its address with --listen"),
        bounds => match (parse_network(&bounds[0]), bounds.len()) {
            (Ok(it), 1)
                if it.prefix_len() == it.max_prefix_len() && !it.addr().is_unspecified() =>
            {
                let ip = it.addr();
                let port = None;
                return Ok(Listen { ip, port });
            }
            _ => format!(
                "name the address that the device connects to with --listen IP[:PORT]: {edge} may \
                 listen on {}",
                bounds.join(", ")
            ),
        },
    };
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

fn listen(text: &str) -> Result<Listen, Error> {
    match text.trim().parse() {
        Ok(ip) => Ok(Listen { ip, port: None }),
        Err(_) => values::listen(text).map(Listen::from),
    }
}

impl From<SocketAddr> for Listen {
    fn from(address: SocketAddr) -> Self {
        let ip = address.ip();
        let port = Some(address.port());
        Self { ip, port }
    }
}

/// A device that was moved with its routes.
#[derive(Serialize)]
struct MoveView {
    #[serde(flatten)]
    device: DeviceView,
    routes: Vec<Route>,
    rollout: Rollout,
}

impl Output for MoveView {
    fn text(&self) -> String {
        let lines = self.routes.iter().map(|route| {
            let name = route.name();
            let edge = &route.edge;
            let from = route.from.join(" ");
            format!("{name} is at {edge} {} from {from}\n", route.listen)
        });
        lines.chain([self.rollout.text()]).collect()
    }
}
