//! Lists objects in the order in which they began.

use std::collections::VecDeque;

use common::error::{Error, Result};
use envelope::blob::BlobHeader;
use envelope::id::KeyVersion;
use envelope::segment::Entry;

use super::Archive;
use super::entries::EntryIterator;
use super::object::{ObjectInfo, UnfinishedObject};
use super::query::{Matcher, Query};
use super::reorder::ReorderBuffer;
use super::side_cars::SideCars;

/// The objects of an archive that have ended, oldest first.
///
/// An open object delays those that began after it, so that they are listed in order; at the end of
/// the archive they are released. An error names damaged data; the iteration continues behind it.
/// Without a readable side-car only the key versions are missing, and the error comes at the end.
#[derive(Debug)]
pub struct Objects {
    walk: EntryIterator,
    matcher: Matcher,
    side_cars: SideCars,
    order: ReorderBuffer,
    /// The last segment whose side-car could not be read.
    unreadable: Option<u64>,
    /// Errors to report after the objects, which need no side-car.
    errors: VecDeque<Error>,
}

impl Objects {
    pub(super) fn new(archive: &Archive, query: Query) -> Result<Self> {
        let files = &archive.files;
        let outside = query.segments_outside(files)?;
        let walk = EntryIterator::without_payload(files)?.until(archive.snapshot.clone());
        Ok(Self {
            walk: walk.skipping(outside, query.device.clone()).checking_end(),
            matcher: Matcher::new(query),
            side_cars: SideCars::new(files),
            order: ReorderBuffer::default(),
            unreadable: None,
            errors: VecDeque::new(),
        })
    }

    /// Reads one entry; `false` at the end of the archive.
    fn advance(&mut self) -> Result<bool> {
        self.walk.follow_objects(self.order.has_open());
        let Some(position) = self.walk.step()? else {
            return Ok(false);
        };
        if self.walk.take_passed_deleted() {
            self.order.pass_open();
        }
        let (entry, length) = self.walk.measured();
        match entry {
            Entry::Fragment(fragment) => {
                if fragment.first && self.matcher.may_select(fragment.bytes) {
                    let begun = UnfinishedObject::parse(&fragment, length, position);
                    let selected = begun.filter(|begun| self.matcher.selects(&begun.info));
                    if let Some(mut begun) = selected {
                        let version = key_version(&mut self.side_cars, &begun.info);
                        begun.info.key_version = version.unwrap_or_else(|error| {
                            if self.unreadable.replace(position.sequence) != Some(position.sequence)
                            {
                                self.errors.push_back(error);
                            }
                            None
                        });
                        self.order.begin(begun);
                    }
                } else if !fragment.first {
                    self.order.continues(&fragment.object, length);
                }
                if let Some(trailer) = fragment.trailer {
                    self.order.end(&fragment.object, trailer);
                }
            }
            Entry::FlowClosed(flow, _) => self.order.flow_closed(flow),
            Entry::FlowOpened(..) | Entry::Gap(..) | Entry::Mark(_) => {}
        }
        Ok(true)
    }
}

impl Iterator for Objects {
    type Item = Result<ObjectInfo>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(info) = self.order.release() {
                return Some(Ok(info));
            }
            match self.advance() {
                Ok(true) => {}
                Ok(false) if self.order.is_empty() => return self.errors.pop_front().map(Err),
                Ok(false) => self.order.pass_open(),
                Err(error) => return Some(Err(error)),
            }
        }
    }
}

/// Which version of its key wraps an object's data key.
pub(super) fn key_version(
    side_cars: &mut SideCars,
    info: &ObjectInfo,
) -> Result<Option<KeyVersion>> {
    let key = side_cars.find(info.position.sequence, &info.data_key_id)?;
    let header = key.and_then(|key| BlobHeader::parse(&key.wrapped).ok());
    Ok(header.map(|header| header.key_version))
}
