//! `ward route list`, `show` and `export`.

use std::collections::BTreeSet;

use clap::{Args, ValueEnum};
use common::error::Error;
use common::text::counted;
use inventory::Snapshot;
use inventory::rule_audit::RuleAudit;
use kms_client::Client;
use kms_client::model::{EntryStatus, RouteList, StoredReverseRoute};
use route_changes::{learned, lookup, reverse};
use routes::fields::Field;
use routes::{AllowMode, ReverseRoute, Route, values};
use serde::ser::SerializeSeq;
use serde::{Serialize, Serializer};
use sys::terminal::visible_value;

use super::delivery::Verdicts;
use super::edit::RouteName;
use super::other_origin;
use super::status::{Shown, State, explain_pending, pending_at};
use crate::error::{Failure, Reason};
use crate::listing::{self, count_line, is_in_location};
use crate::output::{Format, Output, print, print_note};
use crate::rollout::warn_of_unconfirmed_rules;
use crate::route_delivery::DeliveryView;
use crate::table_file::WriteArguments;
use crate::text::Table;

/// Which routes, in which order.
#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    /// Only those of this device.
    #[arg(long, value_name = "ID", value_parser = values::device)]
    pub(super) device: Option<String>,
    /// Only those to this service.
    #[arg(long, value_name = "SERVICE", value_parser = values::name)]
    pub(super) service: Option<String>,
    /// Only those at this edge gateway.
    #[arg(long, visible_alias = "gateway", value_name = "EDGE", value_parser = values::name)]
    pub(super) edge: Option<String>,
    /// Only those with this protocol.
    #[arg(long, value_name = "PROTOCOL", value_parser = values::protocol)]
    pub(super) protocol: Option<String>,
    /// Only those of devices whose location has this part, such as ICU-2.
    #[arg(long, value_name = "TEXT")]
    pub(super) location: Option<String>,
    /// Only those in this state.
    #[arg(long, value_name = "STATE", value_enum)]
    pub(super) state: Option<State>,
    /// Sort by this column.
    #[arg(long, value_name = "COLUMN", value_enum)]
    pub(super) sort: Option<Order>,
    /// Reverse the order.
    #[arg(long)]
    pub(super) reverse: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Order {
    Device,
    Service,
    Protocol,
    Edge,
    Listen,
    From,
    State,
    Changed,
}

impl Order {
    pub(super) fn key(self, route: &Shown<'_, Route>) -> String {
        match self {
            Self::Device => route.entry.device.clone(),
            Self::Service => route.entry.service.clone(),
            Self::Protocol => route.entry.protocol.clone(),
            Self::Edge => route.entry.edge.clone(),
            Self::Listen => route.entry.listen.to_string(),
            Self::From => route.entry.from.join(" "),
            Self::State => (State::of(route.status) as u8).to_string(),
            Self::Changed => route.status.changed_ms.to_string(),
        }
    }
}

/// What the cluster stores of the routes that a list requests.
pub(super) struct Stored {
    pub(super) list: RouteList,
    /// All of the device, or of all devices.
    pub(super) all_reverse: Vec<StoredReverseRoute>,
    /// Those that the filters select.
    reverse: ReverseRoutes,
    pub(super) verdicts: Verdicts,
}

impl Stored {
    /// Also prints what qualifies their states.
    pub(super) async fn load(client: &Client, arguments: &ListArguments) -> Result<Self, Failure> {
        let device = arguments.device.as_deref();
        let (list, all_reverse) = client.list_routes_with_reverse(device).await?;
        let reverse = select_reverse(client, &all_reverse, arguments).await?;
        explain_pending(client, &pending_at(&list.routes) | &pending_at(&reverse)).await;
        warn_of_unconfirmed_rules(client, &list).await;

        Ok(Self {
            list,
            all_reverse,
            reverse,
            verdicts: Verdicts::load(client, device).await,
        })
    }

    pub(super) async fn selected(
        &self,
        client: &Client,
        arguments: &ListArguments,
    ) -> Result<Both<'_>, Failure> {
        let routes = select(client, &self.list, arguments).await?;
        Ok(Both::new(routes, &self.reverse, &self.verdicts, None))
    }

    pub(super) fn note_faults(&self, arguments: &ListArguments) {
        let service = arguments.service.as_deref();
        self.verdicts
            .note_faults(&self.list, &self.all_reverse, service);
    }
}

/// Prints the cluster's routes as a pipe gets them. `all_origins` has the list for a terminal.
pub(super) async fn list(
    client: &Client,
    format: Format,
    arguments: &ListArguments,
) -> Result<(), Failure> {
    let stored = Box::pin(Stored::load(client, arguments)).await?;
    let table = RouteTable {
        routes: stored.selected(client, arguments).await?,
        all: [stored.list.routes.len(), stored.all_reverse.len()],
    };

    print(format, &table)?;
    stored.note_faults(arguments);
    Ok(())
}

/// Prints them as CSV that `import` reads, with the options that any of them has.
pub(super) async fn export(
    client: &Client,
    arguments: &ListArguments,
    is_learned: bool,
    write: &WriteArguments,
) -> Result<(), Failure> {
    let device = arguments.device.as_deref();
    let (list, stored) = client.list_routes_with_reverse(device).await?;
    let reverse = select_reverse(client, &stored, arguments).await?;
    if !reverse.is_empty() {
        print_note(format!(
            "not in this file: {}, which an import does not change; see `ward route list`",
            counted(reverse.len() as u64, "reverse route")
        ));
    }
    let routes = select(client, &list, arguments).await?;
    let routes: Vec<_> = routes.iter().map(|it| it.entry).collect();
    if is_learned && routes.is_empty() {
        if let (None, Some(name)) = (&arguments.device, &arguments.service) {
            lookup::service(&list, name)?;
        }
        let sentence = "no route matches, so nothing was learned: `ward route list` shows them";
        return Err(Error::invalid(sentence).into());
    }
    let rows = if is_learned {
        learned_rows(client, &routes).await?
    } else {
        rows(&routes)
    };
    write.print(&spreadsheet::write::table(rows.into_iter()))
}

/// The header, and a row for each route.
fn rows(routes: &[&Route]) -> Vec<Vec<String>> {
    let is_used = |option: &Field| routes.iter().any(|it| !option.text(it).is_empty());
    let options = Field::options().filter(is_used);
    let columns: Vec<_> = Field::MAIN.into_iter().chain(options).collect();
    let header: Vec<_> = columns.iter().map(ToString::to_string).collect();
    let row = |route: &&Route| columns.iter().map(|it| it.text(route)).collect::<Vec<_>>();
    std::iter::once(header)
        .chain(routes.iter().map(row))
        .collect()
}

/// The same with the rules that were learned, and a last column of what to check.
async fn learned_rows(client: &Client, routes: &[&Route]) -> Result<Vec<Vec<String>>, Failure> {
    let snapshot = Box::pin(Snapshot::load(client)).await?;
    for notice in snapshot.notices_with_loss() {
        print_note(notice);
    }
    if !snapshot.is_observed {
        let sentence = "rules are learned from the collector, and none has answered";
        return Err(Failure::new(Reason::UNAVAILABLE, sentence));
    }
    let proposals = learned::propose(routes, &snapshot);
    let mut rows = rows(&proposals.iter().map(|it| &it.route).collect::<Vec<_>>());
    let notes = proposals
        .iter()
        .map(|it| visible_value(&it.notes.join("; ")).into_owned());
    for (row, note) in rows
        .iter_mut()
        .zip(std::iter::once("review".to_owned()).chain(notes))
    {
        row.push(note);
    }
    Ok(rows)
}

/// Prints the routes of one device.
pub(super) async fn show(client: &Client, format: Format, name: &RouteName) -> Result<(), Failure> {
    let listed = client.list_routes_with_reverse(Some(&name.device)).await?;
    Box::pin(other_origin::refuse(client, &listed, name.named())).await?;
    let list = &listed.0;
    let stored = listed.1.iter();
    let named = stored.filter(|it| is(&name.service, &it.route.service));
    let reverse: ReverseRoutes = named.map(with_status).collect();
    if reverse.is_empty() {
        reverse::find(&listed, &name.device, name.service.as_deref(), name.reverse)?;
    }
    let routes: Vec<Shown<'_, Route>> = match (&name.service, list.routes.len()) {
        _ if name.reverse => Vec::new(),
        (Some(_), _) | (None, 0) if !reverse.is_empty() => Vec::new(),
        (None, 1..) => list.routes.iter().map(Shown::new).collect(),
        (service, _) => {
            let route = lookup::route(list, &name.device, service.as_deref())?;
            vec![Shown::new(route)]
        }
    };
    explain_pending(client, &pending_at(&list.routes) | &pending_at(&reverse)).await;
    warn_of_unconfirmed_rules(client, list).await;
    let mut snapshot = Snapshot::default();
    if routes.iter().any(|it| it.entry.is_audited()) {
        match Box::pin(Snapshot::load(client)).await {
            Ok(loaded) => snapshot = loaded,
            Err(error) => print_note(format_args!("without the results of audit mode: {error}")),
        }
    }
    let verdicts = Verdicts::load(client, Some(&name.device)).await;
    let routes = Both::new(routes, &reverse, &verdicts, Some(&snapshot));
    print(format, &Descriptions { routes, list })
}

async fn select<'a>(
    client: &Client,
    list: &'a RouteList,
    arguments: &ListArguments,
) -> Result<Vec<Shown<'a, Route>>, Failure> {
    let located = match &arguments.location {
        Some(part) => Some(devices_in(client, part).await?),
        None => None,
    };
    let matching = list.routes.iter().filter(|(route, status)| {
        is(&arguments.service, &route.service)
            && is(&arguments.edge, &route.edge)
            && is(&arguments.protocol, &route.protocol)
            && arguments.state.is_none_or(|it| it == State::of(status))
            && located.as_ref().is_none_or(|it| it.contains(&route.device))
    });
    let mut routes: Vec<_> = matching.map(Shown::new).collect();
    let key = arguments
        .sort
        .map(|order| move |route: &Shown<'_, Route>| order.key(route));
    listing::sort(&mut routes, key, arguments.reverse);
    Ok(routes)
}

/// By device and service.
async fn select_reverse(
    client: &Client,
    stored: &[StoredReverseRoute],
    arguments: &ListArguments,
) -> Result<ReverseRoutes, Failure> {
    let located = match &arguments.location {
        Some(part) if !stored.is_empty() => Some(devices_in(client, part).await?),
        Some(_) | None => None,
    };
    let matching = stored.iter().map(with_status).filter(|(route, status)| {
        is(&arguments.service, &route.service)
            && is(&arguments.edge, &route.edge)
            && is(&arguments.protocol, &route.protocol)
            && arguments.state.is_none_or(|it| it == State::of(status))
            && located.as_ref().is_none_or(|it| it.contains(&route.device))
    });
    Ok(matching.collect())
}

pub(super) fn is(filter: &Option<String>, value: &str) -> bool {
    filter.as_ref().is_none_or(|it| it == value)
}

fn with_status(stored: &StoredReverseRoute) -> (ReverseRoute, EntryStatus) {
    (stored.route.clone(), stored.status.clone())
}

pub(super) async fn devices_in(client: &Client, part: &str) -> Result<BTreeSet<String>, Failure> {
    let devices = client.list_devices().await?.into_iter();
    let located = devices.filter(|device| {
        let inventory = device.inventory.as_ref();
        inventory.is_some_and(|it| is_in_location(&it.location, part))
    });
    Ok(located.map(|device| device.id).collect())
}

/// A route with its status and, in audit mode, with that mode.
#[derive(Serialize)]
pub(super) struct RouteView<'a> {
    #[serde(flatten)]
    pub(super) shown: Shown<'a, Route>,
    pub(super) delivery: DeliveryView,
    #[serde(skip_serializing_if = "Option::is_none")]
    allow_mode: Option<&'static str>,
    /// Only in `show`.
    #[serde(skip_serializing_if = "Option::is_none")]
    audit: Option<RuleAudit>,
}

impl<'a> RouteView<'a> {
    fn new(shown: Shown<'a, Route>, verdicts: &Verdicts, snapshot: Option<&Snapshot>) -> Self {
        let route = shown.entry;
        let snapshot = snapshot.filter(|_| route.is_audited() && route.rules().next().is_some());
        Self {
            shown,
            delivery: verdicts.view(&route.device, &route.service),
            allow_mode: route.is_audited().then_some(AllowMode::Audit.as_str()),
            audit: snapshot.map(|snapshot| RuleAudit::of(route, snapshot)),
        }
    }

    /// For the columns of [`HEADING`].
    pub(super) fn cells(&self) -> Vec<String> {
        let route = self.shown.entry;
        let mode = if route.is_audited() {
            ", in audit mode"
        } else {
            ""
        };

        vec![
            route.device.clone(),
            route.protocol.clone(),
            route.edge.clone(),
            route.listen.to_string(),
            route.from.join(" "),
            route.service.clone(),
            self.shown.state() + mode,
        ]
    }
}

type ReverseRoutes = Vec<(ReverseRoute, EntryStatus)>;

/// The routes of both directions: one JSON array, with the reverse routes last.
pub(super) struct Both<'a> {
    pub(super) routes: Vec<RouteView<'a>>,
    pub(super) reverse: Vec<ReverseView<'a>>,
}

impl<'a> Both<'a> {
    fn new(
        routes: Vec<Shown<'a, Route>>,
        reverse: &'a [(ReverseRoute, EntryStatus)],
        verdicts: &Verdicts,
        snapshot: Option<&Snapshot>,
    ) -> Self {
        let view = |shown| RouteView::new(shown, verdicts, snapshot);
        let reverse_view = |shown: Shown<'a, ReverseRoute>| ReverseView {
            direction: "reverse",
            delivery: verdicts.view(&shown.entry.device, &shown.entry.service),
            shown,
        };

        Self {
            routes: routes.into_iter().map(view).collect(),
            reverse: reverse.iter().map(Shown::new).map(reverse_view).collect(),
        }
    }
}

#[derive(Serialize)]
pub(super) struct ReverseView<'a> {
    direction: &'static str,
    #[serde(flatten)]
    shown: Shown<'a, ReverseRoute>,
    pub(super) delivery: DeliveryView,
}

impl ReverseView<'_> {
    /// For the columns of [`REVERSE_HEADING`].
    pub(super) fn cells(&self) -> Vec<String> {
        let route = self.shown.entry;
        vec![
            route.device.clone(),
            route.protocol.clone(),
            route.edge.clone(),
            route.target.to_string(),
            route.listeners_text(),
            route.from.join(" "),
            route.service.clone(),
            self.shown.state(),
        ]
    }
}

impl Serialize for Both<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let mut array = out.serialize_seq(Some(self.routes.len() + self.reverse.len()))?;
        for route in &self.routes {
            array.serialize_element(route)?;
        }
        for route in &self.reverse {
            array.serialize_element(route)?;
        }
        array.end()
    }
}

/// Routes, as listed: one JSON array.
#[derive(Serialize)]
#[serde(transparent)]
struct RouteTable<'a> {
    routes: Both<'a>,
    /// How many routes and reverse routes there are.
    #[serde(skip)]
    all: [usize; 2],
}

impl Output for RouteTable<'_> {
    fn text(&self) -> String {
        let Both { routes, reverse } = &self.routes;
        let [all, all_reverse] = self.all;

        let mut table = Table::new(&HEADING);
        for view in routes {
            table.row(with_bad_news(view.cells(), &view.delivery));
        }
        let text = table.text() + &count_line(routes.len(), all, "route");
        if reverse.is_empty() {
            return text;
        }

        let mut table = Table::new(&REVERSE_HEADING);
        for view in reverse {
            table.row(with_bad_news(view.cells(), &view.delivery));
        }
        let count = count_line(reverse.len(), all_reverse, "reverse route");
        format!("{text}\n{}{count}", table.text())
    }
}

/// A pipe keeps the released columns, so the state also says if the route does not deliver.
fn with_bad_news(mut cells: Vec<String>, delivery: &DeliveryView) -> Vec<String> {
    if let Some(state) = cells.last_mut() {
        *state += &delivery.suffix();
    }
    cells
}

/// The routes of a device, as shown: one JSON array.
#[derive(Serialize)]
#[serde(transparent)]
struct Descriptions<'a> {
    routes: Both<'a>,
    #[serde(skip)]
    list: &'a RouteList,
}

impl Output for Descriptions<'_> {
    fn text(&self) -> String {
        let Both { routes, reverse } = &self.routes;
        let texts = routes.iter().map(|view| {
            let route = &view.shown;
            let service = lookup::service(self.list, &route.entry.service).ok();
            let upstream = service.map(|(it, _)| ("upstream", it.upstream.clone()));
            let audit = view.audit.as_ref().map(|it| ("audit", it.summary.clone()));
            let delivery = ("delivery", view.delivery.description());
            route.description(upstream.into_iter().chain(audit).chain([delivery]))
        });
        let reverse = reverse.iter().map(|view| {
            let delivery = ("delivery", view.delivery.description());
            view.shown.description([delivery])
        });
        texts.chain(reverse).collect::<Vec<_>>().join("\n")
    }
}

pub(super) const HEADING: [&str; 7] = [
    "DEVICE", "PROTOCOL", "EDGE", "LISTEN", "FROM", "SERVICE", "STATE",
];
pub(super) const REVERSE_HEADING: [&str; 8] = [
    "DEVICE", "PROTOCOL", "EDGE", "TARGET", "LISTEN", "FROM", "SERVICE", "STATE",
];
