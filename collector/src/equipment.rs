//! What the images of a device say of the equipment that made them.
//!
//! A device also sends images that others made. So an attribute has no latest value: its values
//! stay in the order in which they appeared, and it is known only while they agree.

use collector_api::fact;
use collector_api::v1::{Equipment, ObservedFact};
use findings::limits::UNUSED_MS;

use crate::limits::FACT_VALUES_MAX;
use crate::model::Device;

/// Puts a value back at its `position` among the others of its attribute, or a new one last.
pub(crate) fn insert(values: &mut Vec<ObservedFact>, position: Option<usize>, value: ObservedFact) {
    values.truncate(FACT_VALUES_MAX - 1);
    values.insert(position.unwrap_or(values.len()), value);
}

/// The first value of each attribute; `None` without any.
pub(crate) fn first(device: &Device) -> Option<Equipment> {
    let values = fact::EQUIPMENT.map(|name| device.fact(name));
    values
        .iter()
        .any(Option::is_some)
        .then(|| from_values(values))
}

/// What the images agree on: nothing, once they have named two manufacturers or models.
pub(crate) fn agreed(device: &Device) -> Option<Equipment> {
    first(device)?;
    let has_conflict = |name: &&str| conflict_ms(device, name).is_some();
    let is_one_make = !MAKE.iter().any(has_conflict);
    let values = fact::EQUIPMENT.map(|name| {
        let value = &*values(device, name).next()?.value;
        (is_one_make && !has_conflict(&name)).then_some(value)
    });
    let conflicts = fact::EQUIPMENT.into_iter().filter(has_conflict);
    Some(Equipment {
        conflicts: conflicts.map(str::to_owned).collect(),
        ..from_values(values)
    })
}

/// When the images first named a manufacturer and a model, and when they named another one.
pub(crate) fn make_period_ms(device: &Device) -> Option<(u64, Option<u64>)> {
    let [manufacturer, model] = MAKE.map(|name| values(device, name).next());
    let since_ms = manufacturer?.first_seen_ms.max(model?.first_seen_ms);
    let conflicts = MAKE.iter().filter_map(|name| conflict_ms(device, name));
    Some((since_ms, conflicts.min()))
}

/// When a second value appeared.
fn conflict_ms(device: &Device, name: &str) -> Option<u64> {
    let mut values = values(device, name);
    let first = values.next()?;
    let other = values.find(|other| !other.value.eq_ignore_ascii_case(&first.value));
    other.map(|other| other.first_seen_ms)
}

/// The values that count. Updates and repairs change versions and serial numbers, so of those a
/// value ends when another one has outlived it by a month.
fn values<'a>(device: &'a Device, name: &'a str) -> impl Iterator<Item = &'a ObservedFact> {
    let all = device.facts.iter().filter(move |fact| fact.name == name);
    let latest_ms = all.clone().map(|fact| fact.last_seen_ms).max().unwrap_or(0);
    all.filter(move |fact| MAKE.contains(&name) || latest_ms - fact.last_seen_ms < UNUSED_MS)
}

fn from_values(values: [Option<&str>; 4]) -> Equipment {
    let [manufacturer, model, serial, software_versions] =
        values.map(|value| value.unwrap_or_default().to_owned());
    Equipment {
        manufacturer,
        model,
        serial,
        software_versions,
        conflicts: Vec::new(),
    }
}

/// The attributes that all devices of a model share.
pub(crate) const MAKE: [&str; 2] = [fact::DICOM_MANUFACTURER, fact::DICOM_MODEL];
