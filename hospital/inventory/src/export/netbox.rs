//! CSV for the bulk import of devices into NetBox.

use std::collections::BTreeMap;

use super::table;
use crate::field::Field;
use crate::row::{Row, State};

/// The enrolled devices among `rows`, at this site. NetBox requires a manufacturer and a device
/// type: where nobody has declared one, it is `Unknown`. What was observed is in `comments`.
///
/// Also returns a warning for each value for which NetBox would refuse the whole file.
#[must_use]
pub fn netbox(rows: &[&Row], site: &str) -> (String, Vec<String>) {
    let devices = rows.iter().filter(|row| row.is_enrolled()).map(|row| {
        let make = row
            .declared_make()
            .map(|it| if it.is_empty() { "Unknown" } else { it });
        let cells = [
            &*row.id,
            "Medical device",
            make[0],
            make[1],
            status(row.state),
            site,
            &row.place,
            row.declared.get(Field::Serial),
            row.declared.get(Field::AssetNumber),
            &comments(row),
        ];
        cells.map(str::to_owned).to_vec()
    });
    let header = COLUMNS.map(str::to_owned).to_vec();
    (table([header].into_iter().chain(devices)), warnings(rows))
}

fn warnings(rows: &[&Row]) -> Vec<String> {
    let mut warnings = Vec::new();
    let mut owners = BTreeMap::new();
    for row in rows.iter().filter(|row| row.is_enrolled()) {
        let id = &row.id;
        let tag = row.declared.get(Field::AssetNumber);
        let [vendor, model] = row.declared_make();
        for (column, value, limit) in [
            ("serial", row.declared.get(Field::Serial), 50),
            ("asset_tag", tag, 50),
            ("manufacturer", vendor, 100),
            ("device_type", model, 100),
            ("location", &row.place, 100),
        ] {
            if value.chars().count() > limit {
                warnings.push(format!(
                    "NetBox refuses the {column} of {id}: shorten it to {limit} characters"
                ));
            }
        }
        if let Some(other) = owners.insert(tag, id).filter(|_| !tag.is_empty()) {
            warnings.push(format!(
                "NetBox refuses the same asset_tag for {other} and {id}: change one of them"
            ));
        }
    }
    warnings
}

fn status(state: State) -> &'static str {
    match state {
        // NetBox's `active` means installed, not reachable.
        State::Active
        | State::New
        | State::Idle
        | State::Unconfirmed
        | State::Enrolled
        | State::Unknown => "active",
        State::NeverSeen => "planned",
        State::Refused | State::Failing | State::Silent | State::Contained | State::Absent => {
            "offline"
        }
        State::Revoked | State::Retired => "decommissioning",
    }
}

/// NetBox reads comments as Markdown, so each value is a span of code.
fn comments(row: &Row) -> String {
    let observed = [
        ("model", row.observed_value(Field::Model)),
        ("software", row.observed_value(Field::SoftwareVersion)),
        ("address", &row.address),
        ("MAC", row.observed_value(Field::Mac)),
    ];
    let observed = observed.iter().filter(|(_, value)| !value.is_empty());
    let observed = observed.map(|(name, value)| format!("{name} `{}`", value.replace('`', "'")));
    match observed.collect::<Vec<_>>().join(", ") {
        none if none.is_empty() => none,
        observed => format!("Observed by Ward: {observed}"),
    }
}

const COLUMNS: [&str; 10] = [
    "name",
    "role",
    "manufacturer",
    "device_type",
    "status",
    "site",
    "location",
    "serial",
    "asset_tag",
    "comments",
];
