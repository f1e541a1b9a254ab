//! Opens all objects during the check of the structure, so that each byte is read once however
//! their fragments interleave. It only confirms: an object that does not open here is read again by
//! itself, which finds the reason.

use std::collections::HashMap;

use common::error::Result;
use envelope::id::{DataKeyId, FlowId, ObjectId};
use envelope::object::Opener;
use envelope::secret::SecretVec;
use envelope::segment::{Entry, Item, RunOpener};

use super::Archive;
use super::fragments::start;
use super::key_cache::DataKey;
use super::object::{EntryPosition, ObjectInfo};
use super::runs::{SlotMap, TimeFormatter};
use super::verify_structure::{StructureCheck, StructureReport};

/// One pass over the entries of an archive.
pub(super) struct Pass {
    structure: StructureCheck,
    reached: Option<EntryPosition>,
    objects: FragmentedObjects,
    /// The runs of the segment whose keys fit.
    runs: SlotMap<RunOpener>,
    times: TimeFormatter,
    /// Empty between calls.
    plaintext: SecretVec,
}

/// What a step has done.
pub(super) enum Progress {
    Continued,
    /// An object or a run begins. Unless [`Pass::begin`] follows, it is not opened.
    NeedsKey,
    OpenedRecord {
        bytes: u64,
    },
    UnopenedRecord(Box<ObjectInfo>),
    Ended,
}

#[derive(Default)]
struct FragmentedObjects {
    /// Objects whose fragments have opened so far.
    open: HashMap<ObjectId, (Beginning, Opener)>,
    /// Objects that have opened in full, with their lengths, until they are taken.
    opened: HashMap<ObjectId, (Beginning, u64)>,
}

/// What a reader opens a listed object by. The list has it from the index, the pass from the
/// segment.
#[derive(PartialEq, Eq)]
struct Beginning {
    position: EntryPosition,
    flow: FlowId,
    data_key_id: DataKeyId,
}

impl Beginning {
    fn of(info: &ObjectInfo) -> Self {
        Self {
            position: info.position,
            flow: info.flow,
            data_key_id: info.data_key_id,
        }
    }
}

impl Pass {
    pub(super) fn new(archive: &Archive) -> Result<Self> {
        Ok(Self {
            structure: StructureCheck::new(archive)?,
            reached: None,
            objects: FragmentedObjects::default(),
            runs: SlotMap::default(),
            times: TimeFormatter::default(),
            plaintext: SecretVec::new(),
        })
    }

    /// Whether further steps would not open `object`.
    pub(super) fn has_passed(&self, object: &ObjectInfo) -> bool {
        self.reached >= Some(object.position) && !self.objects.is_open(object)
    }

    /// Checks the next entry, and opens it if its key is known.
    pub(super) fn step(&mut self) -> Result<Progress> {
        let Some(position) = self.structure.step()? else {
            return Ok(Progress::Ended);
        };
        self.reached = Some(position);

        let begins_object = self.begun().is_some_and(|it| !self.objects.is_open(it));
        let progress = match self.structure.item() {
            Item::Entry(_) if begins_object => Progress::NeedsKey,
            Item::Entry(entry) => {
                self.objects.update(&entry, &mut self.plaintext);
                self.objects.end(&entry, &mut self.plaintext);
                Progress::Continued
            }
            Item::Run(header) => {
                self.runs.set(header.slot, None);
                Progress::NeedsKey
            }
            Item::Record(record) => {
                let opener = self.runs.get(record.slot);
                if opener.is_some_and(|it| it.open(&record, &mut self.plaintext).is_ok()) {
                    let bytes = record.plaintext_bytes as u64;
                    Progress::OpenedRecord { bytes }
                } else {
                    let run = self.structure.run(record.slot);
                    let info = run.describe(&record, position, &mut self.times);
                    Progress::UnopenedRecord(Box::new(info))
                }
            }
        };

        self.plaintext.clear();
        Ok(progress)
    }

    /// The object or run that begins with the last entry.
    pub(super) fn begun(&self) -> Option<&ObjectInfo> {
        self.structure.begun()
    }

    /// Opens the first fragment or the run for which the last step needs a key.
    pub(super) fn begin(&mut self, key: DataKey<'_>) {
        match self.structure.item() {
            Item::Entry(entry) => {
                if let Some(info) = self.structure.begun()
                    && let Entry::Fragment(fragment) = &entry
                    && let Ok(opener) = start(key, fragment.bytes, &mut self.plaintext)
                {
                    let begun = (Beginning::of(info), opener);
                    self.objects.open.insert(fragment.object, begun);
                }
                self.objects.end(&entry, &mut self.plaintext);
                self.plaintext.clear();
            }
            Item::Run(header) => {
                let opener = RunOpener::new(key.secret, key.context, &header);
                self.runs.set(header.slot, opener.ok());
            }
            Item::Record(_) => {}
        }
    }

    /// The length of an object that has opened in full, and begins as it is listed.
    pub(super) fn take_opened(&mut self, object: &ObjectInfo) -> Option<u64> {
        let (beginning, bytes) = self.objects.opened.remove(&object.object_id)?;
        (beginning == Beginning::of(object)).then_some(bytes)
    }

    /// Checks the structure of the remaining entries.
    pub(super) fn finish(self) -> Result<StructureReport> {
        self.structure.finish()
    }
}

impl FragmentedObjects {
    fn is_open(&self, object: &ObjectInfo) -> bool {
        self.open.contains_key(&object.object_id)
    }

    /// Applies an entry that begins no object to those that are open.
    fn update(&mut self, entry: &Entry<'_>, plaintext: &mut SecretVec) {
        match entry {
            Entry::Fragment(fragment) => {
                if let Some((_, opener)) = self.open.get_mut(&fragment.object)
                    && opener.update(fragment.bytes, plaintext).is_err()
                {
                    self.open.remove(&fragment.object);
                }
            }
            Entry::FlowClosed(flow, _) => self.open.retain(|_, (it, _)| it.flow != *flow),
            Entry::FlowOpened(..) | Entry::Gap(..) | Entry::Mark(_) => {}
        }
    }

    /// Ends the object whose last fragment the entry is.
    fn end(&mut self, entry: &Entry<'_>, plaintext: &mut SecretVec) {
        if let Entry::Fragment(fragment) = entry
            && let Some(trailer) = fragment.trailer
            && let Some((beginning, opener)) = self.open.remove(&fragment.object)
            && let Ok(bytes) = opener.finish(plaintext)
            && bytes == trailer.plaintext_bytes
            && self.opened.len() < OPENED_MAX
        {
            self.opened.insert(fragment.object, (beginning, bytes));
        }
    }
}

/// Most objects that wait to be taken behind one that ends late. Further ones are read again.
const OPENED_MAX: usize = 100_000;
