//! A product of an inventory, read once for all entries.

use crate::condition::{Circumstances, without_system};
use crate::limits::NAME_CHARS_MAX;
use crate::model::Product;
use crate::name::{Model, Naming, Vendor, split};
use crate::text::clean;
use crate::version::{Typed, Version, starts_with_addition};

/// What the fields of a product state, under one of its names.
#[derive(Debug)]
pub(crate) struct Device {
    pub(crate) vendor: Vendor,
    pub(crate) model: Model,
    /// That of the best of all its names.
    pub(crate) naming: Naming,
    pub(crate) version: Typed,
    /// The version field, for reasons.
    pub(crate) version_text: String,
    pub(crate) circumstances: Circumstances,
}

impl Device {
    /// One for the model, and one for each of its other names.
    pub(crate) fn under_each_name(product: &Product) -> Vec<Self> {
        let names = [&product.model].into_iter().chain(&product.other_names);
        let read = |name: &String| Self::read(&product.vendor, name, &product.version);
        let mut all: Vec<Self> = names.map(read).collect();
        let best = all.iter().map(|device| device.naming).max();
        for device in &mut all {
            device.naming = best.unwrap_or(device.naming);
            device.circumstances.add_system(&product.operating_system);
        }
        all
    }

    pub(crate) fn read(vendor_field: &str, model: &str, version: &str) -> Self {
        let [vendor_field, model, version] =
            [vendor_field, model, version].map(|field| clean(field, NAME_CHARS_MAX));
        let mut vendor = Vendor::parse(&vendor_field);
        let brand = Vendor::leading(&split(&model));
        if vendor.is_empty() {
            vendor = brand;
        } else {
            vendor.add_brand(&brand);
        }
        let name = without_system(&model, true);
        let mut typed = Typed::parse(&without_system(&version, false));
        // As in "Portal 8.0".
        let last = name.split_whitespace().skip(1).last().unwrap_or_default();
        let of_model = Version::parse(last).filter(|_| !last.ends_with(['T', 't']));
        if typed.versions.is_empty() {
            typed
                .versions
                .extend(of_model.clone().filter(Version::is_unmistakable));
            typed.of_model = of_model;
        } else if starts_with_addition(&version) {
            // "Portal 2020" in the version "SP1"
            let whole = Typed::parse(&format!("{last} {version}"));
            if whole.versions.iter().any(Version::is_release_of_year) {
                typed = whole;
            }
        }
        let circumstances = Circumstances::read(&format!("{model}, {version}"));
        let model = Model::new(&name, &version, &vendor_field, &vendor);
        Self {
            naming: model.naming(),
            model,
            vendor,
            version: typed,
            circumstances,
            version_text: version,
        }
    }
}

impl Product {
    /// Whether it has a vendor and an order number, but no name that advisories would use.
    #[must_use]
    pub fn needs_name(&self) -> bool {
        Device::under_each_name(self)
            .iter()
            .any(|device| device.naming == Naming::OrderNumber && !device.vendor.is_empty())
    }
}
