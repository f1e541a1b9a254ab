//! `ward route add`, `edit` and `remove`.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use clap::{ArgGroup, Args};
use common::error::Error;
use kms_client::model::{EntryStatus, RouteList, StoredReverseRoute};
use route_changes::boxes::set_profile;
use route_changes::edit::{Action, Edit, Entry, set_service};
use route_changes::lookup;
use route_changes::outdated::Progress;
use route_changes::reverse::find as find_reverse;
use routes::fields::Field;
use routes::{AllowMode, EntryName, Route, values};

use super::other_origin::{self, Named};
use super::outcome::Editor;
use super::reverse::{self, Listener};
use super::{boxes, enforce};
use crate::confirm::confirm_route_removal;
use crate::critical_devices::IncludeOption;
use crate::error::{Failure, Reason};
use crate::rollout::{WaitArgument, all_sources, sources};

/// A new route.
#[derive(Args, Debug)]
pub(crate) struct AddArguments {
    /// The device's id: 1 to 64 of a-z 0-9 - . _
    #[arg(value_name = "DEVICE", value_parser = values::device)]
    device: String,
    /// The service that it sends to, as `ward service list` shows it. With --reverse, a new name
    /// for the device's server, such as `images`.
    #[arg(long, value_name = "SERVICE", value_parser = values::name)]
    service: String,
    /// The address at the edge gateway that the device connects to.
    ///
    /// An IP address, not a host name. At a box it is the server's own address, and by default the
    /// upstream of the service. With --reverse, the address at a core gateway that servers connect
    /// to: CORE=IP:PORT, once for each core that listens.
    #[arg(long, value_name = "IP:PORT", value_parser = values::listener)]
    listen: Vec<Listener>,
    /// The device's own address or network, which says whose connection it is; may be repeated.
    /// With `any`, everybody who reaches the listener passes for the device.
    ///
    /// An address that can never match, such as 0.0.0.0, a multicast or an IPv4-mapped address, is
    /// refused. With --reverse, the addresses of the servers that may connect to the device.
    #[arg(long, value_name = "IP|any", required = true, value_parser = sources)]
    from: Vec<String>,
    /// Let servers connect to the device, as for DICOM C-MOVE. Needs --protocol and --target and,
    /// except under `ward up`, `[reverse_bounds]` in the gateway.toml of its edge and its cores.
    #[arg(
        long,
        requires_all = ["target", "protocol"],
        conflicts_with_all = ["profile", "allow", "allow_mode"]
    )]
    reverse: bool,
    /// With --reverse: the device's own address, and the port that it listens on.
    #[arg(long, value_name = "IP:PORT", requires = "reverse", value_parser = values::target)]
    target: Option<SocketAddr>,
    #[command(flatten)]
    options: RouteOptions,
    #[command(flatten)]
    wait: WaitArgument,
}

/// The fields that `add` and `edit` both leave optional.
#[derive(Args, Debug)]
struct RouteOptions {
    /// The edge gateway that listens for it; needed where there are several.
    #[arg(long, value_name = "EDGE", value_parser = values::name)]
    edge: Option<String>,
    /// hl7, dicom, mqtt, astm, http, tls, tcp or udp [default: that of the service].
    #[arg(long, value_name = "PROTOCOL", value_parser = values::protocol)]
    protocol: Option<String>,
    /// A `[route_profile.NAME]` of the edge's gateway.toml: TLS, plain text, proxies. `ward up
    /// --tls-cert` makes the profile `tls`.
    #[arg(long, value_name = "NAME", value_parser = values::profile)]
    profile: Option<String>,
    /// What the device may send, such as 'hl7=ORU^R01,ADT^*'; may be repeated. The rules are hl7,
    /// calling_ae, called_ae, sop_classes, mqtt_publish, mqtt_subscribe and http. The values
    /// replace those that the rule had.
    ///
    /// `none` is the empty list, and `\,` a comma within a value. Write AE titles that are not
    /// ASCII as `ward archive list` shows them.
    #[arg(long, value_name = "RULE=VALUES", value_parser = values::allow)]
    allow: Vec<(String, Vec<String>)>,
    /// audit: forward and report what the rules do not allow; enforce: refuse it [default:
    /// enforce].
    #[arg(long, value_name = "audit|enforce", value_parser = str::parse::<AllowMode>)]
    allow_mode: Option<AllowMode>,
    /// KiB that are kept for a failure of the network between the gateways [default: 1024 for hl7
    /// and dicom].
    ///
    /// 0, or 64 to 16384.
    #[arg(long, value_name = "KIB")]
    replay_kib: Option<u16>,
    /// How long the device may be silent before its connection is reset [default: 7200].
    ///
    /// 10 to 604800. For a device that is declared life support, the default is 60.
    #[arg(long, value_name = "SECONDS")]
    tcp_user_timeout_seconds: Option<u64>,
}

/// Which route.
#[derive(Args, Debug)]
pub(crate) struct RouteName {
    /// The device's id.
    #[arg(value_name = "DEVICE", value_parser = values::stored_device)]
    pub(super) device: String,
    /// Which of its routes, if it has several.
    #[arg(long, value_name = "SERVICE", value_parser = values::name)]
    pub(super) service: Option<String>,
    /// Its reverse route, if it has routes in both directions.
    #[arg(long)]
    pub(super) reverse: bool,
}

impl RouteName {
    pub(super) fn named(&self) -> Named<'_> {
        Named {
            device: &self.device,
            service: self.service.as_deref(),
            is_reverse: self.reverse,
        }
    }
}

/// Which route, and what changes.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("change").required(true).multiple(true).args([
    "listen", "from", "new_service", "edge", "protocol", "profile", "allow", "replay_kib",
    "allow_mode", "tcp_user_timeout_seconds", "unset", "end_connections", "target",
]))]
pub(crate) struct EditArguments {
    #[command(flatten)]
    route: RouteName,
    /// The address at the edge gateway that the device connects to.
    ///
    /// Of a reverse route: CORE=IP:PORT, once for each core that listens. Replaces the former ones.
    #[arg(long, value_name = "IP:PORT", value_parser = values::listener)]
    listen: Vec<Listener>,
    /// Of a reverse route: the device's own address, and the port that it listens on.
    #[arg(long, value_name = "IP:PORT", value_parser = values::target)]
    target: Option<SocketAddr>,
    /// The device's own address or network, or `any`; may be repeated. Replaces the former ones.
    #[arg(long, value_name = "IP|any", value_parser = sources)]
    from: Vec<String>,
    /// Let the route lead to this service instead.
    #[arg(long, value_name = "SERVICE", value_parser = values::name)]
    new_service: Option<String>,
    #[command(flatten)]
    options: RouteOptions,
    /// Remove an option: profile, allow_hl7 or another rule, replay_kib, tcp_user_timeout_seconds.
    #[arg(long, value_name = "OPTION", value_parser = option)]
    unset: Vec<Field>,
    /// End audit mode without 14 days in which the rules would have refused nothing.
    #[arg(long)]
    anyway: bool,
    /// Only if it still has this revision, which `ward route show` prints.
    #[arg(long, value_name = "N")]
    revision: Option<u64>,
    #[command(flatten)]
    include: IncludeOption,
    #[command(flatten)]
    wait: WaitArgument,
}

/// Which route to remove.
#[derive(Args, Debug)]
pub(crate) struct RemoveArguments {
    #[command(flatten)]
    route: RouteName,
    /// Do not ask at a terminal before life support loses its route.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    wait: WaitArgument,
}

/// Adds a route; one that exists with the same fields is left as it is, but gets the profile of
/// boxes if its edge has since reported that it is one.
pub(super) async fn add(editor: &Editor<'_>, arguments: AddArguments) -> Result<(), Failure> {
    if arguments.reverse {
        let target = arguments.target;
        let listen = arguments.listen;
        let from = arguments.from;
        let options = arguments.options.into_reverse(target, listen, from)?;
        let name = [arguments.device, arguments.service];
        return Box::pin(reverse::add(editor, name, options, arguments.wait)).await;
    }
    let listen = (!arguments.listen.is_empty()).then(|| edge_listener(&arguments.listen));
    let listen = listen.transpose()?;
    let device = &arguments.device;
    let service = &arguments.service;
    let named = arguments.options.edge.as_deref();
    let list = lookup::list_for_edge(editor.client, Some(device), named).await?;
    let edge = match &arguments.options.edge {
        Some(edge) => Ok(edge.clone()),
        None => lookup::default_edge(&list, device),
    };
    let (target, _) = lookup::service(&list, service)?;
    let edge = edge.map_err(|error| Failure::from(error).of("--edge is missing"))?;
    let from = all_sources(&arguments.from)?;
    let listen = boxes::listen(&list, &edge, target, listen)?;
    let mut route = Route::new(device, target, &edge, listen, from);
    arguments.options.apply_to(&mut route);
    let existing = lookup::route(&list, device, Some(service)).ok();
    let existing = existing.map(|(route, _)| route);
    let is_repeated = Edit::route(existing, route.clone()).result == Action::Unchanged;
    set_profile(&list, Some(target), existing, &mut route);
    let edit = Edit::route(existing, route);
    if let Some(fields) = edit.changed_fields().filter(|_| !is_repeated) {
        return Err(Failure::new(
            Reason::INVALID_ARGUMENT,
            format!(
                "{device} has a route to {service} already, and this one differs ({fields}): change \
             it with `ward route edit {device} --service {service}`"
            ),
        ));
    }
    editor.apply(&list, edit, arguments.wait).await
}

/// Changes the fields that were given.
pub(super) async fn edit(editor: &Editor<'_>, arguments: EditArguments) -> Result<(), Failure> {
    let client = &arguments.include.apply(editor.client);
    let editor = &Editor { client, ..*editor };

    let device = &arguments.route.device;
    let service = &arguments.route.service;
    let listed = editor.client.list_routes_with_reverse(Some(device)).await?;
    refuse_other_origin(editor, &listed, &arguments.route, arguments.wait).await?;
    let is_reverse = arguments.route.reverse || arguments.target.is_some();
    if let Some(before) = find_reverse(&listed, device, service.as_deref(), is_reverse)? {
        return Box::pin(edit_reverse(editor, (&listed.0, before), arguments)).await;
    }
    let list = lookup::list(editor.client, Some(device)).await?;
    let found = lookup::route(&list, device, service.as_deref());
    let (before, status) = match (found, &arguments.new_service) {
        // The command is repeated to end the connections.
        (Err(_), Some(new)) if arguments.wait.end_connections => {
            lookup::route(&list, device, Some(new))?
        }
        (found, _) => found?,
    };
    check_revision(status, arguments.revision)?;
    let mut route = before.clone();
    for option in arguments.unset {
        option.set(&mut route, "")?;
    }
    if let Some(name) = &arguments.new_service {
        set_service(&list, &mut route, name)?;
    }
    if !arguments.listen.is_empty() {
        route.listen = edge_listener(&arguments.listen)?;
    }
    if !arguments.from.is_empty() {
        route.from = all_sources(&arguments.from)?;
    }
    arguments.options.apply_to(&mut route);
    let target = lookup::service(&list, &route.service).ok();
    set_profile(&list, target.map(|it| &it.0), Some(before), &mut route);
    if before.is_audited() && route.is_enforced() && !arguments.anyway {
        enforce::check_route(editor.client, &route).await?;
    }
    let edit = Edit::route(Some(before), route);
    editor.apply(&list, edit, arguments.wait).await
}

async fn edit_reverse(
    editor: &Editor<'_>,
    stored: (&RouteList, &StoredReverseRoute),
    arguments: EditArguments,
) -> Result<(), Failure> {
    check_revision(&stored.1.status, arguments.revision)?;
    if arguments.new_service.is_some() {
        let sentence = "a reverse route cannot be renamed: remove it, and add it again";
        return Err(Error::invalid(sentence).into());
    }
    let target = arguments.target;
    let listen = arguments.listen;
    let from = arguments.from;
    let options = arguments.options.into_reverse(target, listen, from)?;
    let changes = (options, &arguments.unset[..]);
    reverse::edit(editor, stored, changes, arguments.wait).await
}

/// The one address of a route that is not a reverse route.
fn edge_listener(typed: &[Listener]) -> Result<SocketAddr, Failure> {
    if let [(None, listen)] = typed {
        return Ok(*listen);
    }
    let sentence = "give --listen once, as IP:PORT; only a route with --reverse listens at cores";
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence).into_wrong_usage())
}

/// Removes a route; its device stays enrolled.
pub(super) async fn remove(editor: &Editor<'_>, arguments: RemoveArguments) -> Result<(), Failure> {
    let device = &arguments.route.device;
    let service = &arguments.route.service;
    let listed = editor.client.list_routes_with_reverse(Some(device)).await?;
    refuse_other_origin(editor, &listed, &arguments.route, arguments.wait).await?;
    let before = find_reverse(&listed, device, service.as_deref(), arguments.route.reverse)?;
    if let Some(stored) = before {
        let service = &stored.route.service;
        Box::pin(confirm_route_removal(
            editor.client,
            device,
            service,
            arguments.yes,
        ))
        .await?;
        return Box::pin(reverse::apply(editor, before, None, arguments.wait)).await;
    }
    let (list, progress) = editor
        .client
        .list_routes_with_progress(Some(device))
        .await?;
    let removed = removed_routes(&list, &progress, &arguments.route);
    // The command is repeated to end the connections.
    if arguments.wait.end_connections && !removed.is_empty() {
        return editor
            .end_connections(&list, Some(device), removed, arguments.wait)
            .await;
    }
    let (route, _) = lookup::route(&list, device, service.as_deref())?;
    let service = &route.service;
    Box::pin(confirm_route_removal(
        editor.client,
        device,
        service,
        arguments.yes,
    ))
    .await?;

    let removal = Edit::removal(Entry::Route(route.clone()));
    editor.apply(&list, removal, arguments.wait).await
}

async fn refuse_other_origin(
    editor: &Editor<'_>,
    listed: &(RouteList, Vec<StoredReverseRoute>),
    name: &RouteName,
    wait: WaitArgument,
) -> Result<(), Failure> {
    // The command may be repeated to end the connections of a route that it has removed.
    if wait.end_connections {
        return Ok(());
    }
    Box::pin(other_origin::refuse(editor.client, listed, name.named())).await
}

/// The routes of this name that are removed and still have connections.
fn removed_routes(list: &RouteList, progress: &Progress, name: &RouteName) -> Vec<EntryName> {
    let is_removed = |entry: &&EntryName| match entry {
        EntryName::Route { device, service } => {
            *device == name.device
                && name
                    .service
                    .as_ref()
                    .map_or(list.routes.is_empty(), |it| it == service)
                && lookup::route(list, device, Some(service)).is_err()
        }
        EntryName::Service(_) => false,
    };
    let progress = progress.values();
    let entries = progress.flat_map(|it| &it.outdated_flows).map(|it| &it.0);
    entries.filter(is_removed).cloned().collect()
}

/// Fails if the entry has changed since the operator saw it.
pub(super) fn check_revision(status: &EntryStatus, expected: Option<u64>) -> Result<(), Failure> {
    let Some(expected) = expected.filter(|it| *it != status.revision) else {
        return Ok(());
    };
    let sentence = format!(
        "it has revision {}, not {expected}: {} changed it at {}; nothing was stored: look at it \
         with `show`, then repeat the command",
        status.revision,
        crate::text::identity(&status.changed_by),
        crate::time::local(status.changed_ms)
    );
    Err(Failure::new(Reason::CONFLICT, sentence))
}

impl RouteOptions {
    fn into_reverse(
        self,
        target: Option<SocketAddr>,
        listen: Vec<Listener>,
        from: Vec<String>,
    ) -> Result<reverse::Options, Error> {
        if self.profile.is_some() || !self.allow.is_empty() || self.allow_mode.is_some() {
            return Err(Error::invalid(
                "a reverse route has no profile and no rules: leave out --profile, --allow and \
                 --allow-mode",
            ));
        }
        Ok(reverse::Options {
            protocol: self.protocol,
            edge: self.edge,
            target,
            listen,
            from,
            replay_kib: self.replay_kib,
            tcp_user_timeout_seconds: self.tcp_user_timeout_seconds,
        })
    }

    fn apply_to(self, route: &mut Route) {
        let mut rules = BTreeMap::<_, Vec<_>>::new();
        for (rule, values) in self.allow {
            rules.entry(rule).or_default().extend(values);
        }
        route.allow.extend(rules);
        if let Some(mode) = self.allow_mode {
            mode.apply_to(&mut route.allow);
        }
        if let Some(edge) = self.edge {
            route.edge = edge;
        }
        if let Some(protocol) = self.protocol {
            route.protocol = protocol;
        }
        route.profile = self.profile.or(route.profile.take());
        route.replay_kib = self.replay_kib.or(route.replay_kib);
        let timeout = &mut route.tcp_user_timeout_seconds;
        *timeout = self.tcp_user_timeout_seconds.or(*timeout);
    }
}

fn option(text: &str) -> Result<Field, Error> {
    let name = text.replace(['-', '.'], "_");
    let found = Field::options().find(|it| it.to_string() == name);
    found.ok_or_else(|| {
        let names: Vec<_> = Field::options().map(|it| it.to_string()).collect();
        Error::invalid(format!("write one of {}", names.join(", ")))
    })
}
