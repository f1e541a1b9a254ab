//! One pass over the objects of a selection, in chunks whose data keys can be requested together.

use archive::reader::{ObjectInfo, PREFETCH_OBJECTS};
use common::error::Error;
use common::reason::Reason;
use common::text::counted;

use super::Selection;
use super::absent::Damage;
use crate::several::{self, Found, Listed};

pub(crate) struct Chunks<'a> {
    selection: &'a Selection,
    objects: Box<dyn Iterator<Item = Found<ObjectInfo>>>,
    /// How many objects of a subset are still to come.
    outstanding: Option<u64>,
    /// What could not be listed so far.
    pub(crate) damage: Damage,
}

impl<'a> Chunks<'a> {
    pub(super) fn new(selection: &'a Selection) -> Result<Self, Error> {
        let subset = selection.subset.as_ref();
        let mut query = selection.query.clone();
        if let Some(device) = subset.and_then(|it| it.tallies.only_device()) {
            query.device = Some(device.to_owned());
        }

        Ok(Self {
            selection,
            objects: Box::new(several::objects(&selection.snapshots, &query)?),
            outstanding: subset.map(|it| it.tallies.total()),
            damage: Damage::default(),
        })
    }

    /// At least one object, or `None` at the end. Fails if a store does not answer.
    pub(crate) fn next_chunk(&mut self) -> Result<Option<Vec<Listed>>, Error> {
        let mut chunk = Vec::new();
        while chunk.len() < PREFETCH_OBJECTS && self.outstanding != Some(0) {
            match self.objects.next() {
                Some(Ok(listed)) if self.selects(&listed.1)? => {
                    self.outstanding = self.outstanding.map(|count| count - 1);
                    chunk.push(listed);
                }
                Some(Ok(_)) => {}
                Some(Err(error)) => self.damage.add(error)?,
                None => self.end()?,
            }
        }
        Ok((!chunk.is_empty()).then_some(chunk))
    }

    fn selects(&self, object: &ObjectInfo) -> Result<bool, Error> {
        match &self.selection.subset {
            Some(subset) => subset.contains(object),
            None => Ok(self.selection.has_device(&object.device)),
        }
    }

    fn end(&mut self) -> Result<(), Error> {
        let Some(missing) = self.outstanding.replace(0) else {
            return Ok(());
        };
        let sentence = format!(
            "the archive no longer has {} that it had when the command began: see `ward archive \
             stats` for what has expired",
            counted(missing, "object")
        );
        self.damage.add(Error::new(Reason::Storage, sentence))
    }
}
