//! Which values of a list replace what is known of a device. Advisories are matched by vendor,
//! model and version, so a wrong one resolves a finding.

use collector_api::fact::HL7_SOFTWARE_PRODUCT;
use common::error::Error;
use spreadsheet::cell::{has_digit, quoted};
use spreadsheet::conversions;

use super::criticality::is_most_critical;
use super::mapping::Target;
use super::names::terms;
use super::record::is_placeholder;
use crate::field::{
    Field, MOST_CRITICAL, check_value, criticality_rank, is_sensitive, needs_naming,
};
use crate::row::Row;
use crate::version_change;

/// The checks that a person has turned off.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Overwrite<'a> {
    /// Takes a version that is not evidently later.
    pub version: bool,
    /// Takes any serial and criticality.
    pub identity: bool,
    /// The ids of the devices that may lose the criticality life support.
    pub lower: &'a [String],
}

impl Overwrite<'_> {
    /// For a comparison, which stores nothing.
    pub const ALL: Self = Self {
        version: true,
        identity: true,
        lower: &[],
    };

    pub(super) fn may_lower(self, device: &Row) -> bool {
        self.identity || self.lower.contains(&device.id)
    }

    /// Why the device retains its value, while the rest of the row is taken.
    pub(super) fn reason_to_retain(
        self,
        device: &Row,
        field: Field,
        after: &str,
    ) -> Option<String> {
        let before = device.declared.get(field);
        if field == Field::SoftwareVersion && conversions::is_shortened(before, after) {
            return Some(format!(
                "the version stays {before}, which a spreadsheet turns into {after}; \
                 `ward device edit` changes it"
            ));
        }

        if field == Field::OtherNames && !before.is_empty() && check_value(field, after).is_err() {
            return Some(
                "no name is added, since all would be too long; `ward device edit` removes some"
                    .to_owned(),
            );
        }

        let is_less_known = || is_sensitive(before) == Some(true) && is_sensitive(after).is_none();
        if field == Field::DataSensitivity && is_less_known() && !self.identity {
            return Some(format!(
                "the kind of data stays {before}, since Ward does not know {}; \
                 --overwrite takes it",
                quoted(after)
            ));
        }

        let rank = criticality_rank(after);
        let is_lowered_by_unknown =
            rank == criticality_rank("other") && rank > device.criticality_rank();
        (field == Field::Criticality && is_lowered_by_unknown && !self.may_lower(device)).then(
            || {
                format!(
                    "the criticality stays {}, since Ward cannot rank {}; --overwrite takes it",
                    device.criticality,
                    quoted(after)
                )
            },
        )
    }

    /// Refuses a version that does not follow from the device's.
    pub(super) fn check(self, device: &Row, field: Field, after: &str) -> Result<(), Error> {
        if field == Field::SoftwareVersion && !self.version {
            return check_version(device.declared.get(field), after).map_err(|problem| {
                Error::invalid(format!("{problem}: correct the list, or use --any-version"))
            });
        }
        Ok(())
    }
}

/// What a device would lose with the criticality `after`, if that is or may be life support.
pub(super) fn lost_life_support(
    device: &Row,
    after: &str,
    are_classes_known: bool,
) -> Option<&'static str> {
    if after == MOST_CRITICAL {
        return None;
    }
    if is_most_critical(&device.criticality) {
        return Some("stays life-support");
    }

    // A category such as `High` hides the criticality of the class, and still protects the device.
    let loses_protection = needs_naming(&device.criticality) && !needs_naming(after);
    let mut classes = device.class.iter().chain(&device.class_before_images);

    if loses_protection && classes.any(|class| is_most_critical(&class.criticality)) {
        Some("retains its criticality, since its class is life-support")
    } else if !are_classes_known && (loses_protection || device.criticality.is_empty()) {
        Some("retains its criticality, since its class could not be read and may be life-support")
    } else {
        None
    }
}

/// Whether two models are named, and neither name is a shorter form of the other.
pub(super) fn are_different_models(one: &str, other: &str) -> bool {
    !one.is_empty()
        && !other.is_empty()
        && one != other
        && !includes(one, other)
        && !includes(other, one)
}

/// A list may correct a vendor or a model, but whoever imports it must see what that means.
pub(super) fn warning(device: &Row, field: Field, after: &str) -> Option<String> {
    let known = contradicted(device, field, after)?;
    Some(format!(
        "the {} {} is unlike {}, whose advisories will no longer count for {}",
        field.as_str(),
        quoted(after),
        quoted(known),
        device.id
    ))
}

fn check_version(before: &str, after: &str) -> Result<(), Error> {
    // A column with two decimals shows 2.4 as 2.40, which is a later version.
    if conversions::is_shortened(after, before) && version_change::check(after, before).is_err() {
        return Err(Error::invalid(format!(
            "a spreadsheet may have made the version {after} of the device's {before}"
        )));
    }
    version_change::check(before, after)
}

/// The known vendor or model, unless `after` is another spelling of it, or more precise.
fn contradicted<'a>(device: &'a Row, field: Field, after: &str) -> Option<&'a str> {
    let declared = device.declared.get(field);
    let class = device.class.as_ref();
    let (known, is_alike) = if field == Field::Vendor {
        let class = class.filter(|_| declared.is_empty());
        let known = class.map_or(declared, |class| &class.vendor);
        (
            known,
            includes(after, known) || terms(after).first() == terms(known).first(),
        )
    } else if field != Field::Model {
        return None;
    } else if declared.is_empty() {
        // These names are often a family's, so any designation with a number is more precise.
        let known = class.map_or(device.fact(HL7_SOFTWARE_PRODUCT), |class| &class.name);
        (
            known,
            has_digit(after) || terms(after).iter().any(|term| includes(known, term)),
        )
    } else {
        let vendor = device.declared.get(Field::Vendor);
        (declared, includes(&format!("{vendor} {after}"), declared))
    };
    (!is_alike && !is_placeholder(Target::Field(field), known)).then_some(known)
}

/// Whether consecutive terms of a text spell the name: `MX 450` has `MX450`, and `MX4500` has not.
fn includes(text: &str, name: &str) -> bool {
    let all = terms(text);
    let name = terms(name).concat();
    (1..=all.len()).any(|length| all.windows(length).any(|run| run.concat() == name))
}
