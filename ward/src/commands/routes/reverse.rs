//! `ward route add --reverse`, and `edit` and `remove` of a reverse route.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use common::error::Error;
use kms_client::model::{GatewayRole, RouteList, StoredReverseRoute};
use route_changes::lookup;
use route_changes::reverse::ReverseChange;
use route_changes::rollout::{GatewayError, Rollout};
use routes::ReverseRoute;
use routes::fields::{self, Difference, Field, Fields};
use serde::Serialize;
use sys::terminal::visible_value;

use super::outcome::Editor;
use crate::error::{Failure, Reason};
use crate::output::{Output, print};
use crate::reverse_routes::roll_out;
use crate::rollout::{WaitArgument, all_sources};

/// A value of `--listen`, with its core if it names one.
pub(super) type Listener = (Option<String>, SocketAddr);

/// The fields that were given.
pub(super) struct Options {
    pub(super) protocol: Option<String>,
    pub(super) edge: Option<String>,
    pub(super) target: Option<SocketAddr>,
    pub(super) listen: Vec<Listener>,
    pub(super) from: Vec<String>,
    pub(super) replay_kib: Option<u16>,
    pub(super) tcp_user_timeout_seconds: Option<u64>,
}

/// Adds a route; one that exists with the same fields is left as it is.
pub(super) async fn add(
    editor: &Editor<'_>,
    [device, service]: [String; 2],
    options: Options,
    wait: WaitArgument,
) -> Result<(), Failure> {
    if options.listen.is_empty() {
        let sentence = "--listen is missing: give the address at a core gateway that servers \
                        connect to, as CORE=IP:PORT";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence).into_wrong_usage());
    }
    let (list, reverse) = editor
        .client
        .list_routes_with_reverse(Some(&device))
        .await?;
    let (Some(protocol), Some(target)) = (options.protocol, options.target) else {
        return Err(Error::invalid("a reverse route needs --protocol and --target").into());
    };
    let edge = match options.edge {
        Some(edge) => edge,
        None => Box::pin(default_edge(editor, &device)).await?,
    };
    let route = ReverseRoute {
        device,
        service,
        protocol,
        edge,
        target,
        listeners: listeners(&list, options.listen)?,
        from: all_sources(&options.from)?,
        replay_kib: options.replay_kib,
        tcp_user_timeout_seconds: options.tcp_user_timeout_seconds,
    };
    let before = reverse.iter().find(|it| it.route.service == route.service);
    if let Some(before) = before.filter(|it| it.route != route) {
        let device = &route.device;
        let service = &route.service;
        let fields = fields::joined(&before.route.differences(&route));
        let sentence = format!(
            "{device} has a reverse route {service} already, and this one differs ({fields}): \
             change it with `ward route edit {device} --service {service}`"
        );
        return Err(Error::invalid(sentence).into());
    }
    apply(editor, before, Some(&route), wait).await
}

/// Changes the fields that were given, and removes the options in `unset`.
pub(super) async fn edit(
    editor: &Editor<'_>,
    (list, before): (&RouteList, &StoredReverseRoute),
    (options, unset): (Options, &[Field]),
    wait: WaitArgument,
) -> Result<(), Failure> {
    let mut route = before.route.clone();
    route
        .replay_kib
        .take_if(|_| unset.contains(&Field::ReplayKib));
    let timeout = &mut route.tcp_user_timeout_seconds;
    timeout.take_if(|_| unset.contains(&Field::TcpUserTimeoutSeconds));
    *timeout = options.tcp_user_timeout_seconds.or(*timeout);
    route.replay_kib = options.replay_kib.or(route.replay_kib);
    route.protocol = options.protocol.unwrap_or(route.protocol);
    route.edge = options.edge.unwrap_or(route.edge);
    route.target = options.target.unwrap_or(route.target);
    if !options.listen.is_empty() {
        route.listeners = listeners(list, options.listen)?;
    }
    if !options.from.is_empty() {
        route.from = all_sources(&options.from)?;
    }
    apply(editor, Some(before), Some(&route), wait).await
}

/// Stores `after` in place of `before`, waits for the gateways, and prints both.
pub(super) async fn apply(
    editor: &Editor<'_>,
    before: Option<&StoredReverseRoute>,
    after: Option<&ReverseRoute>,
    wait: WaitArgument,
) -> Result<(), Failure> {
    if wait.end_connections {
        let sentence = "--end-connections does not end those of a reverse route: leave it out; \
                        `ward device contain` ends all connections of a device";
        return Err(Error::invalid(sentence).into());
    }
    let (result, route) = match (before.map(|it| &it.route), after) {
        (None, None) => return Ok(()),
        (None, Some(route)) => ("added", route),
        (Some(route), None) => ("removed", route),
        (Some(former), Some(route)) if former == route => ("unchanged", route),
        (Some(_), Some(route)) => ("changed", route),
    };
    let change = ReverseChange {
        before,
        route,
        is_removal: after.is_none(),
    };
    let rollout = &Box::pin(roll_out(editor.client, &change, wait)).await?;
    let view = ChangeView {
        result,
        reverse_route: route,
        differences: before.map_or_else(Vec::new, |it| it.route.differences(route)),
        revision: rollout.revision,
        enrolled: rollout.enrolled,
        applied: &rollout.applied,
        pending: &rollout.pending,
        errors: &rollout.errors,
        rollout,
    };
    print(editor.format, &view)?;
    Ok(rollout.check()?)
}

/// The edge that the device is assigned to, or else that of a route that names none.
async fn default_edge(editor: &Editor<'_>, device: &str) -> Result<String, Failure> {
    // A new device has no record yet. The cluster refuses any other edge than the device's.
    let known = editor.client.describe_device(device).await.ok();
    if let Some(edge) = known.and_then(|device| device.gateway) {
        return Ok(edge);
    }
    let list = lookup::list(editor.client, Some(device)).await?;
    lookup::default_edge(&list, device)
        .map_err(|error| Failure::from(error).of("--edge is missing"))
}

/// An address without a core is that of the only one.
fn listeners(
    list: &RouteList,
    typed: Vec<Listener>,
) -> Result<BTreeMap<String, SocketAddr>, Error> {
    let cores = list
        .gateways
        .iter()
        .filter(|it| it.role == GatewayRole::Core);
    let cores: Vec<_> = cores.map(|it| it.gateway_id.as_str()).collect();
    let mut listeners = BTreeMap::new();
    for (core, listen) in typed {
        let core = match (core, &cores[..]) {
            (Some(core), _) => core,
            (None, [only]) => (*only).to_owned(),
            (None, _) => {
                return Err(Error::invalid(format!(
                    "name the core gateway that listens there: --listen CORE={listen}; `ward \
                     cluster status` lists them"
                )));
            }
        };
        if listeners.insert(core, listen).is_some() {
            let sentence = "--listen names a core twice: a reverse route has one listener at each";
            return Err(Error::invalid(sentence));
        }
    }
    Ok(listeners)
}

/// The JSON of a change of a route, without the connections, which gateways do not count here.
#[derive(Serialize)]
struct ChangeView<'a> {
    result: &'static str,
    reverse_route: &'a ReverseRoute,
    differences: Vec<Difference>,
    revision: Option<u64>,
    enrolled: u32,
    applied: &'a BTreeSet<String>,
    pending: &'a BTreeSet<String>,
    errors: &'a [GatewayError],
    #[serde(skip)]
    rollout: &'a Rollout,
}

impl Output for ChangeView<'_> {
    fn text(&self) -> String {
        let route = self.reverse_route;
        let detail = if self.differences.is_empty() {
            let listeners = route.listeners_text();
            let from = route.from.join(" ");
            let protocol = &route.protocol;
            let target = route.target;
            let edge = &route.edge;
            format!("{protocol} from {from} at {listeners}, through {edge} to {target}")
        } else {
            fields::joined(&self.differences)
        };
        let name = route.name();
        let result = self.result;
        let device = &route.device;
        let mut text = format!("reverse {name} is {result}: {}\n", visible_value(&detail));
        if self.enrolled > 0 {
            text += &format!(
                "{device} is enrolled; `ward device edit {device} --vendor … --model …` \
                 describes it\n"
            );
        }
        text + &self.rollout.text()
    }
}
