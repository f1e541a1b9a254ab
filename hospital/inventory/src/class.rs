//! Which class a device has.
//!
//! Its fingerprint can change without a person: when its images name a model, when they name a
//! second one, and when Ward learns to tell more models apart. None of these takes a class away.
//! A class that is made for the wider fingerprint afterwards is not meant for the device.

use std::collections::BTreeMap;

use collector_api::fact;
use kms_client::documents::Class;

use crate::declared::Stored;
use crate::field::{MOST_CRITICAL, criticality_rank, standard_criticality};
use crate::row::{Row, Source};

/// A class that a device may have.
#[derive(Clone, Copy)]
struct Candidate<'a> {
    fingerprint: &'a str,
    stored: &'a Stored<Class>,
    /// When an image gave the device this fingerprint, or 0.
    joined_ms: u64,
}

impl Row {
    /// The criticality that it has unless one is declared; empty if that is unknown.
    #[must_use]
    pub fn class_criticality(&self) -> &str {
        let classes = self.class.iter().chain(&self.class_before_images);
        let all = classes.map(|class| standard_criticality(&class.criticality));

        all.min_by_key(|criticality| criticality_rank(criticality))
            .unwrap_or_default()
    }

    /// Whether it is life support although that is not declared, so that nodes do not know it.
    #[must_use]
    pub fn is_life_support_by_class(&self) -> bool {
        self.criticality_source == Source::Class && self.criticality == MOST_CRITICAL
    }

    /// Whether a class with this fingerprint would decide on its criticality.
    #[must_use]
    pub fn may_have_class(&self, fingerprint: &str) -> bool {
        let mut formers = self
            .observed
            .iter()
            .flat_map(|seen| &seen.former_fingerprints);
        let is_former = self.class_before_images.is_some()
            && formers.any(|former| former.fingerprint == fingerprint);

        is_former || self.fingerprint() == fingerprint || self.class_fingerprint == fingerprint
    }
}

/// Fills the class of a row that has its observations.
pub(crate) fn assign(row: &mut Row, classes: &BTreeMap<String, Stored<Class>>) {
    let candidates = candidates(row, classes);
    if let Some(first) = candidates.first() {
        // Whoever wrote the class later has seen this device among its members.
        if first.stored.written_ms < first.joined_ms {
            let before = candidates.get(1).map(|next| next.stored.value.clone());
            row.class_before_images = Some(before.unwrap_or_default());
        }
        row.class_ignores_images =
            first.joined_ms == 0 && first.stored.written_ms < first_image_ms(row);
        row.class = Some(first.stored.value.clone());
        first.fingerprint.clone_into(&mut row.class_fingerprint);
    }
    row.revisions.class = classes.get(row.fingerprint()).map_or(0, |own| own.revision);
    row.fingerprint_warning = warning(row);
    row.identity_notes = notes(row);
}

/// The one that applies comes first.
fn candidates<'a>(row: &Row, classes: &'a BTreeMap<String, Stored<Class>>) -> Vec<Candidate<'a>> {
    let candidate = |fingerprint: &str, joined_ms| {
        let (fingerprint, stored) = classes.get_key_value(fingerprint)?;
        Some(Candidate {
            fingerprint,
            stored,
            joined_ms,
        })
    };
    let formers = row
        .observed
        .iter()
        .flat_map(|seen| &seen.former_fingerprints);
    let without_images = formers.clone().find(|former| former.since_ms == 0);
    let own = candidate(
        row.fingerprint(),
        without_images.map_or(0, |former| former.until_ms),
    );
    let mut all = Vec::from_iter(own);
    for former in formers {
        let Some(found) = candidate(&former.fingerprint, former.since_ms) else {
            continue;
        };
        let had_it = former.since_ms >= row.history_start_ms
            && first_written_ms(found.stored) <= former.until_ms;
        let is_renamed = own.is_some_and(|own| own.stored.written_ms > former.until_ms);
        if former.since_ms == 0 {
            all.extend(was_member(found.stored, former.until_ms).then_some(found));
        } else if had_it && !is_renamed {
            all.insert(0, found);
        }
    }
    all
}

/// Whether a class was made while the device's wider fingerprint still was its own: before its
/// first image, or with `until_ms` 0, in an earlier version of Ward.
fn was_member(stored: &Stored<Class>, until_ms: u64) -> bool {
    if until_ms == 0 {
        !stored.value.is_exact
    } else {
        first_written_ms(stored) <= until_ms
    }
}

/// When it sent its first image that names a model, or 0.
fn first_image_ms(row: &Row) -> u64 {
    let formers = row
        .observed
        .iter()
        .flat_map(|seen| &seen.former_fingerprints);
    let changes = formers.flat_map(|former| [former.since_ms, former.until_ms]);
    changes.filter(|time_ms| *time_ms != 0).min().unwrap_or(0)
}

/// When a fingerprint got its class.
pub(crate) fn first_written_ms(stored: &Stored<Class>) -> u64 {
    stored.value.first_written_ms.unwrap_or(stored.written_ms)
}

/// Why other models may have the row's fingerprint, or empty.
fn warning(row: &Row) -> &'static str {
    let facts = row
        .observed
        .as_ref()
        .map(|seen| &seen.fingerprint_facts[..]);
    let Some([only]) = facts else {
        return "";
    };
    match &*only.name {
        fact::DICOM_IMPLEMENTATION_UID => {
            "This fingerprint names only a DICOM implementation. Other models with the same \
             toolkit get its class, criticality and advisories too."
        }
        fact::HL7_HARDWARE_PREFIX => {
            "This fingerprint names only the maker of a hardware number. Other models of that \
             maker get its class, criticality and advisories too."
        }
        _ => "",
    }
}

fn notes(row: &Row) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some(equipment) = row.equipment().filter(|found| !found.conflicts.is_empty()) {
        let names = equipment.conflicts.join(", ");
        notes.push(format!(
            "Unknown, because its images have conflicting values: {names}."
        ));
    }
    if row.class.is_some() && row.class_fingerprint != row.fingerprint() {
        notes.push(format!(
            "Its class is that of its former fingerprint {}. Check that it is this model.",
            row.class_fingerprint
        ));
    }
    if let Some(Class { name, .. }) = &row.class_before_images
        && !name.is_empty()
    {
        notes.push(format!(
            "Only its images say that it is no {name}. The criticality and advisories of that \
             class also apply until its model is named again."
        ));
    }
    notes
}
