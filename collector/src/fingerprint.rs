//! The fingerprint of a device: the names that all devices of its model state.
//!
//! Versions are left out, so that a device stays in its class after a software update.

use collector_api::fact;
use collector_api::v1::Fact;
use ring::digest::{Context, SHA256};

use crate::model::Device;

/// The fingerprint, empty if there are no such names, and the names that it is made of.
pub(crate) fn of(device: &Device) -> (String, Vec<Fact>) {
    let version = device.fact(fact::DICOM_IMPLEMENTATION_VERSION);
    let stated = NAMES.into_iter().filter_map(|name| {
        let value = match (device.fact(name)?, version) {
            (uid, Some(version)) if name == fact::DICOM_IMPLEMENTATION_UID => {
                without_version(uid, version)
            }
            (value, _) => value,
        };
        Some(Fact {
            name: name.to_owned(),
            value: value.to_owned(),
        })
    });
    let facts: Vec<Fact> = stated.collect();
    if facts.is_empty() {
        return (String::new(), facts);
    }
    // Documents are named by the result, so this encoding never changes. Values have no NUL.
    let mut hash = Context::new(&SHA256);
    for part in facts.iter().flat_map(|fact| [&fact.name, &fact.value]) {
        hash.update(part.as_bytes());
        hash.update(&[0]);
    }
    (hex::encode(&hash.finish().as_ref()[..BYTES]), facts)
}

/// Whether facts of this name are part of fingerprints.
pub(crate) fn includes(name: &str) -> bool {
    NAMES.contains(&name)
}

/// Toolkits append their version to the UID: `….3.6.7` with the version name `OFFIS_DCMTK_367`.
/// Removes two or more last components that are the digits at the end of the version name.
fn without_version<'a>(uid: &'a str, version: &str) -> &'a str {
    let name = version.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.');
    let digits = version[name.len()..].replace('.', "");
    let mut dots = uid.rmatch_indices('.').map(|(at, _)| at).skip(1);
    let found = dots.find(|at| uid[*at..].replace('.', "") == digits);
    found.map_or(uid, |at| &uid[..at])
}

const NAMES: [&str; 5] = [
    fact::HL7_APPLICATION,
    fact::HL7_SOFTWARE_VENDOR,
    fact::HL7_SOFTWARE_PRODUCT,
    fact::DICOM_IMPLEMENTATION_UID,
    fact::ASTM_SENDER,
];

/// Short enough to be typed. A device can state any names, so collisions need no defence.
const BYTES: usize = 6;
