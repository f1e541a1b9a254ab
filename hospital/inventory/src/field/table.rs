//! The table of a device's fields. Options, imports, exports, JSON and the console follow from it.
//!
//! A further field is a variant at the end of [`Field`] and a row of [`FIELDS`] (ADR 0074).

use std::sync::LazyLock;

use common::criticality::MOST_CRITICAL;
use serde::{Deserialize, Serialize};
use strum::{EnumCount, IntoStaticStr};

use crate::limits::FIELD_BYTES_MAX;

/// A text that people declare of a device. The order is that of JSON and CSV, which is released.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    EnumCount,
    IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Field {
    Vendor,
    Model,
    Serial,
    SoftwareVersion,
    Mac,
    Location,
    Owner,
    Criticality,
    DataSensitivity,
    // The device's document stores this field and all that follow.
    Contact,
    AssetNumber,
    Kind,
    EncryptionAtRest,
    SecondFactor,
    PasswordMaxAge,
    OtherMacs,
    OtherNames,
    OperatingSystem,
    EndOfSupport,
    Scanning,
}

#[derive(Debug)]
pub struct FieldSpec {
    pub field: Field,
    /// Its name in the console.
    pub label: &'static str,
    /// The help of its option, without a full stop.
    pub help: &'static str,
    pub option_aliases: &'static [&'static str],
    /// The values that the help and the console propose. Most fields accept others too.
    pub values: &'static [&'static str],
    pub(crate) bytes_max: usize,
    /// What lists call its column, the best name first, as `import::names::rank` reads them.
    pub(crate) column_names: &'static str,
}

impl Field {
    /// In the order of the variants.
    pub const ALL: [Self; Self::COUNT] = {
        let mut all = [Self::Vendor; Self::COUNT];
        let mut row = 0;
        while row < Self::COUNT {
            let field = FIELDS[row].field;
            all[field as usize] = field;
            row += 1;
        }
        all
    };

    /// Those that can be declared once for all devices of a model.
    pub const OF_MODEL: [Self; 6] = [
        Self::OtherNames,
        Self::OperatingSystem,
        Self::EndOfSupport,
        Self::EncryptionAtRest,
        Self::SecondFactor,
        Self::Scanning,
    ];

    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Its name in the tool's text, such as `asset number`.
    #[must_use]
    pub fn spaced_name(self) -> &'static str {
        static NAMES: LazyLock<[String; Field::COUNT]> =
            LazyLock::new(|| Field::ALL.map(|field| field.as_str().replace('_', " ")));
        &NAMES[self as usize]
    }

    /// Whether the device's document stores it, and not the cluster's record of the device.
    #[must_use]
    pub fn is_in_document(self) -> bool {
        self >= Self::Contact
    }

    pub(crate) fn spec(self) -> &'static FieldSpec {
        let row = FIELDS.iter().find(|row| row.field == self);
        row.expect("the table has a row for each variant")
    }
}

/// One row for each field, in the order in which people see them.
pub const FIELDS: &[FieldSpec; Field::COUNT] = &[
    FieldSpec {
        field: Field::Vendor,
        label: "Vendor",
        help: "The manufacturer",
        option_aliases: &["manufacturer", "make"],
        // Beside a manufacturer, the vendor is the dealer.
        column_names: "manufacturer hersteller make mfr mfg mfgr manuf oem manufacturer* mfr* mfg* \
            oem* manufacturedby hersteller* brand fabrikat maker fabricant fabricant* \
            fabricante produttore fabrikant producent vendor vendor*",
        ..TEXT
    },
    FieldSpec {
        field: Field::Model,
        label: "Model",
        help: "The model's name",
        // Beside a model, the type is the kind of device.
        column_names: "model modell modelname model# model* modell* modèle modèle* modelo modello \
            typmodell modelltyp modeltype typemodel devicetype geraetetyp typ type \
            typbezeichnung product productname produkt",
        ..TEXT
    },
    FieldSpec {
        field: Field::OtherNames,
        label: "Other names",
        help: "The model's other names and order numbers, comma-separated",
        option_aliases: &["other-name", "order-number", "order-numbers"],
        bytes_max: 4 * FIELD_BYTES_MAX,
        // In a list of devices, an order number is that of the purchase.
        column_names: "othernames othername alias aliases alsoknownas shortname tradename \
            commonname part# catalog# catalogue# cat# product# produkt* modell# artikel# ref \
            handelsname",
        ..TEXT
    },
    FieldSpec {
        field: Field::Kind,
        label: "Kind",
        help: "What kind of device it is, such as monitor, pump or ventilator",
        column_names: "kind devicekind geraeteart devicecategory equipmentcategory equipmenttype \
            assettype geraetekategorie geraetegruppe category kategorie modality types",
        ..TEXT
    },
    FieldSpec {
        field: Field::Serial,
        label: "Serial number",
        help: "The serial number",
        option_aliases: &["serial-number"],
        column_names: "serial serial# serien# sn snr ser# fabrik# fabrikations# herstellerserien# \
            numérodesérie ndesérie númerodeserie numerodiserie serienummer",
        ..TEXT
    },
    FieldSpec {
        field: Field::AssetNumber,
        label: "Asset number",
        help: "Its number in the maintenance system",
        option_aliases: &["asset", "asset-tag"],
        column_names: "asset# assettag assettag# inventar# inv# inventory# control# equipment# \
            equip# geraete# anlagen# tag# ce# biomed# ecn ident# mt# tag asset barcode \
            numérodinventaire ndinventaire númerodeinventario",
        ..TEXT
    },
    FieldSpec {
        field: Field::SoftwareVersion,
        label: "Software version",
        help: "The software version, as the vendor writes it",
        column_names: "software@ sw@ firmware@ fw@ softwarefirmware@ swfw@ softwarefirmware firmware \
            software sw fw version",
        ..TEXT
    },
    FieldSpec {
        field: Field::OperatingSystem,
        label: "Operating system",
        help: "The operating system with its edition, such as 'Windows Embedded Standard 7'",
        option_aliases: &["os"],
        column_names: "operatingsystem operatingsystem* os os* betriebssystem systèmedexploitation \
            sistemaoperativo operatingsystem@ os@ betriebssystem@ osedition",
        ..TEXT
    },
    FieldSpec {
        field: Field::EndOfSupport,
        label: "End of support",
        help: "The last day on which its maker supports it; a month, quarter or year means its end",
        column_names: "endofsupport endofsupportdate supportend supportends supportenddate \
            supporteduntil endofservice endofservicedate endofservicelife eos eosdate eosl \
            supportende",
        ..TEXT
    },
    FieldSpec {
        field: Field::Mac,
        label: "MAC address",
        help: "The MAC address, lower-case, colon-separated",
        option_aliases: &["mac-address"],
        column_names: "mac macaddress macadresse macaddr primarymac primarymacaddress \
            hardwareaddress physicaladdress ethernetaddress ethernetmac lanmac wiredmac mac1",
        ..TEXT
    },
    FieldSpec {
        field: Field::OtherMacs,
        label: "Other MAC addresses",
        help: "The MAC addresses of its other interfaces, such as Wi-Fi, comma-separated",
        bytes_max: 4 * FIELD_BYTES_MAX,
        column_names: "othermacs othermacaddresses mac2 macaddress2 macadresse2 secondarymac \
            secondarymacaddress wifimac wifimacaddress wirelessmac wirelessmacaddress wlanmac \
            wlanmacaddress wlanmacadresse macwifi macwlan macaddresswifi macadressewlan",
        ..TEXT
    },
    FieldSpec {
        field: Field::Location,
        label: "Location",
        help: "Its location: ward, room, position",
        column_names: "location lokation standort currentlocation location* aufstellort \
            aufstellungsort einsatzort station ward ort place area bereich lieu ubicación",
        ..TEXT
    },
    FieldSpec {
        field: Field::Owner,
        label: "Owner",
        help: "The department or person responsible for it",
        column_names: "owner department abteilung dept owningdepartment ownerdepartment \
            fachabteilung betreiber eigentuemer tenant mandant costcenter costcentre \
            kostenstelle",
        ..TEXT
    },
    FieldSpec {
        field: Field::Contact,
        label: "Clinical contact",
        help: "Whom to call before it is contained, such as 'ICU charge nurse, 4711'",
        option_aliases: &["clinical-contact"],
        column_names: "contact clinicalcontact ansprechpartner ansprechperson kontakt contactname \
            contactperson geraeteverantwortlicher geraetebeauftragter verantwortlicher \
            verantwortlich responsible custodian",
        ..TEXT
    },
    FieldSpec {
        field: Field::Criticality,
        label: "Criticality",
        help: "How critical its failure is",
        values: &[MOST_CRITICAL, "diagnostic", "administrative"],
        column_names: "criticality kritikalitaet criticalitylevel risklevel riskcategory risk \
            risiko",
        ..TEXT
    },
    FieldSpec {
        field: Field::DataSensitivity,
        label: "Kind of data",
        help: "The kind of data it handles",
        values: &["patient-data", "none"],
        column_names: "datasensitivity dataclassification datenklassifizierung schutzbedarf",
        ..TEXT
    },
    FieldSpec {
        field: Field::EncryptionAtRest,
        label: "Encryption at rest",
        help: "Whether it can encrypt stored data (MDS2 question STCF-1)",
        values: ANSWERS,
        // The form of 2013 has the same question as 17-1.
        column_names: "encryptionatrest stcf1 mds2stcf1 stcf1canthedeviceencryptdataatrest \
            171canthedeviceencryptdataatrest canthedeviceencryptdataatrest \
            stcf1encryptionatrest mds2encryptionatrest dataatrestencryption \
            dataencryptionatrest encryptsdataatrest encryptdataatrest encryptedatrest \
            atrestencryption verschluesselungruhenderdaten",
        ..TEXT
    },
    FieldSpec {
        field: Field::SecondFactor,
        label: "Second factor",
        help: "Whether it supports multi-factor authentication (MDS2 question PAUT-8)",
        option_aliases: &["mfa"],
        values: ANSWERS,
        column_names: "secondfactor paut8 mds2paut8 \
            paut8doesthedevicesupportmultifactorauthentication \
            doesthedevicesupportmultifactorauthentication paut8multifactorauthentication \
            paut8mfa mds2mfa multifactorauthentication twofactorauthentication mfasupport \
            mfasupported supportsmfa mfa 2fa zweifaktorauthentifizierung \
            multifaktorauthentifizierung",
        ..TEXT
    },
    FieldSpec {
        field: Field::PasswordMaxAge,
        label: "Maximum password age",
        help: "How old its stored passwords may become, 1y if empty; for example",
        values: &["90d", "1y", "never"],
        column_names: "passwordmaxage",
        ..TEXT
    },
    FieldSpec {
        field: Field::Scanning,
        label: "Scanning",
        help: "Whether a vulnerability scanner may scan it; if empty, unless it is critical",
        values: &[SCANNING_NEVER, SCANNING_ALLOWED],
        column_names: "scanning",
        ..TEXT
    },
];

pub(crate) const SCANNING_NEVER: &str = "never";
pub(crate) const SCANNING_ALLOWED: &str = "allowed";

const ANSWERS: &[&str] = &["yes", "no", "n/a", "see-notes"];

/// What a row has unless it says otherwise.
const TEXT: FieldSpec = FieldSpec {
    field: Field::Vendor,
    label: "",
    help: "",
    option_aliases: &[],
    values: &[],
    bytes_max: FIELD_BYTES_MAX,
    column_names: "",
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_field_has_one_complete_row() {
        for (position, field) in Field::ALL.into_iter().enumerate() {
            assert_eq!(field as usize, position, "a variant has no row");
            let row = field.spec();
            assert!(!row.label.is_empty() && !row.help.is_empty(), "{field:?}");
            assert_eq!(serde_json::to_value(field).unwrap(), field.as_str());
        }
    }
}
