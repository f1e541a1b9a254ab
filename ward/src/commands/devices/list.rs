//! `ward device list`.

use std::collections::{BTreeMap, HashMap};

use clap::{Args, ValueEnum};
use common::text::counted;
use common::time::age;
use inventory::{Field, Row, Snapshot, State};
use kms_client::Client;
use kms_client::model::{ContainLevel, Device};
use routes::flow_policy::plain_order_id;
use serde::Serialize;

use super::filter::Filter;
use super::observed::ObservedView;
use super::plaintext;
use super::view::{DeviceView, state_text};
use crate::error::Failure;
use crate::listing::{self, count_line};
use crate::notices::print_notices;
use crate::output::{Format, Output, print};
use crate::screen;
use crate::text::{Compaction, Table, beginning};
use crate::time::local;

/// Which devices, in which order.
#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    #[command(flatten)]
    filter: Filter,
    /// Show the columns of what was declared: vendor, model, gateway, enrolment.
    #[arg(long)]
    declared: bool,
    /// In a terminal, show all columns, even if a device then takes several lines.
    #[arg(long)]
    wide: bool,
    /// Sort by this column.
    #[arg(long, value_name = "COLUMN", value_enum)]
    sort: Option<Order>,
    /// Reverse the order.
    #[arg(long)]
    reverse: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Order {
    #[value(alias = "id")]
    Device,
    State,
    What,
    Kind,
    Vendor,
    Model,
    Gateway,
    Enrolled,
    Location,
    FirstSeen,
    #[value(alias = "last")]
    LastSeen,
    Protected,
}

pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &ListArguments,
) -> Result<(), Failure> {
    let halves = Snapshot::load_halves_boxed(client);
    let (halves, plain) = futures::join!(halves, client.list_policies());
    let (declared, observed) = halves?;
    let plain = plaintext::orders(plain);
    let snapshot = Snapshot::join_owned(&declared, observed);
    print_notices(&snapshot.notices_with_loss(), format);
    let mut rows = arguments.filter.select(client, &snapshot).await?;
    let is_observed = snapshot.is_observed && !arguments.declared;
    let has_hosts = match format {
        Format::Text => is_observed,
        Format::Json => arguments.filter.wants_hosts(),
    };
    rows.retain(|row| has_hosts || row.is_enrolled());
    let key = arguments.sort.map(|order| move |it: &&Row| order.key(it));
    listing::sort(&mut rows, key, arguments.reverse);

    let compact_screen = screen::get().filter(|_| !arguments.wide);
    let list = DeviceList {
        rows,
        devices: declared.devices.iter().map(|it| (&*it.id, it)).collect(),
        plain,
        snapshot: &snapshot,
        is_observed,
        is_for_news: arguments.filter.is_for_news(),
        line_columns: compact_screen.map(|screen| screen.columns),
    };
    let printed = print(format, &list);
    drop(list);
    // The process ends now. These have no secrets, and very many texts to free.
    std::mem::forget((snapshot, declared));
    printed
}

impl Order {
    fn key(self, row: &Row) -> String {
        let level = row
            .containment
            .as_ref()
            .map_or(0, |order| order.level as u8);
        match self {
            Self::Device => row.id.clone(),
            Self::State => format!("{} {level}", row.state as u8),
            Self::What => row.what.clone(),
            Self::Kind => row.kind.to_lowercase(),
            Self::Vendor => row.declared.get(Field::Vendor).to_owned(),
            Self::Model => row.declared.get(Field::Model).to_owned(),
            Self::Gateway => row.gateway.clone(),
            Self::Enrolled => row.enrolled_ms.to_string(),
            Self::Location => row.place.clone(),
            Self::FirstSeen => row.first_seen_ms.to_string(),
            Self::LastSeen => row.last_seen_ms.to_string(),
            Self::Protected => (row.protection as u8).to_string(),
        }
    }
}

/// Rows, as shown: one JSON array.
struct DeviceList<'a> {
    rows: Vec<&'a Row>,
    /// All, by id.
    devices: HashMap<&'a str, &'a Device>,
    /// The orders for plain text, where they are known.
    plain: Option<BTreeMap<String, u64>>,
    snapshot: &'a Snapshot,
    /// Whether the table has the columns of what was observed.
    is_observed: bool,
    is_for_news: bool,
    /// The width in which each row is to have one line; `None` for a pipe and with `--wide`.
    line_columns: Option<usize>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum RowView<'a> {
    Device(Box<DeviceView>),
    Host {
        device_id: &'a str,
        state: State,
        observed: Box<Option<ObservedView>>,
    },
}

impl Serialize for DeviceList<'_> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.rows.iter().map(|row| {
            let Some(device) = self.devices.get(&*row.id) else {
                return RowView::Host {
                    device_id: &row.id,
                    state: row.state,
                    observed: Box::new(ObservedView::of(row)),
                };
            };
            let view = DeviceView::from((*device).clone()).with_row(row);
            RowView::Device(Box::new(view.in_plain(self.plain.as_ref())))
        }))
    }
}

impl Output for DeviceList<'_> {
    fn text(&self) -> String {
        let table = if self.is_observed {
            self.observed_table()
        } else {
            self.declared_table()
        };
        let table = match self.line_columns {
            Some(columns) => table.compact_text(&COMPACTION, columns),
            None => table.text(),
        };

        let shown = self.rows.iter().filter(|row| row.is_enrolled()).count();
        let count = count_line(shown, self.devices.len(), "device");
        match (self.rows.len() - shown) as u64 {
            0 => table + &count,
            hosts => format!(
                "{table}{}, {}\n",
                count.trim_end(),
                counted(hosts, "unknown host")
            ),
        }
    }
}

impl DeviceList<'_> {
    /// The state is left out where the filter says it, location and kind where no row has one.
    fn observed_table(&self) -> Table {
        let has_other_state = |row: &&Row| !matches!(&*self.state(row), "new" | "unknown");
        let has_state = !self.is_for_news || self.rows.iter().any(has_other_state);
        let has_location = self.rows.iter().any(|row| !row.place.is_empty());
        let has_kind = self.rows.iter().any(|row| !row.kind.is_empty());
        let shown = |[id, state, what, by, last, peers, protected, place, kind]: [String; 9]| {
            let cells = [id].into_iter().chain(has_state.then_some(state));
            let cells = cells.chain([what, by, last, peers, protected]);
            let cells = cells.chain(has_location.then_some(place));
            cells.chain(has_kind.then_some(kind)).collect()
        };
        let rows = self.rows.iter().map(|row| {
            [
                row.id.clone(),
                self.state(row),
                shortened(&row.what),
                row.seen_by.clone(),
                age(row.last_seen_ms, self.snapshot.now_ms),
                shortened(&row.talks_to),
                row.protected.to_owned(),
                row.place.clone(),
                shortened(&row.kind),
            ]
        });
        let heading: Vec<String> = shown(OBSERVED_COLUMNS.map(str::to_owned));
        let mut table = Table::new(&heading.iter().map(String::as_str).collect::<Vec<_>>());
        rows.for_each(|cells| table.row(shown(cells)));
        table
    }

    fn state(&self, row: &Row) -> String {
        let level = row.containment.as_ref().map(|order| order.level);
        let mut state = match level.unwrap_or_default() {
            ContainLevel::None | ContainLevel::Revoke => row.state.label().to_owned(),
            ContainLevel::Observe => format!("{}, observed", row.state.label()),
            ContainLevel::Restrict => "restricted".to_owned(),
            ContainLevel::Isolate => "isolated".to_owned(),
        };
        if row.is_order_unconfirmed {
            state += ", unconfirmed";
        }
        match self.plain_until_ms(row) {
            Some(until_ms) => format!("{state}, plain until {}", local(until_ms)),
            None => state,
        }
    }

    fn plain_until_ms(&self, row: &Row) -> Option<u64> {
        self.plain.as_ref()?.get(&plain_order_id(&row.id)).copied()
    }

    /// Without a collector this table stands in for the other, and must not hide a fault.
    fn declared_state(&self, row: &Row, device: &Device) -> &'static str {
        let is_failing = matches!(row.state, State::Failing | State::Refused);
        if is_failing && !self.snapshot.is_observed {
            row.state.label()
        } else {
            state_text(device)
        }
    }

    fn declared_table(&self) -> Table {
        let lacks_kind = self.rows.iter().all(|row| row.kind.is_empty());
        let count = DECLARED_COLUMNS.len() - usize::from(lacks_kind);
        let mut table = Table::new(&DECLARED_COLUMNS[..count]);
        for row in &self.rows {
            let Some(device) = self.devices.get(&*row.id) else {
                continue;
            };
            let cells = [
                row.id.clone(),
                self.declared_state(row, device).to_owned(),
                device.containment.level.to_string(),
                match self.plain {
                    Some(_) => self.plain_until_ms(row).map(local).unwrap_or_default(),
                    None => "not known".to_owned(),
                },
                row.declared.get(Field::Vendor).to_owned(),
                row.declared.get(Field::Model).to_owned(),
                device.gateway.clone().unwrap_or_default(),
                local(row.enrolled_ms),
                row.place.clone(),
                shortened(&row.kind),
            ];
            table.row(cells[..count].to_vec());
        }
        table
    }
}

/// A device must not make a column as wide as it likes.
fn shortened(text: &str) -> String {
    match beginning(text, CELL_LETTERS_MAX) {
        whole if whole == text => text.to_owned(),
        part => format!("{part}…"),
    }
}

const CELL_LETTERS_MAX: usize = 48;

/// A device's id, state, orders and protection are never shortened or left out.
const COMPACTION: Compaction = Compaction {
    shortened: &[
        "WHAT IT IS",
        "TALKS TO",
        "VENDOR",
        "MODEL",
        "LOCATION",
        "KIND",
    ],
    optional: &[
        "KIND", "SEEN BY", "ENROLLED", "TALKS TO", "GATEWAY", "LOCATION",
    ],
};

const OBSERVED_COLUMNS: [&str; 9] = [
    "DEVICE",
    "STATE",
    "WHAT IT IS",
    "SEEN BY",
    "LAST",
    "TALKS TO",
    "PROTECTED",
    "LOCATION",
    "KIND",
];

const DECLARED_COLUMNS: [&str; 10] = [
    "DEVICE",
    "STATE",
    "CONTAINED",
    "PLAIN UNTIL",
    "VENDOR",
    "MODEL",
    "GATEWAY",
    "ENROLLED",
    "LOCATION",
    "KIND",
];

#[cfg(test)]
mod tests {
    use super::*;

    fn listed_within(line_columns: Option<usize>) -> String {
        let row = Row {
            id: "monitor-icu-1".to_owned(),
            state: State::Active,
            what: "Examplix Bedside Monitor 700".to_owned(),
            seen_by: "hl7 edge-icu".to_owned(),
            talks_to: "records ORU^R01".to_owned(),
            protected: "all but the last metre (cable)",
            place: "ICU, bed 1".to_owned(),
            kind: "patient monitor".to_owned(),
            ..Row::default()
        };
        let list = DeviceList {
            rows: vec![&row],
            devices: HashMap::new(),
            plain: None,
            snapshot: &Snapshot::default(),
            is_observed: true,
            is_for_news: false,
            line_columns,
        };
        list.text()
    }

    #[test]
    fn a_device_has_one_line_in_100_columns_and_what_is_left_out_is_named() {
        let text = listed_within(Some(100));
        let lines: Vec<_> = text.lines().collect();

        assert!(lines.iter().all(|it| it.chars().count() <= 100), "{text}");
        for part in ["monitor-icu-1", "active", "…", "metre (cable)", "bed 1"] {
            assert!(lines[1].contains(part), "{text}");
        }
        let note = "--wide also shows: KIND, SEEN BY, TALKS TO, text after …";
        assert_eq!(lines[2], note);
    }

    #[test]
    fn a_pipe_and_a_wide_terminal_get_every_column() {
        let piped = listed_within(None);

        assert!(OBSERVED_COLUMNS.iter().all(|name| piped.contains(name)));
        assert_eq!(listed_within(Some(200)), piped);
    }

    #[test]
    fn an_order_that_may_not_be_enforced_is_listed_as_unconfirmed() {
        for (is_order_unconfirmed, state) in
            [(false, " isolated "), (true, " isolated, unconfirmed ")]
        {
            let mut row = Row {
                state: State::Contained,
                is_order_unconfirmed,
                ..Row::default()
            };
            row.containment.get_or_insert_default().level = ContainLevel::Isolate;
            let list = DeviceList {
                rows: vec![&row],
                devices: HashMap::new(),
                plain: None,
                snapshot: &Snapshot::default(),
                is_observed: true,
                is_for_news: false,
                line_columns: None,
            };
            let table = list.observed_table().text();
            assert!(table.contains(state), "{table}");
        }
    }
}
