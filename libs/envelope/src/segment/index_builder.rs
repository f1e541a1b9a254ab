//! Makes the index of a segment while its entries are read in order. Called by the gateway of the
//! archive.

use std::collections::HashMap;

use super::entry::{ENTRY_HEADER_BYTES, Entry, Fragment};
use super::header::SegmentHeader;
use super::index::{INDEX_BYTES_MAX, INDEX_ID_BYTES, IndexHeader};
use super::merkle::MerkleTree;
use super::summary::{DeviceShare, OpenObject, SUMMARY_ITEMS_MAX, Summary};
use super::{CHECKSUM_BYTES, FlowOpened, TRAILER_BYTES, checksum};
use crate::context::reserved;
use crate::id::{FlowId, ObjectId};
use crate::object::Prologue;

/// What is known of a segment so far.
#[derive(Debug)]
pub struct IndexBuilder {
    summary: Summary,
    tree: MerkleTree,
    /// Places in the summary's devices.
    device_indexes: HashMap<String, u32>,
    /// Objects that have not ended.
    open: HashMap<ObjectId, OpenObject>,
    /// The open objects of each flow; at most one a direction.
    of_flow: HashMap<FlowId, Vec<ObjectId>>,
    begins: Vec<(ObjectId, u64)>,
    outline: Vec<u8>,
}

/// The all-zero id, used where an object's flow is unknown.
const NO_FLOW: FlowId = FlowId::from_bytes([0; 16]);

impl IndexBuilder {
    /// Begins with a segment's header. `before` is the summary of the segment before, if known:
    /// only that names the devices of objects that continue here.
    #[must_use]
    pub fn new(header: &SegmentHeader, before: Option<&Summary>) -> Self {
        let mut tree = MerkleTree::default();
        tree.push(&header.encode());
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
            summary,
            tree,
            device_indexes: HashMap::new(),
            open: HashMap::new(),
            of_flow: HashMap::new(),
            begins: Vec::new(),
            outline: Vec::new(),
        };
        for continues in before.into_iter().flat_map(|before| &before.open) {
            let named = before.and_then(|before| before.devices.get(continues.device as usize));
            let device = builder.device_index(named.map_or("", |share| &share.device));
            builder.begin(continues.object, continues.flow, device);
        }
        builder
    }

    /// Takes the next entry, which begins at `offset` of the segment; `bytes` are all of it.
    pub fn entry(&mut self, offset: u64, bytes: &[u8], entry: &Entry<'_>) {
        self.tree.push(bytes);
        let body = &bytes[ENTRY_HEADER_BYTES..bytes.len() - CHECKSUM_BYTES];
        match entry {
            Entry::Fragment(fragment) => {
                let prologue = self.fragment(offset, fragment);
                let trailer = fragment.trailer.map_or(0, |_| TRAILER_BYTES);
                let trailer = &body[body.len() - trailer..];
                self.outline(offset, bytes, &[&fragment.bytes[..prologue], trailer]);
            }
            Entry::FlowOpened(flow, opened) => {
                self.flow_opened(*flow, opened);
                self.outline(offset, bytes, &[body]);
            }
            Entry::FlowClosed(flow, closed) => {
                // What of a flow has not ended by now never will.
                for object in self.of_flow.remove(flow).unwrap_or_default() {
                    self.open.remove(&object);
                }
                self.written(closed.at_ms);
                self.outline(offset, bytes, &[body]);
            }
            Entry::Gap(_, gap) => {
                // A gap of an unknown device belongs to none.
                if !gap.device.is_empty() {
                    self.device_index(&gap.device);
                }
                self.written(gap.to_ms);
                self.outline(offset, bytes, &[body]);
            }
            Entry::Mark(mark) => self.written(mark.at_ms),
        }
    }

    /// Damaged bytes were skipped, of unknown devices.
    pub fn damaged(&mut self) {
        self.device_index("");
    }

    /// Gives summary and index of a segment of `segment_bytes`; no index when it would be too
    /// large.
    #[must_use]
    pub fn finish(mut self, segment_bytes: u64) -> (Summary, Option<Vec<u8>>) {
        self.summary.segment_bytes = segment_bytes;
        self.summary.root = self.tree.root();
        self.summary.open = self.open.into_values().collect();
        // One segment has one index, whatever order a hash map has.
        self.summary.open.sort_unstable_by_key(|open| open.object);
        self.begins.sort_unstable();
        let items = self.summary.devices.len().max(self.summary.open.len());
        let large = self.outline.len() + self.begins.len() * INDEX_ID_BYTES;
        if items > SUMMARY_ITEMS_MAX || large > INDEX_BYTES_MAX / 4 * 3 {
            return (self.summary, None);
        }
        let mut summary = Vec::new();
        self.summary.encode(&mut summary);
        let header = IndexHeader {
            summary_bytes: summary.len(),
            objects: self.begins.len(),
            outline_bytes: self.outline.len(),
        };
        let mut out = Vec::with_capacity(header.index_bytes());
        out.extend_from_slice(&header.encode());
        out.extend_from_slice(&summary);
        out.extend_from_slice(&checksum(&out).to_be_bytes());
        let front = out.len();
        for (object, offset) in &self.begins {
            out.extend_from_slice(object.as_bytes());
            out.extend_from_slice(&offset.to_be_bytes());
        }
        out.extend_from_slice(&self.outline);
        out.extend_from_slice(&checksum(&out[front..]).to_be_bytes());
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

    fn outline(&mut self, offset: u64, bytes: &[u8], parts: &[&[u8]]) {
        let length: usize = parts.iter().map(|part| part.len()).sum();
        let length = u32::try_from(length).expect("no more than an entry has");
        self.outline.extend_from_slice(&offset.to_be_bytes());
        self.outline.extend_from_slice(&bytes[..ENTRY_HEADER_BYTES]);
        self.outline.extend_from_slice(&length.to_be_bytes());
        for part in parts {
            self.outline.extend_from_slice(part);
        }
    }
}
