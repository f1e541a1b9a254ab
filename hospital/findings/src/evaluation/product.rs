//! Which product a row is, for matching advisories and for binding decisions.

use advisories::Product;
use collector_api::fact;
use collector_api::v1::Occurrence;
use common::networks::parse_network;
use inventory::{Class, Field, Row};

use inventory::software_version::versions;

/// The product with each version that the device may have: the declared one, and the one that it
/// states if that is another. Both are matched, so neither a stale inventory nor a device's own
/// claim hides a finding.
///
/// Where only its images have given it a class, it also is what it was without them.
pub(super) fn products(row: &Row) -> Vec<Product> {
    let classes = row.class_before_images.iter().map(Some);
    classes
        .chain([row.class.as_ref()])
        .flat_map(|class| of_class(row, class))
        .collect()
}

/// What it calls its model, where a class has given it another name such as "Bedside monitor".
pub(super) fn without_class(row: &Row) -> Vec<Product> {
    let names = [
        fact::HL7_SOFTWARE_PRODUCT,
        fact::HL7_MODEL,
        fact::ASTM_MODEL,
    ];
    let states_model = names.iter().any(|name| !row.fact(name).is_empty());
    if row.class.is_some() && states_model && row.declared.get(Field::Model).is_empty() {
        of_class(row, None).collect()
    } else {
        Vec::new()
    }
}

fn of_class<'a>(row: &'a Row, class: Option<&'a Class>) -> impl Iterator<Item = Product> {
    let (vendor, model) = make(row, class);
    let (first, stated) = versions(row);
    let versions = [first].into_iter().chain(stated);
    versions.flat_map(move |version| {
        systems(row).map(move |system| Product {
            vendor: vendor.to_owned(),
            model: model.to_owned(),
            version: version.to_owned(),
            other_names: row.other_names(),
            operating_system: system.to_owned(),
        })
    })
}

/// Its own system, and also its model's unless its own settles a condition such as "only on XP".
fn systems(row: &Row) -> impl Iterator<Item = &str> {
    let own = row.own_or_of_model(Field::OperatingSystem);
    let of_model = Some(row.of_model(Field::OperatingSystem))
        .filter(|it| !["", own].contains(it) && !advisories::names_windows_edition(own));
    [own].into_iter().chain(of_model)
}

/// What its first image names, until a person has said what the device is. Neither a later image
/// nor a version in an image changes it, so that none of them resolves a finding.
pub(super) fn of_images(row: &Row) -> Option<Product> {
    let first = row.observed.as_ref()?.first_equipment.as_ref()?;
    let is_of_toolkit = row.class_ignores_images && row.declared.get(Field::Model).is_empty();
    ((!is_named(row) || is_of_toolkit) && !first.model.is_empty()).then(|| Product {
        vendor: first.manufacturer.clone(),
        model: first.model.clone(),
        version: row.declared.get(Field::SoftwareVersion).to_owned(),
        other_names: Vec::new(),
        operating_system: row.own_or_of_model(Field::OperatingSystem).to_owned(),
    })
}

/// Whether people have named its model, of the device or of its class.
#[must_use]
pub fn is_named(row: &Row) -> bool {
    !row.declared.get(Field::Model).is_empty() || row.class.is_some()
}

/// Whether only an order number is known of its model, so that advisories may miss it.
#[must_use]
pub fn needs_name(row: &Row) -> bool {
    possible(row).any(|product| product.needs_name())
}

/// All products about which it can get a question.
pub(super) fn possible(row: &Row) -> impl Iterator<Item = Product> {
    products(row).into_iter().chain(of_images(row))
}

/// An occurrence that only describes the device.
#[must_use]
pub fn occurrence(row: &Row) -> Occurrence {
    let (vendor, model) = make(row, row.class.as_ref());
    let macs = [row.observed_value(Field::Mac), row.declared.get(Field::Mac)];
    let (main, stated) = versions(row);
    Occurrence {
        device_id: row.id.clone(),
        enrolled_ms: row.enrolled_ms,
        vendor: vendor.to_owned(),
        model: model.to_owned(),
        fingerprint: row.fingerprint().to_owned(),
        criticality: row.criticality.clone(),
        address: address(row).unwrap_or_default(),
        mac: macs
            .into_iter()
            .find_map(fact::normal_mac)
            .unwrap_or_default(),
        location: row.declared.get(Field::Location).to_owned(),
        ..Occurrence::default().with_versions(main, stated)
    }
}

/// Where it was last seen, or else the only address that its routes permit.
fn address(row: &Row) -> Option<String> {
    if !row.address.is_empty() {
        return Some(row.address.clone());
    }
    let permitted = row.routes.iter().flat_map(|it| &it.from);
    let mut permitted = permitted.filter_map(|it| parse_network(it).ok());
    let first = permitted.next()?;
    let is_single = first.prefix_len() == first.max_prefix_len() && permitted.all(|it| it == first);
    is_single.then(|| first.addr().to_string())
}

/// Vendor and model: declared, else of its class, else its own. The holder of its MAC address is
/// no vendor here; it is as often the maker of the network card.
fn make<'a>(row: &'a Row, class: Option<&'a Class>) -> (&'a str, &'a str) {
    let vendors = [
        row.declared.get(Field::Vendor),
        class.map_or("", |it| &it.vendor),
        row.fact(fact::HL7_SOFTWARE_VENDOR),
    ];
    let models = [
        row.declared.get(Field::Model),
        class.map_or("", |it| &it.name),
        row.stated_model(),
    ];
    let [vendor, model] = [vendors, models].map(|all| all.into_iter().find(|it| !it.is_empty()));
    (vendor.unwrap_or_default(), model.unwrap_or_default())
}
