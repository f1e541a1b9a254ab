//! What other programs call the columns of a device list.

use crate::export::DERIVED_COLUMNS;
use crate::field::Field;

/// Whether a cell looks like the name of a column of a device list.
#[must_use]
pub fn is_known_column(cell: &str) -> bool {
    let name = normal(cell);
    let all = NAMES.iter().map(|(_, names)| *names);
    let mut all = all.chain([DEVICE, SUBLOCATION, PHONE, OTHER]);
    all.any(|names| rank(names, &name).is_some())
}

/// Whether a column is one that Ward's own export has and an import ignores.
pub(super) fn is_derived(column: &str) -> bool {
    DERIVED_COLUMNS.contains(&column)
}

/// A name in lower case, without blanks, punctuation and umlauts. `#` is kept as `no`.
pub(super) fn normal(name: &str) -> String {
    let mut normal = String::new();
    for letter in name.to_lowercase().chars() {
        match letter {
            'ä' => normal.push_str("ae"),
            'ö' => normal.push_str("oe"),
            'ü' => normal.push_str("ue"),
            'ß' => normal.push_str("ss"),
            '#' => normal.push_str("no"),
            _ if letter.is_alphanumeric() => normal.push(letter),
            _ => {}
        }
    }
    normal
}

/// The position of a normal name among `names`. There `#` stands for any word for a number.
pub(super) fn rank(names: &str, name: &str) -> Option<usize> {
    const NUMBER: [&str; 7] = ["number", "no", "nr", "num", "nummer", "id", "code"];
    names
        .split(' ')
        .position(|known| match known.strip_suffix('#') {
            Some(stem) => name
                .strip_prefix(stem)
                .is_some_and(|it| NUMBER.contains(&it)),
            None => known == name,
        })
}

/// The names of each field, the best first.
pub(super) const NAMES: [(Field, &str); 12] = [
    (
        Field::Vendor,
        "vendor manufacturer hersteller make mfr mfg oem manufacturername herstellername brand \
         fabrikat maker vendorname",
    ),
    (
        Field::Model,
        "model modell devicetype modelname model# geraetetyp typmodell modelltyp typ type \
         typbezeichnung modellbezeichnung product productname produkt",
    ),
    (
        Field::Serial,
        "serial serial# serien# sn snr ser# fabrik# fabrikations# herstellerserien#",
    ),
    (
        Field::SoftwareVersion,
        "softwareversion swversion firmwareversion softwarestand swstand firmware software \
         fwversion softwarerevision swrev firmwarestand version",
    ),
    (
        Field::Mac,
        "mac macaddress macadresse macaddr primarymac primarymacaddress hardwareaddress \
         physicaladdress ethernetaddress",
    ),
    (
        Field::Location,
        "location standort currentlocation locationname aufstellort aufstellungsort einsatzort \
         station ward ort place area bereich",
    ),
    (
        Field::Owner,
        "owner department abteilung dept owningdepartment ownerdepartment fachabteilung betreiber \
         eigentuemer tenant costcenter costcentre kostenstelle",
    ),
    (
        Field::Criticality,
        "criticality kritikalitaet criticalitylevel risklevel riskcategory risk risiko",
    ),
    (
        Field::DataSensitivity,
        "datasensitivity dataclassification datenklassifizierung schutzbedarf",
    ),
    (
        Field::Contact,
        "contact clinicalcontact ansprechpartner ansprechperson kontakt contactname contactperson \
         geraeteverantwortlicher geraetebeauftragter verantwortlicher verantwortlich responsible \
         custodian",
    ),
    (
        Field::AssetNumber,
        "asset# assettag assettag# inventar# inv# inventory# control# equipment# equip# geraete# \
         anlagen# tag# ce# biomed# ecn ident# mt# tag asset barcode",
    ),
    (
        Field::Kind,
        "kind devicekind geraeteart devicecategory equipmentcategory equipmenttype assettype \
         geraetekategorie geraetegruppe category kategorie modality",
    ),
];

/// The id of a device.
pub(super) const DEVICE: &str = "device deviceid wardid warddevice hostname";

/// Further parts of a location, in the order in which they are appended.
pub(super) const SUBLOCATION: &str = "room room# raum raum# zimmer zimmer# bed bed# bett bettplatz";

/// A further part of a contact.
pub(super) const PHONE: &str = "contactphone phone phone# telephone telefon telefon# tel durchwahl";

/// Columns that are usual, and no field.
const OTHER: &str = "id name status site role description bezeichnung comments notes bemerkung";
