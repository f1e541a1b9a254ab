//! What a count or a search of patients could not read, and why.

use std::collections::{BTreeMap, BTreeSet};

use archive::reader::Archive;
use common::error::Error;
use common::reason::Reason;
use common::text::{first_of, grouped};
use serde::Serialize;
use sys::terminal::visible_value;

use crate::selection::absent::{Damage, WithoutPayloads};
use crate::selection::expired::Expired;
use crate::selection::{Selection, is_damage};

/// Everything in which there may be further patients.
#[derive(Debug, Default, Serialize)]
pub struct Shortfall {
    pub unread: BTreeMap<Unread, u64>,
    pub without_payloads: WithoutPayloads,
    /// Why the first object or part of the archive could not be opened.
    #[serde(skip)]
    pub first_error: Option<Error>,
    /// The devices whose key is destroyed, disabled or lost.
    #[serde(skip)]
    without_key: BTreeSet<String>,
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
    NoPayloads,
    Store,
    PastWard,
    Collector,
}

impl Unread {
    /// What is counted, for people.
    fn description(self) -> &'static str {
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
            Self::PastWard => "devices that had connections past Ward then",
            Self::Collector => "devices of which the collector cannot say what went past Ward",
            Self::NoPayloads => "devices that archive no payloads",
            Self::Store => "archives in a store, which may lack the newest segments",
            Self::UnanchoredCore => {
                "archives of core gateways that have no anchor yet, or none that you may read, so \
                 that Ward cannot tell if you named them"
            }
        }
    }
}

impl Shortfall {
    pub fn add(&mut self, cause: Unread, count: u64) {
        if count > 0 {
            *self.unread.entry(cause).or_default() += count;
        }
    }

    /// One for each cause.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.unread.iter().map(|(cause, count)| {
            let is_uncertain =
                [Unread::UnanchoredCore, Unread::Store, Unread::Collector].contains(cause);
            let perhaps = if is_uncertain { "perhaps " } else { "" };
            format!(
                "{perhaps}not read: {}: {}",
                cause.description(),
                grouped(*count)
            )
        })
    }

    /// Names the keys that cannot be used, and how to read without them.
    pub fn key_advice(&self) -> Option<String> {
        let keys = Vec::from_iter(self.without_key.iter().map(|id| format!("device/{id}")));
        (!keys.is_empty()).then(|| {
            format!(
                "the KMS refuses {}, which does not affect the objects of other keys; if that is \
                 intended, leave its objects out with --device or --from",
                visible_value(&first_of(&keys, KEYS_NAMED_MAX))
            )
        })
    }

    /// As [`Self::add_error`], for an object of this device.
    pub(super) fn add_unopened(&mut self, device: &str, error: Error) -> Result<(), Error> {
        if UNUSABLE_KEY.contains(&error.reason()) {
            self.without_key.insert(device.to_owned());
        }
        self.add_error(error)
    }

    /// Counts an error that concerns a part of the archive, and returns any other.
    fn add_error(&mut self, error: Error) -> Result<(), Error> {
        let cause = if DENIED.contains(&error.reason()) {
            Unread::Denied
        } else if UNUSABLE_KEY.contains(&error.reason()) {
            Unread::KeyUnusable
        } else if is_damage(&error) {
            Unread::Damaged
        } else {
            return Err(error);
        };
        self.add(cause, 1);
        self.first_error.get_or_insert(error);
        Ok(())
    }

    /// Adds what the archives lack of a selection, whose list has met `damage`.
    pub(super) fn add_absent(
        &mut self,
        selection: &Selection,
        mut damage: Damage,
    ) -> Result<(), Error> {
        let absent = selection.absent()?;
        self.add(Unread::Gap, absent.gaps);
        self.add(
            Unread::NoPayloads,
            absent.without_payloads.devices().count() as u64,
        );
        self.without_payloads = absent.without_payloads;
        self.add(Unread::Store, only_in_store(selection.archives()));

        damage.merge(absent.damage);
        self.add(Unread::Damaged, damage.count);
        if let Some(first) = damage.errors.into_iter().next() {
            self.first_error.get_or_insert(first);
        }
        self.add_uncovered(selection)
            .or_else(|error| self.add_error(error))
    }

    /// Adds the devices and the times of which the archives have nothing.
    fn add_uncovered(&mut self, selection: &Selection) -> Result<(), Error> {
        let start_ms = selection.query().period.as_ref().map_or(0, |it| it.start);
        let mut unknown = selection.named_devices();

        for archive in selection.archives() {
            let stats = archive.stats()?;
            unknown.retain(|device| !stats.devices.contains_key(device));

            let expired = Expired::read(std::slice::from_ref(archive), selection.query())?;
            let has_expired = expired.devices().any(|it| selection.has_device(it));
            let mut beginnings = stats.held.from_ms.into_iter().chain(stats.deleted.from_ms);
            if has_expired {
                self.add(Unread::Expired, 1);
            } else if start_ms > 0 && beginnings.all(|begun_ms| start_ms < begun_ms) {
                self.add(Unread::BeforeArchive, 1);
            }
        }
        self.add(Unread::UnknownDevice, unknown.len() as u64);
        Ok(())
    }
}

/// How many archives are read in a store, and not in their folder too.
fn only_in_store(archives: &[Archive]) -> u64 {
    let id = |archive: &Archive| archive.id().ok().flatten();
    let folders = archives.iter().filter(|it| !it.is_in_store());
    let in_folder: Vec<_> = folders.filter_map(id).collect();

    let stores = archives.iter().filter(|it| it.is_in_store()).map(id);
    let alone = stores.filter(|id| id.is_none_or(|it| !in_folder.contains(&it)));
    alone.count() as u64
}

const DENIED: [Reason; 3] = [
    Reason::Denied,
    Reason::ApprovalRequired,
    Reason::DeviceRevoked,
];

const UNUSABLE_KEY: [Reason; 4] = [
    Reason::KeyNotFound,
    Reason::KeyDisabled,
    Reason::VersionDisabled,
    Reason::VersionTooOld,
];

const KEYS_NAMED_MAX: usize = 5;
