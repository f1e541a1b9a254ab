//! Rows as files for other programs.

mod cyclonedx;
mod netbox;

pub use self::cyclonedx::cyclonedx;
pub use self::netbox::netbox;
use crate::field::Field;
use crate::row::Row;

/// The columns of [`csv`] that an import ignores.
pub const DERIVED_COLUMNS: [&str; 19] = [
    "what",
    "what_source",
    "state",
    "class",
    "class_criticality",
    "fingerprint",
    "gateway",
    "first_seen",
    "last_seen",
    "talks_to",
    "protected",
    "observed_address",
    "observed_vendor",
    "observed_model",
    "observed_software_version",
    "observed_mac",
    "differences",
    "class_kind",
    "observed_serial",
];

/// CSV with the declared fields under their names, and what was observed in columns of its own.
#[must_use]
pub fn csv(rows: &[&Row]) -> String {
    // Released columns keep their positions, so the kind comes last.
    let [fields @ .., kind] = Field::ALL;
    let declared = ["device"].into_iter().chain(fields.map(Field::as_str));
    let header = declared.chain(DERIVED_COLUMNS).chain([kind.as_str()]);
    let header = header.map(str::to_owned).collect();
    let rows = rows.iter().map(|row| {
        let declared = |field| row.declared.get(field).to_owned();
        let cells = [row.id.clone()].into_iter().chain(fields.map(declared));
        cells.chain(derived(row)).chain([declared(kind)]).collect()
    });
    table([header].into_iter().chain(rows))
}

fn derived(row: &Row) -> [String; DERIVED_COLUMNS.len()] {
    let class = row.class.clone().unwrap_or_default();
    let peers: Vec<_> = row.peers.iter().map(|peer| &*peer.name).collect();
    let differences: Vec<_> = row.differences.iter().map(|it| it.as_str()).collect();
    [
        &*row.what,
        row.what_source.as_str(),
        row.state.label(),
        &class.name,
        &class.criticality,
        row.fingerprint(),
        &row.gateway,
        &time(row.first_seen_ms),
        &time(row.last_seen_ms),
        &peers.join(" "),
        row.protected,
        &row.address,
        row.observed_value(Field::Vendor),
        row.observed_value(Field::Model),
        row.observed_value(Field::SoftwareVersion),
        row.observed_value(Field::Mac),
        &differences.join(" "),
        &class.kind,
        row.observed_value(Field::Serial),
    ]
    .map(str::to_owned)
}

/// Vendor and model as people declared them, of the device or of its class; each may be empty.
fn declared_make(row: &Row) -> [&str; 2] {
    let class = row.class.as_ref();
    let of_class = class.map_or(["", ""], |class| [&*class.vendor, &class.name]);
    let own = [Field::Vendor, Field::Model].map(|field| row.declared.get(field));
    [0, 1].map(|at| {
        if own[at].is_empty() {
            of_class[at]
        } else {
            own[at]
        }
    })
}

/// RFC 3339 in UTC, to the second; empty for never.
pub(crate) fn time(ms: u64) -> String {
    let seconds = i64::try_from(ms / 1_000).ok().filter(|_| ms > 0);
    let time = seconds.and_then(|it| jiff::Timestamp::from_second(it).ok());
    time.map(|time| time.to_string()).unwrap_or_default()
}

/// Rows as CSV (RFC 4180), in which [no cell is a formula](mark_as_text).
pub fn table(rows: impl Iterator<Item = Vec<String>>) -> String {
    let cell = |cell: &String| {
        let text = mark_as_text(cell);
        // Spreadsheets of some countries also split at semicolons and tabs.
        match text.contains([',', ';', '\t', '"', '\r', '\n']) {
            true => format!("\"{}\"", text.replace('"', "\"\"")),
            false => text,
        }
    };
    let line = |row: Vec<String>| row.iter().map(cell).collect::<Vec<_>>().join(",") + "\n";
    rows.map(line).collect()
}

/// Puts `'` before what a spreadsheet would run as a formula, or an import would read differently.
/// A spreadsheet that expects another separator ignores the quotation marks around a cell, so a
/// formula can also begin after each separator and line break inside of it.
#[must_use]
pub fn mark_as_text(cell: &str) -> String {
    let mut text = String::from(if cell.starts_with(['\t', '\r']) {
        "'"
    } else {
        ""
    });
    for part in cell.split_inclusive(CELL_ENDS) {
        if needs_mark(part) {
            text.push('\'');
        }
        text.push_str(part);
    }
    text
}

/// Undoes [`mark_as_text`]. People also put `'` before a cell that needs none.
#[must_use]
pub fn without_text_marks(cell: &str) -> String {
    let parts = cell
        .split_inclusive(CELL_ENDS)
        .enumerate()
        .map(|(position, part)| {
            let unmarked = part.strip_prefix('\'');
            unmarked
                .filter(|rest| position == 0 || needs_mark(rest))
                .unwrap_or(part)
        });
    parts.collect()
}

fn needs_mark(part: &str) -> bool {
    part.trim_start()
        .starts_with(['=', '+', '-', '@', '\'', '"'])
}

const CELL_ENDS: [char; 4] = [';', '\t', '\r', '\n'];
