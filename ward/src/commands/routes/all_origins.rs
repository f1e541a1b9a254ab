//! `ward route list` at a terminal and with --all-routes: the cluster's routes, and those of `ward
//! up --route` and of gateway.toml. Other lists and exports only say how many of those they lack.

use std::time::Duration;

use common::text::counted;
use kms_client::Client;
use serde::{Serialize, Serializer};

use super::list::{
    HEADING, ListArguments, Order, REVERSE_HEADING, ReverseView, RouteView, Stored, devices_in, is,
};
use crate::error::Failure;
use crate::file_routes::{AllRoutesOption, FileRoute, Origin, join};
use crate::listing::{self, count_line};
use crate::output::{Format, Output, print, print_note};
use crate::route_delivery::DeliveryView;
use crate::text::Table;

pub(super) async fn list(
    client: &Client,
    format: Format,
    arguments: &ListArguments,
    option: AllRoutesOption,
) -> Result<(), Failure> {
    let stored = Box::pin(Stored::load(client, arguments)).await?;
    let in_files = option.load(client, arguments.device.as_deref()).await?;

    let reverse_in_files = in_files.iter().filter(|it| it.target().is_some()).count();
    let mut tables = Tables {
        routes: Vec::new(),
        reverse: Vec::new(),
        all: stored.list.routes.len() + in_files.len() - reverse_in_files,
        all_reverse: stored.all_reverse.len() + reverse_in_files,
    };

    let origin = Origin::Cluster;
    let selected = stored.selected(client, arguments).await?;
    for view in selected.routes {
        tables.routes.push(Listed::Route { view, origin });
    }
    for view in selected.reverse {
        tables.reverse.push(Listed::Reverse { view, origin });
    }
    for route in select(client, in_files, arguments).await? {
        let table = match route.target() {
            Some(_) => &mut tables.reverse,
            None => &mut tables.routes,
        };
        let delivery = stored.verdicts.view(&route.device, &route.service);
        table.push(Listed::InFile { route, delivery });
    }

    let order = arguments.sort.unwrap_or(Order::Device);
    let key = |route: &Listed<'_>| format!("{} {}", route.key(order), route.key(Order::Device));
    listing::sort(&mut tables.routes, Some(key), arguments.reverse);

    print(format, &tables)?;
    stored.note_faults(arguments);
    Ok(())
}

/// Says how many routes a list of the cluster's routes has left out.
pub(super) async fn note_unlisted(client: &Client, arguments: &ListArguments) {
    if let Some(more) = count_in_files(client, arguments).await {
        print_note(format_args!("not listed: {more}; add --all-routes"));
    }
}

/// Says how many routes an export has left out.
pub(super) async fn note_unexported(client: &Client, arguments: &ListArguments) {
    if let Some(more) = count_in_files(client, arguments).await {
        print_note(format_args!(
            "left out of this file: {more}; see `ward route list --all-routes`"
        ));
    }
}

/// `None` if there are none, and after any failure: older nodes lack the call, and a policy may
/// refuse it.
async fn count_in_files(client: &Client, arguments: &ListArguments) -> Option<String> {
    let selected = Box::pin(async {
        let files = client.list_file_routes(arguments.device.as_deref()).await;
        select(client, join(&files.ok()?), arguments).await.ok()
    });
    let routes = tokio::time::timeout(COUNT_TIMEOUT, selected).await.ok()??;

    let count = counted(routes.len() as u64, "more route");
    (!routes.is_empty()).then(|| format!("{count} of `ward up --route` or of a gateway.toml"))
}

async fn select(
    client: &Client,
    mut routes: Vec<FileRoute>,
    arguments: &ListArguments,
) -> Result<Vec<FileRoute>, Failure> {
    routes.retain(|route| {
        is(&arguments.service, &route.service)
            && is(&arguments.edge, &route.edge)
            && is(&arguments.protocol, &route.protocol)
            && arguments.state.is_none()
    });

    if let Some(part) = arguments.location.as_ref().filter(|_| !routes.is_empty()) {
        let located = devices_in(client, part).await?;
        routes.retain(|route| located.contains(&route.device));
    }
    Ok(routes)
}

#[derive(Serialize)]
#[serde(untagged)]
enum Listed<'a> {
    Route {
        #[serde(flatten)]
        view: RouteView<'a>,
        origin: Origin,
    },
    Reverse {
        #[serde(flatten)]
        view: ReverseView<'a>,
        origin: Origin,
    },
    InFile {
        #[serde(flatten)]
        route: FileRoute,
        delivery: DeliveryView,
    },
}

impl Listed<'_> {
    fn cells(&self) -> Vec<String> {
        let (mut cells, delivery, origin) = match self {
            Self::Route { view, origin } => (view.cells(), &view.delivery, origin),
            Self::Reverse { view, origin } => (view.cells(), &view.delivery, origin),
            Self::InFile { route, delivery } => (file_cells(route), delivery, &route.origin),
        };

        cells.extend([delivery.cell(), origin.to_string()]);
        cells
    }

    /// Reverse routes are not sorted.
    fn key(&self, order: Order) -> String {
        let route = match self {
            Self::Route { view, .. } => return order.key(&view.shown),
            Self::Reverse { .. } => return String::new(),
            Self::InFile { route, .. } => route,
        };

        match order {
            Order::Device => route.device.clone(),
            Order::Service => route.service.clone(),
            Order::Protocol => route.protocol.clone(),
            Order::Edge => route.edge.clone(),
            Order::Listen => route.listen_text(),
            Order::From => route.from.join(" "),
            Order::State => route.state_text(),
            // The time of a file's change is not known.
            Order::Changed => String::new(),
        }
    }
}

fn file_cells(route: &FileRoute) -> Vec<String> {
    let mut cells = vec![
        route.device.clone(),
        route.protocol.clone(),
        route.edge.clone(),
    ];
    cells.extend(route.target().map(str::to_owned));
    cells.extend([
        route.listen_text(),
        route.from.join(" "),
        route.service.clone(),
        route.state_text(),
    ]);
    cells
}

/// One JSON array, with the reverse routes last.
struct Tables<'a> {
    routes: Vec<Listed<'a>>,
    reverse: Vec<Listed<'a>>,
    /// How many there are without the filters.
    all: usize,
    all_reverse: usize,
}

impl Serialize for Tables<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_seq(self.routes.iter().chain(&self.reverse))
    }
}

impl Output for Tables<'_> {
    fn text(&self) -> String {
        let count = count_line(self.routes.len(), self.all, "route");
        let text = table(&HEADING, &self.routes) + &count;
        if self.reverse.is_empty() {
            return text;
        }

        let count = count_line(self.reverse.len(), self.all_reverse, "reverse route");
        format!("{text}\n{}{count}", table(&REVERSE_HEADING, &self.reverse))
    }
}

fn table(heading: &[&str], routes: &[Listed<'_>]) -> String {
    let mut table = Table::new(&[heading, &["DELIVERY", "ORIGIN"]].concat());
    for route in routes {
        table.row(route.cells());
    }
    table.text()
}

/// A script has its answer already, and should not wait long for a note.
const COUNT_TIMEOUT: Duration = Duration::from_secs(3);
