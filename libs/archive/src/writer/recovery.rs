//! What an archive needs when its gateway starts: the torn tail of the last segment is cut off, and
//! the flows that were open are found, so that a gap is recorded for each. Called by the worker.

use std::collections::HashMap;
use std::fs::{self, OpenOptions};
use std::io;
use std::io::ErrorKind::{InvalidData, UnexpectedEof};
use std::path::Path;

use envelope::context::reserved;
use envelope::id::{FlowId, ObjectId};
use envelope::limits::CHUNK_BYTES;
use envelope::object::{Prologue, SALT_AND_COMMITMENT_BYTES, SEALED_CHUNK_BYTES};
use envelope::segment::{
    CloseCause, Entry, FlowClosed, FlowOpened, Fragment, Gap, GapCause, Range, UNKNOWN_OFFSET,
    segment_name, sequence_of,
};

use super::gap_log::GapListener;
use super::object::name_of;
use super::segment::SegmentWriter;
use super::stream::index;
use super::{metrics, unclean_stop};
use crate::reader::{SegmentReader, Step};
use crate::tap::Direction;

#[derive(Debug, Default)]
pub(super) struct Recovered {
    pub(super) next_sequence: u64,
    /// Everything that was recorded before then was committed.
    last_ms: u64,
    /// Since when the archive ran, where its last stop was not clean.
    pub(super) unclean_since_ms: Option<u64>,
    lost: HashMap<FlowId, InterruptedFlow>,
    objects: HashMap<ObjectId, PartialObject>,
}

/// A flow that was not closed.
#[derive(Debug)]
struct InterruptedFlow {
    device: String,
    /// Up to where each direction is in objects that ended and in gaps.
    covered: [u64; 2],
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

/// Prepares folder `dir`.
///
/// # Errors
///
/// What the file system answers; nothing was changed that cannot be done again.
pub(super) fn recover(dir: &Path) -> io::Result<Recovered> {
    sys::file::create_dirs(dir, 0o700)?;
    let last = remove_unfinished(dir)?;
    let mut recovered = Recovered {
        unclean_since_ms: unclean_stop::since(dir)?,
        ..Recovered::default()
    };
    let Some(last) = last else {
        recovered.next_sequence = 1;
        return Ok(recovered);
    };
    recovered.next_sequence = last + 1;
    let path = dir.join(segment_name(last));
    match recovered.read(&path) {
        Ok(()) => recovered.read_earlier(dir, last)?,
        // What this version cannot read is left as it is.
        Err(error) if matches!(error.kind(), InvalidData | UnexpectedEof) => {
            tracing::error!(path = %path.display(), %error, "the last segment cannot be read");
        }
        Err(error) => return Err(error),
    }
    Ok(recovered)
}

impl Recovered {
    /// Flows of any device may be missing since the last commit, also if the stop was clean.
    pub(super) fn note_missing_flows(&mut self) {
        self.unclean_since_ms.get_or_insert(self.last_ms);
    }

    /// Appends a gap and an end for every flow that was open.
    pub(super) fn write(&self, writer: &mut SegmentWriter, now_ms: u64) {
        if let Some(since_ms) = self.unclean_since_ms {
            self.write_unknown(since_ms, writer, now_ms);
        }
        for (flow, lost) in &self.lost {
            let ranges = [0, 1].map(|side| Range {
                from: self.readable(*flow, side, lost.covered[side]),
                to: UNKNOWN_OFFSET,
            });
            let gap = Gap {
                cause: GapCause::UncleanStop,
                from_ms: self.missing_from_ms(*flow),
                to_ms: now_ms.max(self.last_ms),
                ranges,
                flows: 0,
                device: lost.device.clone(),
            };
            writer.append(&Entry::Gap(*flow, gap));
            let bytes = ranges.map(|range| range.from);
            let closed = FlowClosed {
                at_ms: now_ms,
                cause: CloseCause::Lost,
                bytes,
            };
            writer.append(&Entry::FlowClosed(*flow, closed));
            metrics::gap(GapCause::UncleanStop, 0);
        }
        if !self.lost.is_empty() {
            tracing::warn!(
                flows = self.lost.len(),
                "the last stop was not clean: gaps recorded"
            );
        }
    }

    /// Informs a listener of the gaps that [`write`](Self::write) appends.
    pub(super) fn announce_gaps(&self, listener: GapListener) {
        let unknown = self.unclean_since_ms.map(|_| "");
        let devices = self.lost.values().map(|lost| lost.device.as_str());
        for device in unknown.into_iter().chain(devices) {
            listener(device, GapCause::UncleanStop, 0);
        }
    }

    /// Appends a gap of no flow and no device: what began after the last commit left no entry.
    fn write_unknown(&self, since_ms: u64, writer: &mut SegmentWriter, now_ms: u64) {
        let from_ms = self.last_ms.max(since_ms);
        let gap = Gap {
            cause: GapCause::UncleanStop,
            from_ms,
            to_ms: now_ms.max(from_ms),
            ranges: [Range::EMPTY; 2],
            flows: 0,
            device: String::new(),
        };
        writer.append(&Entry::Gap(FlowId::from_bytes([0; 16]), gap));
        metrics::gap(GapCause::UncleanStop, 0);
    }

    /// Since when bytes of a flow may be missing.
    fn missing_from_ms(&self, flow: FlowId) -> u64 {
        let open = self.objects.values().filter(|part| part.flow == flow);
        let marked = open.map(|part| {
            let marked_ms = part.newest.and_then(|newest| newest.marked_ms);
            // Without a mark before it: since the archive runs.
            marked_ms.or(self.unclean_since_ms).unwrap_or(self.last_ms)
        });
        marked.fold(self.last_ms, u64::min)
    }

    /// How far a direction can be read: whole chunks of an object without end can.
    fn readable(&self, flow: FlowId, side: usize, covered: u64) -> u64 {
        let open = self
            .objects
            .values()
            .find(|part| part.flow == flow && part.side == side);
        let chunks = open.map_or(0, |part| part.sealed_bytes / SEALED_CHUNK_BYTES as u64);
        covered + chunks * CHUNK_BYTES as u64
    }

    fn read(&mut self, path: &Path) -> io::Result<()> {
        let mut reader = SegmentReader::open(path)?;
        loop {
            match reader.step()? {
                Step::Entry(_) => self.entry(&reader.entry()),
                // Whole entries follow: this is no torn tail, and nothing is cut off.
                Step::Damaged(at) => {
                    tracing::error!(path = %path.display(), at, "a segment is damaged");
                }
                Step::End(at) => {
                    if self.last_ms == 0 {
                        self.last_ms = reader.header().created_ms;
                    }
                    // A clean stop leaves neither: without an unclean one, the file was cut.
                    if !self.lost.is_empty() || fs::metadata(path)?.len() > at {
                        self.note_missing_flows();
                    }
                    return make_durable(path, at, self.unclean_since_ms.is_some());
                }
            }
        }
    }

    /// Counts the bytes of the open objects in segments before `last`, from the newest back to the
    /// beginning of the oldest object, and finds the marks before their newest fragments.
    fn read_earlier(&mut self, dir: &Path, last: u64) -> io::Result<()> {
        let lost = &self.lost;
        self.objects.retain(|_, part| lost.contains_key(&part.flow));
        for sequence in (1..last).rev() {
            if self.objects.values().all(PartialObject::is_known) {
                return Ok(());
            }
            let path = dir.join(segment_name(sequence));
            let mut reader = match SegmentReader::open(&path) {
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
                match reader.entry() {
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

    fn entry(&mut self, entry: &Entry<'_>) {
        match entry {
            Entry::Fragment(fragment) => self.fragment(fragment),
            Entry::FlowOpened(flow, opened) => self.opened(*flow, opened),
            Entry::FlowClosed(flow, _) => {
                self.lost.remove(flow);
                self.objects.retain(|_, part| part.flow != *flow);
            }
            Entry::Gap(flow, gap) => {
                if let Some(lost) = self.lost.get_mut(flow) {
                    for (covered, range) in lost.covered.iter_mut().zip(&gap.ranges) {
                        *covered = (*covered).max(range.to);
                    }
                }
            }
            Entry::Mark(mark) => self.last_ms = self.last_ms.max(mark.at_ms),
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
        let marked_ms = Some(self.last_ms).filter(|last_ms| *last_ms > 0);
        count(&mut self.objects, fragment, marked_ms);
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
    let direction = prologue.context.get(reserved::DIRECTION)?;
    let direction = [Direction::ToService, Direction::ToDevice]
        .into_iter()
        .find(|known| name_of(*known) == direction)?;
    let flow = prologue.context.get(reserved::FLOW)?.parse().ok()?;
    let sealed_bytes = bytes.len().checked_sub(used + SALT_AND_COMMITMENT_BYTES)? as u64;
    Some(PartialObject {
        flow,
        side: index(direction),
        sealed_bytes,
        begun: true,
        newest: None,
    })
}

/// Removes what an interrupted write left and answers the number of the last segment.
fn remove_unfinished(dir: &Path) -> io::Result<Option<u64>> {
    let mut last = None;
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name();
        let Some(name) = name.to_str() else {
            continue;
        };
        if name.starts_with('.') && name.ends_with(super::segment::UNFINISHED) {
            fs::remove_file(dir.join(name))?;
        }
        last = last.max(sequence_of(name));
    }
    Ok(last)
}

/// Cuts off what follows the last whole entry, and makes what was read durable before anybody
/// relies on it.
///
/// After an unclean stop an earlier `fdatasync` may have failed, which the process did not live to
/// act on: what was read is written again, so that the sync here answers for it.
fn make_durable(path: &Path, at: u64, unclean: bool) -> io::Result<()> {
    let file = OpenOptions::new().read(true).write(true).open(path)?;
    let torn = file.metadata()?.len().saturating_sub(at);
    if torn > 0 {
        tracing::warn!(path = %path.display(), at, torn, "cutting off a torn tail");
        file.set_len(at)?;
    }
    if unclean {
        sys::durable::write_again(&file, 0..at)?;
    }
    sys::durable::sync(&file)
}
