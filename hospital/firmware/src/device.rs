//! Which images are for a device, whether it runs one of them, and whether it may get one.

use std::cmp::Ordering;

use advisories::compare_versions;
use common::error::Error;
use common::reason::Reason;
use common::text::nearest;
use inventory::{Field, Row, Source};
use kms_client::documents::FirmwareImage;
use serde::Serialize;

use crate::approved::{Approved, Basis, ImageView};
use inventory::software_version::{same_version, versions};

/// The firmware of one device. People and devices chose its texts: escape them for display.
#[derive(Debug, Clone, Default, Serialize)]
pub struct DeviceFirmware {
    pub device_id: String,
    /// `None` if that is not known: it has no version, or its model has no image.
    pub is_approved: Option<bool>,
    /// The reason for `is_approved`; a clause without relative times.
    pub why: String,
    /// The declared one, and the one that it states if that is another.
    pub versions: Vec<InstalledVersion>,
    /// Those of its model, the oldest first; with those whose key is no longer trusted.
    pub images: Vec<ImageView>,
}

#[derive(Debug, Clone, Serialize)]
pub struct InstalledVersion {
    pub version: String,
    /// Whether people declared it; otherwise the device states it.
    pub is_declared: bool,
    /// The id of an approved image with this version.
    pub image: Option<String>,
}

impl Approved {
    #[must_use]
    pub fn of_device(&self, row: &Row) -> DeviceFirmware {
        let images = self.images.iter().filter(|(image, basis)| {
            let models = &image.stored.value.models;
            models.iter().any(|model| row.is_of_model(model)) && is_of_signer(row, basis)
        });
        let images: Vec<_> = images.map(ImageView::of).collect();
        let mut versions = Vec::new();
        let mut clauses = Vec::new();
        for version in installed(row) {
            let same = images
                .iter()
                .filter(|it| same_version(&it.version, version));
            let image =
                same.max_by_key(|it| (it.is_approved, matches!(it.basis, Basis::Signed { .. })));
            let is_declared = version == row.declared.get(Field::SoftwareVersion);
            let source = if is_declared { "declared" } else { "stated" };
            let why = image.map_or("not approved", |image| image.why.as_str());
            clauses.push(format!("the {source} version {version} is {why}"));
            versions.push(InstalledVersion {
                version: version.to_owned(),
                is_declared,
                image: image.filter(|it| it.is_approved).map(|it| it.id.clone()),
            });
        }
        let (is_approved, why) = if images.is_empty() {
            (None, "no firmware is recorded for its model".to_owned())
        } else if versions.is_empty() {
            (None, "its version is not known".to_owned())
        } else {
            let is_approved = versions.iter().all(|it| it.image.is_some());
            (Some(is_approved), clauses.join("; "))
        };
        DeviceFirmware {
            device_id: row.id.clone(),
            is_approved,
            why,
            versions,
            images,
        }
    }
}

impl ImageView {
    /// Refuses a device of another model or vendor.
    ///
    /// # Errors
    ///
    /// `VERIFY_FAILED`.
    pub fn check_device(&self, row: &Row) -> Result<(), Error> {
        let id = &row.id;
        let what = &row.what;
        let title = self.title();
        let message = if !matches!(row.what_source, Source::Declared | Source::Class) {
            format!("nobody has named the model of {id}; run `ward device edit {id} --model MODEL`")
        } else if !self.models.iter().any(|model| row.is_of_model(model)) {
            let mut message = format!("this is {title}, and the model of {id} is {what}");
            if self.models.iter().any(|model| resembles(row, model)) {
                message += &format!("; if that was meant, add it again with --model '{what}'");
            }
            message
        } else if !is_of_signer(row, &self.basis) {
            format!(
                "this is {}, and {id} ({what}) is not declared to be of that vendor",
                self.why
            )
        } else {
            return Ok(());
        };
        Err(Error::new(Reason::VerifyFailed, message))
    }

    /// Why installing it is a downgrade, or may be one.
    #[must_use]
    pub fn downgrade(&self, row: &Row) -> Option<String> {
        let id = &row.id;
        let version = &self.version;
        let installed = installed(row);
        if installed.is_empty() {
            return Some(format!(
                "the version of {id} is not known, so {version} may be older"
            ));
        }
        let mut others = installed
            .into_iter()
            .filter(|own| !same_version(own, version));
        others.find_map(|own| {
            let relation = match compare_versions(version, own) {
                Some(Ordering::Greater | Ordering::Equal) => return None,
                Some(Ordering::Less) => "is older than",
                None => "cannot be compared with",
            };
            Some(format!("version {version} {relation} the {own} of {id}"))
        })
    }
}

/// Refuses a model that is not evidently of the vendor who signed. Returns a warning for each model
/// that no device in service has.
///
/// # Errors
///
/// `VERIFY_FAILED`.
pub fn check_models(image: &FirmwareImage, rows: &[Row]) -> Result<Vec<String>, Error> {
    let vendor = &image.vendor;
    let mut warnings = Vec::new();
    let in_service = rows.iter().filter(|row| row.is_in_service());
    for model in &image.models {
        let mut devices = in_service
            .clone()
            .filter(|row| row.is_of_model(model))
            .peekable();
        let has_devices = devices.peek().is_some();
        let is_of_vendor = if has_devices {
            devices.any(|row| is_made_by(row, vendor))
        } else {
            terms(model).starts_with(&terms(vendor))
        };
        let hint = if has_devices {
            String::new()
        } else {
            model_hint(model, rows)
        };
        if !vendor.is_empty() && !is_of_vendor {
            let message = format!(
                "the file is signed by {vendor}, and no {model} is declared to be of that vendor; \
                 correct --model, or the vendor of the devices{hint}"
            );
            return Err(Error::new(Reason::VerifyFailed, message));
        }
        if !has_devices {
            warnings.push(format!(
                "warning: no device is declared to be a {model}{hint}"
            ));
        }
    }
    Ok(warnings)
}

/// `; did you mean Acme Medical P3?` for a model that no device has, or nothing.
#[must_use]
pub fn model_hint(model: &str, rows: &[Row]) -> String {
    let rows = rows.iter().filter(|row| row.is_in_service());
    let similar = rows.clone().find(|row| resembles(row, model));
    let meant = similar
        .map(|row| row.what.as_str())
        .or_else(|| nearest(model, rows.map(|row| row.what.as_str())));
    meant
        .map(|meant| format!("; did you mean {meant}?"))
        .unwrap_or_default()
}

/// Whether one name only lacks terms of the other before the last: `Acme P3`, `Acme Medical P3`.
fn resembles(row: &Row, model: &str) -> bool {
    let own = terms(&row.what);
    let typed = terms(model);
    let has_all = |long: &[String], short: &[String]| short.iter().all(|it| long.contains(it));
    row.is_of_model(&row.what)
        && own.last() == typed.last()
        && (has_all(&own, &typed) || has_all(&typed, &own))
}

fn installed(row: &Row) -> Vec<&str> {
    let (first, stated) = versions(row);
    [first]
        .into_iter()
        .chain(stated)
        .filter(|it| !it.is_empty())
        .collect()
}

/// A vendor's key approves only that vendor's devices. Unsigned images have no vendor.
fn is_of_signer(row: &Row, basis: &Basis) -> bool {
    match basis {
        Basis::Signed { vendor, .. } | Basis::UntrustedKey { vendor, .. } => {
            is_made_by(row, vendor)
        }
        Basis::Evidence { .. } | Basis::Baseline => true,
    }
}

/// `Acme` is `Acme Medical Inc.`. Without a declared vendor, the model must begin with its name.
fn is_made_by(row: &Row, vendor: &str) -> bool {
    let own = match (row.declared.get(Field::Vendor), &row.class) {
        ("", Some(class)) => terms(&class.vendor),
        (declared, _) => terms(declared),
    };
    let vendor = terms(vendor);
    if own.is_empty() {
        return terms(&row.what).starts_with(&vendor);
    }
    own.starts_with(&vendor) || vendor.starts_with(&own)
}

fn terms(name: &str) -> Vec<String> {
    let terms = name.split(|letter: char| !letter.is_alphanumeric());
    terms
        .filter(|it| !it.is_empty())
        .map(str::to_lowercase)
        .collect()
}
