//! Opens a part of an object without opening the rest.

use std::io;
use std::ops::Range;

use common::error::Result;
use envelope::OpenFailed;
use envelope::id::ObjectId;
use envelope::limits::CHUNK_BYTES;
use envelope::object::{
    LastChunk, Prologue, RandomOpener, SALT_AND_COMMITMENT_BYTES, SEALED_CHUNK_BYTES,
};
use envelope::segment::{ENTRY_HEADER_BYTES, segment_name};

use super::Archive;
use super::entries::EntryIterator;
use super::file::ArchiveFile;
use super::fragments::{cannot_write, follow, open_failed};
use super::key_cache::KeyCache;
use super::keys::DataKeySource;
use super::location::unreadable;
use super::object::{EntryPosition, ObjectInfo};
use super::object_reader::ObjectReader;
use super::side_cars::SideCars;

/// The positions of an object's sealed bytes.
struct Extents {
    pieces: Vec<Extent>,
    /// Bytes of the whole object, header included.
    bytes: u64,
    /// Prologue, salt and commitment.
    header: Vec<u8>,
}

/// A piece of an object in a segment.
struct Extent {
    /// Where in the object it begins.
    at: u64,
    bytes: u64,
    position: EntryPosition,
}

impl Archive {
    /// Opens the chunks of object `id` that hold the bytes `range` and writes those bytes to `out`;
    /// less where the object ends before. Answers how many were written.
    ///
    /// What is written is authentic at its position; it proves nothing about the rest of the
    /// object.
    ///
    /// # Errors
    ///
    /// As for [`get`](Self::get).
    pub async fn get_range(
        &self,
        id: ObjectId,
        range: Range<u64>,
        keys: &impl DataKeySource,
        out: &mut impl io::Write,
    ) -> Result<u64> {
        let info = self.find(id)?;
        let mut cache = KeyCache::new(SideCars::salvaging(&self.files));
        let request = cache.request_for(&info)?;
        cache.fetch(keys, request.as_slice()).await?;
        let key = cache.get(&info)?;

        if let Some(origin) = info.record {
            let part = clip(&range, 0, info.bytes as usize);
            let written = part.len() as u64;
            ObjectReader::new(&self.files).open_record(&info, origin, key, part, out)?;
            return Ok(written);
        }

        let extents = self.extents(&info)?;
        let failed = |failed| open_failed(&info, failed);
        let (prologue, salt) = split_header(&extents.header).map_err(failed)?;
        let opener = RandomOpener::new(key.secret, prologue, salt).map_err(failed)?;
        opener
            .prologue()
            .check_belongs_to(key.context)
            .map_err(failed)?;
        let last = opener.last_chunk(extents.bytes).map_err(failed)?;
        self.write_range(&info, &opener, &extents, &last, range, out)
    }

    fn write_range(
        &self,
        info: &ObjectInfo,
        opener: &RandomOpener,
        extents: &Extents,
        last: &LastChunk,
        range: Range<u64>,
        out: &mut impl io::Write,
    ) -> Result<u64> {
        let mut written = 0;
        let mut open = None;
        let (first, _) = RandomOpener::chunk_of(range.start);
        for number in first..=last.number {
            let begins = number * CHUNK_BYTES as u64;
            if begins >= range.end {
                break;
            }
            let is_last = number == last.number;
            let sealed = self.sealed_chunk(info, opener, extents, number, &mut open)?;
            let opened = opener.open_chunk(number, &sealed, is_last);
            let opened = opened.map_err(|failed| open_failed(info, failed))?;
            let part = clip(&range, begins, opened.len());
            written += part.len() as u64;
            out.write_all(&opened.expose()[part])
                .map_err(cannot_write)?;
        }
        Ok(written)
    }

    /// Reads one sealed chunk, from all pieces that it is in. The segment stays `open` for the next
    /// one: sequential reads of a store get more with each request.
    fn sealed_chunk(
        &self,
        info: &ObjectInfo,
        opener: &RandomOpener,
        extents: &Extents,
        number: u64,
        open: &mut Option<(u64, ArchiveFile)>,
    ) -> Result<Vec<u8>> {
        let at = opener
            .sealed_offset(number)
            .ok_or_else(|| open_failed(info, OpenFailed))?;
        let end = extents.bytes.min(at + SEALED_CHUNK_BYTES as u64);
        let mut sealed = Vec::with_capacity(SEALED_CHUNK_BYTES);
        for piece in &extents.pieces {
            let from = at.max(piece.at);
            let to = end.min(piece.at + piece.bytes);
            if from < to {
                let sequence = piece.position.sequence;
                let offset = piece.position.offset + ENTRY_HEADER_BYTES as u64 + (from - piece.at);
                let filled = sealed.len();
                sealed.resize(filled + (to - from) as usize, 0);
                self.open_again(sequence, open)
                    .and_then(|file| file.read_exact_at(&mut sealed[filled..], offset))
                    .map_err(|error| {
                        unreadable(&self.files.path(&segment_name(sequence)), error)
                    })?;
            }
        }
        Ok(sealed)
    }

    /// Opens a segment, unless it is the one that is open.
    fn open_again<'a>(
        &self,
        sequence: u64,
        open: &'a mut Option<(u64, ArchiveFile)>,
    ) -> io::Result<&'a mut ArchiveFile> {
        let (_, file) = match open.take().filter(|(of, _)| *of == sequence) {
            Some(same) => open.insert(same),
            None => open.insert((sequence, self.files.open(&segment_name(sequence))?)),
        };
        Ok(file)
    }

    fn extents(&self, info: &ObjectInfo) -> Result<Extents> {
        let mut extents = Extents {
            pieces: Vec::new(),
            bytes: 0,
            header: Vec::new(),
        };
        let mut walk = EntryIterator::from(&self.files, info.position)?;
        follow(&mut walk, info, |position, fragment| {
            if fragment.first {
                let header =
                    header_of(fragment.bytes).map_err(|failed| open_failed(info, failed))?;
                extents.header = header.to_vec();
            }
            let bytes = fragment.bytes.len() as u64;
            extents.pieces.push(Extent {
                at: extents.bytes,
                bytes,
                position,
            });
            extents.bytes += bytes;
            Ok(())
        })?;
        Ok(extents)
    }
}

/// The part of a chunk of `bytes` bytes, beginning at `begins`, that is in `range`.
fn clip(range: &Range<u64>, begins: u64, bytes: usize) -> Range<usize> {
    let within = |offset: u64| {
        usize::try_from(offset.saturating_sub(begins)).map_or(bytes, |offset| offset.min(bytes))
    };
    let start = within(range.start);
    start..within(range.end).max(start)
}

fn header_of(bytes: &[u8]) -> Result<&[u8], OpenFailed> {
    let Ok(Some((_, used))) = Prologue::parse(bytes) else {
        return Err(OpenFailed);
    };
    bytes
        .get(..used + SALT_AND_COMMITMENT_BYTES)
        .ok_or(OpenFailed)
}

fn split_header(header: &[u8]) -> Result<(&[u8], &[u8; SALT_AND_COMMITMENT_BYTES]), OpenFailed> {
    header.split_last_chunk().ok_or(OpenFailed)
}
