//! `ward service …`.

use clap::{ArgGroup, Args, Subcommand, ValueEnum};
use kms_client::model::{EntryStatus, RouteList};
use route_changes::edit::{Edit, Entry};
use route_changes::lookup;
use route_changes::outdated::has_connections_to;
use routes::{EntryName, Service, fields, values};
use serde::Serialize;

use super::edit::check_revision;
use super::outcome::Editor;
use super::service_check;
use super::status::{Shown, explain_pending, pending_at};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::critical_devices::IncludeOption;
use crate::error::{Failure, Reason};
use crate::listing::count_line;
use crate::output::{Output, print};
use crate::rollout::{WaitArgument, warn_of_unconfirmed_rules};
use crate::text::Table;

/// What to do with services.
#[derive(Debug, Subcommand)]
pub(crate) enum ServiceVerb {
    /// Add a server that routes can lead to.
    Add(AddArguments),
    /// List the services, and whether the core gateways have applied them.
    List,
    /// Show one service.
    Show(ServiceName),
    /// Have each core gateway connect to a service's server once.
    ///
    /// No byte is sent, so neither TLS nor UDP is tried. The server sees an empty connection from
    /// the core's own address.
    Check {
        /// The service's name, in the cluster or in the cores' settings files.
        #[arg(value_name = "NAME")]
        name: common::ids::ServiceName,
    },
    /// Change a service; only the fields that are given change.
    ///
    /// Another operator must approve a new upstream or profile of a service that has routes. Repeat
    /// exactly the same command once it is approved.
    Edit(EditArguments),
    /// Remove a service that no route leads to.
    Remove(RemoveArguments),
}

/// Which service.
#[derive(Args, Debug)]
pub(crate) struct ServiceName {
    /// The service's name: 1 to 64 of a-z 0-9 - . _
    #[arg(value_name = "NAME", value_parser = values::name)]
    name: String,
}

/// A new service.
#[derive(Args, Debug)]
pub(crate) struct AddArguments {
    #[command(flatten)]
    service: ServiceName,
    /// hl7, dicom, mqtt, astm, http, tls, tcp or udp.
    #[arg(long, value_name = "PROTOCOL", value_parser = values::protocol)]
    protocol: String,
    /// The server's address, as the core gateways reach it.
    #[arg(long, value_name = "HOST:PORT", value_parser = values::upstream)]
    upstream: String,
    #[command(flatten)]
    options: ServiceOptions,
    #[command(flatten)]
    wait: WaitArgument,
}

/// The fields that `add` and `edit` both leave optional.
#[derive(Args, Debug)]
struct ServiceOptions {
    /// A core gateway that serves it; may be repeated [default: all].
    #[arg(long, value_name = "ID", value_delimiter = ',', value_parser = values::name)]
    core: Vec<String>,
    /// A `[service_profile.NAME]` of the cores' gateway.toml: TLS, source addresses.
    #[arg(long, value_name = "NAME", value_parser = values::profile)]
    profile: Option<String>,
    /// How long the server may be silent before its connection is reset [default: 7200].
    ///
    /// 10 to 604800. For devices that are declared life support, the default is 60.
    #[arg(long, value_name = "SECONDS")]
    tcp_user_timeout_seconds: Option<u64>,
}

/// Which service, and what changes.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("change").required(true).multiple(true).args([
    "upstream", "protocol", "core", "profile", "tcp_user_timeout_seconds", "unset",
    "end_connections",
]))]
pub(crate) struct EditArguments {
    #[command(flatten)]
    service: ServiceName,
    /// The server's address, as the core gateways reach it.
    #[arg(long, value_name = "HOST:PORT", value_parser = values::upstream)]
    upstream: Option<String>,
    /// hl7, dicom, mqtt, astm, http, tls, tcp or udp; only while it has no routes.
    #[arg(long, value_name = "PROTOCOL", value_parser = values::protocol)]
    protocol: Option<String>,
    #[command(flatten)]
    options: ServiceOptions,
    /// Remove an option.
    #[arg(long, value_name = "OPTION", value_enum)]
    unset: Vec<ServiceOption>,
    /// Only if it still has this revision, which `ward service show` prints.
    #[arg(long, value_name = "N")]
    revision: Option<u64>,
    #[command(flatten)]
    include: IncludeOption,
    #[command(flatten)]
    wait: WaitArgument,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
#[value(rename_all = "snake_case")]
enum ServiceOption {
    #[value(alias = "core")]
    Cores,
    Profile,
    #[value(alias = "tcp-user-timeout-seconds")]
    TcpUserTimeoutSeconds,
}

/// Which service to remove.
#[derive(Args, Debug)]
pub(crate) struct RemoveArguments {
    #[command(flatten)]
    service: ServiceName,
    #[command(flatten)]
    wait: WaitArgument,
}

pub(crate) async fn run(global: &GlobalOptions, verb: ServiceVerb) -> Result<(), Failure> {
    let client = &client(global)?;
    let format = global.format();
    let list = client.list_routes(None).await?;
    let find = |which: &ServiceName| lookup::service(&list, &which.name);
    let editor = Editor { client, format };
    let (edit, wait) = match verb {
        ServiceVerb::Check { name } => {
            return service_check::run(client, format, name.as_str()).await;
        }
        ServiceVerb::List => {
            warn_of_unconfirmed_rules(client, &list).await;
            explain_pending(client, pending_at(&list.services)).await;
            let views = list.services.iter().map(|it| ServiceView::new(&list, it));
            return print(format, &views.collect::<Vec<_>>());
        }
        ServiceVerb::Show(which) => {
            warn_of_unconfirmed_rules(client, &list).await;
            return print(format, &ServiceView::new(&list, find(&which)?));
        }
        ServiceVerb::Add(arguments) => (addition(&list, &arguments)?, arguments.wait),
        ServiceVerb::Edit(arguments) => {
            let (before, status) = find(&arguments.service)?;
            check_revision(status, arguments.revision)?;
            let after = edited(before.clone(), &arguments);

            let client = &arguments.include.apply(client);
            let editor = Editor { client, format };
            let edit = Edit::service(Some(before), after);
            return editor.apply(&list, edit, arguments.wait).await;
        }
        ServiceVerb::Remove(RemoveArguments { service, wait }) => {
            // The command is repeated to end the connections.
            if wait.end_connections && find(&service).is_err() {
                let (_, progress) = client.list_routes_with_progress(None).await?;
                if has_connections_to(&progress, &service.name) {
                    let removed = vec![EntryName::Service(service.name.clone())];
                    return editor.end_connections(&list, None, removed, wait).await;
                }
            }
            let (service, _) = find(&service)?;
            (Edit::removal(Entry::Service(service.clone())), wait)
        }
    };
    editor.apply(&list, edit, wait).await
}

/// A service that exists with the same fields is left as it is.
fn addition(list: &RouteList, arguments: &AddArguments) -> Result<Edit, Failure> {
    let name = &arguments.service.name;
    let mut service = Service::new(name, &arguments.protocol, &arguments.upstream);
    arguments.options.apply_to(&mut service);
    let existing = lookup::service(list, name).ok();
    let edit = Edit::service(existing.map(|(service, _)| service), service);
    match edit.changed_fields() {
        None => Ok(edit),
        Some(fields) => Err(Failure::new(
            Reason::INVALID_ARGUMENT,
            format!(
                "there is a service {name} already, and this one differs ({fields}): change it with \
             `ward service edit {name}`"
            ),
        )),
    }
}

fn edited(mut service: Service, arguments: &EditArguments) -> Service {
    for option in &arguments.unset {
        match option {
            ServiceOption::Cores => service.cores.clear(),
            ServiceOption::Profile => service.profile = None,
            ServiceOption::TcpUserTimeoutSeconds => service.tcp_user_timeout_seconds = None,
        }
    }
    service.upstream = arguments.upstream.clone().unwrap_or(service.upstream);
    service.protocol = arguments.protocol.clone().unwrap_or(service.protocol);
    arguments.options.apply_to(&mut service);
    service
}

impl ServiceOptions {
    fn apply_to(&self, service: &mut Service) {
        if !self.core.is_empty() {
            service.cores.clone_from(&self.core);
            service.cores.sort();
            service.cores.dedup();
        }
        service.profile = self.profile.clone().or(service.profile.take());
        let timeout = &mut service.tcp_user_timeout_seconds;
        *timeout = self.tcp_user_timeout_seconds.or(*timeout);
    }
}

#[derive(Serialize)]
struct ServiceView<'a> {
    #[serde(flatten)]
    service: Shown<'a, Service>,
    /// How many routes lead to it.
    routes: usize,
}

impl<'a> ServiceView<'a> {
    fn new(list: &RouteList, service: &'a (Service, EntryStatus)) -> Self {
        let routes = list.routes.iter();
        Self {
            routes: routes.filter(|it| it.0.service == service.0.name).count(),
            service: Shown::new(service),
        }
    }
}

impl Output for ServiceView<'_> {
    fn text(&self) -> String {
        let routes = ("routes", self.routes.to_string());
        self.service.description(Some(routes))
    }
}

impl Output for Vec<ServiceView<'_>> {
    fn text(&self) -> String {
        let mut table = Table::new(&[
            "SERVICE", "PROTOCOL", "UPSTREAM", "CORES", "PROFILE", "ROUTES", "STATE",
        ]);
        for view in self {
            let service = view.service.entry;
            table.row([
                service.name.clone(),
                service.protocol.clone(),
                service.upstream.clone(),
                fields::cores(service),
                service.profile.clone().unwrap_or_default(),
                view.routes.to_string(),
                view.service.state(),
            ]);
        }
        table.text() + &count_line(self.len(), self.len(), "service")
    }
}
