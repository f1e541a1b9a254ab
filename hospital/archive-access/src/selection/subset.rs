//! The objects that one pass over a selection has chosen for the next.

use archive::reader::ObjectInfo;
use common::error::Error;
use envelope::id::ObjectId;

use crate::spill::LargeSet;
use crate::tallies::Tallies;

#[derive(Default)]
pub struct Subset {
    /// With their times: two copies of a virtual machine repeat ids.
    ids: LargeSet<(ObjectId, u64)>,
    pub(super) tallies: Tallies,
}

impl Subset {
    pub fn insert(&mut self, object: &ObjectInfo) -> Result<(), Error> {
        self.tallies.add_object(object);
        self.ids.insert(&(object.object_id, object.time_ms()))
    }

    pub(super) fn contains(&self, object: &ObjectInfo) -> Result<bool, Error> {
        self.ids.contains(&(object.object_id, object.time_ms()))
    }
}
