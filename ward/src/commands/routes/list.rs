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
use super::status::{Shown, State, explain_pending, pending_at};
use crate::error::{Failure, Reason};
use crate::listing::{self, count_line, is_in_location};
use crate::output::{Format, Output, print, print_note};
use crate::rollout::warn_of_unconfirmed_rules;
use crate::route_delivery::DeliveryView;
use crate::screen;
use crate::table_file::WriteArguments;
use crate::text::Table;

/// Which routes, in which order.
#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    /// Only those of this device.
    #[arg(long, value_name = "ID", value_parser = values::device)]
    device: Option<String>,
    /// Only those to this service.
    #[arg(long, value_name = "SERVICE", value_parser = values::name)]
    service: Option<String>,
    /// Only those at this edge gateway.
    #[arg(long, visible_alias = "gateway", value_name = "EDGE", value_parser = values::name)]
    edge: Option<String>,
    /// Only those with this protocol.
    #[arg(long, value_name = "PROTOCOL", value_parser = values::protocol)]
    protocol: Option<String>,
    /// Only those of devices whose location has this part, such as ICU-2.
    #[arg(long, value_name = "TEXT")]
    location: Option<String>,
    /// Only those in this state.
    #[arg(long, value_name = "STATE", value_enum)]
    state: Option<State>,
    /// Sort by this column.
    #[arg(long, value_name = "COLUMN", value_enum)]
    sort: Option<Order>,
    /// Reverse the order.
    #[arg(long)]
    reverse: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Order {
    Device,
    Service,
    Protocol,
    Edge,
    Listen,
    From,
    State,
    Changed,
}

pub(super) async fn list(
    client: &Client,
    format: Format,
    arguments: &ListArguments,
) -> Result<(), Failure> {
    let device = arguments.device.as_deref();
    let (list, stored) = client.list_routes_with_reverse(device).await?;
    let routes = select(client, &list, arguments).await?;
    let reverse = select_reverse(client, &stored, arguments).await?;
    explain_pending(client, &pending_at(&list.routes) | &pending_at(&reverse)).await;
    warn_of_unconfirmed_rules(client, &list).await;

    let verdicts = Verdicts::load(client, device).await;
    let table = RouteTable {
        routes: Both::new(routes, &reverse, &verdicts, None),
        all: [list.routes.len(), stored.len()],
    };
    print(format, &table)?;
    verdicts.note_faults(&list, &stored, arguments.service.as_deref());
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
    let key = arguments.sort.map(|order| {
        move |route: &Shown<'_, Route>| match order {
            Order::Device => route.entry.device.clone(),
            Order::Service => route.entry.service.clone(),
            Order::Protocol => route.entry.protocol.clone(),
            Order::Edge => route.entry.edge.clone(),
            Order::Listen => route.entry.listen.to_string(),
            Order::From => route.entry.from.join(" "),
            Order::State => (State::of(route.status) as u8).to_string(),
            Order::Changed => route.status.changed_ms.to_string(),
        }
    });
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

fn is(filter: &Option<String>, value: &str) -> bool {
    filter.as_ref().is_none_or(|it| it == value)
}

fn with_status(stored: &StoredReverseRoute) -> (ReverseRoute, EntryStatus) {
    (stored.route.clone(), stored.status.clone())
}

async fn devices_in(client: &Client, part: &str) -> Result<BTreeSet<String>, Failure> {
    let devices = client.list_devices().await?.into_iter();
    let located = devices.filter(|device| {
        let inventory = device.inventory.as_ref();
        inventory.is_some_and(|it| is_in_location(&it.location, part))
    });
    Ok(located.map(|device| device.id).collect())
}

/// A route with its status and, in audit mode, with that mode.
#[derive(Serialize)]
struct RouteView<'a> {
    #[serde(flatten)]
    shown: Shown<'a, Route>,
    delivery: DeliveryView,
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
}

type ReverseRoutes = Vec<(ReverseRoute, EntryStatus)>;

/// The routes of both directions: one JSON array, with the reverse routes last.
struct Both<'a> {
    routes: Vec<RouteView<'a>>,
    reverse: Vec<ReverseView<'a>>,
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
struct ReverseView<'a> {
    direction: &'static str,
    #[serde(flatten)]
    shown: Shown<'a, ReverseRoute>,
    delivery: DeliveryView,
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
        let mut table =
            table_with_state(&["DEVICE", "PROTOCOL", "EDGE", "LISTEN", "FROM", "SERVICE"]);
        for view in routes {
            let shown = &view.shown;
            let route = shown.entry;
            let mode = if route.is_audited() {
                ", in audit mode"
            } else {
                ""
            };
            let cells = [
                route.device.clone(),
                route.protocol.clone(),
                route.edge.clone(),
                route.listen.to_string(),
                route.from.join(" "),
                route.service.clone(),
            ];
            table.row(
                cells
                    .into_iter()
                    .chain(state_cells(shown.state() + mode, &view.delivery)),
            );
        }
        let text = table.text() + &count_line(routes.len(), all, "route");
        if reverse.is_empty() {
            return text;
        }
        let count = count_line(reverse.len(), all_reverse, "reverse route");
        format!("{text}\n{}{count}", reverse_table(reverse))
    }
}

/// A pipe keeps the released columns.
fn table_with_state(heading: &[&str]) -> Table {
    let last: &[&str] = screen::choose(&["STATE", "DELIVERY"][..], &["STATE"]);
    Table::new(&[heading, last].concat())
}

fn state_cells(state: String, delivery: &DeliveryView) -> Vec<String> {
    if screen::get().is_some() {
        vec![state, delivery.cell()]
    } else {
        vec![state + &delivery.suffix()]
    }
}

fn reverse_table(routes: &[ReverseView<'_>]) -> String {
    let mut table = table_with_state(&[
        "DEVICE", "PROTOCOL", "EDGE", "TARGET", "LISTEN", "FROM", "SERVICE",
    ]);
    for view in routes {
        let route = view.shown.entry;
        let cells = [
            route.device.clone(),
            route.protocol.clone(),
            route.edge.clone(),
            route.target.to_string(),
            route.listeners_text(),
            route.from.join(" "),
            route.service.clone(),
        ];
        table.row(
            cells
                .into_iter()
                .chain(state_cells(view.shown.state(), &view.delivery)),
        );
    }
    table.text()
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
