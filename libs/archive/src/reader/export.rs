//! Copies a part of an archive into a folder that is an archive itself: it is read in the same way,
//! with this library, the tool, or another program.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::id::{DataKeyId, FlowId, ObjectId, SegmentId};
use envelope::segment::{
    Deletion, Entry, Fragment, SegmentHeader, SideCar, SideCarKey, Summary, append, segment_name,
    side_car_name,
};

use super::Archive;
use super::deletions::DELETIONS;
use super::entries::EntryIterator;
use super::location::is_unanswered;
use super::object::{EntryPosition, Filter, UnfinishedObject};
use super::query::{Matcher, Query};
use super::side_cars::SideCars;

/// What an export copied, and what it could not read.
#[derive(Debug, Default)]
pub struct Exported {
    /// The number of objects exported.
    pub objects: u64,
    /// The total size of the exported objects in encrypted form, in bytes.
    pub bytes: u64,
    /// The wrapped data keys of all of them.
    pub keys: BTreeMap<DataKeyId, SideCarKey>,
    /// Places of the archive that could not be read, and are missing.
    pub damaged: u64,
    /// What is wrong with the first of them.
    pub damage: Option<Error>,
}

struct Export<'a> {
    archive: &'a Archive,
    matcher: Matcher,
    to: PathBuf,
    side_cars: SideCars,
    /// Objects that are copied and have not ended, with their data keys and flows.
    objects: HashMap<ObjectId, (DataKeyId, FlowId)>,
    /// Flows that are being copied and have not ended.
    flows: HashSet<FlowId>,
    segment: Option<Segment>,
    /// Segments of the copy so far, and those among them that replace deleted ones.
    written: u64,
    /// Whether segments were deleted between what was copied and what comes.
    passed_deleted: bool,
    exported: Exported,
}

/// The segment that is written, made of one of the archive.
struct Segment {
    of: u64,
    id: SegmentId,
    file: BufWriter<File>,
    keys: BTreeMap<DataKeyId, SideCarKey>,
}

impl Archive {
    /// Copies everything that `filter` selects into the new folder `to`: objects, still sealed,
    /// with their wrapped data keys, their flows, and the gaps in them. Nothing is decrypted, and
    /// no key is needed.
    ///
    /// # Errors
    ///
    /// `ALREADY_INITIALISED` when `to` exists; `STORAGE` when something cannot be read or written:
    /// the folder is then not there.
    pub fn export(&self, filter: &Filter, to: &Path) -> Result<Exported> {
        self.export_selected(&filter.clone().into(), to)
    }

    /// As [`export`](Self::export), of the objects that `query` selects. Where it selects by more
    /// than the device, the copy has only parts of flows, and so no entries of flows.
    ///
    /// # Errors
    ///
    /// As for [`export`](Self::export).
    pub fn export_selected(&self, query: &Query, to: &Path) -> Result<Exported> {
        if to.exists() {
            let message = format!("{} is there already: name a new folder", to.display());
            return Err(Error::new(Reason::AlreadyInitialised, message));
        }
        let partial = to.with_added_extension("partial");
        let mut builder = fs::DirBuilder::new();
        // It names people's devices: for its owner alone, until the owner decides otherwise.
        let made = builder.recursive(true).mode(0o700).create(&partial);
        made.map_err(|error| unwritable(&partial, error))?;
        let export = Export {
            archive: self,
            matcher: Matcher::new(query.clone()),
            to: partial.clone(),
            side_cars: SideCars::new(&self.files),
            objects: HashMap::new(),
            flows: HashSet::new(),
            segment: None,
            written: 0,
            passed_deleted: false,
            exported: Exported::default(),
        };
        let exported = export.run().and_then(|exported| {
            fs::rename(&partial, to).map_err(|error| unwritable(to, error))?;
            Ok(exported)
        });
        if exported.is_err() {
            // The caller gets the error; the rest of the copy is useless.
            drop(fs::remove_dir_all(&partial));
        }
        exported
    }
}

impl Exported {
    fn note(&mut self, damage: Error) {
        self.damaged += 1;
        self.damage.get_or_insert(damage);
    }
}

impl Export<'_> {
    fn run(mut self) -> Result<Exported> {
        let files = &self.archive.files;
        let outside = self.matcher.query().segments_outside(files)?;
        let mut walk = EntryIterator::new(files)?
            .skipping(outside, None)
            .checking_end();
        loop {
            walk.follow_objects(!self.objects.is_empty());
            let position = walk.step();
            if walk.take_passed_deleted() {
                self.pass_deleted()?;
            }
            match position {
                Ok(Some(position)) => self.entry(position, &walk.entry())?,
                Ok(None) => break,
                Err(error) if is_unanswered(&error) => return Err(error),
                // The rest is worth having all the same.
                Err(error) => self.exported.note(error),
            }
        }
        self.finish_segment()?;
        sys::file::sync_dir(&self.to).map_err(|error| unwritable(&self.to, error))?;
        Ok(self.exported)
    }

    /// What was open before deleted segments has no end, and behind them each flow has a new entry
    /// with its state.
    fn pass_deleted(&mut self) -> Result<()> {
        self.finish_segment()?;
        self.objects.clear();
        self.flows.clear();
        self.passed_deleted = self.written > 0;
        Ok(())
    }

    /// Records in the copy too that a segment was deleted here, so that the copy is checked as the
    /// archive is. Its content is not recorded.
    fn record_deleted(&mut self, next_begun_ms: u64) -> Result<()> {
        self.written += 1;
        let deletion = Deletion {
            sequence: self.written,
            deleted_ms: sys::clock::wall_ms(),
            summary: Summary {
                segment_id: SegmentId::random(),
                segment_bytes: 0,
                begun_ms: next_begun_ms,
                last_ms: next_begun_ms,
                root: [0; 32],
                devices: Vec::new(),
                open: Vec::new(),
            },
        };
        let mut record = Vec::new();
        deletion.append(&mut record);
        let path = self.to.join(DELETIONS);
        let append = || {
            let mut options = OpenOptions::new();
            let mut file = options.append(true).create(true).mode(0o600).open(&path)?;
            file.write_all(&record)?;
            sys::durable::sync(&file)
        };
        append().map_err(|error| unwritable(&path, error))
    }

    /// Copies an entry that is selected.
    fn entry(&mut self, position: EntryPosition, entry: &Entry<'_>) -> Result<()> {
        let query = self.matcher.query();
        let selected = match entry {
            Entry::Fragment(fragment) => return self.fragment(position, fragment),
            Entry::FlowOpened(flow, opened) => {
                let selected = query.selects_whole_flows_of(&opened.device);
                if selected {
                    self.flows.insert(*flow);
                }
                selected
            }
            Entry::FlowClosed(flow, _) => {
                // It is the only end of the objects that an unclean stop has cut.
                let open = self.objects.len();
                self.objects.retain(|_, (_, of)| of != flow);
                self.flows.remove(flow) || self.objects.len() < open
            }
            Entry::Gap(_, gap) => query.is_affected_by(&gap.device, gap.from_ms, gap.to_ms),
            Entry::Mark(_) => false,
        };
        if selected {
            self.write(position, entry)?;
        }
        Ok(())
    }

    fn fragment(&mut self, position: EntryPosition, fragment: &Fragment<'_>) -> Result<()> {
        if fragment.first
            && self.matcher.may_select(fragment.bytes)
            && let Some(begun) = UnfinishedObject::parse(fragment, fragment.bytes.len(), position)
            && self.matcher.selects(&begun.info)
        {
            let open = (begun.info.data_key_id, begun.info.flow);
            self.objects.insert(fragment.object, open);
            self.exported.objects += 1;
        }
        let Some((data_key, _)) = self.objects.get(&fragment.object).copied() else {
            return Ok(());
        };
        self.exported.bytes += fragment.bytes.len() as u64;
        self.write(position, &Entry::Fragment(*fragment))?;
        if fragment.trailer.is_some() {
            self.objects.remove(&fragment.object);
        }
        // An object over several segments has its data key in the side-car of each.
        let keys = self.segment.as_mut().map(|segment| &mut segment.keys);
        if let Some(keys) = keys.filter(|keys| !keys.contains_key(&data_key)) {
            match self.side_cars.find(position.sequence, &data_key) {
                Ok(key) => keys.extend(key.map(|key| (data_key, key.clone()))),
                Err(error) => self.exported.note(error),
            }
        }
        Ok(())
    }

    fn write(&mut self, position: EntryPosition, entry: &Entry<'_>) -> Result<()> {
        if self
            .segment
            .as_ref()
            .is_none_or(|segment| segment.of != position.sequence)
        {
            self.finish_segment()?;
            let of = self.archive.files.open_segment(position.sequence)?;
            let created_ms = of.header().created_ms;
            if std::mem::take(&mut self.passed_deleted) {
                self.record_deleted(created_ms)?;
            }
            self.written += 1;
            self.segment = Some(self.begin_segment(position.sequence, created_ms)?);
        }
        let Some(segment) = &mut self.segment else {
            return Ok(());
        };
        let mut bytes = Vec::new();
        append(&mut bytes, entry);
        let path = self.to.join(segment_name(self.written));
        let written = segment.file.write_all(&bytes);
        written.map_err(|error| unwritable(&path, error))
    }

    fn begin_segment(&self, of: u64, created_ms: u64) -> Result<Segment> {
        let path = self.to.join(segment_name(self.written));
        let id = SegmentId::random();
        let header = SegmentHeader {
            segment_id: id,
            created_ms,
        };
        let begin = || {
            let mut options = OpenOptions::new();
            let file = options
                .write(true)
                .create_new(true)
                .mode(0o600)
                .open(&path)?;
            let mut file = BufWriter::new(file);
            file.write_all(&header.encode())?;
            Ok(file)
        };
        Ok(Segment {
            of,
            id,
            file: begin().map_err(|error| unwritable(&path, error))?,
            keys: BTreeMap::new(),
        })
    }

    fn finish_segment(&mut self) -> Result<()> {
        let Some(segment) = self.segment.take() else {
            return Ok(());
        };
        let path = self.to.join(side_car_name(self.written));
        let side_car = SideCar {
            segment_id: segment.id,
            keys: segment.keys.values().cloned().collect(),
        };
        self.exported.keys.extend(segment.keys);
        let finish = || {
            let file = segment
                .file
                .into_inner()
                .map_err(io::IntoInnerError::into_error)?;
            sys::durable::sync(&file)?;
            sys::file::write_atomic(&path, &side_car.encode(), 0o600)
        };
        finish().map_err(|error| unwritable(&path, error))
    }
}

fn unwritable(path: &Path, error: io::Error) -> Error {
    if sys::file::is_full(&error) {
        let message = "no space for the export: free some space, or name a folder on another disk";
        return Error::new(Reason::StorageFull, message).with_source(error);
    }
    let message = format!(
        "cannot write {}: {error}; check owner, mode and disk",
        path.display()
    );
    Error::new(Reason::Storage, message).with_source(error)
}
