//! The fingerprint of a device: the names that all devices of its model state.
//!
//! Versions and the numbers of single devices are left out. Classes are stored under fingerprints,
//! so a device also has its former ones.

mod parts;

use collector_api::fact;
use collector_api::v1::{Fact, FormerFingerprint};
use ring::digest::{Context, SHA256};

use crate::equipment;
use crate::model::Device;

pub(crate) struct Fingerprint {
    /// Empty if the device states no such names.
    pub(crate) value: String,
    /// The names that it is made of.
    pub(crate) facts: Vec<Fact>,
    /// The most specific first.
    pub(crate) former: Vec<FormerFingerprint>,
}

pub(crate) fn of(device: &Device) -> Fingerprint {
    let entry = |facts: &[Fact], since_ms, until_ms| FormerFingerprint {
        fingerprint: hash(facts),
        since_ms,
        until_ms,
    };
    let stated = stated_names(device);
    let mut facts = model_names(device, &stated);
    // Earlier versions of Ward took the names as they were stated.
    let mut former = Vec::from_iter((facts != stated).then(|| entry(&stated, 0, 0)));
    if let Some((since_ms, conflict_ms)) = equipment::make_period_ms(device) {
        let make = equipment::MAKE.map(|name| named(name, device.fact(name).unwrap_or_default()));
        let with_make = [&facts[..], &make].concat();
        if let Some(until_ms) = conflict_ms {
            former.insert(0, entry(&with_make, since_ms, until_ms));
        } else {
            former.insert(0, entry(&facts, 0, since_ms));
            facts = with_make;
        }
    }
    Fingerprint {
        value: hash(&facts),
        facts,
        former,
    }
}

/// Whether fingerprints depend on the current value of this fact.
pub(crate) fn includes(name: &str) -> bool {
    NAMES.contains(&name)
        || [fact::ASTM_SENDER_DETAIL, fact::HL7_APPLICATION_DETAIL].contains(&name)
}

fn stated_names(device: &Device) -> Vec<Fact> {
    let version = device.fact(fact::DICOM_IMPLEMENTATION_VERSION);
    let stated = NAMES.into_iter().filter_map(|name| {
        let value = match (device.fact(name)?, version) {
            (uid, Some(version)) if name == fact::DICOM_IMPLEMENTATION_UID => {
                without_version(uid, version)
            }
            (value, _) => value,
        };
        Some(named(name, value))
    });
    stated.collect()
}

/// The stated names without the number of the device, and with the model that follows a maker.
fn model_names(device: &Device, stated: &[Fact]) -> Vec<Fact> {
    let mut facts = Vec::new();
    let mut number = None;
    for Fact { name, value } in stated {
        let mut value = value.as_str();
        if name == fact::HL7_APPLICATION {
            (value, number) = parts::split_device_number(value);
        }
        facts.extend((!value.is_empty()).then(|| named(name, value)));
    }
    let model = |name, sender, detail| {
        let value = parts::with_model(device.fact(sender)?, device.fact(detail)?)?;
        Some(named(name, &value))
    };
    facts.extend(model(
        fact::ASTM_MODEL,
        fact::ASTM_SENDER,
        fact::ASTM_SENDER_DETAIL,
    ));
    if number.is_none() && device.fact(fact::HL7_SOFTWARE_PRODUCT).is_none() {
        facts.extend(model(
            fact::HL7_MODEL,
            fact::HL7_APPLICATION,
            fact::HL7_APPLICATION_DETAIL,
        ));
    }
    if facts.is_empty() {
        let prefix = number.and_then(parts::hardware_prefix);
        facts.extend(prefix.map(|prefix| named(fact::HL7_HARDWARE_PREFIX, &prefix)));
    }
    facts
}

/// Documents are named by the result, so this encoding never changes. Values have no NUL.
fn hash(facts: &[Fact]) -> String {
    if facts.is_empty() {
        return String::new();
    }
    let mut hash = Context::new(&SHA256);
    for part in facts.iter().flat_map(|fact| [&fact.name, &fact.value]) {
        hash.update(part.as_bytes());
        hash.update(&[0]);
    }
    hex::encode(&hash.finish().as_ref()[..BYTES])
}

fn named(name: &str, value: &str) -> Fact {
    Fact {
        name: name.to_owned(),
        value: value.to_owned(),
    }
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
