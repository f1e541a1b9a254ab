//! The model of a device: what the device takes from its profile, and how profiles are listed and
//! changed.

use std::collections::BTreeMap;

use advisories::may_be_same_maker;
use common::document::DocumentKind;
use common::error::Error;
use common::text::series;
use kms_client::Client;
use serde::Serialize;
use spreadsheet::cell::is_placeholder;

use crate::edit::{self, Changes};
use crate::field::{Field, check_value, model_letters, names_in, same_model};
use crate::phrases;
use crate::profile::{Profile, Profiles};
use crate::row::Row;

/// A model with its devices in service.
#[derive(Debug, Serialize)]
pub struct ListedModel<'a> {
    #[serde(flatten)]
    pub profile: Profile,
    pub devices: Vec<&'a str>,
}

impl ListedModel<'_> {
    /// The names of its [`cells`](Self::cells).
    pub fn columns() -> impl Iterator<Item = &'static str> {
        ["vendor", "model", "devices"]
            .into_iter()
            .chain(Field::OF_MODEL.map(Field::as_str))
    }

    #[must_use]
    pub fn cells(&self) -> Vec<String> {
        let mut cells = vec![
            self.profile.vendor.clone(),
            self.profile.model.clone(),
            self.devices.len().to_string(),
        ];
        cells.extend(Field::OF_MODEL.map(|field| self.profile.get(field).to_owned()));
        cells
    }
}

impl Row {
    /// Vendor and model as people declared them, of the device or of its class; each may be empty.
    #[must_use]
    pub fn declared_make(&self) -> [&str; 2] {
        let class = self.class.as_ref();
        let mut vendor = self.declared.get(Field::Vendor);
        let mut model = self.declared.get(Field::Model);
        if vendor.is_empty() {
            vendor = class.map_or("", |class| &class.vendor);
        }
        if model.is_empty() {
            model = class.map_or("", |class| &class.name);
        }
        [vendor, model]
    }

    /// What is declared of its model, or empty.
    #[must_use]
    pub fn of_model(&self, field: Field) -> &str {
        self.profile
            .as_ref()
            .map_or("", |profile| profile.get(field))
    }

    /// What is declared of the device, or else of its model.
    #[must_use]
    pub fn own_or_of_model(&self, field: Field) -> &str {
        match self.declared.get(field) {
            "" => self.of_model(field),
            own => own,
        }
    }

    /// The further names and order numbers of the device and of its model, each once. A word such
    /// as `unknown` is none.
    #[must_use]
    pub fn other_names(&self) -> Vec<String> {
        let [_, model] = self.declared_make();
        let own = names_in(self.declared.get(Field::OtherNames));
        let of_model = self.profile.iter().flat_map(|profile| profile.names());

        let mut names = Vec::<String>::new();
        for name in own.chain(of_model).filter(|name| !is_placeholder(name)) {
            if !same_model(name, model) && !names.iter().any(|known| same_model(known, name)) {
                names.push(name.to_owned());
            }
        }
        names
    }
}

/// Fills the profile of a row that has its class.
pub(crate) fn assign(row: &mut Row, profiles: &Profiles) {
    let [vendor, model] = row.declared_make();

    match profiles.matching(vendor, model, row.declared.get(Field::OtherNames))[..] {
        [] => {}
        [only] => {
            row.revisions.profile = only.revision;
            row.profile = Some(Box::new(only.clone()));
        }
        ref several => row.identity_notes.push(format!(
            "It may be {}, so nothing that is declared of these models applies. Declare its \
             vendor and its full model.",
            alternatives(several)
        )),
    }
}

/// Every model that has a profile or a device in service, by vendor and model.
#[must_use]
pub fn list<'a>(profiles: &Profiles, rows: &'a [Row]) -> Vec<ListedModel<'a>> {
    let without_devices = |profile| ListedModel {
        profile,
        devices: Vec::new(),
    };
    let mut models = BTreeMap::new();
    for profile in profiles.all() {
        models.insert(profile.name.clone(), without_devices(profile.clone()));
    }

    for row in rows.iter().filter(|row| row.is_in_service()) {
        let profile = match (&row.profile, row.declared_make()) {
            (Some(profile), _) => Profile::clone(profile),
            (None, [_, ""]) => continue,
            (None, [vendor, model]) => Profile::new(vendor, model),
        };
        let entry = models.entry(profile.name.clone());
        entry
            .or_insert_with(|| without_devices(profile))
            .devices
            .push(&*row.id);
    }

    let mut models = Vec::from_iter(models.into_values());
    models.sort_by_cached_key(|it| title(&it.profile).to_lowercase());
    models
}

/// The models as a list that can be filled in and imported.
#[must_use]
pub fn csv(models: &[ListedModel<'_>]) -> String {
    let header = ListedModel::columns().map(str::to_owned).collect();
    let rows = models.iter().map(ListedModel::cells);
    spreadsheet::write::table(std::iter::once(header).chain(rows))
}

/// The ids of the devices in service to which a profile applies.
#[must_use]
pub fn devices<'a>(profile: &Profile, rows: &'a [Row]) -> Vec<&'a str> {
    let members = rows.iter().filter(|row| {
        row.is_in_service()
            && row
                .profile
                .as_ref()
                .is_some_and(|own| own.name == profile.name)
    });
    members.map(|row| &*row.id).collect()
}

/// The profile that has this name, or else a new one. Without a vendor, a new one gets that of the
/// model's devices.
///
/// # Errors
///
/// `INVALID_ARGUMENT` for a name that is empty or too long, or that several models have.
pub fn find(
    profiles: &Profiles,
    rows: &[Row],
    vendor: &str,
    model: &str,
) -> Result<Profile, Error> {
    check_value(Field::Vendor, vendor)?;
    check_value(Field::Model, model)?;
    if model_letters(model).next().is_none() {
        return Err(Error::invalid(
            "the model has no name: write it as its devices have it",
        ));
    }

    let vendor = if vendor.is_empty() {
        only_vendor(rows, model)?
    } else {
        vendor
    };
    match profiles.matching(vendor, model, "")[..] {
        [] => Ok(Profile::new(vendor, model)),
        [only] => Ok(only.clone()),
        ref several => Err(Error::invalid(format!(
            "{model:?} may be {}: name its vendor and its full model",
            alternatives(several)
        ))),
    }
}

/// The profile of a device, or else a new one for its model.
///
/// # Errors
///
/// As [`find`].
pub fn of_device(profiles: &Profiles, row: &Row) -> Result<Profile, Error> {
    let [vendor, model] = row.declared_make();
    match row.profile.as_deref() {
        Some(profile) => Ok(profile.clone()),
        None => find(profiles, &[], vendor, model),
    }
}

/// A profile with new values; the empty text empties one.
///
/// # Errors
///
/// `INVALID_ARGUMENT` for a field that only devices have, and as [`edit::check`].
pub fn changed(profile: &Profile, changes: &Changes) -> Result<Profile, Error> {
    edit::check(changes)?;

    let mut profile = profile.clone();
    for (field, value) in changes {
        if !Field::OF_MODEL.contains(field) {
            let name = field.spaced_name();
            return Err(Error::invalid(format!(
                "a model has no {name}; declare it of each device"
            )));
        }
        profile.set(*field, value);
    }
    Ok(profile)
}

/// Stores a profile in place of the revision that it was made from.
///
/// # Errors
///
/// `CONFLICT` when somebody has changed it meanwhile; `DENIED`.
pub async fn store(client: &Client, profile: &Profile) -> Result<(), Error> {
    edit::put(
        client,
        DocumentKind::Model,
        &profile.name,
        profile,
        profile.revision,
    )
    .await?;
    Ok(())
}

/// Deletes a stored profile.
///
/// # Errors
///
/// As [`store`].
pub async fn delete(client: &Client, profile: &Profile) -> Result<(), Error> {
    client
        .delete_document(DocumentKind::Model, &profile.name, profile.revision)
        .await
}

/// Such as `Philips IntelliVue MX450`.
#[must_use]
pub fn title(profile: &Profile) -> String {
    phrases::make(&profile.vendor, &profile.model)
}

/// The vendor of the devices of this model; empty if none has one.
fn only_vendor<'a>(rows: &'a [Row], model: &str) -> Result<&'a str, Error> {
    let makes = rows
        .iter()
        .filter(|row| row.is_in_service())
        .map(Row::declared_make);
    let mut vendors = makes
        .filter(|[vendor, own]| !vendor.is_empty() && same_model(own, model))
        .map(|[vendor, _]| vendor);

    let first = vendors.next().unwrap_or_default();
    match vendors.find(|other| !may_be_same_maker(first, other)) {
        None => Ok(first),
        Some(other) => Err(Error::invalid(format!(
            "both {first:?} and {other:?} have a model {model:?}: name its vendor"
        ))),
    }
}

fn alternatives(profiles: &[&Profile]) -> String {
    let titles = profiles
        .iter()
        .map(|profile| format!("{:?}", title(profile)));
    series(&Vec::from_iter(titles), "or")
}
