//! Decrypts the objects of a plan, and sends each in its protocol.

use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use archive::reader::ObjectInfo;
use common::error::Error;
use zeroize::Zeroizing;

use super::answers::Ending;
use super::connection::Receiver;
use super::dicom::DicomSender;
use super::error::{ReplayError, SendError};
use super::hl7::Hl7Sender;
use super::outcome::Outcome;
use super::plan::Plan;
use crate::associations::Associations;
use crate::reading::{Decryptor, Reading};
use crate::selection::Chunks;
use crate::several::Listed;

/// For each `next_object`, the caller calls `prepare` and `send`, takes the `late_answers` after
/// both, and stops at the first [failure](Outcome::is_failure).
///
/// No data key is requested ahead, since the replay may stop before it is needed.
pub struct Sender<'a> {
    plan: &'a Plan,
    chunks: Chunks<'a>,
    chunk: std::vec::IntoIter<Listed>,
    associations: Associations,
    next_index: usize,
    /// By their indexes: those of this chunk, and earlier ones that may still be answered.
    taken: HashMap<usize, Rc<Planned>>,
    decryptor: Decryptor<'a>,
    hl7: Hl7Sender<'a>,
    dicom: DicomSender<'a>,
}

/// An object of a plan.
pub struct Planned {
    /// How many are sent before it.
    pub index: usize,
    listed: Listed,
}

impl Planned {
    pub fn object(&self) -> &ObjectInfo {
        &self.listed.1
    }
}

impl<'a> Sender<'a> {
    pub fn new(
        plan: &'a Plan,
        receiver: &'a Receiver,
        reading: &'a Reading<'a>,
    ) -> Result<Self, Error> {
        Ok(Self {
            plan,
            chunks: plan.selection.chunks()?,
            chunk: Vec::new().into_iter(),
            associations: Associations::default(),
            next_index: 0,
            taken: HashMap::new(),
            decryptor: Decryptor::new(plan.selection.archives(), reading),
            hl7: Hl7Sender::new(receiver, &plan.options),
            dicom: DicomSender::new(receiver, &plan.options),
        })
    }

    /// `None` after the last one. Fails if the archive no longer has what was planned.
    pub fn next_object(&mut self) -> Result<Option<Rc<Planned>>, Error> {
        if self.chunk.as_slice().is_empty() {
            self.load_chunk()?;
        }
        let Some(listed) = self.chunk.next() else {
            return Ok(None);
        };

        let index = self.next_index;
        self.next_index += 1;
        let planned = Rc::new(Planned { index, listed });
        self.taken.insert(index, Rc::clone(&planned));
        Ok(Some(planned))
    }

    fn load_chunk(&mut self) -> Result<(), Error> {
        let answerable: HashSet<_> = self.hl7.answers.answerable().collect();
        self.taken.retain(|index, _| answerable.contains(index));

        let chunk = self.chunks.next_chunk()?.unwrap_or_default();
        if let Some(damage) = self.chunks.damage.errors.drain(..).next() {
            return Err(damage);
        }
        self.associations
            .load(self.plan.selection.archives(), &chunk)?;
        self.chunk = chunk.into_iter();
        Ok(())
    }

    /// Decrypts an object, so the KMS has permitted and recorded the replay before a connection is
    /// opened. Takes the answers that have come meanwhile.
    pub async fn prepare(&mut self, planned: &Planned) -> Result<Zeroizing<Vec<u8>>, ReplayError> {
        let object = planned.object();
        let (bytes, opened) = self.decryptor.decrypt(&planned.listed).await;
        opened?;
        if object.protocol == "hl7" {
            self.hl7.prepare(&bytes).await;
        }
        Ok(bytes)
    }

    /// Sends the `bytes` that `prepare` has returned, and waits for their answer.
    pub async fn send(&mut self, planned: &Planned, bytes: &[u8]) -> Result<Outcome, SendError> {
        let object = planned.object();
        if object.protocol == "hl7" {
            return self.hl7.send(planned.index, bytes).await;
        }
        let agreed = self.associations.agreed(object, &mut self.decryptor);
        let agreed = agreed
            .await
            .map_err(|error| SendError::NotSent(error.into()))?;
        self.dicom.send(agreed, bytes).await
    }

    /// Takes what became of earlier objects since the last call.
    pub fn late_answers(&mut self) -> Vec<(Rc<Planned>, Outcome)> {
        let late = self.hl7.answers.late.drain(..);
        late.map(|(index, outcome)| (Rc::clone(&self.taken[&index]), outcome))
            .collect()
    }

    /// Waits for outstanding answers. That is needed also if the replay `has_failed`: they may
    /// refuse earlier messages.
    pub async fn await_last_answers(&mut self, has_failed: bool) {
        if has_failed {
            self.hl7.shorten_waits();
        }
        self.hl7.finish().await;
    }

    /// Takes no more answers; the messages that this leaves unconfirmed are in `late_answers`.
    /// Returns warnings about messages that did not stop the replay.
    pub fn end_answers(&mut self) -> Vec<String> {
        self.hl7.end(Ending::Lost);
        self.hl7.warnings()
    }

    /// Releases a DICOM association, or aborts it after a failure.
    pub async fn close(&mut self, is_in_order: bool) {
        self.dicom.close(is_in_order).await;
    }
}
