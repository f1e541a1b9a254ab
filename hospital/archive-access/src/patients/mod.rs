//! Counts the patients in the archived messages of devices, and what could not be read.
//!
//! Identifiers leave this module only through [`Patients::csv`]. No type that holds one has `Debug`
//! or `Serialize`.

mod extract;
mod register;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;

use archive::reader::{Archive, ObjectInfo, Query};
use common::error::Error;
use common::reason::Reason;
use envelope::id::DataKeyId;
use kms_client::Client;
use serde::Serialize;

use self::register::Register;
use crate::coverage::Coverage;
use crate::reading::{Decryptor, Reading};
use crate::selection::{Selection, is_damage, time_ms};

/// The result of a count.
#[derive(Default)]
pub struct Patients {
    pub count: Count,
    /// Why the first object or part of the archive could not be opened.
    pub first_error: Option<Error>,
    register: Register,
}

/// Only numbers, which anybody may see.
#[derive(Debug, Default, Serialize)]
pub struct Count {
    /// `None` where none was found and the count is incomplete.
    pub patients: Option<u64>,
    /// Whether all was read, and each message about a patient has an identifier.
    pub is_complete: bool,
    pub messages: u64,
    /// Those that are about a patient and have no identifier; acknowledgements are about nobody.
    pub messages_without_identifier: u64,
    /// Numbers without an authority that were taken for the same number of its only authority.
    pub numbers_matched_without_authority: u64,
    /// Patients who share a number with another one, and so may be counted twice.
    pub patients_sharing_a_number: u64,
    pub unread: BTreeMap<Unread, u64>,
}

/// Why something was not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Unread {
    Denied,
    KeyUnusable,
    Damaged,
    Incomplete,
    OtherProtocol,
    Gap,
    Expired,
    BeforeArchive,
    UnknownDevice,
    OtherCore,
    Plaintext,
    Archive,
    UnanchoredCore,
}

impl Unread {
    /// What is counted, for people.
    pub fn description(self) -> &'static str {
        match self {
            Self::Denied => "objects that you may not read",
            Self::KeyUnusable => "objects whose key is destroyed, disabled or lost",
            Self::Damaged => "damaged parts of the archive",
            Self::Incomplete => "objects that are truncated, malformed or too large",
            Self::OtherProtocol => "objects of other protocols than HL7, DICOM and ASTM",
            Self::Gap => "gaps in the archive",
            Self::Expired => "periods that reach into expired and deleted segments",
            Self::BeforeArchive => "periods that begin before the archive",
            Self::UnknownDevice => "devices without any object in this archive",
            Self::OtherCore => "other core gateways, which may have their own archive",
            Self::Plaintext => "devices that sent plain text then, or up to a day before",
            Self::Archive => "archives that could not be opened",
            Self::UnanchoredCore => {
                "archives of core gateways that have no anchor yet, or none that you may read, so \
                 that Ward cannot tell if you named them"
            }
        }
    }
}

impl Patients {
    /// Decrypts what `devices` sent and received in `period`, which begins at 0 if it has no start.
    ///
    /// # Errors
    ///
    /// If the KMS or a store does not answer, or a limit is exceeded. Refusals and damage are
    /// counted instead.
    pub async fn read(
        archives: &[Archive],
        client: &Client,
        reading: Reading<'_>,
        devices: &BTreeSet<String>,
        period: Range<u64>,
    ) -> Result<Self, Error> {
        let mut patients = Self::default();
        let coverage = Box::pin(Coverage::read(client, archives, period.start)).await?;
        let (other, unproven) = match archives {
            [_] => (coverage.cores.saturating_sub(1), 0),
            _ => (coverage.other_cores(), coverage.unproven_cores()),
        };
        patients.add_unread(Unread::OtherCore, other);
        patients.add_unread(Unread::UnanchoredCore, unproven);
        patients.check_coverage(archives, devices, &period)?;
        let mut query = Query::default();
        query.device = devices.first().filter(|_| devices.len() == 1).cloned();
        query.period = Some(period);
        let selection = Selection::of_devices(archives, &query, |id| devices.contains(id))?;
        patients.add_unread(Unread::Gap, selection.gaps.len());
        for error in selection.damage {
            patients.add_error(error)?;
        }
        let mut objects = selection.objects;
        let selected = objects.len();
        objects.retain(|object| extract::reader_of(&object.protocol).is_some());
        patients.add_unread(Unread::OtherProtocol, selected - objects.len());
        // The objects of one data key follow each other.
        objects.sort_by(|one, other| one.device.cmp(&other.device));
        let reading = reading.of(&objects);
        let mut decryptor = Decryptor::of_several(archives, &selection.origins, &reading);
        patients.read_objects(&mut decryptor, &objects).await?;
        let count = &mut patients.count;
        let found = patients.register.group(count);
        count.is_complete = count.unread.is_empty() && count.messages_without_identifier == 0;
        count.patients = (count.is_complete || found > 0).then_some(found);
        Ok(patients)
    }

    /// So many of the devices may have sent past the tunnel, which leaves no trace in an archive.
    pub fn add_plaintext(&mut self, devices: usize) {
        self.add_omission(Unread::Plaintext, devices);
    }

    /// So many of the named archives were left out.
    pub fn add_unopened(&mut self, archives: usize) {
        self.add_omission(Unread::Archive, archives);
    }

    fn add_omission(&mut self, cause: Unread, number: usize) {
        self.add_unread(cause, number);
        let count = &mut self.count;
        count.is_complete &= number == 0;
        count.patients = count
            .patients
            .filter(|found| count.is_complete || *found > 0);
    }

    /// A row for each identifier of each patient. This is patient data.
    pub fn csv(&self) -> String {
        self.register.csv()
    }

    fn check_coverage(
        &mut self,
        archives: &[Archive],
        devices: &BTreeSet<String>,
        period: &Range<u64>,
    ) -> Result<(), Error> {
        let mut unknown = devices.clone();
        for archive in archives {
            let stats = match archive.stats() {
                Ok(stats) => stats,
                Err(error) => return self.add_error(error).map(drop),
            };
            unknown.retain(|device| !stats.devices.contains_key(device));
            if stats.deleted.to_ms.is_some_and(|ms| period.start <= ms) {
                self.add_unread(Unread::Expired, 1);
            } else if period.start > 0 && stats.held.from_ms.is_none_or(|ms| period.start < ms) {
                self.add_unread(Unread::BeforeArchive, 1);
            }
        }
        self.add_unread(Unread::UnknownDevice, unknown.len());
        Ok(())
    }

    async fn read_objects(
        &mut self,
        decryptor: &mut Decryptor<'_>,
        objects: &[ObjectInfo],
    ) -> Result<(), Error> {
        // Each refusal is an audit record, so a data key is requested once.
        let mut refused = HashMap::<DataKeyId, Unread>::new();
        for object in objects {
            if let Some(cause) = refused.get(&object.data_key_id) {
                self.add_unread(*cause, 1);
                continue;
            }
            let (bytes, opened) = decryptor.decrypt_beginning(object, OBJECT_BYTES_MAX).await;
            let is_clipped = object.bytes > bytes.len() as u64;
            let content = extract::reader_of(&object.protocol).map(|read| read(&bytes, is_clipped));
            let content = content.unwrap_or_default();
            match opened {
                Ok(opened) if opened.complete && content.is_whole => {}
                Err(error) if !(object.truncated && is_damage(&error)) => {
                    let cause = self.add_error(error)?;
                    refused
                        .extend((cause != Unread::Damaged).then_some((object.data_key_id, cause)));
                }
                Ok(_) | Err(_) => self.add_unread(Unread::Incomplete, 1),
            }
            for message in content.messages {
                self.count.messages += 1;
                self.count.messages_without_identifier += u64::from(message.contains(&Vec::new()));
                self.register
                    .add(message, &object.device, time_ms(object))?;
            }
        }
        Ok(())
    }

    /// Counts an error that concerns a part of the archive, and returns any other.
    fn add_error(&mut self, error: Error) -> Result<Unread, Error> {
        let cause = if [Reason::Denied, Reason::ApprovalRequired].contains(&error.reason()) {
            Unread::Denied
        } else if UNUSABLE_KEY.contains(&error.reason()) {
            Unread::KeyUnusable
        } else if is_damage(&error) {
            Unread::Damaged
        } else {
            return Err(error);
        };
        self.add_unread(cause, 1);
        self.first_error.get_or_insert(error);
        Ok(cause)
    }

    fn add_unread(&mut self, cause: Unread, count: usize) {
        if count > 0 {
            *self.count.unread.entry(cause).or_default() += count as u64;
        }
    }
}

const UNUSABLE_KEY: [Reason; 4] = [
    Reason::KeyNotFound,
    Reason::KeyDisabled,
    Reason::VersionDisabled,
    Reason::VersionTooOld,
];

/// How much of an object is held in memory. An image has its Patient ID long before its pixels.
const OBJECT_BYTES_MAX: usize = 16 * 1024 * 1024;
