//! Rows as files for other programs.

mod cyclonedx;
mod netbox;

pub use spreadsheet::write::{mark_as_text, table, without_text_marks};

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
pub fn time(ms: u64) -> String {
    let seconds = i64::try_from(ms / 1_000).ok().filter(|_| ms > 0);
    let time = seconds.and_then(|it| jiff::Timestamp::from_second(it).ok());
    time.map(|time| time.to_string()).unwrap_or_default()
}
