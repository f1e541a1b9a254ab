//! Decrypts the objects of a plan, and sends each in its protocol.

use zeroize::Zeroizing;

use super::answers::Ending;
use super::connection::Receiver;
use super::dicom::DicomSender;
use super::error::{ReplayError, SendError};
use super::hl7::Hl7Sender;
use super::outcome::Outcome;
use super::plan::Plan;
use crate::reading::Decryptor;

/// Objects are named by their index in the plan. For each, the caller calls `prepare` and `send`,
/// takes the `late_answers` after both, and stops at the first [failure](Outcome::is_failure).
pub struct Sender<'a, 'b> {
    plan: &'a Plan,
    decryptor: Decryptor<'b>,
    hl7: Hl7Sender<'a>,
    dicom: DicomSender<'a>,
}

impl<'a, 'b> Sender<'a, 'b> {
    pub fn new(plan: &'a Plan, receiver: &'a Receiver, decryptor: Decryptor<'b>) -> Self {
        Self {
            plan,
            decryptor,
            hl7: Hl7Sender::new(receiver, &plan.options),
            dicom: DicomSender::new(receiver, &plan.options),
        }
    }

    /// Decrypts an object, so the KMS has permitted and recorded the replay before a connection is
    /// opened. Takes the answers that have come meanwhile.
    pub async fn prepare(&mut self, at: usize) -> Result<Zeroizing<Vec<u8>>, ReplayError> {
        let object = &self.plan.objects[at];
        let (bytes, opened) = self.decryptor.decrypt(object).await;
        opened?;
        if object.protocol == "hl7" {
            self.hl7.prepare(&bytes).await;
        }
        Ok(bytes)
    }

    /// Sends the `bytes` that `prepare` has returned, and waits for their answer.
    pub async fn send(&mut self, at: usize, bytes: &[u8]) -> Result<Outcome, SendError> {
        let object = &self.plan.objects[at];
        if object.protocol == "hl7" {
            return self.hl7.send(at, bytes).await;
        }
        let agreed = self.plan.associations.agreed(object, &mut self.decryptor);
        let agreed = agreed
            .await
            .map_err(|error| SendError::NotSent(error.into()))?;
        self.dicom.send(agreed, bytes).await
    }

    /// Takes what became of earlier objects since the last call.
    pub fn late_answers(&mut self) -> Vec<(usize, Outcome)> {
        std::mem::take(&mut self.hl7.answers.late)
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
