//! A product of an inventory, read once for all entries.

use crate::condition::{Circumstances, without_system};
use crate::limits::NAME_CHARS_MAX;
use crate::name::{Model, Vendor, split};
use crate::text::clean;
use crate::version::{Typed, Version};

/// What the three fields of a product state.
#[derive(Debug)]
pub(crate) struct Device {
    pub(crate) vendor: Vendor,
    pub(crate) model: Model,
    pub(crate) version: Typed,
    /// The version field, for reasons.
    pub(crate) version_text: String,
    pub(crate) circumstances: Circumstances,
}

impl Device {
    pub(crate) fn read(vendor_field: &str, model: &str, version: &str) -> Self {
        let [vendor_field, model, version] =
            [vendor_field, model, version].map(|field| clean(field, NAME_CHARS_MAX));
        let mut vendor = Vendor::parse(&vendor_field);
        if vendor.is_empty() {
            vendor = Vendor::leading(&split(&model));
        }
        let name = without_system(&model, true);
        let mut typed = Typed::parse(&without_system(&version, false));
        if typed.versions.is_empty() {
            // As in "Portal 8.0".
            let last = name
                .split_whitespace()
                .skip(1)
                .last()
                .and_then(Version::parse);
            let is_version = |it: &Version| it.is_unmistakable() && !name.ends_with(['T', 't']);
            typed.versions.extend(last.filter(is_version));
        }
        Self {
            model: Model::new(&name, &version, &vendor_field, &vendor),
            vendor,
            version: typed,
            circumstances: Circumstances::read(&format!("{model}, {version}")),
            version_text: version,
        }
    }
}
