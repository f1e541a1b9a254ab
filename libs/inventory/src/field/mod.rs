//! The fields that people declare of a device.

pub(crate) use collector_api::fact::normal_mac;
use common::error::Error;
use common::reason::Reason;
use kms_client::model::Inventory;
use serde::{Deserialize, Serialize};

use crate::documents::DeviceDocument;
use crate::limits::FIELD_BYTES_MAX;

/// The criticality of a device whose failure endangers a life.
pub const MOST_CRITICAL: &str = "life-support";

/// Ward's name for a criticality that people spell otherwise, such as `Life Support`.
pub(crate) fn standard_criticality(typed: &str) -> &str {
    let letters = typed.chars().filter(|letter| letter.is_alphabetic());
    match &*letters.flat_map(char::to_lowercase).collect::<String>() {
        "lifesupport" | "lifesupporting" | "lifesustaining" | "lebenserhaltend" => MOST_CRITICAL,
        "diagnostic" | "diagnostics" | "diagnostisch" | "diagnostik" => "diagnostic",
        "administrative" | "administrativ" => "administrative",
        _ => typed,
    }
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

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Field {
    Vendor,
    Model,
    Serial,
    /// As the vendor writes it.
    SoftwareVersion,
    Mac,
    Location,
    /// The department or person that answers for it.
    Owner,
    /// `life-support`, `diagnostic` or `administrative`.
    Criticality,
    /// `patient-data` or `none`.
    DataSensitivity,
    /// Whom to call before it is contained.
    Contact,
    /// Its number in the maintenance system.
    AssetNumber,
    /// What kind of device it is, such as `monitor`, `pump` or `ventilator`.
    Kind,
}

impl Field {
    pub const ALL: [Self; 12] = [
        Self::Vendor,
        Self::Model,
        Self::Serial,
        Self::SoftwareVersion,
        Self::Mac,
        Self::Location,
        Self::Owner,
        Self::Criticality,
        Self::DataSensitivity,
        Self::Contact,
        Self::AssetNumber,
        Self::Kind,
    ];

    /// Those that are in the device's document.
    pub const IN_DOCUMENT: [Self; 3] = [Self::Contact, Self::AssetNumber, Self::Kind];

    /// Its name in JSON and CSV.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Vendor => "vendor",
            Self::Model => "model",
            Self::Serial => "serial",
            Self::SoftwareVersion => "software_version",
            Self::Mac => "mac",
            Self::Location => "location",
            Self::Owner => "owner",
            Self::Criticality => "criticality",
            Self::DataSensitivity => "data_sensitivity",
            Self::Contact => "contact",
            Self::AssetNumber => "asset_number",
            Self::Kind => "kind",
        }
    }
}

/// All declared fields of a device; each may be empty. See [`Field`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fields([String; Field::ALL.len()]);

impl Fields {
    /// The fields of the cluster's inventory and of the device's document.
    #[must_use]
    pub fn new(inventory: Inventory, document: DeviceDocument) -> Self {
        Self([
            inventory.vendor,
            inventory.model,
            inventory.serial,
            inventory.software_version,
            inventory.mac,
            inventory.location,
            inventory.owner,
            inventory.criticality,
            inventory.data_sensitivity,
            document.contact,
            document.asset_number,
            document.kind,
        ])
    }

    /// The value of a field.
    #[must_use]
    pub fn get(&self, field: Field) -> &str {
        &self.0[field as usize]
    }

    /// Replaces the value of a field; a criticality gets Ward's spelling.
    pub fn set(&mut self, field: Field, value: impl Into<String>) {
        let mut value: String = value.into();
        if field == Field::Criticality {
            value = standard_criticality(&value).to_owned();
        }
        self.0[field as usize] = value;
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
        DeviceDocument {
            enrolled_ms,
            contact: self.get(Field::Contact).to_owned(),
            asset_number: self.get(Field::AssetNumber).to_owned(),
            kind: self.get(Field::Kind).to_owned(),
        }
    }
}

/// An object with the names of all fields.
impl Serialize for Fields {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(Field::ALL.map(|field| (field.as_str(), self.get(field))))
    }
}

/// Refuses a text that is too long to be stored under this name.
pub(crate) fn check_length(name: &str, value: &str) -> Result<(), Error> {
    if value.len() <= FIELD_BYTES_MAX {
        return Ok(());
    }
    let message = format!("{name} has more than {FIELD_BYTES_MAX} bytes; shorten it");
    Err(Error::new(Reason::InvalidArgument, message))
}
