//! Counts the patients in the archived messages of devices, and searches for one of them.
//!
//! Identifiers leave this module only through [`Patients::csv`]. No type that holds one has `Debug`
//! or `Serialize`.

mod extract;
mod prefilter;
mod register;
mod scan;
mod search;
#[cfg(test)]
mod tests;
mod unread;

use common::error::Error;
use kms_client::Client;
use serde::Serialize;

use self::extract::Message;
use self::register::Register;
pub use self::scan::Progress;
use self::scan::Scan;
pub use self::search::{Search, Searched};
pub use self::unread::{Shortfall, Unread};
use crate::coverage::Coverage;
use crate::reading::Reading;
use crate::selection::Selection;
use crate::several::Listed;

/// The result of a count.
#[derive(Default)]
pub struct Patients {
    pub count: Count,
    register: Register,
}

/// Numbers and names of devices, which anybody may see.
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
    #[serde(flatten)]
    pub shortfall: Shortfall,
}

impl Patients {
    /// Decrypts the selected objects.
    ///
    /// # Errors
    ///
    /// If the KMS or a store does not answer, or a limit is exceeded. Refusals and damage are
    /// counted instead.
    pub async fn read(
        client: &Client,
        selection: &Selection,
        reading: Reading<'_>,
        progress: Progress,
    ) -> Result<Self, Error> {
        let archives = selection.archives();
        let start_ms = selection.query().period.as_ref().map_or(0, |it| it.start);
        let coverage = Box::pin(Coverage::read(client, archives, start_ms)).await?;
        let (other, unproven) = match archives {
            [_] => (coverage.cores.saturating_sub(1), 0),
            _ => (coverage.other_cores(), coverage.unproven_cores()),
        };

        let mut patients = Self::default();
        let mut visit = |(_, object): &Listed, messages: Vec<Message>| {
            patients.add(messages, &object.device, object.time_ms())
        };
        let scan = Scan {
            selection,
            prefilter: None,
            progress,
            visit: &mut visit,
        };
        let shortfall = scan.run(reading).await?;

        patients.conclude(shortfall);
        patients.add_unread(Unread::OtherCore, other);
        patients.add_unread(Unread::UnanchoredCore, unproven);
        Ok(patients)
    }

    /// Adds what has left no trace in the archives that were read.
    pub fn add_unread(&mut self, cause: Unread, number: usize) {
        self.count.shortfall.add(cause, number as u64);
        self.count.apply_shortfall();
    }

    /// A row for each identifier of each patient. This is patient data.
    pub fn csv(&self) -> String {
        self.register.csv()
    }

    fn add(&mut self, messages: Vec<Message>, device: &str, time_ms: u64) -> Result<(), Error> {
        for message in messages {
            let lacks_identifier = message.contains(&Vec::new());
            self.count.messages += 1;
            self.count.messages_without_identifier += u64::from(lacks_identifier);
            self.register.add(message, device, time_ms)?;
        }
        Ok(())
    }

    fn conclude(&mut self, shortfall: Shortfall) {
        let count = &mut self.count;
        count.patients = Some(self.register.group(count));
        count.is_complete = count.messages_without_identifier == 0;
        count.shortfall = shortfall;
        count.apply_shortfall();
    }
}

impl Count {
    fn apply_shortfall(&mut self) {
        if !self.shortfall.unread.is_empty() {
            self.is_complete = false;
        }
        self.patients = self.patients.filter(|found| self.is_complete || *found > 0);
    }
}

/// How much of an object is held in memory. An image has its Patient ID long before its pixels.
const OBJECT_BYTES_MAX: usize = 16 * 1024 * 1024;
