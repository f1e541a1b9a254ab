//! Rows as files for other programs.

mod cyclonedx;
mod netbox;

pub use spreadsheet::write::{mark_as_text, table, without_text_marks};

pub use self::cyclonedx::cyclonedx;
pub use self::netbox::netbox;
use common::time::timestamp;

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

/// Further ones, with what a device has from its model.
pub(crate) const MODEL_COLUMNS: [(&str, Field); 2] = [
    ("model_operating_system", Field::OperatingSystem),
    ("model_end_of_support", Field::EndOfSupport),
];

/// CSV with the declared fields under their names, and what was observed in columns of its own.
#[must_use]
pub fn csv(rows: &[&Row]) -> String {
    // Released columns keep their positions, so the kind and all later fields come last.
    let (first, last) = Field::ALL.split_at(Field::Kind as usize);
    let mut header = vec!["device"];
    header.extend(first.iter().map(|field| field.as_str()));
    header.extend(DERIVED_COLUMNS);
    header.extend(last.iter().map(|field| field.as_str()));
    header.extend(MODEL_COLUMNS.map(|(name, _)| name));
    let header = header.into_iter().map(str::to_owned).collect();
    let rows = rows.iter().map(|row| {
        let declared = |field: &Field| row.declared.get(*field).to_owned();
        let mut cells = vec![row.id.clone()];
        cells.extend(first.iter().map(declared));
        cells.extend(derived(row));
        cells.extend(last.iter().map(declared));
        cells.extend(MODEL_COLUMNS.map(|(_, field)| row.of_model(field).to_owned()));
        cells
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
        row.exported_state().label(),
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

/// RFC 3339 in UTC, to the second; empty for never.
pub fn time(ms: u64) -> String {
    let time = timestamp(ms - ms % 1_000).filter(|_| ms > 0);
    time.map(|time| time.to_string()).unwrap_or_default()
}
