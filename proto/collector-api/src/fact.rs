//! The names of facts, and the notation of their values.

/// The IP address that a device's connection came from.
pub const ADDRESS: &str = "address";
/// The MAC address of that IP address, if it is on a network of the edge gateway.
pub const MAC: &str = "mac";
/// The first component of MSH-3.
pub const HL7_APPLICATION: &str = "hl7.application";
/// The second component of MSH-3, unless it is a universal id.
pub const HL7_APPLICATION_DETAIL: &str = "hl7.application_detail";
/// The component of MSH-3 before `EUI-64`; 16 upper-case hex digits.
pub const HL7_EUI64: &str = "hl7.eui64";
/// The first component of MSH-4.
pub const HL7_FACILITY: &str = "hl7.facility";
/// The first component of MSH-12.
pub const HL7_VERSION: &str = "hl7.version";
/// The first component of SFT-1.
pub const HL7_SOFTWARE_VENDOR: &str = "hl7.software_vendor";
/// SFT-2.
pub const HL7_SOFTWARE_VERSION: &str = "hl7.software_version";
/// SFT-3.
pub const HL7_SOFTWARE_PRODUCT: &str = "hl7.software_product";
/// Its own AE title: the calling one of a request, the called one of an acceptance.
pub const DICOM_AE_TITLE: &str = "dicom.ae_title";
/// The AE title that it calls.
pub const DICOM_CALLED_AE_TITLE: &str = "dicom.called_ae_title";
/// The implementation class UID of its association.
pub const DICOM_IMPLEMENTATION_UID: &str = "dicom.implementation_uid";
/// The implementation version name of its association.
pub const DICOM_IMPLEMENTATION_VERSION: &str = "dicom.implementation_version";
/// Manufacturer (0008,0070) of a data set that it has stored.
pub const DICOM_MANUFACTURER: &str = "dicom.manufacturer";
/// Manufacturer's Model Name (0008,1090).
pub const DICOM_MODEL: &str = "dicom.model";
/// Device Serial Number (0018,1000).
pub const DICOM_SERIAL: &str = "dicom.serial";
/// Software Versions (0018,1020), with commas between them.
pub const DICOM_SOFTWARE_VERSIONS: &str = "dicom.software_versions";
/// The facts that describe the maker of an image, which need not be its sender.
pub const EQUIPMENT: [&str; 4] = [
    DICOM_MANUFACTURER,
    DICOM_MODEL,
    DICOM_SERIAL,
    DICOM_SOFTWARE_VERSIONS,
];
/// The first component of the sender in an ASTM header record.
pub const ASTM_SENDER: &str = "astm.sender";
/// The other components of that field, often a version and a serial number.
pub const ASTM_SENDER_DETAIL: &str = "astm.sender_detail";
/// The protocol version of an MQTT CONNECT: `3.1`, `3.1.1` or `5`.
pub const MQTT_VERSION: &str = "mqtt.version";

/// Only in fingerprints: the ASTM sender and the model that follows it.
pub const ASTM_MODEL: &str = "astm.model";
/// Only in fingerprints: the HL7 application and the model that follows it.
pub const HL7_MODEL: &str = "hl7.model";
/// Only in fingerprints: the maker's prefix of a hardware number that is a device's only name.
pub const HL7_HARDWARE_PREFIX: &str = "hl7.hardware_prefix";

/// A MAC address in any common notation as facts have it: in lower case, with colons.
#[must_use]
pub fn normal_mac(text: &str) -> Option<String> {
    let text = text.trim().to_ascii_lowercase();

    // The `arp` of macOS and Solaris leaves out leading zeros.
    let octets = Vec::from_iter(text.split(':'));
    let has_six_octets = octets.len() == 6 && octets.iter().all(|it| matches!(it.len(), 1 | 2));
    let digits: String = if has_six_octets {
        octets.iter().map(|octet| format!("{octet:0>2}")).collect()
    } else {
        text.replace([':', '-', '.', ' '], "")
    };

    let is_mac = digits.len() == 12 && digits.bytes().all(|it| it.is_ascii_hexdigit());
    is_mac.then(|| [0, 2, 4, 6, 8, 10].map(|at| &digits[at..at + 2]).join(":"))
}

/// As [`normal_mac`], if it is the address of one interface: neither a group's nor zeros.
#[must_use]
pub fn unicast_mac(text: &str) -> Option<String> {
    let mac = normal_mac(text)?;
    let is_group = u8::from_str_radix(&mac[..2], 16).ok()? & 1 == 1;
    (!is_group && mac != "00:00:00:00:00:00").then_some(mac)
}
