//! Sends archived C-STORE requests: command set and data set unchanged, in an association that
//! proposes what the device and its server had agreed on.

use protocols::dicom::association::{ABORT, Association, RELEASE_REQUEST};
use protocols::dicom::dimse::{DimseMessage, is_warning};
use tokio::time::timeout;

use super::connection::{Connection, Receiver};
use super::error::{ReplayError, SendError};
use super::options::Options;
use super::outcome::{Omission, Outcome};

pub(super) struct DicomSender<'a> {
    receiver: &'a Receiver,
    options: &'a Options,
    open: Option<OpenAssociation>,
}

struct OpenAssociation {
    connection: Connection,
    request: Association,
    answer: Association,
    /// The command of the request that was answered last.
    answered: Option<DimseMessage>,
}

impl<'a> DicomSender<'a> {
    pub(super) fn new(receiver: &'a Receiver, options: &'a Options) -> Self {
        Self {
            receiver,
            options,
            open: None,
        }
    }

    /// Sends a decrypted object that was sent in the association `agreed`.
    pub(super) async fn send(
        &mut self,
        agreed: Option<Association>,
        bytes: &[u8],
    ) -> Result<Outcome, SendError> {
        let Some(mut messages) = DimseMessage::parse_all(bytes) else {
            return Ok(Outcome::LeftOut(Omission::Incomplete));
        };
        let Some(agreed) = agreed else {
            return Ok(Outcome::LeftOut(Omission::NoAssociation));
        };
        // Messages whose fragments interleave are one object.
        messages.retain(|message| message.name() == Some("C-STORE-RQ"));
        let wait = self.receiver.timeout;
        let open = self.associate(agreed).await.map_err(SendError::NotSent)?;
        for message in &messages {
            open.check_accepted(message).map_err(SendError::NotSent)?;
        }
        let is_reused = open.answered.is_some();
        let unconfirmed = |error| unconfirmed(error, is_reused);
        let mut outcome = Outcome::LeftOut(Omission::NoImage);
        for message in &messages {
            for pdu in message.pdus(open.answer.pdu_bytes_max) {
                let sent = open.connection.send(&pdu).await;
                sent.map_err(unconfirmed)?;
            }
            let status = timeout(wait, open.status(message)).await;
            let status = status.map_err(|_| ReplayError::TimedOut(wait)).flatten();
            // PS3.7, annex C.
            outcome = match status.map_err(unconfirmed)? {
                0 => Outcome::Accepted("status 0000".to_owned()),
                status if is_warning(status) => {
                    Outcome::Accepted(format!("status {status:04X}, a warning"))
                }
                status => return Ok(Outcome::Refused(format!("status {status:04X}"))),
            };
        }
        Ok(outcome)
    }

    /// Releases the association, or aborts it after a failure.
    pub(super) async fn close(&mut self, is_in_order: bool) {
        let Some(OpenAssociation { mut connection, .. }) = self.open.take() else {
            return;
        };
        // Every answer is known by now, so a failure changes nothing.
        let last = if is_in_order { RELEASE_REQUEST } else { ABORT };
        let end = async {
            if connection.send(&last).await.is_ok() && is_in_order {
                drop(connection.receive(pdu_length).await);
            }
            connection.close().await;
        };
        timeout(CLOSE_WAIT, end).await.unwrap_or_default();
    }

    /// The open association if it is like this one, else a new one.
    async fn associate(
        &mut self,
        mut request: Association,
    ) -> Result<&mut OpenAssociation, ReplayError> {
        for (title, typed) in [
            (&mut request.called, &self.options.called_ae),
            (&mut request.calling, &self.options.calling_ae),
        ] {
            if let Some(typed) = typed {
                typed.as_bytes().clone_into(title);
            }
        }
        request.pdu_bytes_max = PDU_BYTES_MAX;
        let may_reuse = !self.options.connection_per_message;
        if let Some(open) = self
            .open
            .take_if(|open| may_reuse && open.request == request)
        {
            return Ok(self.open.insert(open));
        }
        self.close(true).await;
        let mut connection = self.receiver.connect().await?;
        connection.send(&request.request()).await?;
        let wait = self.receiver.timeout;
        let pdu = timeout(wait, connection.receive(pdu_length)).await;
        let pdu = pdu.map_err(|_| ReplayError::TimedOut(wait))??;
        let answer = Association::parse(&pdu).ok_or_else(|| refusal(&pdu))?;
        Ok(self.open.insert(OpenAssociation {
            connection,
            request,
            answer,
            answered: None,
        }))
    }
}

impl OpenAssociation {
    fn check_accepted(&self, message: &DimseMessage) -> Result<(), ReplayError> {
        let id = message.context;
        let contexts = &self.request.contexts;
        let proposed = self.request.accepted(id);
        if proposed.is_some() && proposed == self.answer.accepted(id) {
            return Ok(());
        }
        let class = contexts.iter().find(|context| context.id == id);
        Err(ReplayError::NotAccepted {
            class: class
                .map_or("unknown", |context| &context.abstract_syntax)
                .to_owned(),
            syntax: proposed.unwrap_or("unknown").to_owned(),
        })
    }

    /// Waits for the status of `request`, and skips what repeats the answer to the one before.
    async fn status(&mut self, request: &DimseMessage) -> Result<u16, ReplayError> {
        let earlier = self.answered.replace(DimseMessage {
            command: request.command.clone(),
            ..DimseMessage::default()
        });
        loop {
            let response = self.response().await?;
            let status = response
                .status()
                .ok_or(ReplayError::Unexpected("no status"))?;
            let fits_earlier = earlier.as_ref().is_some_and(|it| response.may_answer(it));
            if response.may_answer(request) || !fits_earlier {
                return Ok(status);
            }
            if status != 0 {
                return Err(ReplayError::AnsweredAgain(status));
            }
        }
    }

    async fn response(&mut self) -> Result<DimseMessage, ReplayError> {
        let mut pdus = Vec::new();
        while pdus.len() <= RESPONSE_BYTES_MAX {
            let pdu = self.connection.receive(pdu_length).await?;
            if pdu[0] != P_DATA {
                return Err(refusal(&pdu));
            }
            pdus.extend(pdu);
            if let Some(messages) = DimseMessage::parse_all(&pdus) {
                let response = messages
                    .into_iter()
                    .find(|it| it.name() == Some("C-STORE-RSP"));
                return response.ok_or(ReplayError::Unexpected("no C-STORE-RSP"));
            }
        }
        Err(ReplayError::Unexpected("more than a C-STORE-RSP"))
    }
}

/// Names the option that helps where an association has failed after its first image.
fn unconfirmed(error: ReplayError, is_reused: bool) -> SendError {
    let advice = "a receiver that closes after each image needs --connection-per-message";
    let advice = is_reused.then_some(advice);
    SendError::Unconfirmed { error, advice }
}

fn pdu_length(bytes: &[u8]) -> Option<usize> {
    let [_, _, length @ ..] = *bytes.first_chunk::<6>()?;
    Some(6 + u32::from_be_bytes(length) as usize)
}

/// The failure of a PDU that is not the awaited one (PS3.8, 9.3.4 and 9.3.8).
fn refusal(pdu: &[u8]) -> ReplayError {
    match *pdu {
        [3, .., 1, 3] => ReplayError::CallingTitle,
        [3, .., 1, 7] => ReplayError::CalledTitle,
        [3, .., by, reason] => ReplayError::Rejected { by, reason },
        [7, ..] => ReplayError::Aborted,
        _ => ReplayError::Unexpected("no DICOM answer"),
    }
}

const P_DATA: u8 = 4;

/// The longest PDU that the receiver may send.
const PDU_BYTES_MAX: u32 = 16 * 1024;

/// A response is a command set of a few hundred bytes.
const RESPONSE_BYTES_MAX: usize = 64 * 1024;

/// How long the end of an association may take.
const CLOSE_WAIT: std::time::Duration = std::time::Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_after_the_first_image_names_the_option_that_helps() {
        for is_reused in [false, true] {
            let SendError::Unconfirmed { advice, .. } = unconfirmed(refusal(&ABORT), is_reused)
            else {
                panic!("the receiver may have the image");
            };
            let is_named = advice.is_some_and(|it| it.contains("--connection-per-message"));
            assert_eq!(is_named, is_reused);
        }
    }
}
