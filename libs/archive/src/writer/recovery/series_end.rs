//! Reads how one series ends: its last mark, and its open flows with their objects.

use std::collections::{HashMap, HashSet};
use std::fs::{self, OpenOptions};
use std::io;
use std::io::ErrorKind::{InvalidData, UnexpectedEof};
use std::path::Path;

use envelope::context::{EncryptionContext, reserved};
use envelope::id::{FlowId, ObjectId};
use envelope::limits::CHUNK_BYTES;
use envelope::object::{Prologue, SALT_AND_COMMITMENT_BYTES, SEALED_CHUNK_BYTES};
use envelope::segment::{
    Entry, FlowOpened, Fragment, Item, RunRecord, SegmentFormat, Series, segment_name,
    side_car_name,
};

use crate::reader::{Index, ItemReader, Step, read_side_car};
use crate::tap::Direction;
use crate::writer::origin::{index, name_of};
use crate::writer::retention::RetentionRules;

#[derive(Debug, Default)]
pub(super) struct SeriesEnd {
    /// The number of the last segment.
    pub(super) sequence: u64,
    pub(super) has_format_2: bool,
    pub(super) created_ms: u64,
    /// The latest mark in that segment.
    pub(super) marked_ms: Option<u64>,
    /// Whether it has open flows or a torn tail. A clean stop leaves neither.
    pub(super) is_interrupted: bool,
    pub(super) lost: HashMap<FlowId, InterruptedFlow>,
    objects: HashMap<ObjectId, PartialObject>,
    /// The direction of each run, by its slot.
    sides: HashMap<u16, usize>,
    /// Whether a flow archived no payloads, where that is known.
    omitted: HashMap<FlowId, bool>,
}

/// A flow that was not closed.
#[derive(Debug)]
pub(super) struct InterruptedFlow {
    pub(super) device: String,
    /// Up to where each direction is in objects that ended and in gaps.
    pub(super) covered: [u64; 2],
}

/// An object that has not ended.
#[derive(Debug)]
struct PartialObject {
    flow: FlowId,
    side: usize,
    /// Sealed bytes that were seen.
    sealed_bytes: u64,
    /// Whether its first fragment was among them.
    begun: bool,
    /// Its newest fragment, once that was seen.
    newest: Option<LastFragment>,
}

/// The newest fragment of an object that has not ended. Behind it up to a chunk of the object was
/// in memory alone, and some of that may be as old as the fragment.
#[derive(Clone, Copy, Debug)]
struct LastFragment {
    /// The last mark before it; none where that is in an earlier segment.
    marked_ms: Option<u64>,
}

impl SeriesEnd {
    /// Reads the last segment of a series, cuts off its torn tail, and makes the rest durable.
    pub(super) fn recover(
        dir: &Path,
        sequence: u64,
        is_unclean: bool,
        rules: &RetentionRules,
    ) -> io::Result<Self> {
        let mut end = Self {
            sequence,
            ..Self::default()
        };
        let path = dir.join(segment_name(sequence));
        let whole_bytes = match end.read(&path) {
            Ok(whole_bytes) => whole_bytes,
            // What this version cannot read is left as it is.
            Err(error) if matches!(error.kind(), InvalidData | UnexpectedEof) => {
                tracing::error!(path = %path.display(), %error, "the last segment cannot be read");
                return Ok(end);
            }
            Err(error) => return Err(error),
        };
        end.is_interrupted = !end.lost.is_empty() || fs::metadata(&path)?.len() > whole_bytes;

        // A segment gets its index only after its last sync has succeeded.
        let was_closed = matches!(Index::open(dir, sequence), Ok(Some(_)));
        let may_be_unsynced = (is_unclean || end.is_interrupted) && !was_closed;
        make_durable(&path, whole_bytes, may_be_unsynced)?;

        end.read_earlier(dir)?;
        end.find_omitted(dir, rules);
        Ok(end)
    }

    pub(super) fn omits_payloads(&self, flow: FlowId) -> bool {
        self.omitted.get(&flow) == Some(&true)
    }

    /// For each open object of a flow, the last mark before its newest fragment, if there is one.
    pub(super) fn object_marks(&self, flow: FlowId) -> impl Iterator<Item = Option<u64>> + '_ {
        let open = self.objects.values().filter(move |part| part.flow == flow);
        open.map(|part| part.newest?.marked_ms)
    }

    /// How far a direction can be read: whole chunks of an object without end can.
    pub(super) fn readable(&self, flow: FlowId, side: usize, covered: u64) -> u64 {
        let open = self
            .objects
            .values()
            .find(|part| part.flow == flow && part.side == side);
        let chunks = open.map_or(0, |part| part.sealed_bytes / SEALED_CHUNK_BYTES as u64);
        covered + chunks * CHUNK_BYTES as u64
    }

    /// Returns where the whole entries end.
    fn read(&mut self, path: &Path) -> io::Result<u64> {
        let mut reader = ItemReader::open(path)?;
        self.has_format_2 = reader.format() != SegmentFormat::V1;
        self.created_ms = reader.header().created_ms;

        loop {
            match reader.step()? {
                Step::Entry(_) => self.item(&reader.item()),
                // Whole entries follow: this is no torn tail, and nothing is cut off.
                Step::Damaged(at) => {
                    tracing::error!(path = %path.display(), at, "a segment is damaged");
                }
                Step::End(at) => return Ok(at),
            }
        }
    }

    /// Judges by the rules those flows of which no gap shows whether they had payloads. The rules
    /// may have changed since: a device with a data key in the side-car had some.
    fn find_omitted(&mut self, dir: &Path, rules: &RetentionRules) {
        let mut flows: Vec<_> = self.lost.iter().collect();
        flows.retain(|(_, lost)| rules.of(&lost.device).omits_payloads);
        if flows.is_empty() {
            return;
        }

        let Ok(Some(side_car)) = read_side_car(&dir.join(side_car_name(self.sequence))) else {
            return;
        };
        let contexts = side_car.keys.iter().map(|key| &key.context);
        let with_key: HashSet<&str> = contexts.filter_map(|it| it.get(reserved::DEVICE)).collect();

        for (flow, lost) in flows {
            let has_key = with_key.contains(lost.device.as_str());
            self.omitted.entry(*flow).or_insert(!has_key);
        }
    }

    /// Counts the bytes of the open objects in earlier segments, from the newest back to the
    /// beginning of the oldest object, and finds the marks before their newest fragments.
    fn read_earlier(&mut self, dir: &Path) -> io::Result<()> {
        let lost = &self.lost;
        self.objects.retain(|_, part| lost.contains_key(&part.flow));
        for sequence in (Series::of(self.sequence).first()..self.sequence).rev() {
            if self.objects.values().all(PartialObject::is_known) {
                return Ok(());
            }
            let path = dir.join(segment_name(sequence));
            let mut reader = match ItemReader::open(&path) {
                Ok(reader) => reader,
                Err(error) => {
                    // The gap then begins earlier than it must; nothing is promised that is not.
                    tracing::error!(path = %path.display(), %error, "a segment cannot be read");
                    return Ok(());
                }
            };
            let mut counted: HashMap<ObjectId, PartialObject> = HashMap::new();
            let mut marked_ms = None;
            loop {
                match reader.step()? {
                    Step::Entry(_) => {}
                    Step::Damaged(_) => continue,
                    Step::End(_) => break,
                }
                let Item::Entry(entry) = reader.item() else {
                    continue;
                };
                match entry {
                    Entry::Fragment(fragment)
                        if self
                            .objects
                            .get(&fragment.object)
                            .is_some_and(|part| !part.begun) =>
                    {
                        count(&mut counted, &fragment, marked_ms);
                    }
                    Entry::Mark(mark) => marked_ms = marked_ms.max(Some(mark.at_ms)),
                    Entry::Fragment(_)
                    | Entry::FlowOpened(..)
                    | Entry::FlowClosed(..)
                    | Entry::Gap(..) => {}
                }
            }
            for (object, part) in &mut self.objects {
                part.add_earlier(counted.remove(object), marked_ms);
            }
        }
        Ok(())
    }

    fn item(&mut self, item: &Item<'_>) {
        match item {
            Item::Entry(entry) => self.entry(entry),
            Item::Run(run) => {
                if let Some(side) = side_of(&run.context) {
                    self.sides.entry(run.slot).or_insert(side);
                }
            }
            Item::Record(record) => self.record(record),
        }
    }

    fn record(&mut self, record: &RunRecord<'_>) {
        if let Some(side) = self.sides.get(&record.slot)
            && let Some(lost) = self.lost.get_mut(&record.fields.flow)
        {
            let bytes = record.plaintext_bytes as u64;
            lost.covered[*side] = record.fields.offset.saturating_add(bytes);
        }
    }

    fn entry(&mut self, entry: &Entry<'_>) {
        match entry {
            Entry::Fragment(fragment) => self.fragment(fragment),
            Entry::FlowOpened(flow, opened) => self.opened(*flow, opened),
            Entry::FlowClosed(flow, _) => {
                self.lost.remove(flow);
                self.omitted.remove(flow);
                self.objects.retain(|_, part| part.flow != *flow);
            }
            Entry::Gap(flow, gap) => {
                self.omitted.insert(*flow, gap.is_omission());
                if let Some(lost) = self.lost.get_mut(flow) {
                    for (covered, range) in lost.covered.iter_mut().zip(&gap.ranges) {
                        *covered = (*covered).max(range.to);
                    }
                }
            }
            Entry::Mark(mark) => self.marked_ms = self.marked_ms.max(Some(mark.at_ms)),
        }
    }

    fn opened(&mut self, flow: FlowId, opened: &FlowOpened) {
        for (side, object) in opened.open.iter().enumerate() {
            if let Some(object) = object {
                let part = PartialObject {
                    flow,
                    side,
                    sealed_bytes: 0,
                    begun: false,
                    newest: None,
                };
                let part = self.objects.entry(*object).or_insert(part);
                (part.flow, part.side) = (flow, side);
            }
        }
        let lost = InterruptedFlow {
            device: opened.device.clone(),
            covered: opened.covered,
        };
        self.lost.insert(flow, lost);
    }

    fn fragment(&mut self, fragment: &Fragment<'_>) {
        count(&mut self.objects, fragment, self.marked_ms);
        if let Some(trailer) = fragment.trailer
            && let Some(part) = self.objects.remove(&fragment.object)
            && let Some(lost) = self.lost.get_mut(&part.flow)
        {
            lost.covered[part.side] += trailer.plaintext_bytes;
        }
    }
}

impl PartialObject {
    /// Whether earlier segments have nothing more about it.
    fn is_known(&self) -> bool {
        self.begun && self.newest.is_some_and(|newest| newest.marked_ms.is_some())
    }

    /// Adds what the segment before those that were read has of it, and the last mark in there.
    fn add_earlier(&mut self, earlier: Option<Self>, marked_ms: Option<u64>) {
        if let Some(newest) = &mut self.newest {
            newest.marked_ms = newest.marked_ms.or(marked_ms);
        }
        if let Some(earlier) = earlier {
            self.sealed_bytes += earlier.sealed_bytes;
            self.begun = earlier.begun;
            self.newest = self.newest.or(earlier.newest);
        }
    }
}

/// Adds a fragment's sealed bytes to what is known of its object. `marked_ms` is the last mark
/// before it.
fn count(
    objects: &mut HashMap<ObjectId, PartialObject>,
    fragment: &Fragment<'_>,
    marked_ms: Option<u64>,
) {
    let newest = Some(LastFragment { marked_ms });
    if fragment.first {
        if let Some(part) = begin(fragment.bytes) {
            objects.insert(fragment.object, PartialObject { newest, ..part });
        }
    } else {
        // Its stream is known from the flow, which a segment has behind its first entries.
        let unknown = PartialObject {
            flow: FlowId::from_bytes([0; 16]),
            side: 0,
            sealed_bytes: 0,
            begun: false,
            newest,
        };
        let part = objects.entry(fragment.object).or_insert(unknown);
        part.sealed_bytes += fragment.bytes.len() as u64;
        part.newest = newest;
    }
}

/// Reads where an object belongs out of its first fragment.
fn begin(bytes: &[u8]) -> Option<PartialObject> {
    let (prologue, used) = Prologue::parse(bytes).ok()??;
    let flow = prologue.context.get(reserved::FLOW)?.parse().ok()?;
    let sealed_bytes = bytes.len().checked_sub(used + SALT_AND_COMMITMENT_BYTES)? as u64;
    Some(PartialObject {
        flow,
        side: side_of(&prologue.context)?,
        sealed_bytes,
        begun: true,
        newest: None,
    })
}

fn side_of(context: &EncryptionContext) -> Option<usize> {
    let name = context.get(reserved::DIRECTION)?;
    let mut directions = [Direction::ToService, Direction::ToDevice].into_iter();
    directions.find(|it| name_of(*it) == name).map(index)
}

/// Cuts off what follows the last whole entry, and makes what was read durable before anybody
/// relies on it.
///
/// After an unclean stop an earlier `fdatasync` may have failed, which the process did not live to
/// act on: what was read is written again, so that the sync here answers for it.
fn make_durable(path: &Path, at: u64, may_be_unsynced: bool) -> io::Result<()> {
    let file = OpenOptions::new().read(true).write(true).open(path)?;
    let torn = file.metadata()?.len().saturating_sub(at);
    if torn > 0 {
        tracing::warn!(path = %path.display(), at, torn, "cutting off a torn tail");
        file.set_len(at)?;
    }
    if may_be_unsynced {
        sys::durable::write_again(&file, 0..at)?;
    }
    sys::durable::sync(&file)
}
