//! Answers the findings that ask for a fact of the inventory: a system, a name, or a day.

use std::collections::BTreeMap;

use collector_api::finding::FindingState;
use collector_api::v1::{Finding, Occurrence};
use common::error::Error;
use findings::evaluation::Rule;
use findings::support::is_known_system;
use inventory::edit::{self, Changes};
use inventory::{Declared, Field, Observed, Row, Snapshot, model, with_names};
use kms_client::Client;

/// Declares `value` once for the model of each device, or else of the device itself.
pub(super) async fn answer(
    client: &Client,
    observed: &Observed,
    (finding, devices): (&Finding, &[&Occurrence]),
    value: &str,
) -> Result<(), Error> {
    let field = if finding.rule == Rule::UnclearSystem.as_str() {
        Field::OperatingSystem
    } else if finding.rule == Rule::UnnamedModel.as_str() {
        Field::OtherNames
    } else {
        return Err(Error::invalid("this finding asks for no system or name"));
    };
    if value.trim().is_empty() || spreadsheet::cell::is_placeholder(value.trim()) {
        let message = "that is no answer; leave the question open, or accept it until a day";
        return Err(Error::invalid(message));
    }
    if field == Field::OperatingSystem && !is_known_system(value) {
        return Err(Error::invalid(
            "nothing was changed, since Ward knows no such release; write it as in \"Windows 10 IoT \
             Enterprise LTSC 2021\", or declare another system by editing the device or its model",
        ));
    }

    let declared = Box::pin(Declared::load(client)).await?;
    let snapshot = Snapshot::join(&declared, observed);
    let mut profiles = BTreeMap::new();
    for row in devices.iter().filter_map(|on| snapshot.row(&on.device_id)) {
        if let Some(own) = own_field(row, field) {
            let changes = Changes::from([(own, value.trim().to_owned())]);
            edit::update_device(client, &row.id, &changes, Some(row.revisions)).await?;
        } else {
            let profile = model::of_device(&declared.profiles, row)?;
            profiles.insert(model::title(&profile), profile);
        }
    }

    for before in profiles.into_values() {
        let value = if field == Field::OtherNames {
            with_names(before.get(field), value)
        } else {
            value.to_owned()
        };
        let after = model::changed(&before, &Changes::from([(field, value)]))?;
        model::store(client, &after).await?;
    }
    Ok(())
}

/// Confirms the ends of support that are later than those of the devices' models.
pub(super) async fn confirm_ends(client: &Client, devices: &[&Occurrence]) -> Result<(), Error> {
    for on in devices {
        if let Some(day) = unconfirmed_end(on) {
            let changes = Changes::from([(Field::EndOfSupport, day.to_owned())]);
            edit::update_device(client, &on.device_id, &changes, None).await?;
        }
    }
    Ok(())
}

pub(super) fn unconfirmed_end(on: &Occurrence) -> Option<&str> {
    let day = &*on.evidence.as_ref()?.unconfirmed_end_of_support;
    (!day.is_empty() && !on.is(FindingState::Resolved)).then_some(day)
}

/// The device's field that takes the answer, unless its model's does.
fn own_field(row: &Row, field: Field) -> Option<Field> {
    let [_, model] = row.declared_make();
    if field == Field::OtherNames {
        return model.is_empty().then_some(Field::Model);
    }
    (model.is_empty() || !row.declared.get(field).is_empty()).then_some(field)
}
