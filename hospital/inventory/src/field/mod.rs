//! The fields that people declare of a device.

mod document;
mod hardening;
mod macs;
mod table;

pub(crate) use collector_api::fact::normal_mac;
pub use common::criticality::{MOST_CRITICAL, standard_criticality};
use common::error::Error;
use kms_client::model::Inventory;
use serde::Serialize;
use serde_json::{Map, Value};

pub use self::document::DeviceDocument;
pub(crate) use self::hardening::correction;
pub use self::hardening::{Mds2Answer, is_sensitive, password_max_age};
pub(crate) use self::macs::macs_in;
pub(crate) use self::table::SCANNING_ALLOWED;
pub use self::table::{FIELDS, Field, FieldSpec};
use crate::day::unambiguous_day;
use crate::limits::FIELD_BYTES_MAX;

/// Whether a command for many devices leaves one out unless it is named: it is life support, or its
/// criticality does not say that it is not.
#[must_use]
pub fn needs_naming(criticality: &str) -> bool {
    !["diagnostic", "administrative"].contains(&criticality)
}

/// Whether two names of a model differ only in case, blanks and punctuation.
#[must_use]
pub fn same_model(one: &str, other: &str) -> bool {
    model_letters(one).eq(model_letters(other))
}

/// What [`same_model`] compares.
pub(crate) fn model_letters(name: &str) -> impl Iterator<Item = char> {
    let letters = name.chars().filter(|it| it.is_alphanumeric() || *it == '+');
    letters.flat_map(char::to_lowercase)
}

/// 0 for the most critical devices, 4 for those without a criticality.
#[must_use]
pub fn criticality_rank(criticality: &str) -> u64 {
    match criticality {
        MOST_CRITICAL => 0,
        "diagnostic" => 1,
        "administrative" => 3,
        "" => 4,
        _ => 2,
    }
}

/// All declared fields of a device; each may be empty. See [`Field`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fields {
    values: [String; Field::ALL.len()],
    /// As in [`DeviceDocument`].
    unknown: Map<String, Value>,
}

impl Fields {
    /// The fields of the cluster's inventory and of the device's document.
    #[must_use]
    pub fn new(inventory: Inventory, document: DeviceDocument) -> Self {
        let of_inventory = [
            (Field::Vendor, inventory.vendor),
            (Field::Model, inventory.model),
            (Field::Serial, inventory.serial),
            (Field::SoftwareVersion, inventory.software_version),
            (Field::Mac, inventory.mac),
            (Field::Location, inventory.location),
            (Field::Owner, inventory.owner),
            (Field::Criticality, inventory.criticality),
            (Field::DataSensitivity, inventory.data_sensitivity),
        ];
        let mut fields = Self {
            unknown: document.unknown,
            ..Self::default()
        };
        for (field, value) in of_inventory.into_iter().chain(document.fields) {
            fields.values[field as usize] = value;
        }
        fields
    }

    #[must_use]
    pub fn get(&self, field: Field) -> &str {
        &self.values[field as usize]
    }

    /// Whether [`Field::OtherMacs`] has this address.
    pub(crate) fn has_other_mac(&self, mac: &str) -> bool {
        macs_in(self.get(Field::OtherMacs)).any(|other| other == mac)
    }

    /// As [`Row::needs_naming`](crate::Row::needs_naming), without the device's class.
    #[must_use]
    pub fn needs_naming(&self) -> bool {
        needs_naming(standard_criticality(self.get(Field::Criticality)))
    }

    /// Replaces the value of a field; a criticality, an answer of the MDS2 form, a day and a list
    /// get Ward's spelling.
    pub fn set(&mut self, field: Field, value: impl Into<String>) {
        self.values[field as usize] = standard_value(field, value.into());
    }

    /// Whether a person has typed its present [`Field::EndOfSupport`]. An import confirms nothing.
    #[must_use]
    pub fn is_end_of_support_confirmed(&self) -> bool {
        let confirmed = self.unknown.get(CONFIRMED_END);
        confirmed.is_some_and(|day| day == self.get(Field::EndOfSupport))
    }

    /// Records that a person has typed it.
    pub fn confirm_end_of_support(&mut self) {
        let day = Value::from(self.get(Field::EndOfSupport));
        if day == "" {
            self.unknown.remove(CONFIRMED_END);
        } else {
            self.unknown.insert(CONFIRMED_END.to_owned(), day);
        }
    }

    /// The part that the cluster keeps with the device.
    #[must_use]
    pub fn inventory(&self) -> Inventory {
        let get = |field| self.get(field).to_owned();
        Inventory {
            vendor: get(Field::Vendor),
            model: get(Field::Model),
            serial: get(Field::Serial),
            software_version: get(Field::SoftwareVersion),
            mac: get(Field::Mac),
            location: get(Field::Location),
            owner: get(Field::Owner),
            criticality: get(Field::Criticality),
            data_sensitivity: get(Field::DataSensitivity),
        }
    }

    /// The part that is a document, for the device that was enrolled at this time.
    #[must_use]
    pub fn document(&self, enrolled_ms: u64) -> DeviceDocument {
        let stored = Field::ALL.into_iter().filter(|it| it.is_in_document());
        let fields = stored.map(|field| (field, self.get(field).to_owned()));
        DeviceDocument {
            enrolled_ms,
            fields: fields.collect(),
            unknown: self.unknown.clone(),
        }
    }
}

/// An object with the names of all fields.
impl Serialize for Fields {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(Field::ALL.map(|field| (field.as_str(), self.get(field))))
    }
}

/// Ward's spelling of a value. One that cannot be read stays as it is.
pub(crate) fn standard_value(field: Field, value: String) -> String {
    if field == Field::Criticality {
        standard_criticality(&value).to_owned()
    } else if field == Field::OtherMacs {
        macs::normal_macs(&value).unwrap_or(value)
    } else if field == Field::OtherNames {
        Vec::from_iter(names_in(&value)).join(", ")
    } else if field == Field::EndOfSupport {
        unambiguous_day(&value).unwrap_or(value)
    } else if field == Field::Scanning {
        value.trim().to_lowercase()
    } else if Mds2Answer::FIELDS.contains(&field) {
        Mds2Answer::parse(&value).map_or(value, |answer| answer.as_str().to_owned())
    } else {
        value
    }
}

/// The names in a value of [`Field::OtherNames`].
pub(crate) fn names_in(value: &str) -> impl Iterator<Item = &str> {
    let names = value.split([',', ';', '|']).map(str::trim);
    names.filter(|name| !name.is_empty())
}

/// A value of [`Field::OtherNames`] with those of `more` that it lacks.
#[must_use]
pub fn with_names(value: &str, more: &str) -> String {
    let mut names = Vec::from_iter(names_in(value));
    for name in names_in(more) {
        if !names.iter().any(|known| same_model(known, name)) {
            names.push(name);
        }
    }
    names.join(", ")
}

/// Refuses a value that cannot be stored in this field.
pub(crate) fn check_value(field: Field, value: &str) -> Result<(), Error> {
    check_bytes(field.as_str(), value, field.spec().bytes_max)
}

/// Refuses a text that is too long to be stored under this name.
pub(crate) fn check_length(name: &str, value: &str) -> Result<(), Error> {
    check_bytes(name, value, FIELD_BYTES_MAX)
}

fn check_bytes(name: &str, value: &str, bytes_max: usize) -> Result<(), Error> {
    if value.len() <= bytes_max {
        return Ok(());
    }
    let message = format!("{name} has more than {bytes_max} bytes; shorten it");
    Err(Error::invalid(message))
}

/// A member of the device's document that is no field, so that no list or option can set it.
const CONFIRMED_END: &str = "confirmed_end_of_support";

#[cfg(test)]
mod tests {
    use super::*;

    fn read(body: &str) -> serde_json::Result<Fields> {
        let document = serde_json::from_str(body)?;
        Ok(Fields::new(Inventory::default(), document))
    }

    #[test]
    fn every_field_is_stored() {
        let mut fields = Fields::default();
        for field in Field::ALL {
            fields.set(field, field.as_str());
        }
        let body = serde_json::to_string(&fields.document(7)).unwrap();
        let released =
            r#"{"enrolled_ms":7,"contact":"contact","asset_number":"asset_number","kind":"kind""#;
        assert!(body.starts_with(released), "{body}");
        let document = serde_json::from_str(&body).unwrap();
        assert_eq!(Fields::new(fields.inventory(), document), fields);
    }

    #[test]
    fn an_edit_keeps_the_fields_of_later_versions() {
        let mut fields = read(r#"{"contact":"4711","later":[1]}"#).unwrap();
        fields.set(Field::Kind, "pump");
        let body = serde_json::to_value(fields.document(7)).unwrap();
        assert_eq!(body["later"][0], 1);
        assert_eq!([&body["contact"], &body["kind"]], ["4711", "pump"]);
    }

    #[test]
    fn a_document_replaces_nothing_of_the_inventory_and_has_only_texts() {
        let fields = read(r#"{"criticality":"administrative"}"#).unwrap();
        assert_eq!(fields.get(Field::Criticality), "");
        assert!(read(r#"{"contact":4711}"#).is_err());
    }
}
