//! Makes the index of a segment while its entries are written or read in order.

use std::collections::HashMap;

use super::body::FlowOpened;
use super::entry::{self, Entry, Fragment, append_checksum};
use super::format::SegmentFormat;
use super::header::SegmentHeader;
use super::index::{INDEX_BYTES_MAX, INDEX_ID_BYTES, IndexHeader};
use super::item::Item;
use super::outline_builder::OutlineBuilder;
use super::root::RootHasher;
use super::run::RunHeader;
use super::run_record::RunRecord;
use super::summary::{DeviceShare, OpenObject, SUMMARY_ITEMS_MAX, Summary};
use crate::FormatError;
use crate::context::reserved;
use crate::id::{FlowId, ObjectId};
use crate::object::Prologue;

/// What is known of a segment so far.
#[derive(Debug)]
pub struct IndexBuilder {
    format: SegmentFormat,
    summary: Summary,
    root: RootHasher,
    /// Places in the summary's devices.
    device_indexes: HashMap<String, u32>,
    /// Objects that have not ended.
    open: HashMap<ObjectId, OpenObject>,
    /// The open objects of each flow; at most one a direction.
    of_flow: HashMap<FlowId, Vec<ObjectId>>,
    begins: Vec<(ObjectId, u64)>,
    /// The runs, each at the position of its slot.
    runs: Vec<Option<Run>>,
    outline: OutlineBuilder,
}

/// What it takes to count the records of a run.
#[derive(Clone, Copy, Debug)]
struct Run {
    /// The position of its device in the summary.
    device: u32,
    last_number: u32,
}

/// The all-zero id, used where an object's flow is unknown.
const NO_FLOW: FlowId = FlowId::from_bytes([0; 16]);

impl IndexBuilder {
    /// As [`with_format`](Self::with_format), for a segment of format 1.
    #[must_use]
    pub fn new(header: &SegmentHeader, before: Option<&Summary>) -> Self {
        Self::with_format(header, SegmentFormat::V1, before)
    }

    /// Begins with a segment's header. `before` is the summary of the segment before, if known:
    /// only that names the devices of objects that continue here.
    #[must_use]
    pub fn with_format(
        header: &SegmentHeader,
        format: SegmentFormat,
        before: Option<&Summary>,
    ) -> Self {
        let summary = Summary {
            segment_id: header.segment_id,
            segment_bytes: 0,
            begun_ms: header.created_ms,
            last_ms: header.created_ms,
            root: [0; 32],
            devices: Vec::new(),
            open: Vec::new(),
        };
        let mut builder = Self {
            format,
            summary,
            root: RootHasher::new(header, format),
            device_indexes: HashMap::new(),
            open: HashMap::new(),
            of_flow: HashMap::new(),
            begins: Vec::new(),
            runs: Vec::new(),
            outline: OutlineBuilder::new(format),
        };
        for continues in before.into_iter().flat_map(|before| &before.open) {
            let named = before.and_then(|before| before.devices.get(continues.device as usize));
            let device = builder.device_index(named.map_or("", |share| &share.device));
            builder.begin(continues.object, continues.flow, device);
        }
        builder
    }

    /// Takes the next entry, which begins at `offset` of the segment; `bytes` are all of it.
    pub fn item(&mut self, offset: u64, bytes: &[u8], item: &Item<'_>) {
        self.root.push(bytes);
        self.note_item(offset, bytes, item);
    }

    /// As [`item`](Self::item), for an entry that both formats have.
    pub fn entry(&mut self, offset: u64, bytes: &[u8], entry: &Entry<'_>) {
        self.root.push(bytes);
        self.note_entry(offset, bytes, entry);
    }

    /// Takes whole entries that the caller has just encoded, so their checksums are not compared.
    ///
    /// # Errors
    ///
    /// When the bytes are anything else. The builder is of no use then.
    pub fn encoded(&mut self, mut offset: u64, mut entries: &[u8]) -> Result<(), FormatError> {
        let is_one_hash = self.format != SegmentFormat::V1;
        if is_one_hash {
            self.root.push(entries);
        }

        while !entries.is_empty() {
            let length = Item::measure(self.format, entries)?;
            let (bytes, rest) = length
                .and_then(|length| entries.split_at_checked(length))
                .ok_or(FormatError::Truncated { what: entry::WHAT })?;
            if !is_one_hash {
                self.root.push(bytes);
            }

            self.note_item(offset, bytes, &Item::parse(self.format, bytes)?);
            offset += bytes.len() as u64;
            entries = rest;
        }
        Ok(())
    }

    /// Frees the memory of an outline that is longer than `bytes_max`, if the first
    /// `segment_bytes` of the segment need none. If the whole segment does, it gets no index.
    pub fn limit_unneeded_outline(&mut self, segment_bytes: u64, bytes_max: usize) {
        self.outline.limit_unneeded(segment_bytes, bytes_max);
    }

    fn note_item(&mut self, offset: u64, bytes: &[u8], item: &Item<'_>) {
        // Runs and records are outlined even if they are damage, so that a reader of the outline
        // reports the same as a reader of the segment.
        match item {
            Item::Entry(entry) => self.note_entry(offset, bytes, entry),
            Item::Run(run) => {
                self.run(offset, run);
                self.outline.entry(offset, bytes);
            }
            Item::Record(record) => {
                self.record(record);
                self.outline.record(offset, bytes);
            }
        }
    }

    fn note_entry(&mut self, offset: u64, bytes: &[u8], entry: &Entry<'_>) {
        match entry {
            Entry::Fragment(fragment) => {
                let prologue_bytes = self.fragment(offset, fragment);
                let payload = prologue_bytes..fragment.bytes.len();
                self.outline.fragment(offset, bytes, payload);
            }
            Entry::FlowOpened(flow, opened) => {
                self.flow_opened(*flow, opened);
                self.outline.entry(offset, bytes);
            }
            Entry::FlowClosed(flow, closed) => {
                // What of a flow has not ended by now never will.
                for object in self.of_flow.remove(flow).unwrap_or_default() {
                    self.open.remove(&object);
                }
                self.written(closed.at_ms);
                self.outline.entry(offset, bytes);
            }
            Entry::Gap(_, gap) => {
                // A gap of an unknown device belongs to none.
                if !gap.device.is_empty() {
                    self.device_index(&gap.device);
                }
                self.written(gap.to_ms);
                self.outline.gap(offset, bytes);
            }
            Entry::Mark(mark) => self.written(mark.at_ms),
        }
    }

    /// Damaged bytes were skipped, of unknown devices.
    pub fn damaged(&mut self) {
        self.device_index("");
    }

    /// Gives summary and index of a segment of `segment_bytes`; no index when it would be too
    /// large, or lacks [its outline](Self::limit_unneeded_outline).
    #[must_use]
    pub fn finish(mut self, segment_bytes: u64) -> (Summary, Option<Vec<u8>>) {
        self.summary.segment_bytes = segment_bytes;
        self.summary.root = self.root.finish();
        self.summary.open = self.open.into_values().collect();
        // One segment has one index, whatever order a hash map has.
        self.summary.open.sort_unstable_by_key(|open| open.object);
        self.begins.sort_unstable();

        let Some((layout, outline)) = self.outline.finish(segment_bytes) else {
            return (self.summary, None);
        };
        let items = self.summary.devices.len().max(self.summary.open.len());
        let large = outline.len() + self.begins.len() * INDEX_ID_BYTES;
        if items > SUMMARY_ITEMS_MAX || large > INDEX_BYTES_MAX / 4 * 3 {
            return (self.summary, None);
        }
        let mut summary = Vec::new();
        self.summary.encode(&mut summary);
        let header = IndexHeader {
            layout,
            summary_bytes: summary.len(),
            objects: self.begins.len(),
            outline_bytes: outline.len(),
        };
        let mut out = Vec::with_capacity(header.index_bytes());
        out.extend_from_slice(&header.encode());
        out.extend_from_slice(&summary);
        append_checksum(&mut out, 0);
        let front = out.len();
        for (object, offset) in &self.begins {
            out.extend_from_slice(object.as_bytes());
            out.extend_from_slice(&offset.to_be_bytes());
        }
        out.extend_from_slice(&outline);
        append_checksum(&mut out, front);
        (self.summary, Some(out))
    }

    /// Counts a fragment; answers the length of the prologue that it begins with.
    fn fragment(&mut self, offset: u64, fragment: &Fragment<'_>) -> usize {
        let mut prologue_bytes = 0;
        if fragment.first {
            let parsed = Prologue::parse(fragment.bytes).ok().flatten();
            let mut flow = NO_FLOW;
            let mut device = String::new();
            if let Some((prologue, used)) = parsed {
                prologue_bytes = used;
                let context = &prologue.context;
                let named = context.get(reserved::FLOW).and_then(|id| id.parse().ok());
                flow = named.unwrap_or(NO_FLOW);
                device = context.get(reserved::DEVICE).unwrap_or_default().to_owned();
            }
            let device = self.device_index(&device);
            self.summary.devices[device as usize].objects += 1;
            self.begins.push((fragment.object, offset));
            self.begin(fragment.object, flow, device);
        }
        if !self.open.contains_key(&fragment.object) {
            let device = self.device_index("");
            self.begin(fragment.object, NO_FLOW, device);
        }
        let bytes = fragment.bytes.len() as u64;
        if let Some(open) = self.open.get_mut(&fragment.object) {
            open.bytes += bytes;
            self.summary.devices[open.device as usize].bytes += bytes;
        }
        if let Some(trailer) = fragment.trailer {
            self.written(trailer.ended_ms);
            let ended = self.open.remove(&fragment.object);
            let flow = ended.map_or(NO_FLOW, |ended| ended.flow);
            if let Some(open) = self.of_flow.get_mut(&flow) {
                open.retain(|object| *object != fragment.object);
            }
        }
        prologue_bytes
    }

    /// Defines a slot. Its first definition holds, and another one is damage.
    fn run(&mut self, offset: u64, run: &RunHeader) {
        let slot = usize::from(run.slot);
        if self.runs.len() <= slot {
            self.runs.resize(slot + 1, None);
        }
        if self.runs[slot].is_some() {
            self.damaged();
            return;
        }

        let device = self.device_index(run.context.get(reserved::DEVICE).unwrap_or_default());
        self.runs[slot] = Some(Run {
            device,
            last_number: 0,
        });
        self.begins.push((run.id, offset));
    }

    /// Counts a record. One whose number does not rise is damage, and no object.
    fn record(&mut self, record: &RunRecord<'_>) {
        self.written(record.fields.at_ms);

        let run = self.runs.get_mut(usize::from(record.slot));
        let device = match run.and_then(Option::as_mut) {
            Some(run) if record.number > run.last_number => {
                run.last_number = record.number;
                run.device
            }
            Some(_) => {
                self.damaged();
                return;
            }
            None => self.device_index(""),
        };
        let share = &mut self.summary.devices[device as usize];
        share.objects += 1;
        share.bytes += record.sealed_bytes();
    }

    fn flow_opened(&mut self, flow: FlowId, opened: &FlowOpened) {
        self.written(opened.at_ms);
        let device = self.device_index(&opened.device);
        for object in opened.open.into_iter().flatten() {
            self.begin(object, flow, device);
        }
    }

    fn begin(&mut self, object: ObjectId, flow: FlowId, device: u32) {
        // In a new segment, the entry of an object's flow follows the object's first fragments.
        let bytes = self.open.get(&object).map_or(0, |open| open.bytes);
        let open = OpenObject {
            object,
            flow,
            device,
            bytes,
        };
        self.open.insert(object, open);
        let of_flow = self.of_flow.entry(flow).or_default();
        if flow != NO_FLOW && !of_flow.contains(&object) {
            of_flow.push(object);
        }
    }

    /// The index of a device in the summary.
    fn device_index(&mut self, device: &str) -> u32 {
        // A context may have longer text than a name can be; ids of devices have not.
        let device = &device[..device.floor_char_boundary(super::TEXT_BYTES_MAX)];
        if let Some(device_index) = self.device_indexes.get(device) {
            return *device_index;
        }
        let device_index = u32::try_from(self.summary.devices.len()).unwrap_or(u32::MAX);
        self.device_indexes.insert(device.to_owned(), device_index);
        self.summary.devices.push(DeviceShare {
            device: device.to_owned(),
            ..DeviceShare::default()
        });
        device_index
    }

    fn written(&mut self, at_ms: u64) {
        self.summary.last_ms = self.summary.last_ms.max(at_ms);
    }
}
